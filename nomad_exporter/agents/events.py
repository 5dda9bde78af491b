"""Events: the kinds of changes of an agent, and their log lines."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from nomad_exporter.agents.history import TransitionKey
from nomad_exporter.nomad.failures import Failure


class Event(StrEnum):
    """A kind of change. The value is the field ``event`` of the log line."""

    POLL_FAILED = "poll_failed"
    POLL_RECOVERED = "poll_recovered"
    AGENT_UP = "agent_up"
    AGENT_RECOVERED = "agent_recovered"
    HEALTHY = "healthy"
    UNHEALTHY = "unhealthy"
    RESTARTED = "restarted"
    VERSION_CHANGED = "version_changed"
    LEADER_FOUND = "leader_found"
    LEADER_CHANGED = "leader_changed"
    LEADER_LOST = "leader_lost"
    LEADER_BACK = "leader_back"
    RAFT_STATE = "raft_state"
    TERM = "term"
    SEVERAL_AGENTS = "several_agents"
    ONE_AGENT = "one_agent"
    MEMBER_ALIVE = "member_alive"
    MEMBER_LEAVING = "member_leaving"
    MEMBER_LEFT = "member_left"
    MEMBER_FAILED = "member_failed"
    MEMBER_APPEARED = "member_appeared"
    MEMBER_VANISHED = "member_vanished"
    TRUNCATED = "truncated"


@dataclass(frozen=True, slots=True)
class LineKind:
    """What log lines of one kind have in common: the message, and the ``logging`` level."""

    message: str
    level: int = logging.INFO


EVENTS: Mapping[Event, LineKind] = {
    Event.POLL_FAILED: LineKind("poll failed", logging.WARNING),
    Event.POLL_RECOVERED: LineKind("poll recovered"),
    Event.AGENT_UP: LineKind("agent is up"),
    Event.AGENT_RECOVERED: LineKind("agent recovered"),
    Event.HEALTHY: LineKind("agent healthy"),
    Event.UNHEALTHY: LineKind("agent unhealthy", logging.WARNING),
    Event.RESTARTED: LineKind("agent restarted"),
    Event.VERSION_CHANGED: LineKind("version changed"),
    Event.LEADER_FOUND: LineKind("leader found"),
    Event.LEADER_CHANGED: LineKind("leader changed"),
    Event.LEADER_LOST: LineKind("leader lost"),
    Event.LEADER_BACK: LineKind("leader recovered"),
    Event.RAFT_STATE: LineKind("raft state changed"),
    Event.TERM: LineKind("raft term increased"),
    Event.SEVERAL_AGENTS: LineKind("several agents answer at this address", logging.WARNING),
    Event.ONE_AGENT: LineKind("one agent answers at this address"),
    Event.MEMBER_ALIVE: LineKind("member alive"),
    Event.MEMBER_LEAVING: LineKind("member leaving"),
    Event.MEMBER_LEFT: LineKind("member left"),
    Event.MEMBER_FAILED: LineKind("member failed"),
    Event.MEMBER_APPEARED: LineKind("member appeared"),
    Event.MEMBER_VANISHED: LineKind("member vanished"),
    Event.TRUNCATED: LineKind("further changes omitted"),
}
"""The message and the level with which each event is logged."""


@dataclass(frozen=True, slots=True)
class FailedSource:
    """The payload of ``POLL_FAILED``: the name of the source, and why its poll failed."""

    source: str
    failure: Failure


@dataclass(frozen=True, slots=True)
class NewLeader:
    """The payload of ``LEADER_CHANGED``: the RPC addresses of the previous leader and of the new leader."""

    old_address: str
    new_address: str


@dataclass(frozen=True, slots=True)
class ChangedMember:
    """The payload of the ``MEMBER_`` events: the name of the server in gossip."""

    name: str


@dataclass(frozen=True, slots=True)
class Change:
    """A change from one snapshot to the next."""

    event: Event
    fields: Mapping[str, str] = field(default_factory=dict)
    """The fields of the log line, besides ``event`` and ``agent``."""
    transition: TransitionKey | None = None
    """The counter that the change increments; None if the change is only logged."""
    payload: FailedSource | NewLeader | ChangedMember | None = None
    """The values that the status page needs to relate this change to others. ``fields`` are only for display."""
