"""The whole exporter in simulated time: what a reload keeps of an agent whose settings are unchanged."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from nomad_exporter.schedule.schedule import MIN_TICK_SECONDS
from tests.support.recordings import situation
from tests.support.scraping import lines_of
from tests.support.simulated_exporter import SimulatedExporter

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.

CLIENT = situation("2.0.5/healthy/c1-client")
HEALTH_PATH = "/v1/agent/health?stale"
HEALTH_INTERVAL = 5.0

every_reload = pytest.mark.parametrize(
    "names",
    [["c1", "c2"], ["c2", "c1"], ["c1"], ["c0", "c1", "c2"]],
    ids=["same agents", "other order", "agent removed", "agent added"],
)


@pytest.fixture
def exporter() -> Iterator[SimulatedExporter]:
    """Yield an exporter that has polled ``c1`` and ``c2`` for a minute."""
    with closing(SimulatedExporter({"c1": CLIENT, "c2": CLIENT}, health_interval=HEALTH_INTERVAL)) as started:
        started.run(60.0)
        yield started


def reload(exporter: SimulatedExporter, names: list[str]) -> None:
    exporter.situations = dict.fromkeys(names, CLIENT)
    exporter.reload()


def series_of(exporter: SimulatedExporter, name: str) -> list[str]:
    """Return all sample lines about an agent."""
    lines = lines_of(exporter.get("/metrics").body)
    return [line for line in lines if f'agent="{name}"' in line]


@every_reload
def test_unchanged_agent_keeps_its_connections(exporter: SimulatedExporter, names: list[str]) -> None:
    reload(exporter, names)
    exporter.run(60.0)

    (transport,) = [transport for transport in exporter.transports if transport.agent.name == "c1"]
    assert not transport.is_closed


@every_reload
def test_unchanged_agent_keeps_all_counters_and_values(exporter: SimulatedExporter, names: list[str]) -> None:
    before = series_of(exporter, "c1")
    reload(exporter, names)

    assert 'nomad_agent_up{agent="c1",nomad_cluster="default"} 1' in before
    assert series_of(exporter, "c1") == before


@every_reload
def test_unchanged_agent_is_polled_at_its_usual_times(exporter: SimulatedExporter, names: list[str]) -> None:
    last_poll = exporter.request_times("c1", HEALTH_PATH)[-1]
    exporter.requests.clear()
    reload(exporter, names)
    exporter.run(2 * HEALTH_INTERVAL)

    expected = [last_poll + HEALTH_INTERVAL, last_poll + 2 * HEALTH_INTERVAL]
    assert exporter.request_times("c1", HEALTH_PATH) == pytest.approx(expected, abs=MIN_TICK_SECONDS)


def test_connections_of_a_removed_agent_are_closed(exporter: SimulatedExporter) -> None:
    reload(exporter, ["c1"])

    assert [transport.agent.name for transport in exporter.transports if transport.is_closed] == ["c2"]
