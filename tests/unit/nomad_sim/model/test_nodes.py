"""Tests of the nodes in the state store: registration, TTL expiry and allocations."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model.nodes import (
    DOWN,
    MAX_EVENTS,
    READY,
    Drain,
    Event,
    Node,
    expired,
    finish_drain,
    is_ready,
    mark_silent,
    record_heartbeat,
    set_allocations,
    set_eligibility,
    start_drain,
)
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup

C1, C2 = (Setup(name, f"id-{name}", server=False, client=True) for name in ("c1", "c2"))
LEADER_SINCE = 50.0
TIMING = Timing()
KNOWN = {"id-c1": Node(C1, READY, create_index=7, modify_index=7, last_heartbeat=100.0, ttl=12.0)}


def test_new_client_is_registered_at_the_index() -> None:
    assert record_heartbeat(KNOWN, C2, 9, 103.0, 15.0) == {
        **KNOWN,
        "id-c2": Node(C2, READY, 9, 9, 103.0, 15.0, fingerprinted=103.0, events=(Event("Node registered", 103.0),)),
    }


def test_heartbeat_updates_time_and_ttl_but_no_index() -> None:
    assert record_heartbeat(KNOWN, C1, 0, 103.0, 15.0) == {
        "id-c1": replace(KNOWN["id-c1"], last_heartbeat=103.0, ttl=15.0)
    }


def test_heartbeat_makes_down_node_ready_at_the_index() -> None:
    down = mark_silent(KNOWN, ("id-c1",), 8, 123.0, TIMING)

    events = (Event("Node heartbeat missed", 123.0, 8), Event("Node re-registered", 130.0, 9))

    assert down["id-c1"].status == DOWN
    assert record_heartbeat(down, C1, 9, 130.0, 15.0) == {"id-c1": Node(C1, READY, 7, 9, 130.0, 15.0, events=events)}


def test_only_the_newest_events_are_kept() -> None:
    nodes = KNOWN
    for index in range(10, 40, 2):
        nodes = mark_silent(nodes, ("id-c1",), index, 123.0, TIMING)
        nodes = record_heartbeat(nodes, C1, index + 1, 130.0, 15.0)

    assert [event.index for event in nodes["id-c1"].events] == list(range(40 - MAX_EVENTS, 40))


def test_client_with_changed_setup_is_updated_at_the_index() -> None:
    other = replace(C1, datacenter="dc2")

    assert record_heartbeat(KNOWN, other, 9, 103.0, 15.0) == {"id-c1": Node(other, READY, 7, 9, 103.0, 15.0)}


def test_only_ready_client_with_same_setup_needs_no_entry() -> None:
    assert is_ready(KNOWN, C1)
    assert not is_ready(KNOWN, C2)
    assert not is_ready(KNOWN, replace(C1, datacenter="dc2"))
    assert not is_ready(mark_silent(KNOWN, ("id-c1",), 8, 123.0, TIMING), C1)


def test_node_expires_after_ttl_and_grace() -> None:
    assert expired(KNOWN, 122.0, LEADER_SINCE, TIMING) == ()
    assert expired(KNOWN, 122.1, LEADER_SINCE, TIMING) == ("id-c1",)


def test_node_has_failover_ttl_and_no_grace_under_a_new_leader() -> None:
    assert expired(KNOWN, 410.0, 110.0, TIMING) == ()
    assert expired(KNOWN, 410.1, 110.0, TIMING) == ("id-c1",)


def test_down_node_does_not_expire_again() -> None:
    assert expired(mark_silent(KNOWN, ("id-c1",), 8, 123.0, TIMING), 200.0, LEADER_SINCE, TIMING) == ()


def test_only_the_named_node_is_marked_down_at_the_index() -> None:
    both = record_heartbeat(KNOWN, C2, 9, 103.0, 15.0)

    assert mark_silent(both, ("id-c1",), 10, 123.0, TIMING) == {
        **both,
        "id-c1": replace(
            both["id-c1"],
            status=DOWN,
            modify_index=10,
            last_missed=123.0,
            first_missed_index=10,
            events=(Event("Node heartbeat missed", 123.0, 10),),
        ),
    }


def test_allocations_do_not_change_the_modify_index_of_the_node() -> None:
    assert set_allocations(KNOWN, "id-c1", 3, 99)["id-c1"] == replace(
        KNOWN["id-c1"], allocations=3, allocation_index=99
    )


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
