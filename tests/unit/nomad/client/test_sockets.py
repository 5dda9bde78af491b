"""Connecting before a deadline, of which each address gets its share."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.client import sockets
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.sockets import ConnectTimeout, connect, connect_timeout
from tests.support.agents import free_port, full_listen_queue, refusing

pytestmark = pytest.mark.slow  # Real sockets and timeouts.

LOOPBACK = "127.0.0.1"

SILENT_PORT = 0
"""The port that never answers in a test with the fixture ``clock``."""


@pytest.fixture
def clock(monkeypatch):
    """Return a simulated clock that starts at 0, and advances only while a socket waits for ``SILENT_PORT``."""
    clock = SimpleNamespace(now=0.0)

    class Socket(socket.socket):
        def connect(self, address):
            if address == (LOOPBACK, SILENT_PORT):
                clock.now += self.gettimeout()
                raise TimeoutError
            super().connect(address)

    monkeypatch.setattr(socket, "socket", Socket)
    monkeypatch.setattr(sockets, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server((LOOPBACK, 0)) as server:
        yield server


def port_of(listener: socket.socket) -> int:
    port: int = listener.getsockname()[1]
    return port


def deadline_in(seconds: float = 5.0) -> float:
    return time.monotonic() + seconds


def resolve_to(monkeypatch: pytest.MonkeyPatch, *ports: int) -> Address:
    """Make a host name resolve to several addresses, here the same one with different ports."""

    def getaddrinfo(*_: Any, **__: Any) -> list[Any]:
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (LOOPBACK, port)) for port in ports]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    return Address("http", "nomad.example", 4646)


def test_connect_opens_tcp_connection(listener: socket.socket) -> None:
    with connect(Address("http", LOOPBACK, port_of(listener)), Network(), deadline_in()) as sock:
        assert sock.getpeername() == listener.getsockname()


def test_connect_opens_unix_socket(tmp_path_factory: pytest.TempPathFactory) -> None:
    path = tmp_path_factory.mktemp("u") / "api.sock"
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        with connect(Address("unix", path=str(path)), Network(), deadline_in()) as sock:
            assert sock.getpeername() == str(path)


def test_connect_to_closed_port_is_refused() -> None:
    with pytest.raises(ConnectionRefusedError):
        connect(Address("http", LOOPBACK, free_port()), Network(), deadline_in())


def test_connect_to_missing_socket_raises_file_not_found(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        connect(Address("unix", path=str(tmp_path / "api.sock")), Network(), deadline_in())


def test_connect_falls_back_to_next_address(monkeypatch: pytest.MonkeyPatch, listener: socket.socket) -> None:
    address = resolve_to(monkeypatch, free_port(), port_of(listener))
    with connect(address, Network(), deadline_in()) as sock:
        assert sock.getpeername() == listener.getsockname()


def test_connect_raises_error_of_last_address(monkeypatch, clock):
    with refusing() as closed:
        address = resolve_to(monkeypatch, SILENT_PORT, closed.port)
        with pytest.raises(ConnectionRefusedError):
            connect(address, Network(), clock.now + 0.2)


def test_connect_to_host_without_address_raises_gaierror(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(socket.gaierror):
        connect(resolve_to(monkeypatch), Network(), deadline_in())


def test_unresponsive_address_leaves_time_for_next_address(monkeypatch, listener, clock):
    address = resolve_to(monkeypatch, SILENT_PORT, port_of(listener))
    with connect(address, Network(), clock.now + 0.5) as sock:
        assert sock.getpeername() == listener.getsockname()

    assert clock.now == 0.25


@pytest.mark.parametrize("seconds", [0.1, 0.0, -1.0], ids=["in the future", "now", "in the past"])
def test_connect_times_out_at_deadline(seconds: float) -> None:
    with full_listen_queue() as port:
        start = time.monotonic()
        with pytest.raises(ConnectTimeout):
            connect(Address("http", LOOPBACK, port), Network(), start + seconds)

        assert time.monotonic() - start >= seconds


@pytest.mark.parametrize(
    ("seconds", "expected"), [(0.5, 0.5), (2.0, 2.0), (3.0, 2.0), (4.0, 2.0), (8.0, 4.0), (60.0, 30.0)]
)
def test_connect_may_take_two_seconds_or_half_of_the_timeout(seconds: float, expected: float) -> None:
    assert connect_timeout(seconds) == expected


def test_connection_leaves_descriptors_to_others(listener: socket.socket) -> None:
    with pytest.raises(OSError, match="Too many open files"):
        connect(Address("http", LOOPBACK, port_of(listener)), Network(max_descriptor=listener.fileno()), deadline_in())
