"""Replication: whether a server stores and applies what its leader commits, as its answers to ``self`` show.

A server with a full disk or a hung state machine answers heartbeats, knows its leader and passes Nomad's health check,
but acknowledges no entry. Only its Raft indexes and the queue of its state machine show it.
"""

from __future__ import annotations

from dataclasses import dataclass

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.stats import Number

REPLICATION_SECONDS = 1.0
"""The time after which a healthy follower has stored every entry that its leader has committed."""

SECOND_LOOK_SECONDS = 3 * REPLICATION_SECONDS
"""The time after an answer within which the next answer counts as a second look at the same state."""

MAX_COMMITS = 4
"""The number of remembered commit indexes: enough for a follower that is polled long before or after its leader."""

QUEUE_CAPACITY = 128
"""The number of batches in the full queue of a state machine."""

HANG_SECONDS = 29.0
"""The time for which a queue must not move to be suspicious: half a minute, less what a poll can be early."""

STALL_SECONDS = 10.0
"""A leader that commits no pending entry for this long has lost its majority."""


@dataclass(frozen=True, slots=True)
class Queue:
    """The queue of committed entries that wait for a server's state machine."""

    pending: Number = 0
    """The number of batches in the queue."""
    applied: Number | None = None
    """The index of the newest entry that was ever queued."""
    waiting_since: Instant | None = None
    """The first of the answers in a row with a queue that was not empty and never became shorter."""
    full_since: Instant | None = None
    """The first of the answers in a row with a full queue that took no further entry."""

    def after(self, answer: AgentSelf, at: Instant) -> Queue:
        """Return the queue after an answer that arrived at this instant."""
        pending, applied = answer.numbers.get("raft.fsm_pending", 0), answer.numbers.get("raft.applied_index")
        waiting_since = self.waiting_since if pending >= self.pending else None
        full_since = self.full_since if applied == self.applied else None
        return Queue(
            pending=pending,
            applied=applied,
            waiting_since=(waiting_since or at) if pending > 0 else None,
            full_since=(full_since or at) if pending >= QUEUE_CAPACITY else None,
        )


