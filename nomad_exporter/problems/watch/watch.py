"""The watch: compares what the exporter knows with what it knew at the last tick, and logs the differences."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.jobs.events import KnownRegions, compare_jobs
from nomad_exporter.nodes.events import KnownNodes, compare_nodes
from nomad_exporter.output.events.event import Event
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.problems.situation.knowledge import Knowledge
from nomad_exporter.problems.situation.statuses import next_timelines
from nomad_exporter.problems.watch.differences import find_differences

TICK_SECONDS = 5.0
"""How often the watch ticks if no finished poll requests an earlier tick."""

CALM_TICK_SECONDS = 15.0
"""Replaces ``TICK_SECONDS`` while the only agent is well. Each change of its answers still requests a tick."""

MAX_SILENT_AGENTS = 1000
"""If more agents than this do not respond, the watch ticks only every ``TICK_SECONDS``.

During such an outage, polls request an early tick all the time, and each tick goes through the whole fleet.
"""


class Watch:
    """Finds the events of verdicts, clusters, nodes and jobs. Only one thread at a time may call ``tick``.

    ``knowledge`` returns the knowledge under the current configuration.
    ``hasten_tick`` must arrange for a call of ``tick`` within ``limits.BURST_SECONDS``.
    """

    def __init__(
        self, log: EventLog, knowledge: Callable[[], Knowledge], clock: Clock, hasten_tick: Callable[[], None]
    ) -> None:
        self._log = log
        self._knowledge = knowledge
        self._clock = clock
        self._hasten_tick = hasten_tick
        self._is_tick_requested = False
        self._silent_agents = 0  # Counted once in each tick, because every poll can call ``request_tick``.
        self._state = FleetState()
        self._nodes: KnownNodes = {}
        self._jobs: KnownRegions = {}

    def fleet_state(self) -> FleetState:
        """Return the state of the fleet at the last tick."""
        return self._state

    def log_changes(self, changes: Sequence[Event]) -> None:
        """Log the changes that one reading of an agent caused, and request a tick.

        A verdict may have changed even if ``changes`` is empty.
        """
        if changes:
            self._log.add(changes)
        self.request_tick()

    def tick(self) -> None:
        """Log what has changed since the last tick, and the events that the log has held back until now."""
        self._is_tick_requested = False
        try:
            self._compare(self._knowledge(), self._clock())
        finally:
            self._log.write_due()
            if self._log.has_bursts:
                self.request_tick()

    def _compare(self, known: Knowledge, now: Instant) -> None:
        before = self._state
        fleet = [entry.snapshot for entry in known.store.entries()]
        state = next_state(before, fleet, known.store.polled_clusters, now, known.thresholds, known.listed_clusters)
        self._state = replace(state, regions=next_timelines(before.regions, known, now))
        self._silent_agents = sum(1 for snapshot in state.to_inspect.snapshots if snapshot.consecutive_failures)
        self._log.add(list(find_differences(before, self._state)))

        self._nodes, node_events = compare_nodes(self._nodes, known.nodes(now), self._state.clusters)
        self._log.add(node_events)

        self._jobs, job_events = compare_jobs(self._jobs, known.jobs(now))
        self._log.add(job_events)

    def request_tick(self) -> None:
        """Arrange for a tick within ``limits.BURST_SECONDS``, unless more than ``MAX_SILENT_AGENTS`` are silent."""
        if not self._is_tick_requested and self._silent_agents <= MAX_SILENT_AGENTS:
            self._is_tick_requested = True
            self._hasten_tick()
