"""The task API, a Unix socket, has a server validate the token before every answer.

That must need no leader. After a timeout, a request without a token tells a client without servers from a frozen one.
"""

import time
from types import SimpleNamespace

import pytest

from nomad_exporter.nomad.agent import Address, Secret
from nomad_exporter.nomad.client.connections import Connections
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, Reply
from nomad_exporter.nomad.sources.health import STALE_PATH
from nomad_exporter.nomad.sources.regions import REGIONS
from tests.support.transports import LOOPBACK, TOKEN, transport
from tests.support.waiting import PATIENCE

SOCKET = Address("unix", path="/secrets/api.sock")
PORT = Address("http", LOOPBACK, 4646)


@pytest.fixture
def client(monkeypatch):
    """Return a client that meets each request with the next of its ``outcomes``, a status or an exception."""
    client = SimpleNamespace(outcomes=[], urls=[], tokens=[], deadlines=[])

    def get(_, request, limits):
        client.urls.append(request.url)
        client.tokens.append(request.headers.get("X-Nomad-Token"))
        client.deadlines.append(limits.deadline)
        outcome = client.outcomes.pop(0)
        if isinstance(outcome, Exception):
            raise outcome
        return Reply(outcome, b"")

    monkeypatch.setattr(Connections, "get", get)
    return client


@pytest.mark.parametrize(
    ("address", "path", "added"),
    [
        pytest.param(SOCKET, SELF.path, "?stale", id="self"),
        pytest.param(SOCKET, MEMBERS.path, "?stale", id="members"),
        pytest.param(SOCKET, REGIONS.path, "?stale", id="regions"),
        pytest.param(SOCKET, "/v1/client/allocation/1/checks?namespace=shop", "&stale", id="service checks"),
        pytest.param(SOCKET, HEALTH.path, "", id="health, which proves the path to the leader"),
        pytest.param(SOCKET, "/v1/jobs?namespace=*", "", id="jobs, which check reads from the leader"),
        pytest.param(PORT, SELF.path, "", id="port"),
    ],
)
def test_request_needs_a_leader_only_if_it_needs_one_on_the_port(client, address, path, added):
    client.outcomes = [200]

    with transport(address) as sender:
        sender.get(path, PATIENCE)

    [url] = client.urls
    assert url.endswith(path + added)


@pytest.mark.parametrize(("without_token", "is_alive"), [(401, True), (200, True), (TimeoutError(), False)])
def test_any_reply_without_a_token_proves_life_and_blames_no_token(client, without_token, is_alive):
    client.outcomes = [TimeoutError(), without_token]

    with transport(SOCKET) as sender:
        failure = sender.get(STALE_PATH, PATIENCE)

    assert client.tokens == [TOKEN, None]
    assert failure.reason is FailureReason.TIMEOUT
    assert failure.proves_life is is_alive
    assert sender.token == Secret(TOKEN)


def test_both_requests_share_the_timeout(client):
    client.outcomes = [TimeoutError(), 401]

    with transport(SOCKET) as sender:
        failure = sender.get(STALE_PATH, 20.0)

    first, second = client.deadlines
    assert first < second <= time.monotonic() + 20.0
    assert failure.detail == "no complete response within 18s"


@pytest.mark.parametrize(
    ("address", "path", "outcome"),
    [
        pytest.param(PORT, STALE_PATH, TimeoutError(), id="port"),
        pytest.param(SOCKET, SELF.path, TimeoutError(), id="other source"),
        pytest.param(SOCKET, STALE_PATH, ConnectionRefusedError(), id="dead client"),
        pytest.param(SOCKET, STALE_PATH, 500, id="reply"),
    ],
)
def test_no_other_request_lacks_the_token(client, address, path, outcome):
    client.outcomes = [outcome]

    with transport(address) as sender:
        sender.get(path, PATIENCE)

    assert client.tokens == [TOKEN]
