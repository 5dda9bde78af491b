"""A running exporter sends the jobs token only to servers, only to read jobs and its expiry, and shows it nowhere."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pytest

from nomad_sim.api.acl import JOB_READING, MONITORING, Acl
from nomad_sim.api.routes import NomadApi
from nomad_sim.asgi import Application, Message, Receive, Send
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.sockets import Address
from tests.contract.credentials.visible import visible_text
from tests.support.clusters import client_setups, server_setups
from tests.support.exporter import running
from tests.support.sim_cluster import SimCluster, running_loop
from tests.support.waiting import eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]

TOKEN = "11111111-70ce-4aaa-bbbb-0123456789ab"
JOBS_TOKEN = "22222222-70ce-4aaa-bbbb-0123456789ab"
RENEWED_TOKEN = "33333333-70ce-4aaa-bbbb-0123456789ab"

JOB_PATHS = ("/v1/job", "/v1/deployments", "/v1/evaluations", "/v1/allocations", "/v1/allocation/")
OWN_EXPIRY = "/v1/acl/token/self"


class Received(NamedTuple):
    agent: str
    path: str
    token: str


class RecordingCluster(SimCluster):
    """Simulated agents that record the token of each request."""

    def __init__(self, api: NomadApi, *arguments) -> None:
        self.acl = api.acl
        self.received: list[Received] = []
        super().__init__(api, *arguments)

    def with_token(self, *tokens: str) -> list[Received]:
        return [request for request in self.received if request.token in tokens]

    def _application(self, name: str) -> Application:
        respond = super()._application(name)

        async def record(scope: Message, receive: Receive, send: Send) -> None:
            token = dict(scope["headers"]).get(b"x-nomad-token", b"")
            self.received.append(Received(name, scope["path"], token.decode()))
            await respond(scope, receive, send)

        return record


@pytest.fixture
def served() -> Iterator[RecordingCluster]:
    """Serve a server and a client, each at its own host with the same port."""
    [server] = server_setups(1, net=34)
    with socket.create_server((server.host, 0)) as unused:
        port = unused.getsockname()[1]
    setups = [replace(setup, http=port, acl=True) for setup in (server, *client_setups(1, [server]))]
    acl = Acl({TOKEN: MONITORING, JOBS_TOKEN: JOB_READING, RENEWED_TOKEN: JOB_READING})
    with running_loop() as loop:
        api = NomadApi(Cluster(setups, Timing(), 1, time.time() - 30), acl)
        yield RecordingCluster(api, loop, lambda setup: Address(setup.host, setup.http))


def test_jobs_token_reaches_only_the_server_although_the_seed_is_a_client(served, tmp_path: Path) -> None:
    file = tmp_path / "jobs-token"
    file.write_text(JOBS_TOKEN)
    arguments = (
        *("--nomad.address", served.url("c1"), "--nomad.discover", "--nomad.discover-allow=127.0.34.0/24"),
        *(f"--nomad.jobs-token-file={file}", "--poll.jobs-interval=1s", "--log.level=debug"),
    )

    with running(*arguments, env={"NOMAD_TOKEN": TOKEN}) as exporter:
        eventually(lambda: exporter.get("/health/jobs").status_code == 200)
        file.write_text(RENEWED_TOKEN)
        served.acl.tokens.pop(JOBS_TOKEN)
        eventually(lambda: served.with_token(RENEWED_TOKEN))
        visible = visible_text(exporter) + exporter.get("/health/jobs").text

    with_jobs_token = served.with_token(JOBS_TOKEN, RENEWED_TOKEN)
    assert {request.agent for request in served.with_token(TOKEN)} == {"s1.global", "c1"}
    assert {request.agent for request in with_jobs_token} == {"s1.global"}
    assert {request.path for request in with_jobs_token if not request.path.startswith(JOB_PATHS)} == {OWN_EXPIRY}
    assert JOBS_TOKEN not in visible
    assert RENEWED_TOKEN not in visible
