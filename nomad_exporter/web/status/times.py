"""Times and durations as the status page shows them."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime

from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant

_MINUTE = 60
_DAY = 86400


@dataclass(frozen=True, slots=True)
class Moment:
    """A past instant as two texts: the time in UTC, and how long ago that was."""

    time: str
    age: str


def moment(at: Instant, now: Instant) -> Moment:
    """Format the past instant ``at``."""
    return Moment(time_text(at.wall), age_text(now.since(at)))


def time_text(wall: float) -> str:
    """Format a Unix time, as in ``2026-11-30 12:00:00Z``."""
    return f"{datetime.fromtimestamp(wall, UTC):%Y-%m-%d %H:%M:%S}Z"


def age_text(seconds: float) -> str:
    """Format a duration in whole seconds, as in ``1m30s``."""
    return durations.text(max(0, round(seconds)))


def span_text(seconds: float) -> str:
    """Format a duration coarsely, as in ``36s``, ``12m``, ``3h5m`` or ``12 days``."""
    if seconds < _MINUTE:
        return age_text(seconds)
    if seconds < 2 * _DAY:
        return durations.text(seconds // _MINUTE * _MINUTE)
    return f"{seconds // _DAY:.0f} days"


def duration_text(seconds: float, *, is_exact: bool) -> str:
    """Say how long a state has lasted, as in ``for 12m``. It is not exact if it began before the exporter saw it."""
    span = span_text(seconds)
    if is_exact:
        return f"for {span}"
    # Minutes are rounded down, so "over" is true of them. Of a few seconds, it would sound like a measurement.
    return f"for at least {span}" if seconds < _MINUTE else f"for over {span}"
