"""What runs on the nodes whose clients do not respond.

A new leader, or a leader with a long grace, lists a dead client as ready for minutes, and its allocations as running.
So the jobs on a silent client are read before their counts are believed.

No job can be read during an outage of the servers. So a small region keeps the placements on all nodes, from which the
notification about a client that dies meanwhile names its jobs.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from typing import NamedTuple

from msgspec.structs import replace

from nomad_exporter.jobs.read.details import RegionDetails
from nomad_exporter.jobs.read.endpoints.job_list import JobList
from nomad_exporter.jobs.read.endpoints.placements import Placements, placements_request
from nomad_exporter.jobs.read.model import Job, JobKey, JobKind, SilentAllocations
from nomad_exporter.jobs.read.options import SilentNodes
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.nomad.failures import Failure

SMALL_REGION = 2000
"""A region is small if it has at most this many running allocations.

All its placements are then read after each change, at about 870 bytes for each allocation.
"""

_TIME_SHARE = 1 / 3
"""The share of a read's time that the placements on silent nodes may take, so that the jobs can still be read."""


class SilentJobs(NamedTuple):
    """The jobs that run on silent nodes."""

    clients: tuple[str, ...] = ()
    """The names of the silent clients that Nomad has not given up, sorted."""
    by_job: Mapping[JobKey, SilentAllocations] | None = None
    """None if the placements were not read."""

    def allocations_of(self, job: Job) -> SilentAllocations | None:
        """Return the allocations that a service or a system job has on silent nodes, or may have there."""
        if self.by_job is not None and job.has_details:
            return self.by_job.get(job.key)
        if not self.clients:
            return None
        counts = {group.name: group.running or 0 for group in job.groups}
        if job.kind is JobKind.SYSTEM:
            counts = {name: min(running, len(self.clients)) for name, running in counts.items()}
        return SilentAllocations(self.clients, tuple(counts.items()), is_assumed=True)


def find_silent_jobs(nodes: SilentNodes, placements: Placements | None) -> SilentJobs:
    """Return the jobs on these nodes. ``placements`` is None if they could not be read."""
    clients = tuple(sorted(node.name for node in nodes.values() if not node.is_given_up))
    if placements is None:
        return SilentJobs(clients)
    names: dict[JobKey, set[str]] = defaultdict(set)
    counts: dict[JobKey, Counter[str]] = defaultdict(Counter)
    for node_id, node in nodes.items():
        for placement in placements.by_node.get(node_id, ()):
            names[placement.job].add(node.name)
            counts[placement.job][placement.group] += 1
    by_job = {key: SilentAllocations(tuple(sorted(names[key])), tuple(sorted(counts[key].items()))) for key in names}
    return SilentJobs(clients, by_job)


def without_allocations(job: Job, silent: SilentAllocations) -> Job:
    """Return a job as it would be if these allocations did not run."""
    counts = dict(silent.by_group)
    groups = [replace(group, running=max(0, (group.running or 0) - counts.get(group.name, 0))) for group in job.groups]
    return replace(job, groups=tuple(groups))


def read_silent_placements(session: JobSession, nodes: SilentNodes) -> Placements | None:
    """Return the placements on the silent nodes, or None if there is no such node or the request fails."""
    if not nodes:
        return None
    outcome = session.get_within(placements_request(nodes), _TIME_SHARE)
    return None if isinstance(outcome, Failure) else outcome


def read_all_placements(
    session: JobSession, job_list: JobList, details: RegionDetails, previous: Placements
) -> Placements:
    """Return the placements of a small region, and none of a large region.

    No verdict depends on the result, so return ``previous`` if the read has no time left or the request fails.
    """
    index = details.unstable.index
    if index is None or index == previous.index or not session.can_get_single:
        return previous
    running = sum(summary.running for job in job_list.jobs.values() for summary in job.summaries.values())
    if running > SMALL_REGION:
        return Placements(index=index)
    outcome = session.get(placements_request())
    return previous if isinstance(outcome, Failure) else outcome


def jobs_by_node(*all_placements: Placements | None) -> Mapping[str, frozenset[JobKey]]:
    """Return the jobs that any of these lists has on each node, by the ID of the node."""
    jobs: dict[str, frozenset[JobKey]] = {}
    for placements in filter(None, all_placements):
        for node_id, on_node in placements.by_node.items():
            jobs[node_id] = frozenset(placement.job for placement in on_node)
    return jobs
