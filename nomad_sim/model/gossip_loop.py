"""Run gossip rounds and autopilot, and apply the resulting changes to the Raft configuration and the nodes."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_sim.model import gossip, node_loop, raft, raft_loop
from nomad_sim.model.agents import Server
from nomad_sim.model.autopilot import (
    Autopilot,
    Change,
    ServerStats,
    check,
    observe,
    reconcile,
    remove_at_left_address,
    run,
)
from nomad_sim.model.messages import LogMessage
from nomad_sim.model.network import Reach
from nomad_sim.model.raft_log import Peer
from nomad_sim.model.world import World


def start(world: World) -> None:
    """Start the recurring gossip rounds and autopilot runs."""
    world.schedule(world.now, lambda: _round(world))
    world.schedule(world.now + world.timing.autopilot_interval, lambda: _run_autopilot(world))
    world.schedule(world.now + world.timing.reconcile_interval, lambda: _reconcile_left_members(world))


def finish_leave(world: World, name: str) -> None:
    """Mark a leaving server as left and propagate the status to every reachable server."""
    world.update_gossip(name, lambda known: gossip.with_status(known, name, gossip.LEFT, world.now))
    for other in sorted(world.gossip_reachable(name) - {name}):
        exchange(world, name, other)


def exchange(world: World, name: str, other: str) -> None:
    """Exchange the full gossip state between two servers (memberlist's push/pull)."""
    # ``name`` merges first, so ``other`` receives a refutation in the same exchange.
    theirs = world.server(other).gossip
    world.update_gossip(name, lambda known: gossip.merge(known, theirs, world.now))
    mine = world.server(name).gossip
    world.update_gossip(other, lambda known: gossip.merge(known, mine, world.now))


def _round(world: World) -> None:
    running = world.running()
    for name in running:
        _probe(world, name)
    for name in running:
        _bootstrap(world, name)
    for name in running:
        _observe(world, name)
        if world.server(name).is_leader:
            _reconcile(world, name)
    world.schedule(world.now + world.timing.gossip_interval, lambda: _round(world))


def _probe(world: World, name: str) -> None:
    """Probe all members of a server, then exchange states with a random reachable server."""
    reachable = world.gossip_reachable(name)
    world.update_gossip(name, lambda known: gossip.probe(known, reachable, world.now, world.timing, world.draw))
    others = sorted(reachable - {name})
    if others:
        exchange(world, name, world.rng.choice(others))


def _bootstrap(world: World, name: str) -> None:
    """Bootstrap the cluster when ``bootstrap_expect`` servers know and reach each other and none has a log."""
    setup = world.agents[name].setup
    alive = [member.setup for member in world.server(name).gossip.alive(setup.region)]
    if not setup.bootstrap_expect or not all(_has_no_log(world, name, other.member) for other in alive):
        return
    voters = [other for other in alive if other.bootstrap_expect and not other.nonvoter]
    if len(voters) >= setup.bootstrap_expect:
        peers = tuple(Peer(voter.raft_id, voter.rpc_address) for voter in voters)
        for voter in voters:
            server = world.server(voter.member)
            world.put_server(voter.member, server._replace(raft=raft.bootstrap(server.raft, peers)))


def _has_no_log(world: World, name: str, other: str) -> bool:
    return world.reach(name, other) is Reach.CONNECTED and not world.server(other).raft.log.last


def _observe(world: World, name: str) -> None:
    """Update autopilot's view on a leader; reset it on any other server."""
    server = world.server(name)
    observed = _observed(world, name, server) if server.is_leader else Autopilot()
    if observed != server.autopilot:
        world.put_server(name, server._replace(autopilot=observed))


def _observed(world: World, name: str, leader: Server) -> Autopilot:
    """Return the view of a leader's autopilot, after a health check if one is due."""
    autopilot = leader.autopilot
    if world.now - autopilot.checked >= world.timing.health_interval:
        autopilot = check(autopilot, leader.raft, leader.gossip, _request_stats(world, name), world.now)
    return observe(autopilot, leader.raft, leader.gossip, world.now)


def _request_stats(world: World, leader: str) -> Mapping[str, ServerStats]:
    """Return the Raft stats of the servers that the leader reaches, by ID."""
    peers = world.server(leader).raft.log.configuration.peers
    servers = [agent for agent in (world.by_raft_id(peer.id) for peer in peers) if agent]
    reached = [world.server(agent.name).raft for agent in servers if world.reach(leader, agent.name) is Reach.CONNECTED]
    return {server.local_id: _stats(server, world.now) for server in reached}


def _stats(server: raft.Raft, now: float) -> ServerStats:
    last_contact = 0.0 if server.state == raft.LEADER or server.last_contact is None else now - server.last_contact
    return ServerStats(last_contact, server.log.term(server.last_log_index), server.last_log_index)


def _reconcile(world: World, name: str) -> None:
    """Reconcile the leader's Raft configuration with gossip, and mark nodes with an expired TTL as down."""
    server = world.server(name)
    if raft.can_change_peers(server.raft):
        _apply_change(world, name, reconcile(server.raft, server.gossip))
    node_loop.expire(world, name)


def _reconcile_left_members(world: World) -> None:
    """Let every leader act again on the members that have left, and schedule the next time."""
    for name in world.running():
        server = world.server(name)
        if raft.can_change_peers(server.raft):
            _apply_change(world, name, remove_at_left_address(server.raft, server.gossip))
    world.schedule(world.now + world.timing.reconcile_interval, lambda: _reconcile_left_members(world))


def _run_autopilot(world: World) -> None:
    """Run autopilot on every leader, and schedule the next run."""
    for name in world.running():
        server = world.server(name)
        if raft.can_change_peers(server.raft):
            _apply_change(world, name, run(server.autopilot, server.raft, server.gossip, world.now, world.timing))
    world.schedule(world.now + world.timing.autopilot_interval, lambda: _run_autopilot(world))


def _apply_change(world: World, name: str, change: Change | None) -> None:
    if change is None:
        return
    world.log(name, "nomad.autopilot", (LogMessage("info", change.reason),))
    raft_loop.propose(world, name, peers=change.peers)
    member = change.left_member
    if member:
        world.update_gossip(name, lambda known: gossip.force_leave(known, member, world.now))
