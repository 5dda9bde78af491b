"""The limits on the size and the number of the requests on one connection. uvicorn has no such limits.

The *head* of a request is its request line and its headers.
"""

from __future__ import annotations

from http import HTTPStatus

import httptools

from nomad_exporter.base import logs
from nomad_exporter.http_server.http import Response, text

MAX_HEAD_BYTES = 64 * 1024
"""The maximum size of the URL and the headers of a request. Prometheus sends less than 1 kB."""

MAX_HEADERS = 100
"""The maximum number of headers of a request. A browser behind proxies sends about thirty."""

MAX_PIPELINED = 16
"""The maximum number of requests that wait behind an unanswered request. No known client pipelines requests."""

_INVALID = text(HTTPStatus.BAD_REQUEST, "not a valid HTTP request")

_TOO_LARGE = text(
    HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE,
    f"request must have at most {MAX_HEADERS} headers and {MAX_HEAD_BYTES // 1024} KiB before its body",
)

_log = logs.get_logger(__name__)


class RefusedRequest(Exception):
    """A request that is invalid or exceeds a limit. Without a ``response``, the connection is only closed."""

    def __init__(self, response: Response | None) -> None:
        super().__init__()
        self.response = response


class RequestChecker:
    """Checks the input of a connection before uvicorn gets it.

    It uses the same parser as uvicorn, so that both agree on where a request begins and ends.
    """

    def __init__(self) -> None:
        self.unanswered = 0
        """The number of requests whose head has arrived. The caller subtracts each request that it has answered."""
        self.is_in_head = False
        """Whether a part of a head has arrived, or empty lines before it."""
        self.is_in_body = False
        self._url = b""
        self._headers = 0
        self._head_bytes = 0  # Without separators.
        self._raw_bytes = 0  # Since the current head began, or since the previous head ended.
        self._parser = httptools.HttpRequestParser(self)
        self._parser.set_dangerous_leniencies(lenient_data_after_close=True)  # As uvicorn does.

    def check(self, data: bytes) -> None:
        """Check the next bytes of the connection. Raises RefusedRequest."""
        # The parser's callbacks see neither an unfinished header nor empty lines before a request, so the raw bytes are
        # limited here. The limit is doubled to leave room for separators, which the callbacks do not count.
        if not self.is_in_body:
            if self._raw_bytes > 2 * MAX_HEAD_BYTES:
                raise RefusedRequest(_TOO_LARGE)
            self._raw_bytes += len(data)
            self.is_in_head = True
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserUpgrade:
            pass  # uvicorn ignores the header Upgrade, and answers as usual.
        except httptools.HttpParserError as error:
            raise RefusedRequest(_refusal(error.__context__)) from None

    def close(self) -> None:
        """Drop the parser, which refers back to this object, so that both are freed without the garbage collector."""
        del self._parser

    # Called by the parser.

    def on_message_begin(self) -> None:
        self.is_in_head = True
        self._url = b""
        self._headers = 0
        self._head_bytes = 0
        self._raw_bytes = 0

    def on_url(self, url: bytes) -> None:
        self._count_head_bytes(len(url))
        self._url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        self._count_head_bytes(len(name) + len(value))
        self._headers += 1
        if self._headers > MAX_HEADERS:
            raise RefusedRequest(_TOO_LARGE)

    def on_headers_complete(self) -> None:
        if not _has_valid_path(self._url):
            raise RefusedRequest(_INVALID)
        if self.unanswered > MAX_PIPELINED:
            raise RefusedRequest(None)
        self.unanswered += 1
        self.is_in_head = False
        self.is_in_body = True
        self._raw_bytes = 0

    def on_message_complete(self) -> None:
        self.is_in_body = False

    def _count_head_bytes(self, size: int) -> None:
        self._head_bytes += size
        if self._head_bytes > MAX_HEAD_BYTES:
            raise RefusedRequest(_TOO_LARGE)


def _has_valid_path(url: bytes) -> bool:
    try:
        path = httptools.parse_url(url).path
    except httptools.HttpParserInvalidURLError:
        return False
    return path is not None and path.isascii()


def _refusal(callback_error: BaseException | None) -> Response | None:
    """Return the response after the parser has stopped, given the exception of a callback if one has stopped it."""
    if isinstance(callback_error, RefusedRequest):
        return callback_error.response
    if callback_error is not None:
        _log.internal_error(callback_error, during="parsing of a request")
    return _INVALID
