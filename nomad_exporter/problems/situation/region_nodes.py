"""What the exporter knows about the nodes of each region at this moment."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.situation.knowledge import Knowledge


class NodesGap(NamedTuple):
    """Why the nodes of a region are not known."""

    is_monitored: bool = True
    """False if the token has never been allowed to list the nodes. Otherwise the list is unread or out of date."""

    failure: Failure | None = None
    """Why a read has failed, if one has."""

    outdated: JudgedNodes | None = None
    """The nodes of the last list, if there was one."""

    read_at: float = 0.0
    """The Unix time of that list, by the exporter's clock."""


RegionNodes = Mapping[RegionKey, JudgedNodes | NodesGap]
"""The judged nodes of each region, or why there are none."""


def last_known_nodes(known: JudgedNodes | NodesGap | None) -> JudgedNodes | None:
    """Return the newest judged nodes of a region, even if they are out of date."""
    return known.outdated if isinstance(known, NodesGap) else known


def find_region_nodes(known: Knowledge, clusters: Iterable[ClusterState], now: Instant) -> RegionNodes:
    """Return what is known about the nodes of each of the ``clusters`` in which a server is monitored."""
    fresh = known.nodes(now)
    regions = [cluster.key for cluster in clusters if cluster.servers]
    return {region: fresh.get(region) or _explain_gap(known, region, now) for region in regions}


def find_node_skews(known: Knowledge, clusters: Iterable[ClusterState], now: Instant) -> Mapping[RegionKey, int]:
    """Return the skew of each of the ``clusters`` whose nodes have been listed."""
    listings = (known.regions.get(cluster.key, NODES) for cluster in clusters)
    return {listing.region: listing.skew_at(now) for listing in listings if listing}


def _explain_gap(known: Knowledge, region: RegionKey, now: Instant) -> NodesGap:
    outcomes = [server[NODES].failure for server in known.store.servers_of(region)]
    failures = [failure for failure in outcomes if failure]
    denials = [failure for failure in failures if failure.reason is FailureReason.UNAUTHORIZED]
    listing = known.regions.get(region, NODES)
    # A token that stops working after a read is a fault, and does not mean that nodes are not monitored.
    if denials and listing is None:
        return NodesGap(is_monitored=False, failure=denials[0])
    failure = next(iter(failures), None)
    if listing is None:
        return NodesGap(failure=failure)
    return NodesGap(failure=failure, outdated=listing.judgement, read_at=now.wall - now.since(listing.answered))
