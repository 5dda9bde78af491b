"""Changes of verdicts and of clusters, as log lines. The changes of answers are in ``agents/transitions.py``."""

from __future__ import annotations

import logging
import math
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from nomad_exporter.agents.events import LineKind
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import name_agents
from nomad_exporter.changes.timeline import UNSEEN, Timeline
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Agent, AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus, cluster_states, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, evaluate, evaluate_agent
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict


@dataclass(frozen=True, slots=True)
class Line:
    """A log line: its ``kind``, its fields, and ``agent`` unless it is about no single agent."""

    kind: LineKind
    fields: Mapping[str, str]
    agent: str = ""
    details: Mapping[str, str] = field(default_factory=dict)
    """Fields that may differ between lines that count as equal."""
    cluster: str = DEFAULT_CLUSTER
    """That of the agent."""

    @property
    def all_fields(self) -> Mapping[str, str]:
        """The fields in the order of the line."""
        agent = {"agent": self.agent} if self.agent else {}
        cluster = {} if self.cluster == DEFAULT_CLUSTER else {"nomad_cluster": self.cluster}
        return {**self.fields, **agent, **self.details, **cluster}


DatedLine = tuple[Instant, Line]
"""A log line with its time."""

LOGGED_QUESTIONS = (Question.LIVE, Question.READY)
"""The questions about an agent itself. The quorum changes for all servers of a cluster at once."""

READY_INTERVALS = 4
"""The health intervals for which a ready agent is not evaluated again; by default, ``self`` has news after three."""


class KnownAgent(NamedTuple):
    """What the newest evaluation found of an agent."""

    agent: Agent
    verdicts: Mapping[Question, Verdict]
    """The newest verdicts that rest on evidence."""
    timeline: Timeline = UNSEEN
    news: Reading[Any] | None = None
    """The ``news`` of the snapshot that was evaluated."""
    expires: float = -math.inf
    """When to evaluate the agent again without news, in monotonic time: verdicts also depend on ages."""
    is_client: bool = False


KnownAgents = Mapping[AgentKey, KnownAgent]
"""What is known of each agent."""

VERDICT_EVENTS: Mapping[tuple[Question, bool], tuple[str, LineKind]] = {
    (Question.LIVE, True): ("live", LineKind("agent live")),
    (Question.LIVE, False): ("not_live", LineKind("agent not live", logging.ERROR)),
    (Question.READY, True): ("ready", LineKind("agent ready")),
    (Question.READY, False): ("not_ready", LineKind("agent not ready", logging.WARNING)),
}
"""The field ``event`` and the log line of a verdict, by question and answer."""

CLUSTER_EVENT = "cluster_state"
"""The field ``event`` of all lines about clusters."""


@dataclass(frozen=True, slots=True)
class KnownCluster:
    """The state of a cluster, and the ``status`` that follows from it."""

    state: ClusterState
    status: ClusterStatus
    unknown_since: Instant | None = None
    """When its newer states became unknown; None if they are known."""
    timeline: Timeline = UNSEEN
    """Has every state, also the unknown ones."""


KnownClusters = Mapping[tuple[str, str], KnownCluster]
"""The clusters with a status, by their labels ``nomad_cluster`` and ``nomad_region``."""


@dataclass(frozen=True, slots=True)
class StatusLines:
    """The log lines of a status: when a cluster ``entered`` it, and when the cluster has ``recovered`` from it."""

    entered: LineKind
    recovered: LineKind | None = None
    """If None, the line of the next status is written."""
    works: bool = False
    """Whether the cluster has a leader and a quorum."""


CLUSTER_LINES: Mapping[ClusterStatus, StatusLines] = {
    ClusterStatus.CONFLICTING: StatusLines(
        LineKind("clusters conflict", logging.ERROR), LineKind("clusters no longer conflict")
    ),
    ClusterStatus.QUORUM_LOST: StatusLines(LineKind("quorum lost", logging.ERROR), LineKind("quorum recovered")),
    ClusterStatus.NO_LEADER: StatusLines(LineKind("no leader", logging.ERROR), LineKind("leader recovered")),
    ClusterStatus.UNKNOWN: StatusLines(LineKind("cluster state unknown", logging.WARNING)),
    ClusterStatus.NO_TOLERANCE: StatusLines(LineKind("no failure tolerance", logging.WARNING), works=True),
    ClusterStatus.DEGRADED: StatusLines(LineKind("cluster degraded", logging.WARNING), works=True),
    ClusterStatus.OK: StatusLines(LineKind("cluster ok"), works=True),
}
"""The log lines of each status of a cluster."""

_SILENT_AT_FIRST = (ClusterStatus.OK, ClusterStatus.UNKNOWN)
"""A first status that is not logged: no problem, or no evidence yet."""


@dataclass(frozen=True, slots=True)
class FleetState:
    """What is known of all agents and clusters at one instant."""

    agents: KnownAgents = field(default_factory=dict)
    clusters: KnownClusters = field(default_factory=dict)
    thresholds: Thresholds | None = None
    """The thresholds of the verdicts, which a reload can change."""


def next_state(
    before: FleetState, fleet: Sequence[Snapshot], polled: Container[str], now: Instant, thresholds: Thresholds
) -> FleetState:
    """Return the state of the ``fleet`` now; ``polled`` are the names of the clusters that were polled."""
    agents, is_comparable = {}, thresholds == before.thresholds
    for snapshot in fleet:
        known = before.agents.get(snapshot.agent.key)
        is_unchanged = known and known.news is snapshot.news and known.agent is snapshot.agent
        if not (known and is_unchanged and is_comparable and now.monotonic < known.expires):
            known = _update_agent(known, snapshot, now, thresholds)
        agents[snapshot.agent.key] = known
    servers = [snapshot for snapshot, known in zip(fleet, agents.values(), strict=True) if not known.is_client]
    # Most agents are clients. They matter only if a server has not reported its region.
    relevant = servers if all(snapshot.known_region for snapshot in servers) else fleet
    return FleetState(agents, update_clusters(before.clusters, relevant, polled, now, thresholds), thresholds)


