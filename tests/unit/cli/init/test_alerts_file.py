"""The file of ``init --alerts-file``. tests/system/test_helm_chart.py compares its effect with that of the chart."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from nomad_exporter.cli.init.alerts_file import read_changes
from nomad_exporter.cli.init.rules import AlertChange, RuleChanges, change_rules, list_severities
from nomad_exporter.config.errors import DocumentError
from tools.rules import FILES, load_rules, parse_groups

ROOT = Path(__file__).parents[4]

SEVERITIES = {"NomadJobDown": ["critical", "warning"], "NomadExporterCertificateExpiring": ["warning"]}


@pytest.fixture
def read(tmp_path):
    def read_text(text, severities=SEVERITIES):
        (tmp_path / "alerts.yml").write_text(text)
        return read_changes(tmp_path / "alerts.yml", severities)

    return read_text


@pytest.mark.parametrize(
    "text", ["# a: b", 'runbooks: ""\nephemeralNodes: {pools: [], classes: }\nalertLabels:\nalerts:\n#  a: b\n']
)
def test_empty_values_change_nothing(read, text):
    assert read(text) == RuleChanges()


def test_emptied_file_is_refused(read):
    with pytest.raises(DocumentError, match=r"^--alerts-file .*alerts.yml has no setting; .* pass /dev/null"):
        read("\n")


@pytest.mark.parametrize("value", ["true", "false"])
def test_key_about_deprecated_records_changes_nothing(read, value):
    assert read(f"deprecatedRecords: {value}") == RuleChanges()


def test_keys_below_a_severity_override_those_of_the_alert(read):
    changes = read("""
        alerts:
          NomadJobDown:
            enabled: False
            for: 5m
            labels: {team: a, zone: 007}
            critical: {enabled: true, severity: page, labels: {team: no}, runbooks: "https://a/b"}
    """)

    assert changes.alerts == {
        ("NomadJobDown", "warning"): AlertChange(is_enabled=False, wait="5m", labels={"team": "a", "zone": "007"}),
        ("NomadJobDown", "critical"): AlertChange(
            wait="5m", labels={"team": "no", "zone": "007", "severity": "page"}, runbooks="https://a/b"
        ),
    }


def of_alert(text):
    return f"alerts: {{NomadJobDown: {{{text}}}}}"


WRONG = {
    "prometheusRule: {}": "prometheusRule: unknown key; known: alertLabels, alerts, deprecatedRecords, ephemeralNodes",
    "alertLabels: [a]": "alertLabels: must be a mapping",
    "alertLabels: {severity: critical}": "alertLabels.severity: must not be set for all alerts",
    "alertLabels: {alert_source: mine}": "alertLabels.alert_source: must not be set",
    "alerts: [NomadJobDown]": "alerts: must be a mapping",
    "alerts: {NomadJobDown: false}": "alerts.NomadJobDown: must be a mapping",
    "alerts: {NomadExporterCertificateExpiring: {info: {}}}": "NomadExporterCertificateExpiring.info: unknown key",
    of_alert("critical: {enable: false}"): "critical.enable: unknown key (did you mean enabled?)",
    of_alert("enabled: "): "enabled: must be true or false",
    of_alert("for: 5"): "for: must be a duration such as 0s, 5m or 1h30m (got '5')",
    of_alert("for: 30s1m"): "for: must be a duration",
    of_alert("for: 300y"): "for: must be a duration",
    of_alert("severity: warning"): "NomadJobDown: its rules (critical, warning) must differ in a label",
    of_alert("labels: {alert_source: mine}"): "labels.alert_source: must not be set",
    of_alert("warning: {labels: {nomad_fault: job}}"): "warning.labels.nomad_fault: must not be set",
    of_alert("labels: {my-team: a}"): "labels.my-team: the name of a label must have only letters",
    of_alert("labels: {team: }"): "labels.team: must not be empty",
    of_alert("labels: {team: '{{ a'}"): "labels.team: must not contain {{",
    "ephemeralNodes: {pools: [spot]}": "--verdict.ephemeral-pools and --verdict.ephemeral-classes",
    "ephemeralNodes: {pools: [], classes: batch}": "ephemeralNodes: must be removed",
    "ephemeralNodes: {pool: [spot]}": "ephemeralNodes.pool: unknown key",
    "runbooks: wiki.example.org": "runbooks: must be a URL",
    "runbooks: https://a/b#c": "runbooks: must end before the #",
    "runbooks: https://a/{{b": "runbooks: must not contain {{",
    "runbooks: https://me:secret@a/b": "must not contain a user or a password, because every notification shows the URL"
    " (got 'https://********@a/b')",
}


@pytest.mark.parametrize(("text", "message"), WRONG.items())
def test_wrong_file_is_refused_with_its_cause(read, text, message):
    with pytest.raises(DocumentError, match=rf"alerts\.yml:\d+: .*{re.escape(message)}"):
        read(text)


def test_unknown_alert_leaves_the_other_changes_as_they_are(read):
    changes = read("alerts: {NomadAllocationsLost: {info: {for: 1m}}, NomadJobDown: {enabled: false}}")

    assert changes == read(of_alert("enabled: false"))
    assert changes.unknown_alerts == ["NomadAllocationsLost"]


def test_advice_for_equal_severities_keeps_both_rules(read):
    with pytest.raises(DocumentError) as refused:
        read(of_alert("severity: critical"))
    advice = re.search(r"add (warning: .*})", str(refused.value))[1]

    changes = read(of_alert(f"severity: critical, {advice}"))

    assert [(each.is_enabled, each.labels["severity"]) for each in changes.alerts.values()] == [(True, "critical")] * 2


def test_example_of_the_manual_switches_its_alert_off(read):
    example = re.search(
        r"## Change the alerts\n.*?```yaml\n(.*?)```", (ROOT / "docs/guide/alerts.md").read_text(), re.DOTALL
    )
    texts = [file.read_text() for file in FILES]
    changes = read(example[1], list_severities(texts))

    changed = list_severities(change_rules(text, changes) for text in texts)

    assert list_severities(texts).keys() - changed.keys() == {"NomadVersionSkew"}


@pytest.mark.ci
def test_labels_are_added_to_all_alerts_and_to_no_record(read):
    changes = read("alertLabels: {team: platform}\nalerts: {NomadJobDown: {labels: {team: shop}}}")

    groups = [group for file in FILES for group in parse_groups(change_rules(file.read_text(), changes))]

    rules = [rule for group in groups for rule in group["rules"]]
    for rule in rules:
        if "alert" in rule:
            assert rule["labels"].pop("team") == ("shop" if rule["alert"] == "NomadJobDown" else "platform")
    assert rules == load_rules()
