"""A bug in a callback of the parser is logged, although uvicorn takes it for an invalid request."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest
import uvicorn
from uvicorn.server import ServerState

from nomad_exporter.http_server.protocol import MAX_HEADERS, Protocol
from tests.support.schedules import recorded_log


class BrokenProtocol(Protocol):
    _count_head_bytes = None


def logged_errors(protocol_class: type[Protocol], request: bytes) -> list[str]:
    """Let a protocol refuse ``request``, and return the types of the internal errors that it logs."""

    async def receive() -> None:
        protocol = protocol_class(uvicorn.Config(Mock(), ws="none", log_config=None), ServerState(), {})
        transport = Mock(get_extra_info=lambda _: None)
        protocol.connection_made(transport)
        protocol.data_received(request)
        assert transport.write.call_args.args[0].startswith(b"HTTP/1.1 4")

    with recorded_log("nomad_exporter.http_server.protocol") as records:
        asyncio.run(receive())
    return [vars(record)["fields"]["error"] for record in records]


def test_bug_in_a_callback_is_logged() -> None:
    assert logged_errors(BrokenProtocol, b"GET / HTTP/1.1\r\n\r\n") == ["TypeError"]


@pytest.mark.parametrize(
    "request_bytes",
    [b"nonsense\r\n\r\n", b"GET http://[ HTTP/1.1\r\n\r\n", b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * (MAX_HEADERS + 2)],
    ids=["not HTTP", "invalid URL", "too many headers"],
)
def test_invalid_request_is_no_bug(request_bytes: bytes) -> None:
    assert logged_errors(Protocol, request_bytes) == []
