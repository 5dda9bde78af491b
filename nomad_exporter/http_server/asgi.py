"""The ASGI application, which connects uvicorn with a function that turns a ``Request`` into a ``Response``."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, MutableMapping
from email.utils import formatdate
from functools import lru_cache
from typing import Any

from nomad_exporter.base import logs
from nomad_exporter.http_server.http import Request, Respond, Response, text

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Message, Receive, Send], Awaitable[None]]
"""The server calls it once for each request, with the scope and the functions ``receive`` and ``send``."""

_log = logs.get_logger(__name__)


def request_response(respond: Respond) -> Application:
    """Return the ASGI application that sends the responses of ``respond``."""

    async def serve(scope: Message, _: Receive, send: Send) -> None:
        request = _to_request(scope)
        response = await _respond_safely(respond, request)
        headers = [(name.lower().encode(), value.encode("latin-1")) for name, value in response.all_headers.items()]
        headers.append((b"date", _format_date(int(time.time()))))
        body = b"" if request.method == "HEAD" else response.body
        await send({"type": "http.response.start", "status": response.status_code, "headers": headers})
        await send({"type": "http.response.body", "body": body})

    return serve


def _to_request(scope: Message) -> Request:
    """Return the request that ``scope`` describes. The values of a repeated header are joined with commas."""
    values_by_name: dict[str, list[str]] = {}
    for name, value in scope["headers"]:
        values_by_name.setdefault(name.decode("latin-1"), []).append(value.decode("latin-1"))
    client_host, _ = scope.get("client") or ("", 0)
    return Request(
        method=scope["method"],
        path=scope["path"],
        query=scope["query_string"].decode("latin-1"),
        headers={name: ", ".join(values) for name, values in values_by_name.items()},
        client=client_host,
        closed=scope.get("state", {}).get("closed"),
    )


async def _respond_safely(respond: Respond, request: Request) -> Response:
    """Return the response to ``request``. If ``respond`` raises an exception, log it and return a 500."""
    try:
        return await respond(request)
    except Exception as error:  # noqa: BLE001  # Even after a bug, the client gets a response.
        _log.internal_error(error, during="request", path=request.path)
        return text(500, "internal error, see the log of the exporter")


@lru_cache(1)
def _format_date(second: int) -> bytes:
    return formatdate(second, usegmt=True).encode()
