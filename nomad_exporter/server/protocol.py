"""uvicorn's protocol with the limits that uvicorn lacks: what one connection of a client can cost."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import sys
import typing
from collections import Counter
from collections.abc import Callable, Collection
from http import HTTPStatus
from typing import TypeVar, cast

from uvicorn.protocols.http.flow_control import FlowControl
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from nomad_exporter.base import logs, stacks
from nomad_exporter.server.http import Response, serialize_last, text
from nomad_exporter.server.tls import is_allowed

MAX_CONNECTIONS = 150
"""Maximum number of connections of all clients; each is an open file."""

MAX_SHARE = 2 / 3
"""The share of the connections that one client may have; all clients of a Unix socket are one."""

_log = logs.get_logger(__name__)


class Connection(typing.Protocol):
    """A connection of a client: the ``host`` of the client, when it began, and whether no response is being made."""

    @property
    def host(self) -> str: ...

    @property
    def began(self) -> float: ...

    @property
    def is_idle(self) -> bool: ...


C = TypeVar("C", bound=Connection)


def find_surplus(connections: Collection[C], new: C, limit: int = MAX_CONNECTIONS) -> C | None:
    """Choose the connection to close when ``new`` is one too many; None if there is room.

    It is the oldest idle connection of the client of ``new``, if that client has more than its share, or else of the
    client with the most connections; ``new`` itself if none of them is idle.
    """
    by_host = Counter(connection.host for connection in connections)
    has_share = by_host[new.host] <= limit * MAX_SHARE
    if len(connections) <= limit and has_share:
        return None
    host = by_host.most_common(1)[0][0] if has_share else new.host
    idle = [each for each in connections if each.host == host and each.is_idle and each is not new]
    return min(idle, key=lambda connection: connection.began, default=new)


# The limits of one connection.


MAX_HEAD_BYTES = 64 * 1024
"""Maximum size of the target and the headers of a request; Prometheus sends less than 1 kB."""

MAX_HEADERS = 100
"""Maximum number of headers of a request; a browser behind proxies sends about thirty."""

MAX_PIPELINED = 16
"""Maximum number of requests that wait for the responses before them; no known client sends any."""

MAX_UNREAD = 16
"""Maximum number of large responses that wait for their clients to read them; each can have megabytes."""

LINGER_SECONDS = 1.0
"""How long a refused request is read and discarded: after a close at once, the client would not see the response."""


class _RefusedRequest(Exception):
    """A request that is refused while the parser reads it. httptools reports it as an error of its own."""


class _ResponseTransport:
    """The transport of one response: sends the headers with the first part of the body, in one packet."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._head: bytes | None = None
        self.close, self.is_closing = transport.close, transport.is_closing

    def write(self, data: bytes) -> None:
        """Hold back the first data, which are the headers, and send all others."""
        if self._head is None:
            self._head = data
        else:
            self._transport.writelines((self._head, data))
            self._head = b""


