"""One HTTP exchange: a request, and its response within a deadline and a limit of bytes.

The timeout of a socket applies to each ``recv``, so an agent that sends one byte a second would be read without end.
This module lets no read wait past the deadline of the whole exchange.
"""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import dataclass, field
from http import HTTPStatus
from io import BytesIO

from httptools import HttpParserError, HttpParserUpgrade, HttpResponseParser

from nomad_exporter.nomad.client.compression import GzipDecoder
from nomad_exporter.nomad.client.errors import InvalidResponse, TooManyBytes
from nomad_exporter.nomad.client.network import Waiting
from nomad_exporter.nomad.client.sockets import remaining
from nomad_exporter.nomad.sizes import KIB

OVERHEAD_BYTES = 64 * KIB
"""By how many bytes the headers and the framing of a response may exceed the size of its body.

Nomad sends less than 1 kB of headers, and a few bytes for each chunk of 2 KiB.
"""

MAX_HEADERS = 100
"""Maximum number of different headers of a response. Nomad sends about ten."""

_PIECE_BYTES = 64 * KIB
"""How many bytes are read at once."""

_LENGTH_HEADERS = frozenset((b"content-length", b"transfer-encoding"))
"""The headers that say where a body ends. Without them, the body ends with the connection."""

CLOSED_ERRORS = (ConnectionResetError, ConnectionAbortedError, BrokenPipeError, ssl.SSLEOFError, ssl.SSLZeroReturnError)
"""What a socket raises if the other side has closed the connection."""


class Dropped(ConnectionError):
    """The connection ended before the first byte of a response."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The deadline of one exchange, and which response bodies it accepts."""

    deadline: float
    """When the response must be complete, in monotonic seconds."""
    body_limit: int
    """The maximum size of the response body, in bytes, both before and after decompression."""
    accepts_gzip: bool = False
    """Whether the body may be compressed with gzip. Any other content encoding is always invalid."""


@dataclass(frozen=True, slots=True)
class RawResponse:
    """A complete response. ``status_code`` and ``content`` are named as in the library requests."""

    status_code: int
    content: bytes
    is_reusable: bool
    """Whether the connection can be used again."""
    headers: Mapping[bytes, bytes] = field(default_factory=dict, compare=False)
    """The headers, by name in lower case."""
    compressed_size: int | None = None
    """The size of the body before it was decompressed, or None if the body was not compressed."""


def format_request(method: str, target: str, headers: Mapping[str, str]) -> bytes:
    """Return a request without a body. Nothing is escaped, because the configuration rejects line breaks."""
    header_lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"{method} {target} HTTP/1.1\r\n{header_lines}\r\n".encode("latin-1")


def exchange(sock: socket.socket, request: bytes, limits: Limits, waiting: Waiting = nullcontext) -> RawResponse:
    """Send ``request`` and return the response. The response to CONNECT ends with its headers.

    Raises TimeoutError, TooManyBytes or InvalidResponse. If the connection breaks, raises Dropped before the first byte
    of the response, and another OSError after that byte.
    """
    reader = _Reader(limits, has_body=not request.startswith(b"CONNECT "))
    try:
        _send_and_receive(sock, request, reader, limits.deadline, waiting)
    except CLOSED_ERRORS:
        if reader.received_size:
            raise
        raise Dropped from None
    finally:
        reader.close()
    return reader.finish()


def _send_and_receive(sock: socket.socket, request: bytes, reader: _Reader, deadline: float, waiting: Waiting) -> None:
    unsent = request
    while not reader.is_complete:
        # After each system call, this thread waits for the interpreter lock. So sending is inside ``waiting``, too,
        # which lets other polls run meanwhile.
        with waiting():
            if unsent:
                sock.settimeout(remaining(deadline))
                sock.sendall(unsent)
                unsent = b""
            sock.settimeout(remaining(deadline))
            data = sock.recv(_PIECE_BYTES)
            arrived_at = time.monotonic()
        # At the end of ``waiting``, this thread waits until no other poll is computing. The agent did not cause that
        # delay, so the deadline is extended by it.
        deadline += time.monotonic() - arrived_at
        reader.feed(data)


