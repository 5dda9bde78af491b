"""The events that the polls of an agent show: their kinds and their payloads."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass

from nomad_exporter.agents.history import TransitionKey
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind

_AGENTS = Category("agent")


class AgentChange:
    """The kinds of events between two snapshots of an agent."""

    POLL_FAILED = EventKind("poll_failed", "poll failed", logging.WARNING, is_listed=False)
    POLL_RECOVERED = EventKind("poll_recovered", "poll recovered", is_listed=False)
    AGENT_UP = EventKind("agent_up", "agent is up", phrase="first answered")
    AGENT_RECOVERED = EventKind("agent_recovered", "agent recovered", is_listed=False)
    HEALTHY = EventKind("healthy", "agent healthy", is_listed=False)
    UNHEALTHY = EventKind("unhealthy", "agent unhealthy", logging.WARNING, is_listed=False)
    RESTARTED = EventKind("restarted", "agent restarted", phrase="restarted")
    VERSION_CHANGED = EventKind("version_changed", "version changed")
    LEADER_FOUND = EventKind("leader_found", "leader found", is_listed=False)
    LEADER_CHANGED = EventKind("leader_changed", "leader changed")
    LEADER_LOST = EventKind("leader_lost", "leader lost", is_listed=False)
    LEADER_BACK = EventKind("leader_back", "leader recovered", is_listed=False)
    RAFT_STATE = EventKind("raft_state", "raft state changed", is_listed=False)
    TERM = EventKind("term", "raft term increased", is_listed=False)
    SEVERAL_AGENTS = EventKind("several_agents", "several agents answer at this address", logging.WARNING)
    ONE_AGENT = EventKind("one_agent", "one agent answers at this address")
    MEMBER_ALIVE = EventKind("member_alive", "member alive")
    MEMBER_LEAVING = EventKind("member_leaving", "member leaving")
    MEMBER_LEFT = EventKind("member_left", "member left")
    MEMBER_FAILED = EventKind("member_failed", "member failed")
    MEMBER_APPEARED = EventKind("member_appeared", "member appeared")
    MEMBER_VANISHED = EventKind("member_vanished", "member vanished")


MEMBER_KINDS: Mapping[str, EventKind] = {
    "alive": AgentChange.MEMBER_ALIVE,
    "leaving": AgentChange.MEMBER_LEAVING,
    "left": AgentChange.MEMBER_LEFT,
    "failed": AgentChange.MEMBER_FAILED,
}
"""The kind of event with which a member enters each status in gossip."""


@dataclass(frozen=True, slots=True)
class NewLeader:
    """The payload of ``LEADER_CHANGED``: the RPC addresses of the previous leader and of the new leader."""

    old_address: str
    new_address: str
    is_late: bool = False
    """Whether the server has been away, so that the change may be older, and other servers may have led meanwhile."""


@dataclass(frozen=True, slots=True)
class ChangedMember:
    """The payload of the ``MEMBER_`` events: the name of the server in gossip, and what has become of the server."""

    name: str
    outcome: str
    """The new status, or ``appeared`` or ``vanished``."""


def about_agent(agent: AgentKey) -> Entity:
    """Return an agent as the entity of an event."""
    _, name = agent
    return Entity(_AGENTS, name, (("agent", name),), agent=agent)


def poll_event(
    agent: Agent,
    kind: EventKind,
    fields: Mapping[str, str] | None = None,
    transition: TransitionKey | None = None,
    payload: NewLeader | ChangedMember | None = None,
) -> Event:
    """Return an event that a poll of ``agent`` has shown."""
    return Event(kind, about_agent(agent.key), fields or {}, payload=payload, transition=transition)
