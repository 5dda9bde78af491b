"""Runs uvicorn, and handles the signals that stop it or reload the configuration."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import uvicorn
import uvloop

from nomad_exporter.http_server.accept import GetContext, accept
from nomad_exporter.http_server.asgi import Application
from nomad_exporter.http_server.protocol import Protocol
from nomad_exporter.http_server.tasks import start_task

GRACE_SECONDS = 1
"""How long running responses may take after a stop was requested."""

THREADS = 5
"""One thread for each lane: scrapes, pages, passwords, verdicts, and verdicts at the address for probes."""

CallSoon = Callable[[Callable[[], object]], object]
"""Runs a function on the event loop of the server. Safe for threads."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """Listening sockets, and how their connections are served."""

    sockets: Sequence[socket.socket]
    application: Application
    protocol: type[Protocol] = Protocol
    """The class that serves each connection, and defines the limits."""
    get_context: GetContext = lambda: None


class _Server(uvicorn.Server):
    """uvicorn's server, except that ``accept`` accepts its connections and ``serve`` handles the signals."""

    def __init__(self, listener: Listener, stopping: asyncio.Event) -> None:
        super().__init__(_uvicorn_config(listener.application, listener.protocol))
        self._listener = listener
        self._stopping = stopping
        self._accepting: list[asyncio.Task[None]] = []

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        self.servers = []  # uvicorn's shutdown expects this list of the event loop's servers.
        for listening in sockets or ():
            work = accept(listening, self._new_protocol, self._listener.get_context)
            self._accepting.append(start_task(work, "accept"))
        self.started = True

    async def main_loop(self) -> None:
        # uvicorn's own loop would wake ten times a second, to check for a stop and to update the Date header.
        await self._stopping.wait()

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        for task in self._accepting:
            task.cancel()
        await asyncio.wait(self._accepting)
        await super().shutdown(sockets)

    def _new_protocol(self) -> Protocol:
        return self._listener.protocol(self.config, self.server_state, {}, asyncio.get_running_loop())

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        # Capture none. uvicorn would raise a captured signal again after its shutdown, which kills the process.
        yield


def _uvicorn_config(application: Application, protocol: type[Protocol]) -> uvicorn.Config:
    """Return the settings of uvicorn, with which it adds no headers and sets up no logging."""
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
        servers = [_Server(listener, stopping).serve(list(listener.sockets)) for listener in listeners]
        await asyncio.gather(*servers)

    uvloop.run(run())


async def _start_threads() -> None:
    """Start the threads of the lanes now, because polls may later use up the threads that the system allows."""
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(THREADS, "serve"))
    # The pool starts a thread only if none is idle, so each call waits until all calls have a thread.
    barrier = threading.Barrier(THREADS)
    # If the system refuses a thread, or the barrier times out, serve with fewer threads.
    with contextlib.suppress(RuntimeError):
        await asyncio.gather(*(loop.run_in_executor(None, barrier.wait, 1.0) for _ in range(THREADS)))
