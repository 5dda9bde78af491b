"""Families about nodes: the lines of recorded nodes, each region once, and no more than the budget allows."""

from __future__ import annotations

from typing import Any

from msgspec import structs

from nomad_exporter.agents.budget import Budget
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.metrics.render import Rendered, render_agent
from nomad_exporter.nomad.sources import HEALTH, NODES, SELF, Reply
from nomad_exporter.nomad.sources.nodes import Node, Nodes
from tests.support.answers import agent
from tests.support.pages import NOW, get, handle, recorded, site_of
from tests.support.recordings import read_nodes

LEADER, FOLLOWER = "2.0.5/healthy/s2-leader", "2.0.5/healthy/s1-follower"


def region(**lists: Any) -> Store[Rendered]:
    """Return a store of servers of one region, given by name, each with a list of nodes; the later ones are newer."""
    store = Store(map(agent, lists), render_agent)
    for number, (name, nodes) in enumerate(lists.items()):
        for source in (HEALTH, SELF):
            store.record(agent(name), recorded(source, LEADER if number else FOLLOWER))
        store.record(agent(name), Reading(NODES, nodes, NOW + number, 0.0))
    return store


def lines(store: Store[Rendered], prefix: str) -> list[str]:
    """Return the samples whose lines begin with ``prefix``, without the labels of the cluster."""
    page = handle(site_of(store), get("/metrics"), NOW + 5).body.decode()
    page = page.replace(',nomad_cluster="default",nomad_region="global"', "")
    return [line for line in page.splitlines() if line.startswith(prefix)]


def test_recorded_nodes_are_exported() -> None:
    answer = read_nodes("workloads/leader/nodes.json")
    store = region(s1=NODES.read(Reply(200, answer.body, answer.headers)))

    assert [line for line in lines(store, "nomad_node_status") if line.endswith(" 1")] == [
        'nomad_node_status{agent="c1",status="ready"} 1',
        'nomad_node_status{agent="c2",status="ready"} 1',
        'nomad_node_status{agent="c3",status="ready"} 1',
        'nomad_node_status{agent="c4",status="down"} 1',
    ]
    assert [line[-1] for line in lines(store, "nomad_node_eligible")] == ["1", "0", "0", "1"]
    assert lines(store, "nomad_node_info")[0] == (
        'nomad_node_info{agent="c1",node_id="6272c41b-cbf7-8785-8005-8783654d3433",address="127.0.41.101",'
        'datacenter="dc1",node_pool="default",node_class="",version="2.0.5"} 1'
    )


def test_region_has_only_the_newest_list() -> None:
    store = region(s1=Nodes((Node("1", "old", eligible=True),)), s2=Nodes((Node("2", "new", eligible=True),)))

    assert lines(store, "nomad_node_eligible") == ['nomad_node_eligible{agent="new"} 1']
    assert [entry.snapshot[NODES].answer is None for entry in store.entries()] == [True, False]


def test_what_was_not_reported_is_absent() -> None:
    store = region(s1=Nodes((Node("1", "c1"),)))

    assert [line.partition("{")[0] for line in lines(store, "nomad_node_")] == ["nomad_node_info"]


def test_nodes_beyond_the_budget_are_left_out_and_counted() -> None:
    nodes = Nodes(tuple(Node(str(number), f"c{number}") for number in range(3)))
    snapshot = Snapshot(agent("s1"))
    before = structs.replace(render_agent(snapshot, None, None), node_labels=Budget(2, 3600.0))
    after = render_agent(snapshot.after(Reading(NODES, nodes, NOW, 0.0)), NODES, before)

    assert [node.name for node in after.nodes] == ["c0", "c1"]
    assert after.answers[NODES].omitted.endswith(b'source="nodes",kind="nodes"} 1\n')
