"""The clients that are ready and eligible, although allocations cannot start on them."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.clients import ClientFault, judge_client
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, LastStarts
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.problems.situation.region_nodes import RegionNodes, last_known_nodes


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
