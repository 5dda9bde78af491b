"""uvicorn's HTTP protocol, with limits on the memory and the time that one connection can take.

The *head* of a request is its request line and its headers. ``Protocol`` overrides undocumented methods of uvicorn, so
pyproject.toml allows only the versions of uvicorn that were tested.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import sys
from collections.abc import Callable, Collection
from http import HTTPStatus
from typing import cast

from uvicorn.protocols.http.flow_control import FlowControl
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from nomad_exporter.base import logs, stacks
from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS, find_surplus
from nomad_exporter.http_server.http import Response, serialize_last, text
from nomad_exporter.http_server.tls import has_allowed_name

MAX_HEAD_BYTES = 64 * 1024
"""The maximum size of the URL and the headers of a request. Prometheus sends less than 1 kB."""

MAX_HEADERS = 100
"""The maximum number of headers of a request. A browser behind proxies sends about thirty."""

MAX_PIPELINED = 16
"""The maximum number of requests that wait behind an unanswered request. No known client pipelines requests."""

MAX_UNREAD = 16
"""The maximum number of large responses that wait for their clients to read them. Each can have megabytes."""

LINGER_SECONDS = 1.0
"""How long the rest of a refused request is read and discarded.

If the connection were closed at once, the client would get a reset instead of the response.
"""

_INVALID = text(HTTPStatus.BAD_REQUEST, "not a valid HTTP request")

_TOO_LARGE = text(
    HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE,
    f"request must have at most {MAX_HEADERS} headers and {MAX_HEAD_BYTES // 1024} KiB before its body",
)

_log = logs.get_logger(__name__)


class _RefusedRequest(Exception):
    """Raised in a callback of the parser to stop parsing. uvicorn then calls ``send_400_response``."""


class _ResponseTransport:
    """The transport of one response. It sends the headers and the first part of the body in one packet."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._held_back: bytes | None = None
        self.close = transport.close
        self.is_closing = transport.is_closing

    def write(self, data: bytes) -> None:
        """Hold back the data of the first call, which are the headers, until the second call."""
        if self._held_back is None:
            self._held_back = data
        else:
            self._transport.writelines((self._held_back, data))
            self._held_back = b""


