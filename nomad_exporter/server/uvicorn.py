"""The HTTP server, and the signals that stop it or reload the configuration."""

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

import uvicorn
import uvloop

from nomad_exporter.server.http import Application
from nomad_exporter.server.protocol import Protocol
from nomad_exporter.server.tasks import start_task
from nomad_exporter.server.tls import CLIENT

GRACE_SECONDS = 1
"""How long running responses may take after a stop was requested."""

THREADS = 5
"""One for each lane: scrapes, pages, passwords, and verdicts at both kinds of addresses."""

GetContext = Callable[[], ssl.SSLContext | None]
"""Returns the TLS context of new connections; None for plain HTTP."""

CallSoon = Callable[[Callable[[], object]], object]
"""Runs a function on the event loop of the server; safe for threads."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """Listening sockets, the ASGI application that responds there, and the limits and the TLS of its connections."""

    sockets: Sequence[socket.socket]
    application: Application
    protocol: type[Protocol] = Protocol
    get_context: GetContext = lambda: None


class _Server(uvicorn.Server):
    """uvicorn's server without its signal handlers, and with our acceptance of connections."""

    def __init__(self, listener: Listener, stopping: asyncio.Event) -> None:
        super().__init__(_uvicorn_config(listener.application, listener.protocol))
        self.listener, self._stopping = listener, stopping
        self._accepting: list[asyncio.Task[None]] = []

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        self.servers = []  # uvicorn would close them.
        self._accepting = [
            start_task(accept(each, self._new_protocol, self.listener.get_context), "accept") for each in sockets or ()
        ]
        self.started = True

    async def main_loop(self) -> None:
        # uvicorn's own loop wakes ten times a second, to look for a stop and to renew the header Date.
        await self._stopping.wait()

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        for task in self._accepting:
            task.cancel()
        await asyncio.wait(self._accepting)
        await super().shutdown(sockets)

    def _new_protocol(self) -> Protocol:
        return self.listener.protocol(self.config, self.server_state, {}, asyncio.get_running_loop())

    # uvicorn raises a captured signal again after its shutdown, which would kill the process.
    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield


def _uvicorn_config(application: Application, protocol: type[Protocol]) -> uvicorn.Config:
    """Return the settings of uvicorn: no header of its own, and no logs."""
    return uvicorn.Config(
        application,
        http=protocol,
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        proxy_headers=False,
        timeout_keep_alive=75,
        timeout_graceful_shutdown=GRACE_SECONDS,
    )


def serve(
    listeners: Sequence[Listener], *, on_start: Callable[[CallSoon], None], on_hangup: Callable[[], object]
) -> None:
    """Serve until SIGTERM or SIGINT.

    Call ``on_start`` once the threads of the server exist, and ``on_hangup`` at each SIGHUP, also at one that arrived
    while the signal was blocked. Both run on the event loop.
    """

    async def run() -> None:
        loop, stopping = asyncio.get_running_loop(), asyncio.Event()
        await _start_threads()
        on_start(loop.call_soon_threadsafe)
        loop.add_signal_handler(signal.SIGTERM, stopping.set)
        loop.add_signal_handler(signal.SIGINT, stopping.set)
        loop.add_signal_handler(signal.SIGHUP, on_hangup)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGHUP})
        await asyncio.gather(*(_Server(each, stopping).serve(list(each.sockets)) for each in listeners))

    uvloop.run(run())


async def _start_threads() -> None:
    """Start the threads for responses that take long, before polls can use up the threads of the system."""
    loop, together = asyncio.get_running_loop(), threading.Barrier(THREADS)
    loop.set_default_executor(ThreadPoolExecutor(THREADS, "serve"))
    with contextlib.suppress(RuntimeError):  # No more threads already, or BrokenBarrierError: fewer have to do.
        await asyncio.gather(*(loop.run_in_executor(None, together.wait, 1.0) for _ in range(THREADS)))


# Accepting connections.

# The event loop's own server would keep the TLS context of its start, and would count no connection before the end of
# its handshake: clients could take all files by handshakes that never end.


PAUSE_SECONDS = 0.1
"""How long to wait if no connection can be accepted, as no file is free."""

MAX_AT_ONCE = 32
"""How many connections are accepted in one round of the event loop."""


async def accept(listening: socket.socket, new_protocol: Callable[[], Protocol], get_context: GetContext) -> None:
    """Accept the connections of a socket until the task is cancelled."""
    loop = asyncio.get_running_loop()
    listening.setblocking(False)
    tasks: set[asyncio.Task[None]] = set()  # The event loop itself keeps no reference to a task.
    while True:
        try:
            accepted = [await loop.sock_accept(listening), *_accept_others(listening)]
        except OSError:
            await asyncio.sleep(PAUSE_SECONDS)
            continue
        for client, address in accepted:
            context, protocol = get_context(), new_protocol()
            host = str(address[0]) if isinstance(address, tuple) else ""
            protocol.begin(client, host, partial(_is_current, get_context, context))
            task = start_task(_connect(client, protocol, context), "connection")
            tasks.add(task)
            task.add_done_callback(tasks.discard)


def _accept_others(listening: socket.socket) -> Iterator[tuple[socket.socket, object]]:
    """Accept the connections that wait already, up to a limit."""
    # In each of its rounds, the event loop waits for its turn among the threads that compute.
    with contextlib.suppress(OSError):
        for _ in range(MAX_AT_ONCE - 1):
            client, address = listening.accept()
            client.setblocking(False)
            yield client, address


def _is_current(get_context: GetContext, context: ssl.SSLContext | None) -> bool:
    return get_context() is context


async def _connect(client: socket.socket, protocol: Protocol, context: ssl.SSLContext | None) -> None:
    """Connect a client with its protocol, after the TLS handshake if there is a ``context``."""
    CLIENT.set(protocol.host)
    loop = asyncio.get_running_loop()
    timeouts = (
        {"ssl_handshake_timeout": protocol.header_seconds, "ssl_shutdown_timeout": protocol.write_seconds}
        if context
        else {}
    )
    try:
        with contextlib.suppress(OSError):  # The handshake failed.
            await loop.connect_accepted_socket(lambda: protocol, client, ssl=context, **timeouts)
    finally:
        if not protocol.transport:
            protocol.connections.discard(protocol)
