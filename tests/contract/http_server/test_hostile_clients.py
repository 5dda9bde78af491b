"""Hostile clients of one exporter: each gets its status, and none delays another client or fills the memory."""

from __future__ import annotations

import contextlib
import re
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from urllib.parse import urlsplit

import pytest

from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS
from tests.support.agents import refusing
from tests.support.exporter import Exporter, running
from tests.support.framing import odd_request, request_outcome
from tests.support.hostile_clients import CLIENTS
from tests.support.stopwatch import Stopwatch, within
from tests.support.waiting import eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]

MAX_SECONDS = 1.0
"""Maximum time of another client's request meanwhile, by a ``Stopwatch``."""

MAX_MEBIBYTES = 150
"""Maximum memory of the process at any time; it has about 45 MiB without hostile clients."""


@pytest.fixture(scope="module")
def exporter() -> Iterator[Exporter]:
    """Yield an exporter. After the last hostile client, check its peak of memory and its log."""
    with refusing() as agent, running("--nomad.address", str(agent)) as started:
        eventually(lambda: started.get("/-/ready").ok)  # From then on, the exporter has all its own files open.
        yield started
        assert peak_mebibytes(started) < MAX_MEBIBYTES
    assert [line for line in started.log if "level=error" in line and "not live" not in line] == []


def peak_mebibytes(exporter: Exporter) -> float:
    status = Path("/proc", str(exporter.process.pid), "status").read_text()
    peak = re.search(r"VmHWM:\s+(\d+) kB", status)
    assert peak
    return int(peak[1]) / 1024


def timed_request(exporter: Exporter, path: str) -> float:
    """Send a request that must succeed, and return its seconds."""
    stopwatch = Stopwatch(exporter.process.pid)
    assert exporter.get(path).status_code == 200
    return stopwatch.seconds()


def address_of(exporter: Exporter) -> tuple[str, int]:
    url = urlsplit(exporter.url)
    return str(url.hostname), int(url.port or 0)


def descriptors(exporter: Exporter) -> int:
    return len(list(Path("/proc", str(exporter.process.pid), "fd").iterdir()))


@pytest.mark.parametrize("name", CLIENTS)
def test_hostile_client_gets_its_status(exporter: Exporter, name: str) -> None:
    assert CLIENTS[name].run(address_of(exporter)) == CLIENTS[name].status


def test_request_in_odd_framing_is_answered_or_refused(exporter: Exporter) -> None:
    for seed in range(50):
        request_outcome(address_of(exporter), odd_request(Random(seed), b"x" * 300))  # noqa: S311


@within(MAX_SECONDS)
def test_hostile_clients_delay_no_other_client(exporter: Exporter, max_seconds: float) -> None:
    before = descriptors(exporter)
    slowest = 0.0
    with ThreadPoolExecutor(len(CLIENTS)) as pool:
        running_clients = [pool.submit(client.run, address_of(exporter)) for client in CLIENTS.values()]
        while not all(client.done() for client in running_clients):
            slowest = max(slowest, timed_request(exporter, "/-/healthy"))

    assert slowest < max_seconds
    eventually(lambda: descriptors(exporter) <= before)


@pytest.mark.parametrize(
    "sent",
    [
        b"",
        b"GET /metrics HTTP/1.1\r\nHost: x",
        b"GET /metrics HTTP/1.1\r\n\r\n",
        b"POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\n",
    ],
    ids=["nothing", "half of a request", "a request whose response nobody reads", "a body that never comes"],
)
@within(MAX_SECONDS)
def test_crowd_of_connections_delays_no_other_client(exporter: Exporter, sent: bytes, max_seconds: float) -> None:
    before = descriptors(exporter)
    slowest = 0.0
    with contextlib.ExitStack() as stack:
        for number in range(400):
            client = stack.enter_context(socket.create_connection(address_of(exporter)))
            with contextlib.suppress(ConnectionError):
                client.sendall(sent)
            if number % 20 == 0:
                slowest = max(slowest, timed_request(exporter, "/metrics"))
        assert descriptors(exporter) <= before + MAX_CONNECTIONS

    assert slowest < max_seconds
    eventually(lambda: descriptors(exporter) <= before)
