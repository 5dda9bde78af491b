"""The history of nodes: when they registered, when they stopped sending heartbeats, and which came after which.

The list of nodes has no times. A running exporter sees the changes itself, but it must look up what happened before
its start. It does so once, and only for the nodes that tell whether a dead node was replaced.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from nomad_exporter.nodes.read.node import DOWN, Node

HISTORIES_LIMIT = 2000
"""Maximum number of nodes of a region whose history is looked up. The nodes that changed last are preferred."""


@dataclass(frozen=True, slots=True)
class NodeHistory:
    """What the events of a node tell. Nomad keeps only the newest ten events. Times are Unix times."""

    oldest_event: float
    is_complete: bool
    """Whether the oldest event is the node's registration."""
    loss_index: int = 0
    """The Raft index at which the node was first marked as down or disconnected, or 0 if that is not known."""
    loss_time: float | None = None
    """When that happened, or None if that is not known."""


@dataclass(frozen=True, slots=True)
class HistorySearch:
    """The progress of looking up the histories of a region's nodes, which can take several reads."""

    pending: tuple[str, ...] = ()
    """The IDs of the nodes that are still to be looked up."""
    found: Mapping[str, NodeHistory] = field(default_factory=dict)
    """The histories by node ID."""
    failures: int = 0
    """How many reads a failed request has interrupted."""

    @property
    def has_result(self) -> bool:
        """Whether the search has ended, and has found something."""
        return bool(self.found) and not self.pending


def plan_search(nodes: Iterable[Node]) -> HistorySearch:
    """Return the search that an exporter begins when it first lists these nodes."""
    wanted = [node for group in _groups(nodes) for node in _losses_and_possible_successors(group)]
    wanted.sort(key=lambda node: node.modify_index if node.is_silent else node.create_index, reverse=True)
    return HistorySearch(pending=tuple(node.id for node in wanted[:HISTORIES_LIMIT]))


def _groups(nodes: Iterable[Node]) -> Iterable[list[Node]]:
    groups = defaultdict(list)
    for node in nodes:
        groups[node.group].append(node)
    return groups.values()


def _losses_and_possible_successors(group: Sequence[Node]) -> list[Node]:
    """Return the nodes whose times matter. No time matters if all nodes that have gone were drained."""
    gone = [node for node in group if node.is_silent]
    if all(node.is_drained for node in gone):
        return []
    first_loss = min(node.modify_index for node in gone)
    living = [node for node in group if not node.is_silent]
    living.sort(key=lambda node: node.create_index)
    joined_before = [node for node in living if node.create_index < first_loss]
    joined_after = [node for node in living if node.create_index >= first_loss]
    # A successor can register before the loss. But each loss has at most one successor, so of those nodes only the
    # newest can matter, one for each loss. A fleet of thousands that has lost one node thus costs two requests.
    early_successors = joined_before[-len(gone) :]
    return gone + early_successors + joined_after


def pair_with_later_nodes(loss_indexes: Mapping[str, int], candidates: Iterable[Node]) -> dict[str, str]:
    """Return the IDs of candidates that registered after a node went down, by the IDs of the dead nodes.

    ``loss_indexes`` has the Raft index at which each dead node went down, by the node's ID. Each candidate succeeds
    at most one node. It takes the newest loss, so that an old loss does not pass for replaced in a fleet whose other
    machines come and go.

    The list has no times, but its Raft indexes give the order of events. The ``modify_index`` of a dead node is when it
    went down, unless somebody has changed the node since.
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
