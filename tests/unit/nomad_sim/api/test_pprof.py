"""Profiles: permissions, target agents and the limit of their duration."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_sim.api.http import ApiResponse
from nomad_sim.api.profile import EXECUTION_TRACE, encode_profile
from nomad_sim.api.routes import NomadApi
from tests.support.clusters import client_setups, elected_cluster, server_setups
from tests.support.sim_requests import (
    AGENT_READER,
    MANAGER,
    MONITOR,
    UNKNOWN_TOKEN,
    api_with_acl,
    respond,
    status_and_text,
    wait_for_response,
)

CMDLINE = "GET /v1/agent/pprof/cmdline"
NOSNIFF = {"X-Content-Type-Options": "nosniff"}
DENIED = (403, "Permission denied")


def api_with_debug(*names: str) -> NomadApi:
    """Return three servers and a client without ACLs; the named agents have ``enable_debug``."""
    servers = server_setups()
    setups = [replace(setup, enable_debug=setup.name in names) for setup in (*servers, *client_setups(1, servers))]
    return NomadApi(elected_cluster(*setups))


def file_response(name: str, body: bytes) -> ApiResponse:
    headers = {"Content-Disposition": f'attachment; filename="{name}"', **NOSNIFF}
    return ApiResponse(200, body, "application/octet-stream", headers)


@pytest.mark.parametrize("name", ["cmdline", "profile", "trace", "goroutine", "nothing"])
@pytest.mark.parametrize("agent", ["s1.global", "c1"])
def test_profiles_without_acl_require_enable_debug(agent: str, name: str) -> None:
    assert status_and_text(respond(api_with_debug(), agent, f"GET /v1/agent/pprof/{name}")) == DENIED


@pytest.mark.parametrize(
    ("token", "status"),
    [("", 403), (UNKNOWN_TOKEN, 403), ("not-a-token", 403), (AGENT_READER, 403), (MONITOR, 403), (MANAGER, 200)],
)
@pytest.mark.parametrize("agent", ["s1.global", "c1"])
def test_profiles_with_acl_require_agent_write_only(agent: str, token: str, status: int) -> None:
    assert respond(api_with_acl(), agent, CMDLINE, token).status == status


@pytest.mark.parametrize("name", ["profile", "trace"])
@pytest.mark.parametrize(
    ("query", "seconds"),
    [
        ("", 1.0),
        ("?seconds=5", 5.0),
        ("?seconds=0", 1.0),
        ("?seconds=", 1.0),
        ("?seconds=soon", 1.0),
        ("?seconds=60", 60.0),
        ("?seconds=61", 60.0),
        ("?seconds=999999999", 60.0),
        ("?seconds=1000000000", 1.0),
        ("?seconds=٣", 1.0),
    ],
)
@pytest.mark.slow
def test_timed_profile_takes_the_requested_seconds(name: str, query: str, seconds: float) -> None:
    api = api_with_debug("s1")
    response, waited = wait_for_response(api, "s1.global", f"GET /v1/agent/pprof/{name}{query}", timeout=70.0)

    assert response == file_response(name, EXECUTION_TRACE if name == "trace" else encode_profile(name))
    assert seconds <= waited < seconds + 0.2


@pytest.mark.parametrize(
    ("query", "status"),
    [("?node_id=id-global-c1", 200), ("?server_id=s2", 403), ("?server_id=s1", 200), ("?node_id=x", 404), ("", 200)],
)
def test_target_agent_requires_enable_debug(query: str, status: int) -> None:
    assert respond(api_with_debug("s1", "c1"), "s1.global", CMDLINE + query).status == status
