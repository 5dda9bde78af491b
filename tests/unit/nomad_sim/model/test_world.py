"""Tests of the world: scheduling, the known leader and gossip updates."""

from __future__ import annotations

import pytest

from nomad_sim.model.agent_log import LogLine
from nomad_sim.model.gossip import FAILED, with_status
from nomad_sim.model.timing import Timing
from nomad_sim.model.world import World
from tests.support.clusters import calm_cluster, leader, raft_of


def test_callback_runs_at_its_time_or_now() -> None:
    world, calls = World(Timing(), 1, 100.0), list[float]()
    world.schedule(101.5, lambda: calls.append(world.now))
    world.schedule(99.0, lambda: calls.append(world.now))

    world.events.run_until(102.0)

    assert calls == [100.0, 101.5]


@pytest.fixture
def world() -> World:
    return calm_cluster(clients=1).world


def test_all_servers_know_the_leader() -> None:
    cluster = calm_cluster()

    assert {raft_of(cluster, name).leader for name in cluster.world.running()} == {f"id-global-{leader(cluster)[:2]}"}
    assert all(cluster.world.leader_of(name) is cluster.world.agents[leader(cluster)] for name in cluster.world.agents)


def test_gossip_event_is_logged_with_its_time(world: World) -> None:
    number = world.logs["s1.global"].next
    world.update_gossip("s1.global", lambda known: with_status(known, "s2.global", FAILED, world.now))

    assert world.server("s1.global").gossip.members["s2.global"].status == FAILED
    assert world.logs["s1.global"].read_from(number).lines == (
        LogLine(world.now, "info", "nomad", "serf: EventMemberFailed: s2.global 127.0.1.2"),
    )


def test_unchanged_gossip_keeps_the_agent(world: World) -> None:
    before = world.agents["s1.global"]
    world.update_gossip("s1.global", lambda known: known)

    assert world.agents["s1.global"] is before


def test_requests_go_to_the_leader_only_while_it_is_alive(world: World) -> None:
    leader_name = next(agent for agent in world.servers() if agent.server and agent.server.is_leader).name
    target = next(name for name in world.running() if name != leader_name)
    assert world.known_leader(target) is world.known_leader(leader_name) is world.agents[leader_name]

    world.update_gossip(target, lambda known: with_status(known, leader_name, FAILED, world.now))

    assert world.known_leader(target) is None
    assert world.leader_of(target) is world.agents[leader_name]
