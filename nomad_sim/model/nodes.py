"""The nodes (clients) in the state store of a region's servers; pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from nomad_sim.model.drivers import Health
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup

READY, DISCONNECTED, DOWN = "ready", "disconnected", "down"

MAX_EVENTS = 10
"""How many events of a node the servers keep."""


@dataclass(frozen=True, slots=True)
class Drain:
    """A drain of a node: when it was started and when it last changed, on the cluster's clock, and its status."""

    started: float
    updated: float
    status: str = "draining"


@dataclass(frozen=True, slots=True)
class Event:
    """An event of a node, with its time on the cluster's clock and its index in the Raft log."""

    message: str
    time: float
    index: int = 0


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
    docker: Health = Health.HEALTHY
    fingerprinted: float = 0.0
    """When the client last reported a change of its drivers."""
    can_disconnect: bool = False
    """Whether the node has allocations that may outlast its heartbeats. The next heartbeat ends that."""
    last_missed: float = 0.0
    """When the leader last noted a missed heartbeat; 0 while the node is ready."""
    first_missed_index: int = 0
    """The log entry of the first heartbeat that was missed since the node was ready; 0 while the node is ready."""
    events: tuple[Event, ...] = ()
    """The newest events about registrations and heartbeats. Drains and drivers cause no events here."""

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


def record_heartbeat(
    nodes: Nodes, setup: Setup, index: int, now: float, ttl: float, docker: Health = Health.HEALTHY
) -> Nodes:
    """Return the nodes after a client's heartbeat; ``index`` is the log entry of the registration, or 0 without one."""
    known = nodes.get(setup.id)
    if known is None:
        events = (Event("Node registered", now),)
        node = Node(setup, READY, index, index, now, ttl, docker=docker, fingerprinted=now, events=events)
        return {**nodes, setup.id: node}
    if known.status == DOWN:
        known = _with_event(known, Event("Node re-registered", now, index))
    node = replace(
        known,
        setup=setup,
        status=READY,
        modify_index=index or known.modify_index,
        last_heartbeat=now,
        ttl=ttl,
        docker=docker,
        fingerprinted=known.fingerprinted if docker is known.docker else now,
        can_disconnect=False,
        last_missed=0.0,
        first_missed_index=0,
    )
    return {**nodes, setup.id: node}


def _with_event(node: Node, event: Event) -> Node:
    return replace(node, events=(*node.events, event)[-MAX_EVENTS:])


def is_ready(nodes: Nodes, setup: Setup, docker: Health = Health.HEALTHY) -> bool:
    """Return whether the client is ready and registered as it is now, so a heartbeat needs no log entry."""
    known = nodes.get(setup.id)
    return known is not None and known.status == READY and known.setup == setup and known.docker is docker


def expired(nodes: Nodes, now: float, leader_since: float, timing: Timing) -> tuple[str, ...]:
    """Return the IDs of the nodes that are not down, and whose heartbeat TTL and grace period are over.

    A node without a heartbeat since ``leader_since`` has the failover TTL, counted from then, and no grace. The TTL
    of a disconnected node begins again with each missed heartbeat.
    """

    def deadline(node: Node) -> float:
        began = max(node.last_heartbeat, node.last_missed)
        if began >= leader_since:
            return began + node.ttl + timing.heartbeat_grace
        return leader_since + timing.failover_heartbeat_ttl

    return tuple(name for name, node in nodes.items() if node.status != DOWN and now > deadline(node))


def mark_silent(nodes: Nodes, names: tuple[str, ...], index: int, now: float, timing: Timing) -> Nodes:
    """Return the nodes with the status of ``names`` set to disconnected or down by the log entry ``index``."""

    def marked(node: Node) -> Node:
        is_expected_back = node.can_disconnect and now < node.last_heartbeat + timing.lost_after
        return replace(
            _with_event(node, Event("Node heartbeat missed", now, index)),
            status=DISCONNECTED if is_expected_back else DOWN,
            modify_index=index,
            last_missed=now,
            first_missed_index=node.first_missed_index or index,
        )

    return {**nodes, **{name: marked(nodes[name]) for name in names}}


def allow_disconnect(nodes: Nodes, name: str) -> Nodes:
    """Return the nodes with allocations on ``name`` that may outlast its heartbeats."""
    return {**nodes, name: replace(nodes[name], can_disconnect=True)}


def down_by(nodes: Nodes, time: float) -> frozenset[str]:
    """Return the IDs of the nodes that are down, and already were at ``time``."""
    return frozenset(name for name, node in nodes.items() if node.status == DOWN and node.last_missed <= time)


def set_allocations(nodes: Nodes, name: str, count: int, index: int) -> Nodes:
    """Return the nodes with the allocation count of ``name`` set by the log entry ``index``."""
    return {**nodes, name: replace(nodes[name], allocations=count, allocation_index=index)}


def set_eligibility(nodes: Nodes, name: str, eligible: bool, index: int) -> Nodes:
    """Return the nodes with the eligibility of ``name`` set by the log entry ``index``.

    Making a node eligible cancels its drain. ``last_drain`` is kept for ever, whatever the eligibility is.
    """
    node = nodes[name]
    drain = node.last_drain
    if drain and node.is_draining and eligible:
        drain = replace(drain, status="canceled")
    return {**nodes, name: replace(node, eligible=eligible, last_drain=drain, modify_index=index)}


def start_drain(nodes: Nodes, name: str, index: int, now: float) -> Nodes:
    """Return the nodes with a drain of ``name`` started by the log entry ``index``: the node is not eligible."""
    return {**nodes, name: replace(nodes[name], eligible=False, last_drain=Drain(now, now), modify_index=index)}


def finish_drain(nodes: Nodes, name: str, index: int, now: float) -> Nodes:
    """Return the nodes with the drain of ``name`` completed by the log entry ``index``: the node stays ineligible."""
    drain = Drain(last.started if (last := nodes[name].last_drain) else now, now, "complete")
    return {**nodes, name: replace(nodes[name], allocations=0, last_drain=drain, modify_index=index)}
