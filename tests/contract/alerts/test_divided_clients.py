"""Exporters that divide the clients by their filters: they raise the alerts of one exporter, and each is missed."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

import pytest

from nomad_sim.model.jobs.catalogue import CART
from tests.simulation.divided import CLIENTS, FIRST_HALF, SECOND_HALF, Monitoring, WatchedCluster
from tests.simulation.prometheus import Timeline
from tests.support.profiles import share

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

HEALTHY_MINUTES = 3


@pytest.fixture
def watched(tmp_path: Path) -> WatchedCluster:
    return WatchedCluster(tmp_path)


@pytest.fixture
def divided(watched: WatchedCluster) -> Monitoring:
    monitoring = watched.add_monitoring()
    monitoring.start_exporter("first", FIRST_HALF)
    monitoring.start_exporter("second", SECOND_HALF, has_jobs=False)
    return monitoring


def notified(timeline: Timeline) -> set[str]:
    """Return the name, the severity and the agent of each alert that notifies somebody."""
    alerts = [alert for each in timeline.values() for alert in each if alert["severity"] != "info"]
    return {f"{alert['alertname']} {alert['severity']} {alert.get('agent', '')}".strip() for alert in alerts}


def nodes_down(*names: str) -> set[str]:
    return {f"NomadNodeDown warning {name}" for name in names}


def kill(watched: WatchedCluster, names: Iterable[str]) -> None:
    for name in names:
        watched.cluster.kill(name)


def fail_one_after_another(watched: WatchedCluster) -> None:
    """Remove a drained client, and lose three of the other five. Of the first half, only one of two is lost."""
    watched.cluster.drain("c1")
    watched.watch(2)
    kill(watched, ["c1", "c0"])
    watched.watch(2)
    kill(watched, ["c8"])
    watched.watch(2)
    watched.cluster.pause("c9")
    watched.watch(6)


def lose_second_half(watched: WatchedCluster) -> None:
    kill(watched, ["c8", "c9", "ca"])
    watched.watch(12)


def strand_job_in_second_half(watched: WatchedCluster) -> None:
    """Place a job on the only eligible client, and kill that client."""
    for name in CLIENTS:
        watched.cluster.set_eligibility(name, name == "c8")
    jobs = watched.cluster.jobs_of_first_region()
    jobs.purge(CART.key)
    jobs.run(CART)
    watched.watch(2)
    kill(watched, ["c8"])
    watched.watch(4)


def lose_server_and_block_clients(watched: WatchedCluster) -> None:
    kill(watched, ["s2.global"])
    watched.cluster.block_http("c0")
    watched.cluster.block_http("c8")
    watched.watch(12)


class Incident(NamedTuple):
    """What happens to the cluster, and all alerts that notify somebody."""

    play: Callable[[WatchedCluster], None]
    alerts: set[str]


INCIDENTS: Mapping[str, Incident] = {
    "drained, dead and frozen clients in both halves": Incident(
        fail_one_after_another, {*nodes_down("c0", "c8", "c9"), "NomadClientsNotReady critical"}
    ),
    "all clients of one exporter are only half of the fleet": Incident(
        lose_second_half, {*nodes_down("c8", "c9", "ca"), "NomadClientsNotReady warning"}
    ),
    "job on a lost client of the other exporter": Incident(
        strand_job_in_second_half, {*nodes_down("c8"), "NomadJobDown warning"}
    ),
    "dead server and unreachable clients": Incident(
        lose_server_and_block_clients,
        {"NomadAgentNotLive warning s2", "NomadServerFailed warning", "NomadClientsUnreachable warning"},
    ),
}


@pytest.mark.parametrize("name", share(INCIDENTS, full=list(INCIDENTS)[1:]))
def test_two_exporters_raise_the_same_alerts_as_one_in_every_minute(watched, divided, name):
    undivided = watched.add_monitoring()
    undivided.start_exporter("only")
    watched.watch(HEALTHY_MINUTES)

    INCIDENTS[name].play(watched)
    timeline = divided.finish()

    assert timeline == undivided.finish()
    assert min(timeline) > HEALTHY_MINUTES
    assert notified(timeline) == INCIDENTS[name].alerts


@pytest.mark.parametrize(
    ("lost", "stays_target"), [("first", True), pytest.param("second", False, marks=pytest.mark.full)]
)
def test_lost_exporter_is_one_alert_within_three_minutes(watched, divided, lost, stays_target):
    watched.watch(HEALTHY_MINUTES)

    divided.kill_exporter(lost)
    if not stays_target:
        divided.targets.remove(lost)
    watched.watch(20)  # Longer than NomadExporterDown and NomadJobsUnread wait.
    timeline = divided.finish()

    assert notified(timeline) == {"NomadClientsNotPolled warning"}
    assert list(timeline) == list(range(HEALTHY_MINUTES + 3, watched.minute + 1))


def test_rolling_restart_at_new_addresses_raises_nothing(watched, divided):
    watched.watch(HEALTHY_MINUTES)

    for instance, expression in {"second": SECOND_HALF, "first": FIRST_HALF}.items():
        divided.kill_exporter(instance)
        watched.watch(1)
        divided.targets.remove(instance)
        divided.start_exporter(f"new {instance}", expression, has_jobs=instance == "first")
        watched.watch(1)
    watched.watch(16)

    assert divided.finish() == {}
