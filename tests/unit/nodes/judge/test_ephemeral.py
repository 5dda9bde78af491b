"""The condition of the nodes in ephemeral pools and classes."""

from __future__ import annotations

import pytest

from nomad_exporter.nodes.events import NodeChange, compare_nodes
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Drain
from tests.support.node_lists import REGION, down, judged, node

SPOT = EphemeralNodes(pools=frozenset({"spot"}), classes=frozenset({"m5.large"}))


@pytest.mark.parametrize(
    ("listed", "expected"),
    [
        ([down("a", pool="spot")], "vanished"),
        ([node("a", status="disconnected", node_class="m5.large")], "vanished"),
        ([down("a", pool="spot", modify_index=5), node("b", pool="spot", create_index=6)], "vanished"),
        ([down("a", pool="spot", eligible=False, last_drain=Drain(is_complete=True))], "drained"),
        ([node("a", pool="spot")], "ready"),
        ([down("a", pool="spot-2", node_class="m5xlarge")], "lost"),
        ([down("a", node_class="spot")], "lost"),
    ],
)
def test_only_a_missing_node_with_a_whole_name_has_vanished(listed, expected):
    assert judged(*listed, ephemeral=SPOT).by_id["id-a"].condition == expected


def test_same_list_follows_a_reload_and_keeps_the_time_of_the_loss():
    nodes = Nodes((down("a", pool="spot"),))

    lost = judge_nodes(nodes, None, 0.0)
    vanished = judge_nodes(nodes, lost, 1.0, SPOT)
    lost_again = judge_nodes(nodes, vanished, 2.0)

    assert vanished.nodes[0].condition == "vanished"
    assert judge_nodes(nodes, vanished, 2.0, SPOT) is vanished
    assert lost_again.nodes == lost.nodes


def test_collected_node_is_remembered_but_a_purged_node_is_not():
    before = judged(down("a", pool="spot"), node("b", pool="spot", status="disconnected"), ephemeral=SPOT)

    after = judged(after=before, ephemeral=SPOT)

    assert [(each.node.name, each.condition) for each in after.nodes] == [("a", "vanished")]


def test_vanishing_is_an_event():
    before = judged(node("a", pool="spot"), ephemeral=SPOT)
    after = judged(down("a", pool="spot"), after=before, ephemeral=SPOT)

    _, [event] = compare_nodes({REGION: before}, {REGION: after}, {REGION})

    assert event.kind is NodeChange.VANISHED
