"""What an operator does through the leader: change the eligibility of nodes, drain them and remove them."""

from __future__ import annotations

from nomad_sim.model import heartbeats, node_loop, nodes, raft_loop
from nomad_sim.model.agents import Agent
from nomad_sim.model.world import World


def set_eligibility(world: World, client: Agent, eligible: bool) -> None:
    """Let the scheduler use a client or not. Raises LookupError without a leader or a registration."""
    region, id_ = _find_node(world, client)
    index = raft_loop.propose(world, find_leader(world, region))
    world.put_nodes(region, nodes.set_eligibility(world.nodes[region], id_, eligible, index))


def drain(world: World, client: Agent) -> None:
    """Start to move all allocations away from a client. Raises LookupError as ``set_eligibility`` does."""
    region, id_ = _find_node(world, client)
    index = raft_loop.propose(world, find_leader(world, region))
    world.put_nodes(region, nodes.start_drain(world.nodes[region], id_, index, world.now))
    world.schedule(world.now + world.timing.drain_duration, lambda: _finish(world, region, id_))


def allow_disconnect(world: World, client: Agent) -> None:
    """Let allocations on a client outlast its heartbeats. Raises LookupError if it is not registered or too old."""
    if not client.setup.version.disconnects:
        raise LookupError(f"disconnected clients require Nomad 1.3 ({client.name} has {client.setup.version.build})")
    region, id_ = _find_node(world, client)
    world.put_nodes(region, nodes.allow_disconnect(world.nodes[region], id_))


def collect_nodes(world: World, region: str) -> None:
    """Remove the nodes that are down, however briefly. Raises LookupError without a leader."""
    node_loop.collect_garbage(world, find_leader(world, region), threshold=0.0)


def _finish(world: World, region: str, id_: str) -> None:
    """Complete a drain, unless it was ended; while there is no leader, try again later."""
    node = world.nodes[region].get(id_)
    if node is None or not node.is_draining:
        return
    try:
        index = raft_loop.propose(world, find_leader(world, region), 2)
    except LookupError:
        world.schedule(world.now + world.timing.drain_duration, lambda: _finish(world, region, id_))
        return
    world.put_nodes(region, nodes.finish_drain(world.nodes[region], id_, index, world.now))
    heartbeats.pull_allocations(world, node, 0)


def _find_node(world: World, client: Agent) -> tuple[str, str]:
    """Return the region and the ID of a client's node."""
    region, id_ = client.setup.region, client.setup.id
    if id_ not in world.nodes[region]:
        raise LookupError(f"{client.name} is not registered")
    return region, id_


def find_leader(world: World, region: str) -> str:
    """Return the name of the leader of a region. Raises LookupError if there is none."""
    servers = (name for name in world.running() if world.agents[name].setup.region == region)
    leader = next((name for name in servers if world.server(name).is_leader), None)
    if leader is None:
        raise LookupError("No cluster leader")
    return leader
