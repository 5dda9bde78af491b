"""What a job should do, and what its tasks really do. Nothing here reads a clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import product, takewhile
from typing import NamedTuple

from tools.drill_nomad.histories.shapes import Role


class Order(NamedTuple):
    """What the newest version of a job's specification asks for."""

    version: int
    release: int
    """The number of the job's software. A revert creates a new version with an old release."""
    counts: Mapping[str, int]
    """The number of allocations for each task group that should serve."""
    clients: frozenset[str] | None = None
    """For a system job, the clients on each of which these groups should serve."""
    is_rollback: bool = False
    """Whether Nomad has made this version, because the version that was submitted last has failed."""
    unwanted: frozenset[str] = frozenset()
    """The allocations that still serve, although they have an older version or were told to stop."""


class Server(NamedTuple):
    """An allocation that serves, because its main task and its sidecar work."""

    group: str
    release: int
    allocation: str
    client: str = ""


class Process(NamedTuple):
    """One start of a task."""

    role: Role
    server: Server
    started: float
    restarts: int
    """How often the task has started before in the same allocation."""


class Truth(NamedTuple):
    """The state of a job, from a time of the monotonic clock until the next change."""

    at: float
    order: Order
    servers: frozenset[Server]

    def lacks(self, group: str) -> bool:
        """Return whether the group should serve, and serves nobody."""
        return group in self.order.counts and all(server.group != group for server in self.servers)

    def fulfils(self, order: Order) -> bool:
        """Return whether this is the order, and exactly the allocations serve that it asks for."""
        if self.order != order or order.unwanted or any(server.release != order.release for server in self.servers):
            return False
        if order.clients is None:
            return bool(order.counts) and Counter(server.group for server in self.servers) == order.counts
        # Nomad lets an allocation run on when its client stops meeting a constraint.
        serving = {(server.group, server.client) for server in self.servers if server.client in order.clients}
        return bool(serving) and serving == set(product(order.counts, order.clients))

    def __str__(self) -> str:
        servers = ", ".join(
            f"{each.allocation} ({each.group} on {each.client}, release {each.release})"
            for each in sorted(self.servers)
        )
        order = self.order
        wanted = f"{order.counts} of release {order.release}"
        if order.clients is not None:
            wanted += f" on {sorted(order.clients)}"
        if order.unwanted:
            wanted += f" without {sorted(order.unwanted)}"
        return f"version {order.version} wants {wanted}; serving: {servers or 'nobody'}"


def seconds_of_outage(truths: Sequence[Truth], now: float) -> float:
    """Return the longest time for which a group that should serve has now served nobody."""

    def of_group(group: str) -> float:
        return _seconds_of(lambda truth: truth.lacks(group), truths, now)

    return max(map(of_group, truths[-1].order.counts), default=0.0)


def seconds_in_full(truths: Sequence[Truth], now: float) -> float:
    """Return for how long the job has now served in full, in its newest version."""
    return _seconds_of(lambda truth: truth.fulfils(truths[-1].order), truths, now)


def _seconds_of(condition: Callable[[Truth], bool], truths: Sequence[Truth], now: float) -> float:
    unbroken = list(takewhile(condition, reversed(truths)))
    return now - unbroken[-1].at if unbroken else 0.0
