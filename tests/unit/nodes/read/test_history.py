"""The search for the histories of nodes: which nodes are requested, and what faults do to the list of nodes."""

from __future__ import annotations

import json

import pytest

from nomad_exporter.nodes.read.history import HISTORIES_LIMIT, NodeHistory, plan_search
from nomad_exporter.nodes.read.history_source import MAX_FAILURES, decode_history, read_nodes
from nomad_exporter.nodes.read.node import Drain
from nomad_exporter.nodes.read.source import FIRST_PAGE
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources.node import node_path
from tests.support import recordings
from tests.support.answers import REFUSED, FakeClock, FakeTransport
from tests.support.node_lists import down, node

RECORDED = Reply(200, recordings.read_nodes("workloads/leader/node-c4.json").body)
RECORDED_HISTORY = NodeHistory(1797847778.0, is_complete=True, loss_index=68, loss_time=1797847817.791284)


def recorded_with(**fields):
    return Reply(200, json.dumps({**json.loads(RECORDED.body), **fields}).encode())


def missed(index):
    return {"Message": "Node heartbeat missed", "CreateIndex": index, "Timestamp": f"1970-01-01T00:00:{index}Z"}


def replies(**by_node_id):
    """Return the replies of a region whose nodes are all down. They are looked up in the order of the arguments."""
    nodes = [{"ID": name, "Name": name, "Status": "down"} for name in by_node_id]
    listing = Reply(200, json.dumps(nodes).encode(), {b"x-nomad-index": b"7"})
    return {FIRST_PAGE: listing, **{node_path(name): reply for name, reply in by_node_id.items()}}


def test_recorded_node_tells_when_it_registered_and_went_down():
    assert decode_history(RECORDED) == RECORDED_HISTORY


@pytest.mark.parametrize(
    ("status", "index", "expected"),
    [
        pytest.param("disconnected", 20, (20, 20.0), id="first of several missed heartbeats"),
        pytest.param("disconnected", 5, (5, None), id="event is no longer kept"),
        pytest.param("down", 0, (30, 30.0), id="old Nomad"),
        pytest.param("disconnected", 0, (0, None), id="old Nomad and disconnected"),
        pytest.param("ready", 0, (0, None), id="node has returned"),
    ],
)
def test_loss_is_the_first_heartbeat_that_was_missed_since_the_node_was_ready(status, index, expected):
    events = [missed(10), missed(20), missed(30)]
    history = decode_history(recorded_with(Status=status, LastMissedHeartbeatIndex=index, Events=events))

    assert (history.loss_index, history.loss_time) == expected
    assert (history.oldest_event, history.is_complete) == (10.0, False)


def test_one_loss_in_a_large_fleet_costs_two_requests_and_one_for_each_later_node():
    fleet = [node(str(number), create_index=number) for number in range(5000)]
    others = [node("other-pool", pool="gpu", create_index=7000), node("later", create_index=7001)]

    search = plan_search([*fleet, down("dead", modify_index=6000), *others])

    assert search.pending == ("id-later", "id-dead", "id-4999")


def test_nothing_is_requested_if_no_node_is_missing():
    drained = down("drained", eligible=False, last_drain=Drain(is_complete=True))

    assert plan_search([node("a"), drained]).pending == ()


def test_newest_losses_are_preferred_above_the_limit():
    search = plan_search(down(str(number), modify_index=number) for number in range(HISTORIES_LIMIT + 1))

    assert len(search.pending) == HISTORIES_LIMIT
    assert "id-0" not in search.pending


def test_search_goes_on_in_the_next_read_and_is_never_repeated():
    clock = FakeClock()
    transport = FakeTransport(replies(a=RECORDED, b=RECORDED, c=RECORDED), clock, takes=1.0)

    first = read_nodes(Session(transport.get, clock, 4.0), None)
    second = read_nodes(Session(transport.get, clock, 4.0), first)

    assert (len(first.listed), first.history.has_result) == (3, False)
    assert second.history.has_result
    assert second.history.found == dict.fromkeys("abc", RECORDED_HISTORY)
    assert read_nodes(Session(transport.get, clock, 4.0), second) is second
    assert transport.paths == [FIRST_PAGE, node_path("a"), node_path("b"), FIRST_PAGE, node_path("c"), FIRST_PAGE]


@pytest.mark.parametrize(
    "reply",
    [Reply(404, b"node not found"), Reply(200, b"{"), recorded_with(Events=None), recorded_with(Events=[])],
    ids=["purged", "no JSON", "null events", "no events"],
)
def test_node_without_a_history_is_skipped(reply):
    transport = FakeTransport(replies(a=reply, b=RECORDED))

    nodes = read_nodes(Session(transport.get, FakeClock(), 4.0), None)

    assert nodes.history.has_result
    assert nodes.history.found == {"b": RECORDED_HISTORY}


def test_failed_request_keeps_the_list_and_is_retried_a_few_times(caplog):
    transport = FakeTransport(replies(a=RECORDED, b=REFUSED))
    nodes = None
    for _ in range(MAX_FAILURES + 2):
        nodes = read_nodes(Session(transport.get, FakeClock(), 4.0), nodes)
        assert len(nodes.listed) == 2

    assert transport.paths.count(node_path("b")) == MAX_FAILURES
    assert nodes.history.has_result
    assert caplog.messages == ["cannot read the events of nodes, so replaced nodes may count as lost"]


def test_failure_of_the_list_is_the_failure_of_the_read():
    assert read_nodes(Session(FakeTransport({FIRST_PAGE: REFUSED}).get, FakeClock(), 4.0), None) == REFUSED
