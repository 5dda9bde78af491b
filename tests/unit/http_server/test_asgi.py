"""The messages that the ASGI application exchanges with the server."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from typing import Any, cast

import pytest

from nomad_exporter.http_server.asgi import Message, request_response
from nomad_exporter.http_server.http import Request, Response, text


def exchange(
    response: Response, method: str = "GET", query: bytes = b"", headers: Iterable[tuple[bytes, bytes]] = (), **more
) -> tuple[Request, Message, Message]:
    """Return the request that a handler receives, and the two messages that send its response: start and body."""
    scope = {"type": "http", "method": method, "path": "/page", "query_string": query, "headers": [*headers], **more}
    received: list[Request] = []
    sent: list[Message] = []

    async def respond(request: Request) -> Response:
        received.append(request)
        return response

    async def send(message: Message) -> None:
        sent.append(message)

    asyncio.run(cast(Any, request_response(respond)(scope, cast(Any, None), send)))
    (request,), (head, body) = received, sent
    return request, head, body


@pytest.fixture(autouse=True)
def fixed_time(monkeypatch):
    monkeypatch.setattr("time.time", lambda: 1_800_000_000.5)


def test_response_is_sent_as_start_and_body() -> None:
    _, head, body = exchange(text(200, "ready"))

    assert head == {
        "type": "http.response.start",
        "status": 200,
        "headers": [
            (b"content-type", b"text/plain; charset=utf-8"),
            (b"cache-control", b"no-store"),
            (b"x-content-type-options", b"nosniff"),
            (b"content-security-policy", b"default-src 'none'; frame-ancestors 'none'"),
            (b"content-length", b"6"),
            (b"date", b"Fri, 15 Jan 2027 08:00:00 GMT"),
        ],
    }
    assert body == {"type": "http.response.body", "body": b"ready\n"}


def test_head_gets_the_headers_of_get_without_body() -> None:
    _, head_of_get, body_of_get = exchange(text(404, "not found"), "GET")
    _, head, body = exchange(text(404, "not found"), "HEAD")

    assert body_of_get["body"]
    assert head == head_of_get
    assert body["body"] == b""


def test_request_is_read_from_the_scope() -> None:
    request, _, _ = exchange(text(200, ""), query=b"type=client", headers=[(b"accept", b"*/*"), (b"x-odd", b"\xff")])

    assert request == Request("GET", "/page", "type=client", {"accept": "*/*", "x-odd": "ÿ"})


def test_request_knows_its_client_and_the_end_of_its_connection():
    closed = object()

    request, _, _ = exchange(text(200, ""), client=("10.0.0.1", 0), state={"closed": closed})

    assert (request.client, request.closed) == ("10.0.0.1", closed)


def test_undecodable_query_is_accepted() -> None:
    request, _, _ = exchange(text(200, ""), query=b"agent=\xff\xfe")

    assert request.query_params == {"agent": ["ÿþ"]}


def test_repeated_headers_are_joined() -> None:
    request, _, _ = exchange(text(200, ""), headers=[(b"accept-encoding", b"gzip"), (b"accept-encoding", b"br")])

    assert request.headers == {"accept-encoding": "gzip, br"}


def test_exception_is_a_500_and_one_log_line(caplog: pytest.LogCaptureFixture) -> None:
    sent: list[Message] = []

    async def respond(_: Request) -> Response:
        raise RuntimeError("hidden-1")

    async def send(message: Message) -> None:
        sent.append(message)

    scope = {"method": "GET", "path": "/page", "query_string": b"", "headers": []}
    with caplog.at_level(logging.ERROR, "nomad_exporter"):
        asyncio.run(cast(Any, request_response(respond)(scope, cast(Any, None), send)))

    head, body = sent
    assert (head["status"], body["body"]) == (500, b"internal error, see the log of the exporter\n")
    (line,) = caplog.records
    fields = vars(line)["fields"]
    assert line.getMessage() == "internal error"
    assert fields.pop("stack").startswith("tests/unit/http_server/test_asgi.py:")
    assert fields == {"during": "request", "path": "/page", "error": "RuntimeError"}
