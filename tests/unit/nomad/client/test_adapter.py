"""What the adapter assumes about requests, urllib3 and http.client. Each test uses a pair of sockets."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import logging
import socket
import time
import tracemalloc
from collections.abc import Iterator

import pytest
import requests

from nomad_exporter.nomad.client.adapter import Adapter, Limits
from nomad_exporter.nomad.client.classification import classify
from nomad_exporter.nomad.client.errors import Dropped, InvalidResponse, TooManyBytes
from nomad_exporter.nomad.client.stream import OVERHEAD_BYTES, PIECE_BYTES, Stream
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB, MIB
from tests.support.sentences import EXCESSIVE_OVERHEAD
from tests.support.transports import CLOSED, NOT_HTTP, OK, TOKEN
from tests.support.waiting import PATIENCE, eventually

BODY = b"Content-Length: 4\r\n\r\nbody"
CHUNKED = b"Transfer-Encoding: chunked\r\n\r\n"
GZIP = b"Content-Encoding: gzip\r\n"

LARGE_BODY = hashlib.shake_128().digest(PIECE_BYTES + KIB)
"""A body that takes more than one read, even if it is compressed."""


class Link:
    """An adapter with its socket (``ours``), and the agent's end of the connection (``theirs``)."""

    def __init__(self, ours: socket.socket, theirs: socket.socket) -> None:
        self.ours = ours
        self.theirs = theirs
        self.adapter = Adapter(Stream(lambda: ours))

    def get(self, *, seconds: float = PATIENCE, body_limit: int = MIB) -> Reply:
        request = requests.Request("GET", "http://a1/v1/jobs?prefix=a%2Fb", {"Host": "a1", "X-Nomad-Token": TOKEN})
        limits = Limits(time.monotonic() + seconds, body_limit, accepts_gzip=True)
        return self.adapter.get(request.prepare(), limits)

    def receive(self, response: bytes, *, body_limit: int = MIB) -> Reply:
        """Return the reply if the agent sends ``response`` and closes the connection."""
        self.theirs.sendall(response)
        self.theirs.shutdown(socket.SHUT_WR)
        return self.get(body_limit=body_limit)


@pytest.fixture
def link() -> Iterator[Link]:
    ours, theirs = socket.socketpair()
    theirs.settimeout(PATIENCE)
    with ours, theirs:
        link = Link(ours, theirs)
        with contextlib.closing(link.adapter):
            yield link


def in_chunks(body: bytes) -> bytes:
    """Return ``body`` in chunks of the size that Nomad sends."""
    chunks = [body[start : start + 2 * KIB] for start in range(0, len(body), 2 * KIB)]
    return b"".join(b"%x\r\n%b\r\n" % (len(chunk), chunk) for chunk in chunks) + b"0\r\n\r\n"


# Requests and headers.


@pytest.mark.parametrize(("is_for_proxy", "prefix"), [(False, b""), (True, b"http://a1")])
def test_target_is_sent_unchanged(link: Link, is_for_proxy: bool, prefix: bytes) -> None:
    link.adapter = Adapter(link.adapter.stream, is_for_proxy=is_for_proxy)

    link.receive(OK + BODY)

    request = link.theirs.recv(KIB)
    assert request.startswith(b"GET %b/v1/jobs?prefix=a%%2Fb HTTP/1.1\r\n" % prefix)
    assert request.count(b"\r\nHost: ") == 1


def test_header_keeps_its_bytes_but_not_its_surrounding_spaces(link: Link) -> None:
    reply = link.receive(OK + "X-Nomad-NextToken:  voilà \t\r\n".encode() + BODY)

    assert reply.headers[b"x-nomad-nexttoken"] == "voilà".encode()


@pytest.mark.parametrize("header", [f"X-Echo: {TOKEN}", TOKEN], ids=["valid header", "malformed header"])
def test_libraries_log_no_token(link: Link, caplog: pytest.LogCaptureFixture, header: str) -> None:
    caplog.set_level(logging.DEBUG)

    with contextlib.suppress(requests.ConnectionError):
        link.receive(OK + header.encode() + b"\r\n" + BODY)

    assert caplog.records
    assert TOKEN not in caplog.text


# Connections.


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(OK + BODY, id="length"),
        pytest.param(OK + b"Content-Length: 0\r\n\r\n", id="empty body"),
        pytest.param(OK + b"Content-Length: %d\r\n\r\n%b" % (PIECE_BYTES, bytes(PIECE_BYTES)), id="one full piece"),
        pytest.param(OK + CHUNKED + in_chunks(b"body"), id="chunks"),
        pytest.param(OK + GZIP + CHUNKED + in_chunks(gzip.compress(bytes(PIECE_BYTES))), id="gzip"),
        pytest.param(b"HTTP/1.1 100 Continue\r\n\r\n" + OK + BODY, id="after status 100"),
        pytest.param(OK + BODY + b"more", id="bytes after the response"),
        pytest.param(OK + BODY + OK + BODY, id="response that nobody requested"),
    ],
)
def test_next_request_on_the_connection_gets_its_own_response(link: Link, response: bytes) -> None:
    unsent = [response]

    @contextlib.contextmanager
    def waiting() -> Iterator[None]:
        # The pool would drop a connection on which a response waits before its request.
        if unsent:
            link.theirs.sendall(unsent.pop())
        yield

    link.adapter = Adapter(Stream(lambda: link.ours, waiting))
    link.get()
    unsent.append(OK + b"Content-Length: 4\r\n\r\nnext")

    assert link.get() == Reply(200, b"next")


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(OK + b"Connection: close\r\nContent-Length: %d\r\n\r\n" % len(LARGE_BODY), id="Connection: close"),
        pytest.param(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n" % len(LARGE_BODY), id="HTTP 1.0"),
        pytest.param(OK + b"\r\n", id="no length"),
    ],
)
def test_last_response_of_a_connection_is_read_whole_and_closes_the_socket(link: Link, response: bytes) -> None:
    assert link.receive(response + LARGE_BODY) == Reply(200, LARGE_BODY)
    assert not link.adapter.stream.is_open
    assert link.ours.fileno() == -1


