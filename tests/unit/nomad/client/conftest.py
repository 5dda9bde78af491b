"""Fixtures for the tests of the HTTP client."""

import time
from types import SimpleNamespace

import pytest

from nomad_exporter.nomad.client import sockets, transport
from nomad_exporter.nomad.client.connections import Connections
from tests.support.waiting import PATIENCE


@pytest.fixture
def stopped_clock(monkeypatch):
    """Stop the clock of requests, so that a request times out only where its socket waits for the other side."""
    # The clock stops in the future, because the wait for credential files compares the deadline with the real clock.
    now = time.monotonic() + PATIENCE
    for module in (sockets, transport):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: now))


@pytest.fixture
def without_search_for_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """Open no connection that only looks for the connection limit, so that a test can count all other connections."""
    monkeypatch.setattr(Connections, "is_handshake_cut_off", lambda *_: False)
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.RETRY_SECONDS", 0.0)
