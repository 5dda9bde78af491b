"""Exporters that divide the clients by their filters: they raise the alerts of one exporter, and each is missed."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

import pytest

from nomad_sim.model.jobs.catalogue import CART
from nomad_sim.setup import Setup
from tests.simulation.machines import OWN_NETWORK, client_setup
from tests.simulation.prometheus import Timeline
from tests.simulation.watched import WatchedCluster, WatchedExporter, discovering, machines

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

HEALTHY_MINUTES = 3

HALVES = {
    "first": discovering(filter='ID matches "^[0-7]"'),
    "second": discovering(filter='ID matches "^[89a-f]"', has_jobs=False),
}

CLIENTS = ("c0", "c1", "c2", "c8", "c9", "ca")
"""The ID of each client begins with the last character of its name, so each half has three clients."""


def client(name: str) -> Setup:
    digit = name[-1]
    setup = client_setup(name, f"{OWN_NETWORK}.{10 + int(digit, 16)}", False)
    return replace(setup, id=digit + setup.id[1:])


@pytest.fixture
def watched() -> Iterator[WatchedCluster]:
    with WatchedCluster([*machines(clients=0), *map(client, CLIENTS)]) as cluster:
        yield cluster


@pytest.fixture
def divided(watched: WatchedCluster) -> Mapping[str, WatchedExporter]:
    return {name: watched.start_exporter(config, name, has_telemetry=True) for name, config in HALVES.items()}


def alerts_of(divided: Mapping[str, WatchedExporter]) -> Timeline:
    return (divided["first"].scrapes + divided["second"].scrapes).alerts()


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
        lose_second_half, {*nodes_down("c8", "c9", "ca")}
    ),
    "job on a lost client of the other exporter": Incident(
        strand_job_in_second_half, {*nodes_down("c8"), "NomadJobDown warning"}
    ),
    "dead server and unreachable clients": Incident(
        lose_server_and_block_clients,
        {"NomadAgentNotLive warning s2", "NomadClientsUnreachable warning"},
    ),
}


@pytest.mark.full
@pytest.mark.parametrize("name", INCIDENTS)
def test_two_exporters_raise_the_same_alerts_as_one_in_every_minute(watched, divided, name):
    undivided = watched.start_exporter(has_telemetry=True)
    watched.watch(HEALTHY_MINUTES)

    INCIDENTS[name].play(watched)
    timeline = alerts_of(divided)

    assert timeline == undivided.scrapes.alerts()
    assert min(timeline) > HEALTHY_MINUTES
    assert notified(timeline) == INCIDENTS[name].alerts


@pytest.mark.parametrize(
    ("lost", "stays_target", "later"),
    [
        ("first", True, {"NomadExporterDown warning", "NomadJobsUnread warning"}),
        pytest.param("second", False, set(), marks=pytest.mark.full),
    ],
)
def test_lost_exporter_is_an_alert_within_three_minutes(watched, divided, lost, stays_target, later):
    watched.watch(HEALTHY_MINUTES)

    divided[lost].stop(is_target=stays_target)
    watched.watch(20)  # Longer than NomadExporterDown and NomadJobsUnread wait.
    timeline = alerts_of(divided)

    assert notified(timeline) == {"NomadClientsNotPolled warning", *later}
    assert list(timeline) == list(range(HEALTHY_MINUTES + 3, watched.minute + 1))


@pytest.mark.full
def test_rolling_restart_at_new_addresses_raises_nothing(watched, divided):
    watched.watch(HEALTHY_MINUTES)

    for name in ("second", "first"):
        divided[name].stop()
        watched.watch(1)
        divided[name].start(f"new {name}")
        watched.watch(1)
    watched.watch(16)

    assert alerts_of(divided) == {}
