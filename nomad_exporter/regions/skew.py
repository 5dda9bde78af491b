"""The *skew* of a region: the whole seconds by which Nomad's clock is ahead of the exporter's wall clock.

Nomad dates allocations, deployments, launches and the events of nodes. So a region is read and judged by Nomad's clock,
and every Unix time in its answers and judgements is a time on that clock. Problems are dated by the exporter's clock.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from statistics import median_high, median_low
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import HEALTH

TOLERANCE = 2.0
"""By how many seconds the answers must contradict a skew before it changes."""

_RESOLUTION = 1.0  # The header Date has whole seconds.


class _Bounds(NamedTuple):
    """The skews that agree with an answer, which the agent may have dated at any moment of the poll."""

    lowest: float
    highest: float


def find_skew(agents: Iterable[Snapshot], now: Instant, previous: int = 0) -> int:
    """Return the skew that the newest answers of these ``agents`` show, or 0 if no answer has a date.

    The majority decides, because a server with a wrong clock serves the times that other agents have written. The
    ``previous`` skew stays while it agrees with the answers, so that neither rounding nor a slow answer moves any time.
    """
    bounds = list(_bounds(agents, now))
    if not bounds:
        return 0
    lowest = median_low(each.lowest for each in bounds)
    highest = median_high(each.highest for each in bounds)
    for skew in (previous, 0):
        if lowest - TOLERANCE <= skew <= highest + TOLERANCE:
            return skew
    return round((lowest + highest) / 2)


def _bounds(agents: Iterable[Snapshot], now: Instant) -> Iterator[_Bounds]:
    for agent in agents:
        health = agent[HEALTH]
        reading = health.last
        if reading is None or reading.date is None or health.failure:
            continue
        # The age is monotonic, so the bounds also hold if the wall clock has been set since the poll.
        lowest = reading.date + now.since(reading.ended) - now.wall
        yield _Bounds(lowest, lowest + reading.seconds + _RESOLUTION)
