"""The list of nodes: drains, drivers, disconnected clients and garbage collection."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import Cluster
from nomad_sim.versions import VERSIONS
from tests.support.clusters import pass_time
from tests.support.recordings import read_nodes
from tests.support.sim_requests import body_of, respond, with_clients

HEARTBEAT = 21.0
"""The seconds within which a client sends a heartbeat."""

EXPIRY = 35.0
"""The seconds within which the leader notes a missed heartbeat."""


def listed(cluster: Cluster) -> dict[str, dict[str, Any]]:
    return {node["Name"]: node for node in body_of(respond(NomadApi(cluster), "s1.global", "GET /v1/nodes"))}


def index_of_list(cluster: Cluster) -> int:
    return int(respond(NomadApi(cluster), "s1.global", "GET /v1/nodes").headers["X-Nomad-Index"])


def test_drained_node_has_the_keys_of_a_recorded_one() -> None:
    cluster = with_clients()
    cluster.drain("c1")
    pass_time(cluster, 5)
    node = listed(cluster)["c1"]
    [real] = (each for each in json.loads(read_nodes("workloads/leader/nodes.json").body) if each["LastDrain"])

    assert node.keys() == real.keys()
    assert node["LastDrain"].keys() == real["LastDrain"].keys()
    for name in ("qemu", "raw_exec"):
        assert {**node["Drivers"][name], "UpdateTime": ""} == {**real["Drivers"][name], "UpdateTime": ""}


def test_ineligible_client_that_dies_has_no_last_drain() -> None:
    cluster = with_clients()
    cluster.set_eligibility("c1", False)
    cluster.kill("c1")
    pass_time(cluster, EXPIRY)
    node = listed(cluster)["c1"]

    assert (node["Status"], node["SchedulingEligibility"], node["LastDrain"]) == ("down", "ineligible", None)


def test_last_drain_stays_when_the_client_is_eligible_again() -> None:
    cluster = with_clients()
    cluster.drain("c1")
    pass_time(cluster, 5)
    cluster.set_eligibility("c1", True)
    node = listed(cluster)["c1"]

    assert (node["SchedulingEligibility"], node["LastDrain"]["Status"]) == ("eligible", "complete")


def test_stopped_docker_is_unhealthy_until_a_restart_makes_it_undetected() -> None:
    cluster = with_clients()

    def docker_after_heartbeat() -> tuple[bool, bool, str]:
        modified = listed(cluster)["c1"]["ModifyIndex"]
        pass_time(cluster, HEARTBEAT)
        node = listed(cluster)["c1"]
        assert node["ModifyIndex"] > modified
        docker = node["Drivers"]["docker"]
        return docker["Detected"], docker["Healthy"], docker["HealthDescription"]

    cluster.stop_docker("c1")
    assert docker_after_heartbeat() == (True, False, "Failed to connect to docker daemon")
    cluster.kill("c1")
    cluster.start("c1")
    assert docker_after_heartbeat() == (False, False, "Failed to connect to docker daemon")
    cluster.start_docker("c1")
    assert docker_after_heartbeat() == (True, True, "Healthy")


def test_disconnected_node_changes_with_each_missed_heartbeat_until_it_is_down() -> None:
    cluster = with_clients()
    cluster.world.timing = replace(cluster.world.timing, lost_after=100.0)
    cluster.disconnect("c1")
    seen = []
    for _ in range(4):
        pass_time(cluster, EXPIRY)
        seen.append(listed(cluster)["c1"])

    assert [node["Status"] for node in (seen[0], seen[1], seen[3])] == ["disconnected", "disconnected", "down"]
    assert seen[0]["ModifyIndex"] < seen[1]["ModifyIndex"]


def test_client_that_has_reconnected_is_down_after_its_death() -> None:
    cluster = with_clients()
    cluster.disconnect("c1")
    pass_time(cluster, EXPIRY)
    cluster.heal("c1")
    pass_time(cluster, HEARTBEAT)
    assert listed(cluster)["c1"]["Status"] == "ready"

    cluster.kill("c1")
    pass_time(cluster, EXPIRY)
    assert listed(cluster)["c1"]["Status"] == "down"


def test_old_client_cannot_disconnect() -> None:
    cluster = with_clients(version=VERSIONS["1.2"])

    with pytest.raises(LookupError, match=r"require Nomad 1\.3 \(c1 has 1\.2\.16\)"):
        cluster.disconnect("c1")
    assert not cluster.world.partitions


def test_removal_of_a_node_moves_the_index_and_keeps_its_allocations() -> None:
    cluster = with_clients(2)
    cluster.kill("c1")
    pass_time(cluster, EXPIRY)
    before = index_of_list(cluster)
    cluster.collect_nodes("s1.global")
    allocations = body_of(respond(NomadApi(cluster), "s1.global", "GET /v1/allocations"))

    assert listed(cluster).keys() == {"c2"}
    assert index_of_list(cluster) > before
    assert "c1" in {allocation["NodeName"] for allocation in allocations}


@pytest.mark.parametrize(("threshold", "remaining"), [(100.0, {"c2"}), (400.0, {"c1", "c2"})])
def test_garbage_collection_removes_a_node_after_the_threshold(threshold: float, remaining: set[str]) -> None:
    cluster = with_clients(2)
    cluster.world.timing = replace(cluster.world.timing, node_gc_threshold=threshold)
    cluster.kill("c1")
    pass_time(cluster, cluster.world.timing.gc_interval)

    assert listed(cluster).keys() == remaining
