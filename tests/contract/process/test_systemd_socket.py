"""Sockets that systemd opens and passes to the exporter."""

from __future__ import annotations

import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.exporter import command, environment, run
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, PROCESS_PATIENCE, eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]


def test_exporter_serves_the_socket_from_systemd(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    exporter = command("--web.systemd-socket", "--nomad.address", "http://127.0.0.1:1")
    activate = subprocess.Popen(
        [require_tool("systemd-socket-activate"), "--listen", path, *exporter],
        env=environment(),
        stderr=subprocess.DEVNULL,
    )
    with activate, socket.socket(socket.AF_UNIX) as client:
        eventually(lambda: client.connect_ex(path) == 0)
        client.settimeout(PROCESS_PATIENCE)
        client.sendall(b"GET /-/healthy HTTP/1.1\r\nHost: x\r\n\r\n")
        response = client.recv(1000)
        activate.terminate()

        assert activate.wait(PATIENCE) == 0
    assert response.startswith(b"HTTP/1.1 200 OK\r\n")


def test_missing_socket_is_one_line_and_exit_code_2() -> None:
    result = run("--web.systemd-socket")

    assert (result.returncode, result.stderr) == (
        2,
        "nomad-exporter: --web.systemd-socket requires a socket unit: systemd has passed no socket\n",
    )


def test_socket_without_connections_ends_the_start(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    exporter = command("--web.systemd-socket", "--nomad.address", f"unix://{tmp_path}/agent")
    as_systemd = ["sh", "-c", 'export LISTEN_PID=$$ LISTEN_FDS=1; exec "$@" 3<&0 </dev/null', "sh"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as passed:
        passed.bind(path)
        process = subprocess.Popen(
            [*as_systemd, *exporter], env=environment(), stdin=passed, stderr=subprocess.PIPE, text=True
        )
    with process:
        # The first line says whether the exporter has started or refuses to, so the test needs no deadline.
        first_line = process.stderr.readline()
        if not first_line.startswith("nomad-exporter: "):
            process.kill()
        other_lines = process.stderr.read()

    assert (process.returncode, other_lines) == (2, "")
    assert first_line.rstrip() == (
        "nomad-exporter: --web.systemd-socket requires ListenStream= and no Accept=yes in the socket unit: "
        f"file descriptor 3 (unix:{path}) accepts no connections"
    )
