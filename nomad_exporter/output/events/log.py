"""The event log: writes a line for each event, and keeps the newest events for the status page."""

from __future__ import annotations

import math
import threading
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.output.events.event import DatedEvent, Event
from nomad_exporter.output.events.limits import BurstCombiner, RateLimiter

MAX_RECENT = 200
"""How many of the newest rare events are kept for the status page. As many frequent events are kept in addition."""

_log = logs.get_logger(__name__)


class EventLog:
    """Logs events within the limits of ``output/events/limits.py``. Thread-safe."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        # The lock is never held while a line is written, so that a blocked log does not block other threads.
        self._lock = threading.Lock()
        self._rate_limiter = RateLimiter()
        self._combiner = BurstCombiner()
        self._rare: deque[DatedEvent] = deque(maxlen=MAX_RECENT)
        self._frequent: deque[DatedEvent] = deque(maxlen=MAX_RECENT)

    @property
    def has_bursts(self) -> bool:
        """Whether ``write_due`` must be called again within ``limits.BURST_SECONDS``."""
        return self._combiner.has_bursts

    def add(self, events: Sequence[Event]) -> None:
        """Log each event at once, hold it back to be combined, or count it as omitted."""
        now = self._clock()
        admitted = []
        with self._lock:
            for event in events:
                if self._combiner.join(event):  # The event adds no line, so the rate limit does not apply.
                    continue
                if self._rate_limiter.admit(event, now.monotonic) and self._combiner.admit(event, now.monotonic):
                    admitted.append(event)
            self._remember(now, admitted)
        _write(admitted)

    def write_due(self) -> None:
        """Log the held events, and the numbers of omitted events, whose time has come."""
        self._release(due_by=self._clock().monotonic)

    def flush(self) -> None:
        """Log all held events, and the numbers of omitted events, without waiting until they are due."""
        self._release(due_by=math.inf)

    def recent_events(self) -> list[DatedEvent]:
        """Return the newest logged events that are listed, the oldest first."""
        with self._lock:
            events = [*self._rare, *self._frequent]
        return sorted(events, key=lambda dated: dated.at.monotonic)

    def _release(self, due_by: float) -> None:
        """Log what the limits release by the monotonic time ``due_by``."""
        now = self._clock()
        with self._lock:
            events = [*self._combiner.expire(due_by), *self._rate_limiter.expire(due_by)]
            self._remember(now, events)
        _write(events)

    def _remember(self, now: Instant, events: Iterable[Event]) -> None:
        for event in events:
            if not event.kind.is_listed:
                continue
            recent = self._frequent if event.about.category.is_frequent else self._rare
            recent.append(DatedEvent(now, event))


def _write(events: Iterable[Event]) -> None:
    for event in events:
        fields: dict[str, Any] = event.log_fields()
        _log.log(event.kind.level, event.kind.message, **fields)
