"""HTTP messages in odd framings: sizes of chunks, trailers and numbers of headers, reproducible by seed.

Any such response to a poll is a reply or a classified failure, and any such request is answered or refused.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from random import Random

from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import MIB, SELF
from tests.support.agents import scripted
from tests.support.hostile_clients import read_status
from tests.support.transports import fresh_credentials
from tests.support.waiting import PATIENCE

SIZES = (
    *(b"-1", b"-2", b"-0", b"+5", b"0x5", b"1_0", b" 5", b"5 ", b"5;x=y", b"5;" + b"x" * 5_000, b"", b"zz", b"\xb2"),
    *(b"f" * 8, b"f" * 16, b"f" * 17, b"0" * 5_000 + b"5"),
)
"""Sizes of chunks that differ from the length of the chunk, or from its usual notation."""

HARMLESS = (b"a:b", b"X-Name: value", b"Set-Cookie: a=b; Max-Age=x", b"Accept: text/plain;q=0.1, */*")

HEADERS = (
    *HARMLESS,
    *(b"Content-Length: 5", b"Content-Length: -1", b"Content-Length: 99999999999999999999", b"Content-Length: x"),
    *(b"Transfer-Encoding: chunked", b"Transfer-Encoding: gzip, chunked", b"Content-Encoding: gzip", b"Trailer: a"),
    *(b"Connection: close", b"Connection: upgrade", b"Upgrade: h2c", b"Expect: 100-continue", b"Location: /"),
    *(b": x", b"no colon", b" folded", b"\xff: \x00", b"X: " + b"y" * 5_000),
)

STATUS_LINES = (b"HTTP/1.1 200 OK", b"HTTP/1.0 200 OK", b"HTTP/1.1 100 Continue", b"HTTP/1.1 204 No Content", b"{}")
REQUEST_LINES = (b"GET /metrics HTTP/1.1", b"POST / HTTP/1.1", b"HEAD /health HTTP/1.0", b"GET * HTTP/9.9", b"GET /\0")


def odd_response(rng: Random, body: bytes) -> bytes:
    """Return a response to a poll, with ``body`` in an odd framing."""
    return _message(rng, STATUS_LINES[0] if rng.random() < 0.8 else rng.choice(STATUS_LINES), body)


def odd_request(rng: Random, body: bytes) -> bytes:
    """Return a request to the exporter, with ``body`` in an odd framing."""
    return _message(rng, rng.choice(REQUEST_LINES), body)


def _message(rng: Random, first_line: bytes, body: bytes) -> bytes:
    length = b"Transfer-Encoding: chunked" if rng.random() < 0.7 else b"Content-Length: %d" % len(body)
    framed = _in_chunks(rng, body) if length.endswith(b"chunked") else body
    message = b"".join((first_line, b"\r\n", _headers(rng), length, b"\r\n\r\n", framed))
    return message if rng.random() < 0.8 else message[: rng.randrange(len(message))]


def _headers(rng: Random) -> bytes:
    names = HARMLESS if rng.random() < 0.7 else HEADERS
    return b"".join(header + b"\r\n" for header in rng.choices(names, k=rng.choice((0, 1, 5, 90, 101, 20_000))))


def _in_chunks(rng: Random, body: bytes) -> bytes:
    """Return ``body`` in chunks, of which some have an odd size, and trailers."""
    length = rng.choice((1, 100, 4096, len(body) + 1))
    parts = [body[start : start + length] for start in range(0, len(body), length)]
    sizes = (rng.choice(SIZES) if rng.random() < 0.5 / len(parts) else b"%x" % len(part) for part in parts)
    chunks = b"".join(b"%b\r\n%b\r\n" % pair for pair in zip(sizes, parts, strict=True))
    return b"%b0\r\n%b\r\n" % (chunks, _headers(rng))


def response_outcome(response: bytes) -> FailureReason | None:
    """Return the reason why a poll with this response fails; None if it has a reply.

    Raise AssertionError if the poll has no reason, or a reply that is larger than the limit.
    """

    def respond(connection: socket.socket, _: threading.Event) -> None:
        connection.recv(65536)
        connection.sendall(response)

    with (
        scripted(respond) as address,
        contextlib.closing(Transport(Agent("odd", address), fresh_credentials(), Network())) as transport,
    ):
        outcome = transport.get(SELF.path, PATIENCE, MIB)
    if isinstance(outcome, Failure):
        assert outcome.reason not in (FailureReason.INTERNAL, FailureReason.TIMEOUT), outcome
        return outcome.reason
    assert len(outcome.body) <= MIB
    return None


def request_outcome(address: tuple[str, int], request: bytes) -> int:
    """Return the status of the response to this request; 0 if the connection ends without a response.

    Raise AssertionError if the exporter has an internal error, and TimeoutError if the connection does not end.
    """
    with socket.create_connection(address, timeout=PATIENCE) as client:
        with contextlib.suppress(OSError):  # The exporter may have closed the connection.
            client.sendall(request)
            client.shutdown(socket.SHUT_WR)
        status = read_status(client)
    assert status != 500
    return status
