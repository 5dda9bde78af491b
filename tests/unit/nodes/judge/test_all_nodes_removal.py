"""Nodes that Nomad removes from its list."""

from __future__ import annotations

import pytest

from nomad_exporter.nodes.judge.all_nodes import AUTOSCALED_SECONDS, judge_nodes
from nomad_exporter.nodes.judge.texts import describe_node, node_remedy
from nomad_exporter.nodes.judge.verdict import KEPT_SECONDS
from nomad_exporter.nodes.read.model import Nodes
from tests.unit.nodes.judge.fleet import MINUTE, Fleet


@pytest.fixture
def fleet():
    """Return a fleet whose node ``a`` was lost a minute ago, and has just been collected."""
    fleet = Fleet("a", "b")
    fleet.kill("a")
    fleet.wait(MINUTE)
    fleet.purge("a")
    return fleet


def after(fleet, seconds):
    """Return the judgement of the very same list, so many seconds after the loss."""
    return judge_nodes(Nodes(fleet.judged.listed), fleet.judged, fleet.now - MINUTE + seconds)


def test_collected_node_stays_lost_for_an_hour_after_its_loss(fleet):
    assert fleet.missing == {"a"}
    assert after(fleet, KEPT_SECONDS - 1) is fleet.judged
    assert list(after(fleet, KEPT_SECONDS).by_id) == ["b"]


def test_texts_state_the_end_and_do_not_ask_nomad_about_the_node(fleet):
    assert describe_node(fleet["a"]).endswith("the exporter forgets it 60 minutes after the loss.")
    assert node_remedy(fleet["a"], "west").command == "nomad node status -region=west"


@pytest.mark.parametrize(("node_id", "name"), [("a", "a"), ("c", "a"), ("c", "c")], ids=["back", "rebuilt", "replaced"])
def test_registration_ends_the_loss(fleet, node_id, name):
    fleet.join(node_id, name=name)

    assert not fleet.missing
    assert (fleet[node_id].node.name, fleet[node_id].is_removed) == (name, False)


def test_nodes_that_were_not_lost_are_forgotten_at_once():
    fleet = Fleet("ready", "drained", "disconnected", "replaced")
    fleet.kill("replaced")
    fleet.join("new")
    fleet.drain("drained")
    fleet.kill("drained")
    fleet.change("disconnected", status="disconnected")

    for name in ("ready", "drained", "disconnected", "replaced"):
        fleet.purge(name)

    assert list(fleet.judged.by_id) == ["new"]


def test_group_stays_autoscaled_for_a_day_without_its_replaced_node(fleet):
    fleet.join("c")
    fleet.read()

    assert "a" not in fleet.judged.by_id
    assert after(fleet, AUTOSCALED_SECONDS - 1).autoscaled_groups == {fleet["c"].node.group}
    assert not after(fleet, AUTOSCALED_SECONDS).autoscaled_groups
