"""The nodes of a region: which of them count, and their names."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Node


def node(name: str = "c1", id: str = "11111111-a", status: str = "ready", **fields: Any) -> Node:
    return Node(id, name, status=status, **fields)


def names(*nodes: Node) -> list[str]:
    return [each.name for each in Nodes(nodes).current]


def test_nodes_are_sorted_by_name() -> None:
    assert names(node("c2", "1"), node("c1", "2")) == ["c1", "c2"]


def test_oldest_of_several_namesakes_keeps_the_name() -> None:
    young = node("ubuntu", "22222222-b", create_index=9)
    old = node("ubuntu", "11111111-a", create_index=5)

    assert [(each.name, each.id) for each in Nodes((young, old)).current] == [
        ("ubuntu", "11111111-a"),
        ("ubuntu-22222222", "22222222-b"),
    ]


def test_name_is_unique_if_the_ids_begin_alike() -> None:
    assert names(*(node(id=f"11111111-{end}") for end in "abc")) == ["c1", "c1-11111111", "c1-11111111-c"]


def test_node_that_has_the_name_of_a_renamed_one_is_renamed() -> None:
    imitated = node("c1", "22222222-b", create_index=2)
    imitator = node("c1-22222222", "33333333-c", create_index=3)

    assert names(node(create_index=1), imitated, imitator) == ["c1", "c1-22222222", "c1-22222222-33333333"]


DOWN = node(status="down", address="10.0.0.1", create_index=5, modify_index=20)


@pytest.mark.parametrize(
    ("other", "is_replaced"),
    [
        pytest.param(node(id="2", address="10.0.0.1", create_index=7), True, id="same address"),
        pytest.param(node(id="2", address="10.0.0.2", create_index=21), True, id="created after it went down"),
        pytest.param(node(id="2", address="10.0.0.2", create_index=7), False, id="created before it went down"),
        pytest.param(node("c2", id="2", address="10.0.0.1", create_index=21), False, id="other name"),
        pytest.param(node(id="2", status="down", address="10.0.0.1", create_index=21), False, id="down, too"),
    ],
)
def test_down_node_is_left_out_if_it_was_replaced(other: Node, is_replaced: bool) -> None:
    assert (DOWN.id not in {each.id for each in Nodes((DOWN, other)).current}) is is_replaced


def test_counts_are_of_current_nodes_with_zeros() -> None:
    replacement = node(id="2", address="10.0.0.1", eligible=False)
    counts = Nodes((DOWN, replacement, node("c2", "3", eligible=True), node("c3", "4", eligible=None))).counts

    assert len(counts) == 8
    assert {key: number for key, number in counts.items() if number} == {("ready", True): 1, ("ready", False): 1}


def test_one_new_machine_does_not_hide_several_dead_machines_with_its_name():
    dead = [
        node(id=f"{number}0000000-a", status="down", address=f"10.0.0.{number}", modify_index=20 + number)
        for number in (1, 2, 3)
    ]
    new = node(id="40000000-a", address="10.0.0.4", create_index=30)

    assert {each.id[0] for each in Nodes((*dead, new)).current} == {"1", "2", "4"}


def test_machine_that_was_rebuilt_twice_is_one_node():
    second = node(id="2", status="down", address="10.0.0.2", create_index=21, modify_index=30)
    third = node(id="3", address="10.0.0.3", create_index=31)

    assert Nodes((DOWN, second, third)).current == (third,)