class Protocol(HttpToolsProtocol):
    """uvicorn's protocol with limits of the size of a request's head, of times, and of the numbers of connections."""

    header_seconds = 10.0
    """How long a client may take to send the headers of a request, from when it connects or sends the first byte."""

    write_seconds = 60.0
    """How long a client may take to read a response, but for the last 64 KiB."""

    max_connections = MAX_CONNECTIONS

    host = ""
    """The address of the client; empty for a Unix socket."""

    began = 0.0
    _socket: socket.socket
    _is_current: Callable[[], bool]
    _timer: asyncio.TimerHandle | None = None
    _write_timer: asyncio.TimerHandle | None = None
    _refusal: Response | None = text(HTTPStatus.BAD_REQUEST, "not a valid HTTP request")
    _is_refused = False
    _awaits_head = True
    _received = 0
    _head_bytes = 0

    def begin(self, client: socket.socket, host: str, is_current: Callable[[], bool]) -> None:
        """Count an accepted connection, whose TLS handshake may follow.

        The connection ends after the next response if ``is_current`` returns False: the TLS settings have changed.
        """
        self._socket, self.host, self._is_current = client, host, is_current
        self.began = self.loop.time()
        self.app_state["closed"] = self.loop.create_future()  # The application finds it in the scope of each request.
        self.connections.add(self)
        surplus = find_surplus(cast(Collection[Protocol], self.connections), self, self.max_connections)
        if surplus:
            surplus.end()

    def end(self) -> None:
        """End the connection at once; it no longer counts."""
        self.connections.discard(self)
        if self.transport:
            self.transport.abort()
        else:
            with contextlib.suppress(OSError):  # The client has ended it.
                self._socket.shutdown(socket.SHUT_RDWR)

    def shutdown(self) -> None:
        """End the connection after the running response; uvicorn calls it at its stop."""
        # An orderly end of TLS would wait for the client.
        if not self.transport or (self.is_idle and not self.transport.get_write_buffer_size()):
            self.end()
        else:
            super().shutdown()

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # the signature of uvicorn
        # uvicorn's own method asks the system for both addresses. After each such call, the event loop waits for its
        # turn among the threads that compute, and a crowd of short connections would delay the others.
        self.transport, self.flow, self.client = transport, FlowControl(transport), (self.host, 0)
        self._abort_in(self.header_seconds)
        connection = transport.get_extra_info("ssl_object")
        if connection and not is_allowed(connection):
            self._is_refused = True  # A request that arrived with the end of the handshake must not be read.
            transport.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self._stop_timer()
        self._stop_write_timer()
        self.app_state["closed"].set_result(None)
        super().connection_lost(exc)

    @property
    def is_idle(self) -> bool:
        """Whether no response is being made."""
        return self.cycle is None or self.cycle.response_complete

    @property
    def unread_until(self) -> float:
        """When the client must have read the response; 0 if no response waits for the client."""
        return self._write_timer.when() if self._write_timer else 0.0

    def data_received(self, data: bytes) -> None:
        if self._is_refused:
            return
        # Bytes that complete no header, or that begin no request, reach no callback of the parser. The callbacks do not
        # count the separators of a head, for which twice the limit leaves room.
        if self._awaits_head and self._received > 2 * MAX_HEAD_BYTES:
            self._refusal = _TOO_LARGE
            self.send_400_response("")
            return
        if self._awaits_head and self._timer is None:
            self._abort_in(self.header_seconds)
        self._received += len(data)
        super().data_received(data)

    def on_message_begin(self) -> None:
        super().on_message_begin()
        self._received = self._head_bytes = 0
        self._abort_in(self.header_seconds)

    def on_url(self, url: bytes) -> None:
        self._count(len(url))
        super().on_url(url)

    def on_header(self, name: bytes, value: bytes) -> None:
        self._count(len(name) + len(value))
        if len(self.headers) >= MAX_HEADERS:
            self._refuse(_TOO_LARGE)
        super().on_header(name, value)

    def on_headers_complete(self) -> None:
        self._stop_timer()
        self._awaits_head, self._received = False, 0
        self.expect_100_continue = False  # No response needs a body.
        super().on_headers_complete()
        if self.scope["method"] != "HEAD":  # uvicorn would write only the headers.
            self.cycle.transport = cast(asyncio.Transport, _ResponseTransport(self.transport))
        if not self._is_current():
            self.cycle.keep_alive = False
        if len(self.pipeline) > MAX_PIPELINED:
            self._refuse(None)

    def on_body(self, _: bytes) -> None:
        """Discard the body. uvicorn would keep it, stop reading, and so miss that the client leaves."""

    def on_message_complete(self) -> None:
        self._awaits_head = True
        super().on_message_complete()

    def on_response_complete(self) -> None:
        super().on_response_complete()
        if self.is_idle and not self._awaits_head:
            # No response needs a body, and the rest of this one may never end.
            self._is_refused = True
            self._abort_in(LINGER_SECONDS)

    def pause_writing(self) -> None:
        super().pause_writing()
        self._stop_write_timer()
        self._write_timer = self.loop.call_later(self.write_seconds, self.transport.abort)
        unread = [each for each in cast(Collection[Protocol], self.connections) if each.unread_until]
        if len(unread) > MAX_UNREAD:
            oldest = min(unread, key=lambda each: each.unread_until)
            oldest._stop_write_timer()  # It is aborted only later, and must not count until then.
            oldest.transport.abort()

    def resume_writing(self) -> None:
        self._stop_write_timer()
        super().resume_writing()

    def timeout_keep_alive_handler(self) -> None:
        """End an idle connection, also if the client has not read the last response."""
        self.transport.abort()

    def send_400_response(self, _: str) -> None:
        """Send the response to a refused request, and close the connection once the client had time to read it."""
        _log_bug_in_callback(sys.exception())
        self._is_refused = True
        is_responding = self.cycle is not None and not self.cycle.response_complete
        if self._refusal is None or is_responding:  # A response must not come before those of earlier requests.
            self.transport.abort()
            return
        self.transport.write(serialize_last(self._refusal))
        if self.transport.can_write_eof():  # TLS has no half-closed connections.
            self.transport.write_eof()
        self._abort_in(LINGER_SECONDS)

    def _count(self, size: int) -> None:
        self._head_bytes += size
        if self._head_bytes > MAX_HEAD_BYTES:
            self._refuse(_TOO_LARGE)

    def _refuse(self, refusal: Response | None) -> None:
        """Stop the parser; the connection ends with this response, if there is one."""
        self._refusal = refusal
        raise _RefusedRequest

    def _abort_in(self, seconds: float) -> None:
        self._stop_timer()
        self._timer = self.loop.call_later(seconds, self.transport.abort)

    def _stop_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
            self._timer = None

    def _stop_write_timer(self) -> None:
        if self._write_timer:
            self._write_timer.cancel()
            self._write_timer = None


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


def limited_protocol(connections: int) -> type[Protocol]:
    """Return the protocol with another maximum number of connections."""
    return type("LimitedProtocol", (Protocol,), {"max_connections": connections})


_TOO_LARGE = text(
    HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE,
    f"request must have at most {MAX_HEADERS} headers and {MAX_HEAD_BYTES // 1024} KiB before its body",
)
