"""No page, poll or removed agent leaves cycles of references, which only a rare full garbage collection frees."""

from __future__ import annotations

import asyncio
import gc
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import uvloop

from nomad_exporter.http_server.asgi import request_response
from nomad_exporter.http_server.http import text
from nomad_exporter.http_server.protocol import Connection, ConnectionGroup, ConnectionLimits
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Scheme, Tls
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import MIB, SELF
from nomad_exporter.web.routes import ROUTES
from tests.support.agents import RecordedAgent, Script, free_port, scripted, sending
from tests.support.pages import NOW, app_state_of, fleet, get, handle
from tests.support.transports import CREDENTIALS, LOOPBACK, OK, SERVER, fresh_credentials, transport

REPETITIONS = 20
"""How often a poll is repeated: each must leave less than one object."""

AGENTS = 200
"""The number of agents on a page: each must leave less than one object. An event loop leaves some fifty."""

SITE = app_state_of(fleet(*(f"a{number}" for number in range(AGENTS))))


@pytest.fixture(autouse=True)
def only_our_garbage() -> Iterator[None]:
    """Keep the garbage until ``garbage_of`` counts it."""
    gc.disable()
    gc.freeze()  # Otherwise each count would search all objects that earlier tests have kept.
    yield
    gc.enable()


def garbage_of(action: Callable[[], object]) -> int:
    """Return how many objects an action leaves to the garbage collector, from its second run on."""
    action()
    gc.collect()
    action()
    return gc.collect()


@pytest.mark.ci
@pytest.mark.parametrize("accept", ["text/html", "*/*"])
@pytest.mark.parametrize("query", ["", "?all=1", "?agent=a1", "?agent=unknown", "?refresh=x"])
@pytest.mark.parametrize("path", [route.path for route in ROUTES if "GET" in route.methods])
def test_page_leaves_no_agent(path: str, query: str, accept: str) -> None:
    assert garbage_of(lambda: handle(SITE, get(path + query, accept=accept), NOW)) < AGENTS


def poll(address: Address, credentials: Credentials = CREDENTIALS, tls: Tls = Tls(skip_verify=True)) -> int:  # noqa: B008  # Frozen.
    """Return how many objects the polls of an agent leave."""
    with transport(address, credentials, tls) as sender:
        return garbage_of(lambda: [sender.get(SELF.path, 0.05) for _ in range(REPETITIONS)])


def test_answer_leaves_nothing() -> None:
    with RecordedAgent(SERVER) as agent:
        assert poll(agent.address) < REPETITIONS


def test_agent_that_closes_idle_connections_leaves_nothing() -> None:
    with scripted(sending(OK + b"Content-Length: 0\r\n\r\n")) as address:
        assert poll(address) < REPETITIONS


def test_removed_agent_leaves_nothing() -> None:
    agent = Agent("c1", Address("http", LOOPBACK, free_port()))
    files = fresh_credentials()
    network = Network()

    def poll_and_remove() -> None:
        sender = Transport(agent, files, network)
        sender.get(SELF.path, 0.05)
        sender.close()

    assert garbage_of(lambda: [poll_and_remove() for _ in range(REPETITIONS)]) < REPETITIONS


@pytest.mark.ci
@pytest.mark.parametrize(
    "script",
    [
        pytest.param(lambda _, over: over.wait(), id="silence"),
        pytest.param(sending(b""), id="end"),
        pytest.param(sending(b"not HTTP\r\n\r\n"), id="not HTTP"),
        pytest.param(sending(OK + b"no colon\r\n\r\n"), id="malformed header"),
        pytest.param(sending(OK + b"Content-Length: 9\r\n\r\nbody"), id="end in the body"),
        pytest.param(sending(OK + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n"), id="invalid chunk"),
        pytest.param(sending(OK + b"\r\n" + bytes(MIB + 1)), id="too large"),
    ],
)
@pytest.mark.parametrize("scheme", ["http", "https"])
def test_failed_request_leaves_nothing(script: Script, scheme: Scheme) -> None:
    with scripted(script) as address:
        assert poll(Address(scheme, address.host, address.port)) < REPETITIONS


@pytest.mark.parametrize(
    "settings",
    [
        pytest.param({"address": Address("http", LOOPBACK, free_port())}, id="refused"),
        pytest.param({"credentials": Credentials(token_file=Path("/missing"))}, id="no token"),
        pytest.param({"address": Address("https", LOOPBACK), "tls": Tls(ca_file=Path("/missing"))}, id="no CA"),
    ],
)
def test_failure_without_a_request_leaves_nothing(settings: dict[str, Any]) -> None:
    assert poll(**{"address": Address("http", LOOPBACK, free_port()), **settings}) < REPETITIONS


@pytest.mark.parametrize(
    "sent",
    [b"GET / HTTP/1.0\r\n\r\n", b"POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\nx", b"CONNECT x:1 HTTP/1.1\r\n\r\n"],
    ids=["request", "request with a body", "refused request"],
)
def test_connection_of_a_client_leaves_nothing(sent):
    async def respond(_):
        return text(200, "ok")

    group = ConnectionGroup(request_response(respond), ConnectionLimits())

    async def connect():
        loop = asyncio.get_running_loop()
        accepted, client = socket.socketpair()
        connection = Connection(group, accepted, "", lambda: True)
        await loop.connect_accepted_socket(lambda: connection, accepted)
        with client:
            client.sendall(sent)
            client.setblocking(False)
            assert await loop.sock_recv(client, 1000)
        await connection.closed

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        assert garbage_of(lambda: [runner.run(connect()) for _ in range(REPETITIONS)]) < REPETITIONS
