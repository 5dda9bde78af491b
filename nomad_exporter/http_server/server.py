"""Runs the event loop, and handles the signals that stop the server or reload the configuration."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import socket
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import uvloop

from nomad_exporter.http_server.accept import GetContext, accept
from nomad_exporter.http_server.asgi import Application
from nomad_exporter.http_server.protocol import ConnectionGroup, ConnectionLimits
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
