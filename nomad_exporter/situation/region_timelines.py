"""The timelines of the nodes and the jobs of each region."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from typing import Any, NamedTuple, Protocol

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.regions.subject import RegionSource
from nomad_exporter.situation.fleet_state import RegionTimelines, Timelines
from nomad_exporter.situation.knowledge import Knowledge
from nomad_exporter.situation.statuses import Status, job_status, node_status
from nomad_exporter.situation.timeline import UNSEEN


class _FindStatus(Protocol):
    def __call__(self, judged: Any, *, is_outdated: bool) -> Status: ...


class _Followed(NamedTuple):
    """A subject whose members have timelines."""

    source: RegionSource[Any, Any]
    members: Callable[[Any], Mapping[Hashable, Any]]
    """Returns the judged members of a judgement. That is the same object for as long as no member changes."""
    find_status: _FindStatus


_FOLLOWED = (
    _Followed(NODES, lambda nodes: nodes.by_id, node_status),
    _Followed(JOBS, lambda jobs: jobs.by_key, job_status),
)


def next_timelines(before: RegionTimelines, known: Knowledge, now: Instant) -> RegionTimelines:
    """Return the timelines of all nodes and jobs at this instant. A region at rest costs nothing for each of them."""
    after = {}
    for region in known.store.regions():
        for followed in _FOLLOWED:
            listing = known.regions.get(region, followed.source)
            if listing is None:
                continue
            key = (region, followed.source)
            members = followed.members(listing.judgement)
            after[key] = _follow(before.get(key), members, followed.find_status, not listing.is_fresh(now), now)
    return after


def _follow(
    old: Timelines | None, members: Mapping[Hashable, Any], find_status: _FindStatus, is_outdated: bool, now: Instant
) -> Timelines:
    if old and old.members is members and old.is_outdated == is_outdated:
        return old
    old_timelines = old.by_key if old else {}
    by_key = {}
    for key, judged in members.items():
        status = find_status(judged, is_outdated=is_outdated)
        by_key[key] = old_timelines.get(key, UNSEEN).after(status.text, status.tone, now)
    return Timelines(by_key, members, is_outdated)
