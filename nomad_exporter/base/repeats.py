"""A rate limit for log lines that would otherwise repeat with every poll or every request."""

from __future__ import annotations

import threading
from collections.abc import Hashable
from dataclasses import dataclass

QUIET_SECONDS = 60.0
"""How long the repeats of an event are suppressed after the event was logged."""

MAX_KEYS = 100
"""How many different events have a limit of their own. All further events share one limit."""

_FURTHER_EVENTS = object()


@dataclass(slots=True)
class _QuietPeriod:
    ends_at: float
    suppressed: int = 0


class RepeatLimit:
    """Admits each event once in ``QUIET_SECONDS``, and counts its repeats. Safe for threads."""

    def __init__(self) -> None:
        # Reentrant, because the garbage collector can log an error of asyncio while this thread holds the lock.
        self._lock = threading.RLock()
        self._periods: dict[Hashable, _QuietPeriod] = {}

    def admit(self, key: Hashable, now: float) -> int | None:
        """Record the event ``key`` at ``now``, in monotonic seconds.

        Return None if the event is to be suppressed. Otherwise, return how many repeats were suppressed since the event
        was last admitted.
        """
        with self._lock:
            if key not in self._periods and len(self._periods) >= MAX_KEYS:
                key = _FURTHER_EVENTS
            period = self._periods.setdefault(key, _QuietPeriod(ends_at=now))
            if now < period.ends_at:
                period.suppressed += 1
                return None
            self._periods[key] = _QuietPeriod(ends_at=now + QUIET_SECONDS)
            return period.suppressed
