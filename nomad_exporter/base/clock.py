"""Instants, the clock that returns them, and the offsets that spread repeating work over time.

Code that judges or reports a time takes a ``Clock`` or an ``Instant`` as an argument, so that tests can set the time.
Code that only waits or limits a rate, such as a socket with a deadline, reads ``time.monotonic`` directly.
"""

from __future__ import annotations

import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Instant:
    """A moment on the wall clock and on the monotonic clock, both in seconds."""

    wall: float
    """Unix time, for people and for Prometheus. This clock can be set forward or back."""
    monotonic: float
    """The time for ages and deadlines. This clock is never set."""

    def __add__(self, seconds: float) -> Instant:
        return Instant(self.wall + seconds, self.monotonic + seconds)

    def skewed(self, seconds: float) -> Instant:
        """Return the same moment on a wall clock that is ahead by so many ``seconds``."""
        return Instant(self.wall + seconds, self.monotonic)

    def since(self, earlier: Instant) -> float:
        """Return the seconds from ``earlier`` to this instant. The result is negative if ``earlier`` is later."""
        return self.monotonic - earlier.monotonic


Clock = Callable[[], Instant]
"""Returns the current time."""


def now() -> Instant:
    """Return the current time of the system."""
    return Instant(time.time(), time.monotonic())


def skewed(clock: Clock, seconds: float) -> Clock:
    """Return a clock whose wall time is ahead of ``clock`` by so many ``seconds``."""
    return lambda: clock().skewed(seconds)


def phase(name: str) -> float:
    """Return a fraction from 0 to 1 that is always the same for ``name``.

    Work that repeats for many agents uses it as an offset, so that the work is spread over its interval.
    """
    return zlib.crc32(name.encode()) / 2**32
