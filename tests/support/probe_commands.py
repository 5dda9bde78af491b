"""The shell commands of probes and hooks, run with the programs of an image, against a stand-in for the exporter."""

from __future__ import annotations

import subprocess
import threading
from collections.abc import Mapping, Sequence
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from tests.support.real_tools import require_tool, skip_or_fail

PROGRAMS = ("sh", "grep", "sleep", "timeout", "wget")


def link_programs(folder: Path, family: str) -> Path:
    """Fill ``folder`` with the programs of ``BusyBox``, as in Nomad's image, or with those of ``GNU``."""
    for program in PROGRAMS:
        (folder / program).symlink_to(require_tool("busybox" if family == "BusyBox" else program))
    version = subprocess.run([folder / "wget", "--version"], capture_output=True, text=True, check=False)
    if family == "GNU" and "GNU Wget" not in version.stdout:
        skip_or_fail("wget is not GNU wget")
    return folder


def start_command(
    command: Sequence[str], programs: Path, port: int, replaced: Mapping[str, str], **variables: str
) -> subprocess.Popen[bytes]:
    """Start a command of ``sh -c`` for an exporter at ``port``. Each text in ``replaced`` must occur in the command."""
    shell, option, script = command
    for old, new in {":9441": f":{port}", **replaced}.items():
        assert old in script
        script = script.replace(old, new)
    # Nomad's container may have a proxy, which cannot reach the exporter. Through this one, the path would be a URL.
    environment = {"PATH": str(programs), "http_proxy": f"http://127.0.0.1:{port}", **variables}
    return subprocess.Popen([programs / shell, option, script], env=environment)


class FakeExporter(HTTPServer):
    """Answers with ``statuses``, and with the last one from then on. ``paths`` has the path of each request."""

    def __init__(self, *statuses: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.statuses = statuses
        self.paths: list[str] = []

    def __enter__(self) -> FakeExporter:
        self._thread = threading.Thread(target=self.serve_forever, args=(0.01,))
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self._thread.join()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: FakeExporter
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        statuses = self.server.statuses
        status = statuses[min(len(self.server.paths), len(statuses) - 1)]
        self.server.paths.append(self.path)
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass
