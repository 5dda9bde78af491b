"""Judges the nodes of a region after each read, given the previous judgement."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace

from nomad_exporter.cluster.nodes.judge.backdating import backdate
from nomad_exporter.cluster.nodes.judge.conditions import GONE, MISSING, NodeCondition, own_condition
from nomad_exporter.cluster.nodes.judge.drivers import follow_drivers
from nomad_exporter.cluster.nodes.judge.replacement import find_successors
from nomad_exporter.cluster.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.cluster.nodes.read.model import Nodes
from nomad_exporter.cluster.nodes.read.node import Node


def judge_nodes(nodes: Nodes, previous: JudgedNodes | None, now: float) -> JudgedNodes:
    """Return the condition of each node at the Unix time ``now``. Return ``previous`` itself if no node has changed."""
    has_new_history = nodes.history.has_result and not (previous and previous.answer.history.has_result)
    if previous and _has_same_nodes(previous.answer, nodes) and not has_new_history and now < previous.valid_until:
        return previous

    known = {judged.node.id: judged for judged in previous.nodes} if previous else {}
    judged_alone = []
    for node in nodes.current:
        if node.id in known:
            judged_alone.append(_judge_known_node(node, known[node.id], now))
        else:
            judged_alone.append(_judge_new_node(node, now, is_first_list=previous is None))

    earlier_pairs = previous.successors if previous else {}
    if has_new_history:
        judged_alone = [backdate(judged, nodes.history.found.get(judged.node.id)) for judged in judged_alone]
        earlier_pairs = {}  # These pairs were chosen without the times.

    successors = find_successors(nodes, judged_alone, earlier_pairs, now)
    return JudgedNodes(nodes, tuple(_mark_if_replaced(judged, successors) for judged in judged_alone), successors)


def shift_nodes(known: JudgedNodes, seconds: float) -> JudgedNodes:
    """Return the nodes with their times on a clock that has been set forward by so many ``seconds``."""
    return replace(known, nodes=tuple(_shift(judged, seconds) for judged in known.nodes))


def _shift(judged: JudgedNode, seconds: float) -> JudgedNode:
    lost = tuple(driver._replace(since=driver.since + seconds) for driver in judged.lost_drivers)
    return replace(judged, since=judged.since + seconds, first_seen=judged.first_seen + seconds, lost_drivers=lost)


def _has_same_nodes(one: Nodes, other: Nodes) -> bool:
    return one.listed is other.listed and one.names == other.names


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


def _judge_known_node(node: Node, before: JudgedNode, now: float) -> JudgedNode:
    """Return a node with its own condition, which is never ``REPLACED``."""
    is_forgetting = any(now >= driver.forgotten_at for driver in before.lost_drivers)
    if node == before.node and before.condition is not NodeCondition.REPLACED and not is_forgetting:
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
    )
    if condition is own_condition(before.node, before.outdated_drain):
        return judged
    return replace(judged, since=now, is_since_exact=True)


def _mark_if_replaced(judged: JudgedNode, replaced_ids: Container[str]) -> JudgedNode:
    if judged.condition in MISSING and judged.node.id in replaced_ids:
        return replace(judged, condition=NodeCondition.REPLACED)
    return judged
