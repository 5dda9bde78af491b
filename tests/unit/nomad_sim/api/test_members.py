"""Members of the gossip pool, from a server and through a client."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import Cluster
from nomad_sim.versions import VERSIONS
from tests.support.clusters import calm_cluster, pass_time
from tests.support.sim_requests import api_of_two_regions, body_of, respond, with_clients

MEMBERS = "GET /v1/agent/members"


def names(known: dict[str, Any]) -> list[str]:
    return [one["Name"] for one in known["Members"]]


def statuses(cluster: Cluster, name: str) -> dict[str, str]:
    """Return the gossip status of each member according to a server."""
    known = body_of(respond(NomadApi(cluster), name, MEMBERS))
    return {one["Name"]: one["Status"] for one in known["Members"]}


def test_members_have_random_order() -> None:
    api = NomadApi(calm_cluster())

    orders = {tuple(names(body_of(respond(api, "s1.global", MEMBERS)))) for _ in range(60)}

    assert len(orders) > 1


def test_dead_server_is_alive_for_long_and_then_failed() -> None:
    cluster = calm_cluster(version=VERSIONS["2.0"])
    cluster.kill("s2.global")

    pass_time(cluster, 30)
    assert statuses(cluster, "s1.global")["s2.global"] == "alive"
    pass_time(cluster, 10)
    assert statuses(cluster, "s1.global")["s2.global"] == "failed"


def test_client_returns_members_of_any_of_its_servers() -> None:
    api = NomadApi(with_clients())

    servers = {body_of(respond(api, "c1", MEMBERS))["ServerName"] for _ in range(60)}

    assert servers == {"s1", "s2", "s3"}


def test_client_request_fails_if_it_picks_dead_server() -> None:
    api = NomadApi(with_clients())
    api.cluster.kill("s2.global")

    statuses = {respond(api, "c1", MEMBERS).status for _ in range(60)}

    assert statuses == {200, 500}


@pytest.mark.parametrize("region", ["west", "nowhere"])
def test_members_ignore_requested_region(region: str) -> None:
    known = body_of(respond(api_of_two_regions(), "s1.east", f"{MEMBERS}?region={region}"))

    assert (known["ServerRegion"], sorted(names(known))) == ("east", ["s1.east", "s1.west"])
