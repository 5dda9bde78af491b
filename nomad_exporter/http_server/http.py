"""HTTP requests and responses as values."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import parse_qs

from nomad_exporter.base.text import printable

TEXT = "text/plain; charset=utf-8"
HTML = "text/html; charset=utf-8"
JSON = "application/json"


_STANDARD_HEADERS = {
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "Content-Security-Policy": "default-src 'none'; frame-ancestors 'none'",
}
"""The headers of every response. By default, a response must not be cached, load anything or be shown in a frame."""


@dataclass(frozen=True)
class Request:
    """An HTTP request."""

    method: str
    path: str
    query: str = ""
    """The query string, still percent-encoded."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """The value of each header, by its name in lower case."""
    client: str = ""
    """The IP address of the client. It is empty for a Unix socket."""
    closed: asyncio.Future[None] | None = None
    """A future that is done when the connection closes, if the server provides one."""

    @cached_property
    def query_params(self) -> Mapping[str, list[str]]:
        """The decoded values of each query parameter, empty values included."""
        if not self.query:
            return {}
        return parse_qs(self.query, keep_blank_values=True)


class Response(NamedTuple):
    """An HTTP response. Its ``headers`` are added to the standard headers, and replace any with the same name."""

    status_code: int
    body: bytes
    media_type: str = TEXT
    headers: Mapping[str, str] = {}

    @property
    def all_headers(self) -> Mapping[str, str]:
        """All headers to send, including the standard headers, ``Content-Type`` and ``Content-Length``."""
        return {
            "Content-Type": self.media_type,
            **_STANDARD_HEADERS,
            **self.headers,
            "Content-Length": str(len(self.body)),
        }

    def with_header(self, name: str, value: str) -> Response:
        """Return a copy of the response with one more header."""
        return Response(self.status_code, self.body, self.media_type, {**self.headers, name: value})


Respond = Callable[[Request], Awaitable[Response]]
"""Returns the response to a request."""


class HTTPError(Exception):
    """Raised to refuse a request. It has the status, the text and the additional headers of the response."""

    def __init__(self, status_code: int, detail: str, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(status_code, detail)
        self.status_code = status_code
        self.detail = detail
        self.headers = headers or {}

    def to_response(self) -> Response:
        """Return the response that refuses the request."""
        return text(self.status_code, self.detail, self.headers)


def text(status_code: int, line: str, headers: Mapping[str, str] | None = None) -> Response:
    """Return a plain-text response of one printable line."""
    return Response(status_code, f"{printable(line)}\n".encode(), TEXT, headers or {})


def serialize_last(response: Response) -> bytes:
    """Return the bytes of the last response on a connection, for code that writes to the connection directly."""
    status = HTTPStatus(response.status_code)
    headers = {**response.all_headers, "Connection": "close"}
    status_line = f"HTTP/1.1 {status.value} {status.phrase}\r\n"
    header_lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"{status_line}{header_lines}\r\n".encode("latin-1") + response.body
