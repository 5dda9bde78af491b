"""What the exporter knows about the nodes of each region at this moment, including those that fail although ready."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.clients import ClientFault, judge_client
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, LastStarts
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.situation.stores import Stores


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


def find_region_nodes(known: Stores, clusters: Iterable[ClusterState], now: Instant) -> RegionNodes:
    """Return what is known about the nodes of each of the ``clusters`` in which a server is monitored."""
    fresh = known.nodes(now)
    regions = [cluster.key for cluster in clusters if cluster.servers]
    return {region: fresh.get(region) or _explain_gap(known, region, now) for region in regions}


def find_node_skews(known: Stores, clusters: Iterable[ClusterState], now: Instant) -> Mapping[RegionKey, int]:
    """Return the skew of each of the ``clusters`` whose nodes have been listed."""
    listings = (known.regions.get(cluster.key, NODES) for cluster in clusters)
    return {listing.region: listing.skew_at(now) for listing in listings if listing}


def _explain_gap(known: Stores, region: RegionKey, now: Instant) -> NodesGap:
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


class FailingClient(NamedTuple):
    """A client, its fault, and the read of jobs that shows the fault."""

    judged: JudgedNode
    fault: ClientFault
    evidence: RegionJobs


def find_failing_clients(
    regions: Iterable[RegionJobs], region_nodes: RegionNodes, now: Instant
) -> Iterator[FailingClient]:
    """Yield the failing clients of all regions whose jobs and nodes are known, even if a read is out of date."""
    for entry in regions:
        jobs = entry.last_known
        nodes = last_known_nodes(region_nodes.get(entry.region))
        if jobs and nodes:
            yield from _of_region(entry, jobs, nodes, entry.read_at(now) + entry.skew)


def failing_node_ids(regions: Iterable[RegionJobs], region_nodes: RegionNodes, now: Instant) -> frozenset[str]:
    """Return the node IDs of the failing clients."""
    return frozenset(client.judged.node.id for client in find_failing_clients(regions, region_nodes, now))


def _of_region(entry: RegionJobs, jobs: JudgedJobs, nodes: JudgedNodes, read_at: float) -> Iterator[FailingClient]:
    by_node: dict[str, list[tuple[JobKey, ClientSymptom]]] = defaultdict(list)
    for job in jobs.tally.with_client_symptoms:
        for symptom in job.client_symptoms:
            by_node[symptom.origin.node_id].append((job.key, symptom))
    for node_id, symptoms in sorted(by_node.items()):
        judged = nodes.by_id.get(node_id)
        if judged is None or judged.condition is not NodeCondition.READY:
            continue
        # A restarted exporter does not know when a maintenance has ended, so earlier failures can count again.
        ready_since = judged.since if judged.is_since_exact else -math.inf
        fault = judge_client(symptoms, jobs.jobs.starts.get(node_id, LastStarts()), read_at, ready_since=ready_since)
        # An unhealthy driver is a problem of its own, and explains why allocations hang.
        if fault and (fault.error or not judged.unhealthy_drivers):
            yield FailingClient(judged, fault, entry)
