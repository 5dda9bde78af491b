"""What the exporter knows about the jobs of each region and their service checks at this moment."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs, failure_gap, obstacle_gap, waiting_gap
from nomad_exporter.jobs.read.check_results import RegionChecks, as_outdated
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.regions.choice import newest_failure, servers_to_ask
from nomad_exporter.regions.store import RegionStore


def all_regions(agents: Store[Any], discoveries: Iterable[Discovery]) -> list[RegionKey]:
    """Return every region that the exporter has heard of, sorted. A cluster without any has the region ``unknown``."""
    regions = set(agents.regions())
    clusters = set(agents.clusters)
    for discovery in discoveries:
        clusters.add(discovery.cluster)
        regions.update(RegionKey(discovery.cluster, name) for name in discovery.regions)
    without_region = clusters - {region.cluster for region in regions}
    regions.update(RegionKey(cluster, UNKNOWN_REGION) for cluster in without_region)
    return sorted(regions)


def of_clusters(regions: Iterable[RegionJobs], clusters: Collection[str]) -> list[RegionJobs]:
    """Return the regions of these clusters, or all regions if ``clusters`` is empty."""
    return [entry for entry in regions if not clusters or entry.region.cluster in clusters]


def region_jobs(region: RegionKey, agents: Store[Any], regions: RegionStore[Any], now: Instant) -> RegionJobs:
    """Return the verdicts about the jobs of a region, or why there are none. Jobs must be switched on there."""
    listing = regions.get(region, JOBS)
    # An obstacle fails the read only if the user has asked for jobs. Otherwise the obstacle is the read's answer.
    if listing is None:
        return RegionJobs(region, _explain_gap(GapReason.UNREAD, agents.servers_of(region)), is_expected=True)
    age = now.since(listing.answered)
    if listing.answer.obstacle:
        memory = listing.answer.memory
        was_read = memory is not None and memory.answers is not None
        return RegionJobs(region, obstacle_gap(listing.answer.obstacle), age, is_expected=was_read)
    skew = listing.skew_at(now)
    if not listing.is_fresh(now):
        gap = _explain_gap(GapReason.OUTDATED, agents.servers_of(region))
        return RegionJobs(region, gap, age, listing.judgement, is_expected=True, skew=skew)
    return RegionJobs(region, listing.judgement, age, checks_age=checks_age(region, regions, now), skew=skew)


def _explain_gap(reason: GapReason, servers: Sequence[Snapshot]) -> JobsGap:
    failure = newest_failure(servers, JOBS)
    if failure:
        return failure_gap(failure, reason)
    return waiting_gap(reason, can_ask_server=bool(servers_to_ask(servers, JOBS)))


def region_checks(region: RegionKey, agents: Store[Any], regions: RegionStore[Any], now: Instant) -> RegionChecks:
    """Return the results with which to judge the jobs of a region. Without a recent read, all results are unknown."""
    listing = regions.get(region, CHECKS)
    if listing and listing.is_fresh(now):
        return listing.judgement.region
    last_known = listing.judgement.region if listing else RegionChecks()
    return as_outdated(last_known, newest_failure(agents.servers_of(region), CHECKS))


def checks_age(region: RegionKey, regions: RegionStore[Any], now: Instant) -> float | None:
    """Return the seconds since the oldest known result of a region was read, or None if no result is known."""
    listing = regions.get(region, CHECKS)
    if listing is None or not listing.is_fresh(now) or listing.judgement.oldest is None:
        return None
    return now.since(listing.judgement.oldest)
