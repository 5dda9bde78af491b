"""The table of the alerts, from the rules for Prometheus."""

from __future__ import annotations

from nomad_exporter.base import durations
from nomad_exporter.problems.all_clear import SETTLE
from tools.docs.markdown import format_table
from tools.rules import Rule, load_alerts

OFFSETS = {
    "NomadRegionLost": "3m",
    "NomadClientsUnreachable": "8m",
    "NomadAllocationsQueued": "13m",
    "NomadAllocationsPending": "13m",
    "NomadTaskRestarting": "3m",
}
"""The alerts whose expression requires that the fault was already there this long ago, which adds to their ``for``."""

WINDOWS = {"NomadQuorumLost": "45s to 90s", "NomadAllPollsFailing": "20s", "NomadClientsNotPolled": "135s"}
"""The delays of the alerts that wait only inside their expression."""

_OUTAGES = ("NomadQuorumLost", "NomadNoLeader", "NomadLeaderHangs")
"""The alerts that need no confirmation, but last as long as the series of their problem."""

_CONFIRMATION = "its confirmation"


def alerts() -> str:
    """Return a table of the alerts: how soon each one fires, and when it ends."""
    # An alert may have a rule for each of its causes, with the same times.
    rows = dict.fromkeys(map(_row, load_alerts()))
    return format_table(("Alert", "Severity", "Fires after", "Resolves after"), rows)


def _row(alert: Rule) -> tuple[str, ...]:
    name, severity = alert["alert"], alert["labels"]["severity"]
    return f"[`{name}`](#{name.lower()})", severity, _fires_after(alert), _resolves_after(alert)


def _resolves_after(alert: Rule) -> str:
    if alert["alert"] in _OUTAGES or _fires_after(alert) == _CONFIRMATION:
        return durations.text(SETTLE)
    if alert["alert"] == "NomadAllocationsFailing":
        return "up to 4m"
    return _wait(alert.get("keep_firing_for", "0s"))


def _fires_after(alert: Rule) -> str:
    name = alert["alert"]
    if name in WINDOWS:
        return WINDOWS[name]
    if "confirmed" in alert["expr"] and alert["for"] == "0s":
        return _CONFIRMATION
    if name in OFFSETS:
        return durations.text(durations.seconds(alert["for"]) + durations.seconds(OFFSETS[name]))
    return _wait(alert["for"])


def _wait(duration: str) -> str:
    return "at once" if duration == "0s" else duration
