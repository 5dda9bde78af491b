"""The state of a region: leader, peers, client nodes and autopilot health."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from nomad_sim.api.routes import NomadApi
from nomad_sim.model import raft_loop
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.versions import VERSIONS
from tests.support.clusters import (
    calm_cluster,
    client_setups,
    cluster_with_unencrypted_follower,
    followers,
    leader,
    pass_time,
    raft_of,
    server_setups,
    status,
    time_until,
)
from tests.support.sim_requests import (
    api_of_two_regions,
    body_of,
    respond,
    status_and_text,
    wait_for_response,
    with_clients,
)

LEADER, PEERS, NODES = "GET /v1/status/leader", "GET /v1/status/peers", "GET /v1/nodes"
NODE = "GET /v1/node/id-global-c1"
AUTOPILOT = "GET /v1/operator/autopilot/health"
RAFT = "GET /v1/operator/raft/configuration"


def kill_majority(cluster: Cluster) -> str:
    """Kill two of three servers; return the third when it has no leader."""
    for name in (leader(cluster), followers(cluster)[0]):
        cluster.kill(name)
    (remaining,) = cluster.world.running()
    time_until(cluster, lambda: raft_of(cluster, remaining).leader is None)
    return remaining


def autopilot(cluster: Cluster) -> tuple[int, dict[str, Any]]:
    reply = respond(NomadApi(cluster), leader(cluster), AUTOPILOT)
    return reply.status, body_of(reply)


def server(cluster: Cluster, name: str) -> dict[str, Any]:
    """Return the autopilot health of one server."""
    servers = {one["ID"]: one for one in autopilot(cluster)[1]["Servers"]}
    found: dict[str, Any] = servers[cluster.world.agents[name].setup.raft_id]
    return found


@pytest.mark.parametrize("target", ["s1.global", "s2.global", "s3.global", "c1"])
def test_every_agent_returns_the_leader(target: str) -> None:
    cluster = with_clients()

    assert (
        body_of(respond(NomadApi(cluster), target, LEADER)) == cluster.world.agents[leader(cluster)].setup.rpc_address
    )


@pytest.mark.parametrize("line", [LEADER, PEERS, NODES, NODE, AUTOPILOT, RAFT])
def test_request_without_leader_is_held_and_fails(line: str) -> None:
    cluster = calm_cluster()

    reply, seconds = wait_for_response(NomadApi(cluster), kill_majority(cluster), line)

    assert status_and_text(reply) == (500, "No cluster leader")
    assert seconds >= 5


def test_stale_false_waits_for_leader() -> None:
    cluster = calm_cluster()

    reply, seconds = wait_for_response(NomadApi(cluster), kill_majority(cluster), f"{LEADER}?stale=false")

    assert status_and_text(reply) == (500, "No cluster leader")
    assert seconds >= 5


def test_stale_request_does_not_wait_for_leader() -> None:
    cluster = calm_cluster()
    remaining = kill_majority(cluster)
    api = NomadApi(cluster)

    assert body_of(respond(api, remaining, f"{LEADER}?stale")) == ""
    assert len(body_of(respond(api, remaining, f"{PEERS}?stale"))) == 3
    assert respond(api, remaining, f"{NODES}?stale").headers["X-Nomad-Knownleader"] == "false"


def test_peers_are_addresses_of_all_servers() -> None:
    assert sorted(body_of(respond(NomadApi(calm_cluster()), "s2.global", PEERS))) == [
        "127.0.1.1:4647",
        "127.0.1.2:4647",
        "127.0.1.3:4647",
    ]


def test_raft_configuration_names_leader_and_voters() -> None:
    cluster = calm_cluster()
    servers = body_of(respond(NomadApi(cluster), "s2.global", RAFT))["Servers"]
    (first,) = (one for one in servers if one["Node"] == leader(cluster))

    assert first == {
        "Address": cluster.world.agents[leader(cluster)].setup.rpc_address,
        "ID": cluster.world.agents[leader(cluster)].setup.raft_id,
        "Leader": True,
        "Node": leader(cluster),
        "RaftProtocol": "3",
        "Voter": True,
    }
    assert sorted((one["Leader"], one["Voter"]) for one in servers) == [(False, True), (False, True), (True, True)]


def test_stale_raft_configuration_has_no_leader_after_quorum_loss() -> None:
    cluster = calm_cluster()
    body = body_of(respond(NomadApi(cluster), kill_majority(cluster), f"{RAFT}?stale=true"))

    assert [one["Leader"] for one in body["Servers"]] == [False, False, False]


def test_request_for_other_region_is_forwarded() -> None:
    api = api_of_two_regions()

    assert body_of(respond(api, "s1.east", f"{LEADER}?region=west")) == "127.0.2.1:4647"
    assert body_of(respond(api, "s1.east", f"{PEERS}?region=west")) == ["127.0.2.1:4647"]
    assert status_and_text(respond(api, "s1.east", f"{LEADER}?region=nowhere")) == (500, "No path to region")


def test_nodes_are_clients_sorted_by_id() -> None:
    cluster = with_clients(2)
    reply = respond(NomadApi(cluster), "s1.global", NODES)
    nodes = body_of(reply)

    assert [(node["ID"], node["Name"], node["Status"]) for node in nodes] == [
        ("id-global-c1", "c1", "ready"),
        ("id-global-c2", "c2", "ready"),
    ]
    newest_write = max(max(node.modify_index, node.allocation_index) for node in cluster.world.nodes["global"].values())
    assert reply.headers == {
        "X-Nomad-Index": str(newest_write),
        "X-Nomad-Knownleader": "true",
        "X-Nomad-Lastcontact": "0",
    }


@pytest.mark.parametrize(("series", "does_move"), [("2.0", True), ("1.6", True), ("1.2", False)])
def test_update_of_an_allocation_moves_only_the_index_of_the_list(series: str, does_move: bool) -> None:
    cluster = with_clients(version=VERSIONS[series])
    api = NomadApi(cluster)
    list_before = respond(api, "s1.global", NODES)
    node_before = respond(api, "s1.global", NODE)
    pass_time(cluster, 15)
    list_after = respond(api, "s1.global", NODES)
    node_after = respond(api, "s1.global", NODE)

    assert list_after.body == list_before.body
    assert (int(list_after.headers["X-Nomad-Index"]) > int(list_before.headers["X-Nomad-Index"])) is does_move
    assert node_after.headers["X-Nomad-Index"] == node_before.headers["X-Nomad-Index"]


def test_nodes_are_returned_in_pages() -> None:
    api = NomadApi(with_clients(3))
    first = respond(api, "s1.global", f"{NODES}?per_page=2")
    second = respond(api, "s1.global", f"{NODES}?per_page=2&next_token={first.headers['X-Nomad-Nexttoken']}")

    assert [[node["Name"] for node in body_of(page)] for page in (first, second)] == [["c1", "c2"], ["c3"]]
    assert "X-Nomad-Nexttoken" not in second.headers
    assert first.headers["X-Nomad-Index"] == second.headers["X-Nomad-Index"]


def test_drained_client_has_no_allocations_and_stays_ineligible() -> None:
    cluster = with_clients(2)
    states = []
    cluster.drain("c1")
    for seconds in (0, 10):
        pass_time(cluster, seconds)
        node = body_of(respond(NomadApi(cluster), "s1.global", NODES))[0]
        states.append((node["Drain"], node["SchedulingEligibility"], node["LastDrain"]["Status"]))
    pass_time(cluster, 60)

    assert states == [(True, "ineligible", "draining"), (False, "ineligible", "complete")]
    assert cluster.world.nodes["global"]["id-global-c1"].allocations == 0


def test_dead_client_is_down_after_its_heartbeat_ttl() -> None:
    cluster = with_clients()
    cluster.kill("c1")
    pass_time(cluster, 60)
    (node,) = body_of(respond(NomadApi(cluster), "s1.global", NODES))

    assert (node["Status"], node["StatusDescription"]) == ("down", "")
    assert node["Drivers"]["raw_exec"]["Healthy"] is True


@pytest.mark.parametrize("target", ["s1.global", "c1", "c2"])
def test_every_agent_returns_a_node(target: str) -> None:
    reply = respond(NomadApi(with_clients(2)), target, NODE)
    node = body_of(reply)

    assert (node["ID"], node["Name"], node["Status"]) == ("id-global-c1", "c1", "ready")
    assert node["HTTPAddr"] == "127.0.1.101:4646"
    assert reply.headers == {
        "X-Nomad-Index": str(node["ModifyIndex"]),
        "X-Nomad-Knownleader": "true",
        "X-Nomad-Lastcontact": "0",
    }


def test_stale_request_for_node_does_not_wait_for_leader() -> None:
    cluster = with_clients()
    cluster.set_servers("c1", (cluster.world.agents[kill_majority(cluster)].setup.rpc_address,))

    assert body_of(respond(NomadApi(cluster), "c1", f"{NODE}?stale"))["Name"] == "c1"


def test_node_has_the_host_name_of_an_agent_without_name() -> None:
    servers = server_setups()
    (client,) = client_setups(1, servers)
    cluster = Cluster([*servers, replace(client, sets_name=False)], Timing(), 1, 0.0)
    pass_time(cluster, 30.0)
    api = NomadApi(cluster)

    assert body_of(respond(api, "c1", "GET /v1/agent/self"))["config"]["NodeName"] == ""
    assert body_of(respond(api, "c1", NODE))["Name"] == "c1"


def test_healthy_region_of_three_tolerates_one_failure() -> None:
    cluster = calm_cluster()
    status, health = autopilot(cluster)
    ids = {"id-global-s1", "id-global-s2", "id-global-s3"}

    assert (status, health["Healthy"], health["FailureTolerance"]) == (200, True, 1)
    assert health["Leader"] == cluster.world.agents[leader(cluster)].setup.id
    assert set(health["Voters"]) == {one["ID"] for one in health["Servers"]} == ids


@pytest.mark.parametrize(("servers", "tolerance"), [(1, 0), (2, 0), (3, 1), (5, 2)])
def test_failure_tolerance_is_the_minority(servers: int, tolerance: int) -> None:
    assert autopilot(calm_cluster(servers))[1]["FailureTolerance"] == tolerance


def test_last_contact_of_leader_is_0() -> None:
    cluster = calm_cluster()
    leader_health, follower_health = (server(cluster, name) for name in (leader(cluster), followers(cluster)[0]))

    assert leader_health["Address"] == cluster.world.agents[leader(cluster)].setup.rpc_address
    assert (leader_health["Leader"], leader_health["LastContact"]) == (True, "0s")
    assert follower_health["Leader"] is False
    assert follower_health["LastContact"].endswith("ms")
    assert leader_health["LastIndex"] == follower_health["LastIndex"] == raft_of(cluster, leader(cluster)).log.last
    assert leader_health["LastTerm"] == follower_health["LastTerm"] == raft_of(cluster, leader(cluster)).term


def test_stable_since_is_set_for_healthy_server() -> None:
    cluster = calm_cluster()

    assert server(cluster, leader(cluster))["StableSince"].startswith("1970-01-01T00:00:0")


def test_region_is_healthy_until_gossip_detects_failure() -> None:
    cluster = calm_cluster()
    dead = followers(cluster)[0]
    cluster.kill(dead)
    before = server(cluster, dead)["LastContact"]
    pass_time(cluster, 22)
    reply = respond(NomadApi(cluster), leader(cluster), AUTOPILOT)
    dead_health = server(cluster, dead)

    assert (reply.status, body_of(reply)["FailureTolerance"]) == (200, 1)
    assert (dead_health["Healthy"], dead_health["SerfStatus"], dead_health["LastContact"]) == (True, "alive", before)


def test_last_contact_changes_only_with_a_health_check_that_the_server_answers() -> None:
    cluster = calm_cluster()
    suspended, healthy = followers(cluster)
    cluster.pause(suspended)
    contacts: dict[str, set[str]] = {suspended: set(), healthy: set()}
    for _ in range(30):
        pass_time(cluster, 1)
        for name, found in contacts.items():
            found.add(server(cluster, name)["LastContact"])

    assert len(contacts[suspended]) == 1
    assert 13 <= len(contacts[healthy]) <= 15


def test_follower_with_full_disk_is_unhealthy_once_250_entries_are_missing() -> None:
    cluster = calm_cluster()
    name = followers(cluster)[0]
    last = raft_of(cluster, name).log.last
    cluster.fill_disk(name)
    found = []
    for missing in (250, 251):
        raft_loop.propose(cluster.world, leader(cluster), last + missing - raft_of(cluster, leader(cluster)).log.last)
        pass_time(cluster, 2.2)
        found.append((server(cluster, name)["Healthy"], server(cluster, name)["LastIndex"]))

    assert found == [(True, last), (False, last)]


def test_unhealthy_region_has_status_429() -> None:
    cluster = calm_cluster()
    dead = followers(cluster)[0]
    cluster.kill(dead)
    time_until(cluster, lambda: server(cluster, dead)["SerfStatus"] == "failed")
    pass_time(cluster, 1)
    reply = respond(NomadApi(cluster), leader(cluster), AUTOPILOT)
    dead_health = server(cluster, dead)

    assert (reply.status, reply.content_type) == (429, None)
    assert (body_of(reply)["Healthy"], body_of(reply)["FailureTolerance"]) == (False, 0)
    assert (dead_health["Healthy"], dead_health["SerfStatus"], dead_health["LastContact"]) == (False, "failed", "-1ns")
    assert dead_health["StableSince"] == "0001-01-01T00:00:00Z"


def test_server_missing_from_gossip_has_unknown_name() -> None:
    cluster = calm_cluster()
    dead = followers(cluster)[0]
    cluster.kill(dead)
    time_until(cluster, lambda: server(cluster, dead)["SerfStatus"] == "failed")
    cluster.force_leave(leader(cluster), dead, prune=True)
    dead_health = server(cluster, dead)

    assert (dead_health["Name"], dead_health["SerfStatus"], dead_health["Version"]) == ("(unknown)", "none", "")


def test_new_server_is_not_a_voter_at_first() -> None:
    cluster = calm_cluster(servers=1)
    new = replace(server_setups(2)[1], bootstrap_expect=0)
    cluster.add(new)
    time_until(cluster, lambda: len(autopilot(cluster)[1]["Servers"]) == 2)
    pass_time(cluster, 1)
    health = autopilot(cluster)[1]

    assert [one["Voter"] for one in health["Servers"]] == [True, False]
    assert (health["Voters"], health["FailureTolerance"]) == (["id-global-s1"], 0)


def test_autopilot_needs_raft_protocol_3() -> None:
    cluster = calm_cluster(version=VERSIONS["0.12"])
    status, text = status_and_text(respond(NomadApi(cluster), leader(cluster), AUTOPILOT))

    assert (status, "raft_protocol set to 3" in text) == (500, True)


def test_autopilot_of_other_region_is_forwarded() -> None:
    api = api_of_two_regions()
    health = body_of(respond(api, "s1.east", f"{AUTOPILOT}?region=west"))

    assert [one["Name"] for one in health["Servers"]] == ["s1.west"]
    assert status_and_text(respond(api, "s1.east", f"{AUTOPILOT}?region=nowhere")) == (500, "No path to region")


def test_server_failed_only_in_gossip_keeps_raft_contact() -> None:
    cluster, name = cluster_with_unencrypted_follower()
    time_until(cluster, lambda: status(cluster, leader(cluster), name) == "failed")

    status_code, _ = autopilot(cluster)
    unreachable = server(cluster, name)

    assert status_code == 429
    assert (unreachable["Healthy"], unreachable["SerfStatus"], unreachable["Voter"]) == (False, "failed", True)
    assert unreachable["LastContact"].endswith("ms")


def test_version_of_each_server_is_visible_everywhere() -> None:
    cluster = calm_cluster()
    name = followers(cluster)[0]
    cluster.kill(name)
    cluster.start(name, replace(cluster.world.agents[name].setup, version=VERSIONS["1.10"]))
    pass_time(cluster, 5)
    api = NomadApi(cluster)

    members = body_of(respond(api, leader(cluster), "GET /v1/agent/members"))["Members"]
    own = body_of(respond(api, name, "GET /v1/agent/self"))

    assert {one["Name"]: one["Tags"]["build"] for one in members}[name] == "1.10.5"
    assert sorted(one["Tags"]["build"] for one in members) == ["1.10.5", "2.0.5", "2.0.5"]
    assert own["config"]["Version"]["Version"] == "1.10.5"
    assert "logstore_backend" not in own["stats"]["raft"]
    assert server(cluster, name)["Version"] == "1.10.5"
    assert server(cluster, name)["Voter"]
