"""The source ``nodes``: recorded lists, pages, and requests while nothing changes."""

from __future__ import annotations

import json
from typing import Any

import pytest

from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Driver, Node
from nomad_exporter.nodes.read.source import FIRST_PAGE, NODE_LIST, NODES_LIMIT, decode, read_node_list
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import Reply
from tests.support.answers import REFUSED, FakeClock, FakeTransport
from tests.support.recordings import read_nodes

TOKEN = "e2b9e0fe-239b-7dbc-4ca6-cc4dd9f8e94a"
SECOND_PAGE = f"/v1/nodes?stale&per_page=500&next_token={TOKEN}"


def recorded(name: str) -> Reply:
    answer = read_nodes(name)
    assert answer.status
    return Reply(answer.status, answer.body, answer.headers)


PAGES = {
    FIRST_PAGE: recorded("workloads/leader/nodes-page-1.json"),
    SECOND_PAGE: recorded("workloads/leader/nodes-page-2.json"),
}


def poll(
    transport: FakeTransport, previous: Nodes | None = None, seconds: float = 4.0, clock: FakeClock | None = None
) -> Any:
    return read_node_list(Session(transport.get, clock or FakeClock(), seconds), previous)


def listing(*nodes: Any) -> Reply:
    return Reply(200, json.dumps(nodes).encode(), {b"x-nomad-index": b"7"})


def test_recorded_node_has_all_fields() -> None:
    answer = NODE_LIST.read(recorded("workloads/leader/nodes.json"))

    assert isinstance(answer, Nodes)
    assert (answer.index, answer.next_token, answer.invalid_fields) == (73, "", ())
    assert answer.current[0] == Node(
        "6272c41b-cbf7-8785-8005-8783654d3433",
        "c1",
        address="127.0.41.101",
        datacenter="dc1",
        pool="default",
        version="2.0.5",
        status="ready",
        eligible=True,
        draining=False,
        has_drain_history=True,
        drivers=tuple(Driver(name, is_healthy=True) for name in ("exec", "java", "mock_driver", "raw_exec")),
        create_index=15,
        modify_index=43,
    )
    assert [(node.name, node.status, node.eligible) for node in answer.current] == [
        ("c1", "ready", True),
        ("c2", "ready", False),
        ("c3", "ready", False),
        ("c4", "down", True),
    ]


@pytest.mark.parametrize("index", [b"secret", b"-1", b"1_0", b"\xff", b"9" * 5000], ids=lambda index: repr(index[:6]))
def test_invalid_index_is_a_failure_that_quotes_nothing(index: bytes) -> None:
    failure = NODE_LIST.read(Reply(200, b"[]", {b"x-nomad-index": index}))

    assert failure == Failure(FailureReason.DECODE, "header X-Nomad-Index is not a number")


@pytest.mark.parametrize(("header", "index"), [(b"", None), (b"0", 0), (b"7 ", 7), (b"%d" % (2**64 - 1), 2**64 - 1)])
def test_index_is_optional_and_has_64_bits(header: bytes, index: int | None) -> None:
    answer = NODE_LIST.read(Reply(200, b"[]", {b"x-nomad-index": header}))

    assert isinstance(answer, Nodes)
    assert answer.index == index


def test_pages_are_joined() -> None:
    answer = poll(FakeTransport(PAGES))
    whole = NODE_LIST.read(recorded("workloads/leader/nodes.json"))

    assert isinstance(whole, Nodes)
    assert (answer.current, answer.index, answer.next_token) == (whole.current, 73, "")


def test_unchanged_index_needs_one_request() -> None:
    transport = FakeTransport(PAGES)
    first = poll(transport)
    second = poll(transport, first)

    assert second is first
    assert transport.paths == [FIRST_PAGE, SECOND_PAGE, FIRST_PAGE]


def test_changed_index_reads_all_pages_again() -> None:
    transport = FakeTransport(PAGES)
    poll(transport, Nodes((), index=72))

    assert transport.paths == [FIRST_PAGE, SECOND_PAGE]


def test_whole_list_of_an_old_version_needs_no_other_page() -> None:
    transport = FakeTransport({FIRST_PAGE: recorded("workloads/leader/nodes.json")})

    assert len(poll(transport).current) == 4
    assert transport.paths == [FIRST_PAGE]


