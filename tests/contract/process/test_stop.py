"""SIGTERM and SIGINT end the exporter within seconds, with exit code 0 and without errors, whatever it is doing."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import pytest

from tests.support.agents import RecordedAgent, Script, refusing, scripted
from tests.support.exporter import Exporter, command, environment, running
from tests.support.namespaces import require_unshare
from tests.support.stopwatch import Stopwatch, within
from tests.support.waiting import PATIENCE, eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]

MAX_SECONDS = 2.0
"""Maximum time from the signal to the exit, by a ``Stopwatch``."""

PIPELINED = 15
"""Number of requests that are sent at once: as many as the server lets wait."""

RunningExporter = Callable[[], AbstractContextManager[Exporter]]


@contextmanager
def idle() -> Iterator[Exporter]:
    with RecordedAgent("2.0.5/healthy/s1-follower") as agent, running("--nomad.address", agent.url) as exporter:
        exporter.wait_for_line("event=agent_up")
        yield exporter


@contextmanager
def while_polls_hang() -> Iterator[Exporter]:
    yield from hanging("http")


@contextmanager
def while_handshakes_hang() -> Iterator[Exporter]:
    yield from hanging("https")


def hanging(scheme: str) -> Iterator[Exporter]:
    """Yield an exporter with two polls of an agent that accepts connections but does not respond."""
    accepted = threading.Semaphore(0)

    def silence(connection: socket.socket, stopping: threading.Event) -> None:
        connection.recv(1)
        accepted.release()
        stopping.wait()

    intervals = ("--poll.health-interval", "60s", "--poll.interval", "60s", "--poll.timeout", "40s")
    with (
        scripted(silence) as address,
        running("--nomad.address", f"{scheme}://{address.host_port}", *intervals) as exporter,
    ):
        assert accepted.acquire(timeout=PATIENCE)
        assert accepted.acquire(timeout=PATIENCE)
        yield exporter


def with_members(members: bytes) -> Script:
    """Return a script of a server with this answer to members, and minimal other answers."""

    def script(connection: socket.socket, _: threading.Event) -> None:
        while request := connection.recv(65536):
            body = members if b"/members" in request else b'{"stats": {"nomad": {}}, "server": {"ok": true}}'
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))

    return script


@contextmanager
def during_a_slow_download() -> Iterator[Exporter]:
    """Yield an exporter whose client requested pages of many megabytes together but does not read them."""
    members = [{"Name": f"{number}-{'x' * 280}", "Status": "alive", "Tags": {}} for number in range(400)]
    body = json.dumps({"Members": members}).encode()
    with scripted(with_members(body)) as address, running("--nomad.address", str(address)) as exporter:
        eventually(lambda: "nomad_agent_members" in exporter.get("/metrics").text)
        host, port = exporter.url.removeprefix("http://").split(":")
        with socket.create_connection((host, int(port))) as client:
            client.sendall(PIPELINED * b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
            assert client.recv(1)
            yield exporter


def has_exited(pid: int) -> bool:
    """Return whether a child process has exited, without reaping it."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=lambda s: str(s.name))
@pytest.mark.parametrize(
    "exporter_while",
    [idle, while_polls_hang, while_handshakes_hang, during_a_slow_download],
    ids=lambda s: str(s.__name__),
)
@within(MAX_SECONDS)
def test_signal_stops_the_exporter(exporter_while: RunningExporter, number: signal.Signals, max_seconds: float) -> None:
    with exporter_while() as exporter:
        stopwatch = Stopwatch(exporter.process.pid)
        exporter.process.send_signal(number)
        eventually(lambda: has_exited(exporter.process.pid))
        seconds = stopwatch.seconds()

    assert exporter.process.returncode == 0
    assert seconds < max_seconds
    assert not [line for line in exporter.log if "Traceback" in line or "level=error" in line]


def handles(pid: int, number: signal.Signals) -> bool:
    """Return whether a process has a handler for the signal."""
    [caught] = [line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("SigCgt")]
    return bool(int(caught.split()[1], 16) >> (number - 1) & 1)


@pytest.fixture
def dead_agent() -> Iterator[str]:
    """Yield the URL of an agent that refuses connections."""
    with refusing() as address:
        yield str(address)


def test_signal_ends_a_command_that_is_process_1(dead_agent: str) -> None:
    check = command("check", f"--nomad.address={dead_agent}", "--wait=1h", "live")
    container = [require_unshare(), "--pid", "--fork", "--kill-child", *check]
    with subprocess.Popen(container, env=environment(), stdout=subprocess.DEVNULL) as process:
        try:
            children = Path(f"/proc/{process.pid}/task/{process.pid}/children")
            eventually(children.read_text)
            pid = int(children.read_text())
            eventually(lambda: handles(pid, signal.SIGTERM))
            os.kill(pid, signal.SIGTERM)
            assert process.wait(PATIENCE) == 128 + signal.SIGTERM
        finally:
            process.kill()
