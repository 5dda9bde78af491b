"""The stores from which every conclusion is drawn."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.store import Store
from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.drain.room.model import ROOM, Room
from nomad_exporter.jobs.judge.region import NOT_SWITCHED_ON, SWITCHED_OFF, RegionJobs
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.fleet_state import FleetState
from nomad_exporter.problems.situation.region_jobs import all_regions, region_jobs
from nomad_exporter.regions.store import RegionStore


@dataclass(frozen=True, slots=True)
class Stores:
    """What the exporter knows under one configuration. A reload replaces this value, but not the stores."""

    store: Store[Any]
    thresholds: Thresholds
    _: KW_ONLY
    regions: RegionStore[Any]
    discoveries: Sequence[Discovery] = ()
    ignored_discovery: str = ""
    """The flag or the variable that asks for discovery, if the exporter ignores it. Otherwise an empty text."""

    fleet_state: Callable[[], FleetState] = FleetState
    """Returns the verdicts about all agents and clusters at the watch's last tick, including their timelines."""

    failed_reloads: Callable[[], Collection[str]] = tuple
    """Returns the kinds of configuration files whose last reload has failed."""

    web_chain: Callable[[], Chain] = tuple
    """Returns the certificates of the exporter's own port."""

    are_jobs_switched_off: bool = False
    """Whether the user has switched jobs off, rather than not switched them on."""

    @property
    def listed_clusters(self) -> frozenset[str]:
        """The names of the clusters without discovery."""
        return self.store.clusters - {discovery.cluster for discovery in self.discoveries}

    def jobs(self, now: Instant) -> list[RegionJobs]:
        """Return what is known about the jobs of every region. The cost does not depend on the number of jobs."""
        not_read = SWITCHED_OFF if self.are_jobs_switched_off else NOT_SWITCHED_ON
        known = []
        for region in all_regions(self.store, self.discoveries):
            if self.regions.is_read(region, JOBS):
                known.append(region_jobs(region, self.store, self.regions, now))
            else:
                known.append(RegionJobs(region, not_read))
        return known

    def nodes(self, now: Instant) -> Mapping[RegionKey, JudgedNodes]:
        """Return the judged nodes of each region whose list of nodes is recent enough to be shown."""
        return self.regions.fresh_judgements(NODES, now)

    def rooms(self, now: Instant) -> Mapping[RegionKey, Room]:
        """Return what is known about the room in each region, however old that is."""
        return self.regions.fresh_judgements(ROOM, now)

    def last_known_nodes(self) -> Mapping[RegionKey, JudgedNodes]:
        """Return the newest judged nodes of each discovered region, however old they are."""
        regions = [RegionKey(each.cluster, name) for each in self.discoveries for name in each.regions]
        listings = (self.regions.get(region, NODES) for region in regions)
        return {listing.region: listing.judgement for listing in listings if listing}

    def discoveries_of(self, clusters: Collection[str]) -> list[Discovery]:
        """Return the discoveries of these clusters, or all discoveries if ``clusters`` is empty."""
        return [discovery for discovery in self.discoveries if not clusters or discovery.cluster in clusters]
