"""Every alert about Nomad, end to end: an incident of the demo, the exporter, and the demo's own Prometheus."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.scenario import Incident
from tests.support.alertmanager import Labels, running_alertmanager
from tests.support.demo import Demo, running_demo
from tests.support.profiles import share
from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool
from tests.support.waiting import LONG_INTERVAL, eventually, eventually_equal
from tests.system.test_exporter_alerts import EXPORTER_ALERTS
from tools.rules import load_alerts

# The demos take all cores, so tests beside them would miss their timeouts.
pytestmark = [pytest.mark.alone, pytest.mark.slow, pytest.mark.timeout(900)]

PACE = "5"
"""The pace of the demos; their alerts are a hundred times as fast as in production."""

LONGEST = 400.0
"""The maximum seconds until an alert fires; the slowest takes 25 on an idle machine."""

Group = tuple[tuple[str, ...], tuple[str, ...]]

GROUPS: Mapping[str, Group] = {
    "secured": (
        ("--acl", "--tls"),
        (
            "service-down",
            "deployment-fails",
            "quorum-lost",
            "certificate-expired",
            "token-revoked",
            "acl-off",
            "gossip-encryption-off",
        ),
    ),
    "plain": (
        (),
        (
            "leader-killed",
            "follower-cut-off",
            "client-cut-off",
            "server-overloaded",
            "disk-full",
            "unstable-network",
            "second-cluster",
        ),
    ),
    "clients": ((), ("client-unreachable", "driver-unhealthy", "telemetry-filtered", "client-disconnected")),
    "regions": (("--regions", "2"), ("job-does-not-fit", "task-crashes", "region-lost")),
}
"""Flags of a demo, and the incidents that it plays one after the other."""

SELECTED = share(GROUPS)

SLOW_TO_FIRE = ("client-ineligible", "version-skew")
"""Incidents whose alerts fire only after hours.

The demo plays each only until its alert is pending. tests/contract/test_rules.py tests when the alerts fire.
"""

SLOW_TO_END = "task-out-of-memory"
"""An incident whose alert ends only after an hour. tests/contract/test_workload_rules.py tests when it ends."""

UNDER_LOAD = {"NomadLeaderHangs", "NomadExporterStalled"}
"""Alerts that need more load than a test has: a full queue of a state machine, or an exporter without CPU time."""

NOT_SIMULATED = {
    "NomadAllocationsPending",
    "NomadAllocationsLost",
    "NomadAllocationsUnknown",
    "NomadEvaluationsWaiting",
    "NomadNodeMemoryLow",
    "NomadNodeDiskLow",
    "NomadTelemetryMissing",
}
"""Alerts about Nomad's own telemetry that only promtool tests, with the series of real agents."""

OTHER_JOB_ALERTS = {
    "NomadJobNotStarting",
    "NomadJobDegraded",
    "NomadJobUnplaceable",
    "NomadDeploymentStuck",
    "NomadDeploymentAwaitsPromotion",
    "NomadPeriodicJobFailed",
    "NomadPeriodicJobOverdue",
    "NomadBatchJobFailed",
    "NomadJobsUnread",
    "NomadJobsIncomplete",
}
"""Alerts about the state of jobs that no incident raises. tests/contract/test_job_rules.py tests them with promtool."""

HEALTHY = "min(nomad:cluster_failure_tolerance:best) == 1"
"""The exporter knows the voters of all clusters, and any one of them can be lost."""


def names(alerts: Sequence[Labels]) -> set[str]:
    return {alert["alertname"] for alert in alerts}


def wait_for_alerts(prometheus: Prometheus, incident: Incident) -> Sequence[Labels]:
    """Return the alerts that are firing as soon as those of the incident are; print the time of each."""
    began, fired = time.monotonic(), dict.fromkeys(incident.alerts, 0.0)
    firing: list[Labels] = []

    def all_fire() -> bool:
        firing[:] = prometheus.firing()
        for name in names(firing) & {name for name, seconds in fired.items() if not seconds}:
            fired[name] = time.monotonic() - began
        return names(firing) >= set(incident.alerts)

    eventually(all_fire, LONGEST, LONG_INTERVAL)
    print(f"{incident.name}: firing after", {name: round(seconds, 1) for name, seconds in fired.items()})
    return firing


def play(incident: Incident, demo: Demo, prometheus: Prometheus) -> Sequence[Labels]:
    """Play an incident until its alerts fire, repair it, and wait until they end; return what was firing."""
    eventually(lambda: prometheus.query(HEALTHY) and not prometheus.firing(), LONGEST, LONG_INTERVAL)
    eventually(lambda: demo.run_incident(f"{incident.name}/1").ok)  # Refused until the cluster is healthy.
    firing = wait_for_alerts(prometheus, incident)
    for number in range(2, len(incident.steps) + 1):
        assert demo.run_incident(f"{incident.name}/{number}").ok
    repaired = time.monotonic()
    eventually(lambda: not names(prometheus.firing()) & set(incident.alerts), LONGEST, LONG_INTERVAL)
    print(f"{incident.name}: resolved after {time.monotonic() - repaired:.1f}")
    return firing


