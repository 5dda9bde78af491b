"""The whole exporter and its regions: when the list of nodes is read, how often, and what has to wait for it."""

from __future__ import annotations

import threading
from dataclasses import replace

import pytest

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.app.runtime import Runtime
from nomad_exporter.config.model import build_config
from nomad_exporter.nodes.read.source import FIRST_PAGE, NODE_LIST
from nomad_exporter.nomad.sources import HEALTH
from tests.simulation.history import History
from tests.simulation.scene import Scene
from tests.simulation.transport import SimulatedTransport
from tests.support.answers import AGENT
from tests.support.pages import ReplayingTransport
from tests.support.recordings import situation
from tests.support.schedules import PATIENCE, Calls
from tests.support.scraping import lines_of
from tests.support.settings import settings

pytestmark = pytest.mark.no_cover  # The simulation runs on greenlets.

INTERVAL = 15.0


@pytest.fixture
def requests(monkeypatch):
    """Record the paths of all requests of a simulated exporter."""
    paths = []
    get = SimulatedTransport.get

    def record(transport, path, *arguments, **options):
        paths.append(path)
        return get(transport, path, *arguments, **options)

    monkeypatch.setattr(SimulatedTransport, "get", record)
    return paths


@pytest.fixture(params=["listed", "server seed"])
def scene(request, requests):
    scene = Scene(History(layout=request.param, clients=3))
    yield scene
    scene.exporter.kill()


def pass_seconds(scene, seconds):
    scene.exporter.loop.run_until(scene.now + seconds)


def node_lines(scene, family):
    page = scene.exporter.get("/metrics").body.decode()
    return [line for line in lines_of(page) if line.startswith(family)]


def test_nodes_are_exported_soon_after_the_start(scene):
    pass_seconds(scene, 3.0)

    assert len(node_lines(scene, "nomad_node_info")) == 3


@pytest.mark.ci
def test_busy_region_is_listed_once_in_each_interval_and_discovery_repeats_no_filter(scene, requests):
    pass_seconds(scene, 6 * INTERVAL)
    requests.clear()
    pass_seconds(scene, 20 * INTERVAL)

    assert requests.count(FIRST_PAGE) == 20
    assert len([path for path in requests if "next_token" in path]) == 20
    assert [path for path in requests if path.startswith("/v1/nodes") and "filter" in path] == []


@pytest.mark.ci
def test_node_that_goes_down_is_seen_within_one_interval(scene):
    pass_seconds(scene, 6 * INTERVAL)
    cluster = scene.datacenter.cluster
    node_id = cluster.world.agents["c2"].setup.id
    cluster.kill("c2")
    while cluster.world.nodes["global"][node_id].status != "down":
        pass_seconds(scene, 1.0)
    pass_seconds(scene, INTERVAL)

    (down,) = [
        line for line in node_lines(scene, "nomad_node_status") if line.labels["status"] == "down" and line.value == 1
    ]
    assert 'agent="c2"' in down


def test_region_without_monitored_servers_is_no_longer_read_or_exported(requests):
    scene = Scene(History(clients=3))
    pass_seconds(scene, INTERVAL)
    configuration = scene.exporter.configuration
    clients = tuple(entry for entry in configuration.listed if entry.is_client)
    scene.exporter.reload(replace(configuration, listed=clients))
    lines = node_lines(scene, "nomad_node_")
    requests.clear()
    pass_seconds(scene, 2 * INTERVAL)
    scene.exporter.kill()

    assert lines == []
    assert [path for path in requests if path.startswith(NODE_LIST.path)] == []


class ServerWithEndlessList(ReplayingTransport):
    """A healthy server whose list of nodes occupies the thread until ``close``, as decoding a long list does."""

    def __init__(self):
        super().__init__(situation("2.0.5/healthy/s2-leader"))
        self.agent = AGENT
        self.health_polls_meanwhile = Calls()
        self._is_listing = False
        self._closed = threading.Event()

    def get(self, path, seconds, body_limit, *, accepts_gzip=False, with_jobs_token=False):
        if path.startswith(NODE_LIST.path):
            self._is_listing = True
            assert self._closed.wait(PATIENCE)
        if path == HEALTH.path and self._is_listing:
            self.health_polls_meanwhile()
        return super().get(path, PATIENCE, body_limit)

    def close(self):
        self._closed.set()


def test_long_list_delays_no_poll_of_an_agent():
    server = ServerWithEndlessList()
    config = build_config(settings(health_interval=0.1), (AGENT,))
    exporter = Exporter(config, lambda: config, runtime=Runtime(transport=lambda *_: server))
    exporter.start()
    try:
        assert server.health_polls_meanwhile.wait_for(3)
    finally:
        exporter.stop()
