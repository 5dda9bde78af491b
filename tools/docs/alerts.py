"""The table of the alerts, from the rules for Prometheus and the exporter's table of alerts."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.base import durations
from nomad_exporter.problems.alerts.row import AlertRow, RuleRow
from nomad_exporter.problems.alerts.table import ALL_ROWS, OF_OUTAGES
from nomad_exporter.problems.record.exported import SETTLE
from tools.docs.markdown import format_table
from tools.rules import Rule, load_alerts


def alerts() -> str:
    """Return a table with one row for each alert: how soon it fires, when it ends, and what it needs."""
    rules_by_name: dict[str, list[Rule]] = {row.name: [] for row in OF_OUTAGES}  # The worst come first.
    for rule in load_alerts():
        rules_by_name.setdefault(rule["alert"], []).append(rule)
    rows = [_row(name, rules) for name, rules in rules_by_name.items()]
    return format_table(("Alert", "Severity", "Fires after", "Resolves after", "Needs"), rows)


def _row(name: str, rules: Sequence[Rule]) -> tuple[str, ...]:
    severities = sorted({rule["labels"]["severity"] for rule in rules})
    return (
        f"[`{name}`](#{name.lower()})",
        " or ".join(severities),
        _times(rules, _fires_after),
        _times(rules, _resolves_after),
        _find_row(rules[0]).needs,
    )


def _times(rules: Sequence[Rule], time_of: Callable[[Rule], str]) -> str:
    """Return the time that all rules of an alert share, or else the time of each severity."""
    if len({time_of(rule) for rule in rules}) == 1:
        return time_of(rules[0])
    return ", ".join(sorted({f"{rule['labels']['severity']}: {time_of(rule)}" for rule in rules}))


def _find_row(rule: Rule) -> RuleRow:
    """Return the first row of a rule. Raise ValueError if it has none."""
    severity = rule["labels"]["severity"]
    for row in ALL_ROWS:
        if row.name == rule["alert"] and severity in row.severities:
            return row
    raise ValueError(f"problems/alerts/ must have a row for {rule['alert']} with the severity {severity}")


def _resolves_after(rule: Rule) -> str:
    row = _find_row(rule)
    if not isinstance(row, AlertRow):
        return f"up to {durations.text(row.latest_end)}" if row.latest_end else "at once"
    return _format_wait(SETTLE if row.lasts else row.latest_end)


def _fires_after(rule: Rule) -> str:
    row = _find_row(rule)
    if isinstance(row, AlertRow):
        return describe_wait(row)
    return _format_wait(row.wait + durations.seconds(rule.get("for", "0s")))


def describe_wait(row: AlertRow) -> str:
    """Return how long the exporter waits before it raises an alert, as a duration or as a range."""
    shortest = _format_wait(min(row.possible_waits))
    longest = _format_wait(max(row.possible_waits))
    return shortest if shortest == longest else f"{shortest} to {longest}"


def _format_wait(seconds: float) -> str:
    return durations.text(seconds) if seconds else "at once"
