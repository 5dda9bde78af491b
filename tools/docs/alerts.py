"""The table of the alerts, from the rules for Prometheus and the exporter's table of alerts."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.base import durations
from nomad_exporter.problems.alerts import conditions
from nomad_exporter.problems.alerts.table import ALL_ROWS, OTHER_PROBLEM, AlertRow, RuleRow
from nomad_exporter.problems.finders.nodes import REBOOT_SECONDS
from nomad_exporter.problems.record.all_clear import SETTLE
from tools.docs.markdown import format_table
from tools.docs.waits import EVIDENCE
from tools.rules import Rule, load_alerts


def alerts() -> str:
    """Return a table with one row for each alert: how soon it fires, when it ends, and what it needs."""
    rules_by_name: dict[str, list[Rule]] = {}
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
    """Return the row of a rule. Raise ValueError if it has none."""
    severity = rule["labels"]["severity"]
    for row in ALL_ROWS:
        if row.name == rule["alert"] and severity in row.severities:
            return row
    raise ValueError(f"alerts/table.py must have a row for {rule['alert']} with the severity {severity}")


def _awaits_all_clear(row: RuleRow) -> bool:
    return isinstance(row, AlertRow) and row is not OTHER_PROBLEM and row.lasts is not conditions.never


def _resolves_after(rule: Rule) -> str:
    row = _find_row(rule)
    if _awaits_all_clear(row):
        return durations.text(SETTLE)
    if row.latest_end:
        return f"up to {durations.text(row.latest_end)}"
    return _format_wait(durations.seconds(rule.get("keep_firing_for", "0s")))


def _fires_after(rule: Rule) -> str:
    waits = _possible_waits(_find_row(rule))
    shortest = _format_wait(min(waits))
    longest = _format_wait(max(waits))
    return shortest if shortest == longest else f"{shortest} to {longest}"


def _possible_waits(row: RuleRow) -> list[float]:
    """Return the fixed wait of an alert, or else all waits after which its problems can be confirmed."""
    if row.fires_after is not None:
        return [row.fires_after]
    if not isinstance(row, AlertRow):
        raise TypeError(f"{row.name} must have a wait, because Prometheus judges it")
    if row.begins is conditions.are_most_losses_confirmed:
        return [REBOOT_SECONDS, conditions.MOST_CLIENTS_SECONDS]
    by_evidence = [each.seconds for each in EVIDENCE if set(each.kinds) & set(row.kinds)]
    by_kind = [kind.value.wait for kind in row.kinds if kind.value.wait is not None]
    return by_evidence + by_kind


def _format_wait(seconds: float) -> str:
    return durations.text(seconds) if seconds else "at once"
