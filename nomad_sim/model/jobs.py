"""The jobs that faults submit, as pure functions of the time."""

from __future__ import annotations

from dataclasses import dataclass

TOO_BIG = "too-big"
"""A job that needs more CPU than any client has."""

CRASHES = "crashes"
"""A job whose tasks exit at once. Nomad replaces the allocation of one group, and restarts the other's for ever."""

STARTS = 3
"""Starts of a task until its allocation fails: the first one, and Nomad's two restarts."""


@dataclass(frozen=True, slots=True)
class Job:
    """A submitted job. Times are on the cluster's clock."""

    name: str
    region: str
    node: str
    """The ID of the node with its allocations; empty if they are queued."""
    submitted: float
    purged: float = float("inf")

    def crashes(self, now: float, restart_delay: float) -> int:
        """Return how often each task of a job with a node has crashed."""
        return int((min(now, self.purged) - self.submitted) / restart_delay)
