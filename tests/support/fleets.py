"""Snapshots of hand-made clusters for tests of verdicts: every server has been polled twice.

Server 1 is the leader. It is named ``s1`` and has the ID ``id-1`` and the RPC address ``10.0.0.1:4647``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from msgspec import structs

from nomad_exporter.agents.judge.all_agents import JudgedAgent, judge_agents
from nomad_exporter.agents.judge.quorum.view import View, build_view
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import (
    AgentSelf,
    Autopilot,
    AutopilotServer,
    Check,
    Health,
    HealthAnswer,
    Member,
    Members,
    RaftServer,
    Role,
)
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, Source
from tests.support.answers import HEALTHY, REFUSED, START, agent, health

AT = START
"""The instant at which the agents are judged."""

THRESHOLDS = Thresholds()
WITH_AUTOPILOT = Thresholds(autopilot=True)
GOSSIP = Thresholds(trust_gossip=True)

NO_LEADER = Check(ok=False, message="no leader")
TIMED_OUT = Failure(FailureReason.TIMEOUT, "no connection within 4s")
DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403")

Fleet = Mapping[str, Snapshot]


def raft(*voters: int, nonvoters: Iterable[int] = ()) -> tuple[RaftServer, ...]:
    """Return the Raft configuration of these servers."""
    suffrages = {**dict.fromkeys(voters, "Voter"), **dict.fromkeys(nonvoters, "Nonvoter")}
    return tuple(RaftServer(suffrage, f"id-{number}", rpc(number)) for number, suffrage in suffrages.items())


def rpc(number: int) -> str:
    return f"10.0.0.{number}:4647"


def member(number: int, status: str = "alive", **fields: Any) -> Member:
    return replace(Member(f"s{number}.global", status, id=f"id-{number}", address=rpc(number)), **fields)


def gossip(*alive: int, **others: Iterable[int]) -> Members:
    """Return the members of a gossip pool; ``others`` are by status: ``failed=[3]``."""
    not_alive = [member(number, status) for status, numbers in others.items() for number in numbers]
    return Members((*map(member, alive), *not_alive))


def autopilot(*healthy: int, unhealthy: Iterable[int] = ()) -> Autopilot:
    servers = [AutopilotServer(f"id-{number}", healthy=True, voter=True) for number in healthy]
    return Autopilot(not unhealthy, servers=(*servers, *(AutopilotServer(f"id-{number}") for number in unhealthy)))


def self_answer(number: int, configuration: tuple[RaftServer, ...], leader: int | None = 1, **fields: Any) -> AgentSelf:
    """Return the self answer of server ``number``; ``fields`` override its defaults."""
    is_leader = number == leader
    defaults: dict[str, Any] = {
        "member": member(number),
        "configuration": configuration,
        "numbers": {
            "nomad.leader": int(is_leader),
            "raft.term": 2,
            "raft.last_log_index": 20,
            "raft.commit_index": 20,
            "raft.applied_index": 20,
        },
        "texts": {
            "raft.state": "Leader" if is_leader else "Follower",
            "nomad.leader_addr": rpc(leader) if leader else "",
        },
    }
    return AgentSelf(frozenset({Role.SERVER}), **{**defaults, **fields})


def reading(source: Source[Any], outcome: Any, ago: float = 0.0, seconds: float = 0.0) -> Reading[Any]:
    """Return a reading of a poll that ended ``ago`` seconds before ``AT`` and took ``seconds``."""
    return Reading(source, outcome, AT + (-ago - seconds), seconds)


def after_poll(
    snapshot: Snapshot, source: Source[Any], outcome: Any, ago: float = 0.0, seconds: float = 0.0
) -> Snapshot:
    """Return the snapshot after one more poll; see ``reading`` for the times."""
    after, _ = apply(snapshot, reading(source, outcome, ago, seconds))
    return after


def polled_server(
    number: int,
    agent_self: AgentSelf | Failure,
    members: Members | Failure | None,
    name: str = "",
    health_outcome: Health | Failure | None = None,
    polls: int = 2,
) -> Snapshot:
    """Return a healthy server that was polled ``polls`` times, every 15 seconds and last a second ago."""
    snapshot = Snapshot(agent(name or f"s{number}"))
    for poll in reversed(range(polls)):
        outcome = health({Role.SERVER: HEALTHY}) if health_outcome is None else health_outcome
        snapshot = after_poll(snapshot, HEALTH, outcome, 1 + 15 * poll)
        snapshot = after_poll(snapshot, SELF, agent_self, 1 + 15 * poll)
        if members is not None:
            snapshot = after_poll(snapshot, MEMBERS, members, 1 + 15 * poll)
    return snapshot


def cluster(voters: int, monitor: Iterable[int] | None = None, **others: Iterable[int]) -> dict[str, Snapshot]:
    """Return the monitored servers of a healthy cluster: all voters, or those of ``monitor``.

    ``others`` are voters that are not alive in gossip, by status; they remain in the Raft configuration.
    """
    not_alive = {number for numbers in others.values() for number in numbers}
    voter_numbers = range(1, voters + 1)
    members = gossip(*(number for number in voter_numbers if number not in not_alive), **others)
    numbers = voter_numbers if monitor is None else monitor
    return {
        f"s{number}": polled_server(number, self_answer(number, raft(*voter_numbers)), members) for number in numbers
    }


def with_regions_in_gossip(server: Snapshot) -> Snapshot:
    """Return the snapshot after the server has reported that its members are in the region ``global``."""
    members = tuple(replace(each, region="global") for each in server[MEMBERS].answer.members)
    return after_poll(server, MEMBERS, Members(members))


def client(name: str = "c1", **fields: Any) -> Snapshot:
    """Return a registered client; ``fields`` override those of its self answer."""
    numbers = {"client.heartbeat_ttl": 12.0, "client.last_heartbeat": 3.0}
    agent_self = AgentSelf(frozenset({Role.CLIENT}), **{"numbers": numbers, **fields})
    snapshot = after_poll(Snapshot(agent(name)), HEALTH, health({Role.CLIENT: HEALTHY}), 1)
    return after_poll(snapshot, SELF, agent_self, 1)


def dead(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot after a health poll that was refused."""
    return after_poll(snapshot, HEALTH, REFUSED)


