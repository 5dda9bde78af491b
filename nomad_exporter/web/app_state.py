"""The app state: all data from which the responses are made."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, nullcontext
from dataclasses import KW_ONLY, dataclass, field

from nomad_exporter.agents.metrics.render import Rendered
from nomad_exporter.agents.store import Entry, Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.pace import Pacer
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import DatedEvent
from nomad_exporter.output.metrics.lines import Sections
from nomad_exporter.problems.record.record import Record
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.stores import Stores
from nomad_exporter.regions.metrics import RenderedListing, render_listing
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.web.self_metrics import SelfMetrics

Entries = tuple[Entry[Rendered], ...]
"""Agents as the store holds them: each with its snapshot and its rendered metrics."""


class ReloadError(Exception):
    """A reload has failed and left the configuration unchanged. The message is one line."""


@dataclass(frozen=True, slots=True)
class AppState(Stores):
    """What the handlers read: the stores with their rendered metrics, and the state of the exporter itself."""

    store: Store[Rendered]
    _: KW_ONLY
    regions: RegionStore[RenderedListing] = field(default_factory=lambda: RegionStore(render_listing))
    self_metrics: SelfMetrics
    reload: Callable[[], Future[None]] | None = None
    """Requests a reload, whose future may raise ReloadError. None if reloading over HTTP is disabled."""
    recent_events: Callable[[], Sequence[DatedEvent]] = tuple
    """Returns the newest events of the event log, the oldest first."""
    record_of: Callable[[Stores, Instant], RecordWithAlerts]
    """Returns the record of problems with its alerts."""
    sections: Sections = field(default_factory=Sections)
    """Keeps the lines about clusters, discovery, problems and alerts from one scrape to the next."""
    pacer: Pacer | None = None
    """Is told which clients the probes ask about. None if no client rests."""
    pausing_polls: Callable[[], AbstractContextManager[None]] = nullcontext
    """Returns a context manager in which the polls of a large fleet's clients wait, for a few seconds at most."""
    own_agent: str = ""
    """The agent that a probe is about if it names no agent and no cluster. It may be empty."""
    ui_urls: Mapping[RegionKey, str] = field(default_factory=dict)
    """The URLs of Nomad's web interface, as in ``Config.ui_urls``."""
    base_url: str = ""
    """What people put before a path of the exporter, as in ``ServerConfig.base_url``."""

    @property
    def may_have_several_agents(self) -> bool:
        """Whether several agents are monitored, or discovery may find another agent at any time."""
        return self.store.size > 1 or bool(self.discoveries)

    def record(self, now: Instant) -> Record:
        """Return the record of problems. If the problems are not known, one of its problems says so."""
        return self.record_with_alerts(now).record

    def record_with_alerts(self, now: Instant) -> RecordWithAlerts:
        """Return the record of problems, and the alerts of the same step."""
        return self.record_of(self, now)

    def is_polling(self, now: Instant) -> bool:
        """Return whether any poll has started or ended within the stall timeout. True if there is no agent to poll."""
        return not self.store.size or now.since(self.store.last_activity) <= self.thresholds.stall_timeout
