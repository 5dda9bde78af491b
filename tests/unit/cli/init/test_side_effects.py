"""The warnings about changes in ``init --alerts-file``, with the shipped rules and inhibit rules."""

import re
from pathlib import Path

import pytest

from nomad_exporter.cli.init.alerts_file import RESERVED_LABELS
from nomad_exporter.cli.init.files import check_rule_changes, read_rule_changes
from nomad_exporter.cli.init.rules import RuleChanges
from nomad_exporter.cli.init.side_effects import IDENTIFYING_LABELS

ROOT = Path(__file__).parents[4]


@pytest.fixture
def check(tmp_path):
    def check_text(text):
        (tmp_path / "alerts.yml").write_text(f"alerts: {{{text}}}")
        return check_rule_changes(read_rule_changes(tmp_path / "alerts.yml"))

    return check_text


RISKY = {
    "JobsDown: {}": "its changes are ignored. If it is misspelled, you may mean NomadJobDown.",
    "NomadSomethingElseAltogether: {}": "NomadSomethingElseAltogether: no alert of this release has that name",
    "NomadNodeDown: {severity: Critical}": "no route for the severity Critical",
    "NomadNodeDown: {labels: {severity: urgent}}": "no route for the severity urgent",
    "NomadJobDown: {severity: critical, warning: {enabled: false}}": "the jobs that are not critical never raise",
    "NomadJobDown: {critical: {enabled: false}}": "the critical jobs never raise",
    "NomadExporterDown: {warning: {enabled: false}}": "The other rule has a different condition",
    "NomadJobDown: {labels: {nomad_job: web}}": "the label nomad_job tells alerts apart",
    "NomadTaskOutOfMemory: {for: 60m}": "looks back for only 1h, so with for: 60m it may never fire",
    "NomadJobDegraded: {warning: {enabled: false}}": "NomadJobUnplaceable (warning). To choose which jobs",
    "NomadJobDegraded: {enabled: false}": "NomadJobUnplaceable (critical), NomadJobUnplaceable (warning).",
    "NomadTwoLeaders: {enabled: false}, NomadConflictingViews: {severity: critical}": (
        "NomadTwoLeaders: this alert is switched off. While its fault lasts, the exporter still holds back "
        "NomadConflictingViews (critical). Switch the alert on again, or that fault may go unreported."
    ),
    # Both the exporter and Alertmanager hide NomadNoLeader.
    "NomadQuorumLost: {severity: warning}": (
        "NomadQuorumLost: while this alert fires as warning, it can hide NomadClientsNotReady (critical), "
        "NomadNoLeader (critical). Give a cause at least the severity of the alerts that it hides."
    ),
    "NomadAllPollsFailing: {severity: info}": "it can hide NomadJobsUnread (warning), NomadPollFailing (warning).",
    "NomadTwoLeaders: {severity: warning}, NomadConflictingViews: {severity: critical}": "NomadTwoLeaders: while",
    "NomadGossipUnhealthy: {severity: critical}": (
        "NomadGossipUnhealthy: even as critical, this alert can be hidden by NomadAgentNotLive (warning), "
        "NomadApplyLag (warning), NomadLeaderContactLost (warning)."
    ),
}


@pytest.mark.ci
@pytest.mark.parametrize(("text", "message"), RISKY.items())
def test_change_that_can_lose_an_alert_has_one_warning(check, text, message):
    [warning] = check(text)

    assert message in warning


@pytest.mark.ci
@pytest.mark.parametrize(
    "text",
    [
        "NomadBatchJobFailed: {enabled: false}",
        "NomadJobNotStarting: {severity: critical, warning: {labels: {original_severity: warning}}}",
        "NomadTaskOutOfMemory: {severity: critical, for: 30m, labels: {team: shop}}",
        "NomadAllPollsFailing: {enabled: false, severity: info}",
        "NomadTwoLeaders: {enabled: false}, NomadConflictingViews: {enabled: false}",
        "NomadTwoLeaders: {severity: warning}",
    ],
)
def test_harmless_change_has_no_warning(check, text):
    assert check(text) == []


def test_identifying_label_for_all_alerts_has_one_warning():
    [warning] = check_rule_changes(RuleChanges(alert_labels={"job": "nomad", "namespace": "platform"}))

    assert warning.startswith("alertLabels: the label job tells alerts apart")


def test_every_label_that_groups_or_inhibits_is_checked():
    lists = re.findall(r"(?:group_by|equal): \[(.*)\]", (ROOT / "prometheus/alertmanager.yml").read_text())

    assert set(", ".join(lists).split(", ")) <= {*IDENTIFYING_LABELS, *RESERVED_LABELS, "severity"}