class Protocol(HttpToolsProtocol):
    """One connection of a client. A subclass can override the timeouts and ``max_connections``."""

    header_seconds = 10.0
    """How long a client may take to send the head of a request, after it connects or sends the first byte."""

    write_seconds = 60.0
    """How long a client may take to read a response. The last 64 KiB fit into the write buffer, and do not count."""

    max_connections = MAX_CONNECTIONS

    host = ""
    """The IP address of the client. It is empty for a Unix socket."""

    began = 0.0
    """When the connection was accepted, by the clock of the event loop."""

    _socket: socket.socket
    _has_current_tls: Callable[[], bool]
    _read_timer: asyncio.TimerHandle | None = None
    """Aborts the connection if a head takes too long, or ``LINGER_SECONDS`` after input began to be discarded."""
    _write_timer: asyncio.TimerHandle | None = None
    """Aborts the connection if the client reads its response too slowly."""
    _refusal: Response | None = _INVALID
    """The response to send if parsing stops. With None, the connection is closed without a response."""
    _is_discarding_input = False
    _is_awaiting_head = True
    _received_bytes = 0
    """The bytes received since the current head began, or since the previous head ended."""
    _head_bytes = 0
    """The bytes of the current head that the parser has passed to its callbacks."""

    def begin(self, client: socket.socket, host: str, has_current_tls: Callable[[], bool]) -> None:
        """Count a connection that was just accepted, before its TLS handshake. Close one if there are too many.

        ``has_current_tls`` returns False once the TLS settings have changed. The connection then ends after its next
        response.
        """
        self._socket = client
        self._has_current_tls = has_current_tls
        self.host = host
        self.began = self.loop.time()
        self.app_state["closed"] = self.loop.create_future()  # This becomes Request.closed.
        self.connections.add(self)
        surplus = find_surplus(self._all_connections, self, self.max_connections)
        if surplus:
            surplus.end()

    def end(self) -> None:
        """Close the connection at once, and stop counting it."""
        self.connections.discard(self)
        if self.transport:
            self.transport.abort()
        else:  # The handshake is still going on.
            with contextlib.suppress(OSError):  # The client has already closed the connection.
                self._socket.shutdown(socket.SHUT_RDWR)

    @property
    def is_idle(self) -> bool:
        """Whether no request is waiting for its response."""
        return self.cycle is None or self.cycle.response_complete

    @property
    def write_deadline(self) -> float:
        """When the client must have read its response, or 0 if no response waits for the client."""
        if self._write_timer is None:
            return 0.0
        return self._write_timer.when()

    @property
    def _all_connections(self) -> Collection[Protocol]:
        return cast("Collection[Protocol]", self.connections)

    # Called by the event loop.

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # the signature of uvicorn
        # uvicorn's own method asks the system for the addresses of both ends. After each such call, the event loop must
        # wait for the interpreter lock, so many short connections would delay all other clients.
        self.transport = transport
        self.flow = FlowControl(transport)
        self.client = (self.host, 0)
        self._start_read_timer(self.header_seconds)
        tls_connection = transport.get_extra_info("ssl_object")
        if tls_connection and not has_allowed_name(tls_connection):
            self._is_discarding_input = True  # A request may have arrived together with the end of the handshake.
            transport.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self._stop_read_timer()
        self._stop_write_timer()
        self.app_state["closed"].set_result(None)
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        if self._is_discarding_input:
            return
        # The parser's callbacks see neither an unfinished header nor empty lines before a request, so the raw bytes are
        # limited here. The limit is doubled to leave room for separators, which the callbacks do not count.
        if self._is_awaiting_head and self._received_bytes > 2 * MAX_HEAD_BYTES:
            self._refusal = _TOO_LARGE
            self._send_refusal()
            return
        if self._is_awaiting_head and self._read_timer is None:
            self._start_read_timer(self.header_seconds)
        self._received_bytes += len(data)
        super().data_received(data)

    def pause_writing(self) -> None:
        """Start the write timer. If too many responses are unread, abort the connection that has waited longest."""
        super().pause_writing()
        self._stop_write_timer()
        self._write_timer = self.loop.call_later(self.write_seconds, self.transport.abort)
        unread = [connection for connection in self._all_connections if connection.write_deadline]
        if len(unread) > MAX_UNREAD:
            oldest = min(unread, key=lambda connection: connection.write_deadline)
            oldest._stop_write_timer()  # The abort takes effect later, and the response must not count until then.
            oldest.transport.abort()

    def resume_writing(self) -> None:
        self._stop_write_timer()
        super().resume_writing()

    # Called by the parser.

    def on_message_begin(self) -> None:
        super().on_message_begin()
        self._received_bytes = 0
        self._head_bytes = 0
        self._start_read_timer(self.header_seconds)

    def on_url(self, url: bytes) -> None:
        self._count_head_bytes(len(url))
        super().on_url(url)

    def on_header(self, name: bytes, value: bytes) -> None:
        self._count_head_bytes(len(name) + len(value))
        if len(self.headers) >= MAX_HEADERS:
            self._stop_parser(_TOO_LARGE)
        super().on_header(name, value)

    def on_headers_complete(self) -> None:
        self._stop_read_timer()
        self._is_awaiting_head = False
        self._received_bytes = 0
        self.expect_100_continue = False  # No handler reads the body of a request.
        super().on_headers_complete()
        if self.scope["method"] != "HEAD":  # For HEAD, uvicorn writes only the headers, which must not be held back.
            self.cycle.transport = cast(asyncio.Transport, _ResponseTransport(self.transport))
        if not self._has_current_tls():
            # uvicorn closes the connection after a response with this header. If only keep_alive were cleared, older
            # versions would not tell the client, which would send its next request into a closed connection.
            self.cycle.default_headers = [*self.cycle.default_headers, (b"connection", b"close")]
        if len(self.pipeline) > MAX_PIPELINED:
            self._stop_parser(None)

    def on_body(self, _: bytes) -> None:
        """Discard the body. uvicorn would buffer it and stop reading, and so not notice when the client leaves."""

    def on_message_complete(self) -> None:
        self._is_awaiting_head = True
        super().on_message_complete()

    # Called by uvicorn.

    def on_response_complete(self) -> None:
        super().on_response_complete()
        if self.is_idle and not self._is_awaiting_head:
            # The client is still sending the body of its request, which may never end.
            self._is_discarding_input = True
            self._start_read_timer(LINGER_SECONDS)

    def timeout_keep_alive_handler(self) -> None:
        """Close an idle connection, even if the client has not read the last response."""
        self.transport.abort()

    def send_400_response(self, _: str) -> None:
        """Refuse the request that could not be parsed. uvicorn calls this while it handles the parser's exception."""
        _log_bug_in_callback(sys.exception())
        self._send_refusal()

    def shutdown(self) -> None:
        """Close the connection after the current response, because the server stops."""
        if not self.transport or (self.is_idle and not self.transport.get_write_buffer_size()):
            self.end()  # An orderly end of TLS would wait for the client.
        else:
            super().shutdown()

    # Refusals and timers.

    def _count_head_bytes(self, size: int) -> None:
        self._head_bytes += size
        if self._head_bytes > MAX_HEAD_BYTES:
            self._stop_parser(_TOO_LARGE)

    def _stop_parser(self, refusal: Response | None) -> None:
        """Raise an exception that stops the parser. The connection then ends with ``refusal``, if there is one."""
        self._refusal = refusal
        raise _RefusedRequest

    def _send_refusal(self) -> None:
        """Send the response to a refused request, and close the connection once the client had time to read it."""
        self._is_discarding_input = True
        # The refusal must not overtake the response to an earlier request.
        if self._refusal is None or not self.is_idle:
            self.transport.abort()
            return
        self.transport.write(serialize_last(self._refusal))
        if self.transport.can_write_eof():  # TLS has no half-closed connections.
            self.transport.write_eof()
        self._start_read_timer(LINGER_SECONDS)

    def _start_read_timer(self, seconds: float) -> None:
        self._stop_read_timer()
        self._read_timer = self.loop.call_later(seconds, self.transport.abort)

    def _stop_read_timer(self) -> None:
        if self._read_timer:
            self._read_timer.cancel()
            self._read_timer = None

    def _stop_write_timer(self) -> None:
        if self._write_timer:
            self._write_timer.cancel()
            self._write_timer = None


def limited_protocol(connections: int) -> type[Protocol]:
    """Return a subclass of ``Protocol`` that allows this number of connections."""

    class LimitedProtocol(Protocol):
        max_connections = connections

    return LimitedProtocol


def _log_bug_in_callback(parser_error: BaseException | None) -> None:
    """Log the exception behind ``parser_error`` if one of our parser callbacks raised it by mistake.

    uvicorn treats every exception of a callback as an invalid request, and its own callbacks raise for invalid URLs.
    """
    error = parser_error.__context__ if parser_error else None
    if error is None or isinstance(error, _RefusedRequest):
        return
    frames = stacks.list_frames(error)
    if frames and frames[0].is_in_exporter:
        _log.internal_error(error, during="parsing of a request")
