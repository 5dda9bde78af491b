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
