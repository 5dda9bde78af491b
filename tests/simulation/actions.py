"""What can happen in a step of a history. An action that makes no sense for its target does nothing.

So every list of steps is a valid history, and shrinking can leave out any step.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import product

from nomad_sim.model import gossip, raft, raft_loop
from nomad_sim.model.agents import Agent, State
from nomad_sim.setup import Setup
from tests.simulation.configuration import NARROW_ALLOW, OWN_NAME, WIDE_ALLOW
from tests.simulation.datacenter import is_leaving
from tests.simulation.history import Step
from tests.simulation.machines import (
    OUTSIDE_NETWORK,
    OWN_NETWORK,
    address_of,
    client_setup,
    namesake_setup,
    new_id,
    server_setup,
)
from tests.simulation.scene import Scene
from tests.simulation.transport import ENDPOINT_FAILURES

MIN_SERVERS = 2
"""How many servers remain at least, so that a seed can always be named."""

ON_AGENT: dict[str, Callable[[Scene, Agent], None]] = {}
"""The actions that have a target, by name."""

ON_SCENE: dict[str, Callable[[Scene], None]] = {}
"""The actions that have no target, by name."""


def on_agent(action: Callable[[Scene, Agent], None]) -> Callable[[Scene, Agent], None]:
    ON_AGENT[action.__name__] = action
    return action


def on_scene(action: Callable[[Scene], None]) -> Callable[[Scene], None]:
    ON_SCENE[action.__name__] = action
    return action


def take_step(scene: Scene, step: Step) -> None:
    """Do the action of a step. No time passes."""
    if step.action in ON_SCENE:
        ON_SCENE[step.action](scene)
        return
    action = ON_AGENT[step.action]
    if agent := _find_target(scene, step.target):
        action(scene, agent)


def _find_target(scene: Scene, target: str) -> Agent | None:
    if target == "leader":
        return scene.datacenter.leader()
    name, _, role = target.partition("/")
    if role == "client":
        return next((agent for agent in scene.datacenter.agents() if agent.name == name), None)
    return scene.datacenter.named().get(name)


# Processes.


@on_agent
def kill(scene: Scene, agent: Agent) -> None:
    scene.datacenter.cluster.kill(agent.name)


@on_agent
def restart(scene: Scene, agent: Agent) -> None:
    """Kill the agent unless it is dead, and start it with its data and a correct configuration."""
    _restart_with(scene, replace(agent.setup, encrypted=False))


@on_agent
def pause(scene: Scene, agent: Agent) -> None:
    if agent.is_running:
        scene.datacenter.cluster.pause(agent.name)


@on_agent
def resume(scene: Scene, agent: Agent) -> None:
    if agent.state is State.PAUSED:
        scene.datacenter.cluster.resume(agent.name)


@on_agent
def stop_if_safe(scene: Scene, agent: Agent) -> None:
    """Kill the agent if the exporter says that it may be stopped, as a rolling restart does."""
    if scene.exporter.get(f"/health/quorum?agent={agent.setup.name}").status_code == 200:
        kill(scene, agent)


@on_agent
def fill_disk(scene: Scene, agent: Agent) -> None:
    if agent.server:
        scene.datacenter.cluster.fill_disk(agent.name)


@on_agent
def free_disk(scene: Scene, agent: Agent) -> None:
    if agent.server:
        scene.datacenter.cluster.free_disk(agent.name)


@on_agent
def break_gossip(scene: Scene, agent: Agent) -> None:
    """Restart a server with another gossip key. Its Raft goes on working."""
    if agent.server:
        _restart_with(scene, replace(agent.setup, encrypted=True))


def _restart_with(scene: Scene, setup: Setup) -> None:
    datacenter = scene.datacenter
    datacenter.cluster.kill(setup.full_name)
    datacenter.cluster.start(setup.full_name, datacenter.with_servers(setup))


# The network.


@on_agent
def isolate(scene: Scene, agent: Agent) -> None:
    """Partition the agent from all other agents. The exporter still reaches it."""
    scene.datacenter.isolated.add(agent.name)
    _apply_partitions(scene)


@on_agent
def cut_off(scene: Scene, agent: Agent) -> None:
    """Partition the agent from the exporter."""
    scene.datacenter.cut_off.add(agent.name)


@on_agent
def unplug(scene: Scene, agent: Agent) -> None:
    """Partition the agent from all other agents and from the exporter."""
    isolate(scene, agent)
    cut_off(scene, agent)


@on_agent
def reconnect(scene: Scene, agent: Agent) -> None:
    scene.datacenter.isolated.discard(agent.name)
    scene.datacenter.cut_off.discard(agent.name)
    _apply_partitions(scene)


def _apply_partitions(scene: Scene) -> None:
    datacenter = scene.datacenter
    datacenter.world.partitions = frozenset()
    for name in datacenter.isolated:
        datacenter.cluster.partition(name, datacenter.world.agents)


@on_scene
def seed_leads_to_other_cluster(scene: Scene) -> None:
    if scene.configuration.seeds:
        scene.datacenter.misroute(scene.configuration.seeds[0], "global")


@on_scene
def seed_leads_to_other_region(scene: Scene) -> None:
    if scene.configuration.seeds:
        scene.datacenter.misroute(scene.configuration.seeds[0], "west")


@on_scene
def seed_leads_back(scene: Scene) -> None:
    scene.datacenter.misrouted.clear()


# Single endpoints.


def _fail_endpoint(endpoint: str, failure: str, scene: Scene, agent: Agent) -> None:
    scene.datacenter.failing[agent.name, f"/v1/agent/{endpoint}"] = failure


FAILING_ENDPOINTS = {
    f"{endpoint}_gets_{failure}": partial(_fail_endpoint, endpoint, failure)
    for endpoint, failure in product(("self", "members", "health"), ENDPOINT_FAILURES)
}
"""The actions with names such as ``self_gets_403``."""

ON_AGENT.update(FAILING_ENDPOINTS)


@on_scene
def repair_endpoints(scene: Scene) -> None:
    scene.datacenter.failing.clear()


# Membership.


@on_scene
def add_server(scene: Scene) -> None:
    _add_server(scene, OWN_NETWORK)


@on_scene
def add_outside_server(scene: Scene) -> None:
    _add_server(scene, OUTSIDE_NETWORK)


@on_scene
def add_client(scene: Scene) -> None:
    _add_client(scene, OWN_NETWORK)


@on_scene
def add_outside_client(scene: Scene) -> None:
    _add_client(scene, OUTSIDE_NETWORK)


@on_agent
def add_namesake_client(scene: Scene, agent: Agent) -> None:
    """Start a client on the machine of a server, with the name of the server."""
    if agent.server and agent.setup.name not in scene.datacenter.world.agents:
        _add(scene, namesake_setup(agent.setup))


@on_agent
def leave(scene: Scene, agent: Agent) -> None:
    """Let a server leave gracefully, which removes it from Raft until it is restarted."""
    if agent.server and agent.is_running:
        scene.datacenter.cluster.leave(agent.name)


@on_agent
def remove_peer(scene: Scene, agent: Agent) -> None:
    """Remove a server from Raft, as ``nomad operator raft remove-peer`` does. If it runs, autopilot adds it again."""
    leader = scene.datacenter.leader()
    if leader is None or leader.server is None or not raft.can_change_peers(leader.server.raft):
        return
    configuration = leader.server.raft.log.configuration
    if configuration.peer(agent.setup.id) and len(configuration.voters) > 1:
        raft_loop.propose(scene.datacenter.world, leader.name, peers=configuration.without(agent.setup.id))


@on_agent
def decommission(scene: Scene, agent: Agent) -> None:
    """Switch off the machine of a server for good."""
    if agent.server and len(scene.datacenter.servers()) > MIN_SERVERS and not _is_own_machine(scene, agent):
        _retire(scene, agent)


@on_agent
def force_leave(scene: Scene, agent: Agent) -> None:
    """Remove a server from gossip, as ``nomad server force-leave -prune`` on the leader does."""
    leader = scene.datacenter.leader()
    if leader and agent.server:
        scene.datacenter.cluster.force_leave(leader.name, agent.name, prune=True)


@on_agent
def drain(scene: Scene, agent: Agent) -> None:
    datacenter = scene.datacenter
    if datacenter.leader() and agent.setup.id in datacenter.world.nodes[agent.setup.region]:
        datacenter.cluster.drain(agent.name)


# Machines that change.


@on_agent
def move(scene: Scene, agent: Agent) -> None:
    """Restart the agent with its data at a new address. An exporter beside the agent moves with it, as in a Pod."""
    is_own_machine = _is_own_machine(scene, agent)
    if is_own_machine and OWN_NAME in scene.datacenter.world.agents:  # The machine also has a client.
        return
    _restart_with(scene, replace(agent.setup, host=_new_host(scene, OWN_NETWORK)))
    if is_own_machine:
        scene.restart_exporter()


@on_agent
def wipe(scene: Scene, agent: Agent) -> None:
    """Replace the machine by an empty one with the same name and the same address."""
    _replace(scene, agent, agent.setup)


@on_agent
def replace_under_name(scene: Scene, agent: Agent) -> None:
    """Replace the machine by an empty one with the same name at a new address."""
    if not _is_own_machine(scene, agent):
        _replace(scene, agent, replace(agent.setup, host=_new_host(scene, OWN_NETWORK)))


@on_agent
def replace_under_address(scene: Scene, agent: Agent) -> None:
    """Replace the machine by an empty one with a new name at the same address."""
    if not _is_own_machine(scene, agent):
        _replace(scene, agent, replace(agent.setup, name=_new_name(scene, "s" if agent.server else "c")))


def _replace(scene: Scene, old: Agent, setup: Setup) -> None:
    _retire(scene, old)
    _add(scene, replace(setup, id=new_id(f"{address_of(setup)} {scene.now}"), encrypted=False))


def _retire(scene: Scene, agent: Agent) -> None:
    kill(scene, agent)
    reconnect(scene, agent)
    scene.datacenter.retired.add(agent.name)
    scene.datacenter.lies.pop(agent.name, None)


def _add_server(scene: Scene, network: str) -> None:
    history = scene.datacenter.history
    _add(scene, server_setup(_new_name(scene, "s"), _new_host(scene, network), history.servers, history.has_acl))


def _add_client(scene: Scene, network: str) -> None:
    _add(scene, client_setup(_new_name(scene, "c"), _new_host(scene, network), scene.datacenter.history.has_acl))


def _add(scene: Scene, setup: Setup) -> None:
    datacenter = scene.datacenter
    datacenter.retired.discard(setup.full_name)
    datacenter.cluster.add(datacenter.with_servers(setup))
    _apply_partitions(scene)


def _new_name(scene: Scene, prefix: str) -> str:
    names = {agent.setup.name for agent in scene.datacenter.world.agents.values()}
    return f"{prefix}{sum(name.startswith(prefix) for name in names) + 1}"


def _new_host(scene: Scene, network: str) -> str:
    return f"{network}.{next(scene.datacenter.unused_hosts)}"


def _is_own_machine(scene: Scene, agent: Agent) -> bool:
    """Return whether the exporter runs on the machine of an agent, which then keeps its name and its address."""
    return scene.configuration.is_beside_server and agent.setup.name == OWN_NAME


# Clients that lie.


@on_agent
def claim_to_lead(scene: Scene, agent: Agent) -> None:
    """Let a client claim that it is the leader, and has committed next to nothing."""
    if _can_lie(scene, agent):
        scene.datacenter.lies[agent.name] = "leader"


@on_agent
def impersonate(scene: Scene, agent: Agent) -> None:
    """Let a client that has not lied so far claim that it is this server, and healthy."""
    datacenter = scene.datacenter
    honest = [each for each in datacenter.agents() if _can_lie(scene, each) and each.name not in datacenter.lies]
    if agent.server and honest:
        datacenter.lies[honest[-1].name] = agent.name


def _can_lie(scene: Scene, agent: Agent) -> bool:
    """Return whether the agent is a client that the exporter need not believe.

    The exporter has to believe its seed, and an agent that is listed without a role.
    """
    is_possible_seed = scene.datacenter.history.layout == "client seed" and agent.name == "c1"
    is_seed = address_of(agent.setup) in scene.configuration.seeds
    return not (agent.server or is_seed or is_possible_seed)


# The exporter.


@on_scene
def wait(scene: Scene) -> None:
    """Do nothing."""


@on_scene
def reload(scene: Scene) -> None:
    """Reload the exporter with the present names and addresses."""
    scene.reload_exporter()


@on_scene
def reload_with_new_labels(scene: Scene) -> None:
    scene.reload_exporter(revision=scene.configuration.revision + 1)


@on_scene
def widen_allow(scene: Scene) -> None:
    scene.reload_exporter(allow=WIDE_ALLOW)


@on_scene
def narrow_allow(scene: Scene) -> None:
    scene.reload_exporter(allow=NARROW_ALLOW)


@on_scene
def restart_exporter(scene: Scene) -> None:
    scene.restart_exporter()


def _prune_predecessors(scene: Scene) -> None:
    """Prune each member that has left and whose address another server has. Until then, that server loses its vote."""
    cluster = scene.datacenter.cluster
    names = {server.setup.rpc_address: server.name for server in scene.datacenter.servers()}
    for server in names.values():
        for name, member in cluster.world.server(server).gossip.members.items():
            successor = names.get(member.setup.rpc_address)
            if member.status == gossip.LEFT and successor not in (None, name):
                cluster.force_leave(server, name, prune=True)


def end_all_faults(scene: Scene) -> None:
    """Repair every machine that still exists, bring the servers back to three, and let the exporter reach them all."""
    datacenter = scene.datacenter
    datacenter.lies.clear()
    seed_leads_back(scene)
    repair_endpoints(scene)
    for agent in datacenter.agents():
        reconnect(scene, agent)
        resume(scene, agent)
        free_disk(scene, agent)
        if agent.state is State.DEAD or agent.setup.encrypted or is_leaving(agent):
            restart(scene, agent)
    while len(datacenter.servers()) < 3:
        add_server(scene)
    _prune_predecessors(scene)
    addresses = tuple(server.setup.rpc_address for server in datacenter.servers())
    for agent in datacenter.agents():
        datacenter.cluster.set_servers(agent.name, addresses)
    is_all_allowed = all(scene.configuration.trusts(agent.setup.host) for agent in datacenter.agents())
    if not scene.configuration.seeds or not is_all_allowed:
        widen_allow(scene)