def test_list_without_a_leader_says_nothing() -> None:
    failure = poll(FakeTransport({FIRST_PAGE: recorded("workloads-no-leader/candidate/nodes-stale.json")}))

    assert (failure.reason, failure.is_leaderless) == (FailureReason.STATUS, True)


@pytest.mark.parametrize(
    ("takes", "reply", "reason"),
    [
        pytest.param(0.0, REFUSED, FailureReason.REFUSED, id="refused"),
        pytest.param(4.0, PAGES[SECOND_PAGE], FailureReason.TIMEOUT, id="no time left"),
    ],
)
def test_missing_page_is_a_failure(takes: float, reply: Reply | Failure, reason: FailureReason) -> None:
    clock = FakeClock()
    failure = poll(FakeTransport({**PAGES, SECOND_PAGE: reply}, clock, takes), clock=clock)

    assert (failure.reason, failure.has_partial_response) == (reason, True)


@pytest.mark.parametrize(("takes", "is_complete"), [(0.25, True), (0.5, False)])
def test_long_list_gets_more_time_for_each_page(takes: float, is_complete: bool) -> None:
    paths = [FIRST_PAGE, *(f"/v1/nodes?stale&per_page=500&next_token={number}" for number in range(40))]
    pages = {path: Reply(200, b"[]", {b"x-nomad-nexttoken": b"%d" % number}) for number, path in enumerate(paths)}
    clock = FakeClock()

    outcome = poll(FakeTransport({**pages, paths[-1]: listing()}, clock, takes), clock=clock)

    assert isinstance(outcome, Nodes) == is_complete


def test_endless_pages_are_refused() -> None:
    endless = Reply(200, b"[]", {b"x-nomad-nexttoken": TOKEN.encode()})

    assert poll(FakeTransport({FIRST_PAGE: endless, SECOND_PAGE: endless})).reason is FailureReason.TOO_LARGE


def test_too_many_nodes_are_refused() -> None:
    failure = poll(FakeTransport({FIRST_PAGE: Reply(200, b"[" + b"{}," * NODES_LIMIT + b"{}]")}))

    assert failure == Failure(FailureReason.TOO_LARGE, "more than 40000 nodes")


@pytest.mark.parametrize("invalid", [{}, 7, None, {"Name": "c2"}])
def test_node_without_an_id_loses_only_itself(invalid: Any) -> None:
    answer = NODE_LIST.read(listing({"ID": "1", "Name": "c1"}, invalid))

    assert isinstance(answer, Nodes)
    assert (answer.current, answer.invalid_fields) == ((Node("1", "c1"),), ("[]",))


@pytest.mark.parametrize("body", [b"", b"null", b"{}", b"[", b"<html>"])
def test_other_bodies_are_failures(body: bytes) -> None:
    failure = NODE_LIST.read(Reply(200, body))

    assert isinstance(failure, Failure)
    assert failure.reason is FailureReason.DECODE


def test_index_that_is_no_number_is_a_failure() -> None:
    assert isinstance(NODE_LIST.read(Reply(200, b"[]", {b"x-nomad-index": b"x"})), Failure)


@pytest.mark.parametrize(
    ("change", "is_reused"), [({}, True), ({"ModifyIndex": 8}, False), ({"Status": "down"}, False)], ids=str
)
def test_node_is_decoded_again_only_if_it_was_modified(change: dict[str, Any], is_reused: bool) -> None:
    node = {"ID": "a", "Name": "c1", "Status": "ready", "ModifyIndex": 7}
    before = decode(listing(node))

    after = decode(listing(node | change), before.by_id)

    assert (after.listed[0] is before.listed[0]) == is_reused


@pytest.mark.parametrize(
    ("of_leader", "is_believed"),
    [
        (Reply(200, b"[]", {b"x-nomad-index": b"90"}), False),
        (Reply(500, b"No cluster leader"), False),
        (listing(), True),
    ],
    ids=["replay", "leader still replays", "restore"],
)
def test_list_with_a_lower_index_counts_only_if_the_leader_has_gone_back_too(
    of_leader: Reply, is_believed: bool
) -> None:
    transport = FakeTransport({FIRST_PAGE: listing(), "/v1/nodes?per_page=1&prefix=00000000": of_leader})

    assert isinstance(poll(transport, Nodes((), index=90)), Nodes) is is_believed
