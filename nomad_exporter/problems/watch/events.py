"""The events about verdicts and clusters: their kinds, and what their log lines say."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, replace

from nomad_exporter.agents.events import about_agent
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.quorum.server import NO_CONFIGURATION
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import name_agents
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind

VERDICT_KINDS: Mapping[tuple[Question, bool], EventKind] = {
    (Question.LIVE, True): EventKind("live", "agent live", is_listed=False),
    (Question.LIVE, False): EventKind("not_live", "agent not live", logging.ERROR, is_listed=False),
    (Question.READY, True): EventKind("ready", "agent ready", is_listed=False),
    (Question.READY, False): EventKind("not_ready", "agent not ready", logging.WARNING, is_listed=False),
}
"""The kind of event of a verdict, by question and answer."""

CLUSTER_EVENT = "cluster_state"
"""The field ``event`` of all lines about clusters."""

_CLUSTERS = Category("cluster")


@dataclass(frozen=True, slots=True)
class StatusLines:
    """The log lines of one status of a cluster."""

    entered: str
    """The message for a cluster that enters the status. It is logged at ``level``."""
    level: int
    recovered: str = ""
    """The message for a cluster that leaves the status and works again. If empty, the new status has the message."""
    is_working: bool = False
    """Whether a cluster in this status has a leader and a quorum."""


CLUSTER_LINES: Mapping[ClusterStatus, StatusLines] = {
    ClusterStatus.CONFLICTING: StatusLines("clusters conflict", logging.ERROR, "clusters no longer conflict"),
    ClusterStatus.QUORUM_LOST: StatusLines("quorum lost", logging.ERROR, "quorum recovered"),
    ClusterStatus.NO_LEADER: StatusLines("no leader", logging.ERROR, "leader recovered"),
    ClusterStatus.UNKNOWN: StatusLines("cluster state unknown", logging.WARNING),
    ClusterStatus.NO_TOLERANCE: StatusLines("no failure tolerance", logging.WARNING, is_working=True),
    ClusterStatus.DEGRADED: StatusLines("cluster degraded", logging.WARNING, is_working=True),
    ClusterStatus.OK: StatusLines("cluster ok", logging.INFO, is_working=True),
}
"""The log lines of each status of a cluster."""


def verdict_event(agent: AgentKey, verdict: Verdict) -> Event:
    """Return the event of an agent whose verdict has a new reason."""
    kind = VERDICT_KINDS[verdict.question, verdict.ok]
    if verdict.question is Question.READY and verdict.is_fault_of_exporter:
        kind = replace(kind, message="agent state unknown")
    fields = {"reason": str(verdict.reason)}
    return Event(kind, about_agent(agent), fields, details={"message": verdict.message})


def about_cluster(region: RegionKey) -> Entity:
    """Return the cluster of the servers of a region as the entity of an event."""
    fields = (("nomad_cluster", region.cluster), ("nomad_region", region.name))
    return Entity(_CLUSTERS, region.cluster, fields, region=region)


def cluster_kind(previous: ClusterStatus | None, status: ClusterStatus) -> EventKind:
    """Return the kind of event with which a cluster enters a ``status``. ``previous`` is None for a first status."""
    lines = CLUSTER_LINES[status]
    if previous and lines.is_working and CLUSTER_LINES[previous].recovered:
        return EventKind(CLUSTER_EVENT, CLUSTER_LINES[previous].recovered, is_listed=False)
    return EventKind(CLUSTER_EVENT, lines.entered, lines.level, is_listed=False)


def cluster_event(previous: ClusterStatus | None, status: ClusterStatus, state: ClusterState) -> Event:
    """Return the event of a cluster that has a new ``status``."""
    kind = cluster_kind(previous, status)
    if state.is_as_planned:
        kind = replace(kind, level=logging.INFO)

    details = {}
    quorum = state.quorum
    if quorum:
        details["voters"] = str(quorum.count.total)
        for health, number in quorum.voters_by_health.items():
            details[str(health)] = str(number)
        details["quorum_size"] = str(quorum.count.quorum_size)
    if quorum and not quorum.is_current and not quorum.is_quorum_lost:
        details["message"] = f"The exporter cannot tell whether the cluster has a quorum. {NO_CONFIGURATION}"
    if status is ClusterStatus.CONFLICTING:
        details.update(name_agents(state.agents))
        details["remedy"] = str(cluster_verdict(state).remedy)

    cluster = about_cluster(RegionKey(state.name, state.region))
    return Event(kind, cluster, {"state": str(status)}, details=details)
