"""The whole exporter in simulated time: agents that hang are polled less often, and healthy agents on time."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise

import pytest

from nomad_exporter.schedule.schedule import MIN_TICK_SECONDS
from tests.support.recordings import situation
from tests.support.simulated_exporter import SimulatedExporter

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.

HEALTHY = [f"healthy-{number}" for number in range(30)]
HANGING = [f"hanging-{number}" for number in range(30)]

INTERVAL = 5.0
SECONDS = 130.0

every_source = pytest.mark.parametrize("path", ["/v1/agent/health?stale", "/v1/agent/self"], ids=["health", "self"])


@pytest.fixture(scope="module")
def exporter() -> Iterator[SimulatedExporter]:
    """Yield an exporter that has polled all agents for ``SECONDS``."""
    hanging = dict.fromkeys(HANGING, situation("2.0.5/frozen/s1-follower"))
    healthy = dict.fromkeys(HEALTHY, situation("2.0.5/healthy/c1-client"))
    with closing(SimulatedExporter(hanging | healthy, interval=INTERVAL, health_interval=INTERVAL)) as started:
        started.run(SECONDS)
        yield started


def pauses(exporter: SimulatedExporter, name: str, path: str) -> list[float]:
    """Return the seconds between the polls of an agent, without the first poll, which is not at the agent's phase."""
    times = exporter.request_times(name, path)[1:]
    return [later - earlier for earlier, later in pairwise(times)]


@every_source
def test_healthy_agents_are_polled_in_every_interval(exporter: SimulatedExporter, path: str) -> None:
    expected = [INTERVAL] * 24
    for name in HEALTHY:
        assert pauses(exporter, name, path)[:24] == pytest.approx(expected, abs=MIN_TICK_SECONDS), name


@every_source
def test_pauses_of_hanging_agents_grow_to_thirty_seconds(exporter: SimulatedExporter, path: str) -> None:
    expected = [20.0, 30.0, 30.0]
    for name in HANGING:
        assert pauses(exporter, name, path)[:3] == pytest.approx(expected, abs=MIN_TICK_SECONDS), name
