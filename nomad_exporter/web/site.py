"""The site: all data from which the responses are made."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import KW_ONLY, dataclass, field

from nomad_exporter.agents.store import Entry, Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.changes.events import DatedEvent
from nomad_exporter.changes.fleet_state import FleetState
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.metrics.render import Rendered
from nomad_exporter.metrics.render_region import RenderedListing, render_listing
from nomad_exporter.metrics.self_metrics import SelfMetrics
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.regions.jobs.source import JOBS
from nomad_exporter.regions.nodes.source import NODES
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.verdicts.jobs.region import NOT_SWITCHED_ON, SWITCHED_OFF, RegionJobs
from nomad_exporter.verdicts.nodes.verdict import JudgedNodes
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.web.region_jobs import all_regions, region_jobs

Entries = tuple[Entry[Rendered], ...]
"""Agents as the store holds them: each with its snapshot and its rendered metrics."""


class ReloadError(Exception):
    """A reload has failed and left the configuration unchanged. The message is one line."""


@dataclass(frozen=True, slots=True)
class Site:
    """What the handlers read. A reload of the configuration replaces the site."""

    store: Store[Rendered]
    self_metrics: SelfMetrics
    thresholds: Thresholds
    _: KW_ONLY
    regions: RegionStore[RenderedListing] = field(default_factory=lambda: RegionStore(render_listing))
    reload: Callable[[], Future[None]] | None = None
    """Requests a reload, whose future may raise ReloadError. None if reloading over HTTP is disabled."""
    recent_events: Callable[[], Sequence[DatedEvent]] = tuple
    """Returns the newest events of the change log, the oldest first."""
    fleet_state: Callable[[], FleetState] = FleetState
    """Returns what the change log knows about all agents and clusters, including their timelines."""
    discoveries: Sequence[Discovery] = ()
    own_agent: str = ""
    """The agent that a probe is about if it names no agent and no cluster. If empty, the probe is about all agents."""
    are_jobs_switched_off: bool = False
    """Whether the user has switched jobs off, rather than not switched them on."""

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

    def discoveries_of(self, clusters: Collection[str]) -> list[Discovery]:
        """Return the discoveries of these clusters, or all discoveries if ``clusters`` is empty."""
        return [discovery for discovery in self.discoveries if not clusters or discovery.cluster in clusters]

    def is_polling(self, now: Instant) -> bool:
        """Return whether any poll has started or ended within the stall timeout. True if there is no agent to poll."""
        return not self.store.size or now.since(self.store.last_activity) <= self.thresholds.stall_timeout
