"""Progress: whether the commit index of a server moves.

A leader whose disk hangs keeps sending heartbeats, and stores no entry that could be seen waiting. But a healthy leader
commits a barrier every 60 seconds, even in an idle cluster. So a commit index that stands still shows the fault.
"""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.stats import Number

STILL_SECONDS = 74.0
"""A commit index that has not moved for this long has missed a barrier. A second is allowed for an early poll."""

MAX_GAP_SECONDS = 30.0
"""How much of the time between two answers counts. During a longer gap, the server may have been paused."""


class CommitProgress(NamedTuple):
    """The movement of a server's commit index under one leader."""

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
