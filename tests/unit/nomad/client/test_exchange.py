"""One HTTP exchange over a pair of sockets: where a response ends, what it may cost, and what happens to the rest."""

from __future__ import annotations

import contextlib
import gc
import socket
import time
from collections.abc import Iterator
from contextlib import nullcontext

import pytest

from nomad_exporter.nomad.client.errors import InvalidResponse, TooManyBytes
from nomad_exporter.nomad.client.exchange import (
    MAX_HEADERS,
    OVERHEAD_BYTES,
    Dropped,
    Limits,
    RawResponse,
    _Reader,
    exchange,
    format_request,
)
from nomad_exporter.nomad.sources import KIB
from tests.support.sentences import EXCESSIVE_OVERHEAD
from tests.support.waiting import PATIENCE, eventually

GET = format_request("GET", "/v1/agent/self", {"Host": "127.0.0.1"})
OK = b"HTTP/1.1 200 OK\r\n"
BODY = b"Content-Length: 4\r\n\r\nbody"

Pair = tuple[socket.socket, socket.socket]


@pytest.fixture
def pair() -> Iterator[Pair]:
    """Both ends of a connection: the exporter's and the agent's."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        yield ours, theirs


def limits(seconds: float = PATIENCE, body_limit: int = KIB) -> Limits:
    return Limits(time.monotonic() + seconds, body_limit)


def receive(pair: Pair, response: bytes, request: bytes = GET) -> RawResponse:
    """Return the response that an exchange reads if the agent sends these bytes and closes the connection."""
    ours, theirs = pair
    theirs.sendall(response)
    theirs.shutdown(socket.SHUT_WR)
    return exchange(ours, request, limits())


def test_request_is_sent_unchanged(pair: Pair) -> None:
    receive(pair, OK + BODY)

    assert pair[1].recv(KIB) == b"GET /v1/agent/self HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"


@pytest.mark.parametrize(
    ("response", "is_reusable"),
    [
        pytest.param(OK + BODY, True, id="length"),
        pytest.param(OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n", True, id="chunks"),
        pytest.param(OK + b"Connection: close\r\n" + BODY, False, id="close"),
        pytest.param(OK + b"\r\nbody", False, id="end of connection"),
        pytest.param(b"HTTP/1.0 200 OK\r\n" + BODY, False, id="HTTP 1.0"),
        pytest.param(b"HTTP/1.1 100 Continue\r\n\r\n" + OK + BODY, True, id="after 100"),
        pytest.param(OK + BODY + b"more", False, id="bytes after the response"),
        pytest.param(OK + BODY + OK + BODY, False, id="second response"),
        pytest.param(OK + b"Connection: close\r\n" + BODY + b"more", False, id="bytes after close"),
    ],
)
def test_response_ends_where_http_says(pair: Pair, response: bytes, is_reusable: bool) -> None:
    assert receive(pair, response) == RawResponse(200, b"body", is_reusable)


def test_response_to_connect_ends_with_its_headers(pair: Pair) -> None:
    response = receive(pair, OK + b"\r\n", format_request("CONNECT", "agent:4646", {}))

    assert (response.status_code, response.content) == (200, b"")


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(OK, id="in the headers"),
        pytest.param(b"HTTP/1.1 100 Continue\r\n\r\n", id="after 100"),
        pytest.param(OK + b"Content-Length: 9\r\n\r\nbody", id="in the body"),
        pytest.param(OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n", id="between chunks"),
    ],
)
def test_end_of_connection_in_response_is_a_reset(pair: Pair, response: bytes) -> None:
    with pytest.raises(ConnectionResetError):
        receive(pair, response)


def test_end_of_connection_before_response_is_a_drop(pair: Pair) -> None:
    with pytest.raises(Dropped):
        receive(pair, b"")


def test_switch_to_another_protocol_is_invalid(pair: Pair) -> None:
    with pytest.raises(InvalidResponse, match=r"^response is not valid HTTP$"):
        receive(pair, b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n")


def test_body_is_read_up_to_its_limit(pair: Pair) -> None:
    assert receive(pair, OK + b"\r\n" + bytes(KIB)).content == bytes(KIB)


def test_larger_body_is_refused(pair: Pair) -> None:
    with pytest.raises(TooManyBytes, match=r"^response is larger than 1 KiB$"):
        receive(pair, OK + b"\r\n" + bytes(KIB + 1))


@pytest.mark.parametrize("beyond", [0, 1])
def test_number_of_headers_is_limited(pair: Pair, beyond: int) -> None:
    headers = b"".join(b"X-%d: y\r\n" % number for number in range(MAX_HEADERS - 1 + beyond))
    expected = pytest.raises(InvalidResponse, match="too many headers") if beyond else nullcontext()
    with expected:
        receive(pair, OK + headers + BODY)  # One more header has the length of the body.


@pytest.mark.parametrize("beyond", [0, 1])
def test_headers_are_read_up_to_their_limit(pair: Pair, beyond: int) -> None:
    head = OK + b"X: \r\nContent-Length: 0\r\n\r\n"
    response = head.replace(b"X: ", b"X: " + b"x" * (OVERHEAD_BYTES + beyond - len(head)))
    expected = pytest.raises(InvalidResponse, match=EXCESSIVE_OVERHEAD) if beyond else nullcontext()
    with expected:
        receive(pair, response)


# Time.


def test_silent_agent_is_read_until_the_deadline(pair: Pair) -> None:
    start = time.monotonic()
    with pytest.raises(TimeoutError):
        exchange(pair[0], GET, limits(0.05))

    assert time.monotonic() - start >= 0.05


def test_no_request_is_sent_after_the_deadline(pair: Pair) -> None:
    pair[1].sendall(OK + BODY)
    with pytest.raises(TimeoutError):
        exchange(pair[0], GET, limits(0))


def test_time_until_the_thread_goes_on_is_not_the_agents(pair: Pair) -> None:
    ours, theirs = pair
    short, parts = limits(0.05), iter((OK, BODY, b""))
    theirs.sendall(next(parts))

    @contextlib.contextmanager
    def waiting() -> Iterator[None]:
        yield
        eventually(lambda: time.monotonic() > short.deadline)
        theirs.sendall(next(parts))

    assert exchange(ours, GET, short, waiting).content == b"body"


def test_exchange_leaves_nothing_to_the_garbage_collector(pair: Pair) -> None:
    gc.collect()  # What other tests have left.
    gc.disable()
    try:
        receive(pair, OK + BODY)
        readers = [each for each in gc.get_objects() if isinstance(each, _Reader)]
    finally:
        gc.enable()

    assert not readers
