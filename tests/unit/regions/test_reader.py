"""The reader of regions against a simulated cluster: it asks one server, and another server if that one fails."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import Rendered, render_agent
from nomad_exporter.agents.poller import Poller
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.metrics import NODE_METRICS
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import Address, Agent, RegionKey, Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF, Reply, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.regions.lists import AskedServer
from nomad_exporter.schedule.timetable import PollOutcome
from nomad_sim.api.routes import NomadApi
from tests.support.clusters import bring_to_rest, calm_cluster, followers, pass_time, with_fewer_messages
from tests.support.model_poller import ModelTransport
from tests.support.pages import app_state_of, get, handle, poll_wanted
from tests.support.regions import read_regions, region_reader
from tests.support.scraping import lines_of

INTERVAL = 5.0
MAX_AGE = 45.0
SERVERS = ("s1.global", "s2.global", "s3.global")
REGION = RegionKey("default", "global")

INTERNAL_ERROR = Reply(500, b"rpc error")
DENIED = Reply(403, b"Permission denied")
TIMED_OUT = Failure(FailureReason.TIMEOUT, "no complete response")


class CountingTransport(ModelTransport):
    """A transport to a simulated agent that counts the requests for nodes, and applies the monitor's faults to them."""

    def __init__(self, monitor: Monitor, name: str) -> None:
        super().__init__(NomadApi(monitor.cluster), name)
        self._monitor = monitor

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        if path.startswith(NODE_LIST.path):
            self._monitor.requests[self._name] += 1
            self._monitor.during_request()
            self.closures += self._monitor.closes_connections
            fault = self._monitor.faults.get(self._name)
            if fault is TIMED_OUT:
                pass_time(self._monitor.cluster, seconds)
            if fault:
                return fault
        return super().get(path, seconds, body_limit, accepts_gzip=accepts_gzip, with_jobs_token=with_jobs_token)


class Monitor:
    """Polls a simulated cluster with three clients, and reads its nodes.

    ``faults`` has the outcome of every request for nodes, by the name of the server. ``during_request`` is called
    in each of these requests, and stands for what another thread does meanwhile.
    """

    def __init__(self, servers: int = 3) -> None:
        self.cluster = with_fewer_messages(calm_cluster(servers, clients=3))
        self.requests: Counter[str] = Counter()
        self.faults: dict[str, Reply | Failure] = {}
        self.closes_connections = False
        self.during_request: Callable[[], object] = lambda: None
        self._agents = [Agent(name, Address("http", "127.0.0.1", 4646)) for name in self.cluster.world.agents]
        self._store: Store[Rendered] = Store(self._agents, render_agent)
        transports = {agent: CountingTransport(self, agent.name) for agent in self._agents}
        self._poller = Poller(
            store=self._store,
            find_transport=transports.get,
            tokens=Tokens(self.now),
            clock=self.now,
            seconds=4.0,
            sources=enabled_sources(autopilot=False),
            on_report=lambda *_: None,
        )
        self.reader = region_reader(self._store, transports.get, self.now, interval=15.0, timeout=4.0, max_age=MAX_AGE)

    def now(self) -> Instant:
        return Instant(self.cluster.world.now, self.cluster.world.now)

    def poll_for(self, seconds: float) -> None:
        """Poll all agents and read the region, every ``INTERVAL`` for this many simulated seconds."""
        for _ in range(int(seconds / INTERVAL)):
            pass_time(self.cluster, INTERVAL)
            for agent in self._agents:
                poll_wanted(self._poller, agent)
            read_regions(self.reader)

    def snapshot(self, name: str) -> Snapshot:
        return self._store.get(name).snapshot

    def change_region_list(self, **changed: Any) -> None:
        self.reader.regions.configure(
            [replace(region_list, **changed) for region_list in self.reader.regions.region_lists]
        )

    def series(self, pattern: str) -> list[str]:
        """Return the samples that match, without the labels of the cluster."""
        app_state = app_state_of(self._store, Thresholds(max_age=MAX_AGE), self.reader.regions)
        page = handle(app_state, get("/metrics"), self.now()).body.decode()
        lines = lines_of(page, nomad_cluster="default", nomad_region="global")
        return [line for line in lines if re.search(pattern, line) and not line.startswith("#")]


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


@pytest.mark.ci
def test_dead_server_is_replaced_by_another(monitor: Monitor) -> None:
    monitor.cluster.kill("s1.global")
    monitor.poll_for(60)
    monitor.cluster.kill("c1")
    monitor.poll_for(400)  # A new leader gives each client five minutes.

    assert monitor.requests.keys() - {"s1.global"} == {"s2.global"}
    assert monitor.series('node_status.*"c1".*"down"') == ['nomad_node_status{agent="c1",status="down"} 1']
    assert monitor.series('poll_failing.*"nodes"') == []


