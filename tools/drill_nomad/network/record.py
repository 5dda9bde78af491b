"""What has happened in a round, and what the exporter has said. All times are those of the monotonic clock."""

from __future__ import annotations

from collections.abc import Sequence, Set
from typing import NamedTuple

from tools.drill_nomad.network.faults import Block

WRITE_SECONDS = 3.0
"""The time from one write through a server to the next, and the time within which a write must be acknowledged."""


class Write(NamedTuple):
    """An attempt to write a variable through the HTTP API of one server."""

    began: float
    server: str
    is_taken: bool


class Problem(NamedTuple):
    """An entry of ``/health/problems``."""

    kind: str
    severity: str
    is_confirmed: bool = False
    is_recurring: bool = False
    text: str = ""

    def __str__(self) -> str:
        return f"{self.kind} ({self.severity}, {'confirmed' if self.is_confirmed else 'waits'}) {self.text}"


class Look(NamedTuple):
    """What the exporter says at one time, and the faults at that time."""

    at: float
    status: str
    """The word after ``Status:`` on the status page."""
    problems: Sequence[Problem] = ()
    blocks: Set[Block] = frozenset()
    is_recovered: bool = False
    """Whether the faults are repaired, and each server knows all servers as voters and as alive in gossip."""
    term: int = 0
    """The highest Raft term among the servers that take writes, or 0 if there is none."""

    @property
    def critical_problems(self) -> list[Problem]:
        """The critical problems. All are about servers, because the cluster has no clients and no jobs."""
        return [problem for problem in self.problems if problem.severity == "critical"]


class Raft(NamedTuple):
    """The leader and the voters. Both are empty if no server reaches a leader."""

    leader: str = ""
    voters: Set[str] = frozenset()


class Stop(NamedTuple):
    """The kill of a server that the exporter has allowed, with Raft as it was just before."""

    at: float
    server: str
    raft: Raft


class Record(NamedTuple):
    """A round up to the look that is judged. The writes and the stop can be later than that look."""

    servers: Sequence[str]
    looks: Sequence[Look]
    writes: Sequence[Write]
    stop: Stop | None = None

    def recent_looks(self, seconds: float) -> list[Look]:
        """Return the last look, and the looks of so many seconds before it."""
        return [look for look in self.looks if self.looks[-1].at - look.at <= seconds]

    def has_write(self, start: float, end: float) -> bool:
        """Return whether any server has taken a write that began in this period."""
        return any(write.is_taken and start <= write.began <= end for write in self.writes)

    def writers(self, start: float, end: float) -> set[str]:
        """Return the servers that have taken every write that began in this period, and at least one."""
        writes = [write for write in self.writes if start <= write.began <= end]
        return {write.server for write in writes} - {write.server for write in writes if not write.is_taken}
