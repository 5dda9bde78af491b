"""The rule files as text: what a reviewer, a ruler and the other programs can rely on."""

from __future__ import annotations

import re
import statistics
import subprocess
from graphlib import TopologicalSorter
from itertools import pairwise

import pytest

from nomad_exporter.base import durations
from nomad_exporter.cli.init.rules import RuleChanges, change_rules
from nomad_exporter.web.self_metrics import SelfMetrics
from nomad_sim.alerts import RULE_FILES, production_rules
from tests.support.real_tools import require_tool
from tests.support.rendering import own_page
from tools.catalogue import FAMILY_NAMES
from tools.generate_rules import PARTS, generate
from tools.rules import FILES, RULES, Rule, load_alerts, load_groups, load_rules, parse_groups

ALL_RULES = load_rules()

MAX_LINE_LENGTH = 120

UNBREAKABLE_LINE = re.compile(r" +(\w+_url: .+|- (&\w+ )?\S+)")
"""Matches a link, which ``init`` rewrites within its line, and an item without a space, such as a long matcher."""


def records_in(text: str) -> set[str]:
    return set(re.findall(r"\bnomad\w*:\w+:\w+", text))


def queries_of(rule: Rule) -> str:
    """Return the expression of a rule, and its texts, which can run queries."""
    return "\n".join([rule["expr"], *rule.get("annotations", {}).values()])


@pytest.mark.parametrize("file", PARTS, ids=lambda file: file.name)
def test_generated_rules_are_current(file) -> None:
    assert file.read_text() == generate(file), "run make rules"


def test_rules_stay_small_enough_for_a_review() -> None:
    records = {rule["record"]: rule["expr"] for rule in ALL_RULES if "record" in rule}

    def size(expression: str) -> int:
        """Return the characters of an expression and of the records behind it, without comments and indentation."""
        names = list(records_in(expression))
        for name in names:
            names += records_in(records[name]).difference(names)
        expressions = [expression, *(records[name] for name in names)]
        return sum(len(" ".join(re.sub(r"#.*", "", each).split())) for each in expressions)

    sizes = [size(alert["expr"]) for alert in load_alerts()]

    assert sum(len(file.read_text().splitlines()) for file in FILES) <= 1500
    assert len(records) <= 20
    assert statistics.median(sizes) <= 1400
    assert max(sizes) <= 1800


def test_no_rule_reads_alerts() -> None:
    assert [rule for rule in ALL_RULES if "ALERTS" in rule["expr"]] == []


def test_no_rule_needs_the_rule_engine_of_prometheus() -> None:
    """Vmalert 1.79 refuses a file with another key. It writes records late, so no offset finds the last but one."""
    assert {key for rule in ALL_RULES for key in rule} == {"record", "alert", "expr", "for", "labels", "annotations"}
    assert [rule for rule in ALL_RULES if re.search(r"offset \d+s", rule["expr"])] == []


def test_no_record_reads_its_own_past() -> None:
    records = TopologicalSorter()
    for rule in ALL_RULES:
        if "record" in rule:
            records.add(rule["record"], *records_in(rule["expr"]))

    records.prepare()  # Raises CycleError, which names the records.


def test_no_rule_reads_a_missing_record() -> None:
    read = {name for rule in ALL_RULES for name in records_in(queries_of(rule))}

    assert read
    assert read - {rule.get("record") for rule in ALL_RULES} == set()


@pytest.mark.parametrize("file", sorted(RULES.parent.glob("*.yml")), ids=lambda file: file.name)
def test_long_lines_are_wrapped(file) -> None:
    long_lines = [line for line in file.read_text().splitlines() if len(line) > MAX_LINE_LENGTH]

    assert [line for line in long_lines if not UNBREAKABLE_LINE.fullmatch(line)] == []


def test_each_clause_of_a_critical_alert_has_a_comment() -> None:
    bare = []
    for alert in load_alerts():
        lines = [line.strip() for line in alert["expr"].splitlines()]
        clauses = [(before, line) for before, line in pairwise(lines) if line.startswith(("or ", "unless "))]
        if alert["labels"]["severity"] == "critical":
            bare += [(alert["alert"], line) for before, line in clauses if not before.startswith("#")]

    assert bare == []


def test_promtool_finds_no_fault() -> None:
    done = subprocess.run(
        [require_tool("promtool"), "check", "rules", "--lint=all", "--lint-fatal", *FILES],
        capture_output=True,
        text=True,
    )

    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.ci
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_no_group_exceeds_the_default_limit_of_mimir(file) -> None:
    sizes = {group["name"]: len(group["rules"]) for group in parse_groups(file.read_text())}

    assert {name: size for name, size in sizes.items() if size > 20} == {}


def test_restart_of_prometheus_outlasts_no_wait() -> None:
    """Prometheus restores only waits of ten minutes or more, and Alertmanager keeps an alert for four minutes."""
    waits = [(alert["alert"], durations.seconds(alert.get("for", "0s")) / 60) for alert in load_alerts()]

    assert [name for name, minutes in waits if 2 < minutes < 10] == []


def test_causes_are_evaluated_together_with_their_effects() -> None:
    """Alertmanager could otherwise send a group in the moment between the end of the cause and that of its effects."""
    causes = {"NomadNodeDown", "NomadNodeDisconnected", "NomadDriverUnhealthy", "NomadSchedulingStalled"}
    causes |= {"NomadNodeFailing", "NomadDependencyFailing"}
    effects = {"NomadJobDown", "NomadJobNotStarting", "NomadJobDegraded", "NomadJobUnplaceable"}

    groups = {
        group["name"] for group in load_groups() for rule in group["rules"] if rule.get("alert") in causes | effects
    }

    assert len(groups) == 1


def test_every_alert_is_marked_as_ours() -> None:
    assert {alert["labels"].get("alert_source") for alert in load_alerts()} == {"nomad-exporter"}


def test_demo_reads_every_rule_file() -> None:
    assert [*map(production_rules, RULE_FILES)] == [file.read_text() for file in FILES]


@pytest.mark.ci
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_runbooks_can_be_served_anywhere(file) -> None:
    address = "https://wiki.example.org/nomad?a=1&b=\\1"
    groups = parse_groups(change_rules(file.read_text(), RuleChanges(runbooks=address)))
    texts = [rule["annotations"] for group in groups for rule in group["rules"] if "alert" in rule]
    links = [each["runbook_url"] for each in texts]

    assert links == [f"{address}#{alert['alert'].lower()}" for alert in load_alerts([file])]
    assert all(each["exporter_url"].endswith('label "instance" }}{{ end }}') for each in texts)


def test_rules_use_only_metrics_of_the_exporter() -> None:
    own = set(re.findall(r"^# TYPE (\w+)", own_page(SelfMetrics()), re.MULTILINE))
    used = {name for rule in load_rules([RULES]) for name in re.findall(r"\bnomad_\w+\b(?!:)", rule["expr"])}

    assert used - {"nomad_cluster", "nomad_fault", "nomad_region", "nomad_namespace", "nomad_job"} <= FAMILY_NAMES | own


def test_every_alert_has_its_texts() -> None:
    for alert in load_alerts():
        assert {"summary", "description", "runbook_url"} == alert["annotations"].keys()
