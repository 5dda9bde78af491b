"""Outdated answers: when an agent's newest answer to ``self`` must not be joined with its newest health.

A server that restarts or is cut off can lose its vote, and passes Nomad's health check ten seconds before it gets that
vote back. Meanwhile, an earlier answer to ``self`` still calls it a voter. So does a new answer, until the server has
replaced the Raft configuration on its disk with that of its leader.

An outdated answer supports no yes, and the poller asks again at once.
"""

from __future__ import annotations

from enum import Enum, auto

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server
from nomad_exporter.nomad.sources import HEALTH


class Outdated(Enum):
    """Why an answer to ``self`` is outdated."""

    FROM_DISK = auto()
    """The server has restarted, and had not caught up with a leader when it answered."""
    BEFORE_RETURN = auto()
    """The agent was away after the answer, and has answered ``health`` since."""
    WITHOUT_LEADER = auto()
    """The server did not hear from a leader when it answered."""


def find_outdated(snapshot: Snapshot, max_leader_contact: float) -> Outdated | None:
    """Return why the newest answer to ``self`` is outdated, or None if it is not."""
    answer = snapshot.server_answer
    if answer and _is_from_disk(answer):
        return Outdated.FROM_DISK
    if is_before_return(snapshot):
        return Outdated.BEFORE_RETURN
    if answer and _is_without_leader(answer, max_leader_contact):
        return Outdated.WITHOUT_LEADER
    return None


def has_returned(before: Snapshot, after: Snapshot) -> bool:
    """Return whether an answer to ``health`` shows that an agent responds again, or reaches a leader again."""
    health = before[HEALTH]
    if health.failure and health.failure.counts_as_lost_voter:
        return True
    check = health.answer.plain.checks.get(Role.SERVER) if health.answer else None
    had_no_leader = check is not None and not check.ok
    return had_no_leader and after.reaches_leader


def is_before_return(snapshot: Snapshot) -> bool:
    """Return whether the agent has answered ``health``, but not ``self``, since it was last away."""
    history = snapshot.history
    if history.returned_at:
        return True
    answered_at = snapshot[HEALTH].answered
    # A client is not polled again after every closed connection.
    if answered_at is None or not snapshot.may_be_server:
        return False
    signs = (history.unavailable_at, history.disconnected_at)
    return any(sign and answered_at.since(sign) >= 0 for sign in signs)


def _is_from_disk(answer: AgentSelf) -> bool:
    # Raft does not store its commit index, and a heartbeat does not carry it.
    if answer.numbers.get("raft.commit_index") == 0:
        return True
    # A leader reaches a follower only at the address in its configuration. If a follower has moved, Nomad removes it
    # and adds it again as a non-voter. Only a leader of fewer than three servers keeps its old address.
    server = find_own_server(answer)
    if server is None or answer.member is None or answer.is_leader:
        return False
    return answer.member.address not in ("", server.address)


def _is_without_leader(answer: AgentSelf, max_leader_contact: float) -> bool:
    # A server that was frozen names its former leader for another moment.
    has_lost_contact = answer.numbers.get("raft.last_contact", 0.0) > max_leader_contact
    return has_lost_contact or "nomad.leader_addr" in answer.null_paths
