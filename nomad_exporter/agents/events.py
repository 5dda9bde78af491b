"""The events that the polls of an agent show, and how they follow from two snapshots."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.history import Gossip, LastLeader, Transition, TransitionKey
from nomad_exporter.agents.identity import Identity
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import RAFT_STATES, AgentSelf, Check, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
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


class _FailedSource(NamedTuple):
    """The name of a source, and why its poll has failed."""

    source: str
    failure: Failure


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


def find_changes(before: Snapshot, after: Snapshot, restart_proofs: tuple[str, ...]) -> Iterator[Event]:
    """Yield the changes from ``before`` to ``after``. The history of ``after`` must include the newest answer.

    An answer is compared with the previous answer of the same agent, however old that answer is. A first answer has
    nothing to be compared with, so it increments no counter.
    """
    agent = after.agent
    yield from _poll_changes(agent, before, after)
    yield from _health_changes(agent, before, after)
    yield from _identity_changes(agent, before.identity, after.identity)
    answers = comparable_answers(before, after)
    if answers:
        old_answer, new_answer = answers
        if restart_proofs:
            fields = {"proof": ",".join(restart_proofs)}
            yield poll_event(agent, AgentChange.RESTARTED, fields, (Transition.RESTARTS, ()))
        yield from _version_changes(agent, old_answer, new_answer)
        was_away = bool(restart_proofs) or before[SELF].failure is not None
        yield from _leader_changes(agent, before.history.leader, after.history.leader, was_away=was_away)
        yield from _raft_changes(agent, old_answer, new_answer)
    if before[MEMBERS].answer:
        yield from _member_changes(agent, before.history.gossip, after.history.gossip)


def comparable_answers(before: Snapshot, after: Snapshot) -> tuple[AgentSelf, AgentSelf] | None:
    """Return the previous and the new answer to ``self``, or None if there is no new answer to compare.

    Both answers come from one agent, or the new answer comes from the agent's confirmed successor.
    """
    old = before.identity.confirmed
    new = after.identity.confirmed
    if old is None or new is None or old is new:
        return None
    return old, new


def _poll_changes(agent: Agent, before: Snapshot, after: Snapshot) -> Iterator[Event]:
    """Yield the failures that have begun or ended."""
    old_failures = _failures_by_reason(before)
    new_failures = _failures_by_reason(after)
    for reason in new_failures.keys() - old_failures.keys():
        yield _poll_failed(agent, new_failures[reason])
    answer = after[SELF].answer
    if answer and not before[SELF].answer and not new_failures:
        fields = {"roles": ",".join(sorted(answer.roles)), "version": answer.version}
        yield poll_event(agent, AgentChange.AGENT_UP, fields)
    elif old_failures and not new_failures:
        yield poll_event(agent, AgentChange.AGENT_RECOVERED)
    elif new_failures.keys() < old_failures.keys():
        for reason in old_failures.keys() - new_failures.keys():
            fields = {"source": old_failures[reason].source, "reason": reason}
            yield poll_event(agent, AgentChange.POLL_RECOVERED, fields)


def _failures_by_reason(snapshot: Snapshot) -> dict[str, _FailedSource]:
    """Return one failed source for each reason of failure."""
    # A dead agent fails three sources within seconds, and that is worth only one log line.
    return {
        str(state.failure.reason): _FailedSource(state.source.name, state.failure)
        for state in snapshot.source_states
        if state.failure
    }


def _poll_failed(agent: Agent, failed: _FailedSource) -> Event:
    failure = failed.failure
    fields = {"source": failed.source, "reason": str(failure.reason), "detail": failure.detail}
    if failure.file:
        fields["file"] = failure.file
    fields["remedy"] = failure_remedy(failure)
    return poll_event(agent, AgentChange.POLL_FAILED, fields)


def _health_changes(agent: Agent, before: Snapshot, after: Snapshot) -> Iterator[Event]:
    """Yield a change for each role whose health changed. A role that is unhealthy at first is logged, not counted."""
    old_checks = _health_checks(before)
    for role, check in sorted(_health_checks(after).items()):
        old_check = old_checks.get(role)
        was_healthy = old_check is None or old_check.ok
        if check.ok == was_healthy:
            continue
        kind = AgentChange.HEALTHY if check.ok else AgentChange.UNHEALTHY
        fields: dict[str, str] = {"role": role}
        if not check.ok:
            fields["detail"] = check.message
        if old_check is None:
            yield poll_event(agent, kind, fields)
        else:
            yield poll_event(agent, kind, fields, (Transition.HEALTH_TRANSITIONS, (str(role), kind.name)))


def _health_checks(snapshot: Snapshot) -> Mapping[Role, Check]:
    answer = snapshot[HEALTH].answer
    return answer.plain.checks if answer else {}


def _identity_changes(agent: Agent, old: Identity, new: Identity) -> Iterator[Event]:
    """Yield a change when several agents begin to answer at the address, and when only one agent is left."""
    if new.has_several and not old.has_several:
        yield poll_event(agent, AgentChange.SEVERAL_AGENTS, {"ids": ",".join(new.ids)})
    elif old.has_several and not new.has_several:
        yield poll_event(agent, AgentChange.ONE_AGENT, {"id": new.ids[-1]})


def _version_changes(agent: Agent, old: AgentSelf, new: AgentSelf) -> Iterator[Event]:
    if old.version and new.version and old.version != new.version:
        fields = {"from": old.version, "to": new.version}
        yield poll_event(agent, AgentChange.VERSION_CHANGED, fields, (Transition.VERSION_CHANGES, ()))


def _leader_changes(agent: Agent, old: LastLeader, new: LastLeader, *, was_away: bool) -> Iterator[Event]:
    """Yield a change when the leader is found, changed, lost or recovered.

    A lost leader is counted only once the next leader is known. If the same leader returns, that counts as a loss. If
    another server leads, that counts as a change of the leader.
    """
    if new.address != old.address:
        if old.address:
            fields = {"from": old.address, "to": new.address}
            payload = NewLeader(old.address, new.address, is_late=was_away or old.is_from_before_restart)
            yield poll_event(agent, AgentChange.LEADER_CHANGED, fields, (Transition.LEADER_CHANGES, ()), payload)
        else:
            yield poll_event(agent, AgentChange.LEADER_FOUND, {"leader": new.address})
    elif new.is_lost and not old.is_lost:
        yield poll_event(agent, AgentChange.LEADER_LOST, {"leader": new.address})
    elif old.is_lost and not new.is_lost:
        # A server that is slow to find its leader after a restart has seen no election.
        transition = None if old.is_from_before_restart else (Transition.LEADER_LOSSES, ())
        yield poll_event(agent, AgentChange.LEADER_BACK, {"leader": new.address}, transition)


def _raft_changes(agent: Agent, old: AgentSelf, new: AgentSelf) -> Iterator[Event]:
    """Yield a change for a new Raft state, and a change for a higher term."""
    old_state = old.texts.get("raft.state", "")
    new_state = new.texts.get("raft.state", "")
    if old_state != new_state and old_state in RAFT_STATES and new_state in RAFT_STATES:
        fields = {"from": old_state, "to": new_state}
        transition = (Transition.RAFT_STATE_TRANSITIONS, (old_state, new_state))
        yield poll_event(agent, AgentChange.RAFT_STATE, fields, transition)
    old_term = old.numbers.get("raft.term")
    new_term = new.numbers.get("raft.term")
    if old_term is not None and new_term is not None and new_term > old_term:
        fields = {"from": str(old_term), "to": str(new_term)}
        yield poll_event(agent, AgentChange.TERM, fields, (Transition.RAFT_TERM_INCREASES, ()))


def _member_changes(agent: Agent, old: Gossip, new: Gossip) -> Iterator[Event]:
    """Yield a change for each member of gossip that has a new status, has appeared or has vanished."""
    if old is new:
        return
    old_names = old.members.keys()
    new_names = new.members.keys()
    for name in sorted(old_names & new_names):
        old_status = old.members[name]
        new_status = new.members[name]
        if old_status and new_status and old_status != new_status:
            fields = {"member": name, "from": old_status}
            transition = (Transition.MEMBER_TRANSITIONS, (old_status, new_status))
            yield poll_event(agent, MEMBER_KINDS[new_status], fields, transition, ChangedMember(name, new_status))
    for name in sorted(new_names - old_names):
        fields = {"member": name, "status": new.members[name]}
        payload = ChangedMember(name, "appeared")
        yield poll_event(agent, AgentChange.MEMBER_APPEARED, fields, (Transition.MEMBERS_APPEARED, ()), payload)
    for name in sorted(old_names - new_names):
        fields = {"member": name, "from": old.members[name]}
        payload = ChangedMember(name, "vanished")
        yield poll_event(agent, AgentChange.MEMBER_VANISHED, fields, (Transition.MEMBERS_VANISHED, ()), payload)
