"""Writes to a cluster in which a server answers but does not follow, before and after another server is stopped."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from itertools import pairwise

import pytest

from nomad_sim.model import raft_loop
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.raft import FOLLOWER
from nomad_sim.model.state_machine import QUEUE_SIZE
from tests.support.clusters import calm_cluster, followers, leader, leaders, pass_time, raft_of, takes_writes

pytestmark = pytest.mark.slow  # Minutes of simulated time.

Inject = Callable[[Cluster, str], None]

SERVER_FAULTS = (Cluster.fill_disk, Cluster.hang_state_machine, Cluster.overload)

each_fault = pytest.mark.parametrize("inject", SERVER_FAULTS)


def cluster_with_faulty_follower(inject: Inject) -> tuple[Cluster, Mapping[str, str]]:
    """Return a cluster a minute after the fault, and its servers by role: leader, faulty and other."""
    cluster = calm_cluster()
    faulty, other = followers(cluster)
    inject(cluster, faulty)
    pass_time(cluster, 60)
    return cluster, {"leader": leader(cluster), "faulty": faulty, "other": other}


def write(cluster: Cluster, count: int) -> None:
    """Write entries one after the other; each is committed before the next."""
    for _ in range(count):
        raft_loop.propose(cluster.world, leader(cluster))
        pass_time(cluster, 0.3)


def indexes(cluster: Cluster, name: str) -> tuple[int, int, int]:
    """Return the indexes that a server reports: of its log, of its commits, and of the applied entries."""
    raft = raft_of(cluster, name)
    return raft.last_log_index, raft.commit_index, raft.applied_index


def test_healthy_cluster_takes_writes_without_any_one_server() -> None:
    for name in calm_cluster().world.running():
        cluster = calm_cluster()
        assert takes_writes(cluster, 1)
        cluster.kill(name)
        assert takes_writes(cluster)


def test_cluster_without_quorum_takes_no_writes() -> None:
    cluster = calm_cluster()
    for name in followers(cluster):
        cluster.kill(name)

    assert not takes_writes(cluster)


def test_an_entry_is_written_every_ten_seconds() -> None:
    cluster = calm_cluster()
    committed = []
    for _ in range(20):
        committed.append(raft_of(cluster, leader(cluster)).commit_index)
        pass_time(cluster, 10.1)

    assert all(before < after for before, after in pairwise(committed))


@each_fault
def test_faulty_follower_responds_like_a_healthy_one(inject: Inject) -> None:
    cluster, servers = cluster_with_faulty_follower(inject)
    raft = raft_of(cluster, servers["faulty"])

    assert (raft.state, raft.leader) == (FOLLOWER, raft_of(cluster, servers["leader"]).local_id)
    assert raft.last_contact
    assert cluster.world.now - raft.last_contact < 0.3


@each_fault
@pytest.mark.parametrize(("stopped", "survives"), [("faulty", True), ("other", False), ("leader", False)])
def test_only_the_faulty_follower_can_be_stopped(inject: Inject, stopped: str, survives: bool) -> None:
    cluster, servers = cluster_with_faulty_follower(inject)
    assert takes_writes(cluster)
    cluster.kill(servers[stopped])

    assert takes_writes(cluster, 60) is survives
    assert survives or stopped == "other" or leaders(cluster) == []


@each_fault
def test_restart_ends_the_fault(inject: Inject) -> None:
    cluster, servers = cluster_with_faulty_follower(inject)
    cluster.kill(servers["faulty"])
    cluster.start(servers["faulty"])
    pass_time(cluster, 5)
    cluster.kill(servers["other"])

    assert takes_writes(cluster)


def test_follower_with_full_disk_stays_where_it_is_until_the_disk_is_freed() -> None:
    cluster = calm_cluster()
    name = followers(cluster)[0]
    before = indexes(cluster, name)
    cluster.fill_disk(name)
    write(cluster, 5)
    assert indexes(cluster, name) == before

    cluster.free_disk(name)
    pass_time(cluster, 0.3)
    assert indexes(cluster, name) == indexes(cluster, leader(cluster))


def test_leader_with_full_disk_steps_down_at_its_next_write() -> None:
    cluster = calm_cluster()
    name = leader(cluster)
    cluster.fill_disk(name)
    pass_time(cluster, 60)

    assert leader(cluster) != name
    assert takes_writes(cluster)


def test_queue_of_hung_follower_grows_with_each_write_until_it_is_full() -> None:
    cluster = calm_cluster()
    name = followers(cluster)[0]
    cluster.hang_state_machine(name)
    pending = raft_of(cluster, name).state_machine.pending
    write(cluster, 10)
    assert raft_of(cluster, name).state_machine.pending - pending >= 9
    assert indexes(cluster, name) == indexes(cluster, leader(cluster))

    write(cluster, QUEUE_SIZE)
    stuck = indexes(cluster, name)
    write(cluster, 10)
    assert indexes(cluster, name) == stuck < indexes(cluster, leader(cluster))
    assert raft_of(cluster, name).state_machine.pending == QUEUE_SIZE


def test_hung_leader_answers_no_write_until_it_is_stopped() -> None:
    cluster = calm_cluster()
    name = leader(cluster)
    cluster.hang_state_machine(name)

    assert not takes_writes(cluster, 60)
    assert leader(cluster) == name
    assert raft_of(cluster, name).state_machine.pending > 0
    cluster.kill(name)
    assert takes_writes(cluster, 5)


def test_hung_leader_with_full_queue_accepts_no_entries() -> None:
    cluster = calm_cluster()
    name = leader(cluster)
    cluster.hang_state_machine(name)
    write(cluster, QUEUE_SIZE + 10)
    stuck = indexes(cluster, name)
    pass_time(cluster, 60)

    assert indexes(cluster, name) == stuck
    assert leader(cluster) == name
    assert raft_of(cluster, name).state_machine.pending == QUEUE_SIZE


def test_hung_leader_registers_no_client() -> None:
    cluster = calm_cluster(clients=1)
    pass_time(cluster, 20)
    cluster.kill("c1")
    pass_time(cluster, 40)
    cluster.hang_state_machine(leader(cluster))
    cluster.start("c1")
    pass_time(cluster, 40)
    client = cluster.world.agents["c1"].client

    assert client
    assert client.ttl == 0
