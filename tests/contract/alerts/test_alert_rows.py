"""The rows of ``alerts/table.py`` agree with the files that cannot import them: the rules and the Helm chart."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from nomad_exporter.base import durations
from nomad_exporter.problems.alerts.table import ALL_ROWS, LOOK_BACKS, RuleRow
from tools.rules import Rule, load_alerts, load_rules

CHART_WARNINGS = Path(__file__).parents[3] / "helm/nomad-exporter/templates/_side_effects.tpl"

OFFSET_IN_A_RANGE = {"NomadClientsNotPolled"}
"""The alerts whose expression waits with a range instead of the keyword ``offset``."""


def test_each_rule_agrees_with_its_row() -> None:
    all_rules = load_rules()
    names = {rule["alert"] for rule in load_alerts()} | {row.name for row in ALL_ROWS}

    differences = [difference for name in sorted(names) for difference in compare(name, all_rules)]

    assert not differences, "\n".join(["The rules in prometheus/ differ from alerts/table.py:", *differences])


def compare(name: str, all_rules: Sequence[Rule]) -> Iterator[str]:
    """Yield a sentence for each difference between the rules and the rows of an alert."""
    rules = [rule for rule in all_rules if rule.get("alert") == name]
    rows = [row for row in ALL_ROWS if row.name == name]
    # Several rules can share a severity, but only one row may stand for them.
    of_rules = " and ".join(sorted({rule["labels"]["severity"] for rule in rules}))
    of_rows = " and ".join(sorted(severity for row in rows for severity in row.severities))
    if not rows:
        yield f"{name} has a rule, but no row."
    elif not rules:
        yield f"{name} has a row, but no rule."
    elif of_rules != of_rows:
        yield f"{name} has the severity {of_rules} in the rules, but {of_rows} in the table."
    else:
        for rule in rules:
            [row] = [row for row in rows if rule["labels"]["severity"] in row.severities]
            yield from compare_waits(rule, row, all_rules)


def compare_waits(rule: Rule, row: RuleRow, all_rules: Sequence[Rule]) -> Iterator[str]:
    alert = f"{row.name} ({rule['labels']['severity']})"
    actual = rule.get("for", "0s")
    if durations.seconds(actual) != row.rule_wait:
        when = "at the confirmation" if row.fires_after is None else f"after {durations.text(row.fires_after)}"
        yield (
            f"{alert} fires {when} according to its row, "
            f"so its rule must have `for: {durations.text(row.rule_wait)}` (got `for: {actual}`)."
        )
    if row.offset and row.name not in OFFSET_IN_A_RANGE:
        offset = f"offset {durations.text(row.offset)}"
        inputs = [each for each in all_rules if "record" in each and each["record"] in rule["expr"]]
        if not any(offset in each["expr"] for each in (rule, *inputs)):
            yield f"{alert} has an offset in its row, so its rule or a record that it reads must have `{offset}`."


def test_chart_has_the_look_back_times_of_the_rows() -> None:
    [line] = re.findall(r"\$lifetimes := dict .*", CHART_WARNINGS.read_text())

    assert dict(re.findall(r'"(\w+)" "(\w+)"', line)) == LOOK_BACKS
