"""The server list of a client: read and replace."""

from __future__ import annotations

import pytest

from nomad_sim.api.http import TEXT, ApiResponse
from nomad_sim.api.routes import NomadApi
from tests.support.clusters import new_cluster
from tests.support.sim_requests import body_of, respond, with_clients

SERVERS, UPDATE = "GET /v1/agent/servers", "PUT /v1/agent/servers"


def ping_error(address: str) -> str:
    reason = f"rpc error: failed to get conn: dial tcp {address}: connect: connection refused"
    return f"Server at address {address} failed ping: {reason}"


def test_client_lists_its_servers_sorted() -> None:
    cluster = new_cluster(clients=1)
    cluster.set_servers("c1", ("127.0.1.3:4647", "127.0.1.1:4647"))

    assert body_of(respond(NomadApi(cluster), "c1", SERVERS)) == ["127.0.1.1:4647", "127.0.1.3:4647"]


@pytest.mark.parametrize("method", ["PUT", "POST"])
@pytest.mark.parametrize("address", ["127.0.1.2:4647", "127.0.1.2"])
def test_update_replaces_the_whole_list(method: str, address: str) -> None:
    api = NomadApi(with_clients())

    assert respond(api, "c1", f"{method} /v1/agent/servers?address={address}") == ApiResponse(200)
    assert body_of(respond(api, "c1", SERVERS)) == ["127.0.1.2:4647"]


def test_update_drops_unreachable_addresses() -> None:
    api = NomadApi(with_clients())
    api.cluster.kill("s3.global")
    addresses = "address=127.0.1.1:4647&address=127.0.1.3:4647&address=127.0.1.77:4647"

    assert respond(api, "c1", f"{UPDATE}?{addresses}").status == 200
    assert body_of(respond(api, "c1", SERVERS)) == ["127.0.1.1:4647"]


def test_update_without_reachable_server_keeps_the_list() -> None:
    api = NomadApi(with_clients())
    before = body_of(respond(api, "c1", SERVERS))

    reply = respond(api, "c1", f"{UPDATE}?address=127.0.1.77&address=127.0.1.78:4648")

    assert (reply.status, reply.content_type) == (400, TEXT)
    assert reply.body.decode() == (
        f"2 errors occurred:\n\t* {ping_error('127.0.1.77:4647')}\n\t* {ping_error('127.0.1.78:4648')}\n\n"
    )
    assert body_of(respond(api, "c1", SERVERS)) == before
