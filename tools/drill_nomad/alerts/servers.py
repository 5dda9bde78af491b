"""The drill's own HTTP servers: the receivers of notifications, and a stand-in for the Docker daemon."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Callable, Iterator
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tools.drill_nomad.agents import HOST
from tools.drill_nomad.alerts.notifications import Notification, parse_slack_message

DOCKER_IS_DOWN = "docker-is-down"
"""While the cluster's folder has a file of this name, the stand-in for Docker answers with errors."""

Answer = Callable[[str, Any], tuple[HTTPStatus, object]]
"""Takes the path and the decoded body of a request, and returns the status and the body of the response."""


def inbox(receive: Callable[[Notification], None]) -> Answer:
    """Return the stand-in for Slack, which passes on each message."""

    def answer(_: str, body: Any) -> tuple[HTTPStatus, object]:
        receive(parse_slack_message(body, time.monotonic()))
        return HTTPStatus.OK, {"ok": True}

    return answer


def docker_daemon(folder: Path) -> Answer:
    """Return a daemon that is just enough for Nomad's real driver to find it healthy. It runs no container."""

    def answer(path: str, _: object) -> tuple[HTTPStatus, object]:
        if (folder / DOCKER_IS_DOWN).exists():
            return HTTPStatus.INTERNAL_SERVER_ERROR, {"message": "the daemon is down"}
        if path.endswith(("/version", "/info", "/_ping")):
            return HTTPStatus.OK, {"Version": "27.0.0", "ApiVersion": "1.46", "OSType": "linux"}
        return HTTPStatus.OK, []

    return answer


@contextlib.contextmanager
def serving(port: int, answer: Answer) -> Iterator[None]:
    """Answer requests with JSON at a port of loopback within the block."""

    class Handler(BaseHTTPRequestHandler):
        def respond(self) -> None:
            request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, body = answer(self.path, json.loads(request or "null"))
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            if self.command != "HEAD":
                self.wfile.write(json.dumps(body).encode())

        do_GET = do_HEAD = do_POST = respond  # noqa: N815  # The base class demands these names.

        def log_message(self, *_: object) -> None:
            """Log nothing."""

    with ThreadingHTTPServer((HOST, port), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
