"""The judged nodes of a region, as values. They also hold all that the next judgement needs to remember."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from functools import cached_property
from typing import NamedTuple

from nomad_exporter.nodes.judge.conditions import GONE, NodeCondition
from nomad_exporter.nodes.judge.ephemeral import NO_EPHEMERAL_NODES, EphemeralNodes
from nomad_exporter.nodes.read.history import pair_with_later_nodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Drain, Driver, Node

KEPT_SECONDS = 3600.0
"""For how long after its loss a node stays lost even if Nomad removes it. A purge looks the same, so this is short."""

_UNDETECTED = "it was healthy before, and Nomad no longer detects it"

LOST_DRIVER_SECONDS = 24 * 3600.0
"""For how long a driver is missed. After that time, somebody is assumed to have removed it on purpose."""


class LostDriver(NamedTuple):
    """A driver that the exporter has seen healthy on a node, and that is unhealthy or undetected by now."""

    name: str
    since: float
    """The Unix time of the first list in which the driver was not healthy."""

    @property
    def forgotten_at(self) -> float:
        """The Unix time from which the driver is no longer missed."""
        return self.since + LOST_DRIVER_SECONDS


@dataclass(frozen=True, slots=True)
class JudgedNode:
    """A node and its condition. Times are Unix times."""

    node: Node
    condition: NodeCondition
    since: float
    """When the node got this condition. A replaced node keeps the time of its loss."""
    is_since_exact: bool
    """False if the node got this condition at an unknown time before ``since``, which is the time of the first list."""
    _: KW_ONLY
    first_seen: float = 0.0
    """When the node registered."""
    is_first_seen_exact: bool = False
    """False if the node registered at an unknown time before ``first_seen``."""
    loss_index: int = 0
    """The node's ``modify_index`` when it was first seen without heartbeats. It means nothing for other nodes.

    The index of a disconnected node moves with every missed heartbeat, so it cannot tell when the node was lost.
    """
    outdated_drain: Drain | None = None
    """The last drain that the node had while it was seen eligible."""
    lost_drivers: tuple[LostDriver, ...] = ()
    is_removed: bool = False
    """Whether the servers no longer list the node."""

    @property
    def kept_until(self) -> float:
        """The time until which a lost node is remembered if Nomad removes it."""
        return self.since + KEPT_SECONDS

    @property
    def gone_drivers(self) -> tuple[LostDriver, ...]:
        """The lost drivers that Nomad no longer detects. They are missed only while the node gets new allocations."""
        if not self.lost_drivers or self.condition is not NodeCondition.READY:
            return ()
        detected = {driver.name for driver in self.node.drivers}
        return tuple(driver for driver in self.lost_drivers if driver.name not in detected)

    @property
    def drivers(self) -> tuple[Driver, ...]:
        """The detected task drivers, and the ``gone_drivers``. Their health is not known without heartbeats."""
        if self.condition in GONE:
            return ()
        if not self.lost_drivers:
            return self.node.drivers
        gone = (Driver(driver.name, is_healthy=False, description=_UNDETECTED) for driver in self.gone_drivers)
        return (*self.node.drivers, *gone)

    @property
    def unhealthy_drivers(self) -> tuple[Driver, ...]:
        """Those of ``drivers`` that are unhealthy."""
        return tuple(driver for driver in self.drivers if not driver.is_healthy)


@dataclass(frozen=True, eq=False)
class JudgedNodes:
    """The nodes of a region with their conditions. It equals only itself, because comparing many nodes is slow."""

    answer: Nodes
    """The list of nodes that was judged, including the lost nodes that Nomad has removed early."""
    nodes: tuple[JudgedNode, ...]
    """The judgement of each of ``answer.current``, sorted by name."""
    successors: Mapping[str, str] = field(default_factory=dict)
    """The ID of the node that has taken the place of a dead node, by the dead node's ID."""
    listed: tuple[Node, ...] = ()
    """The nodes that Nomad still lists."""
    autoscaled_until: Mapping[tuple[str, str, str], float] = field(default_factory=dict)
    """The Unix time until which a group counts as autoscaled, although Nomad has removed its replaced nodes."""
    ephemeral: EphemeralNodes = NO_EPHEMERAL_NODES
    """The pools and classes that counted as ephemeral in this judgement."""

    @cached_property
    def by_id(self) -> Mapping[str, JudgedNode]:
        """The nodes by their IDs."""
        return {judged.node.id: judged for judged in self.nodes}

    @cached_property
    def counts(self) -> Mapping[NodeCondition, int]:
        """The number of nodes in each condition, zeros included."""
        tally = Counter(judged.condition for judged in self.nodes)
        return {condition: tally[condition] for condition in NodeCondition}

    @cached_property
    def expected(self) -> frozenset[str]:
        """The IDs of the nodes that run or may return. That excludes nodes that were purged or reinstalled."""
        by_name = defaultdict(list)
        for node in self.listed:
            by_name[node.name].append(node)
        expected = {node.id for node in self.listed}
        for name in {node.name for node in self.listed if node.status == "disconnected"}:
            expected.difference_update(self._find_reinstalled(by_name[name]))
        return frozenset(expected)

    @cached_property
    def with_unhealthy_drivers(self) -> tuple[JudgedNode, ...]:
        """The nodes that send heartbeats and have an unhealthy task driver."""
        return tuple(judged for judged in self.nodes if judged.unhealthy_drivers)

    @cached_property
    def valid_until(self) -> float:
        """The Unix time at which the same list leads to another judgement."""
        ends = [driver.forgotten_at for each in self.nodes for driver in each.lost_drivers]
        ends += [each.kept_until for each in self._not_ready if each.is_removed]
        ends += self.autoscaled_until.values()
        return min(ends, default=math.inf)

    @cached_property
    def autoscaled_groups(self) -> frozenset[tuple[str, str, str]]:
        """The groups in which a new node has taken the place of another node, as in a spot fleet."""
        groups = frozenset(judged.node.group for judged in self.nodes if judged.node.id in self.successors)
        return groups.union(self.autoscaled_until)

    def with_condition(self, *conditions: NodeCondition) -> list[JudgedNode]:
        """Return the nodes that have one of these conditions."""
        candidates = self.nodes if NodeCondition.READY in conditions else self._not_ready
        return [judged for judged in candidates if judged.condition in conditions]

    def _find_reinstalled(self, namesakes: Sequence[Node]) -> Mapping[str, str]:
        """Return the ID of the new node of each reinstalled machine, by the ID of its old node."""
        addresses = {node.id: node.address for node in namesakes}
        pairs = {}
        loss_indexes = {}
        for node in namesakes:
            judged = self.by_id.get(node.id)
            if judged is None or judged.condition not in GONE:
                continue
            successor_id = self.successors.get(node.id, "")
            # After a quick reinstall, the new node registers before Nomad notices the loss.
            if addresses.get(successor_id) == node.address:
                pairs[node.id] = successor_id
            else:
                loss_indexes[node.id] = judged.loss_index
        paired_ids = set(pairs.values())
        return pairs | pair_with_later_nodes(loss_indexes, (node for node in namesakes if node.id not in paired_ids))

    @cached_property
    def _not_ready(self) -> tuple[JudgedNode, ...]:
        # Problems are found more often than nodes change, and nearly all nodes are ready.
        return tuple(judged for judged in self.nodes if judged.condition is not NodeCondition.READY)


def follow_drivers(node: Node, before: Node, lost: tuple[LostDriver, ...], now: float) -> tuple[LostDriver, ...]:
    """Return the lost drivers of a ``node``, given the node and its ``lost`` drivers in the previous list.

    If Docker is stopped while a client starts, Nomad lists no driver for it.
    """
    healthy = {driver.name for driver in node.drivers if driver.is_healthy}
    newly_lost = [LostDriver(driver.name, now) for driver in before.drivers if driver.is_healthy]
    return tuple(each for each in (*lost, *newly_lost) if each.name not in healthy and now < each.forgotten_at)
