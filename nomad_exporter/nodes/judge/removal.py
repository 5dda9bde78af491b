"""What the exporter remembers of the dead nodes that Nomad removes early, as ``nomad system gc`` does.

Garbage collection removes only nodes that are down. If any other node leaves the list, somebody has purged it.
"""

from __future__ import annotations

from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nodes.read.source import NODES_LIMIT

AUTOSCALED_SECONDS = 24 * 3600.0
"""For how long a replaced node shows that its group is autoscaled. By default, Nomad lists the node for that long."""


def removed_lost_nodes(nodes: Nodes, previous: JudgedNodes, now: float) -> tuple[Node, ...]:
    """Return the recently lost nodes that are no longer among the ``nodes``, as Nomad has last listed them.

    That includes ephemeral nodes. Their clients may still be polled, and only the node shows that this is no fault.
    """
    lost = previous.with_condition(NodeCondition.LOST, NodeCondition.VANISHED)
    recent_ids = [each.node.id for each in lost if each.node.status == DOWN and now < each.kept_until]
    removed = [previous.answer.by_id[node_id] for node_id in recent_ids if node_id not in nodes.by_id]
    room = NODES_LIMIT - len(nodes.listed)
    return tuple(removed[:room])


def remember_autoscaled_groups(nodes: Nodes, previous: JudgedNodes, now: float) -> dict[tuple[str, str, str], float]:
    """Return until when each group counts as autoscaled because of replaced nodes that Nomad has removed."""
    ends = dict(previous.autoscaled_until)
    for node_id in previous.successors:
        replaced = previous.by_id.get(node_id)
        if replaced and node_id not in nodes.by_id:
            group = replaced.node.group
            ends[group] = max(ends.get(group, now), replaced.since + AUTOSCALED_SECONDS)
    return {group: end for group, end in ends.items() if now < end}