@pytest.mark.ci
def test_server_that_does_not_keep_up_is_replaced_by_another(monitor: Monitor) -> None:
    follower = followers(monitor.cluster)[0]
    monitor.faults = {name: INTERNAL_ERROR for name in SERVERS if name != follower}
    monitor.poll_for(INTERVAL)
    monitor.faults = {}
    monitor.requests.clear()
    monitor.poll_for(20)
    assert monitor.requests.keys() == {follower}

    monitor.cluster.fill_disk(follower)
    monitor.poll_for(60)
    monitor.requests.clear()
    monitor.poll_for(20)

    assert monitor.snapshot(follower).reaches_leader
    assert monitor.requests
    assert follower not in monitor.requests


@pytest.mark.ci
def test_each_node_has_one_series_while_servers_take_over(monitor: Monitor) -> None:
    monitor.cluster.kill("s1.global")
    for _ in range(12):
        monitor.poll_for(INTERVAL)
        assert len(monitor.series("nomad_node_eligible")) == 3


@pytest.mark.ci
def test_without_a_leader_the_last_states_stay_until_they_are_too_old(monitor: Monitor) -> None:
    for name in ("s1.global", "s2.global"):
        monitor.cluster.kill(name)
    monitor.poll_for(MAX_AGE - 2 * INTERVAL)
    before = monitor.series("nomad_(node|cluster_nodes)")
    monitor.poll_for(4 * INTERVAL)

    # Each node has four statuses, two drivers, and its condition, eligibility, drain and info.
    assert len(before) == 3 * (4 + 2 + 4) + 8
    assert monitor.series("nomad_(node|cluster_nodes)") == []


@pytest.mark.ci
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


@pytest.mark.parametrize("fault", [INTERNAL_ERROR, TIMED_OUT], ids=["error", "timeout"])
@pytest.mark.ci
def test_healthy_server_whose_list_fails_is_replaced_within_the_same_read(monitor: Monitor, fault: Any) -> None:
    monitor.faults["s1.global"] = fault
    monitor.cluster.drain("c2")
    monitor.poll_for(INTERVAL)

    assert monitor.series('nomad_node_eligible.*"c2"') == ['nomad_node_eligible{agent="c2"} 0']
    assert monitor.series('poll_failures_total.*"nodes"') == [
        'nomad_exporter_poll_failures_total{agent="s1.global",source="nodes"} 1',
        'nomad_exporter_poll_failures_total{agent="s2.global",source="nodes"} 0',
    ]
    assert monitor.series('poll_failing.*"nodes"') == []


def test_denials_after_a_restart_blame_no_token_and_keep_the_sign_of_the_restart(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, DENIED)
    for closes_connections in (True, False):
        monitor.closes_connections = closes_connections
        read_regions(monitor.reader)

    assert monitor.requests == dict.fromkeys(SERVERS, 2)
    assert monitor.series('poll_failing.*"nodes"') == []
    assert monitor.snapshot("s1.global").history.may_have_restarted


def test_denial_without_a_restart_counts_at_once(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, DENIED)
    read_regions(monitor.reader)

    assert monitor.snapshot("s1.global")[NODES].failure.reason is FailureReason.UNAUTHORIZED


@pytest.mark.ci
def test_lasting_denial_counts_although_every_connection_is_closed(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, DENIED)
    monitor.closes_connections = True
    monitor.poll_for(MAX_AGE + INTERVAL)

    assert {monitor.snapshot(name)[NODES].failure.reason for name in SERVERS} == {FailureReason.UNAUTHORIZED}


@pytest.mark.ci
def test_reads_stay_with_the_server_that_took_over(monitor: Monitor) -> None:
    bring_to_rest(monitor.cluster)
    monitor.poll_for(INTERVAL)
    monitor.requests.clear()
    monitor.faults["s1.global"] = INTERNAL_ERROR
    monitor.poll_for(20 * INTERVAL)

    # The new server has the same index, so it need not send the whole list.
    assert monitor.requests == {"s1.global": 1, "s2.global": 20}
    assert monitor.series('polls_total.*"s2.global".*"nodes"') == [
        'nomad_exporter_polls_total{agent="s2.global",source="nodes"} 20'
    ]


