"""The HTTP server on which the benchmark's Nomad servers are built. It runs in threads of the benchmark."""

from __future__ import annotations

import ssl
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tools.bench.fleet import on_core

GZIP_LEVEL = 6
"""The default level of Go, which Nomad uses."""


class Server(ThreadingHTTPServer, ABC):
    """A server on a free port of loopback. To act as a distant server, it delays each response by ``delay_seconds``."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.delay_seconds = 0.0
        self._scheme = "http"

    def use_tls(self, context: ssl.SSLContext) -> None:
        """Speak TLS on all further connections."""
        # The thread of a connection makes the handshake, so that a slow handshake delays no other connection.
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self._scheme = "https"

    @property
    def url(self) -> str:
        """The address of the server."""
        return f"{self._scheme}://127.0.0.1:{self.server_port}"

    @abstractmethod
    def respond(self, target: str, *, accepts_gzip: bool) -> bytes:
        """Return the whole response to ``GET target``."""

    @contextmanager
    def running(self) -> Iterator[None]:
        """Serve on the second core within the block, and close the port afterwards."""
        with self:
            with on_core(1):
                threading.Thread(target=self.serve_forever, daemon=True).start()
            try:
                yield
            finally:
                self.shutdown()


def format_response(body: bytes, headers: Mapping[str, str]) -> bytes:
    """Return a whole response with the status 200."""
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return b"HTTP/1.1 200 OK\r\n%bContent-Length: %d\r\n\r\n%b" % (lines.encode(), len(body), body)


class _Handler(BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if self.server.delay_seconds:
            time.sleep(self.server.delay_seconds)
        accepts_gzip = "gzip" in self.headers.get("Accept-Encoding", "")
        self.wfile.write(self.server.respond(self.path, accepts_gzip=accepts_gzip))