def test_pool_notices_a_closed_idle_connection_before_it_sends(link: Link) -> None:
    link.receive(OK + BODY)
    link.theirs.recv(KIB)

    with pytest.raises(Dropped):
        link.get()

    assert link.theirs.recv(KIB) == b""


def test_end_of_connection_before_the_response_is_a_drop(link: Link) -> None:
    with pytest.raises(Dropped):
        link.receive(b"")


@pytest.mark.parametrize("error", [ConnectionResetError, BrokenPipeError])
def test_broken_connect_is_not_ignored(link: Link, error: type[OSError]) -> None:
    def open_socket() -> socket.socket:
        raise error

    link.adapter = Adapter(Stream(open_socket))

    with pytest.raises(requests.ConnectionError) as raised:
        link.get()

    assert classify(raised.value, PATIENCE) == CLOSED


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(b"", id="no response"),
        pytest.param(b"HTTP/1.1 OK\r\n", id="invalid status"),
        pytest.param(OK + b"no colon\r\n\r\n", id="invalid header"),
        pytest.param(OK + b"Content-Encoding: br\r\n\r\n", id="unread body"),
        pytest.param(OK + b"Content-Length: 9\r\n\r\nbody", id="incomplete body"),
        pytest.param(OK + GZIP + BODY, id="invalid gzip"),
    ],
)
def test_close_after_a_failure_frees_the_socket_at_once(link: Link, response: bytes) -> None:
    with pytest.raises((Dropped, InvalidResponse, OSError)) as raised:
        link.receive(response)

    link.adapter.close()

    # The traceback still refers to the response, so no finalizer can have closed the socket.
    assert raised.tb
    assert link.ours.fileno() == -1


# Limits on bytes.


def test_body_is_read_up_to_its_limit(link: Link) -> None:
    assert link.receive(OK + b"\r\n" + bytes(KIB), body_limit=KIB).body == bytes(KIB)


def test_larger_body_is_refused(link: Link) -> None:
    with pytest.raises(TooManyBytes, match=r"^response is larger than 1 KiB$"):
        link.receive(OK + b"\r\n" + bytes(KIB + 1), body_limit=KIB)


def with_header_lines(count: int) -> bytes:
    """Return a response with ``count`` lines after its status, including the empty line."""
    return OK + b"X: y\r\n" * (count - 2) + BODY


def test_100_lines_of_headers_are_read(link: Link) -> None:
    assert link.receive(with_header_lines(100)) == Reply(200, b"body")


def test_more_lines_of_headers_are_refused(link: Link) -> None:
    with pytest.raises(requests.ConnectionError) as raised:
        link.receive(with_header_lines(101))

    assert classify(raised.value, PATIENCE) == NOT_HTTP


@pytest.mark.parametrize("excess", [0, 1])
def test_headers_are_read_up_to_their_limit(link: Link, excess: int) -> None:
    head = OK + b"X: \r\nContent-Length: 0\r\n\r\n"
    response = head.replace(b"X: ", b"X: " + b"x" * (OVERHEAD_BYTES + excess - len(head)))
    expected = pytest.raises(InvalidResponse, match=EXCESSIVE_OVERHEAD) if excess else contextlib.nullcontext()
    with expected:
        link.receive(response)


def test_bomb_is_decompressed_no_further_than_the_limit(link: Link) -> None:
    limit = 256 * KIB
    bomb = OK + GZIP + b"\r\n" + gzip.compress(bytes(32 * MIB))
    tracemalloc.start()
    try:
        with pytest.raises(TooManyBytes):
            link.receive(bomb, body_limit=limit)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert peak < 4 * limit  # zlib and the response have buffers of their own.


def test_transferred_size_of_chunked_gzip_is_that_of_the_compressed_body(link: Link) -> None:
    content = LARGE_BODY + bytes(2 * PIECE_BYTES)
    compressed = gzip.compress(content)

    reply = link.receive(OK + GZIP + CHUNKED + in_chunks(compressed))

    assert reply.body == content
    assert reply.transferred_size == len(compressed)


# Time. test_transport_deadline.py shows that each read keeps the deadline.


def test_no_request_is_sent_after_the_deadline(link: Link) -> None:
    with pytest.raises(requests.ReadTimeout):
        link.get(seconds=0)

    assert link.theirs.recv(KIB) == b""


def test_wait_for_other_polls_extends_the_deadline(link: Link) -> None:
    seconds = 0.05
    parts = iter((OK, BODY, b""))
    link.theirs.sendall(next(parts))

    @contextlib.contextmanager
    def waiting() -> Iterator[None]:
        yield
        end = time.monotonic() + seconds
        eventually(lambda: time.monotonic() > end)
        link.theirs.sendall(next(parts))

    link.adapter = Adapter(Stream(lambda: link.ours, waiting))

    assert link.get(seconds=seconds) == Reply(200, b"body")
