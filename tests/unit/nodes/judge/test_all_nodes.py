"""The condition of a single node, and what the exporter remembers about it."""

from __future__ import annotations

import pytest

from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.model import NodeNames, Nodes
from nomad_exporter.nodes.read.node import Drain, Driver, Node
from tests.unit.nodes.judge.fleet import HOUR, Fleet

COMPLETE = Drain(is_complete=True, updated_at="then")
NOT_COMPLETE = Drain(is_complete=False, updated_at="then")


def condition_of(**fields):
    (judged,) = judge_nodes(Nodes((Node("1", "c1", **fields),)), None, 0.0).nodes
    return judged.condition


@pytest.mark.parametrize(
    ("status", "eligible", "last_drain", "expected"),
    [
        ("ready", True, None, "ready"),
        ("ready", True, COMPLETE, "ready"),
        ("ready", False, None, "ineligible"),
        ("ready", False, COMPLETE, "ineligible"),
        ("ready", None, None, "unknown"),
        ("", True, None, "unknown"),
        ("initializing", True, None, "initializing"),
        ("down", True, None, "lost"),
        ("down", True, COMPLETE, "lost"),
        ("down", False, None, "lost"),
        ("down", False, NOT_COMPLETE, "lost"),
        ("down", None, COMPLETE, "lost"),
        ("down", False, COMPLETE, "drained"),
        ("disconnected", True, None, "disconnected"),
        ("disconnected", False, None, "disconnected"),
        ("disconnected", False, COMPLETE, "drained"),
    ],
)
def test_condition_follows_from_status_eligibility_and_last_drain(status, eligible, last_drain, expected):
    assert condition_of(status=status, eligible=eligible, last_drain=last_drain, has_drain_history=True) == expected


@pytest.mark.parametrize(("eligible", "expected"), [(True, "lost"), (False, "drained")])
def test_before_nomad_1_1_eligibility_decides(eligible, expected):
    assert condition_of(status="down", eligible=eligible, has_drain_history=False) == expected


def test_node_is_draining_until_its_drain_ends():
    assert condition_of(status="ready", eligible=False, draining=True) == "draining"


def test_old_drain_does_not_count_after_the_node_was_eligible_again():
    fleet = Fleet("c1")
    fleet.drain("c1")
    fleet.change("c1", eligible=True)
    fleet.change("c1", eligible=False)
    fleet.kill("c1")
    assert fleet["c1"].condition == "lost"

    fleet.drain("c1")
    assert fleet["c1"].condition == "drained"


def test_time_of_a_condition_is_exact_only_if_the_change_was_seen():
    fleet = Fleet("c1", "c2")
    start = fleet.now
    fleet.wait(HOUR)
    fleet.change("c1", eligible=False)
    fleet.wait(HOUR)
    fleet.change("c1", version="2.0.5")

    assert (fleet["c1"].since, fleet["c1"].is_since_exact) == (start + HOUR, True)
    assert (fleet["c2"].since, fleet["c2"].is_since_exact) == (start, False)


@pytest.mark.parametrize("status", ["down", "disconnected"])
def test_drivers_of_a_node_without_heartbeats_are_not_known(status):
    docker = Driver("docker", is_healthy=False, description="Failed to connect to docker daemon")
    fleet = Fleet("c1", "c2")
    fleet.change("c1", drivers=(docker, Driver("exec", is_healthy=True)))
    assert [judged.unhealthy_drivers for judged in fleet.judged.with_unhealthy_drivers] == [(docker,)]

    fleet.change("c1", status=status)
    assert fleet["c1"].drivers == ()
    assert fleet.judged.with_unhealthy_drivers == ()


def test_unchanged_list_is_not_judged_again_unless_the_names_differ():
    judged = Fleet("c1").judged
    listed = judged.answer.listed
    renamed = judge_nodes(Nodes(listed, names=NodeNames(by_id={"c1": "c1.east"})), judged, 0.0)

    assert judge_nodes(Nodes(listed, index=99), judged, 0.0) is judged
    assert [each.node.name for each in renamed.nodes] == ["c1.east"]
    assert renamed.nodes[0].since == judged.nodes[0].since
