"""Tests of the nodes in the state store: events, TTL expiry and drains."""

from __future__ import annotations

from nomad_sim.model.nodes import (
    MAX_EVENTS,
    READY,
    Drain,
    Node,
    expired,
    finish_drain,
    mark_silent,
    record_heartbeat,
    set_eligibility,
    start_drain,
)
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup

C1, C2 = (Setup(name, f"id-{name}", server=False, client=True) for name in ("c1", "c2"))
LEADER_SINCE = 50.0
TIMING = Timing()
KNOWN = {"id-c1": Node(C1, READY, create_index=7, modify_index=7, last_heartbeat=100.0, ttl=12.0)}


def test_only_the_newest_events_are_kept() -> None:
    nodes = KNOWN
    for index in range(10, 40, 2):
        nodes = mark_silent(nodes, ("id-c1",), index, 123.0, TIMING)
        nodes = record_heartbeat(nodes, C1, index + 1, 130.0, 15.0)

    assert [event.index for event in nodes["id-c1"].events] == list(range(40 - MAX_EVENTS, 40))


def test_node_expires_after_ttl_and_grace() -> None:
    assert expired(KNOWN, 122.0, LEADER_SINCE, TIMING) == ()
    assert expired(KNOWN, 122.1, LEADER_SINCE, TIMING) == ("id-c1",)


def test_node_has_failover_ttl_and_no_grace_under_a_new_leader() -> None:
    assert expired(KNOWN, 410.0, 110.0, TIMING) == ()
    assert expired(KNOWN, 410.1, 110.0, TIMING) == ("id-c1",)


def test_down_node_does_not_expire_again() -> None:
    assert expired(mark_silent(KNOWN, ("id-c1",), 8, 123.0, TIMING), 200.0, LEADER_SINCE, TIMING) == ()


def test_drained_node_stays_ineligible() -> None:
    draining = start_drain(KNOWN, "id-c1", 8, 110.0)
    drained = finish_drain(draining, "id-c1", 9, 114.0)["id-c1"]

    assert (draining["id-c1"].is_draining, draining["id-c1"].eligible) == (True, False)
    assert (drained.is_draining, drained.eligible, drained.modify_index) == (False, False, 9)
    assert drained.last_drain == Drain(110.0, 114.0, "complete")


def test_eligibility_cancels_a_drain() -> None:
    node = set_eligibility(start_drain(KNOWN, "id-c1", 8, 110.0), "id-c1", True, 9)["id-c1"]

    assert (node.is_draining, node.eligible, node.last_drain) == (False, True, Drain(110.0, 110.0, "canceled"))


def test_ineligibility_does_not_end_a_drain() -> None:
    assert set_eligibility(start_drain(KNOWN, "id-c1", 8, 110.0), "id-c1", False, 9)["id-c1"].is_draining
