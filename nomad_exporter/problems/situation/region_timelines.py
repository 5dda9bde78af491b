"""The statuses and the timelines of the nodes and the jobs of each region."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.tone import Status
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.failing_clients import failing_node_ids
from nomad_exporter.problems.situation.fleet_state import Circumstances, FleetState, RegionTimelines, Timelines
from nomad_exporter.problems.situation.knowledge import Knowledge
from nomad_exporter.problems.situation.statuses import MachineStatus, job_status, node_status
from nomad_exporter.problems.situation.timeline import UNSEEN
from nomad_exporter.regions.subject import RegionSource


class _Followed(NamedTuple):
    """A subject whose members have timelines."""

    source: RegionSource[Any, Any]
    members: Callable[[Any], Mapping[Hashable, Any]]
    """Returns the judged members of a judgement. That is the same object for as long as no member changes."""
    find_status: Callable[[Any, Circumstances], Status]


def _of_node(judged: JudgedNode, circumstances: Circumstances) -> Status:
    is_failing = judged.node.id in circumstances.failing_nodes
    return node_status(judged, is_outdated=circumstances.is_outdated, is_failing=is_failing)


def _of_job(judged: JudgedJob, circumstances: Circumstances) -> Status:
    return job_status(judged, is_outdated=circumstances.is_outdated)


_NODES = _Followed(NODES, lambda nodes: nodes.by_id, _of_node)
_JOBS = _Followed(JOBS, lambda jobs: jobs.by_key, _of_job)


def next_timelines(before: RegionTimelines, known: Knowledge, now: Instant) -> RegionTimelines:
    """Return the timelines of all nodes and jobs at this instant. A region at rest costs nothing for each of them."""
    failing_nodes = failing_node_ids(known.jobs(now), known.nodes(now), now)
    after = {}
    for region in known.store.regions():
        for followed in (_NODES, _JOBS):
            listing = known.regions.get(region, followed.source)
            if listing is None:
                continue
            key = (region, followed.source)
            circumstances = Circumstances(
                not listing.is_fresh(now), failing_nodes if followed is _NODES else frozenset()
            )
            after[key] = _follow(before.get(key), followed.members(listing.judgement), followed, circumstances, now)
    return after


def _follow(
    old: Timelines | None,
    members: Mapping[Hashable, Any],
    followed: _Followed,
    circumstances: Circumstances,
    now: Instant,
) -> Timelines:
    statuses = _statuses(old, members, followed, circumstances)
    if old and statuses is old.statuses:
        return old
    old_timelines = old.by_key if old else {}
    by_key = {key: old_timelines.get(key, UNSEEN).after(each.text, each.tone, now) for key, each in statuses.items()}
    return Timelines(by_key, statuses, members, circumstances)


def node_statuses(
    state: FleetState, region: RegionKey, nodes: JudgedNodes, failing_nodes: frozenset[str]
) -> Mapping[str, MachineStatus]:
    """Return the status of each node of a current list, by its ID. Reuse those of ``state`` if they still hold."""
    circumstances = Circumstances(is_outdated=False, failing_nodes=failing_nodes)
    return _statuses(state.regions.get((region, NODES)), nodes.by_id, _NODES, circumstances)


def job_statuses(state: FleetState, entry: RegionJobs) -> Mapping[JobKey, JobStatus]:
    """Return the status of each job in the newest read of a region. Reuse those of ``state`` if they still hold."""
    jobs = entry.last_known.by_key if entry.last_known else {}
    circumstances = Circumstances(is_outdated=entry.outdated is not None, failing_nodes=frozenset())
    return _statuses(state.regions.get((entry.region, JOBS)), jobs, _JOBS, circumstances)


def _statuses(
    old: Timelines | None, members: Mapping[Any, Any], followed: _Followed, circumstances: Circumstances
) -> Mapping[Any, Any]:
    if old and old.members is members and old.circumstances == circumstances:
        return old.statuses
    return {key: followed.find_status(judged, circumstances) for key, judged in members.items()}
