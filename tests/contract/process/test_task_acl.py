"""In a Nomad task with ACLs: the identity of the task is enough for every poll, also while Nomad renews it."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest
from uvicorn import Config
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol
from uvicorn.server import ServerState

from nomad_sim.api.acl import MONITORING
from nomad_sim.api.application import application
from nomad_sim.api.routes import NomadApi
from nomad_sim.asgi import Application, Message, Receive, Send
from tests.support.exporter import Exporter, running
from tests.support.scraping import parse_page
from tests.support.sim_cluster import running_loop
from tests.support.sim_requests import MONITOR, api_with_acl
from tests.support.waiting import eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]

RENEWED = "00000000-0000-4000-8000-000000000004"
"""The token of the renewed identity."""


def task_api(api: NomadApi, name: str) -> Application:
    """Return the application of an agent's task API, on which every request needs a token."""
    start = time.time() - api.cluster.world.now
    agent = application(api, name, lambda: time.time() - start)

    async def respond(scope: Message, receive: Receive, send: Send) -> None:
        if any(header == b"x-nomad-token" for header, _ in scope["headers"]):
            await agent(scope, receive, send)
            return
        await send({"type": "http.response.start", "status": 401, "headers": []})
        await send({"type": "http.response.body", "body": b"Unauthorized"})

    return respond


@contextmanager
def serving(served: Application, path: Path) -> Iterator[None]:
    """Serve an application on a Unix socket within the block."""
    config = Config(served, http=HttpToolsProtocol, ws="none", lifespan="off", log_config=None)
    config.load()
    with running_loop() as event_loop:
        state = ServerState()
        protocol = partial(HttpToolsProtocol, config, state, {})
        server = event_loop.do(event_loop.loop.create_unix_server(protocol, str(path)))
        yield
        server.close()
        for connection in [*state.connections]:
            event_loop.loop.call_soon_threadsafe(connection.shutdown)
        eventually(lambda: not state.connections)


def wait_for_polls(exporter: Exporter) -> None:
    """Wait until two more polls of `self` have ended, of which the second began after the call."""

    def count() -> float:
        (number,) = parse_page(exporter.get("/metrics").text).values("nomad_exporter_polls_total", source="self")
        return number

    before = count()
    eventually(lambda: count() >= before + 2)


def test_renewed_identity_is_never_refused(tmp_path: Path) -> None:
    api = api_with_acl()
    token = tmp_path / "nomad_token"
    token.write_text(MONITOR)
    environment = {
        "NOMAD_UNIX_ADDR": f"unix://{tmp_path}/api.sock",
        "NOMAD_SECRETS_DIR": str(tmp_path),
        "NOMAD_EXPORTER_POLL_INTERVAL": "200ms",
        "NOMAD_EXPORTER_POLL_HEALTH_INTERVAL": "200ms",
    }
    with serving(task_api(api, "c1"), tmp_path / "api.sock"), running(env=environment) as exporter:
        exporter.wait_for_line("event=agent_up.*agent=c1")
        api.acl = replace(api.acl, tokens={**api.acl.tokens, RENEWED: MONITORING})
        token.write_text(RENEWED)
        wait_for_polls(exporter)
        api.acl = replace(api.acl, revoked=frozenset({MONITOR}))
        api.acl.token_cache.clear()
        wait_for_polls(exporter)

    assert [line for line in exporter.log if "reason=unauthorized" in line] == []