def leaderless(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot after the server has reported that it knows no leader."""
    return after_poll(snapshot, HEALTH, health({Role.SERVER: NO_LEADER}))


def cut_off(snapshot: Snapshot, ago: float = 0.0) -> Snapshot:
    """Return the snapshot after the server has reported that it cannot reach the leader that it knows."""
    stale, plain = HealthAnswer(200, {Role.SERVER: HEALTHY}), HealthAnswer(500, {Role.SERVER: NO_LEADER})
    return after_poll(snapshot, HEALTH, Health(plain, stale, leader_reachable=False), ago)


def _polled_before(number: int, voters: int, ago: float) -> Snapshot:
    """Return a server of a healthy cluster that was last polled so many seconds ago."""
    snapshot = after_poll(Snapshot(agent(f"s{number}")), HEALTH, health({Role.SERVER: HEALTHY}), ago)
    return after_poll(snapshot, SELF, self_answer(number, raft(*range(1, voters + 1))), ago)


def behind_firewall(
    *numbers: int, seconds: float = 20.0, failure: Failure = TIMED_OUT, **others: Iterable[int]
) -> dict[str, Snapshot]:
    """Return a ``cluster`` of three in which these servers have not responded for so many seconds."""
    fleet = cluster(3, **others)
    for number in numbers:
        silent = after_poll(_polled_before(number, 3, seconds + 1), HEALTH, failure, seconds)
        fleet[f"s{number}"] = after_poll(silent, HEALTH, failure)
    return fleet


def with_blocked_leader(voters: int = 3) -> dict[str, Snapshot]:
    """Return a cluster whose followers have not reached their healthy leader for ten seconds."""
    followers = {f"s{number}": _polled_before(number, voters, 11) for number in range(2, voters + 1)}
    return cluster(voters) | {name: cut_off(cut_off(follower, 10)) for name, follower in followers.items()}


def confirmed(fleet: Fleet, *names: str) -> dict[str, Snapshot]:
    """Return the fleet after the named servers have answered health once more, as healthy."""
    healthy = health({Role.SERVER: HEALTHY})
    return {**fleet, **{name: after_poll(fleet[name], HEALTH, healthy) for name in names}}


def shared(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot after another server has answered self at the same address, and then this one again."""
    own = snapshot[SELF].answer
    assert own
    other = replace(own, member=member(9), texts={**own.texts, "client.node_id": "node-9"})
    return after_poll(after_poll(snapshot, SELF, other, 0.8), SELF, own, 0.6)


def without(snapshot: Snapshot, *sources: Source[Any]) -> Snapshot:
    """Return the snapshot as if ``sources`` had never been polled."""
    states = {source: state for source, state in snapshot.states.items() if source not in sources}
    return structs.replace(snapshot, states=states, last_significant_reading=None)


def with_autopilot(fleet: Fleet, outcome: Autopilot | Failure, leader: str = "s1") -> dict[str, Snapshot]:
    """Return the fleet after autopilot has been polled at ``leader``."""
    return {**fleet, leader: after_poll(fleet[leader], AUTOPILOT, outcome, 1)}


def judge_fleet(fleet: Fleet, thresholds: Thresholds = THRESHOLDS, at: Instant = AT) -> dict[str, JudgedAgent]:
    """Return all verdicts about all agents of the fleet, by agent name."""
    snapshots = list(fleet.values())
    judged_agents = judge_agents(snapshots, snapshots, at, thresholds)
    return {judged.snapshot.agent.name: judged for judged in judged_agents}


def quorum(fleet: Fleet, name: str, thresholds: Thresholds = THRESHOLDS, at: Instant = AT) -> Verdict:
    return judge_fleet(fleet, thresholds, at)[name].verdicts[Question.QUORUM]


def reasons(fleet: Fleet, thresholds: Thresholds = THRESHOLDS, at: Instant = AT) -> dict[str, VerdictReason]:
    """Return the reason of each agent's quorum verdict."""
    judged_agents = judge_fleet(fleet, thresholds, at)
    return {name: judged.verdicts[Question.QUORUM].reason for name, judged in judged_agents.items()}


def safe(fleet: Fleet, thresholds: Thresholds = THRESHOLDS, at: Instant = AT) -> set[str]:
    """Return the agents that are safe to stop."""
    judged_agents = judge_fleet(fleet, thresholds, at)
    return {name for name, judged in judged_agents.items() if judged.verdicts[Question.QUORUM].ok}


def view_of(snapshot: Snapshot) -> View:
    """Return the view of a server that has one."""
    view = build_view(snapshot, AT, THRESHOLDS)
    assert view
    return view


# Servers that are polled at chosen seconds, through a store. ``START`` is second 0.


class Timeline:
    """A cluster of servers ``s1``, ``s2`` …, of which those in ``monitored`` are polled."""

    def __init__(self, servers: int = 3, monitored: Iterable[int] = ()) -> None:
        self._numbers = range(1, servers + 1)
        self._agents = {number: agent(f"s{number}") for number in monitored or self._numbers}
        self._store: Store[None] = Store(self._agents.values(), lambda *_: None)
        self._at = 0.0
        self._silent: set[int] = set()

    def silence(self, number: int, at: float) -> None:
        """Let the polls of a server's health time out from second ``at`` on."""
        self._silent.add(number)
        self.record(number, at, HEALTH, TIMED_OUT)

    def poll(self, number: int, at: float, index: int, leader: int | None = 1, **stats: int) -> None:
        """Poll a server at second ``at``: it reports ``index`` as its newest entry, and ``stats`` of raft besides.

        All servers are polled for their health then, and are healthy unless they are silenced.
        """
        indexes = {"last_log_index": index, "commit_index": index, "applied_index": index, **stats}
        numbers = {"nomad.leader": int(number == leader), "raft.term": 2}
        numbers |= {f"raft.{name}": value for name, value in indexes.items()}
        answer = self_answer(number, raft(*self._numbers), leader, numbers=numbers)
        for each in self._agents:
            self.record(each, at, HEALTH, TIMED_OUT if each in self._silent else health({Role.SERVER: HEALTHY}))
        self.record(number, at, MEMBERS, gossip(*self._numbers))
        self.record(number, at, SELF, answer)

    def poll_all(self, at: float, index: int, **stats: int) -> None:
        """Poll every monitored server at second ``at``."""
        for number in self._agents:
            self.poll(number, at, index, **stats)

    def record(self, number: int, at: float, source: Source[Any], outcome: Any) -> None:
        """Record the outcome of a poll that began and ended at second ``at``."""
        self._store.record(self._agents[number], Reading(source, outcome, START + at, 0.0))
        self._at = max(self._at, at)

    def judged_agents(self, thresholds: Thresholds = THRESHOLDS) -> dict[str, JudgedAgent]:
        """Return the verdicts after the newest poll, by the name of the server."""
        fleet = [entry.snapshot for entry in self._store.entries()]
        return {each.snapshot.agent.name: each for each in judge_agents(fleet, fleet, START + self._at, thresholds)}

    def reasons(self, question: Question, thresholds: Thresholds = THRESHOLDS) -> dict[str, VerdictReason]:
        """Return the reason of one verdict about each server."""
        return {name: each.verdicts[question].reason for name, each in self.judged_agents(thresholds).items()}

    def safe(self, thresholds: Thresholds = THRESHOLDS) -> set[str]:
        """Return the servers that may be stopped."""
        return {name for name, each in self.judged_agents(thresholds).items() if each.verdicts[Question.QUORUM].ok}

    def behind(self, number: int) -> list[str]:
        """Return the servers that seem behind their leader since the newest answer of a server."""
        return sorted(agent.name for agent in self._store.find_behind(self._agents[number]))
