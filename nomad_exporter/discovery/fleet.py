"""The fleet: the listed and the discovered agents together, each agent once and with a unique name.

A node in the metrics gets the name of its agent, so that both have the same label ``agent``.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Mapping
from dataclasses import replace

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nodes.read.model import NodeNames, possible_names
from nomad_exporter.nomad.agent import Agent, AgentKey, RegionKey, Registration, Tls
from nomad_exporter.nomad.models import Role

Admissions = dict[DiscoveredAgent, Agent | Refusal]


def without_duplicates(discovery: Discovery, listed: Iterable[Agent], polled: Iterable[Snapshot]) -> Discovery:
    """Return the discovery without the agents that would be polled twice, and with the names of its nodes.

    A discovered agent is a duplicate if it is also ``listed``, or if it is the node of a server that is also a client.
    A duplicate is recognised by the IDs that an agent reported when it was ``polled``, by its address, or by its name.
    """
    snapshots = [snapshot for snapshot in polled if snapshot.agent.cluster == discovery.cluster]
    listed_in_cluster = [agent for agent in listed if agent.cluster == discovery.cluster]
    listed_agents = ListedAgents(listed_in_cluster, snapshots)
    node_ids_by_server = _node_ids_by_server(snapshots)
    server_node_ids = set(node_ids_by_server.values())
    polled_servers = _names_of_polled_servers(snapshots)

    regions = {}
    listed_servers: dict[str, DiscoveredAgent] = {}
    for name, region in discovery.regions.items():
        servers = _unlisted_servers(discovery, name, listed_agents)
        clients = _distinct_clients(discovery, name, listed_agents, server_node_ids, polled_servers)
        admissions = servers | clients
        names = _name_nodes(discovery, name, listed_agents, node_ids_by_server, admissions)
        regions[name] = replace(region, admissions=admissions, node_names=names)
        listed_servers |= _listed_servers(discovery, name, listed_agents)
    return replace(discovery, regions=regions, listed_servers=listed_servers)


def _node_ids_by_server(snapshots: Iterable[Snapshot]) -> dict[str, str]:
    """Return the node ID of each server that has answered, by gossip name. The ID is empty if a server is no client."""
    node_ids = {}
    for snapshot in snapshots:
        answer = snapshot.server_answer
        if answer:
            node_ids[answer.name] = answer.node_id
    return node_ids


def _names_of_polled_servers(snapshots: Iterable[Snapshot]) -> set[str]:
    """Return the gossip names of the servers whose first polls have ended, with an answer or with a failure."""
    names = set()
    for snapshot in snapshots:
        answer = snapshot.server_answer
        if answer:
            names.add(answer.name)
        registration = snapshot.agent.registration
        if registration and registration.role is Role.SERVER and snapshot.is_polled:
            names.add(registration.name)
    return names


def _unlisted_servers(discovery: Discovery, region_name: str, listed: ListedAgents) -> Admissions:
    """Return the admissions of the servers that are not listed."""
    region = discovery.regions[region_name]
    admissions: Admissions = {}
    for server in region.servers:
        name = discovery.agent_name(server.name, region_name)
        if listed.find(server.registration, name, server.address):
            continue
        admission = region.admissions[server]
        if listed.has_name(name) and isinstance(admission, Agent):
            # Another agent is listed under the server's name. The quorum still needs the server, so it is renamed.
            _, name_with_short_id, _ = possible_names(server.name, server.registration.id)
            admission = replace(admission, name=discovery.agent_name(name_with_short_id, region_name))
        admissions[server] = admission
    return admissions


def _listed_servers(discovery: Discovery, region_name: str, listed: ListedAgents) -> dict[str, DiscoveredAgent]:
    """Return the server that a listed agent stands for, by the name of the listed agent.

    A listed agent with the name of a server stands for that server, even if it has answered as another server. Any
    other listed agent stands for the server that it was recognised as.
    """
    with_same_name = {}
    recognised = {}
    for server in discovery.regions[region_name].servers:
        name = discovery.agent_name(server.name, region_name)
        listed_agent = listed.find(server.registration, name, server.address)
        if listed_agent:
            recognised[listed_agent.name] = server
        if listed.has_name(name):
            with_same_name[name] = server
    return recognised | with_same_name


def _distinct_clients(
    discovery: Discovery,
    region_name: str,
    listed: ListedAgents,
    server_node_ids: Container[str],
    polled_servers: Container[str],
) -> Admissions:
    """Return the admissions of the clients that are neither listed nor the node of a server.

    ``server_node_ids`` are the node IDs that servers have reported. ``polled_servers`` are the gossip names of the
    servers whose first polls have ended.
    """
    region = discovery.regions[region_name]
    hosts_of_unpolled_servers = {}
    for server in region.servers:
        if server.address and server.registration.name not in polled_servers:
            hosts_of_unpolled_servers[server.name] = server.address.host

    admissions: Admissions = {}
    for client, admission in region.admissions.items():
        if client.role is Role.SERVER or client.registration.id in server_node_ids:
            continue
        name = discovery.agent_name(client.name, region_name)
        if listed.find(client.registration, name, client.address):
            continue
        # A node with the name of a server and another host is probably that server under another address. Leave the
        # node out until the first poll of the server has shown the server's node ID.
        server_host = hosts_of_unpolled_servers.get(client.own_name)
        if server_host is not None and client.address and client.address.host != server_host:
            continue
        admissions[client] = admission
    return admissions


def whole_fleet(listed: Iterable[Agent], discoveries: Collection[Discovery]) -> tuple[Agent, ...]:
    """Return the listed agents with what discovery has learned about them, and then the discovered agents."""
    discovered: dict[AgentKey, Agent] = {}
    tls_by_seed: dict[Agent, Tls] = {}
    registrations: dict[AgentKey, Registration] = {}
    for discovery in discoveries:
        for agent in discovery.agents:
            discovered[agent.key] = agent
        for seed in discovery.seeds:
            info = discovery.seed_infos.get(seed.agent.address)
            if info:
                tls_by_seed[seed.agent] = info.seed.agent.tls
        for name, server in discovery.listed_servers.items():
            registrations[discovery.cluster, name] = server.registration

    fleet = []
    for agent in listed:
        if agent in tls_by_seed:
            # A seed that is also monitored uses the TLS server name that discovery found.
            agent = replace(agent, tls=tls_by_seed[agent])
        if agent.key in registrations:
            agent = replace(agent, registration=registrations[agent.key])
        fleet.append(agent)
    return *fleet, *discovered.values()


def _name_nodes(
    discovery: Discovery,
    region_name: str,
    listed: ListedAgents,
    node_ids_by_server: Mapping[str, str],
    unlisted: Container[DiscoveredAgent],
) -> NodeNames:
    """Return the names of the nodes of a region.

    A node has the label ``agent`` of the discovered agent that runs it. The node of a listed client has the client's
    name on the roster, without the region.

    ``node_ids_by_server`` has the node ID of each server that has answered, by gossip name. ``unlisted`` are agents
    that are already known not to be listed, which saves looking them up.
    """
    region = discovery.regions[region_name]
    names_by_id = {}
    for node_id, server in _servers_by_node_id(discovery, region_name, node_ids_by_server).items():
        names_by_id[node_id] = discovery.agent_name(server.name, region_name)
    for client in region.roster.values():
        if client.role is Role.SERVER or client.registration.id in names_by_id:
            continue
        label = discovery.agent_name(client.name, region_name)
        is_listed = client not in unlisted and listed.find(client.registration, label, client.address) is not None
        names_by_id[client.registration.id] = client.name if is_listed else label
    server_names = frozenset(discovery.agent_name(server.name, region_name) for server in region.servers)
    region_suffix = discovery.agent_name("", region_name)
    return NodeNames(names_by_id, server_names, suffix=region_suffix)


def _servers_by_node_id(
    discovery: Discovery, region_name: str, node_ids_by_server: Mapping[str, str]
) -> dict[str, DiscoveredAgent]:
    """Return the servers that are also clients, by their node IDs.

    A server that has answered has reported its node ID. Any other server gets the node with its name and its address.
    """
    region = discovery.regions[region_name]
    if not region.servers:
        return {}
    servers_by_node_id = {}
    unanswered_by_name = {}
    for server in region.servers:
        node_id = node_ids_by_server.get(server.registration.name)
        if node_id is None:
            unanswered_by_name[server.own_name] = server
        elif node_id:
            servers_by_node_id[node_id] = server

    seed = discovery.seeds_of(region_name)[0]
    inventory = region.inventory
    for node in inventory.clients.nodes:
        with_same_name = unanswered_by_name.get(node.name)
        if with_same_name and with_same_name.address == inventory.client_address(node, seed):
            servers_by_node_id[node.id] = unanswered_by_name.pop(node.name)
    return servers_by_node_id


def node_names(discoveries: Iterable[Discovery]) -> Mapping[RegionKey, NodeNames]:
    """Return the names of the nodes by cluster and region."""
    return {
        RegionKey(discovery.cluster, name): region.node_names
        for discovery in discoveries
        for name, region in discovery.regions.items()
    }
