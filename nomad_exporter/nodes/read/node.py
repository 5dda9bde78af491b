"""One node as a value: a client as the servers know it."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from typing import NamedTuple

DOWN = "down"

NODE_STATUSES = ("initializing", "ready", "disconnected", DOWN)


class Driver(NamedTuple):
    """A task driver that a client has detected on its machine."""

    name: str
    is_healthy: bool
    description: str = ""
    """What Nomad says is wrong with the driver. It is empty for a healthy driver."""


class Drain(NamedTuple):
    """The newest drain of a node. Nomad keeps it for as long as the node exists."""

    is_complete: bool
    updated_at: str = ""
    """When the drain last changed, as Nomad writes it. It tells one drain from the next."""


@dataclass(frozen=True, slots=True)
class Node:
    """A client as the servers know it. What they did not report is empty or None."""

    id: str
    name: str
    """The name that the node has registered. In ``Nodes.current``, it is the node's unique label ``agent`` instead."""
    _: KW_ONLY
    address: str = ""
    """The host of its HTTP API, without the port."""
    datacenter: str = ""
    pool: str = ""
    node_class: str = ""
    version: str = ""
    status: str = ""
    eligible: bool | None = None
    draining: bool | None = None
    last_drain: Drain | None = None
    has_drain_history: bool = False
    """Whether the servers report past drains at all, as Nomad does since 1.1."""
    drivers: tuple[Driver, ...] = ()
    """The detected task drivers, sorted by name."""
    create_index: int = 0
    """The index of the Raft log at which the node was registered."""
    modify_index: int = 0
    """The index of the Raft log at which the node last changed."""
    own_name: str = ""
    """The name that the node has registered, if ``name`` differs from it."""

    @property
    def group(self) -> tuple[str, str, str]:
        """The datacenter, node pool and class. Only nodes of the same group can replace each other."""
        return self.datacenter, self.pool, self.node_class

    @property
    def is_silent(self) -> bool:
        """Whether the servers miss the node's heartbeats."""
        return self.status in (DOWN, "disconnected")

    @property
    def is_drained(self) -> bool:
        """Whether a drain has emptied the node, and the node has stayed ineligible.

        Neither fact is enough. An ineligible node keeps its allocations, and a node that is eligible again keeps its
        last drain. Before Nomad 1.1, the eligibility is all that is known.
        """
        if self.eligible is not False:
            return False
        if not self.has_drain_history:
            return True
        return self.last_drain is not None and self.last_drain.is_complete

    @property
    def is_down_without_drain(self) -> bool:
        """Whether the node is down and was not drained. It is lost, unless another node has replaced it."""
        return self.status == DOWN and not self.is_drained
