"""The table of the alerts, from the rules for Prometheus."""

from __future__ import annotations

from tools.docs.markdown import format_table
from tools.rules import Rule, load_alerts


def alerts() -> str:
    """Return a table of the alerts: how soon each one fires, and when it ends."""
    # An alert may have a rule for each of its causes, with the same times.
    rows = dict.fromkeys(map(_row, load_alerts()))
    return format_table(("Alert", "Severity", "Fires after", "Resolves after"), rows)


def _row(alert: Rule) -> tuple[str, ...]:
    name, severity = alert["alert"], alert["labels"]["severity"]
    return f"[`{name}`](#{name.lower()})", severity, _wait(alert["for"]), _wait(alert.get("keep_firing_for", "0s"))


def _wait(duration: str) -> str:
    return "at once" if duration == "0s" else duration
