"""The HTTP server, in a process of its own because only a main thread handles signals."""

from __future__ import annotations

import contextlib
import http.client
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from tests.support.waiting import PATIENCE

MAX_CONNECTIONS = 30
"""The maximum number of connections of ``PROGRAM``."""

SHORT_TIMEOUT = 0.2
"""The server's timeout in seconds, for tests that wait until the timeout expires."""

LONG_TIMEOUT = 3 * PATIENCE
"""The server's default timeout in seconds. No test waits that long, so none can mistake a timeout for a refusal."""

PROGRAM = """
import asyncio, pathlib, sys
from nomad_exporter.config.web_current import load_web_config
from nomad_exporter.http_server.listen import Listen, listen
from nomad_exporter.http_server.protocol import ConnectionLimits
from nomad_exporter.http_server.server import Listener, serve

async def application(scope, receive, send):
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": b"begun ", "more_body": True})
    if scope["path"] == "/endless":
        await asyncio.Event().wait()
    if scope["path"] == "/until-closed":
        await scope["state"]["closed"]
        print("closed", flush=True)
    if scope["path"] == "/large":
        await send({"type": "http.response.body", "body": bytes(5_000_000), "more_body": True})
    if scope["path"] == "/bodiless":
        await send({"type": "http.response.body", "body": b"done"})
        return
    while (await receive()).get("more_body"):
        pass
    await send({"type": "http.response.body", "body": scope["method"].encode()})

sockets = [listen(Listen("127.0.0.1", 0)), listen(Listen(path=sys.argv[1]))]
print(sockets[0].getsockname()[1], flush=True)
listener = Listener(
    sockets=sockets,
    application=application,
    limits=ConnectionLimits(max_connections=30, header_seconds=float(sys.argv[2]), write_seconds=float(sys.argv[3])),
    get_context=lambda: load_web_config(pathlib.Path(sys.argv[4]) if sys.argv[4:] else None).context,
)
serve(
    [listener],
    on_start=lambda _: None,
    on_hangup=lambda: print("hangup", flush=True),
)
print("served", flush=True)
"""


@dataclass
class RunningServer:
    """A running ``PROGRAM``: its output, and the path and the port on which it listens."""

    process: subprocess.Popen[str]
    output: IO[str]
    path: str
    port: int

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        self.process.send_signal(number)

    def open_files(self) -> int:
        return len(list(Path("/proc", str(self.process.pid), "fd").iterdir()))

    def is_stopping(self) -> bool:
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", self.port)) != 0

    def wait(self) -> tuple[int, str]:
        """Wait for the end; return the exit code and the last line of output."""
        last = self.output.read().splitlines()[-1]
        return self.process.wait(PATIENCE), last


@contextlib.contextmanager
def running_server(
    path: str,
    *,
    header_seconds: float = LONG_TIMEOUT,
    write_seconds: float = LONG_TIMEOUT,
    web_file: Path | None = None,
) -> Iterator[RunningServer]:
    """Run a server that has responded once, so that its signal handlers are installed, within the block.

    It reads ``web_file`` for each connection; for the first one, the file must be missing or empty.
    """
    arguments = [path, str(header_seconds), str(write_seconds)]
    if web_file:
        arguments.append(str(web_file))
    process = subprocess.Popen([sys.executable, "-c", PROGRAM, *arguments], stdout=subprocess.PIPE, text=True)
    with process:
        try:
            assert process.stdout
            running = RunningServer(process, process.stdout, path, int(process.stdout.readline()))
            # Read until the server has closed the connection, so that it is not among the open files.
            with socket.create_connection(("127.0.0.1", running.port), PATIENCE) as first:
                first.sendall(b"GET / HTTP/1.1\r\nConnection: close\r\n\r\n")
                while first.recv(1000):
                    pass
            yield running
        finally:
            process.kill()  # Else a failed test would wait for the process without end.


def body(connection: http.client.HTTPConnection) -> bytes:
    with contextlib.closing(connection):
        connection.request("GET", "/")
        return connection.getresponse().read()
