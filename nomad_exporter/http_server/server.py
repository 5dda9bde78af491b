"""Runs the event loop, accepts connections, and handles the signals for a stop and for a reload."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import socket
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

import uvloop

from nomad_exporter.http_server.asgi import Application
from nomad_exporter.http_server.protocol import Connection, ConnectionGroup, ConnectionLimits
from nomad_exporter.http_server.tasks import start_task
from nomad_exporter.http_server.tls import CLIENT_HOST

GRACE_SECONDS = 1
"""How long running responses may take after a stop was requested."""

THREADS = 5
"""One thread for each lane: scrapes, pages, passwords, verdicts, and verdicts at the address for probes."""

CallSoon = Callable[[Callable[[], object]], object]
"""Runs a function on the event loop of the server. Safe for threads."""

ACCEPT_PAUSE_SECONDS = 0.1
"""How long to wait after a connection could not be accepted, usually because too many files are open."""

MAX_ACCEPTED_AT_ONCE = 32
"""How many connections are accepted in one round of the event loop."""

GetContext = Callable[[], ssl.SSLContext | None]
"""Returns the TLS context for new connections, or None for plain HTTP."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """Listening sockets, and how their connections are served."""

    sockets: Sequence[socket.socket]
    application: Application
    limits: ConnectionLimits
    get_context: GetContext = lambda: None


def serve(
    listeners: Sequence[Listener], *, on_start: Callable[[CallSoon], None], on_hangup: Callable[[], object]
) -> None:
    """Serve until SIGTERM or SIGINT.

    Call ``on_start`` as soon as the threads of the server exist. Call ``on_hangup`` for each SIGHUP, including one that
    arrived earlier while the signal was blocked. Both functions run on the event loop.
    """

    async def run() -> None:
        loop = asyncio.get_running_loop()
        stopping = asyncio.Event()
        await _start_threads()
        on_start(loop.call_soon_threadsafe)
        loop.add_signal_handler(signal.SIGTERM, stopping.set)
        loop.add_signal_handler(signal.SIGINT, stopping.set)
        loop.add_signal_handler(signal.SIGHUP, on_hangup)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGHUP})
        await asyncio.gather(*(_serve_until(stopping, listener) for listener in listeners))

    uvloop.run(run())


async def _serve_until(stopping: asyncio.Event, listener: Listener) -> None:
    group = ConnectionGroup(listener.application, listener.limits)
    accepting = [start_task(accept(listening, group, listener.get_context), "accept") for listening in listener.sockets]
    await stopping.wait()
    for task in accepting:
        task.cancel()
    await asyncio.wait(accepting)
    for listening in listener.sockets:
        listening.close()
    await _close_connections(group)


async def _close_connections(group: ConnectionGroup) -> None:
    """Close all connections, but give running responses ``GRACE_SECONDS`` to complete."""
    for connection in list(group.connections):
        connection.stop()
    if group.connections:
        await asyncio.wait([connection.closed for connection in group.connections], timeout=GRACE_SECONDS)
    for connection in list(group.connections):
        connection.abort()


async def _start_threads() -> None:
    """Start the threads of the lanes now, because polls may later use up the threads that the system allows."""
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(THREADS, "serve"))
    # The pool starts a thread only if none is idle, so each call waits until all calls have a thread.
    barrier = threading.Barrier(THREADS)
    # If the system refuses a thread, or the barrier times out, serve with fewer threads.
    with contextlib.suppress(RuntimeError):
        await asyncio.gather(*(loop.run_in_executor(None, barrier.wait, 1.0) for _ in range(THREADS)))


async def accept(listening: socket.socket, group: ConnectionGroup, get_context: GetContext) -> None:
    """Accept the connections of a socket until the task is cancelled.

    ``loop.create_server`` is not used, for two reasons. It would keep its first TLS context after a reload. And it
    would count a connection only after its handshake, so clients could use up all open files with unfinished
    handshakes.
    """
    loop = asyncio.get_running_loop()
    listening.setblocking(False)
    tasks: set[asyncio.Task[None]] = set()  # The event loop itself keeps no reference to a task.
    while True:
        try:
            first = await loop.sock_accept(listening)
        except OSError:
            await asyncio.sleep(ACCEPT_PAUSE_SECONDS)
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
        for _ in range(MAX_ACCEPTED_AT_ONCE - 1):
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
