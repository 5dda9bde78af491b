"""Families about nodes: the lines of recorded nodes, and of nodes that lack values."""

from __future__ import annotations

from typing import Any

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Driver, Node
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF, Reply
from tests.support.pages import NOW, app_state_of, get, handle, recorded, store_of
from tests.support.recordings import read_nodes
from tests.support.regions import ANY_SERVER, region_store
from tests.support.scraping import Line, lines_of

LEADER = "2.0.5/healthy/s2-leader"


def page_with(nodes: Any) -> str:
    """Return the metrics of a server whose region has these nodes."""
    store = store_of(recorded(HEALTH, LEADER), recorded(SELF, LEADER))
    regions = region_store()
    regions.record(RegionKey("default", "global"), Reading(NODES, nodes, NOW, 0.0), ANY_SERVER)
    return handle(app_state_of(store, regions=regions), get("/metrics"), NOW + 5).body.decode()


def lines(page: str, prefix: str) -> list[Line]:
    """Return the samples whose lines begin with ``prefix``, without the labels of the cluster."""
    return [line for line in lines_of(page, nomad_cluster="default", nomad_region="global") if line.startswith(prefix)]


def test_recorded_nodes_are_exported() -> None:
    answer = read_nodes("workloads/leader/nodes.json")
    page = page_with(NODE_LIST.read(Reply(200, answer.body, answer.headers)))

    assert [line for line in lines(page, "nomad_node_status") if line.value == 1] == [
        'nomad_node_status{agent="c1",status="ready"} 1',
        'nomad_node_status{agent="c2",status="ready"} 1',
        'nomad_node_status{agent="c3",status="ready"} 1',
        'nomad_node_status{agent="c4",status="down"} 1',
    ]
    assert [line.value for line in lines(page, "nomad_node_eligible")] == [1, 0, 0, 1]
    assert lines(page, "nomad_node_info")[0] == (
        'nomad_node_info{agent="c1",node_id="6272c41b-cbf7-8785-8005-8783654d3433",address="127.0.41.101",'
        'datacenter="dc1",node_pool="default",node_class="",version="2.0.5"} 1'
    )


def test_what_was_not_reported_is_absent() -> None:
    page = page_with(Nodes((Node("1", "c1"),)))

    assert [line.partition("{")[0] for line in lines(page, "nomad_node_")] == [
        "nomad_node_condition",
        "nomad_node_info",
    ]
    assert 'condition="unknown"' in lines(page, "nomad_node_condition")[0]


def test_each_node_has_one_condition_with_its_pool_and_class():
    reclaimed = Node("1", "spot-1", pool="spot", node_class='a"b', status="down", eligible=True, modify_index=5)
    successor = Node("2", "spot-2", pool="spot", node_class='a"b', status="ready", eligible=True, create_index=6)

    assert lines(page_with(Nodes((reclaimed, successor))), "nomad_node_condition") == [
        r'nomad_node_condition{agent="spot-1",condition="replaced",node_pool="spot",node_class="a\"b"} 1',
        r'nomad_node_condition{agent="spot-2",condition="ready",node_pool="spot",node_class="a\"b"} 1',
    ]


def test_drivers_are_exported_only_for_nodes_that_send_heartbeats():
    drivers = (Driver("docker", is_healthy=False), Driver("exec", is_healthy=True))
    ready = Node("1", "c1", status="ready", eligible=True, drivers=drivers)
    down = Node("2", "c2", status="down", eligible=True, drivers=drivers)

    assert lines(page_with(Nodes((ready, down))), "nomad_node_driver_healthy") == [
        'nomad_node_driver_healthy{agent="c1",driver="docker"} 0',
        'nomad_node_driver_healthy{agent="c1",driver="exec"} 1',
    ]
    assert lines(page_with(Nodes((ready, down))), "nomad_node_driver_failing") == [
        'nomad_node_driver_failing{agent="c1",driver="docker"} 1'
    ]
