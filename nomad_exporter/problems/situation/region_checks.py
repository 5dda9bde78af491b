"""What the exporter knows about the service checks of a region at this moment."""

from __future__ import annotations

from typing import Any

from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.check_results import RegionChecks, as_outdated
from nomad_exporter.jobs.subject import CHECKS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.regions.choice import newest_failure
from nomad_exporter.regions.store import RegionStore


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
