"""Judges the nodes of a region after each read, given the previous judgement."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace

from nomad_exporter.nodes.judge.conditions import GONE, MISSING, NodeCondition, own_condition
from nomad_exporter.nodes.judge.ephemeral import NO_EPHEMERAL_NODES, EphemeralNodes
from nomad_exporter.nodes.judge.replacement import find_successors
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes, follow_drivers
from nomad_exporter.nodes.read.history import NodeHistory
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nodes.read.source import NODES_LIMIT

AUTOSCALED_SECONDS = 24 * 3600.0
"""For how long a replaced node shows that its group is autoscaled. By default, Nomad lists the node for that long."""


def judge_nodes(
    nodes: Nodes, previous: JudgedNodes | None, now: float, ephemeral: EphemeralNodes = NO_EPHEMERAL_NODES
) -> JudgedNodes:
    """Return the condition of each node at the Unix time ``now``. Return ``previous`` itself if nothing has changed."""
    has_new_history = nodes.history.has_result and not (previous and previous.answer.history.has_result)
    if previous and _has_same_inputs(previous, nodes, ephemeral) and not has_new_history and now < previous.valid_until:
        return previous

    removed = _removed_lost_nodes(nodes, previous, now) if previous else ()
    removed_ids = {node.id for node in removed}
    with_removed = replace(nodes, listed=nodes.listed + removed) if removed else nodes

    known = {judged.node.id: judged for judged in previous.nodes} if previous else {}
    judged_alone = []
    for node in with_removed.current:
        if node.id in known:
            judged_alone.append(_judge_known_node(node, known[node.id], now, is_removed=node.id in removed_ids))
        else:
            judged_alone.append(_judge_new_node(node, now, is_first_list=previous is None))

    earlier_pairs = previous.successors if previous else {}
    if has_new_history:
        judged_alone = [_backdate(judged, nodes.history.found.get(judged.node.id)) for judged in judged_alone]
        earlier_pairs = {}  # These pairs were chosen without the times.

    successors = find_successors(with_removed, judged_alone, earlier_pairs, now)
    return JudgedNodes(
        with_removed,
        tuple(_excuse_if_missing(judged, successors, ephemeral) for judged in judged_alone),
        successors,
        listed=nodes.listed,
        autoscaled_until=_remember_autoscaled_groups(nodes, previous, now) if previous else {},
        ephemeral=ephemeral,
    )


def shift_nodes(known: JudgedNodes, seconds: float) -> JudgedNodes:
    """Return the nodes with their times on a clock that has been set forward by so many ``seconds``."""
    return replace(
        known,
        nodes=tuple(_shift(judged, seconds) for judged in known.nodes),
        autoscaled_until={group: end + seconds for group, end in known.autoscaled_until.items()},
    )


def _shift(judged: JudgedNode, seconds: float) -> JudgedNode:
    lost = tuple(driver._replace(since=driver.since + seconds) for driver in judged.lost_drivers)
    return replace(judged, since=judged.since + seconds, first_seen=judged.first_seen + seconds, lost_drivers=lost)


def _has_same_inputs(previous: JudgedNodes, nodes: Nodes, ephemeral: EphemeralNodes) -> bool:
    return previous.listed is nodes.listed and previous.answer.names == nodes.names and previous.ephemeral == ephemeral


def _judge_new_node(node: Node, now: float, *, is_first_list: bool) -> JudgedNode:
    return JudgedNode(
        node,
        own_condition(node, outdated_drain=None),
        since=now,
        is_since_exact=not is_first_list,
        first_seen=now,
        is_first_seen_exact=not is_first_list,
        loss_index=node.modify_index,
        outdated_drain=node.last_drain if node.eligible else None,
    )


def _judge_known_node(node: Node, before: JudgedNode, now: float, *, is_removed: bool) -> JudgedNode:
    """Return a node with its own condition, which is never ``REPLACED`` or ``VANISHED``."""
    is_forgetting = any(now >= driver.forgotten_at for driver in before.lost_drivers)
    is_unchanged = node == before.node and is_removed == before.is_removed
    was_excused = before.condition in (NodeCondition.REPLACED, NodeCondition.VANISHED)
    if is_unchanged and not was_excused and not is_forgetting:
        return before
    outdated_drain = node.last_drain if node.eligible else before.outdated_drain
    condition = own_condition(node, outdated_drain)
    loss_index = before.loss_index if before.condition in GONE else node.modify_index
    judged = replace(
        before,
        node=node,
        condition=condition,
        loss_index=loss_index,
        outdated_drain=outdated_drain,
        lost_drivers=follow_drivers(node, before.node, before.lost_drivers, now),
        is_removed=is_removed,
    )
    if condition is own_condition(before.node, before.outdated_drain):
        return judged
    return replace(judged, since=now, is_since_exact=True)


def _excuse_if_missing(judged: JudgedNode, replaced_ids: Container[str], ephemeral: EphemeralNodes) -> JudgedNode:
    """Return a lost or disconnected node as vanished or replaced, if that applies. Return any other node unchanged."""
    if judged.condition not in MISSING:
        return judged
    if ephemeral.includes(judged.node):
        return replace(judged, condition=NodeCondition.VANISHED)
    if judged.node.id in replaced_ids:
        return replace(judged, condition=NodeCondition.REPLACED)
    return judged


def _backdate(judged: JudgedNode, history: NodeHistory | None) -> JudgedNode:
    """Return a node with the times of its ``history`` in place of the time of the exporter's first list.

    A time after that list is ignored, because it comes from a server whose clock is wrong.
    """
    if history is None:
        return judged
    if not judged.is_first_seen_exact and history.oldest_event <= judged.first_seen:
        judged = replace(judged, first_seen=history.oldest_event, is_first_seen_exact=history.is_complete)
    was_gone_at_start = judged.condition in GONE and not judged.is_since_exact
    if not was_gone_at_start:
        return judged
    if 0 < history.loss_index <= judged.loss_index:
        judged = replace(judged, loss_index=history.loss_index)
    if history.loss_time is not None and history.loss_time <= judged.since:
        judged = replace(judged, since=history.loss_time, is_since_exact=True)
    return judged


def _removed_lost_nodes(nodes: Nodes, previous: JudgedNodes, now: float) -> tuple[Node, ...]:
    """Return the recently lost nodes that are no longer among the ``nodes``, as Nomad has last listed them.

    That includes ephemeral nodes. Their clients may still be polled, and only the node shows that this is no fault.

    Garbage collection removes only nodes that are down. If any other node leaves the list, somebody has purged it.
    """
    lost = previous.with_condition(NodeCondition.LOST, NodeCondition.VANISHED)
    recent_ids = [each.node.id for each in lost if each.node.status == DOWN and now < each.kept_until]
    removed = [previous.answer.by_id[node_id] for node_id in recent_ids if node_id not in nodes.by_id]
    room = NODES_LIMIT - len(nodes.listed)
    return tuple(removed[:room])


def _remember_autoscaled_groups(nodes: Nodes, previous: JudgedNodes, now: float) -> dict[tuple[str, str, str], float]:
    """Return until when each group counts as autoscaled because of replaced nodes that Nomad has removed."""
    ends = dict(previous.autoscaled_until)
    for node_id in previous.successors:
        replaced = previous.by_id.get(node_id)
        if replaced and node_id not in nodes.by_id:
            group = replaced.node.group
            ends[group] = max(ends.get(group, now), replaced.since + AUTOSCALED_SECONDS)
    return {group: end for group, end in ends.items() if now < end}
