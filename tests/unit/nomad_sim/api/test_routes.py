"""A paused agent responds on no path until it is resumed."""

from __future__ import annotations

import pytest

from nomad_sim.api.http import ApiResponse
from nomad_sim.api.routes import PAUSED_REPLY, NomadApi, handle
from tests.support.clusters import calm_cluster, pass_time
from tests.support.sim_requests import api_request, is_pending, send, with_clients


@pytest.mark.parametrize("line", ["GET /v1/agent/self", "GET /v1/agent/health", "PUT /v1/agent/self", "GET /nothing"])
@pytest.mark.parametrize("name", ["s1.global", "c1"])
@pytest.mark.slow
def test_paused_agent_does_not_respond(name: str, line: str) -> None:
    api = NomadApi(with_clients())
    api.cluster.pause(name)

    assert send(api, name, line) == PAUSED_REPLY
    assert is_pending(api, name, line)


def test_resumed_agent_responds_to_earlier_requests() -> None:
    api = NomadApi(calm_cluster())
    api.cluster.pause("s2.global")
    request = api_request(api.cluster, "GET /v1/agent/self")
    pass_time(api.cluster, 30)
    api.cluster.resume("s2.global")
    reply = handle(api, "s2.global", request)

    assert isinstance(reply, ApiResponse)
    assert reply.status == 200
