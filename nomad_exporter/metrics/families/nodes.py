"""Families about the nodes of a region, as its servers know them.

Their label ``agent`` is the name of the node's discovered agent, or else the name of the node.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from nomad_exporter.metrics.family import Family, Samples, info, one, states
from nomad_exporter.nomad.sources.nodes import NODE_STATUSES, Node


@dataclass(frozen=True, slots=True)
class NodeInRegion:
    """A node, and the name of its region."""

    region: str
    node: Node


def _of_node(
    name: str, help: str, field: str, value: Callable[[Node], Samples], labels: tuple[str, ...] = ()
) -> Family[NodeInRegion]:
    """Return a family whose samples have the label of the region before those in ``labels``."""

    def samples(subject: NodeInRegion) -> Samples:
        return [((subject.region, *values), number) for values, number in value(subject.node)]

    return Family(f"nomad_node_{name}", help, f"nodes: {field}", samples, ("nomad_region", *labels))


def info_labels(node: Node) -> tuple[str, ...]:
    """Return the values of the labels of ``nomad_node_info`` after that of the region."""
    return node.id, node.address, node.datacenter, node.pool, node.node_class, node.version


NODES: tuple[Family[NodeInRegion], ...] = (
    _of_node(
        "status",
        "Status of the node: 1 for the current status, 0 for the others.",
        "Status",
        lambda node: states(node.status or None, NODE_STATUSES),
        ("status",),
    ),
    _of_node(
        "eligible",
        "Whether Nomad may place allocations on the node.",
        "SchedulingEligibility",
        lambda node: one(None if node.eligible is None else int(node.eligible)),
    ),
    _of_node(
        "draining",
        "Whether the node is being drained; 0 again when the drain is complete.",
        "Drain",
        lambda node: one(None if node.draining is None else int(node.draining)),
    ),
    _of_node(
        "info",
        "Metadata of the node; address is the host of its HTTP API.",
        "ID, Address, Datacenter, NodePool, NodeClass, Version",
        lambda node: info(*info_labels(node)),
        ("node_id", "address", "datacenter", "node_pool", "node_class", "version"),
    ),
    _of_node(
        "name_info",
        "Own name of the node, in member; absent if the label agent is that name.",
        "Name",
        lambda node: info(node.own_name),
        ("member",),
    ),
)
