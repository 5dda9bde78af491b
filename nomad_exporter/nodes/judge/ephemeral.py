"""The node pools and node classes whose machines are expected to vanish, such as spot machines."""

from __future__ import annotations

from dataclasses import dataclass

from nomad_exporter.nodes.read.node import Node


@dataclass(frozen=True, slots=True, kw_only=True)
class EphemeralNodes:
    """The whole names that ``--verdict.ephemeral-pools`` and ``--verdict.ephemeral-classes`` give."""

    pools: frozenset[str] = frozenset()
    classes: frozenset[str] = frozenset()

    def includes(self, node: Node) -> bool:
        """Return whether a node is in one of the pools, or has one of the classes."""
        return node.pool in self.pools or node.node_class in self.classes


NO_EPHEMERAL_NODES = EphemeralNodes()
