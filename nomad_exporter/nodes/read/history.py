"""The history of nodes: when they registered, and when they stopped sending heartbeats.

The list of nodes has no times. A running exporter sees the changes itself, but it must look up what happened before
its start. It does so once, and only for the nodes that tell whether a dead node was replaced.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from nomad_exporter.nodes.read.node import Node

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
