"""A request on a real socket times out, however the agent stalls.

tests/unit/nomad/client/test_transport_deadline.py shows in simulated time that it ends exactly at its deadline.
"""

from __future__ import annotations

import itertools
import socket
import threading
import time
from collections.abc import Callable

import pytest

from nomad_exporter.nomad.agent import Address, Agent, Tls
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from tests.support.agents import Script, scripted
from tests.support.transports import fresh_credentials, https
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.slow

SECONDS = 0.3
HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"


def drip(connection: socket.socket, stopping: threading.Event, first: bytes, then: bytes) -> None:
    """Send ``first`` at once, then repeat ``then`` at one byte every 50 ms."""
    connection.recv(65536)
    connection.sendall(first)
    for byte in itertools.cycle(then):
        if stopping.wait(0.05):
            return
        connection.sendall(bytes([byte]))


def header_drip(connection: socket.socket, stopping: threading.Event) -> None:
    drip(connection, stopping, b"HTTP/1.1 200 OK\r\n", b"X-Nomad: a\r\n")


def body_drip(connection: socket.socket, stopping: threading.Event) -> None:
    drip(connection, stopping, HEAD + b"Content-Length: 5000\r\n\r\n", b"{")


def chunk_drip(connection: socket.socket, stopping: threading.Event) -> None:
    drip(connection, stopping, HEAD + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\n{\r\n")


def trailer_drip(connection: socket.socket, stopping: threading.Event) -> None:
    drip(connection, stopping, HEAD + b"Transfer-Encoding: chunked\r\n\r\n0\r\n", b"X-Nomad: a\r\n")


def silence(connection: socket.socket, stopping: threading.Event) -> None:
    stopping.wait()


def endless_body(connection: socket.socket, stopping: threading.Event) -> None:
    """Send an endless body, too slowly to reach the size limit in time."""
    connection.recv(65536)
    connection.sendall(HEAD + b"\r\n")
    while not stopping.wait(0.01):
        connection.sendall(b"x" * 1000)


def endless_handshake(connection: socket.socket, stopping: threading.Event) -> None:
    """Send records of zeros, faster than OpenSSL reads them. Four zeros are a hello request, which it skips."""
    connection.recv(65536)
    records = (b"\x16\x03\x03\x40\x00" + bytes(0x4000)) * 256
    give_up_at = time.monotonic() + PATIENCE
    while not stopping.is_set() and time.monotonic() < give_up_at:
        connection.sendall(records)


def http(address: Address) -> Address:
    return address


@pytest.mark.parametrize(
    ("script", "scheme"),
    [
        pytest.param(header_drip, http, id="header drip"),
        pytest.param(body_drip, http, id="body drip"),
        pytest.param(chunk_drip, http, id="chunk drip"),
        pytest.param(trailer_drip, http, id="trailer drip"),
        pytest.param(silence, http, id="silence"),
        pytest.param(silence, https, id="silent handshake"),
        pytest.param(endless_handshake, https, id="endless handshake"),
        pytest.param(endless_body, http, id="endless body"),
    ],
)
def test_request_to_a_stalling_agent_times_out(script: Script, scheme: Callable[[Address], Address]) -> None:
    with scripted(script) as address:
        credentials = fresh_credentials()
        credentials.trust(Tls(), time.monotonic() + PATIENCE)
        transport = Transport(Agent("a", scheme(address)), credentials, Network())
        began = time.monotonic()
        outcome = transport.get("/v1/agent/self", SECONDS)
        seconds = time.monotonic() - began

    assert isinstance(outcome, Failure)
    assert outcome.reason is FailureReason.TIMEOUT
    assert SECONDS <= seconds < PATIENCE


def test_fast_endless_body_ends_at_the_size_limit() -> None:
    def flood(connection: socket.socket, stopping: threading.Event) -> None:
        connection.recv(65536)
        connection.sendall(HEAD + b"\r\n")
        while not stopping.is_set():
            connection.sendall(b"x" * 65536)

    with scripted(flood) as address:
        outcome = Transport(Agent("a", address), fresh_credentials(), Network()).get("/v1/agent/self", PATIENCE)

    assert isinstance(outcome, Failure)
    assert outcome.reason is FailureReason.TOO_LARGE
