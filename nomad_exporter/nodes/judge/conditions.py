"""The conditions of a node, and what the facts about one node say about its condition."""

from __future__ import annotations

from enum import StrEnum

from nomad_exporter.nodes.read.node import DOWN, Drain, Node


class NodeCondition(StrEnum):
    """What a node means for the capacity of its region."""

    READY = "ready"
    """The node sends heartbeats, and Nomad may place allocations on it."""
    INITIALIZING = "initializing"
    """The node has registered, and is not ready yet."""
    DRAINING = "draining"
    """Nomad is moving the allocations off the node."""
    INELIGIBLE = "ineligible"
    """The node sends heartbeats, but gets no new allocations."""
    DISCONNECTED = "disconnected"
    """The node has missed its heartbeats, and Nomad waits for it to return because a job has asked for that."""
    LOST = "lost"
    """The node is down. It was not drained, and no other node has taken its place."""
    DRAINED = "drained"
    """The node was drained, and has stopped since."""
    REPLACED = "replaced"
    """The node is down or disconnected, and another node has taken its place."""
    VANISHED = "vanished"
    """The node is ephemeral, and is down or disconnected without a drain. Whether it was replaced does not matter."""
    UNKNOWN = "unknown"
    """The servers have not reported a known status."""


MAINTENANCE = frozenset({NodeCondition.INELIGIBLE, NodeCondition.DRAINING})
"""The conditions of a node that sends heartbeats, but gets no new allocations."""

RUNNING = MAINTENANCE | {NodeCondition.READY}
"""The conditions of a node that sends heartbeats."""

MISSING = frozenset({NodeCondition.LOST, NodeCondition.DISCONNECTED})
"""The conditions of a node that should work and sends no heartbeats."""

GONE = MISSING | {NodeCondition.DRAINED, NodeCondition.REPLACED, NodeCondition.VANISHED}
"""The conditions of a node that sends no heartbeats. What it last reported about itself is out of date."""


def own_condition(node: Node, outdated_drain: Drain | None) -> NodeCondition:
    """Return the condition of a node, as if it were not ephemeral, and no other node had replaced it.

    ``outdated_drain`` is a drain after which the node was eligible again, so that it may have new allocations.
    """
    is_drained = node.is_drained and (outdated_drain is None or node.last_drain != outdated_drain)
    if node.status == DOWN:
        return NodeCondition.DRAINED if is_drained else NodeCondition.LOST
    if node.status == "disconnected":
        return NodeCondition.DRAINED if is_drained else NodeCondition.DISCONNECTED
    if node.status == "initializing":
        return NodeCondition.INITIALIZING
    if node.status != "ready" or node.eligible is None:
        return NodeCondition.UNKNOWN
    if node.draining:
        return NodeCondition.DRAINING
    return NodeCondition.READY if node.eligible else NodeCondition.INELIGIBLE
