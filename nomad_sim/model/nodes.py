"""The nodes (clients) in the state store of a region's servers; pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup

READY, DOWN = "ready", "down"


@dataclass(frozen=True, slots=True)
class Drain:
    """A drain of a node: when it was started and when it last changed, on the cluster's clock, and its status."""

    started: float
    updated: float
    status: str = "draining"


@dataclass(frozen=True, slots=True)
class Node:
    """A client as the servers know it. Indexes refer to the Raft log."""

    setup: Setup
    status: str
    create_index: int
    modify_index: int
    last_heartbeat: float
    """A time on the cluster's clock."""
    ttl: float
    """In seconds."""
    allocations: int = 0
    allocation_index: int = 0
    """The newest update of an allocation on the node. Such an update does not change ``modify_index``."""
    eligible: bool = True
    last_drain: Drain | None = None

    @property
    def is_schedulable(self) -> bool:
        """Return whether the node takes new allocations."""
        return self.status == READY and self.eligible

    @property
    def is_draining(self) -> bool:
        """Return whether the newest drain has not ended."""
        return self.last_drain is not None and self.last_drain.status == "draining"


Nodes = Mapping[str, Node]
"""Nodes by node ID."""


def record_heartbeat(nodes: Nodes, setup: Setup, index: int, now: float, ttl: float) -> Nodes:
    """Return the nodes after a client's heartbeat; ``index`` is the log entry of the registration, or 0 without one."""
    known = nodes.get(setup.id)
    if known is None:
        return {**nodes, setup.id: Node(setup, READY, index, index, now, ttl)}
    modify_index = index or known.modify_index
    return {
        **nodes,
        setup.id: replace(known, setup=setup, status=READY, modify_index=modify_index, last_heartbeat=now, ttl=ttl),
    }


def is_ready(nodes: Nodes, setup: Setup) -> bool:
    """Return whether the client is registered with this setup and ready, so a heartbeat needs no log entry."""
    known = nodes.get(setup.id)
    return known is not None and known.status == READY and known.setup == setup


def expired(nodes: Nodes, now: float, leader_since: float, timing: Timing) -> tuple[str, ...]:
    """Return the IDs of the ready nodes whose heartbeat TTL and grace period are over.

    A node without a heartbeat since ``leader_since`` has the failover TTL, counted from then.
    """

    def ttl_end(node: Node) -> float:
        return (
            node.last_heartbeat + node.ttl
            if node.last_heartbeat >= leader_since
            else leader_since + timing.failover_heartbeat_ttl
        )

    return tuple(
        name for name, node in nodes.items() if node.status == READY and now > ttl_end(node) + timing.heartbeat_grace
    )


def mark_down(nodes: Nodes, names: tuple[str, ...], index: int) -> Nodes:
    """Return the nodes with the status of ``names`` set to down by the log entry ``index``."""
    down = {name: replace(nodes[name], status=DOWN, modify_index=index) for name in names}
    return {**nodes, **down}


def set_allocations(nodes: Nodes, name: str, count: int, index: int) -> Nodes:
    """Return the nodes with the allocation count of ``name`` set by the log entry ``index``."""
    return {**nodes, name: replace(nodes[name], allocations=count, allocation_index=index)}


def set_eligibility(nodes: Nodes, name: str, eligible: bool, index: int) -> Nodes:
    """Return the nodes with the eligibility of ``name`` set by the log entry ``index``; a drain is canceled."""
    node = nodes[name]
    drain = replace(node.last_drain, status="canceled") if node.last_drain and node.is_draining else node.last_drain
    return {**nodes, name: replace(node, eligible=eligible, last_drain=drain, modify_index=index)}


def start_drain(nodes: Nodes, name: str, index: int, now: float) -> Nodes:
    """Return the nodes with a drain of ``name`` started by the log entry ``index``: the node is not eligible."""
    return {**nodes, name: replace(nodes[name], eligible=False, last_drain=Drain(now, now), modify_index=index)}


def finish_drain(nodes: Nodes, name: str, index: int, now: float) -> Nodes:
    """Return the nodes with the drain of ``name`` completed by the log entry ``index``: the node stays ineligible."""
    drain = Drain(last.started if (last := nodes[name].last_drain) else now, now, "complete")
    return {**nodes, name: replace(nodes[name], allocations=0, last_drain=drain, modify_index=index)}
