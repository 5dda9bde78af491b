"""Outdated answers: when an agent's newest answer to ``self`` no longer describes the agent.

A server that restarts or is cut off can lose its vote. When it returns, it passes Nomad's health check about ten
seconds before it gets that vote back. Meanwhile, an answer to ``self`` from before its absence still calls it a voter.

Even a new answer calls the server a voter until the server has received the Raft entry that removed it. Nomad does not
report whether a server has caught up. So the exporter waits ``REPLICATION_SECONDS`` before it believes a new answer.

An outdated answer does not prove that an agent is ready, or that a server is a healthy voter. The poller then polls
``self`` again, without waiting for the interval.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Any

from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf, find_own_server
from nomad_exporter.nomad.sources import HEALTH, SELF


class Outdated(Enum):
    """Why an answer to ``self`` is outdated."""

    FROM_DISK = auto()
    """The server has restarted, and still had the Raft configuration from its disk."""
    WITHOUT_LEADER = auto()
    """The server did not hear from a leader."""
    BEFORE_RETURN = auto()
    """The agent was away, and the answer is from before its return or from the first moment after it."""


def find_outdated(snapshot: Snapshot, max_leader_contact: float) -> Outdated | None:
    """Return why the newest answer to ``self`` is outdated, or None if it is not."""
    answer = snapshot.server_answer
    if answer and _is_from_disk(answer):
        return Outdated.FROM_DISK
    if answer and (answer.knows_no_leader or answer.leader_contact_age > max_leader_contact):
        return Outdated.WITHOUT_LEADER
    if snapshot.history.outdated_until or _is_self_failing_after_possible_restart(snapshot):
        return Outdated.BEFORE_RETURN
    return None


def find_outdated_until(before: Snapshot, after: Snapshot, reading: Reading[Any]) -> Instant | None:
    """Return the instant from which polls of ``self`` count again, if ``reading`` shows that the agent has returned.

    Return None for any other reading.
    """
    if reading.source is HEALTH and has_returned(before, after):
        return reading.ended + (REPLICATION_SECONDS if after.may_be_server else 0.0)
    previous = before.server_answer
    if reading.source is SELF and previous and (_is_from_disk(previous) or previous.knows_no_leader):
        return reading.ended + REPLICATION_SECONDS
    return None


def has_returned(before: Snapshot, after: Snapshot) -> bool:
    """Return whether an answer to ``health`` shows that an agent responds again, or reaches a leader again."""
    health = before[HEALTH]
    if health.failure and health.failure.counts_as_lost_voter:
        return True
    check = health.answer.server_check if health.answer else None
    had_no_leader = check is not None and not check.ok
    return had_no_leader and after.reaches_leader


def is_first_answer_of_follower(snapshot: Snapshot) -> bool:
    """Return whether a server follows a leader, and has answered ``self`` only once.

    The exporter cannot know whether such a server has only just returned, and is still catching up.
    """
    is_following = snapshot.leadership is not None and not snapshot.is_leader
    return is_following and len(snapshot.replication.commits) == 1


def _is_self_failing_after_possible_restart(snapshot: Snapshot) -> bool:
    """Return whether a server has answered ``health`` after a sign of a restart, but fails the poll of ``self``."""
    answered_at = snapshot[HEALTH].answered
    if answered_at is None or not snapshot.may_be_server or not snapshot[SELF].failure:
        return False
    signs = (snapshot.history.unavailable_at, snapshot.history.disconnected_at)
    return any(sign and answered_at.since(sign) >= 0 for sign in signs)


def _is_from_disk(answer: AgentSelf) -> bool:
    # After a restart, the commit index is 0 until the leader sends entries. A heartbeat does not change it.
    if answer.numbers.get("raft.commit_index") == 0:
        return True
    # A leader reaches a follower only at the address in its configuration. If a follower has moved, Nomad removes it
    # and adds it again as a non-voter. Only a leader of fewer than three servers keeps its old address.
    server = find_own_server(answer)
    if server is None or answer.member is None or answer.is_leader:
        return False
    return answer.member.address not in ("", server.address)
