"""The status page and the probes of a real exporter, while ephemeral clients go away."""

from dataclasses import replace

import pytest

from tests.simulation.watched import WatchedCluster, discovering, listing, machines

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

SETUPS = [replace(each, node_pool="spot") if each.name in ("c1", "c2") else each for each in machines(servers=1)]
CONFIGS = {"discovered": discovering(), "listed": listing(SETUPS)}


@pytest.mark.parametrize("config", CONFIGS.values(), ids=CONFIGS)
def test_dead_and_cut_off_clients_are_no_fault_but_are_never_called_ready(config):
    with WatchedCluster(SETUPS) as watched:
        exporter = watched.start_exporter({**config, "verdict": {"ephemeral_pools": ["spot"]}})
        watched.watch(1)
        watched.cluster.kill("c1")
        watched.cluster.disconnect("c2")
        for _ in range(10):
            watched.watch(0.5)
            assert exporter.get_page("/health/problems")

        page = exporter.get_page("/")
        assert page.startswith("Status: ok")
        assert "1 ready, 2 vanished" in page
        assert exporter.get_page("/health/ready?agent=c1") is None
        assert exporter.get_page("/health/ready?agent=c2") is None
        assert exporter.get_page("/health/ready?agent=c3")
        # A listed client is expected until the configuration lacks it.
        assert bool(exporter.get_page("/health/ready?cluster=default")) is ("discover" in config)
