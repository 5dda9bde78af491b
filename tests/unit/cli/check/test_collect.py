"""The later polls of a check: only for a server that seems behind its leader, a second after the leader's answer."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.base.clock import Clock
from nomad_exporter.cli.check.budget import CheckBudget
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.cli.check.reports import check
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf, RaftServer, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, Source
from nomad_exporter.output.reports.report import CheckState, Report
from tests.support.answers import FakeClock, FakeTransport, agent
from tests.support.fleets import gossip, raft, self_answer
from tests.unit.cli.check.once import ALL, HEALTHY_SERVER, ONCE, TIMED_OUT
from tests.unit.cli.check.transports import LEADER_HOST, Server


def checked(*servers: Server, seconds: float = 4.0) -> tuple[Sequence[Snapshot], float]:
    """Return the snapshots after all polls of a check, and how long it slept."""
    clock = FakeClock()
    began = clock()
    transports = {server.agent: server for server in servers}
    collector = Collector(transports.__getitem__, clock)
    collector.poll(transports, [SELF], 4.0)
    collector.poll_servers_behind(began + seconds, clock.advance)
    return collector.snapshots(), clock().since(began)


def lagging(fleet: Sequence[Snapshot]) -> dict[str, int]:
    return {snapshot.agent.name: snapshot.replication.lagging_answers for snapshot in fleet}


def test_servers_that_keep_up_are_polled_once() -> None:
    servers = Server("leader", 8), Server("s2", 8), Server("s3", 9)
    fleet, slept = checked(*servers)

    assert (lagging(fleet), slept) == ({"leader": 0, "s2": 0, "s3": 0}, 0)
    assert [len(server.requests) for server in servers] == [1, 1, 1]


def test_server_that_stores_nothing_still_lacks_entries_after_a_second() -> None:
    fleet, slept = checked(Server("leader", 8, 9), Server("s2", 2), Server("s3", 8))

    assert (lagging(fleet), slept) == ({"leader": 0, "s2": 1, "s3": 0}, 1)


def test_follower_of_a_busy_leader_has_the_entries_after_a_second() -> None:
    fleet, _ = checked(Server("leader", 5000, 10000), Server("s2", 4990, 9990))

    assert lagging(fleet) == {"leader": 0, "s2": 0}
    assert [snapshot.replication.is_compared for snapshot in fleet] == [False, True]


def test_nothing_is_polled_again_without_time_for_it() -> None:
    late = Server("s2", 2)
    _, slept = checked(Server("leader", 8), late, seconds=0.9)

    assert (len(late.requests), slept) == (1, 0)


# Verdicts about three servers whose answers change during the check.


def answer(number: int, committed: int, pending: int = 0, leader: int | None = 1) -> AgentSelf:
    """Return the answer of a server that has committed this index, and has stored ``pending`` entries more."""
    usual = self_answer(number, ALL, leader)
    indexes = {"raft.commit_index": committed, "raft.applied_index": committed}
    return replace(usual, numbers={**usual.numbers, **indexes, "raft.last_log_index": committed + pending})


class Cluster:
    """Servers with good health. Each gives its answers to ``self`` one after the other, and repeats the last answer."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.clock = FakeClock()
        self.polls: Counter[str] = Counter()
        """The number of polls of ``self``, by the name of the server."""
        self.delays: dict[str, float] = {}
        """The seconds that the first poll of ``self`` takes, by the name of the server."""
        self._answers: dict[str, Sequence[AgentSelf | Failure]] = {}
        self._names: dict[FakeTransport, str] = {}
        monkeypatch.setattr("nomad_exporter.cli.check.polls.poll", self._poll)

    def _poll(self, source: Source[Any], transport: FakeTransport, clock: Clock, timeout: float) -> Reading[Any]:
        began = clock()
        if source is not SELF:
            return Reading(source, HEALTHY_SERVER if source is HEALTH else gossip(1, 2, 3), began, 0.0)
        name = self._names[transport]
        answers = self._answers[name]
        outcome = answers[min(self.polls[name], len(answers) - 1)]
        self.polls[name] += 1
        seconds = self.delays.pop(name, 0.0)
        self.clock.advance(seconds)
        return Reading(source, outcome, began, seconds)

    def check(self, question: str, name: str, **answers: Sequence[AgentSelf | Failure]) -> Report:
        """Return the report about the server ``name``, after as many polls as the check wants."""
        self._answers = answers
        transports = {agent(server): FakeTransport({}) for server in answers}
        self._names = {transport: server.name for server, transport in transports.items()}
        # With one thread, the servers are polled in their order.
        collector = Collector(transports.__getitem__, self.clock, CheckBudget(max_threads=1))
        deadline = self.clock() + 60.0
        collector.poll(transports, [HEALTH, SELF, MEMBERS], 60.0)
        collector.poll_servers_behind(deadline, self.clock.advance)
        collector.poll_followers_without_leader(deadline, self.clock.advance)
        (report,) = check(question, collector.snapshots(), [name], self.clock(), ONCE).reports
        return report


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    return Cluster(monkeypatch)


@pytest.mark.parametrize(("stored", "state"), [(9, CheckState.OK), (8, CheckState.CRITICAL)])
def test_follower_must_store_the_entry_that_its_leader_commits_during_the_check(
    cluster: Cluster, stored: int, state: CheckState
) -> None:
    report = cluster.check(
        "quorum",
        "s2",
        s1=[answer(1, 8, pending=1), answer(1, 9)],
        s2=[answer(2, 9)],
        s3=[answer(3, 8), answer(3, stored)],
    )

    assert report.state is state
    assert cluster.polls == {"s1": 2, "s2": 1, "s3": 2}