@dataclass(frozen=True, slots=True)
class Replication:
    """What a server has stored and applied, compared with what its leader had committed."""

    commits: tuple[tuple[Instant, Number], ...] = ()
    """The commit indexes that the server has reported and when, the newest last. Followers are compared with them."""
    stored: Number | None = None
    """The index of the newest entry on the server's disk, in its log or in a snapshot."""
    is_compared: bool = False
    """Whether it was known, for the newest answer, what the leader had committed ``REPLICATION_SECONDS`` before."""
    lagging_answers: int = 0
    """The number of answers in a row that lacked entries which the leader had committed that long before."""
    queue: Queue = Queue()
    uncommitted: tuple[Instant, Number] | None = None
    """The newest entry of a leader, and when it was reported, if the leader has committed nothing since then."""
    delayed_index: Number | None = None
    """The newest entry that this leader could not commit within a second; None if there was no such entry."""
    answered: Instant | None = None
    """When the newest answer arrived."""

    def after(self, answer: AgentSelf, at: Instant, committed: Number | None) -> Replication:
        """Return the state after an answer that arrived at this instant.

        ``committed`` is the index that the server must have stored by then; None if that is not known.
        """
        stored, index = stored_index(answer), answer.numbers.get("raft.commit_index")
        is_compared = stored is not None and committed is not None
        # Without a comparison, a server that lagged still does, unless it has stored something since.
        is_lagging = stored < committed if stored is not None and committed is not None else stored == self.stored
        return Replication(
            commits=_remember(self.commits, at, index),
            stored=stored,
            is_compared=is_compared,
            lagging_answers=(self.lagging_answers + is_compared) if is_lagging else 0,
            queue=self.queue.after(answer, at),
            uncommitted=self._find_uncommitted(stored, index, at) if answer.is_leader else None,
            delayed_index=self._find_delayed_index() if answer.is_leader else None,
            answered=at,
        )

    def _find_uncommitted(
        self, stored: Number | None, committed: Number | None, at: Instant
    ) -> tuple[Instant, Number] | None:
        if stored is None or committed is None or stored <= committed:
            return None
        has_committed = not self.commits or self.commits[-1][1] != committed
        return (at, stored) if has_committed or self.uncommitted is None else self.uncommitted

    def _find_delayed_index(self) -> Number | None:
        return self.uncommitted[1] if self.uncommitted and self.may_be_stalled else self.delayed_index

    def committed_before(self, poll: Instant) -> Number | None:
        """Return what the server had committed so long before a follower's ``poll`` that the follower must have it.

        Return None if that is not known.
        """
        # Compared with a newer value, a healthy follower of a busy cluster would seem far behind.
        indexes = [index for at, index in self.commits if poll.since(at) >= REPLICATION_SECONDS]
        return indexes[-1] if indexes else None

    def seems_behind(self, leader: Replication) -> bool:
        """Return whether the ``leader`` has committed entries that the server did not have when it last answered.

        They may be newer than that answer. A server that lags for certain does not merely seem behind.
        """
        is_behind = self.stored is not None and bool(leader.commits) and self.stored < leader.commits[-1][1]
        return is_behind and not self.lagging_answers

    def has_stored(self, leader: Replication) -> bool:
        """Return whether the server has what its ``leader`` had committed at about the time of the server's answer.

        The comparison ignores answers of the leader that came a second or more before the server's answer, and uses the
        earliest of the remaining answers. If none remains, the comparison uses the leader's newest answer.
        """
        if self.stored is None or self.answered is None or not leader.commits:
            return False
        recent = [index for at, index in leader.commits if self.answered.since(at) < REPLICATION_SECONDS]
        _, newest = leader.commits[-1]
        return self.stored >= (recent[0] if recent else newest)

    def lacks_entries_of(self, leader: Replication) -> bool:
        """Return whether the server has not stored what its stalled ``leader`` has sent long before."""
        if not leader.is_stalled or leader.uncommitted is None or self.stored is None or self.answered is None:
            return False
        sent, index = leader.uncommitted
        return self.stored < index and self.answered.since(sent) >= REPLICATION_SECONDS

    def may_have_delayed(self, leader: Replication) -> bool:
        """Return whether the server has not shown that it has the entry on which its ``leader`` was stalled."""
        return leader.delayed_index is not None and (self.stored or 0) < leader.delayed_index

    @property
    def keeps_up(self) -> bool:
        """Whether the server stores and applies what its leader commits, as far as that is known."""
        return not (self.lagging_answers or self.is_hanging)

    @property
    def is_stalled(self) -> bool:
        """Whether too few voters acknowledge the entries of this leader, so that it commits none."""
        return self._has_lasted(self.uncommitted[0] if self.uncommitted else None, STALL_SECONDS)

    @property
    def may_be_stalled(self) -> bool:
        """Whether this leader has committed no pending entry in a time in which healthy followers store it."""
        return self._has_lasted(self.uncommitted[0] if self.uncommitted else None, REPLICATION_SECONDS)

    @property
    def has_entry_of_unknown_age(self) -> bool:
        """Whether this leader had an uncommitted entry when it was first polled, and has committed nothing since."""
        if self.uncommitted is None:
            return False
        first_seen, _ = self.uncommitted
        first_answer, _ = self.commits[0]
        return first_seen == first_answer

    @property
    def needs_second_look(self) -> bool:
        """Whether this leader has a pending entry, and one more answer will show if it commits the entry."""
        if self.uncommitted is None or self.may_be_stalled:
            return False
        first_seen, _ = self.uncommitted
        if first_seen != self.answered:
            return True  # The newest answer came too soon after the first one to show anything.
        # A busy leader nearly always has a pending entry, so a second look must not lead to a third.
        return len(self.commits) < 2 or self.commits[-1][0].since(self.commits[-2][0]) >= SECOND_LOOK_SECONDS

    @property
    def is_hanging(self) -> bool:
        """Whether the state machine has applied nothing for so long that it hangs."""
        return self._has_lasted(self.queue.full_since, HANG_SECONDS)

    @property
    def may_hang(self) -> bool:
        """Whether entries have waited for the state machine for so long that it hangs, or is very busy."""
        return self._has_lasted(self.queue.waiting_since, HANG_SECONDS)

    def _has_lasted(self, since: Instant | None, seconds: float) -> bool:
        return since is not None and self.answered is not None and self.answered.since(since) >= seconds


def stored_index(answer: AgentSelf) -> Number | None:
    """Return the index of the newest entry on a server's disk; None if the server did not report it."""
    # The log is empty after a snapshot that was installed on an empty disk.
    indexes = [answer.numbers.get(path) for path in ("raft.last_log_index", "raft.last_snapshot_index")]
    return max((index for index in indexes if index is not None), default=None)


def _remember(
    commits: tuple[tuple[Instant, Number], ...], at: Instant, index: Number | None
) -> tuple[tuple[Instant, Number], ...]:
    """Return the commit indexes with one more, so that those of quick polls reach back far enough, too."""
    if index is None:
        return commits
    is_close = len(commits) > 1 and at.since(commits[-2][0]) < REPLICATION_SECONDS
    return (*(commits[:-1] if is_close else commits), (at, index))[-MAX_COMMITS:]


# Autopilot's evidence. It repeats the last contact of a server that hangs, to the nanosecond, and calls the server
# healthy until gossip notices the failure after half a minute.
