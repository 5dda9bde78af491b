"""One HTTP exchange: a request, and its response within a deadline and a limit of bytes.

The timeout of a socket applies to each ``recv``: an agent that sends one byte a second would be read without end. Here
no read waits past the deadline of the exchange.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import dataclass, field
from http import HTTPStatus

from httptools import HttpParserError, HttpParserUpgrade, HttpResponseParser

from nomad_exporter.nomad.client.sockets import Waiting, remaining
from nomad_exporter.nomad.sizes import KIB, format_size

OVERHEAD_BYTES = 64 * KIB
"""How many bytes more than those of the body a response may have: Nomad sends less than 1 kB, and chunks of 2 KiB."""

MAX_HEADERS = 100
"""Maximum number of different headers of a response; Nomad sends about ten."""

_PIECE_BYTES = 64 * KIB
"""How many bytes are read at once."""


class TooManyBytes(Exception):
    """A response whose body is larger than ``limit`` bytes."""

    def __init__(self, limit: int) -> None:
        super().__init__(f"response is larger than {format_size(limit)}")


class InvalidResponse(Exception):
    """A response that is not valid, or that the exporter does not read; the message says why."""


class Dropped(ConnectionError):
    """The connection ended before the first byte of a response."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits of one exchange: its end in monotonic seconds, and the maximum size of the response body in bytes."""

    deadline: float
    body_limit: int


@dataclass(frozen=True, slots=True)
class RawResponse:
    """A complete response, with names as in requests."""

    status_code: int
    content: bytes
    is_reusable: bool
    """Whether the connection can be used again."""
    headers: Mapping[bytes, bytes] = field(default_factory=dict, compare=False)
    """By name in lower case."""


def format_request(method: str, target: str, headers: Mapping[str, str]) -> bytes:
    """Return a request without a body. The values are from the configuration, which refuses line breaks."""
    lines = (f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", "")
    return "\r\n".join(lines).encode("latin-1")


def exchange(sock: socket.socket, request: bytes, limits: Limits, waiting: Waiting = nullcontext) -> RawResponse:
    """Send ``request`` and return the response, after CONNECT without its body.

    Raises TimeoutError, TooManyBytes, InvalidResponse, and OSError if the connection breaks: Dropped if that is before
    the first byte of the response.
    """
    reader = _Reader(limits.body_limit, has_body=not request.startswith(b"CONNECT "))
    try:
        sock.settimeout(remaining(limits.deadline))
        sock.sendall(request)
        _receive(sock, reader, limits.deadline, waiting)
    except ConnectionError:
        if reader.received:
            raise
        raise Dropped from None
    finally:
        reader.close()
    return RawResponse(reader.status, bytes(reader.body), reader.is_reusable, reader.headers)


def _receive(sock: socket.socket, reader: _Reader, deadline: float, waiting: Waiting) -> None:
    while not reader.is_complete:
        sock.settimeout(remaining(deadline))
        with waiting():
            data = sock.recv(_PIECE_BYTES)
            arrived = time.monotonic()
        deadline += time.monotonic() - arrived  # The time until this thread goes on is not the agent's.
        reader.feed(data)


class _Reader:
    """Reads one response. httptools calls the methods ``on_…``."""

    def __init__(self, body_limit: int, *, has_body: bool) -> None:
        self._body_limit, self._has_body = body_limit, has_body
        self.headers: dict[bytes, bytes] = {}
        self._has_length = True
        self._parser = HttpResponseParser(self)
        self.received = self.status = 0
        self.body = bytearray()
        self.is_complete = self.is_reusable = False

    def close(self) -> None:
        """Drop the parser, which refers to this reader: otherwise, only the garbage collector would free both."""
        del self._parser

    def feed(self, data: bytes) -> None:
        """Read the next part of the response; no bytes are the end of the connection."""
        if not data:
            if self._has_length:
                raise ConnectionResetError
            self.on_message_complete()
            return
        self.received += len(data)
        try:
            self._parser.feed_data(data)
        except (HttpParserError, HttpParserUpgrade):
            if not self.is_complete:  # Otherwise, the agent has only sent more than the response.
                raise InvalidResponse("response is not valid HTTP") from None
        self._check()

    def _check(self) -> None:
        if len(self.body) > self._body_limit:
            raise TooManyBytes(self._body_limit)
        if self.received > OVERHEAD_BYTES + 2 * len(self.body):
            raise InvalidResponse("response has too many bytes beside its body")
        if len(self.headers) > MAX_HEADERS:
            raise InvalidResponse("response has too many headers")
        if self.headers.get(b"content-encoding", b"identity").lower() != b"identity":
            raise InvalidResponse("response has an unsupported Content-Encoding")

    def on_message_begin(self) -> None:
        # Also after a response 100 (Continue), and for bytes that follow the response.
        self.is_reusable = False

    def on_header(self, name: bytes, value: bytes) -> None:
        self.headers[name.lower()] = value

    def on_headers_complete(self) -> None:
        self._has_length = not _LENGTHS.isdisjoint(self.headers)
        if not self._has_body:
            self.on_message_complete()

    def on_body(self, data: bytes) -> None:
        if not self.is_complete:
            self.body += data

    def on_message_complete(self) -> None:
        status = self._parser.get_status_code()
        if status >= HTTPStatus.OK and not self.is_complete:
            self.status, self.is_complete = status, True
            self.is_reusable = self._parser.should_keep_alive()
        self._has_length = True


_LENGTHS = frozenset((b"content-length", b"transfer-encoding"))
"""The headers with the length of a body; without them, the body ends with the connection."""
