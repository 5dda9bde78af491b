"""The example for Alertmanager: a cause inhibits its effects, and never those of another cluster."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
import yaml

from nomad_exporter.config.jobs import JobsConfig
from tests.support.alertmanager import CONFIG, Alertmanager, Labels, receiver_of, running_alertmanager
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually
from tools.rules import JOB_RULES, load_alerts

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


def of_job(name: str, severity: str = "warning", **labels: str) -> Labels:
    """Return an alert about the job shop/web, unless ``labels`` say otherwise."""
    return alert(name, severity, **{**CLUSTER, "nomad_namespace": "shop", "nomad_job": "web", **labels})


JOB_DOWN = of_job("NomadJobDown")
CRITICAL_JOB_DOWN = of_job("NomadJobDown", "critical")
NODE_DOWN = alert("NomadNodeDown", "warning", agent="c1", **CLUSTER)
DISCONNECTED = alert("NomadNodeDisconnected", "warning", agent="c1", **CLUSTER)
OUT_OF_MEMORY = of_job("NomadTaskOutOfMemory", nomad_job="leak", task_group="api", task="app")
RESTARTING = {**OUT_OF_MEMORY, "alertname": "NomadTaskRestarting"}

INHIBITED = {
    "no leader, unreachable clients": (NO_LEADER, alert("NomadClientsUnreachable", "warning", **CLUSTER)),
    "no leader, unknown allocations": (NO_LEADER, of_job("NomadAllocationsUnknown", nomad_job="edge")),
    "most clients, disconnected client": (LATE_CLIENTS, DISCONNECTED),
    "dead client, disconnected before": (NODE_DOWN, DISCONNECTED),
    "out of memory, restarts": (OUT_OF_MEMORY, RESTARTING),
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
    "critical alert, warning": (LATE_CLIENTS, {**LATE_CLIENTS, "severity": "warning"}),
    "no leader, overdue job": (NO_LEADER, of_job("NomadPeriodicJobOverdue")),
    "no leader, unread jobs": (NO_LEADER, alert("NomadJobsUnread", "warning", **CLUSTER)),
    "failed polls, unread jobs": (
        alert("NomadPollFailing", "warning", reason="timeout", **CLUSTER),
        alert("NomadJobsUnread", "warning", **CLUSTER),
    ),
    "job down, not starting": (JOB_DOWN, of_job("NomadJobNotStarting")),
    "job down, degraded": (CRITICAL_JOB_DOWN, of_job("NomadJobDegraded", "critical")),
    "job not starting, stuck deployment": (of_job("NomadJobNotStarting"), of_job("NomadDeploymentStuck")),
    "degraded job, failed deployment": (of_job("NomadJobDegraded"), of_job("NomadDeploymentFailed")),
}

KEPT = {
    "dead client, another disconnected": (NODE_DOWN, {**DISCONNECTED, "agent": "c2"}),
    "dead client, namesake in another region": (NODE_DOWN, {**DISCONNECTED, "nomad_region": "us"}),
    "out of memory, restarts of another task": (OUT_OF_MEMORY, {**RESTARTING, "task": "proxy"}),
    "job down, out of memory": (JOB_DOWN, {**OUT_OF_MEMORY, "nomad_job": "web"}),
    "certificate of a namesake": (
        alert("NomadCertificateExpiring", agent="ubuntu", member="c1", **CLUSTER),
        alert("NomadCertificateExpiring", "warning", agent="ubuntu", member="c2", **CLUSTER),
    ),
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
    "no leader, job down": (NO_LEADER, JOB_DOWN),
    "critical job, another job": (CRITICAL_JOB_DOWN, of_job("NomadJobDown", nomad_job="cart")),
    "critical job, another namespace": (CRITICAL_JOB_DOWN, of_job("NomadJobDown", nomad_namespace="dev")),
    "job down, another job degraded": (JOB_DOWN, of_job("NomadJobDegraded", nomad_job="cart")),
    "job down, more severe alert": (JOB_DOWN, of_job("NomadJobDegraded", "critical")),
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


GUESSES = (
    "NomadAllocationsQueued",
    "NomadAllocationsPending",
    "NomadAllocationsFailing",
    "NomadAllocationsUnknown",
    "NomadTaskRestarting",
)

ABOUT_A_JOB = [
    (rule["alert"], rule["labels"]["severity"]) for rule in load_alerts([JOB_RULES]) if "nomad_job" in rule["expr"]
]
"""The name and the severity of each alert about the state of one job."""

FAULTS_OF_A_JOB = [(name, severity) for name, severity in ABOUT_A_JOB if name != "NomadDeploymentAwaitsPromotion"]


@pytest.mark.parametrize(("name", "severity"), FAULTS_OF_A_JOB)
def test_state_of_a_job_inhibits_the_guesses_about_that_job_unless_they_are_more_severe(
    alertmanager: Alertmanager, request: pytest.FixtureRequest, name: str, severity: str
) -> None:
    cluster = request.node.name  # Alerts from telemetry have no label job, so each test has a cluster of its own.
    state = of_job(name, severity, nomad_cluster=cluster, job="nomad", meta_team="shop")
    guesses = [of_job(guess, nomad_cluster=cluster) for guess in GUESSES]
    critical_guess = of_job("NomadTaskRestarting", "critical", nomad_cluster=cluster, task="db")
    others = [{**guesses[0], label: "other"} for label in ("nomad_job", "nomad_namespace", "nomad_region")]
    kept = [state, *others] if severity == "critical" else [state, *others, critical_guess]
    alertmanager.send([state, *guesses, critical_guess, *others])

    def has_only_kept() -> bool:
        active = [labels for labels in alertmanager.active() if labels.get("nomad_cluster") == cluster]
        return len(active) == len(kept) and all(labels in active for labels in kept)

    eventually(has_only_kept)


def notifications(alertmanager: Alertmanager, alerts: Sequence[Labels], job: str) -> list[tuple[str, list[str]]]:
    """Send alerts with a scrape job of their own. Return the receiver and the Nomad jobs of each group of them."""
    alertmanager.send([{**labels, "job": job} for labels in alerts])
    eventually(lambda: sum(len(members) for _, members in alertmanager.groups(job)) == len(alerts))
    groups = alertmanager.groups(job)
    return sorted((receiver, sorted(labels["nomad_job"] for labels in members)) for receiver, members in groups)


@pytest.mark.parametrize(("name", "severity"), ABOUT_A_JOB)
def test_job_has_a_notification_of_its_own_except_for_the_warnings_that_a_lost_client_raises(
    alertmanager: Alertmanager, request: pytest.FixtureRequest, name: str, severity: str
) -> None:
    alerts = [of_job(name, severity, nomad_job=job) for job in ("a", "b")]
    expected = [("tickets", ["a"]), ("tickets", ["b"])]
    if severity == "critical":
        expected = [("pager", ["a"]), ("pager", ["b"])]
    elif name in ("NomadJobNotStarting", "NomadJobDegraded", "NomadJobUnplaceable"):
        expected = [("tickets", ["a", "b"])]

    assert notifications(alertmanager, alerts, request.node.name) == expected


def test_job_that_goes_down_does_not_wait_for_its_earlier_notification(alertmanager: Alertmanager) -> None:
    alerts = [of_job("NomadDeploymentAwaitsPromotion"), JOB_DOWN]

    assert notifications(alertmanager, alerts, "earlier") == [("tickets", ["web"]), ("tickets", ["web"])]


def test_warnings_about_the_clients_of_a_region_are_one_notification(alertmanager: Alertmanager) -> None:
    alerts = [
        NODE_DOWN,
        {**DISCONNECTED, "agent": "c2"},
        *(alert(name, "warning", **CLUSTER) for name in ("NomadClientsIneligible", "NomadClientsUnreachable")),
        *(alert("NomadDriverUnhealthy", "warning", driver=driver, **CLUSTER) for driver in ("docker", "exec")),
    ]
    alertmanager.send([{**labels, "job": "clients"} for labels in alerts])

    def sizes() -> list[tuple[str, int]]:
        return [(receiver, len(members)) for receiver, members in alertmanager.groups("clients")]

    eventually(lambda: sizes() == [("tickets", len(alerts))])


def seconds(duration: str) -> int:
    return int(duration[:-1]) * {"s": 1, "m": 60}[duration[-1]]


@pytest.mark.parametrize(("severity", "route"), [("critical", 0), ("warning", 1)])
def test_waits_for_a_job_that_is_down_add_up_to_less_than_three_minutes(severity: str, route: int) -> None:
    group = yaml.safe_load(JOB_RULES.read_text())["groups"][0]
    named = (rule for rule in group["rules"] if rule.get("alert") == "NomadJobDown")
    [rule] = [rule for rule in named if rule["labels"]["severity"] == severity]
    routes = yaml.safe_load(CONFIG.read_text())["route"]["routes"]
    longest_scrape_interval = "1m"
    waits = (longest_scrape_interval, group["interval"], rule["for"], routes[route]["group_wait"])

    assert f'severity="{severity}"' in routes[route]["matchers"]
    assert JobsConfig().interval + sum(map(seconds, waits)) < 180


def test_documented_route_sends_the_jobs_of_a_team_to_its_receiver(tmp_path: Path) -> None:
    [documented] = re.findall(r"```yaml\n(- matchers.*?)```", CONFIG.with_name("README.md").read_text(), re.DOTALL)
    config = yaml.safe_load(CONFIG.read_text())
    config["route"]["routes"][:0] = yaml.safe_load(documented)
    config["receivers"].append({"name": "shop"})
    file = tmp_path / "alertmanager.yml"
    file.write_text(yaml.safe_dump(config))

    receivers = [receiver_of({**CRITICAL_JOB_DOWN, "meta_team": team}, file) for team in ("shop", "other")]

    assert receivers == ["shop", "pager"]


@pytest.mark.parametrize("cause", ["NomadNoLeader", "NomadExporterDown"])
def test_alert_without_labels_inhibits_nothing(alertmanager: Alertmanager, cause: str) -> None:
    """A label that is missing on both sides counts as equal."""
    sent = [alert(cause), alert("NomadLeaderContactLost", "warning")]
    alertmanager.send(sent)

    active = alertmanager.active()
    assert all(labels in active for labels in sent)


@pytest.mark.parametrize(("severity", "receiver"), [("critical", "pager"), ("warning", "tickets"), ("info", "nobody")])
def test_severity_selects_the_receiver(severity: str, receiver: str) -> None:
    assert receiver_of({"severity": severity}) == receiver


def test_amtool_accepts_the_example() -> None:
    done = subprocess.run([require_tool("amtool"), "check-config", CONFIG], capture_output=True, text=True)

    assert (done.returncode, done.stderr) == (0, "")


def test_example_names_only_existing_alerts() -> None:
    assert set(re.findall(r"Nomad[A-Z]\w+", CONFIG.read_text())) <= {alert["alert"] for alert in load_alerts()}
