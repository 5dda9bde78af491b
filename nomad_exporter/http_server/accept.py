"""Accepts the connections of clients, and performs their TLS handshakes.

``loop.create_server`` is not used, for two reasons. It would keep its first TLS context after a reload. And it
would count a connection only after its handshake, so clients could use up all open files with unfinished handshakes.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from collections.abc import Callable, Iterator
from functools import partial

from nomad_exporter.http_server.protocol import Connection, ConnectionGroup
from nomad_exporter.http_server.tasks import start_task
from nomad_exporter.http_server.tls import CLIENT_HOST

PAUSE_SECONDS = 0.1
"""How long to wait after a connection could not be accepted, usually because too many files are open."""

MAX_AT_ONCE = 32
"""How many connections are accepted in one round of the event loop."""

GetContext = Callable[[], ssl.SSLContext | None]
"""Returns the TLS context for new connections, or None for plain HTTP."""


async def accept(listening: socket.socket, group: ConnectionGroup, get_context: GetContext) -> None:
    """Accept the connections of a socket until the task is cancelled."""
    loop = asyncio.get_running_loop()
    listening.setblocking(False)
    tasks: set[asyncio.Task[None]] = set()  # The event loop itself keeps no reference to a task.
    while True:
        try:
            first = await loop.sock_accept(listening)
        except OSError:
            await asyncio.sleep(PAUSE_SECONDS)
            continue
        for client, address in (first, *_accept_waiting(listening)):
            context = get_context()
            connection = Connection(group, client, _host_of(address), partial(_is_current, get_context, context))
            group.add(connection)
            task = start_task(_connect(client, connection, group, context), "connection")
            tasks.add(task)
            task.add_done_callback(tasks.discard)


def _accept_waiting(listening: socket.socket) -> Iterator[tuple[socket.socket, object]]:
    """Accept the connections that are already waiting, up to a limit."""
    # In each round, the event loop waits for the interpreter lock. One connection per round would be too slow.
    with contextlib.suppress(OSError):
        for _ in range(MAX_AT_ONCE - 1):
            client, address = listening.accept()
            client.setblocking(False)
            yield client, address


def _host_of(address: object) -> str:
    """Return the IP address of a client, or an empty text for a client of a Unix socket."""
    if isinstance(address, tuple):
        return str(address[0])
    return ""


def _is_current(get_context: GetContext, context: ssl.SSLContext | None) -> bool:
    return get_context() is context


async def _connect(
    client: socket.socket, connection: Connection, group: ConnectionGroup, context: ssl.SSLContext | None
) -> None:
    """Hand the socket of a client to its ``connection``, after the TLS handshake if there is a ``context``."""
    CLIENT_HOST.set(connection.host)
    loop = asyncio.get_running_loop()
    timeouts = {}
    if context:
        limits = group.limits
        timeouts = {"ssl_handshake_timeout": limits.header_seconds, "ssl_shutdown_timeout": limits.write_seconds}
    try:
        with contextlib.suppress(OSError):  # The handshake failed.
            await loop.connect_accepted_socket(lambda: connection, client, ssl=context, **timeouts)
    finally:
        if not connection.is_established:  # The event loop will not call connection_lost.
            group.connections.discard(connection)