@pytest.mark.ci
def test_failure_of_all_servers_is_shown_for_each_until_one_answers(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, INTERNAL_ERROR)
    monitor.poll_for(MAX_AGE + INTERVAL)
    failing = monitor.series('poll_failing.*"nodes"')
    nodes = monitor.series("nomad_node_")
    del monitor.faults["s3.global"]
    monitor.poll_for(INTERVAL)

    assert len(failing) == 3
    assert nodes == []
    assert monitor.series('poll_failing.*"nodes"') == []
    assert len(monitor.series("nomad_node_eligible")) == 3


def test_without_time_for_a_second_attempt_the_next_read_asks_the_next_server(monitor: Monitor) -> None:
    monitor.change_region_list(interval=5.0)
    monitor.faults["s1.global"] = TIMED_OUT

    assert read_regions(monitor.reader) == [PollOutcome.COMPLETED]
    assert monitor.requests.keys() == {"s1.global"}
    monitor.requests.clear()
    read_regions(monitor.reader)
    assert monitor.requests.keys() == {"s2.global"}


def test_read_backs_off_if_all_servers_hang(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, TIMED_OUT)

    assert read_regions(monitor.reader) == [PollOutcome.HUNG]


@pytest.mark.ci
def test_read_backs_off_if_more_servers_hang_than_one_read_asks() -> None:
    monitor = Monitor(servers=5)
    monitor.poll_for(30)
    monitor.faults = {f"s{number}.global": TIMED_OUT for number in range(1, 6)}

    assert read_regions(monitor.reader) == [PollOutcome.COMPLETED]
    assert read_regions(monitor.reader) == [PollOutcome.HUNG]


def test_list_that_is_too_long_is_not_fetched_again_from_the_other_servers(monitor: Monitor) -> None:
    monitor.faults = dict.fromkeys(SERVERS, Failure(FailureReason.TOO_LARGE, "more than 20000 nodes"))
    monitor.poll_for(INTERVAL)

    assert monitor.requests == {"s1.global": 1}


def test_equal_index_of_another_cluster_does_not_keep_its_nodes(monitor: Monitor) -> None:
    bring_to_rest(monitor.cluster)
    monitor.poll_for(INTERVAL)
    index = monitor.reader.regions.get(REGION, NODES).answer.index
    former_server = AskedServer(("default", "s1.global"), "former", frozenset({"former"}))
    monitor.reader.regions.record(
        REGION, Reading(NODES, Nodes((Node("1", "former"),), index), monitor.now(), 0.0), former_server
    )
    monitor.poll_for(INTERVAL)

    assert [node.name for node in monitor.reader.regions.get(REGION, NODES).answer.current] == ["c1", "c2", "c3"]


def test_list_that_arrives_after_a_reload_has_removed_its_region_is_discarded(monitor: Monitor) -> None:
    def reload() -> None:
        monitor.reader.agents.replace(())
        monitor.reader.regions.keep(())

    monitor.during_request = reload
    read_regions(monitor.reader)

    assert monitor.reader.regions.get(REGION, NODES) is None


def test_list_from_an_address_at_which_another_agent_now_answers_is_discarded(monitor: Monitor) -> None:
    listed = monitor.snapshot("s1.global").agent
    discovered = replace(listed, is_discovered=True, registration=Registration(Role.SERVER, "", "s1.global"))
    agents = monitor.reader.agents
    agents.replace([discovered, monitor.snapshot("s2.global").agent])
    reader = replace(monitor.reader, find_transport=lambda agent: CountingTransport(monitor, agent.name))
    other_agent = monitor.snapshot("s2.global")[SELF].answer
    monitor.during_request = lambda: agents.record(discovered, Reading(SELF, other_agent, monitor.now(), 0.0))
    read_regions(reader)

    assert monitor.requests.keys() == {"s1.global", "s2.global"}
    assert reader.regions.get(REGION, NODES).server.agent == ("default", "s2.global")


@pytest.mark.ci
def test_nodes_beyond_the_budget_are_reported_for_the_server_that_was_asked(monitor: Monitor) -> None:
    monitor.reader.regions.keep(())
    monitor.change_region_list(metrics=replace(NODE_METRICS, items_per_hour=2))
    monitor.poll_for(INTERVAL)

    assert monitor.series("poll_omitted_values") == [
        'nomad_exporter_poll_omitted_values{agent="s1.global",source="nodes",kind="nodes"} 1'
    ]


@pytest.mark.ci
def test_scheduled_poll_reads_as_the_newest_configuration_says(monitor: Monitor) -> None:
    [poll] = monitor.reader.scheduled_polls(REGION)
    [region_list] = monitor.reader.regions.region_lists
    other_answer = Nodes(())
    monitor.reader.regions.configure([replace(region_list, read=lambda *_: other_answer)])

    poll.action(0.0)

    assert monitor.reader.regions.get(REGION, NODES).answer is other_answer
