"""uvicorn, which speaks HTTP on each connection, as a plain ``asyncio.Protocol``.

``uvicorn.Server`` is not used. It would wake ten times a second, keep its first TLS context after a reload, and not
count a connection before its handshake. uvicorn's manual does not describe ``HttpToolsProtocol`` and ``ServerState``,
so every documented installation takes its version from constraints.txt. ``make libraries`` tests our two calls of their
constructors with the oldest and the newest version.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import uvicorn
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol
from uvicorn.server import ServerState

from nomad_exporter.http_server.asgi import Application

KEEP_ALIVE_SECONDS = 75
"""How long a connection stays open without a request."""

NewHttp = Callable[[dict[str, Any]], asyncio.Protocol]
"""Returns the protocol for a new connection. The argument becomes ``scope["state"]`` of each of its requests."""


class BatchingTransport(asyncio.Transport):
    """Sends the headers and the body of a response together, and knows the client's address without asking for it.

    After each system call, the event loop must wait for the interpreter lock, which delays clients while polls compute.
    """

    def __init__(self, transport: asyncio.Transport, host: str) -> None:
        super().__init__({"peername": (host, 0)})
        self._transport = transport
        self._unsent: list[bytes | bytearray | memoryview] = []

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send ``data`` at the next ``flush``, or else in the next round of the event loop."""
        if not self._unsent:
            asyncio.get_running_loop().call_soon(self.flush)
        self._unsent.append(data)

    def flush(self) -> None:
        """Send all that was written."""
        unsent = self._unsent
        self._unsent = []
        if unsent and not self.is_closing():
            self._transport.writelines(unsent)

    def close(self) -> None:
        self.flush()
        self._transport.close()

    def abort(self) -> None:
        self._transport.abort()

    def is_closing(self) -> bool:
        return self._transport.is_closing()

    def pause_reading(self) -> None:
        if not self.is_closing():
            self._transport.pause_reading()

    def resume_reading(self) -> None:
        if not self.is_closing():
            self._transport.resume_reading()


def http_protocols(application: Application) -> NewHttp:
    """Return a factory of protocols that serve ``application``. They add no headers and set up no logging."""
    config = uvicorn.Config(
        application,
        http="httptools",
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        proxy_headers=False,
        timeout_keep_alive=KEEP_ALIVE_SECONDS,
    )
    config.load()
    server_state = ServerState()
    return lambda state: HttpToolsProtocol(config=config, server_state=server_state, app_state=state)
