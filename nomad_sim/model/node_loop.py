"""What the leader does about silent nodes: mark them as disconnected or down, and remove them later."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model import nodes, raft_loop
from nomad_sim.model.messages import LogMessage
from nomad_sim.model.timing import Timing
from nomad_sim.model.world import World
from nomad_sim.setup import Setup


def start(world: World) -> None:
    """Start the recurring garbage collection of nodes."""
    world.schedule(world.now + world.timing.gc_interval, lambda: _collect_in_all_regions(world))


def expire(world: World, leader: str) -> None:
    """Change the status of the nodes whose heartbeats are overdue."""
    setup = world.agents[leader].setup
    region = setup.region
    leader_since = world.server(leader).autopilot.leader_since
    expired = nodes.expired(world.nodes[region], world.now, leader_since, _timing_of(setup, world.timing))
    if not expired:
        return
    messages = [LogMessage("warn", "node TTL expired", (("node_id", id_),)) for id_ in expired]
    world.log(leader, "nomad.heartbeat", messages)
    index = raft_loop.propose(world, leader, len(expired))
    world.put_nodes(region, nodes.mark_silent(world.nodes[region], expired, index, world.now, world.timing))


def _timing_of(leader: Setup, timing: Timing) -> Timing:
    if not leader.heartbeat_grace and not leader.failover_heartbeat_ttl:
        return timing
    return replace(
        timing,
        heartbeat_grace=leader.heartbeat_grace or timing.heartbeat_grace,
        failover_heartbeat_ttl=leader.failover_heartbeat_ttl or timing.failover_heartbeat_ttl,
    )


def collect_garbage(world: World, leader: str, threshold: float) -> None:
    """Remove the nodes that have been down for ``threshold`` seconds and have no live allocations."""
    region = world.agents[leader].setup.region
    known = world.nodes[region]
    in_use = {allocation.node_id for job in world.jobs[region].store.by_key.values() for allocation in job.live}
    garbage = nodes.down_by(known, world.now - threshold) - in_use
    if not garbage:
        return
    world.node_removals = {**world.node_removals, region: raft_loop.propose(world, leader)}
    world.put_nodes(region, {id_: node for id_, node in known.items() if id_ not in garbage})


def _collect_in_all_regions(world: World) -> None:
    for name in world.running():
        if world.server(name).is_leader:
            collect_garbage(world, name, world.timing.node_gc_threshold)
    start(world)
