"""After the faults end, every verdict is yes again."""

from __future__ import annotations

from nomad_sim.model import gossip
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import describe
from tests.simulation.scene import Scene


def is_whole(datacenter: Datacenter) -> bool:
    """Return whether the servers that exist are the voters and agree on their leader, and all clients are ready."""
    world = datacenter.world
    leader = datacenter.leader()
    servers = datacenter.servers()
    if leader is None or set(datacenter.configuration().voters) != {server.setup.id for server in servers}:
        return False
    names = {server.name for server in servers}
    for server in servers:
        members = world.server(server.name).gossip.members
        alive = {name for name, member in members.items() if member.status == gossip.ALIVE}
        if alive != names or world.known_leader(server.name) is not leader:
            return False
    return all(agent.client.ttl and datacenter.owns_node_name(agent) for agent in datacenter.agents() if agent.client)


def find_no(scene: Scene) -> str | None:
    """Return the first verdict about the cluster or one of its agents that is not yes; None if there is none."""
    targets = []
    for name, agent in scene.monitored().items():
        targets += [f"/health/live?agent={name}", f"/health/ready?agent={name}"]
        # A client gets no yes while a server has its name.
        if agent.server or not scene.datacenter.has_name_of_server(agent):
            targets.append(f"/health/quorum?agent={name}")
    for target in (*targets, "/health/quorum", "/sd"):
        response = scene.exporter.get(target)
        if response.status_code != 200:
            return f"{target} is {describe(response)}"
    return None
