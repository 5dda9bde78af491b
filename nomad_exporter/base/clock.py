"""Time: read from the system here only, and passed as an argument to everything else."""

from __future__ import annotations

import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Instant:
    """A moment on the wall clock and on the monotonic clock, both in seconds."""

    wall: float
    """Unix time, for people and for Prometheus. This clock can be set."""
    monotonic: float
    """For ages and deadlines. This clock is never set."""

    def __add__(self, seconds: float) -> Instant:
        return Instant(self.wall + seconds, self.monotonic + seconds)

    def since(self, earlier: Instant) -> float:
        """Return the seconds from ``earlier`` to this instant; negative if ``earlier`` is in fact later."""
        return self.monotonic - earlier.monotonic


Clock = Callable[[], Instant]


def phase(name: str) -> float:
    """Return a fraction from 0 to 1 that belongs to a name: what repeats for many agents is spread by it."""
    return zlib.crc32(name.encode()) / 2**32


def now() -> Instant:
    """Return the current time of the system."""
    return Instant(time.time(), time.monotonic())
