"""The states of clients survive the clients: one server of each region is polled for them, and another if it dies."""

from __future__ import annotations

import re
from collections import Counter

import pytest

from nomad_exporter.agents.poller import Poller
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.metrics.render import Rendered, render_agent
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import NODES, Reply, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import Cluster
from tests.support.clusters import bring_to_rest, calm_cluster, pass_time
from tests.support.model_poller import ModelTransport
from tests.support.pages import get, handle, poll_wanted, site_of

INTERVAL = 5.0
MAX_AGE = 45.0


class CountingWire(ModelTransport):
    """A wire to a simulated agent that counts the requests for nodes, by the name of the agent."""

    def __init__(self, cluster: Cluster, name: str, requests: Counter[str]) -> None:
        super().__init__(NomadApi(cluster), name)
        self._counted, self._requests = name, requests

    def get(self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False) -> Reply | Failure:
        if path.startswith(NODES.path):
            self._requests[self._counted] += 1
        return super().get(path, seconds, body_limit)


class Monitor:
    """A poller of a simulated cluster of three servers and three clients, and the page of metrics."""

    def __init__(self) -> None:
        self.cluster = calm_cluster(clients=3)
        self.requests: Counter[str] = Counter()
        self._agents = [Agent(name, Address("http", "127.0.0.1", 4646)) for name in self.cluster.world.agents]
        self._store: Store[Rendered] = Store(self._agents, render_agent)
        self._poller = Poller(
            store=self._store,
            find_wire={each: CountingWire(self.cluster, each.name, self.requests) for each in self._agents}.get,
            tokens=Tokens(self.now),
            clock=self.now,
            seconds=4.0,
            sources=enabled_sources(autopilot=False),
            on_changes=lambda *_: None,
        )

    def now(self) -> Instant:
        return Instant(self.cluster.world.now, self.cluster.world.now)

    def poll_for(self, seconds: float) -> None:
        """Poll all agents for this many simulated seconds."""
        for _ in range(int(seconds / INTERVAL)):
            pass_time(self.cluster, INTERVAL)
            for agent in self._agents:
                poll_wanted(self._poller, agent)

    def series(self, pattern: str) -> list[str]:
        """Return the samples that match, without the labels of the cluster."""
        page = handle(site_of(self._store, Thresholds(max_age=MAX_AGE)), get("/metrics"), self.now()).body.decode()
        page = re.sub(r',?nomad_cluster="default",nomad_region="global"', "", page).replace("{,", "{")
        return [line for line in page.splitlines() if re.search(pattern, line) and not line.startswith("#")]


@pytest.fixture
def monitor() -> Monitor:
    monitor = Monitor()
    monitor.poll_for(30)
    monitor.requests.clear()
    return monitor


def test_at_rest_a_region_costs_one_request_an_interval(monitor: Monitor) -> None:
    bring_to_rest(monitor.cluster)
    monitor.poll_for(INTERVAL)
    monitor.requests.clear()
    monitor.poll_for(20 * INTERVAL)

    assert monitor.requests == {"s1.global": 20}


def test_dead_server_is_replaced_by_another(monitor: Monitor) -> None:
    monitor.cluster.kill("s1.global")
    monitor.poll_for(60)
    monitor.cluster.kill("c1")
    monitor.poll_for(400)  # A new leader gives each client five minutes.

    assert monitor.requests.keys() - {"s1.global"} == {"s2.global"}
    assert monitor.series('node_status.*"c1".*"down"') == ['nomad_node_status{agent="c1",status="down"} 1']
    assert monitor.series('poll_failing.*"nodes"') == []


def test_server_that_does_not_keep_up_is_replaced_by_another(monitor: Monitor) -> None:
    monitor.cluster.kill("s1.global")  # Another server becomes the leader.
    monitor.poll_for(10)
    monitor.cluster.start("s1.global")
    monitor.poll_for(60)
    monitor.cluster.fill_disk("s1.global")
    monitor.poll_for(60)
    monitor.requests.clear()
    monitor.poll_for(20)

    assert monitor.requests.keys() == {"s2.global"}


def test_each_node_has_one_series_while_servers_take_over(monitor: Monitor) -> None:
    monitor.cluster.kill("s1.global")
    for _ in range(12):
        monitor.poll_for(INTERVAL)
        assert len(monitor.series("nomad_node_eligible")) == 3


def test_without_a_leader_the_last_states_stay_until_they_are_too_old(monitor: Monitor) -> None:
    for name in ("s1.global", "s2.global"):
        monitor.cluster.kill(name)
    monitor.poll_for(MAX_AGE - 2 * INTERVAL)
    before = monitor.series("nomad_(node|cluster_nodes)")
    monitor.poll_for(4 * INTERVAL)

    assert len(before) == 3 * (4 + 1 + 1 + 1) + 8
    assert monitor.series("nomad_(node|cluster_nodes)") == []


def test_drained_and_stopped_client_is_down_and_not_eligible(monitor: Monitor) -> None:
    monitor.cluster.drain("c2")
    monitor.poll_for(INTERVAL)
    monitor.cluster.kill("c2")
    monitor.poll_for(60)

    assert monitor.series("nomad_cluster_nodes.* [^0]") == [
        'nomad_cluster_nodes{status="ready",eligible="true"} 2',
        'nomad_cluster_nodes{status="down",eligible="false"} 1',
    ]
    assert monitor.series('nomad_node_(eligible|draining).*"c2"') == [
        'nomad_node_eligible{agent="c2"} 0',
        'nomad_node_draining{agent="c2"} 0',
    ]