@pytest.mark.parametrize(("voters", "reason"), [(ALL, VerdictReason.OK), (raft(1, 3), VerdictReason.NOT_YET_VOTER)])
def test_follower_without_its_leader_gets_a_second_to_learn_of_its_removal(
    cluster: Cluster, voters: tuple[RaftServer, ...], reason: VerdictReason
) -> None:
    began = cluster.clock()

    report = cluster.check("ready", "s2", s2=[answer(2, 100), replace(answer(2, 3000), configuration=voters)])

    assert report.reason is reason
    assert cluster.clock().since(began) == 1.0


def test_check_of_a_busy_cluster_ends_after_three_rounds(cluster: Cluster) -> None:
    began = cluster.clock()

    report = cluster.check(
        "quorum",
        "s2",
        s1=[answer(1, index, pending=5) for index in (100, 200, 300)],
        s2=[answer(2, index) for index in (90, 190, 290)],
        s3=[answer(3, index) for index in (90, 190, 290)],
    )

    assert report.state is CheckState.OK
    assert cluster.polls == {"s1": 2, "s2": 3, "s3": 3}
    assert cluster.clock().since(began) == 2.0


def test_failed_second_poll_of_the_leader_does_not_excuse_a_follower(cluster: Cluster) -> None:
    report = cluster.check("ready", "s3", s1=[answer(1, 8, pending=1), TIMED_OUT], s2=[answer(2, 8)], s3=[answer(3, 2)])

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.RAFT_APPLY_LAG)


@pytest.mark.parametrize(
    ("leader", "follower"),
    [
        pytest.param([answer(1, 8, pending=1), TIMED_OUT, answer(1, 9)], [answer(3, 9)], id="leader"),
        pytest.param([answer(1, 8)], [answer(3, 2), TIMED_OUT, answer(3, 8)], id="follower"),
    ],
)
def test_failed_second_poll_is_not_repeated(
    cluster: Cluster, leader: list[AgentSelf | Failure], follower: list[AgentSelf | Failure]
) -> None:
    report = cluster.check("quorum", "s2", s1=leader, s2=[answer(2, 9)], s3=follower)

    assert report.state is not CheckState.OK
    assert max(cluster.polls.values()) == 2


def test_first_answer_proves_a_lag_if_the_leader_answered_a_second_earlier(cluster: Cluster) -> None:
    cluster.delays["s2"] = 1.5

    report = cluster.check("quorum", "s2", s1=[answer(1, 8)], s2=[answer(2, 8)], s3=[answer(3, 2), answer(3, 8)])

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.WOULD_LOSE_QUORUM)
    assert cluster.polls["s3"] == 1


@pytest.mark.parametrize(("stored", "state"), [(8, CheckState.OK), (2, CheckState.CRITICAL)])
def test_healthy_voter_that_named_no_leader_is_compared_again(cluster: Cluster, stored: int, state: CheckState) -> None:
    report = cluster.check(
        "quorum", "s2", s1=[answer(1, 8)], s2=[answer(2, 8)], s3=[answer(3, 2, leader=None), answer(3, stored)]
    )

    assert report.state is state
    assert cluster.polls["s3"] == 2


def test_no_server_may_be_stopped_if_the_leader_answered_before_its_election(cluster: Cluster) -> None:
    report = cluster.check(
        "quorum", "s2", s1=[answer(1, 8, leader=None), answer(1, 9)], s2=[answer(2, 8)], s3=[answer(3, 8)]
    )

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.CONFLICTING_VIEWS)


@pytest.mark.parametrize("new_leader", [2, None])
@pytest.mark.parametrize("name", ["s1", "s2"])
def test_no_server_may_be_stopped_if_a_lagging_follower_names_another_leader(
    cluster: Cluster, name: str, new_leader: int | None
) -> None:
    report = cluster.check(
        "quorum", name, s1=[answer(1, 8)], s2=[answer(2, 8)], s3=[answer(3, 2), answer(3, 2, leader=new_leader)]
    )

    assert report.state is CheckState.CRITICAL


@pytest.mark.parametrize("new_leader", [2, None])
@pytest.mark.parametrize(("stored", "reason"), [(2, VerdictReason.RAFT_APPLY_LAG), (8, VerdictReason.OK)])
def test_follower_that_names_another_leader_is_ready_only_with_the_entries_of_its_former_leader(
    cluster: Cluster, new_leader: int | None, stored: int, reason: VerdictReason
) -> None:
    report = cluster.check(
        "ready", "s3", s1=[answer(1, 8)], s2=[answer(2, 8)], s3=[answer(3, 2), answer(3, stored, leader=new_leader)]
    )

    assert report.reason is reason


# The leader of a server that is checked alone.


def leaders_polled(*others: Agent) -> set[str]:
    """Return the names of the agents that are polled beside a follower."""
    clock = FakeClock()
    follower = Server("s2", 2).agent
    collector = Collector(lambda agent: Server(agent.name, 8), clock)
    collector.poll([follower], [SELF], 4.0)
    collector.poll_missing_leaders([follower, *others], clock() + 4.0)
    return {snapshot.agent.name for snapshot in collector.snapshots()} - {"s2"}


def test_leader_is_polled_at_the_host_that_the_server_names() -> None:
    others = Server("s1", 8, host=LEADER_HOST).agent, Server("s3", 8, host="10.0.0.3").agent

    assert leaders_polled(*others) == {"s1"}


def test_leader_without_a_known_host_is_one_of_the_servers_of_the_cluster() -> None:
    s1, s3, c1 = (Server(name, 8).agent for name in ("s1", "s3", "c1"))
    client, stranger = replace(c1, roles=frozenset({Role.CLIENT})), replace(s3, name="x1", cluster="other")

    assert leaders_polled(s1, s3, client, stranger) == {"s1", "s3"}
