"""The example for Alertmanager: a cause inhibits its effects, and never those of another cluster."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator

import pytest

from tests.support.alertmanager import CONFIG, Alertmanager, Labels, running_alertmanager
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually
from tools.rules import load_alerts

CLUSTER = {"nomad_cluster": "prod", "nomad_region": "eu"}


@pytest.fixture(scope="module")
def alertmanager(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Alertmanager]:
    with running_alertmanager(tmp_path_factory.mktemp("alertmanager")) as started:
        yield started


def alert(name: str, severity: str = "critical", **labels: str) -> Labels:
    return {"alertname": name, "severity": severity, **labels}


NO_LEADER = alert("NomadNoLeader", **CLUSTER)
LATE_CLIENTS = alert("NomadClientsNotReady", **CLUSTER)
NO_EXPORTER = alert("NomadExporterDown")

INHIBITED = {
    "no leader, late clients": (NO_LEADER, LATE_CLIENTS),
    "no leader, lost contact": (NO_LEADER, alert("NomadLeaderContactLost", "warning", agent="s1", **CLUSTER)),
    "no leader, lag": (NO_LEADER, alert("NomadApplyLag", "warning", agent="s1", **CLUSTER)),
    "no leader, queued job": (NO_LEADER, alert("NomadAllocationsQueued", "warning", nomad_job="web", **CLUSTER)),
    "no quorum, no leader": (alert("NomadQuorumLost", **CLUSTER), NO_LEADER),
    "most clients, dead client": (LATE_CLIENTS, alert("NomadNodeDown", "warning", agent="c1", **CLUSTER)),
    "no exporter, any agent": (NO_EXPORTER, alert("NomadAgentNotLive", "warning", agent="c1", **CLUSTER)),
    "no exporter, one exporter": (NO_EXPORTER, alert("NomadExporterDown", "warning", instance="e1")),
    "every poll, one reason": (
        alert("NomadAllPollsFailing", **CLUSTER),
        alert("NomadPollFailing", "warning", reason="proxy", **CLUSTER),
    ),
    "page, ticket": (LATE_CLIENTS, {**LATE_CLIENTS, "severity": "warning"}),
}

KEPT = {
    "some clients, dead client": (
        {**LATE_CLIENTS, "severity": "warning"},
        alert("NomadNodeDown", "warning", agent="c1", **CLUSTER),
    ),
    "most clients, dead server": (LATE_CLIENTS, alert("NomadAgentNotLive", "warning", agent="s1", **CLUSTER)),
    "another cluster": (NO_LEADER, {**LATE_CLIENTS, "nomad_cluster": "dev"}),
    "another region": (NO_LEADER, {**LATE_CLIENTS, "nomad_region": "us"}),
    "another Prometheus": ({**NO_LEADER, "cluster": "a"}, {**LATE_CLIENTS, "cluster": "b"}),
    "expired certificate": (NO_LEADER, alert("NomadCertificateExpiring", agent="s1", **CLUSTER)),
    "certificate of another agent": (
        alert("NomadCertificateExpiring", agent="s1", **CLUSTER),
        alert("NomadCertificateExpiring", "warning", agent="s2", **CLUSTER),
    ),
    "alert of others": (NO_EXPORTER, alert("KubePodNotReady", "warning")),
}


@pytest.mark.parametrize(("cause", "effect"), INHIBITED.values(), ids=INHIBITED)
def test_cause_inhibits_its_effect(
    alertmanager: Alertmanager, request: pytest.FixtureRequest, cause: Labels, effect: Labels
) -> None:
    job = {"job": request.node.name}  # Each test has a job of its own, so that no alert of another one counts.
    alertmanager.send([{**cause, **job}, {**effect, **job}])

    def active() -> list[Labels]:
        return [labels for labels in alertmanager.active() if labels.get("job") == job["job"]]

    # Alertmanager learns of the cause a moment after it has accepted both.
    eventually(lambda: active() == [{**cause, **job}])


@pytest.mark.parametrize(("first", "second"), KEPT.values(), ids=KEPT)
def test_alerts_about_different_things_are_both_sent(
    alertmanager: Alertmanager, request: pytest.FixtureRequest, first: Labels, second: Labels
) -> None:
    sent = [{**labels, "job": request.node.name} for labels in (first, second)]
    alertmanager.send(sent)

    active = alertmanager.active()
    assert all(labels in active for labels in sent)


@pytest.mark.parametrize("cause", ["NomadNoLeader", "NomadExporterDown"])
def test_alert_without_labels_inhibits_nothing(alertmanager: Alertmanager, cause: str) -> None:
    """A label that is missing on both sides counts as equal."""
    sent = [alert(cause), alert("NomadLeaderContactLost", "warning")]
    alertmanager.send(sent)

    active = alertmanager.active()
    assert all(labels in active for labels in sent)


@pytest.mark.parametrize(("severity", "receiver"), [("critical", "pager"), ("warning", "tickets"), ("info", "nobody")])
def test_severity_selects_the_receiver(severity: str, receiver: str) -> None:
    command = [require_tool("amtool"), "config", "routes", "test", f"--config.file={CONFIG}", f"severity={severity}"]

    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip() == receiver


def test_amtool_accepts_the_example() -> None:
    done = subprocess.run([require_tool("amtool"), "check-config", CONFIG], capture_output=True, text=True)

    assert (done.returncode, done.stderr) == (0, "")


def test_example_names_only_existing_alerts() -> None:
    assert set(re.findall(r"Nomad[A-Z]\w+", CONFIG.read_text())) <= {alert["alert"] for alert in load_alerts()}
