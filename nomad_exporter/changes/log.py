"""The change log: writes a line for each event, and keeps the newest events for the status page."""

from __future__ import annotations

import math
import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from nomad_exporter.agents.events import Change
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.changes.differences import find_differences
from nomad_exporter.changes.events import (
    DatedEvent,
    FleetEvent,
    LimitedEvent,
    PollEvent,
    is_about_jobs,
)
from nomad_exporter.changes.job_differences import KnownRegions, compare_jobs
from nomad_exporter.changes.limits import BurstCombiner, RateLimiter, combine_job_events
from nomad_exporter.changes.lines import line_fields, line_kind
from nomad_exporter.changes.node_differences import KnownNodes, compare_nodes
from nomad_exporter.conclusions.fleet_state import FleetState
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.nomad.agent import Agent

CHECK_SECONDS = 5.0
"""How often verdicts are evaluated for the log if no finished poll requests an earlier check."""

MAX_RECENT = 200
"""How many of the newest events are kept for the status page. As many events of jobs are kept in addition."""

_log = logs.get_logger(__name__)


class ChangeLog:
    """Logs the events of agents, clusters, nodes and jobs, within the limits of ``changes/limits.py``. Thread-safe.

    ``update`` takes the previous state of the fleet and an instant, and returns the state at that instant.
    ``request_check`` must arrange for a call of ``check`` within ``limits.BURST_SECONDS``.
    ``jobs`` returns what is known about the jobs of each region at an instant.
    ``nodes`` returns the nodes of each region whose list is fresh at an instant.
    """

    def __init__(
        self,
        clock: Clock,
        update: Callable[[FleetState, Instant], FleetState],
        request_check: Callable[[], None] = lambda: None,
        jobs: Callable[[Instant], Iterable[RegionJobs]] = lambda _: (),
        nodes: Callable[[Instant], KnownNodes] = lambda _: {},
    ) -> None:
        self._clock = clock
        self._update = update
        self._request_check = request_check
        self._jobs = jobs
        self._nodes = nodes
        self._is_check_requested = False
        self._state = FleetState()
        self._known_jobs: KnownRegions = {}
        self._known_nodes: KnownNodes = {}
        # The lock is never held while a line is written, so that a blocked log does not block other threads.
        self._lock = threading.Lock()
        self._rate_limiter = RateLimiter()
        self._combiner = BurstCombiner()
        self._recent: deque[DatedEvent] = deque(maxlen=MAX_RECENT)
        # Jobs change all day, and must not push out the rare events of servers.
        self._recent_of_jobs: deque[DatedEvent] = deque(maxlen=MAX_RECENT)

    def log_changes(self, agent: Agent, changes: Sequence[Change]) -> None:
        """Log the changes that one reading of ``agent`` caused, and request a check of the verdicts.

        A verdict may have changed even if ``changes`` is empty.
        """
        if changes:
            self._add([PollEvent(agent.key, change) for change in changes])
        self._request_check_once()

    def check(self) -> None:
        """Log the verdicts, clusters, nodes and jobs that changed since the last check.

        Also log the events that the limits have held back, if their time has come.
        """
        now = self._clock()
        self._is_check_requested = False
        try:
            before = self._state
            self._state = self._update(before, now)
            self._add(list(find_differences(before, self._state)))
            self._known_nodes, node_events = compare_nodes(self._known_nodes, self._nodes(now), self._state.clusters)
            self._add(node_events)
            self._known_jobs, job_events = compare_jobs(self._known_jobs, self._jobs(now))
            self._add(combine_job_events(job_events))
        finally:
            self._write_due(now, due_by=now.monotonic)

    def flush(self) -> None:
        """Log all held events, and the numbers of omitted events, without waiting until they are due."""
        self._write_due(self._clock(), due_by=math.inf)

    def recent_events(self) -> list[DatedEvent]:
        """Return the newest logged events, the oldest first."""
        with self._lock:
            events = [*self._recent, *self._recent_of_jobs]
        return sorted(events, key=lambda dated: dated.at.monotonic)

    def fleet_state(self) -> FleetState:
        """Return the state of the fleet at the last check."""
        return self._state

    def _add(self, events: Sequence[LimitedEvent]) -> None:
        now = self._clock()
        admitted = []
        with self._lock:
            for event in events:
                if self._rate_limiter.admit(event, now.monotonic) and self._combiner.admit(event, now.monotonic):
                    admitted.append(event)
                    self._remember(now, event)
        _write(admitted)

    def _write_due(self, now: Instant, due_by: float) -> None:
        """Log what the limits release by the monotonic time ``due_by``."""
        with self._lock:
            combined = self._combiner.expire(due_by)
            omitted = self._rate_limiter.expire(due_by)
            events: list[FleetEvent] = [*combined, *omitted]
            for event in events:
                self._remember(now, event)
            has_bursts = self._combiner.has_bursts
        _write(events)
        if has_bursts:
            self._request_check_once()

    def _remember(self, now: Instant, event: FleetEvent) -> None:
        recent = self._recent_of_jobs if is_about_jobs(event) else self._recent
        recent.append(DatedEvent(now, event))

    def _request_check_once(self) -> None:
        if not self._is_check_requested:
            self._is_check_requested = True
            self._request_check()


def _write(events: Iterable[FleetEvent]) -> None:
    for event in events:
        kind = line_kind(event)
        fields: dict[str, Any] = line_fields(event)
        _log.log(kind.level, kind.message, **fields)
