"""Incidents with TLS on the demo's own Prometheus. tests/contract/alerts/ simulates all others."""

from __future__ import annotations

from pathlib import Path

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from tests.support.demo import WITH_TLS, running_demo
from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool
from tests.support.waiting import LONG_INTERVAL, eventually

# A demo without CPU time misses its own heartbeats, which raises other alerts.
pytestmark = [pytest.mark.full, pytest.mark.alone, pytest.mark.timeout(900)]

PACE = "5"
"""The pace of the demo. Its alerts are a hundred times as fast as in production."""

LONGEST = 400.0
"""The maximum seconds until an alert fires. The slowest takes 25 on an idle machine."""


WITH_TELEMETRY = "job-does-not-fit"
"""An incident with an alert about Nomad's own telemetry, for which Prometheus must find and scrape the agents."""

HEALTHY = "min(nomad_cluster_failure_tolerance) == 1"
"""The exporter knows the voters of all clusters, and any one of them can be lost."""


@pytest.fixture(scope="module")
def demo():
    require_tool("prometheus")
    with running_demo("--prometheus", "--pace", PACE, "--acl", "--tls") as started:
        yield started


@pytest.mark.parametrize("name", [*WITH_TLS, WITH_TELEMETRY])
def test_alerts_fire_and_end(demo, name):
    incident = INCIDENTS[name]
    prometheus = Prometheus(demo.prometheus, Path(), 1)

    eventually(lambda: prometheus.query(HEALTHY) and not prometheus.firing_names(), LONGEST, LONG_INTERVAL)
    eventually(lambda: demo.run_incident(f"{name}/1").ok)  # Refused until the cluster is healthy.
    eventually(lambda: prometheus.firing_names() >= set(incident.alerts), LONGEST, LONG_INTERVAL)

    for number in range(2, len(incident.steps) + 1):
        assert demo.run_step(name, number).ok
    eventually(lambda: prometheus.firing_names().isdisjoint(incident.alerts), LONGEST, LONG_INTERVAL)
