"""The choice of a server, if the servers of one region name belong to different clusters."""

from __future__ import annotations

from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.regions.choice import servers_to_ask
from tests.support.fleets import after_poll, cluster, dead, leaderless, raft, self_answer


def names(*servers):
    return [server.agent.name for server in servers_to_ask(servers, NODES)]


OWN = cluster(3)
FOREIGN = after_poll(OWN["s1"], SELF, self_answer(7, raft(7, 8, 9), leader=8))
"""A healthy server of another cluster, which answers at the address of s1."""


def test_all_healthy_servers_of_one_cluster_are_asked_in_the_order_of_their_names():
    assert names(OWN["s3"], OWN["s1"], OWN["s2"]) == ["s1", "s2", "s3"]


def test_server_of_another_cluster_is_not_asked():
    assert names(FOREIGN, OWN["s2"], OWN["s3"]) == ["s2", "s3"]


def test_server_of_another_cluster_does_not_stand_in_for_servers_without_a_leader():
    assert names(FOREIGN, leaderless(OWN["s2"]), leaderless(OWN["s3"])) == []


def test_first_server_of_a_rebuilt_cluster_is_asked_although_more_old_servers_are_dead():
    assert names(FOREIGN, dead(OWN["s2"]), dead(OWN["s3"])) == ["s1"]
