"""The deadline of a request, on simulated sockets: it ends exactly on time, wherever the agent stalls.

Time passes only while a socket waits. tests/contract/agents/test_deadline.py has stalling agents on real sockets.
"""

from __future__ import annotations

import itertools
import math
import socket
import ssl
import time
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass

import pytest

from nomad_exporter.nomad.agent import Address, Agent, Proxy, Tls
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import Reply
from tests.support.answers import FakeClock
from tests.support.transports import fresh_credentials

TIMEOUT = 4.0
NEVER = math.inf

PLAIN = Agent("a", Address("http", "127.0.0.1", 4646))
WITH_TLS = Agent("a", Address("https", "127.0.0.1", 4646), tls=Tls(skip_verify=True))
BEHIND_PROXY = Agent("a", WITH_TLS.address, tls=WITH_TLS.tls, proxy=Proxy(Address("http", "127.0.0.1", 3128)))

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
COMPLETE = OK + b"Content-Length: 2\r\n\r\n{}"


@dataclass(frozen=True, kw_only=True)
class Peer:
    """The other end of a connection: the seconds that each step takes there, and what it sends."""

    connect: float = 0.0
    handshake: float = 0.0
    send: float = 0.0
    pause: float = 0.3
    """The seconds before each piece of the response."""
    first: bytes = b""
    """The first piece of the response."""
    drip: bytes = b""
    """What follows the first piece byte by byte, again and again."""

    def pieces(self) -> Iterable[bytes]:
        if self.first:
            yield self.first
        for byte in itertools.cycle(self.drip):
            yield bytes([byte])


def simulate(peer: Peer, monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    """Replace the monotonic clock, and let every new socket lead to ``peer``. Return the clock."""
    clock = FakeClock()
    began = clock()

    def wait(sock: socket.socket, seconds: float) -> None:
        """Pass ``seconds``, or pass the timeout of the socket and raise TimeoutError."""
        timeout = sock.gettimeout()
        if timeout is None or clock().since(began) > 2 * TIMEOUT:
            pytest.fail("the request has no deadline")
        clock.advance(min(seconds, timeout))
        if seconds > timeout:
            raise TimeoutError

    class SimulatedSocket(socket.socket):
        def connect(self, _: object) -> None:
            wait(self, peer.connect)
            self.pieces = iter(peer.pieces())

        def sendall(self, _: bytes) -> None:
            wait(self, peer.send)

        def dup(self) -> socket.socket:
            duplicate = super().dup()
            duplicate.pieces = self.pieces
            return duplicate

        def recv_into(self, buffer: memoryview) -> int:
            piece = next(self.pieces, b"")
            wait(self, peer.pause if piece else NEVER)
            buffer[: len(piece)] = piece
            return len(piece)

        def getpeercert(self, binary_form: bool) -> None:
            """Return no certificate."""

        def get_verified_chain(self) -> list[bytes]:
            return []

    def shake_hands(_: ssl.SSLContext, sock: socket.socket, **unused: object) -> socket.socket:
        wait(sock, peer.handshake)
        return sock

    monkeypatch.setattr(time, "monotonic", lambda: clock().monotonic)
    monkeypatch.setattr(socket, "socket", SimulatedSocket)
    monkeypatch.setattr(ssl.SSLContext, "wrap_socket", shake_hands)
    return clock


def timed_request(agent: Agent, peer: Peer) -> tuple[Reply | Failure, float]:
    """Send one request to ``peer``, and return its outcome and the simulated seconds that it took."""
    credentials = fresh_credentials()
    credentials.trust(agent.tls, time.monotonic() + 60.0)  # Loading the TLS context takes real time.
    with pytest.MonkeyPatch.context() as monkeypatch, closing(Transport(agent, credentials, Network())) as transport:
        clock = simulate(peer, monkeypatch)
        began = clock()
        outcome = transport.get("/v1/agent/self", TIMEOUT)
    return outcome, clock().since(began)


STALLS = {
    "silence": (PLAIN, Peer()),
    "header drip": (PLAIN, Peer(first=OK, drip=b"X-Nomad: a\r\n")),
    "body drip": (PLAIN, Peer(first=OK + b"Content-Length: 5000\r\n\r\n", drip=b"{")),
    "chunk drip": (PLAIN, Peer(first=CHUNKED, drip=b"1\r\n{\r\n")),
    "trailer drip": (PLAIN, Peer(first=CHUNKED + b"0\r\n", drip=b"X-Nomad: a\r\n")),
    "endless body": (PLAIN, Peer(first=OK + b"\r\n", drip=b"x")),
    "silence after a late byte": (PLAIN, Peer(pause=3.9, first=b"H")),
    "request that is never read": (PLAIN, Peer(connect=1.5, send=NEVER)),
    "silent handshake": (WITH_TLS, Peer(connect=1.5, handshake=NEVER)),
    "every step a little slow": (WITH_TLS, Peer(connect=1.1, handshake=1.1, send=1.1, pause=1.1, first=COMPLETE)),
    "proxy that drips": (BEHIND_PROXY, Peer(connect=1.5, first=OK, drip=b"X-Proxy: a\r\n")),
    "silent handshake behind a proxy": (BEHIND_PROXY, Peer(connect=1.5, first=OK + b"\r\n", handshake=NEVER)),
}


@pytest.mark.parametrize(("agent", "peer"), STALLS.values(), ids=STALLS)
def test_request_to_a_stalling_agent_ends_at_its_deadline(agent: Agent, peer: Peer) -> None:
    outcome, seconds = timed_request(agent, peer)

    assert outcome == Failure(FailureReason.TIMEOUT, "no complete response within 4s")
    assert seconds == pytest.approx(TIMEOUT)


def test_connect_gets_half_of_the_timeout() -> None:
    outcome, seconds = timed_request(PLAIN, Peer(connect=NEVER))

    assert outcome == Failure(FailureReason.TIMEOUT, "no connection within 2s")
    assert seconds == pytest.approx(TIMEOUT / 2)


def test_response_just_before_the_deadline_is_read() -> None:
    outcome, seconds = timed_request(WITH_TLS, Peer(connect=1.0, handshake=1.0, send=1.0, pause=0.99, first=COMPLETE))

    assert isinstance(outcome, Reply)
    assert seconds == pytest.approx(3.99)