def changes(before: FleetState, after: FleetState) -> Iterator[Line]:
    """Yield a line for each changed verdict and each changed status of a cluster."""
    yield from verdict_changes(before.agents, after.agents)
    yield from cluster_changes(before.clusters, after.clusters)


# Verdicts about agents.


def _update_agent(before: KnownAgent | None, snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> KnownAgent:
    """Evaluate an agent. A verdict without evidence leaves the known verdict unchanged."""
    before = _same_agent(before, snapshot.agent)
    evaluation, verdicts = evaluate_agent(snapshot, None, now, thresholds, LOGGED_QUESTIONS), {**before.verdicts}
    for question, verdict in evaluation.verdicts.items():
        if not (verdict.is_assumed or verdict.reason is VerdictReason.STARTING):
            verdicts[question] = verdict
    state = evaluation.state
    timeline = before.timeline.after(state, state.tone if snapshot.is_polled else None, now)
    # Nearly all agents are ready. Without news, only the age of an answer ends that.
    seconds = thresholds.max_health_interval * (READY_INTERVALS if state is AgentState.READY else 1)
    is_client = snapshot.known_roles == {Role.CLIENT}
    return KnownAgent(snapshot.agent, verdicts, timeline, snapshot.news, now.monotonic + seconds, is_client)


def _same_agent(known: KnownAgent | None, agent: Agent) -> KnownAgent:
    """Return what is ``known``, or nothing if an agent with other settings had the name."""
    return known if known and (known.agent is agent or known.agent == agent) else KnownAgent(agent, {})


def verdict_changes(before: KnownAgents, after: KnownAgents) -> Iterator[Line]:
    """Yield a line for each verdict whose reason changed; for a first verdict only if the agent has a problem."""
    for new in [new for key, new in after.items() if new is not before.get(key)]:
        old = _same_agent(before.get(new.agent.key), new.agent).verdicts
        for question, verdict in new.verdicts.items():
            silent = (old[question].reason,) if question in old else (VerdictReason.OK, VerdictReason.EXPORTER_STALLED)
            if verdict.reason not in silent:
                event, kind = VERDICT_EVENTS[question, verdict.ok]
                fields = {"event": event, "reason": str(verdict.reason)}
                yield Line(kind, fields, new.agent.name, {"message": verdict.message}, new.agent.cluster)


# Clusters.


def update_clusters(
    known: KnownClusters, fleet: Sequence[Snapshot], polled: Container[str], now: Instant, thresholds: Thresholds
) -> KnownClusters:
    """Return the clusters of a fleet that have a status; ``polled`` as in ``cluster_states``."""
    # Most agents are clients, and clients alone have no status.
    servers = [snapshot for snapshot in fleet if snapshot.known_roles != {Role.CLIENT}]
    evaluations = evaluate(servers, [each for each in servers if each.is_polled], now, thresholds, [Question.QUORUM])
    clusters = {}
    for state in cluster_states(evaluations, polled, now, thresholds, fleet):
        if state.is_polled and (status := state.status):
            before = known.get((state.name, state.region))
            timeline = (before.timeline if before else UNSEEN).after(status, state.tone, now)
            new = KnownCluster(state, status, timeline=timeline)
            clusters[state.name, state.region] = _bridge_gap(before, new, now, thresholds)
    return clusters


def _bridge_gap(known: KnownCluster | None, new: KnownCluster, now: Instant, thresholds: Thresholds) -> KnownCluster:
    """Return the new state, unless it has been unknown for less than the maximum age of an answer."""
    # During an election, evidence about some voters is missing for a few seconds.
    if known is None or new.status is not ClusterStatus.UNKNOWN:
        return new
    since = known.unknown_since or now
    shown = known if now.since(since) < thresholds.max_age else new
    return replace(shown, unknown_since=since, timeline=new.timeline)


def cluster_changes(before: KnownClusters, after: KnownClusters) -> Iterator[Line]:
    """Yield a line for each cluster whose status changed; a first status only if it shows a problem."""
    for key, cluster in after.items():
        old, new = before[key].status if key in before else None, cluster.status
        is_silent = new in _SILENT_AT_FIRST or cluster.state.is_as_planned
        if old != new and (old or not is_silent):
            recovered = CLUSTER_LINES[old].recovered if old else None
            line = recovered if recovered and CLUSTER_LINES[new].works else CLUSTER_LINES[new].entered
            yield Line(
                replace(line, level=logging.INFO) if cluster.state.is_as_planned else line, _fields(cluster.state)
            )


def _fields(cluster: ClusterState) -> Mapping[str, str]:
    """Return the fields of a cluster's line: its labels, its voters if they are known, and servers that conflict."""
    fields: dict[str, object] = {"event": CLUSTER_EVENT, "state": cluster.status}
    fields |= {"nomad_cluster": cluster.name, "nomad_region": cluster.region}
    if quorum := cluster.quorum:
        by_health = {str(health): number for health, number in quorum.voters_by_health.items()}
        fields |= {"voters": quorum.count.total, **by_health, "quorum_size": quorum.count.quorum_size}
    if cluster.status is ClusterStatus.CONFLICTING:
        fields |= {**name_agents(cluster.agents), "remedy": cluster_verdict(cluster).remedy}
    return {name: str(value) for name, value in fields.items()}
