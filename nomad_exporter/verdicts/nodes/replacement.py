"""Replacement: which new node has taken the place of a node that has gone.

Nomad does not know that one machine replaces another, so the exporter counts. A new node replaces at most one node of
the same datacenter, node pool and class. A fleet that refills then has no lost nodes, and a fleet that shrinks has as
many as it lacks. A drained node takes a successor, too, so that a planned exchange does not hide a loss.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence

from nomad_exporter.regions.nodes.model import Nodes
from nomad_exporter.regions.nodes.succession import pair_with_later_nodes
from nomad_exporter.verdicts.nodes.conditions import GONE, NodeCondition
from nomad_exporter.verdicts.nodes.verdict import JudgedNode

EXCHANGE_SECONDS = 600.0
"""How far apart a loss and a registration may be, in either order, to count as the exchange of one machine."""

ESTABLISHED_SECONDS = 2 * EXCHANGE_SECONDS
"""How long a node must have been seen, so that a node that registered before its loss can replace it.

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
        for pair_up in (_pair_prompt_replacements, _pair_early_replacements, _pair_late_replacements):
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

    A pair outlasts the removal of one of its nodes. Otherwise a successor could replace a second node.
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
    """Return whether a new node fills an old gap, but may still turn out to replace a node that is about to go.

    If such a pair were final, a fleet that starts its replacements early would pass the gap from node to node for ever.
    """
    has_just_joined = new.is_first_seen_exact and now - new.first_seen <= EXCHANGE_SECONDS
    is_exchange = old.is_since_exact and new.first_seen - old.since <= EXCHANGE_SECONDS
    return has_just_joined and not is_exchange


def _groups(nodes: Iterable[JudgedNode]) -> Iterable[list[JudgedNode]]:
    """Return the groups of nodes that can replace each other."""
    groups = defaultdict(list)
    for judged in nodes:
        node = judged.node
        groups[node.datacenter, node.pool, node.node_class].append(judged)
    return groups.values()


def _can_replace(judged: JudgedNode) -> bool:
    """Return whether a node brings capacity, or has brought it before it was drained or went down itself."""
    if judged.condition is NodeCondition.INELIGIBLE:
        return judged.node.is_drained
    return judged.condition not in (NodeCondition.INITIALIZING, NodeCondition.UNKNOWN)


def _pair_prompt_replacements(gone: Sequence[JudgedNode], candidates: Sequence[JudgedNode]) -> dict[str, str]:
    """Pair nodes with candidates that registered soon after their loss.

    The oldest loss comes first, so that no node waits for long in a large fleet that is always replacing some.
    """
    losses = _seen_losses(gone)
    successors = {}
    for arrival in _seen_arrivals(candidates):
        while losses and arrival.first_seen - losses[0].since > EXCHANGE_SECONDS:
            losses.popleft()
        if losses and losses[0].loss_index < arrival.node.create_index:
            successors[losses.popleft().node.id] = arrival.node.id
    return successors


def _pair_early_replacements(gone: Sequence[JudgedNode], candidates: Sequence[JudgedNode]) -> dict[str, str]:
    """Pair established nodes with candidates that registered shortly before their loss, and are ready."""
    arrivals = _seen_arrivals(judged for judged in candidates if judged.condition is NodeCondition.READY)
    successors = {}
    for loss in _seen_losses(gone):
        while arrivals and loss.since - arrivals[0].first_seen > EXCHANGE_SECONDS:
            arrivals.popleft()
        is_established = loss.since - loss.first_seen >= ESTABLISHED_SECONDS
        if is_established and arrivals and arrivals[0].first_seen <= loss.since:
            successors[loss.node.id] = arrivals.popleft().node.id
    return successors


def _pair_late_replacements(gone: Sequence[JudgedNode], candidates: Sequence[JudgedNode]) -> dict[str, str]:
    """Pair nodes with candidates that registered at any time after their loss. This needs no memory."""
    loss_indexes = {judged.node.id: judged.loss_index for judged in gone}
    return pair_with_later_nodes(loss_indexes, (judged.node for judged in candidates))


def _seen_losses(gone: Iterable[JudgedNode]) -> deque[JudgedNode]:
    """Return the nodes that the exporter has seen go, the first loss first."""
    seen = [judged for judged in gone if judged.is_since_exact]
    return deque(sorted(seen, key=lambda judged: (judged.since, judged.loss_index)))


def _seen_arrivals(candidates: Iterable[JudgedNode]) -> deque[JudgedNode]:
    """Return the nodes that the exporter has seen register, the first arrival first."""
    seen = [judged for judged in candidates if judged.is_first_seen_exact]
    return deque(sorted(seen, key=lambda judged: judged.node.create_index))
