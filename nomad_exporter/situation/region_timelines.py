"""The timelines of the nodes and the jobs of each region."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from typing import Any, NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.regions.subject import RegionSource
from nomad_exporter.situation.failing_clients import failing_node_ids
from nomad_exporter.situation.fleet_state import Circumstances, RegionTimelines, Timelines
from nomad_exporter.situation.knowledge import Knowledge
from nomad_exporter.situation.statuses import Status, job_status, node_status
from nomad_exporter.situation.timeline import UNSEEN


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


_FOLLOWED = (
    _Followed(NODES, lambda nodes: nodes.by_id, _of_node),
    _Followed(JOBS, lambda jobs: jobs.by_key, _of_job),
)


def next_timelines(before: RegionTimelines, known: Knowledge, now: Instant) -> RegionTimelines:
    """Return the timelines of all nodes and jobs at this instant. A region at rest costs nothing for each of them."""
    failing_nodes = failing_node_ids(known.jobs(now), known.nodes(now), now)
    after = {}
    for region in known.store.regions():
        for followed in _FOLLOWED:
            listing = known.regions.get(region, followed.source)
            if listing is None:
                continue
            key = (region, followed.source)
            circumstances = Circumstances(not listing.is_fresh(now), failing_nodes)
            after[key] = _follow(before.get(key), followed.members(listing.judgement), followed, circumstances, now)
    return after


def _follow(
    old: Timelines | None,
    members: Mapping[Hashable, Any],
    followed: _Followed,
    circumstances: Circumstances,
    now: Instant,
) -> Timelines:
    if old and old.members is members and old.circumstances == circumstances:
        return old
    old_timelines = old.by_key if old else {}
    by_key = {}
    for key, judged in members.items():
        status = followed.find_status(judged, circumstances)
        by_key[key] = old_timelines.get(key, UNSEEN).after(status.text, status.tone, now)
    return Timelines(by_key, members, circumstances)
