"""Replacement: which new node has taken the place of a node that has gone.

Nomad does not know that one machine replaces another, so the exporter counts. A new node replaces at most one node of
the same datacenter, node pool and class. A fleet that refills then has no lost nodes, and a fleet that shrinks has as
many as it lacks. A new node can also replace a drained node. Otherwise the new machine of a planned exchange would
count as the replacement of an unrelated lost node.

Dead nodes are first paired with the nodes that registered shortly before or after the loss, the oldest loss first. That
needs the times of these events. The remaining dead nodes are paired with nodes that registered at any time after the
loss, the newest loss first. That needs only the order of the events, which the Raft indexes in the list give.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from nomad_exporter.nodes.judge.conditions import GONE, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nodes.read.history import pair_with_later_nodes
from nomad_exporter.nodes.read.model import Nodes

EXCHANGE_SECONDS = 600.0
"""How far apart a loss and a registration may be, in either order, to count as the exchange of one machine."""

LAUNCH_SECONDS = 180.0
"""How much younger than a dead node its replacement must be, if the replacement registered before the loss.

Without this limit, machines that were started together would pass for each other's replacements.
"""


def find_successors(
    answer: Nodes, nodes: Sequence[JudgedNode], previous: Mapping[str, str], now: float
) -> dict[str, str]:
    """Return the ID of each successor, by the ID of the node whose place it has taken.

    ``nodes`` are the current nodes of ``answer`` with their own conditions, and ``previous`` is the previous result.
    """
    by_id = {judged.node.id: judged for judged in nodes}
    successors = _lasting_pairs(previous, by_id, now)

    # A node that has the name of a dead node is that node's successor, whatever was assumed before.
    named_successors = set(answer.successors.values())
    successors = {old: new for old, new in successors.items() if new not in named_successors}
    successors.update(answer.successors)

    used = set(successors.values())
    for group in _groups(nodes):
        for pair_up in (_pair_exchanges, _pair_late_replacements):
            gone = [judged for judged in group if judged.condition in GONE and judged.node.id not in successors]
            if not gone:
                break
            candidates = [judged for judged in group if judged.node.id not in used and _can_replace(judged)]
            pairs = pair_up(gone, candidates)
            successors.update(pairs)
            used.update(pairs.values())
    return successors


def _lasting_pairs(previous: Mapping[str, str], by_id: Mapping[str, JudgedNode], now: float) -> dict[str, str]:
    """Return the previous pairs that still hold.

    A pair is kept after Nomad has removed the dead node, so that its successor cannot replace a second node. It is also
    kept after Nomad has removed the successor, so that the dead node does not count as lost again.
    """
    lasting = {}
    for old_id, new_id in previous.items():
        old = by_id.get(old_id)
        new = by_id.get(new_id)
        if old is None and new is None:
            continue
        has_returned = old is not None and old.condition not in GONE
        is_provisional = old is not None and new is not None and _is_provisional(old, new, now)
        if not has_returned and not is_provisional:
            lasting[old_id] = new_id
    return lasting


def _is_provisional(old: JudgedNode, new: JudgedNode, now: float) -> bool:
    """Return whether a pair must be decided again, because ``new`` may be meant for a node that is about to go down.

    That is so for ``EXCHANGE_SECONDS`` after ``new`` has registered, if ``old`` went down long ago or was drained.
    Otherwise, in a fleet that starts its replacements early, each new node would replace the previous loss, and the
    newest dead node would always count as lost.
    """
    has_just_joined = new.is_first_seen_exact and now - new.first_seen <= EXCHANGE_SECONDS
    is_exchange = old.is_since_exact and new.first_seen - old.since <= EXCHANGE_SECONDS
    return has_just_joined and (old.condition is NodeCondition.DRAINED or not is_exchange)


def _groups(nodes: Iterable[JudgedNode]) -> Iterable[list[JudgedNode]]:
    """Return the groups of nodes that can replace each other."""
    groups = defaultdict(list)
    for judged in nodes:
        groups[judged.node.group].append(judged)
    return groups.values()


def _can_replace(judged: JudgedNode) -> bool:
    """Return whether a node brings capacity, or has brought it before it was drained or went down itself."""
    if judged.condition is NodeCondition.INELIGIBLE:
        return judged.node.is_drained
    return judged.condition not in (NodeCondition.INITIALIZING, NodeCondition.UNKNOWN)


def _pair_exchanges(gone: Sequence[JudgedNode], candidates: Sequence[JudgedNode]) -> dict[str, str]:
    """Pair nodes with candidates that registered shortly before or after their loss.

    The oldest loss takes the oldest arrival, so that the newer arrivals are left for the losses that follow.
    """
    arrivals = _seen_arrivals(candidates)
    successors = {}
    for loss in _seen_losses(gone):
        position = _first_possible_successor(loss, arrivals)
        while position < len(arrivals) and not _has_outlasted(arrivals[position], loss):
            del arrivals[position]
        if position < len(arrivals) and arrivals[position].first_seen - loss.since <= EXCHANGE_SECONDS:
            successors[loss.node.id] = arrivals.pop(position).node.id
    return successors


def _first_possible_successor(loss: JudgedNode, arrivals: Sequence[JudgedNode]) -> int:
    """Return the position of the first of the ``arrivals`` that is new enough to replace a node."""
    earliest = max(loss.since - EXCHANGE_SECONDS, loss.first_seen + LAUNCH_SECONDS)
    first_before_loss = bisect_left(arrivals, earliest, key=lambda judged: judged.first_seen)
    first_after_loss = bisect_right(arrivals, loss.loss_index, key=lambda judged: judged.node.create_index)
    return min(first_before_loss, first_after_loss)


def _has_outlasted(arrival: JudgedNode, loss: JudgedNode) -> bool:
    """Return whether a new node is ready, or has stopped being ready only after a loss."""
    if arrival.condition is NodeCondition.READY:
        return True
    end_index = arrival.loss_index if arrival.condition in GONE else arrival.node.modify_index
    return end_index > loss.loss_index


def _pair_late_replacements(gone: Sequence[JudgedNode], candidates: Sequence[JudgedNode]) -> dict[str, str]:
    """Pair nodes with candidates that registered at any time after their loss. This needs no memory."""
    loss_indexes = {judged.node.id: judged.loss_index for judged in gone}
    return pair_with_later_nodes(loss_indexes, (judged.node for judged in candidates))


def _seen_losses(gone: Iterable[JudgedNode]) -> list[JudgedNode]:
    """Return the nodes whose time of loss is known: the undrained ones first, and then the oldest loss first."""
    seen = [judged for judged in gone if judged.is_since_exact]
    return sorted(seen, key=lambda judged: (judged.condition is NodeCondition.DRAINED, judged.since, judged.loss_index))


def _seen_arrivals(candidates: Iterable[JudgedNode]) -> list[JudgedNode]:
    """Return the nodes whose time of registration is known, the first arrival first."""
    seen = [judged for judged in candidates if judged.is_first_seen_exact]
    return sorted(seen, key=lambda judged: (judged.first_seen, judged.node.create_index))
