"""The log line of each event: its message, its level and its fields."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, replace

from nomad_exporter.agents.events import EVENTS, Event, LineKind
from nomad_exporter.base.text import name_agents
from nomad_exporter.changes.events import (
    AgentEvent,
    ClusterEvent,
    CombinedEvent,
    FleetEvent,
    LimitedEvent,
    OmittedEvents,
    PollEvent,
    VerdictEvent,
)
from nomad_exporter.changes.job_events import CombinedJobEvent, JobEvent
from nomad_exporter.changes.job_lines import JOB_LINES, job_fields
from nomad_exporter.changes.node_events import NODE_LINES, NodeEvent, node_fields
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, AgentKey
from nomad_exporter.verdicts.cluster import ClusterStatus
from nomad_exporter.verdicts.reasons import Question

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
class StatusLines:
    """The log lines of one status of a cluster."""

    entered: LineKind
    """The line for a cluster that enters the status."""
    recovered: LineKind | None = None
    """The line for a cluster that leaves the status and works again. If None, ``entered`` of the new status is used."""
    is_working: bool = False
    """Whether a cluster in this status has a leader and a quorum."""


CLUSTER_LINES: Mapping[ClusterStatus, StatusLines] = {
    ClusterStatus.CONFLICTING: StatusLines(
        LineKind("clusters conflict", logging.ERROR), LineKind("clusters no longer conflict")
    ),
    ClusterStatus.QUORUM_LOST: StatusLines(LineKind("quorum lost", logging.ERROR), LineKind("quorum recovered")),
    ClusterStatus.NO_LEADER: StatusLines(LineKind("no leader", logging.ERROR), LineKind("leader recovered")),
    ClusterStatus.UNKNOWN: StatusLines(LineKind("cluster state unknown", logging.WARNING)),
    ClusterStatus.NO_TOLERANCE: StatusLines(LineKind("no failure tolerance", logging.WARNING), is_working=True),
    ClusterStatus.DEGRADED: StatusLines(LineKind("cluster degraded", logging.WARNING), is_working=True),
    ClusterStatus.OK: StatusLines(LineKind("cluster ok"), is_working=True),
}
"""The log lines of each status of a cluster."""


def line_kind(event: FleetEvent) -> LineKind:
    """Return the message and the level of an event's log line."""
    match event:
        case PollEvent(change=change):
            return EVENTS[change.event]
        case VerdictEvent(verdict=verdict):
            _, kind = VERDICT_EVENTS[verdict.question, verdict.ok]
            return kind
        case ClusterEvent(is_as_planned=True):
            return replace(_cluster_line_kind(event), level=logging.INFO)
        case ClusterEvent():
            return _cluster_line_kind(event)
        case CombinedEvent(first=first):
            return line_kind(first)
        case OmittedEvents():
            return EVENTS[Event.TRUNCATED]
        case JobEvent() | CombinedJobEvent():
            return JOB_LINES[event.change]
        case NodeEvent():
            return NODE_LINES[event.change]


def _cluster_line_kind(event: ClusterEvent) -> LineKind:
    lines = CLUSTER_LINES[event.status]
    if event.previous_status and lines.is_working:
        return CLUSTER_LINES[event.previous_status].recovered or lines.entered
    return lines.entered


def event_name(event: LimitedEvent) -> str:
    """Return the field ``event`` of an event's log line."""
    match event:
        case PollEvent(change=change):
            return change.event
        case VerdictEvent(verdict=verdict):
            name, _ = VERDICT_EVENTS[verdict.question, verdict.ok]
            return name
        case ClusterEvent():
            return CLUSTER_EVENT
        case JobEvent() | CombinedJobEvent() | NodeEvent():
            return event.change


def line_fields(event: FleetEvent) -> dict[str, str]:
    """Return the fields of an event's log line, in the order in which they are written."""
    match event:
        case PollEvent():
            return common_fields(event) | _agent_fields(event.agent)
        case VerdictEvent():
            return common_fields(event) | _agent_fields(event.agent, message=event.verdict.message)
        case ClusterEvent():
            return _cluster_fields(event)
        case CombinedEvent():
            return {**common_fields(event.first), **name_agents(event.agent_names)}
        case OmittedEvents():
            fields = {"event": Event.TRUNCATED, "of": event.event_name, "changes": str(event.count)}
            return fields | _agent_fields(event.subject)
        case JobEvent() | CombinedJobEvent():
            return job_fields(event)
        case NodeEvent():
            return node_fields(event)


def common_fields(event: AgentEvent) -> dict[str, str]:
    """Return the fields that are equal if the same thing happens to several agents.

    The message of a verdict is not among them, because it contains ages and other numbers of the agent.
    """
    if isinstance(event, PollEvent):
        return {"event": event_name(event), **event.change.fields}
    return {"event": event_name(event), "reason": str(event.verdict.reason)}


def _agent_fields(agent: AgentKey, **details: str) -> dict[str, str]:
    """Return the name of an agent, then the ``details``, then the agent's cluster unless it is the default."""
    cluster, name = agent
    fields = {"agent": name, **details}
    if cluster != DEFAULT_CLUSTER:
        fields["nomad_cluster"] = cluster
    return fields


def _cluster_fields(event: ClusterEvent) -> dict[str, str]:
    fields = {
        "event": CLUSTER_EVENT,
        "state": str(event.status),
        "nomad_cluster": event.name,
        "nomad_region": event.region,
    }
    if event.voters:
        fields["voters"] = str(event.voters.total)
        for health, number in event.voters.by_health.items():
            fields[str(health)] = str(number)
        fields["quorum_size"] = str(event.voters.quorum_size)
    if event.conflict:
        fields.update(name_agents(event.conflict.servers))
        fields["remedy"] = event.conflict.remedy
    return fields
