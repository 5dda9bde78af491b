"""What the status page says about all nodes of a region: how many there are, and whether too many do not work."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.judge.conditions import MISSING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.web.site import Site

MAINTENANCE = frozenset({NodeCondition.INELIGIBLE, NodeCondition.DRAINING})
"""The conditions of a node that sends heartbeats, but gets no new allocations."""

RUNNING = MAINTENANCE | {NodeCondition.READY}
"""The conditions of a node that sends heartbeats."""

MAINTENANCE_SECONDS = 2 * 3600.0
"""How long a maintenance may take before it counts towards ``MAINTENANCE_SHARE``."""

MAINTENANCE_SHARE = 0.5
"""The share of the running nodes from which a long maintenance is a fault, as in ``NomadClientsIneligible``."""

OUTAGE_SHARE = 0.5
"""The share of lost and disconnected nodes above which the page is red, as in ``NomadClientsNotReady``."""


class NodesGap(StrEnum):
    """Why the nodes of a region are not known. The value is the text on the page."""

    NOT_MONITORED = "not monitored"
    """The token has never been allowed to list the nodes."""
    UNKNOWN = "unknown"
    """The list has not been read yet, or is out of date."""


@dataclass(frozen=True, slots=True)
class RegionNodes:
    """The judged nodes of a region, or why there are none."""

    region: RegionKey
    known: JudgedNodes | NodesGap

    @property
    def numbers(self) -> list[str]:
        """The numbers of nodes by condition, such as ``4 ready`` and ``1 lost``, or else only the gap."""
        if isinstance(self.known, NodesGap):
            return [str(self.known)]
        return [f"{number} {condition}" for condition, number in self.known.counts.items() if number] or ["none"]

    @property
    def has_missing(self) -> bool:
        """Whether a node is known to be lost or disconnected."""
        return isinstance(self.known, JudgedNodes) and _count(self.known, MISSING) > 0


def find_region_nodes(site: Site, clusters: Iterable[ClusterState], now: Instant) -> list[RegionNodes]:
    """Return what is known about the nodes of each of the ``clusters`` in which a server is monitored."""
    fresh = site.nodes(now)
    return [
        RegionNodes(cluster.key, fresh.get(cluster.key) or _explain_gap(site, cluster.key))
        for cluster in clusters
        if cluster.servers
    ]


def _explain_gap(site: Site, region: RegionKey) -> NodesGap:
    # A token that stops working must not turn the page green while the last list had a lost node.
    was_ever_read = site.regions.get(region, NODES) is not None
    failures = [server[NODES].failure for server in site.store.servers_of(region)]
    is_denied = any(failure and failure.reason is FailureReason.UNAUTHORIZED for failure in failures)
    if is_denied and not was_ever_read:
        return NodesGap.NOT_MONITORED
    return NodesGap.UNKNOWN


def has_lost_most(nodes: JudgedNodes) -> bool:
    """Return whether most of the nodes that should work are lost or disconnected, and at least two."""
    missing = _count(nodes, MISSING)
    return missing > 1 and missing > OUTAGE_SHARE * (missing + _count(nodes, RUNNING))


def count_overdue(nodes: JudgedNodes, now: Instant) -> int:
    """Return how many nodes have been in maintenance for hours. Return 0 unless they are a large share."""
    overdue = [judged for judged in nodes.with_condition(*MAINTENANCE) if now.wall - judged.since > MAINTENANCE_SECONDS]
    if len(overdue) >= MAINTENANCE_SHARE * _count(nodes, RUNNING):
        return len(overdue)
    return 0


def _count(nodes: JudgedNodes, conditions: Iterable[NodeCondition]) -> int:
    return sum(nodes.counts[condition] for condition in conditions)
