"""Transitions: what changed from one snapshot to the next, as values. A poll that changed nothing has none."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from msgspec import structs

from nomad_exporter.agents.attribution import attribute
from nomad_exporter.agents.events import Change, ChangedMember, Event, FailedSource, NewLeader
from nomad_exporter.agents.history import Gossip, History, LastLeader, Transition, initial_counts
from nomad_exporter.agents.identity import Identity
from nomad_exporter.agents.replication import Replication
from nomad_exporter.agents.restarts import find_restart_proofs
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import RAFT_STATES, AgentSelf, Check, Members, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, Source
from nomad_exporter.nomad.stats import Number

SILENT_POLLS = 2
"""The number of polls in a row without a response after which another process may respond: a restart takes seconds."""


def apply(
    before: Snapshot, reading: Reading[Any], committed: Number | None = None
) -> tuple[Snapshot, tuple[Change, ...]]:
    """Return the snapshot after ``reading``, with its history, and the changes from ``before``.

    ``committed`` is the index that a server must have stored by then; None if that is not known.
    """
    before, reading = attribute(before, reading)
    after = before.after(reading)
    if _repeats_health(before, after, reading):  # As nearly all polls of a healthy fleet do.
        return after, ()
    pair, newest = _compared(before, after), after[SELF].last
    restart_proofs = find_restart_proofs(*pair, newest.began, before.history.refused_at) if pair and newest else ()
    history = _update_history(before, after, reading, restarted=bool(restart_proofs))
    replication = _update_replication(after, reading, committed, restarted=bool(restart_proofs))
    changes = tuple(_changes(before, structs.replace(after, history=history), restart_proofs))
    transitions = [change.transition for change in changes if change.transition]
    counted = history.with_transitions(transitions, reading.ended)
    has_begun_to_lag = before.replication.keeps_up and not replication.keeps_up
    snapshot = structs.replace(
        after,
        history=counted,
        replication=replication,
        unhealthy_since=None if after.reaches_leader else before.unhealthy_since or reading.began,
        changed_at=reading.began if changes or has_begun_to_lag else before.changed_at,
        news=reading,
    )
    return snapshot, changes


def _repeats_health(before: Snapshot, after: Snapshot, reading: Reading[Any]) -> bool:
    """Return whether a poll of ``health`` was answered exactly as the poll before, and so changes nothing."""
    health = before[HEALTH]
    is_equal = reading.source is HEALTH and not health.failure and reading.outcome == health.answer
    return is_equal and after.roles == before.roles and not reading.was_closed


def _changes(before: Snapshot, after: Snapshot, restart_proofs: tuple[str, ...]) -> Iterator[Change]:
    """Yield the changes from ``before`` to ``after``; the history of ``after`` includes the newest answer.

    An answer is compared with the previous answer of the same agent, however old that answer is. A first answer changes
    nothing.
    """
    yield from _poll_changes(before, after)
    yield from _health_changes(before, after)
    yield from _identity_changes(before.identity, after.identity)
    if pair := _compared(before, after):
        old, new = pair
        if restart_proofs:
            yield Change(Event.RESTARTED, {"proof": ",".join(restart_proofs)}, (Transition.RESTARTS, ()))
        if old.version and new.version and (old.version != new.version):
            fields = {"from": old.version, "to": new.version}
            yield Change(Event.VERSION_CHANGED, fields, (Transition.VERSION_CHANGES, ()))
        yield from _leader_changes(before.history.leader, after.history.leader)
        yield from _raft_changes(old, new)
    if before[MEMBERS].answer:
        yield from _member_changes(before.history.gossip, after.history.gossip)


# History.


def _update_history(before: Snapshot, after: Snapshot, reading: Reading[Any], restarted: bool) -> History:
    """Return the history with what later readings are compared with; no transition is counted yet."""
    history, outcome = before.history, reading.outcome
    if reading.was_closed or after.consecutive_failures >= SILENT_POLLS:
        history = replace(history, disconnected_at=reading.began)
    if isinstance(outcome, Failure):
        return history.after_failure(outcome, reading.ended)
    history = history.with_zeros(initial_counts(outcome))
    if after[reading.source].answer is not outcome:  # The poll began before the newest one, but ended later.
        return history
    if isinstance(outcome, Members):
        gossip = history.gossip if before[MEMBERS].answer else Gossip()
        return replace(history, gossip=gossip.after(outcome))
    if isinstance(outcome, AgentSelf):
        leader = _update_leader(history.leader, after.identity, outcome, restarted)
        return replace(history.after_self(reading.began), leader=leader)
    return history


def _update_leader(leader: LastLeader, identity: Identity, answer: AgentSelf, restarted: bool) -> LastLeader:
    """Return the leader after ``answer``; with several agents, the next answer of a single one is like a first one."""
    if identity.has_several:
        return LastLeader()
    reported = answer.leader_address or ("" if "nomad.leader_addr" in answer.null_paths else None)
    return leader.after(reported, restarted) if identity.confirmed is answer else leader


def _update_replication(
    after: Snapshot, reading: Reading[Any], committed: Number | None, restarted: bool
) -> Replication:
    """Return the replication of a server after an answer to ``self``; any other reading leaves it unchanged."""
    answer = reading.outcome
    if not isinstance(answer, AgentSelf) or Role.SERVER not in answer.roles or after[SELF].answer is not answer:
        return after.replication
    if after.identity.confirmed is not answer:  # Another server may have answered.
        return Replication()
    # A new cluster at the same addresses begins at index 1.
    return (Replication() if restarted else after.replication).after(answer, reading.ended, committed)


def _compared(before: Snapshot, after: Snapshot) -> tuple[AgentSelf, AgentSelf] | None:
    """Return the two answers to ``self`` whose differences are transitions; None if there is no new answer to compare.

    Both are from one agent, or the second one is from its confirmed successor.
    """
    old, new = before.identity.confirmed, after.identity.confirmed
    return (old, new) if old and new and old is not new else None


# Polls.


def _poll_changes(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    """Yield new and resolved failures, once per reason: a dead agent fails three sources within seconds."""
    old, new = _failures(before), _failures(after)
    for reason in new.keys() - old.keys():
        source, failure = new[reason]
        file = {"file": failure.file} if failure.file else {}
        fields = {"source": source.name, "reason": reason, "detail": failure.detail, **file}
        fields["remedy"] = failure_remedy(failure)
        yield Change(Event.POLL_FAILED, fields, payload=FailedSource(source.name, failure))
    answer = after[SELF].answer
    if answer and not (before[SELF].answer or new):
        yield Change(Event.AGENT_UP, {"roles": ",".join(sorted(answer.roles)), "version": answer.version})
    elif old and not new:
        yield Change(Event.AGENT_RECOVERED)
    elif new.keys() < old.keys():
        for reason in old.keys() - new.keys():
            yield Change(Event.POLL_RECOVERED, {"source": old[reason][0].name, "reason": reason})


def _failures(snapshot: Snapshot) -> dict[str, tuple[Source[Any], Failure]]:
    states = snapshot.source_states
    return {str(state.failure.reason): (state.source, state.failure) for state in states if state.failure}


# Answers to health.


def _health_changes(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    """Yield a change for each role whose health changed; a role that is unhealthy at first is logged, not counted."""
    old, new = _checks(before), _checks(after)
    for role, check in sorted(new.items()):
        if check.ok == (old[role].ok if role in old else True):
            continue
        event = Event.HEALTHY if check.ok else Event.UNHEALTHY
        fields = {"role": role} if check.ok else {"role": role, "detail": check.message}
        transition = (Transition.HEALTH_TRANSITIONS, (str(role), str(event))) if role in old else None
        yield Change(event, fields, transition)


def _checks(snapshot: Snapshot) -> Mapping[Role, Check]:
    answer = snapshot[HEALTH].answer
    return answer.plain.checks if answer else {}


# Answers to self.


def _identity_changes(old: Identity, new: Identity) -> Iterator[Change]:
    """Yield the beginning and the end of answers from several agents."""
    if new.has_several and not old.has_several:
        yield Change(Event.SEVERAL_AGENTS, {"ids": ",".join(new.ids)})
    elif old.has_several and not new.has_several:
        yield Change(Event.ONE_AGENT, {"id": new.ids[-1]})


def _leader_changes(old: LastLeader, new: LastLeader) -> Iterator[Change]:
    """Yield leaders found, changed, lost and recovered.

    A lost leader is counted once the next leader is known: as a loss if it is the same leader, else as a change.
    """
    if new.address != old.address:
        if old.address:
            fields = {"from": old.address, "to": new.address}
            yield Change(
                Event.LEADER_CHANGED, fields, (Transition.LEADER_CHANGES, ()), NewLeader(old.address, new.address)
            )
        else:
            yield Change(Event.LEADER_FOUND, {"leader": new.address})
    elif new.is_lost and not old.is_lost:
        yield Change(Event.LEADER_LOST, {"leader": new.address})
    elif old.is_lost and not new.is_lost:
        yield Change(Event.LEADER_BACK, {"leader": new.address}, (Transition.LEADER_LOSSES, ()))


def _raft_changes(old: AgentSelf, new: AgentSelf) -> Iterator[Change]:
    states = tuple(answer.texts.get("raft.state", "") for answer in (old, new))
    if states[0] != states[1] and set(states) <= set(RAFT_STATES):
        fields = {"from": states[0], "to": states[1]}
        yield Change(Event.RAFT_STATE, fields, (Transition.RAFT_STATE_TRANSITIONS, states))
    old_term, new_term = (answer.numbers.get("raft.term") for answer in (old, new))
    if old_term is not None and new_term is not None and new_term > old_term:
        fields = {"from": str(old_term), "to": str(new_term)}
        yield Change(Event.TERM, fields, (Transition.RAFT_TERM_INCREASES, ()))


# Answers to members.


def _member_changes(old: Gossip, new: Gossip) -> Iterator[Change]:
    if old is new:
        return
    before, after = old.members, new.members
    for name in sorted(before.keys() & after.keys()):
        statuses = (before[name], after[name])
        if all(statuses) and statuses[0] != statuses[1]:
            fields = {"member": name, "from": statuses[0]}
            event = Event(f"member_{statuses[1]}")
            yield Change(event, fields, (Transition.MEMBER_TRANSITIONS, statuses), ChangedMember(name))
    for name in sorted(after.keys() - before.keys()):
        fields = {"member": name, "status": after[name]}
        yield Change(Event.MEMBER_APPEARED, fields, (Transition.MEMBERS_APPEARED, ()), ChangedMember(name))
    for name in sorted(before.keys() - after.keys()):
        fields = {"member": name, "from": before[name]}
        yield Change(Event.MEMBER_VANISHED, fields, (Transition.MEMBERS_VANISHED, ()), ChangedMember(name))
