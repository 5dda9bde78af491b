"""Families about the nodes of a region, as its servers know them.

Their label ``agent`` is the name of the node's discovered agent, or else the name of the node.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.node import NODE_STATUSES, Node
from nomad_exporter.nodes.read.source import NODES_LIMIT
from nomad_exporter.output.metrics.family import Family, Samples, info, one, states, with_leading_labels
from nomad_exporter.output.metrics.lines import name_labels
from nomad_exporter.regions.metrics import InRegion, RegionListMetrics, region_family

NODES_PER_HOUR = 2 * NODES_LIMIT
"""How many different nodes a region may have in an hour. A node with new labels, as after an upgrade, counts again."""


def _count_nodes(nodes: JudgedNodes) -> Samples:
    return [((status, str(eligible).lower()), number) for (status, eligible), number in nodes.answer.counts.items()]


_COUNTS = region_family(
    "nomad_cluster_nodes",
    "Nodes by status and eligibility, without dead nodes whose name a new node has taken.",
    _count_nodes,
    ("status", "eligible"),
)


def _of_node(
    name: str,
    help: str,
    field: str,
    value: Callable[[JudgedNode], Samples],
    labels: tuple[str, ...] = (),
    *,
    is_essential: bool = False,
) -> Family[InRegion[JudgedNode]]:
    """Return a family whose samples have the label of the region before the ``labels``."""

    def samples(node: InRegion[JudgedNode]) -> Samples:
        return with_leading_labels((node.region.name,), value(node.value))

    return Family(
        f"nomad_node_{name}", help, f"nodes: {field}", samples, ("nomad_region", *labels), is_essential=is_essential
    )


def _flag(value: bool | None) -> Samples:
    """Return 1 for True, 0 for False, and no sample if the servers did not report the value."""
    if value is None:
        return ()
    return one(int(value))


def _info_labels(node: Node) -> tuple[str, ...]:
    """Return the values of the labels of ``nomad_node_info`` that follow the region."""
    return node.id, node.address, node.datacenter, node.pool, node.node_class, node.version


def _driver_health(judged: JudgedNode) -> Samples:
    return [((driver.name,), int(driver.is_healthy)) for driver in judged.drivers]


def _failing_drivers(judged: JudgedNode) -> Samples:
    return [((driver.name,), 1) for driver in judged.unhealthy_drivers]


def _identity(judged: JudgedNode) -> tuple[str, ...]:
    """Return all label values of a node that Nomad's users can choose."""
    node = judged.node
    return node.name, node.own_name, *_info_labels(node), *(driver.name for driver in node.drivers)


_OF_EACH_NODE: tuple[Family[InRegion[JudgedNode]], ...] = (
    _of_node(
        "status",
        "Status of the node: 1 for the current status, 0 for the others.",
        "Status",
        lambda judged: states(judged.node.status or None, NODE_STATUSES),
        ("status",),
    ),
    _of_node(
        "condition",
        "Current condition of the node, such as ready, ineligible, lost, drained or replaced.",
        "Status, SchedulingEligibility, Drain, LastDrain",
        lambda judged: info(judged.condition, judged.node.pool, judged.node.node_class),
        ("condition", "node_pool", "node_class"),
        is_essential=True,
    ),
    _of_node(
        "eligible",
        "Whether Nomad may place allocations on the node.",
        "SchedulingEligibility",
        lambda judged: _flag(judged.node.eligible),
    ),
    _of_node(
        "draining",
        "Whether the node is being drained; 0 again when the drain is complete.",
        "Drain",
        lambda judged: _flag(judged.node.draining),
    ),
    _of_node(
        "driver_healthy",
        "Whether a task driver is healthy; 0 if it has gone, absent if the node has no heartbeats.",
        "Drivers",
        _driver_health,
        ("driver",),
    ),
    _of_node(
        "driver_failing",
        "Present only while a task driver is unhealthy or has gone; always 1.",
        "Drivers",
        _failing_drivers,
        ("driver",),
        is_essential=True,
    ),
    _of_node(
        "info",
        "Metadata of the node; address is the host of its HTTP API.",
        "ID, Address, Datacenter, NodePool, NodeClass, Version",
        lambda judged: info(*_info_labels(judged.node)),
        ("node_id", "address", "datacenter", "node_pool", "node_class", "version"),
    ),
    _of_node(
        "name_info",
        "Nomad's name for the node, in the label member; absent if it equals the label agent.",
        "Name",
        lambda judged: info(judged.node.own_name),
        ("member",),
        is_essential=True,
    ),
)

NODE_METRICS: RegionListMetrics[JudgedNodes, JudgedNode] = RegionListMetrics(
    region_families=(_COUNTS,),
    item_families=_OF_EACH_NODE,
    items=lambda judged: judged.nodes,
    item_labels=lambda region, judged: name_labels(judged.node.name, region.cluster),
    item_identity=_identity,
    items_per_hour=NODES_PER_HOUR,
)

MINIMAL_NODE_METRICS = replace(
    NODE_METRICS, item_families=tuple(family for family in _OF_EACH_NODE if family.is_essential)
)
"""The metrics of nodes with ``--web.minimal-client-metrics``."""
