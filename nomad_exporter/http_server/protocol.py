"""The limits on the time and the memory that the connection of a client can take.

``Connection`` stands between the event loop and uvicorn, and speaks only asyncio's ``Protocol`` with both.
uvicorn calls the application through ``Connection.serve``, so the connection knows when a response is complete.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Callable
from typing import NamedTuple, cast

from nomad_exporter.http_server.asgi import Application, Message, Receive, Send
from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS, find_surplus
from nomad_exporter.http_server.http import Response, serialize_last
from nomad_exporter.http_server.request_limits import RefusedRequest, RequestChecker
from nomad_exporter.http_server.tasks import start_task
from nomad_exporter.http_server.tls import has_allowed_name
from nomad_exporter.http_server.uvicorn import KEEP_ALIVE_SECONDS, BatchingTransport, http_protocols

MAX_UNREAD = 16
"""The maximum number of large responses that wait for their clients to read them. Each can have megabytes.

With TLS, uvloop can report a response as sent although the client has not read it. Such responses are limited only by
the number of connections and by ``KEEP_ALIVE_SECONDS``.
"""

LINGER_SECONDS = 1.0
"""How long the rest of a refused request is read and discarded.

If the connection were closed at once, the client would get a reset instead of the response.
"""


class ConnectionLimits(NamedTuple):
    """The limits for the clients of one listener."""

    max_connections: int = MAX_CONNECTIONS

    header_seconds: float = 10.0
    """How long a client may take to send the head of a request, after it connects or sends the first byte."""

    write_seconds: float = 60.0
    """How long a client may take to read a response. The last 64 KiB fit into the write buffer, and do not count."""


class ConnectionGroup:
    """The open connections of one listener, and what they share."""

    def __init__(self, application: Application, limits: ConnectionLimits) -> None:
        self.application = application
        self.limits = limits
        self.new_http = http_protocols(_serve_on_its_connection)
        self.connections: set[Connection] = set()

    def add(self, connection: Connection) -> None:
        """Count a connection that was just accepted, before its TLS handshake. Close one if there are too many."""
        self.connections.add(connection)
        surplus = find_surplus(self.connections, connection, self.limits.max_connections)
        if surplus:
            surplus.abort()

    def limit_unread_responses(self) -> None:
        """If too many responses are unread, abort the connection that has waited longest."""
        unread = [connection for connection in self.connections if connection.write_deadline]
        if len(unread) > MAX_UNREAD:
            oldest = min(unread, key=lambda connection: connection.write_deadline)
            oldest.abort()


class Connection(asyncio.Protocol):
    """One connection of a client. ``host`` is its IP address, and empty for a Unix socket.

    ``has_current_tls`` returns False once the TLS settings have changed. The connection then ends after its next
    response.
    """

    # These exist once the handshake is over.
    _transport: asyncio.Transport
    _output: BatchingTransport
    _checker: RequestChecker
    _http: asyncio.Protocol

    def __init__(
        self, group: ConnectionGroup, client: socket.socket, host: str, has_current_tls: Callable[[], bool]
    ) -> None:
        loop = asyncio.get_running_loop()
        self.host = host
        self.began = loop.time()
        self.is_established = False
        self.closed: asyncio.Future[None] = loop.create_future()
        self._group = group
        self._socket = client
        self._has_current_tls = has_current_tls
        self._read_timer = _Timer()
        self._write_timer = _Timer()
        self._is_discarding_input = False
        self._is_stopping = False

    @property
    def is_idle(self) -> bool:
        """Whether no request is waiting for its response."""
        return not self.is_established or not self._checker.unanswered

    @property
    def write_deadline(self) -> float:
        """When the client must have read its response, or 0 if no response waits for the client."""
        return self._write_timer.deadline

    def abort(self) -> None:
        """Close the connection at once, and stop counting it."""
        self._group.connections.discard(self)
        self._is_discarding_input = True  # TLS may still deliver a request that has arrived already.
        if self.is_established:
            self._transport.abort()
        else:
            with contextlib.suppress(OSError):  # The client has already closed the connection.
                self._socket.shutdown(socket.SHUT_RDWR)

    def stop(self) -> None:
        """Close the connection after its pending responses, because the server stops."""
        self._is_stopping = True
        if not self.is_idle:
            return
        if self.is_established:
            # With TLS, uvloop can report an empty write buffer while a response is unsent, so never abort here.
            self._transport.close()
        else:
            self.abort()

    # Called by the event loop.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._output = BatchingTransport(self._transport, self.host)
        self._checker = RequestChecker()
        self._http = self._group.new_http({"connection": self, "closed": self.closed})
        self._http.connection_made(self._output)
        self.is_established = True
        self._read_timer.start(self._group.limits.header_seconds, self.abort)
        tls_connection = transport.get_extra_info("ssl_object")
        if tls_connection and not has_allowed_name(tls_connection):
            self.abort()

    def connection_lost(self, _: Exception | None) -> None:
        self._group.connections.discard(self)
        self._read_timer.stop()
        self._write_timer.stop()
        self.closed.set_result(None)
        self._checker.close()
        # Pass no error. After an error, uvicorn's keep-alive timer would keep the last request in memory.
        self._http.connection_lost(None)
        self._http = asyncio.Protocol()  # uvicorn's protocol refers back to this object, which would leave a cycle.

    def data_received(self, data: bytes) -> None:
        if self._is_discarding_input:
            return
        was_in_head = self._checker.is_in_head
        unanswered_before = self._checker.unanswered
        try:
            self._checker.check(data)
        except RefusedRequest as refused:
            self._refuse(refused.response)
            return
        is_same_head = was_in_head and self._checker.unanswered == unanswered_before
        if not self._checker.is_in_head:
            self._read_timer.stop()
        elif not is_same_head:
            self._read_timer.start(self._group.limits.header_seconds, self.abort)
        self._http.data_received(data)

    def pause_writing(self) -> None:
        self._http.pause_writing()
        self._write_timer.start(self._group.limits.write_seconds, self.abort)
        self._group.limit_unread_responses()

    def resume_writing(self) -> None:
        self._write_timer.stop()
        self._http.resume_writing()

    # Responses.

    async def serve(self, scope: Message, receive: Receive, send: Send) -> None:
        """Let the application answer a request of this connection. The body of the request is discarded."""

        async def send_and_announce_close(message: Message) -> None:
            if message["type"] == "http.response.start" and self._is_last_response():
                # uvicorn closes the connection after a response with this header.
                message = {**message, "headers": [*message["headers"], (b"connection", b"close")]}
            await send(message)

        discarding = None
        if _is_sending_body(scope):
            discarding = start_task(_discard_body(receive), "request body")
        try:
            await self._group.application(scope, receive, send_and_announce_close)
        finally:
            if discarding:
                discarding.cancel()
            self._end_response()

    def _is_last_response(self) -> bool:
        if self._is_stopping and self._checker.unanswered == 1:
            return True
        return not self._has_current_tls()

    def _end_response(self) -> None:
        self._output.flush()
        self._checker.unanswered -= 1
        if self.closed.done() or not self.is_idle:
            return
        if self._is_stopping:
            self._transport.close()
        elif self._checker.is_in_body:  # The client is still sending the body of its request, which may never end.
            self._linger()
        elif not self._checker.is_in_head:
            # uvicorn also closes an idle connection, but would wait for ever until the client has read the response.
            self._read_timer.start(KEEP_ALIVE_SECONDS, self.abort)

    def _refuse(self, response: Response | None) -> None:
        """Send the response to a refused request, and end the connection."""
        # The refusal must not overtake the response to an earlier request.
        if response is None or not self.is_idle:
            self.abort()
            return
        self._transport.write(serialize_last(response))
        if self._transport.can_write_eof():  # TLS has no half-closed connections.
            self._transport.write_eof()
        self._linger()

    def _linger(self) -> None:
        self._is_discarding_input = True
        self._read_timer.start(LINGER_SECONDS, self.abort)


class _Timer:
    """A timer of the event loop that can be started again."""

    _handle: asyncio.TimerHandle | None = None

    @property
    def deadline(self) -> float:
        """When the timer expires, or 0 if it is stopped."""
        return self._handle.when() if self._handle else 0.0

    def start(self, seconds: float, on_expiry: Callable[[], None]) -> None:
        self.stop()
        self._handle = asyncio.get_running_loop().call_later(seconds, on_expiry)

    def stop(self) -> None:
        if self._handle:
            self._handle.cancel()
            self._handle = None


async def _serve_on_its_connection(scope: Message, receive: Receive, send: Send) -> None:
    await scope["state"]["connection"].serve(scope, receive, send)


def _is_sending_body(scope: Message) -> bool:
    """Return whether the client sends a body without waiting for ``100 Continue``."""
    names = {name for name, _ in scope["headers"]}
    has_body = b"content-length" in names or b"transfer-encoding" in names
    return has_body and b"expect" not in names


async def _discard_body(receive: Receive) -> None:
    """Read the body of a request. Otherwise uvicorn would stop reading, and so not notice when the client leaves."""
    while (await receive())["type"] != "http.disconnect":
        pass
