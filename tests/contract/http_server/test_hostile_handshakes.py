"""Clients that begin a TLS handshake and never end it: they delay no other client, and are disconnected."""

from __future__ import annotations

import contextlib
import select
import socket
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import requests
import trustme

from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS
from tests.support.agents import refusing
from tests.support.exporter import Exporter, running
from tests.support.stopwatch import Stopwatch, within
from tests.support.waiting import PATIENCE, eventually
from tests.support.web_files import SERVER, write_credentials

pytestmark = [pytest.mark.ci, pytest.mark.slow]

MAX_SECONDS = 1.0
"""Maximum time of another client's request, by a ``Stopwatch``."""


@pytest.fixture
def exporter(tmp_path: Path) -> Iterator[Exporter]:
    write_credentials(tmp_path, trustme.CA())
    (tmp_path / "web.yml").write_text(f"tls_server_config: {{{SERVER}}}")
    with (
        refusing() as agent,
        running("--nomad.address", str(agent), "--web.config.file", str(tmp_path / "web.yml")) as started,
    ):
        # The event loop has opened its own files once the exporter responds.
        requests.get(f"{started.url}/-/healthy", timeout=PATIENCE, verify=str(tmp_path / "ca.pem"))
        yield started


def open_files(exporter: Exporter) -> int:
    return len(list(Path("/proc", str(exporter.process.pid), "fd").iterdir()))


def is_waiting(client: socket.socket) -> bool:
    """Return whether the exporter has neither answered a client nor closed its connection."""
    poll = select.poll()
    poll.register(client, select.POLLIN)
    return not poll.poll(0)


@pytest.mark.parametrize(
    "sent",
    [
        pytest.param(b"\x16\x03\x01\x02\x00\x01", id="a part of the greeting"),
        pytest.param(b"", id="nothing", marks=pytest.mark.ci),
    ],
)
@within(MAX_SECONDS)
def test_unfinished_handshakes_delay_no_other_client(
    exporter: Exporter, tmp_path: Path, sent: bytes, max_seconds: float
) -> None:
    url = urlsplit(exporter.url)
    before = open_files(exporter)
    with contextlib.ExitStack() as stack:
        for number in range(400):
            client = stack.enter_context(socket.create_connection((str(url.hostname), int(url.port or 0))))
            with contextlib.suppress(ConnectionError):
                client.sendall(sent)
            if number % 40 == 0:
                stopwatch = Stopwatch(exporter.process.pid)
                assert requests.get(f"{exporter.url}/metrics", timeout=PATIENCE, verify=str(tmp_path / "ca.pem")).ok
                assert stopwatch.seconds() < max_seconds
                assert is_waiting(client)
        assert open_files(exporter) <= before + MAX_CONNECTIONS
        eventually(lambda: open_files(exporter) < before + 10)  # The clients are still there.
