"""A bug in a callback of the parser is logged, and an invalid request is not. test_protocol.py has the limits."""

from __future__ import annotations

import pytest

from nomad_exporter.http_server.request_limits import MAX_HEADERS, RefusedRequest, RequestChecker
from tests.support.schedules import recorded_log


class BrokenChecker(RequestChecker):
    _count_head_bytes = None


def logged_errors(checker_class: type[RequestChecker], request: bytes) -> list[str]:
    """Let a checker refuse ``request``, and return the types of the internal errors that it logs."""
    with recorded_log("nomad_exporter.http_server.request_limits") as records, pytest.raises(RefusedRequest) as refused:
        checker_class().check(request)
    assert refused.value.response.status_code in (400, 431)
    return [vars(record)["fields"]["error"] for record in records]


def test_bug_in_a_callback_is_logged() -> None:
    assert logged_errors(BrokenChecker, b"GET / HTTP/1.1\r\n\r\n") == ["TypeError"]


@pytest.mark.parametrize(
    "request_bytes",
    [b"nonsense\r\n\r\n", b"GET http://[ HTTP/1.1\r\n\r\n", b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * (MAX_HEADERS + 2)],
    ids=["not HTTP", "invalid URL", "too many headers"],
)
def test_invalid_request_is_no_bug(request_bytes: bytes) -> None:
    assert logged_errors(RequestChecker, request_bytes) == []