def play_group(flags: Sequence[str], incidents: Sequence[str]) -> Mapping[str, Sequence[Labels]]:
    with running_demo("--prometheus", "--pace", PACE, *flags) as demo:
        prometheus = Prometheus(demo.prometheus, Path(), 1)
        return {name: play(INCIDENTS[name], demo, prometheus) for name in incidents}


Groups = Mapping[str, "Future[Mapping[str, Sequence[Labels]]]"]


@pytest.fixture(scope="module")
def groups() -> Iterator[Groups]:
    require_tool("prometheus")
    # One demo for each core. A demo without CPU time misses its own heartbeats, which raises other alerts.
    with ThreadPoolExecutor(os.cpu_count()) as executor:
        yield {name: executor.submit(play_group, *GROUPS[name]) for name in SELECTED}


def test_every_alert_has_an_incident() -> None:
    played = {name for _, incidents in GROUPS.values() for name in incidents} | {*SLOW_TO_FIRE, SLOW_TO_END}
    raised = {alert for name in played for alert in INCIDENTS[name].alerts}

    assert played == {incident.name for incident in INCIDENTS.values() if incident.alerts}
    assert raised | EXPORTER_ALERTS | UNDER_LOAD | NOT_SIMULATED | OTHER_JOB_ALERTS == {
        alert["alert"] for alert in load_alerts()
    }


def test_lost_quorum_is_one_page(groups: Groups, tmp_path: Path) -> None:
    firing = groups["secured"].result()["quorum-lost"]
    with running_alertmanager(tmp_path) as alertmanager:
        alertmanager.send(firing)

        def pages() -> list[str]:
            return [alert["alertname"] for alert in alertmanager.active() if alert["severity"] == "critical"]

        eventually(lambda: pages() == ["NomadQuorumLost"])


ONE_NOTIFICATION = (
    ("secured", "service-down", ("NomadJobDown", "payments", "shop")),
    ("secured", "deployment-fails", ("NomadDeploymentFailed", "api", "web")),
    ("regions", "job-does-not-fit", ("NomadJobDown", "too-big", None)),
)
"""A group, one of its incidents, and the name, the job and the team of the only alert that is not inhibited."""


@pytest.mark.parametrize(("group", "incident", "expected"), [row for row in ONE_NOTIFICATION if row[0] in SELECTED])
def test_broken_job_is_one_notification(
    groups: Groups, tmp_path: Path, group: str, incident: str, expected: tuple[str, str, str | None]
) -> None:
    about_jobs = [alert for alert in groups[group].result()[incident] if "nomad_job" in alert]
    with running_alertmanager(tmp_path) as alertmanager:
        alertmanager.send(about_jobs)

        def sent() -> list[tuple[str, str, str | None]]:
            return [(alert["alertname"], alert["nomad_job"], alert.get("meta_team")) for alert in alertmanager.active()]

        eventually_equal(sent, [expected])


MISLEADING = (
    ("clients", "client-unreachable", "NomadAgentNotLive"),
    ("clients", "client-disconnected", "NomadNodeDown"),
)
"""A group, one of its incidents, and an alert that would fire by then, but name a wrong cause."""


@pytest.mark.parametrize(("group", "incident", "alert"), [row for row in MISLEADING if row[0] in SELECTED])
def test_living_client_is_not_called_dead(groups: Groups, group: str, incident: str, alert: str) -> None:
    assert alert not in names(groups[group].result()[incident])


@pytest.mark.parametrize("group", SELECTED)
def test_alerts_fire_and_end(groups: Groups, group: str) -> None:
    assert groups[group].result().keys() == set(GROUPS[group][1])


@pytest.fixture(scope="module")
def watched_demo() -> Iterator[tuple[Demo, Prometheus]]:
    require_tool("prometheus")
    with running_demo("--prometheus", "--pace", PACE) as demo:
        prometheus = Prometheus(demo.prometheus, Path(), 1)
        eventually(lambda: prometheus.query(HEALTHY), LONGEST, LONG_INTERVAL)
        yield demo, prometheus


@pytest.mark.parametrize("name", SLOW_TO_FIRE)
def test_slow_alert_is_pending_until_the_repair(watched_demo: tuple[Demo, Prometheus], name: str) -> None:
    demo, prometheus = watched_demo
    [alert] = INCIDENTS[name].alerts
    assert alert not in names(prometheus.active())

    eventually(lambda: demo.run_incident(f"{name}/1").ok)  # Refused until the cluster is healthy.
    eventually(lambda: alert in names(prometheus.active()), LONGEST, LONG_INTERVAL)

    assert demo.run_incident(f"{name}/2").ok
    eventually(lambda: alert not in names(prometheus.active()), LONGEST, LONG_INTERVAL)


def test_first_kill_for_lack_of_memory_names_the_job(watched_demo: tuple[Demo, Prometheus]) -> None:
    demo, prometheus = watched_demo
    incident = INCIDENTS[SLOW_TO_END]

    eventually(lambda: demo.run_incident(f"{incident.name}/1").ok)  # Refused until the cluster is healthy.
    firing = wait_for_alerts(prometheus, incident)

    assert [alert["nomad_job"] for alert in firing if alert["alertname"] in incident.alerts] == ["leaks"]
    assert demo.run_incident(f"{incident.name}/2").ok
