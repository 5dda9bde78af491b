"""Succession: which node came after a node that went down, judging by the list of nodes alone.

The list has no times, but its Raft indexes give the order of events. The ``modify_index`` of a dead node is when it
went down, unless somebody has changed the node since.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Mapping

from nomad_exporter.nodes.read.node import DOWN, Node


def pair_with_later_nodes(loss_indexes: Mapping[str, int], candidates: Iterable[Node]) -> dict[str, str]:
    """Return the IDs of candidates that registered after a node went down, by the IDs of the dead nodes.

    ``loss_indexes`` has the Raft index at which each dead node went down, by the node's ID. Each candidate succeeds
    at most one node. It takes the newest loss, so that an old loss does not pass for replaced in a fleet whose other
    machines come and go.
    """
    later_losses = deque(sorted(loss_indexes, key=lambda node_id: loss_indexes[node_id]))
    earlier_losses: list[str] = []
    successors = {}
    for candidate in sorted(candidates, key=lambda node: node.create_index):
        while later_losses and loss_indexes[later_losses[0]] < candidate.create_index:
            earlier_losses.append(later_losses.popleft())
        if earlier_losses:
            successors[earlier_losses.pop()] = candidate.id
    return successors


def successors_with_same_name(nodes: Collection[Node]) -> dict[str, str]:
    """Return the successors of the dead nodes whose name a living node has, as IDs by the dead nodes' IDs.

    A successor either has the same address, or registered after the dead node went down.
    """
    living = {(node.name, node.address): node for node in nodes if node.status != DOWN}
    living_names = {name for name, _ in living}
    reused_names = {node.name for node in nodes if node.status == DOWN} & living_names

    successors = {}
    for node in nodes:
        if node.status == DOWN and (node.name, node.address) in living:
            successors[node.id] = living[node.name, node.address].id

    # Many machines may share a name, so one new machine does not stand for all that have died.
    already_paired = {*successors, *successors.values()}
    unpaired_by_name = defaultdict(list)
    for node in nodes:
        if node.name in reused_names and node.id not in already_paired:
            unpaired_by_name[node.name].append(node)
    for unpaired in unpaired_by_name.values():
        loss_indexes = {node.id: node.modify_index for node in unpaired if node.status == DOWN}
        successors.update(pair_with_later_nodes(loss_indexes, unpaired))
    return successors
