"""Sends requests with the adapter of requests and the pool of urllib3, and reads their responses within limits.

There is no ``Session``. It would keep cookies, take settings from the environment, and read the whole body of a
redirect whatever its size.
"""

from __future__ import annotations

import http.client
from contextlib import closing
from dataclasses import dataclass
from email.message import Message
from http import HTTPStatus
from io import BytesIO
from typing import Any

import requests
import urllib3
from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection
from urllib3.exceptions import DecodeError, NewConnectionError, ProtocolError

from nomad_exporter.nomad.client.errors import InvalidResponse, TooManyBytes, release
from nomad_exporter.nomad.client.stream import OVERHEAD_BYTES, PIECE_BYTES, Stream
from nomad_exporter.nomad.reply import Reply

_NO_TIMEOUT: Any = urllib3.Timeout(connect=None, read=None)
"""The stream keeps the deadline."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The deadline of one request, and which response bodies it accepts."""

    deadline: float
    """When the response must be complete, in monotonic seconds."""
    body_limit: int
    """The maximum size of the response body, in bytes, both before and after decompression."""
    accepts_gzip: bool = False
    """Whether the body may be compressed with gzip. Any other content encoding is always invalid."""


class _StrictConnection(http.client.HTTPConnection):
    """A connection that rejects invalid headers, where http.client would guess what they mean."""

    def getresponse(self) -> http.client.HTTPResponse:
        response = super().getresponse()
        # After a malformed line, http.client ignores all further headers.
        if response.headers.defects or not _has_valid_framing(response.headers):
            response.close()
            raise http.client.HTTPException("invalid headers")
        return response


def _has_valid_framing(headers: Message) -> bool:
    """Return whether the headers leave no doubt where the body ends."""
    length = headers.get("Content-Length")
    if "Transfer-Encoding" in headers:
        return headers["Transfer-Encoding"].lower() == "chunked" and length is None
    return length is None or length.strip().isdecimal()


class _Connection(HTTPConnection, _StrictConnection):  # type: ignore[misc]  # urllib3 wraps the response.
    """A connection of urllib3 whose socket is ``stream``. With TLS, the stream already encrypts."""

    def __init__(self, *arguments: Any, stream: Stream, **keywords: Any) -> None:
        super().__init__(*arguments, **keywords)
        self._stream = stream

    def connect(self) -> None:
        try:
            self._stream.connect()
        except OSError as error:
            # urllib3 would ignore a bare reset, and go on to read from a connection without a socket.
            raise NewConnectionError(self, "cannot connect") from error
        self.sock = self._stream


class _Pool(urllib3.HTTPConnectionPool):
    ConnectionCls = _Connection


class Adapter(HTTPAdapter):
    """Sends requests over ``stream``, one at a time. With ``is_for_proxy``, a request names its whole URL."""

    def __init__(self, stream: Stream, *, is_for_proxy: bool = False) -> None:
        self.stream = stream
        self._is_for_proxy = is_for_proxy
        super().__init__()

    def get(self, request: requests.PreparedRequest, limits: Limits) -> Reply:
        """Send ``request`` and return the complete reply. After an exception, the stream must be closed.

        Raises Dropped if the connection ends before the response begins. ``classification.py`` explains the rest.
        """
        self.stream.begin(limits.deadline)
        try:
            with closing(self.send(request, stream=True, timeout=_NO_TIMEOUT).raw) as response:
                if self.stream.has_ended:
                    # http.client takes the end of the connection for the end of the headers.
                    raise ConnectionResetError
                return self._read(response, limits)
        except DecodeError:
            raise InvalidResponse("response is not valid gzip") from None
        except (requests.ConnectionError, ProtocolError) as error:
            if self.stream.has_ended:
                release(error)
                raise ConnectionResetError from None
            raise

    def _read(self, response: urllib3.HTTPResponse, limits: Limits) -> Reply:
        if response.status < HTTPStatus.OK:
            raise InvalidResponse("response has no final status")
        headers = {
            name.lower().encode("latin-1"): value.encode("latin-1").strip() for name, value in response.headers.items()
        }
        encoding = response.headers.get("Content-Encoding", "identity").strip().lower()
        is_compressed = limits.accepts_gzip and encoding == "gzip"
        if encoding != "identity" and not is_compressed:
            raise InvalidResponse("response has an unsupported Content-Encoding")
        if is_compressed:
            response.headers["Content-Encoding"] = encoding  # urllib3 2.6 does not ignore spaces after the value.
        body = self._read_body(response, limits.body_limit)
        if "Transfer-Encoding" in response.headers and self.stream.has_ended:
            # http.client takes the end of the connection for the end of the trailers.
            raise ConnectionResetError
        compressed_size = response.tell() if is_compressed and body else None
        return Reply(response.status, body, headers, compressed_size=compressed_size)

    def _read_body(self, response: urllib3.HTTPResponse, limit: int) -> bytes:
        """Read and decompress the body piece by piece, because a few kilobytes of gzip can stand for megabytes."""
        body = BytesIO()  # Unlike a bytearray, it becomes bytes without a copy.
        while True:
            # The framing may be as large as the body. Tiny chunks or endless trailers would cost far more CPU time.
            self.stream.byte_limit = OVERHEAD_BYTES + 2 * (response.tell() + PIECE_BYTES)
            piece = response.read(PIECE_BYTES, decode_content=True)
            body.write(piece)
            if max(body.tell(), response.tell()) > limit:
                raise TooManyBytes(limit)
            if len(piece) < PIECE_BYTES:
                return body.getvalue()

    # The methods that requests documents for subclasses.

    def init_poolmanager(self, *_: Any, **__: Any) -> None:
        """Create the only pool. Its host is not used, because the stream connects and each request has a ``Host``."""
        self._pool = _Pool("agent", stream=self.stream)

    def get_connection_with_tls_context(self, *_: Any, **__: Any) -> urllib3.HTTPConnectionPool:
        return self._pool

    def cert_verify(self, *_: Any, **__: Any) -> None:
        """Do nothing, because the stream verifies the certificate. requests would also trust the public CAs."""

    def request_url(self, request: requests.PreparedRequest, _proxies: Any) -> str:
        url = str(request.url)
        if self._is_for_proxy:
            return url
        _scheme, _, _host, path = url.split("/", 3)
        return "/" + path

    def build_response(self, request: requests.PreparedRequest, raw: urllib3.BaseHTTPResponse) -> requests.Response:
        """Return a response that has only ``request`` and ``raw``, which saves looking for cookies."""
        response = requests.Response()
        response.request = request
        response.raw = raw
        return response

    def close(self) -> None:
        self._pool.close()
        self.stream.close()
