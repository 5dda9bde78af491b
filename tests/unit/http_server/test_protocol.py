"""The limits of one connection of a client."""

from __future__ import annotations

import contextlib
import itertools
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from nomad_exporter.http_server.protocol import MAX_UNREAD
from nomad_exporter.http_server.request_limits import MAX_HEAD_BYTES, MAX_HEADERS, MAX_PIPELINED
from tests.support.hostile_clients import CLOSED, read_status
from tests.support.server import MAX_CONNECTIONS, RunningServer, running_server
from tests.support.waiting import PATIENCE, SHORTEST_DEADLINE, eventually

pytestmark = pytest.mark.slow  # Real sockets and timeouts.

REQUEST = b"GET / HTTP/1.1\r\n\r\n"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningServer]:
    with running_server(str(tmp_path_factory.mktemp("server") / "socket")) as running:
        yield running


@pytest.fixture(scope="module")
def impatient_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningServer]:
    """Yield a server for the tests of timeouts."""
    path = str(tmp_path_factory.mktemp("server") / "socket")
    with running_server(path, header_seconds=SHORTEST_DEADLINE, write_seconds=SHORTEST_DEADLINE) as running:
        yield running


@contextlib.contextmanager
def connected(server: RunningServer, *parts: bytes) -> Iterator[socket.socket]:
    """Connect to the server within the block, and send these bytes."""
    with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE) as client:
        for part in parts:
            client.sendall(part)
        yield client


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        pytest.param(b"a:b\r\n" * MAX_HEADERS, 200, id="most headers"),
        pytest.param(b"a:b\r\n" * (MAX_HEADERS + 1), 431, id="more headers"),
        pytest.param(b"a:%b\r\n" % (b"x" * (MAX_HEAD_BYTES - 2)), 200, id="longest head"),
        pytest.param(b"a:%b\r\n" % (b"x" * (MAX_HEAD_BYTES - 1)), 431, id="longer head"),
    ],
)
def test_head_is_limited(headers: bytes, status: int, server: RunningServer) -> None:
    with connected(server, b"GET / HTTP/1.1\r\n", headers, b"\r\n") as client:
        assert read_status(client) == status


def test_each_request_of_a_connection_has_its_own_limit(server: RunningServer) -> None:
    long = b"GET / HTTP/1.1\r\na:%b\r\n\r\n" % (b"x" * (MAX_HEAD_BYTES - 2))
    with connected(server) as client:
        for _ in range(3):
            client.sendall(long)
            assert read_response(client).startswith(b"HTTP/1.1 200 OK\r\n")


def test_headers_and_body_are_one_packet(server: RunningServer) -> None:
    with connected(server, REQUEST) as client:
        assert b"\r\n\r\n6\r\nbegun " in client.recv(65536)


@pytest.mark.parametrize(("number", "status"), [(MAX_PIPELINED + 1, 200), (MAX_PIPELINED + 2, CLOSED)])
def test_pipelined_requests_are_limited(number: int, status: int, server: RunningServer) -> None:
    with connected(server, REQUEST * number) as client:
        assert read_status(client) == status


def test_refused_request_has_one_response_and_ends_the_connection(server: RunningServer) -> None:
    with connected(server, b"a:b\r\n\r\n" + REQUEST) as client:
        response = read_to_the_end(client)

    assert response.count(b"HTTP/1.1 ") == 1
    assert response.startswith(b"HTTP/1.1 400 Bad Request\r\n")
    assert b"\r\nConnection: close\r\n" in response


def test_connections_with_incomplete_headers_are_closed(impatient_server: RunningServer) -> None:
    beginnings = {"no bytes": b"", "half of the headers": b"GET / HTTP/1.1\r\nHost: x", "an empty line": b"\r\n"}
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(connected(impatient_server, sent)) for name, sent in beginnings.items()}

        assert {name: read_to_the_end(client) for name, client in clients.items()} == dict.fromkeys(beginnings, b"")


def test_connection_with_an_empty_line_after_a_response_is_closed(impatient_server: RunningServer) -> None:
    with connected(impatient_server, REQUEST) as client:
        read_response(client)
        client.sendall(b"\r\n")

        assert read_to_the_end(client) == b""


def test_header_timeout_does_not_limit_the_response(impatient_server: RunningServer) -> None:
    with socket.create_connection(("127.0.0.1", impatient_server.port), timeout=SHORTEST_DEADLINE + 1) as client:
        client.sendall(b"GET /endless HTTP/1.1\r\nHost: x\r\n\r\n")
        eventually(lambda: b"begun" in client.recv(65536, socket.MSG_PEEK))
        client.recv(65536)

        with pytest.raises(TimeoutError):
            client.recv(1)


def test_response_does_not_wait_for_an_endless_body(server: RunningServer) -> None:
    with connected(server, b"POST /bodiless HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n") as client:
        assert read_response(client).startswith(b"HTTP/1.1 200 OK\r\n")
        with pytest.raises(ConnectionError):
            send_chunks(client)


def test_response_that_nobody_reads_ends(impatient_server: RunningServer) -> None:
    before = impatient_server.open_files()
    with connected(impatient_server, b"GET /large HTTP/1.1\r\n\r\n") as client:
        assert client.recv(1, socket.MSG_PEEK)
        eventually(lambda: impatient_server.open_files() <= before)

        assert len(read_to_the_end(client)) < 5_000_000


@pytest.mark.ci
def test_unread_responses_are_limited(tmp_path: Path) -> None:
    with running_server(str(tmp_path / "socket")) as server, contextlib.ExitStack() as stack:
        before = server.open_files()
        for _ in range(MAX_UNREAD + 3):
            client = stack.enter_context(connected(server, b"GET /large HTTP/1.1\r\n\r\n"))
            assert client.recv(1, socket.MSG_PEEK)

        eventually(lambda: server.open_files() == before + MAX_UNREAD)


def test_crowd_of_idle_connections_makes_room(server: RunningServer) -> None:
    before = server.open_files()
    with contextlib.ExitStack() as stack:
        for _ in range(60):
            read_response(stack.enter_context(connected(server, REQUEST)))

        with connected(server, REQUEST) as client:
            assert read_status(client) == 200
        eventually(lambda: server.open_files() <= before + MAX_CONNECTIONS)


def send_chunks(client: socket.socket) -> None:
    for _ in itertools.repeat(None):
        client.sendall(b"1\r\nx\r\n")


def read_response(client: socket.socket) -> bytes:
    """Return a response up to its last chunk."""
    response = b""
    while not response.endswith(b"0\r\n\r\n"):
        response += client.recv(65536)
    return response


def read_to_the_end(client: socket.socket) -> bytes:
    response = b""
    with contextlib.suppress(ConnectionResetError):
        while read := client.recv(65536):
            response += read
    return response


@pytest.mark.parametrize("size", [0, 500_000])
@pytest.mark.ci
def test_application_learns_that_its_client_has_left(server, size):
    with socket.create_connection(("127.0.0.1", server.port), PATIENCE) as client:
        client.sendall(b"GET /until-closed HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % size + bytes(size))
        assert client.recv(1000)

    assert server.output.readline() == "closed\n"
