"""The comparison of the health gauges in docs/reference/metrics.md holds for the ``/metrics`` of recorded agents."""

import re

import pytest

from nomad_exporter.agents.poller import poll
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.pages import NOW, TIMEOUT, ReplayingTransport, app_state_of, failed, get, handle, store_of
from tests.support.queries import PAGE
from tests.support.recordings import situation

RECORDINGS = {
    "leaderless": "no-leader-for-long/s3-follower",
    "cut-off": "servers-unreachable/c1-client",
    # The fixture kills this agent.
    "dead": "healthy/s3-follower",
}


@pytest.fixture(scope="module")
def samples():
    """Return the value of each series about an agent that the exporter serves."""
    recordings = {name: situation(f"2.0.5/{path}") for name, path in RECORDINGS.items()}
    lines = []
    for name, recording in recordings.items():
        readings = [poll(source, ReplayingTransport(recording), lambda: NOW, TIMEOUT) for source in (HEALTH, SELF)]
        if name == "dead":
            readings += [failed(HEALTH), failed(SELF)] * 3
        # The recordings are from different moments, so each gets its own exporter.
        store = store_of(*readings, name=name)
        lines += handle(app_state_of(store), get("/metrics"), NOW).body.decode().splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if line.startswith("nomad_agent_"))


@pytest.mark.parametrize("gauge", ["nomad_agent_up", "nomad_agent_healthy", "nomad_agent_live", "nomad_agent_ready"])
def test_comparison_of_the_gauges_has_the_served_values(samples, gauge):
    [cells] = re.findall(rf"^\| `{gauge}` \| [^|]+\? \| (.+) \|$", PAGE, re.MULTILINE)

    def served(name):
        prefix = f'{gauge}{{agent="{name}"'
        return next((f"{float(value):g}" for series, value in samples.items() if series.startswith(prefix)), "absent")

    assert cells.split(" | ") == [served("dead"), served("leaderless"), served("cut-off")]
