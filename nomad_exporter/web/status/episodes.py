"""Episodes: the events that have one cause, joined into one value.

A restart of an agent, for example, causes a failed poll, several changed verdicts and a recovery. It is one episode.
This module joins events by their kinds and payloads, never by their texts.
``recent_changes.py`` puts the episodes into words.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

from nomad_exporter.agents.events import AgentChange, ChangedMember, FailedSource, NewLeader
from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.clock import Instant
from nomad_exporter.events.event import DatedEvent, Event
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.web.status.names import Names

RESTART_SECONDS = 60.0
"""For how long after an agent's return a restart counts as the cause of its outage.

Only ``/v1/agent/self`` shows a restart, and it is polled less often than ``/v1/agent/health``.
"""

_REDUNDANT_KINDS = frozenset(
    {
        AgentChange.POLL_RECOVERED,
        AgentChange.HEALTHY,
        AgentChange.UNHEALTHY,
        AgentChange.RAFT_STATE,
        AgentChange.TERM,
        AgentChange.LEADER_FOUND,
        AgentChange.LEADER_LOST,
        AgentChange.LEADER_BACK,
    }
)
"""The kinds of events that make no episode, because the verdict or the cluster status that follows says the same."""

_POLL_REASONS = frozenset({VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR})
"""The reasons of verdicts that only repeat a failed poll."""


@dataclass(frozen=True, slots=True)
class Outage:
    """The polls of an agent fail."""

    at: Instant
    agent: AgentKey
    source: str
    detail: str
    is_total: bool
    """Whether the agent responds to nothing."""


@dataclass(frozen=True, slots=True)
class Recovery:
    """The ``outage`` of an agent has ended."""

    at: Instant
    outage: Outage
    has_restarted: bool = False


@dataclass(frozen=True, slots=True)
class NotReady:
    """An agent responds, but is not ready."""

    at: Instant
    agent: AgentKey
    verdict: Verdict


@dataclass(frozen=True, slots=True)
class ReadyAgain:
    """The ``problem`` of an agent that was not ready has ended."""

    at: Instant
    problem: NotReady


@dataclass(frozen=True, slots=True)
class Restart:
    """An agent has restarted, and no outage was seen that the restart would explain."""

    at: Instant
    agent: AgentKey


@dataclass(frozen=True, slots=True)
class LeaderChange:
    """A cluster has a new leader. The cluster and the leaders are given by name."""

    at: Instant
    cluster: str
    old_leader: str
    new_leader: str


@dataclass(frozen=True, slots=True)
class MemberChange:
    """A server that is not monitored has changed in gossip."""

    at: Instant
    member: ChangedMember


@dataclass(frozen=True, slots=True)
class StatusChange:
    """A cluster has a new status."""

    at: Instant
    region: RegionKey
    status: ClusterStatus
    event: Event
    worse_since: Instant | None
    """When the previous status began, if that status was worse. None otherwise."""


@dataclass(frozen=True, slots=True)
class LoneEvent:
    """An event that is related to no other event."""

    at: Instant
    event: Event


Episode = Outage | Recovery | NotReady | ReadyAgain | Restart | LeaderChange | MemberChange | StatusChange | LoneEvent


def build_episodes(events: Iterable[DatedEvent], names: Names) -> list[Episode]:
    """Join events into episodes. Both are ordered from the oldest to the newest."""
    builder = _EpisodeBuilder(names)
    for at, event in events:
        builder.add(at, event)
    return builder.episodes


class _EpisodeBuilder:
    """Collects episodes, and remembers those that a later event can change or end."""

    def __init__(self, names: Names) -> None:
        self.episodes: list[Episode] = []
        self._names = names
        self._outages: dict[AgentKey, Outage] = {}
        self._recoveries: dict[AgentKey, Recovery] = {}
        self._not_ready: dict[AgentKey, NotReady] = {}
        self._statuses: dict[RegionKey, StatusChange] = {}
        # Every server reports the same new leader and the same changed member. Only the first report counts.
        self._leaders: dict[str, str] = {}
        self._members: dict[tuple[str, str], ChangedMember] = {}

    def add(self, at: Instant, event: Event) -> None:
        """Begin, change or end an episode."""
        about = event.about
        if event.combined:
            self._forget_ended_problems(event)
            self.episodes.append(LoneEvent(at, event))
        elif about.agent:
            self._add_about_agent(at, about.agent, event)
        elif about.region and isinstance(event.payload, ClusterStatus):
            self._change_status(at, about.region, event.payload, event)
        else:
            self.episodes.append(LoneEvent(at, event))

    def _forget_ended_problems(self, event: Event) -> None:
        """If many agents have recovered at once, let the next problem of each agent begin a new episode."""
        agents = [entity.agent for entity in event.combined if entity.agent]
        for agent in agents:
            match event:
                case Event(kind=AgentChange.AGENT_RECOVERED | AgentChange.RESTARTED):
                    self._outages.pop(agent, None)
                case Event(payload=Verdict(question=Question.LIVE, ok=True)):
                    self._outages.pop(agent, None)
                case Event(payload=Verdict(question=Question.READY, ok=True)):
                    self._not_ready.pop(agent, None)

    def _add_about_agent(self, at: Instant, agent: AgentKey, event: Event) -> None:
        match event:
            case Event(payload=Verdict() as verdict):
                self._add_verdict(at, agent, verdict)
            case Event(payload=FailedSource(source, failure)):
                is_total = failure.reason is FailureReason.REFUSED
                self._begin_outage(Outage(at, agent, source, failure.detail, is_total))
            case Event(kind=AgentChange.AGENT_RECOVERED):
                self._end_outage(at, agent)
            case Event(kind=AgentChange.RESTARTED):
                self._restart(at, agent)
            case Event(payload=NewLeader() as leader):
                self._change_leader(at, agent, leader)
            case Event(payload=ChangedMember() as member):
                self._change_member(at, agent, member)
            case Event(kind=kind) if kind not in _REDUNDANT_KINDS:
                self.episodes.append(LoneEvent(at, event))

    def _add_verdict(self, at: Instant, agent: AgentKey, verdict: Verdict) -> None:
        is_about_liveness = verdict.question is Question.LIVE
        if verdict.ok and is_about_liveness:
            self._end_outage(at, agent)
        elif verdict.ok:
            self._end_not_ready(at, agent)
        elif is_about_liveness or verdict.reason in _POLL_REASONS:
            is_total = verdict.reason is VerdictReason.UNRESPONSIVE
            self._begin_outage(Outage(at, agent, HEALTH.name, verdict.message, is_total))
        else:
            self._begin_not_ready(NotReady(at, agent, verdict))

    def _begin_outage(self, outage: Outage) -> None:
        """Add an outage. If the agent has an outage already, only note that it has become total."""
        ongoing = self._outages.get(outage.agent)
        if ongoing is None:
            self._outages[outage.agent] = outage
            self.episodes.append(outage)
        elif outage.is_total and not ongoing.is_total:
            worsened = replace(outage, at=ongoing.at)
            self._outages[outage.agent] = worsened
            self._replace(ongoing, worsened)

    def _end_outage(self, at: Instant, agent: AgentKey) -> None:
        outage = self._outages.pop(agent, None)
        if outage:
            recovery = Recovery(at, outage)
            self._recoveries[agent] = recovery
            self._remove(outage)
            self.episodes.append(recovery)

    def _restart(self, at: Instant, agent: AgentKey) -> None:
        self._end_outage(at, agent)
        recovery = self._recoveries.pop(agent, None)
        if recovery and recovery.outage.is_total and at.since(recovery.at) < RESTART_SECONDS:
            self._replace(recovery, replace(recovery, has_restarted=True))
        else:
            self.episodes.append(Restart(at, agent))

    def _begin_not_ready(self, problem: NotReady) -> None:
        """Add the problem of an agent. If the agent has a problem already, only update its verdict."""
        ongoing = self._not_ready.get(problem.agent)
        if ongoing is None:
            self._not_ready[problem.agent] = problem
            self.episodes.append(problem)
        else:
            updated = replace(problem, at=ongoing.at)
            self._not_ready[problem.agent] = updated
            self._replace(ongoing, updated)

    def _end_not_ready(self, at: Instant, agent: AgentKey) -> None:
        problem = self._not_ready.pop(agent, None)
        if problem:
            self._remove(problem)
            self.episodes.append(ReadyAgain(at, problem))

    def _change_leader(self, at: Instant, reporter: AgentKey, leader: NewLeader) -> None:
        cluster = self._names.cluster_of(reporter) or self._names.agent_name(reporter)
        old_leader = self._names.server_name(reporter, leader.old_address)
        new_leader = self._names.server_name(reporter, leader.new_address)
        if self._leaders.get(cluster) != new_leader:
            self._leaders[cluster] = new_leader
            self.episodes.append(LeaderChange(at, cluster, old_leader, new_leader))

    def _change_member(self, at: Instant, reporter: AgentKey, member: ChangedMember) -> None:
        if self._names.is_monitored(reporter, member.name):  # The server's own polls are better evidence than gossip.
            return
        key = (self._names.cluster_of(reporter), member.name)
        if self._members.get(key) != member:
            self._members[key] = member
            self.episodes.append(MemberChange(at, member))

    def _change_status(self, at: Instant, region: RegionKey, status: ClusterStatus, event: Event) -> None:
        previous = self._statuses.get(region)
        worse_since = None
        if previous and _is_improvement(previous.status, status):
            worse_since = previous.at
        change = StatusChange(at, region, status, event, worse_since)
        self._statuses[region] = change
        self.episodes.append(change)

    def _replace(self, old: Episode, new: Episode) -> None:
        self.episodes = [new if episode is old else episode for episode in self.episodes]

    def _remove(self, ended: Episode) -> None:
        self.episodes = [episode for episode in self.episodes if episode is not ended]


def _is_improvement(old: ClusterStatus, new: ClusterStatus) -> bool:
    """Return whether a cluster has recovered from its ``old`` status, at least in part."""
    worst_first = list(ClusterStatus)
    return new is not ClusterStatus.UNKNOWN and worst_first.index(new) > worst_first.index(old)