class _Reader:
    """Reads one response. The parser of httptools calls the methods ``on_…``."""

    def __init__(self, limits: Limits, *, has_body: bool) -> None:
        self.received_size = 0
        self.is_complete = False
        self._limits = limits
        self._has_body = has_body
        self._parser = HttpResponseParser(self)
        self._status = 0
        self._headers: dict[bytes, bytes] = {}
        self._ends_with_connection = False
        self._is_reusable = False
        self._gzip: GzipDecoder | None = None
        self._body_size = 0  # As sent by the agent, before any decompression.
        self._new_chunks: list[bytes] = []
        self._content = BytesIO()  # Unlike a bytearray, it becomes bytes without a copy.

    def close(self) -> None:
        """Drop the parser. It refers to this reader, so otherwise only the garbage collector would free both."""
        del self._parser

    def feed(self, data: bytes) -> None:
        """Read the next part of the response. Empty ``data`` means that the agent has closed the connection."""
        if not data:
            if not self._ends_with_connection:
                raise ConnectionResetError
            self.on_message_complete()
            return
        self.received_size += len(data)
        try:
            self._parser.feed_data(data)
        except (HttpParserError, HttpParserUpgrade):
            # Invalid bytes after a complete response do not spoil that response.
            if not self.is_complete:
                raise InvalidResponse("response is not valid HTTP") from None
        # The parser wraps the exceptions of its callbacks, so everything that can fail happens here instead.
        self._check_limits()
        self._check_encoding()
        self._decode_new_chunks()

    def finish(self) -> RawResponse:
        """Return the complete response. Raises InvalidResponse if its gzip stream is truncated."""
        compressed_size = None
        # A gateway may put Content-Encoding on a response that has no body, such as a redirect.
        if self._gzip and self._body_size:
            self._gzip.check_complete()
            compressed_size = self._body_size
        return RawResponse(self._status, self._content.getvalue(), self._is_reusable, self._headers, compressed_size)

    def _check_limits(self) -> None:
        if self._body_size > self._limits.body_limit:
            raise TooManyBytes(self._limits.body_limit)
        framing_size = self.received_size - self._body_size
        if framing_size > self._body_size + OVERHEAD_BYTES:
            raise InvalidResponse("response has too many bytes beside its body")
        if len(self._headers) > MAX_HEADERS:
            raise InvalidResponse("response has too many headers")

    def _check_encoding(self) -> None:
        if self._encoding() != b"identity" and not self._is_requested_gzip():
            raise InvalidResponse("response has an unsupported Content-Encoding")

    def _encoding(self) -> bytes:
        return self._headers.get(b"content-encoding", b"identity").lower()

    def _is_requested_gzip(self) -> bool:
        """Return whether the body is compressed with gzip, and the request allowed that."""
        return self._limits.accepts_gzip and self._encoding() == b"gzip"

    def _decode_new_chunks(self) -> None:
        piece = b"".join(self._new_chunks)
        self._new_chunks.clear()
        if self._gzip:
            piece = self._gzip.decompress(piece)
        self._content.write(piece)

    def on_message_begin(self) -> None:
        # The parser also calls this for bytes that follow a complete response. Such a connection must not be reused.
        self._is_reusable = False

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.is_complete:
            # HTTP allows whitespace around a value, and the parser removes only the whitespace before the value.
            self._headers[name.lower()] = value.rstrip(b" \t")

    def on_headers_complete(self) -> None:
        if self.is_complete:
            return
        self._ends_with_connection = _LENGTH_HEADERS.isdisjoint(self._headers)
        if self._is_requested_gzip():
            self._gzip = GzipDecoder(self._limits.body_limit)
        if not self._has_body:
            self.on_message_complete()

    def on_body(self, data: bytes) -> None:
        if not self.is_complete:
            self._body_size += len(data)
            self._new_chunks.append(data)

    def on_message_complete(self) -> None:
        status = self._parser.get_status_code()
        if status >= HTTPStatus.OK and not self.is_complete:
            self._status = status
            self.is_complete = True
            self._is_reusable = self._parser.should_keep_alive()
        self._ends_with_connection = False
