"""Replication: whether a server stores and applies what its leader commits, as its answers to ``self`` show.

A server with a full disk or a hung state machine answers heartbeats, knows its leader and passes Nomad's health check,
but acknowledges no entry. Only its Raft indexes and the queue of its state machine show the fault.

This module detects four faults:

- A follower *lags* if it has not stored what its leader had committed a second earlier. After one such answer, the
  follower counts as unknown. After two in a row, it is unhealthy and not ready.
- A state machine *hangs* if its queue is full and has taken no entry for 30 seconds. The server is then unhealthy and
  not ready. If the queue has only not shrunk for that long, the server counts as unknown. If the leader's state machine
  hangs, the cluster has the state ``no_leader``, and only the leader may be stopped.
- A leader is *stalled* if it has stored an entry and cannot commit it, because too few voters acknowledge the entry.
  After a second, no server may be stopped. After ten seconds, the quorum counts as lost. But if a majority has stored
  the entry, the leader itself hangs.
- A server's commit index *stands still* for longer than ``STILL_SECONDS``. A leader then hangs, unless it is
  stalled. A follower that cannot be compared with its leader then lags, although the fault may be the leader's.

Right after the exporter starts, and during an election, the leader's commit index of a second earlier is not known. A
server is then compared with the leader's answer of the same moment, or with the leader's next answer. If the server has
fewer entries, it does not count as healthy, and is polled again.

If the leader is not monitored, there is no log to compare with. Autopilot must then confirm that a voter keeps up,
unless the user trusts gossip alone. ``agents/judge/quorum/`` draws these conclusions.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.stats import Number

REPLICATION_SECONDS = 1.0
"""The time within which a healthy follower stores an entry that its leader has committed."""

SECOND_LOOK_SECONDS = 3 * REPLICATION_SECONDS
"""An answer that follows the previous answer within this time counts as a second look at the same state."""

MAX_COMMITS = 4
"""How many commit indexes are remembered: enough for a follower that is polled long before or after its leader."""

QUEUE_CAPACITY = 128
"""The number of batches in the full queue of a state machine."""

HANG_SECONDS = 29.0
"""A queue that does not move for this long is suspicious. This is half a minute, less a second for an early poll."""

STALL_SECONDS = 10.0
"""A leader that commits no pending entry for this long has lost its majority."""

STILL_SECONDS = 74.0
"""A commit index that has not moved for this long has missed a barrier. A second is allowed for an early poll."""

MAX_GAP_SECONDS = 30.0
"""How much of the time between two answers counts. During a longer gap, the server may have been paused."""


class CommitProgress(NamedTuple):
    """The movement of a server's commit index under one leader.

    A leader whose disk hangs keeps sending heartbeats, and stores no entry that could be seen waiting. But a healthy
    leader commits a barrier every 60 seconds, even in an idle cluster. So a commit index that stands still shows the
    fault.
    """

    term: Number | None = None
    commit_index: Number | None = None
    answered_at: Instant | None = None
    still_seconds: float = 0.0
    """For how long the answers have repeated the commit index."""
    moved_after: Instant | None = None
    """When the last answer with an earlier commit index arrived. None if the index was not seen to move."""
    was_late: bool = False
    """Whether the index had stood still before it last moved. A very slow disk lets an entry pass now and then."""

    def after(self, answer: AgentSelf, at: Instant, *, is_waiting: bool) -> CommitProgress:
        """Return the progress after an answer that arrived at this instant.

        ``is_waiting`` says that this leader has stored an entry and waits for its followers. The time since the
        previous answer then does not count.
        """
        term = answer.numbers.get("raft.term")
        commit_index = answer.numbers.get("raft.commit_index")
        if commit_index is None or not answer.leader_address:
            return CommitProgress()
        if self.answered_at is None or term != self.term:
            return CommitProgress(term, commit_index, at)
        if commit_index != self.commit_index:
            return CommitProgress(term, commit_index, at, moved_after=self.answered_at, was_late=self.is_still)
        gap = 0.0 if is_waiting else min(at.since(self.answered_at), MAX_GAP_SECONDS)
        return self._replace(answered_at=at, still_seconds=self.still_seconds + gap)

    @property
    def is_still(self) -> bool:
        """Whether the commit index has stood still for longer than that of an idle cluster does."""
        return self.still_seconds >= STILL_SECONDS


class SeenIndex(NamedTuple):
    """An index of the Raft log, and the arrival of the answer that reported the index."""

    log_index: Number
    seen_at: Instant


@dataclass(frozen=True, slots=True)
class ApplyQueue:
    """The queue of committed entries that wait for a server's state machine."""

    pending: Number = 0
    """The number of batches in the queue."""
    applied: Number | None = None
    """Raft's applied index. Raft advances it when an entry enters the queue, not when the entry is applied."""
    waiting_since: Instant | None = None
    """Since when every answer has shown a queue that is not empty and has not become shorter."""
    full_since: Instant | None = None
    """Since when every answer has shown a queue that is full and has taken no further entry."""

    def after(self, answer: AgentSelf, at: Instant) -> ApplyQueue:
        """Return the queue after an answer that arrived at this instant."""
        pending = answer.numbers.get("raft.fsm_pending", 0)
        applied = answer.numbers.get("raft.applied_index")

        if pending <= 0:
            waiting_since = None
        elif pending < self.pending:
            waiting_since = at
        else:
            waiting_since = self.waiting_since or at

        if pending < QUEUE_CAPACITY:
            full_since = None
        elif applied != self.applied:
            full_since = at
        else:
            full_since = self.full_since or at

        return ApplyQueue(pending=pending, applied=applied, waiting_since=waiting_since, full_since=full_since)


