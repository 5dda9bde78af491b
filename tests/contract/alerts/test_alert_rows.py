"""The rows of ``alerts/table.py`` agree with the files that cannot import them: the rules and the Helm chart."""

from __future__ import annotations

import re
from itertools import product
from pathlib import Path

import yaml

from nomad_exporter.problems.alerts.row import Topic
from nomad_exporter.problems.alerts.symptoms import list_symptoms
from nomad_exporter.problems.alerts.table import ALERTS, ALL_ROWS, LOOK_BACKS, OF_OUTAGES
from tools.rules import load_alerts

CHART_WARNINGS = Path(__file__).parents[3] / "helm/nomad-exporter/templates/_side_effects.tpl"


def test_each_rule_has_a_row_and_each_row_has_a_rule() -> None:
    rules = {(rule["alert"], rule["labels"]["severity"]) for rule in load_alerts()}

    assert rules == {(row.name, severity) for row in ALL_ROWS for severity in row.severities}


def test_chart_has_the_look_back_times_of_the_rows() -> None:
    [line] = re.findall(r"\$lifetimes := dict .*", CHART_WARNINGS.read_text())

    assert dict(re.findall(r'"(\w+)" "(\w+)"', line)) == LOOK_BACKS


def test_outages_are_the_rows_that_the_rules_hold_for_a_day() -> None:
    selected = [row for row in ALERTS if row.topic is Topic.SERVERS and "critical" in row.severities]

    assert selected == list(OF_OUTAGES)


def test_chart_has_the_causes_and_symptoms_of_the_rows() -> None:
    [copy] = re.findall(r'define "nomad-exporter.symptoms" -}}(.*?){{', CHART_WARNINGS.read_text(), re.DOTALL)
    rules = [(row.name, severity) for row in ALL_ROWS for severity in row.severities]
    pairs = set()
    for entry in yaml.safe_load(copy):
        for (cause, of_cause), (symptom, of_symptom) in product(rules, rules):
            is_comparable = of_cause == of_symptom or not entry.get("sameSeverity")
            if cause in entry["causes"] and symptom in entry["symptoms"] and is_comparable:
                pairs.add(((cause, of_cause), (symptom, of_symptom)))

    assert pairs == {(cause, symptom) for cause, symptoms in list_symptoms().items() for symptom in symptoms}
