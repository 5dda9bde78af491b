"""Tests of servers that move to another address, and of new machines with the name or the address of an old one."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_sim.model.cluster import Cluster
from nomad_sim.setup import Setup
from tests.support.clusters import calm_cluster, followers, leader, messages, pass_time, raft_of

pytestmark = pytest.mark.slow  # Minutes of simulated time.


def cluster_with_dead_follower() -> tuple[Cluster, Setup]:
    cluster = calm_cluster(3)
    name = followers(cluster)[0]
    cluster.kill(name)
    return cluster, cluster.world.agents[name].setup


def voter_addresses(cluster: Cluster) -> dict[str, str]:
    configuration = raft_of(cluster, leader(cluster)).log.configuration
    return {peer.id: peer.address for peer in configuration.peers if configuration.is_voter(peer.id)}


def test_moved_server_loses_its_vote_and_gets_it_back_at_its_new_address() -> None:
    cluster, old = cluster_with_dead_follower()
    cluster.start(old.member, replace(old, host="127.0.1.9"))

    pass_time(cluster, 3)
    assert old.id not in voter_addresses(cluster)

    pass_time(cluster, 40)
    assert voter_addresses(cluster)[old.id] == "127.0.1.9:4647"


@pytest.mark.parametrize(
    "changes", [{}, {"name": "s9"}, {"host": "127.0.1.9"}], ids=["name and address", "address", "name"]
)
def test_new_machine_replaces_the_voter_whose_name_or_address_it_has(changes: dict[str, str]) -> None:
    cluster, old = cluster_with_dead_follower()
    new = replace(old, id="new", **changes)
    cluster.add(new)
    pass_time(cluster, 40)

    voters = voter_addresses(cluster)
    assert voters["new"] == new.rpc_address
    assert old.id not in voters


def test_dead_server_does_not_take_its_address_back() -> None:
    cluster, old = cluster_with_dead_follower()
    cluster.add(replace(old, id="new", name="s9"))
    pass_time(cluster, 40)

    assert sum("duplicate address" in message for message in messages(cluster, leader(cluster))) == 1


def test_address_leads_to_the_machine_that_is_not_dead() -> None:
    cluster, old = cluster_with_dead_follower()
    cluster.add(replace(old, id="new", name="s9"))
    new = cluster.world.agents["s9.global"]

    assert cluster.world.by_rpc_address(old.rpc_address) is new
    assert cluster.world.by_serf_address(old.serf_address) is new