@dataclass(frozen=True, slots=True)
class Replication:
    """What a server has stored and applied, compared with what its leader had committed."""

    commits: tuple[SeenIndex, ...] = ()
    """The server's recent commit indexes, the newest last. If the server leads, followers are compared with them."""
    stored: Number | None = None
    """The index of the newest entry on the server's disk, in its log or in a snapshot."""
    stored_at: Instant | None = None
    """When an answer first reported that index."""
    is_compared: bool = False
    """Whether the newest answer could be compared with what the leader had committed ``REPLICATION_SECONDS`` before."""
    lagging_answers: int = 0
    """The number of answers in a row for which that comparison showed missing entries."""
    queue: ApplyQueue = ApplyQueue()
    progress: CommitProgress = field(default_factory=CommitProgress)
    is_leader: bool = False
    uncommitted: SeenIndex | None = None
    """An entry that this leader has stored but not committed. The leader has committed nothing since it was seen."""
    delayed_index: Number | None = None
    """The newest entry that this leader could not commit within ``REPLICATION_SECONDS``; None if there was none."""
    answered_at: Instant | None = None
    """When the newest answer arrived."""

    def after(self, answer: AgentSelf, at: Instant, required_index: Number | None) -> Replication:
        """Return the state after an answer that arrived at this instant.

        ``required_index`` is the index that the server must have stored by then, or None if that index is not known.
        """
        stored = stored_index(answer)
        commit_index = answer.numbers.get("raft.commit_index")
        uncommitted = None
        delayed_index = None
        if answer.is_leader:
            uncommitted = self._find_uncommitted(stored, commit_index, at)
            delayed_index = self._find_delayed_index()
        return Replication(
            commits=_add_commit(self.commits, commit_index, at),
            stored=stored,
            stored_at=self.stored_at if stored == self.stored else at,
            is_compared=stored is not None and required_index is not None,
            lagging_answers=self._count_lagging_answers(stored, required_index),
            queue=self.queue.after(answer, at),
            progress=self.progress.after(answer, at, is_waiting=uncommitted is not None),
            is_leader=answer.is_leader,
            uncommitted=uncommitted,
            delayed_index=delayed_index,
            answered_at=at,
        )

    def _count_lagging_answers(self, stored: Number | None, required_index: Number | None) -> int:
        if stored is None or required_index is None:
            # Without a comparison, a server that lagged still lags, unless it has stored something since.
            return self.lagging_answers if stored == self.stored else 0
        if stored < required_index:
            return self.lagging_answers + 1
        return 0

    def _find_uncommitted(self, stored: Number | None, commit_index: Number | None, at: Instant) -> SeenIndex | None:
        if stored is None or commit_index is None or stored <= commit_index:
            return None
        has_committed_nothing = commit_index == self._newest_commit_index
        if has_committed_nothing and self.uncommitted:
            return self.uncommitted
        return SeenIndex(stored, at)

    def _find_delayed_index(self) -> Number | None:
        if self.uncommitted and self.may_be_stalled:
            return self.uncommitted.log_index
        return self.delayed_index

    @property
    def _newest_commit_index(self) -> Number | None:
        return self.commits[-1].log_index if self.commits else None

    def committed_before(self, poll: Instant) -> Number | None:
        """Return this leader's commit index from at least a second before ``poll``; a healthy follower has stored it.

        Return None if no commit index of that age is known.
        """
        # Compared with a newer commit index, a healthy follower of a busy cluster would seem far behind.
        for commit in reversed(self.commits):
            if poll.since(commit.seen_at) >= REPLICATION_SECONDS:
                return commit.log_index
        return None

    def seems_behind(self, leader: Replication) -> bool:
        """Return whether the ``leader`` has committed entries that this server did not have when it last answered.

        The entries may be newer than that answer, so another poll must decide. Return False if the server is already
        known to lag.
        """
        commit_index = leader._newest_commit_index
        if self.lagging_answers or self.stored is None or commit_index is None:
            return False
        return self.stored < commit_index

    def has_stored(self, leader: Replication) -> bool:
        """Return whether this server has what its ``leader`` had committed at about the time of the server's answer.

        The comparison uses the leader's earliest answer that is less than a second older than the server's answer, or
        newer. If the leader has no such answer, the comparison uses the leader's newest answer.
        """
        if self.stored is None or self.answered_at is None or not leader.commits:
            return False
        for commit in leader.commits:
            if self.answered_at.since(commit.seen_at) < REPLICATION_SECONDS:
                return self.stored >= commit.log_index
        return self.stored >= leader.commits[-1].log_index

    def lacks_entries_of(self, leader: Replication) -> bool:
        """Return whether the ``leader`` is stalled on an entry that this server has had time to store, but lacks."""
        entry = leader.uncommitted
        if entry is None or not leader.is_stalled or self.stored is None or self.answered_at is None:
            return False
        return self.stored < entry.log_index and self.answered_at.since(entry.seen_at) >= REPLICATION_SECONDS

    def has_acknowledged(self, leader: Replication) -> bool:
        """Return whether this server had stored an entry before its ``leader`` last reported it as uncommitted."""
        # A server whose state machine hangs can store an entry without acknowledging it.
        if leader.uncommitted is None or self.stored is None or self.queue.pending:
            return False
        return self.stored >= leader.uncommitted.log_index and leader._has_lasted(self.stored_at, REPLICATION_SECONDS)

    def may_have_delayed(self, leader: Replication) -> bool:
        """Return whether the ``leader`` could not commit an entry in time that this server has not reported yet."""
        if leader.delayed_index is None:
            return False
        return (self.stored or 0) < leader.delayed_index

    def shows_unseen_hang_of(self, leader: Replication) -> bool:
        """Return whether this server's commit index stands still, and the ``leader``'s answers do not show why yet.

        That happens if polls of the leader have failed while its disk began to hang.
        """
        return self.progress.is_still and not leader.is_hanging and leader.uncommitted is None

    @property
    def keeps_up(self) -> bool:
        """Whether the server stores and applies what its leader commits, as far as that is known."""
        return not (self.lagging_answers or self.is_hanging or self.is_still)

    @property
    def is_stalled(self) -> bool:
        """Whether this leader has committed no pending entry for so long that it has lost its majority."""
        return self.uncommitted is not None and self._has_lasted(self.uncommitted.seen_at, STALL_SECONDS)

    @property
    def may_be_stalled(self) -> bool:
        """Whether this leader has committed no pending entry for as long as healthy followers need to store one."""
        return self.uncommitted is not None and self._has_lasted(self.uncommitted.seen_at, REPLICATION_SECONDS)

    @property
    def has_entry_of_unknown_age(self) -> bool:
        """Whether this leader had an uncommitted entry when it was first polled, and has committed nothing since."""
        return self.uncommitted is not None and self.uncommitted.seen_at == self.commits[0].seen_at

    @property
    def needs_second_look(self) -> bool:
        """Whether this leader has a pending entry, and one more answer will show whether it commits the entry."""
        if self.uncommitted is None or self.may_be_stalled:
            return False
        if self.uncommitted.seen_at != self.answered_at:
            return True  # The newest answer came too soon after the entry was first seen to show anything.
        if len(self.commits) < 2:
            return True
        # A busy leader nearly always has a pending entry, so a second look must not lead to a third.
        previous, newest = self.commits[-2:]
        return newest.seen_at.since(previous.seen_at) >= SECOND_LOOK_SECONDS

    @property
    def is_hanging(self) -> bool:
        """Whether the state machine has applied nothing, or this leader has committed nothing, for too long."""
        return self._has_lasted(self.queue.full_since, HANG_SECONDS) or (self.is_leader and self.is_still)

    @property
    def is_still(self) -> bool:
        """Whether the commit index stands still, and no comparison with a leader shows whose fault that is."""
        if self.is_leader:
            return self.progress.is_still or self.progress.was_late  # Only a commit in time shows a recovery.
        return self.progress.is_still and not self.is_compared

    @property
    def may_hang(self) -> bool:
        """Whether entries have waited for the state machine for so long that it either hangs or is very busy."""
        return self._has_lasted(self.queue.waiting_since, HANG_SECONDS)

    def _has_lasted(self, since: Instant | None, seconds: float) -> bool:
        """Return whether at least ``seconds`` passed between ``since`` and the newest answer."""
        if since is None or self.answered_at is None:
            return False
        return self.answered_at.since(since) >= seconds


def stored_index(answer: AgentSelf) -> Number | None:
    """Return the index of the newest entry on a server's disk, or None if the server did not report it."""
    # The log is empty after a snapshot was installed on an empty disk.
    paths = ("raft.last_log_index", "raft.last_snapshot_index")
    return max((answer.numbers[path] for path in paths if path in answer.numbers), default=None)


def _add_commit(commits: tuple[SeenIndex, ...], commit_index: Number | None, at: Instant) -> tuple[SeenIndex, ...]:
    """Return the remembered commit indexes after an answer that arrived at this instant."""
    if commit_index is None:
        return commits
    # When polls come in quick succession, replace the newest index. Appending would push out every index that is old
    # enough to compare a follower with.
    if len(commits) > 1 and at.since(commits[-2].seen_at) < REPLICATION_SECONDS:
        commits = commits[:-1]
    return (*commits, SeenIndex(commit_index, at))[-MAX_COMMITS:]
