"""The list of a region's nodes as a value, with a unique name for each node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.read.history import HistorySearch, successors_with_same_name
from nomad_exporter.nodes.read.node import NODE_STATUSES, Node
from nomad_exporter.nomad.agent import RegionKey


@dataclass(frozen=True, slots=True)
class NodeNames:
    """The names that discovery has given out in a region, so that a node and its agent share the label ``agent``."""

    by_id: Mapping[str, str] = field(default_factory=dict)
    """The name of each node that discovery knows, by node ID."""
    reserved: frozenset[str] = frozenset()
    """The names of the servers, which no other node may have."""
    suffix: str = ""
    """The end of the name of every node that is not in ``by_id``. It names the region if the cluster has several."""


OWN_NAMES = NodeNames()
"""The names without discovery. Each node has its own name, unless an older node has the same name."""


@dataclass(frozen=True, eq=False)
class Nodes:
    """The answer to ``GET /v1/nodes``. It equals only itself, because comparing thousands of nodes is slow."""

    listed: tuple[Node, ...]
    """The nodes as Nomad lists them, each ID once. While no node changes, this stays the same object."""
    index: int | None = None
    """The Raft index of the list, or None if it was not reported. Every update of an allocation moves it, too."""
    next_token: str = ""
    """Where the next page begins. Empty on the last page."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)
    has_leader: bool = True
    """Whether the server that answered knew a leader."""
    names: NodeNames = OWN_NAMES
    history: HistorySearch = field(default_factory=HistorySearch)
    """What happened to the nodes before the exporter first listed them."""
    restored_at: Instant | None = None
    """When a list last showed that a snapshot had been restored."""

    @cached_property
    def by_id(self) -> Mapping[str, Node]:
        """The listed nodes by their IDs."""
        return {node.id: node for node in self.listed}

    @cached_property
    def successors(self) -> Mapping[str, str]:
        """For each dead node whose name has passed to a new node, the ID of that node, by the dead node's ID."""
        return successors_with_same_name(self.listed)

    @cached_property
    def current(self) -> tuple[Node, ...]:
        """The nodes whose name has not passed to a new node, sorted by name. No two of them have the same name."""
        nodes = _name_uniquely((node for node in self.listed if node.id not in self.successors), self.names)
        return tuple(sorted(nodes, key=lambda node: node.name))

    @cached_property
    def counts(self) -> Mapping[tuple[str, bool], int]:
        """The number of current nodes by status and eligibility, zeros included."""
        tally = Counter((node.status, node.eligible) for node in self.current)
        return {(status, eligible): tally[status, eligible] for status in NODE_STATUSES for eligible in (True, False)}

    @cached_property
    def eligible(self) -> Mapping[str, int]:
        """The IDs of the nodes on which Nomad may place allocations, each with the Raft index of its last change."""
        return {node.id: node.modify_index for node in self.listed if node.status == "ready" and node.eligible}


def with_names(names_by_region: Mapping[RegionKey, NodeNames], region: RegionKey, nodes: Nodes) -> Nodes:
    """Return the ``nodes`` of a region with the names from discovery. Return the same object if it has these names."""
    names = names_by_region.get(region, OWN_NAMES)
    if names is nodes.names or names == nodes.names:
        return nodes
    return replace(nodes, names=names)


def _name_uniquely(nodes: Iterable[Node], names: NodeNames) -> Iterable[Node]:
    """Yield each node with its name from ``names``, or else with a name that is still free.

    The oldest node chooses first. If a node's own name is taken, a part of its ID or the whole ID is appended.
    """
    taken = {*names.reserved, *names.by_id.values()}
    for node in sorted(nodes, key=lambda node: (node.create_index, node.id)):
        name = names.by_id.get(node.id)
        if name is None:
            choices = (choice + names.suffix for choice in possible_names(node.name, node.id))
            name = next((choice for choice in choices if choice not in taken), None)
        if not name:
            # Even the name with the whole ID is taken. That happens only if another node registers it on purpose.
            continue
        taken.add(name)
        if name == node.name:
            yield node
        else:
            yield replace(node, name=name, own_name=node.name)


def possible_names(name: str, node_id: str) -> tuple[str, ...]:
    """Return the labels ``agent`` that a node can have, in the order of preference."""
    return name, f"{name}-{node_id[:8]}", f"{name}-{node_id}"
