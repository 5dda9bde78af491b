"""HTTP requests and responses as values, and the ASGI application that exchanges them with the HTTP server."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from dataclasses import dataclass, field
from email.utils import formatdate
from functools import cached_property, lru_cache
from http import HTTPStatus
from typing import Any, NamedTuple
from urllib.parse import parse_qs

from nomad_exporter.base import logs
from nomad_exporter.base.text import printable

TEXT = "text/plain; charset=utf-8"
HTML = "text/html; charset=utf-8"
JSON = "application/json"

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Message, Receive, Send], Awaitable[None]]
"""The server calls it once for each request, with the scope and the functions ``receive`` and ``send``."""

_STANDARD_HEADERS = {
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "Content-Security-Policy": "default-src 'none'; frame-ancestors 'none'",
}
"""The headers of every response: it describes the current state, and loads and embeds nothing."""

_log = logs.get_logger(__name__)


@dataclass(frozen=True)
class Request:
    """An HTTP request."""

    method: str
    path: str
    query: str = ""
    """Still percent-encoded."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """By name in lower case."""
    client: str = ""
    """The address of the client; empty for a Unix socket."""
    closed: asyncio.Future[None] | None = None
    """Done once the connection is closed; None if the server does not tell."""

    @cached_property
    def query_params(self) -> Mapping[str, list[str]]:
        """The decoded values of each query parameter, empty values included."""
        return parse_qs(self.query, keep_blank_values=True) if self.query else {}


class Response(NamedTuple):
    """An HTTP response; its ``headers`` are added to the standard headers, or replace them."""

    status_code: int
    body: bytes
    media_type: str = TEXT
    headers: Mapping[str, str] = {}

    @property
    def all_headers(self) -> Mapping[str, str]:
        """The headers to send, the standard headers, ``Content-Type`` and ``Content-Length`` included."""
        length = {"Content-Length": str(len(self.body))}
        return {"Content-Type": self.media_type, **_STANDARD_HEADERS, **self.headers, **length}

    def with_header(self, name: str, value: str) -> Response:
        """Return a copy of the response with one more header."""
        return Response(self.status_code, self.body, self.media_type, {**self.headers, name: value})


Respond = Callable[[Request], Awaitable[Response]]
"""Returns the response to a request."""


class HTTPError(Exception):
    """A request that is refused, with the status, the text and additional headers of the response."""

    def __init__(self, status_code: int, detail: str, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(status_code, detail)
        self.status_code, self.detail, self.headers = status_code, detail, headers or {}

    def to_response(self) -> Response:
        """Return the response that refuses the request."""
        return text(self.status_code, self.detail, self.headers)


def text(status_code: int, line: str, headers: Mapping[str, str] | None = None) -> Response:
    """Return a plain-text response of one printable line."""
    return Response(status_code, f"{printable(line)}\n".encode(), TEXT, headers or {})


def serialize_last(response: Response) -> bytes:
    """Return the bytes of a response after which the connection is closed."""
    status = HTTPStatus(response.status_code)
    headers = {**response.all_headers, "Connection": "close"}
    lines = [f"HTTP/1.1 {status.value} {status.phrase}", *(f"{name}: {value}" for name, value in headers.items())]
    return "\r\n".join([*lines, "", ""]).encode("latin-1") + response.body


def request_response(respond: Respond) -> Application:
    """Return the ASGI application that sends the responses of ``respond``."""

    async def serve(scope: Message, _: Receive, send: Send) -> None:
        request = _request(scope)
        response = await _respond_safely(respond, request)
        headers = [(name.lower().encode(), value.encode("latin-1")) for name, value in response.all_headers.items()]
        headers.append((b"date", _format_date(int(time.time()))))
        await send({"type": "http.response.start", "status": response.status_code, "headers": headers})
        await send({"type": "http.response.body", "body": b"" if request.method == "HEAD" else response.body})

    return serve


@lru_cache(1)
def _format_date(second: int) -> bytes:
    return formatdate(second, usegmt=True).encode()


def _request(scope: Message) -> Request:
    values: dict[str, list[str]] = {}
    for name, value in scope["headers"]:
        values.setdefault(name.decode("latin-1"), []).append(value.decode("latin-1"))
    headers = {name: ", ".join(repeated) for name, repeated in values.items()}
    client, _ = scope.get("client") or ("", 0)
    query = scope["query_string"].decode("latin-1")
    return Request(scope["method"], scope["path"], query, headers, client, scope.get("state", {}).get("closed"))


async def _respond_safely(respond: Respond, request: Request) -> Response:
    """Return the response; an exception becomes one log line and a 500."""
    try:
        return await respond(request)
    except Exception as error:  # noqa: BLE001  # Last resort: no traceback may reach a user.
        _log.internal_error(error, during="request", path=request.path)
        return text(500, "internal error, see the log of the exporter")
