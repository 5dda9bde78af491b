"""The fleet: the listed and the discovered agents together, each agent once and under a name of its own."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable
from dataclasses import replace

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.discovery.node_names import name_nodes
from nomad_exporter.discovery.roster import DiscoveredAgent
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.nodes import possible_names


def without_duplicates(discovery: Discovery, listed: Iterable[Agent], polled: Iterable[Snapshot]) -> Discovery:
    """Return the discovery without the agents that are ``listed``, and without the nodes of servers.

    An agent is recognised by the IDs that it reported when it was ``polled``, by its address, or by its name.
    """
    own_polled = [snapshot for snapshot in polled if snapshot.agent.cluster == discovery.cluster]
    own_listed = ListedAgents((agent for agent in listed if agent.cluster == discovery.cluster), own_polled)
    # The node ID of each server that has answered, by its gossip name; empty if it is no client.
    server_nodes = {answer.name: answer.node_id for snapshot in own_polled if (answer := snapshot.server_answer)}
    polled_servers = {*server_nodes, *(_meant_server(snapshot) for snapshot in own_polled if snapshot.is_polled)}
    regions = {}
    listed_servers: dict[str, DiscoveredAgent] = {}
    for name, region in discovery.regions.items():
        servers = _servers_to_poll(discovery, name, own_listed)
        clients = _clients_to_poll(discovery, name, own_listed, set(server_nodes.values()), polled_servers)
        admitted = servers | clients
        names = name_nodes(discovery, name, own_listed, server_nodes, admitted)
        regions[name] = replace(region, admissions=admitted, node_names=names)
        listed_servers |= _listed_servers(discovery, name, own_listed)
    return replace(discovery, regions=regions, listed_servers=listed_servers)


Admitted = dict[DiscoveredAgent, Agent | Refusal]


def _servers_to_poll(discovery: Discovery, region: str, listed: ListedAgents) -> Admitted:
    """Return the servers that are not listed."""
    admitted: Admitted = {}
    for server in discovery.regions[region].servers:
        name = discovery.agent_name(server.name, region)
        if listed.find(server.registration, name, server.address):
            continue
        outcome = discovery.regions[region].admissions[server]
        if listed.has_name(name) and isinstance(outcome, Agent):
            # Another agent is listed under the server's name. The quorum still needs the server.
            _, name_with_id, _ = possible_names(server.name, server.registration.id)
            outcome = replace(outcome, name=discovery.agent_name(name_with_id, region))
        admitted[server] = outcome
    return admitted


def _listed_servers(discovery: Discovery, region: str, listed: ListedAgents) -> dict[str, DiscoveredAgent]:
    """Return the server that each listed agent is meant to be: the one with its name, or else the one that it is."""
    namesakes = {}
    represented = {}
    for server in discovery.regions[region].servers:
        name = discovery.agent_name(server.name, region)
        if agent := listed.find(server.registration, name, server.address):
            represented[agent.name] = server
        if listed.has_name(name):
            namesakes[name] = server
    return represented | namesakes


def _meant_server(snapshot: Snapshot) -> str:
    """Return the gossip name of the server that an agent is meant to be; empty for any other agent."""
    registration = snapshot.agent.registration
    return registration.name if registration and registration.role is Role.SERVER else ""


def _clients_to_poll(
    discovery: Discovery, region: str, listed: ListedAgents, node_ids: Container[str], polled_servers: Container[str]
) -> Admitted:
    """Return the clients that are neither listed nor the node of a server.

    ``node_ids`` are the node IDs that servers have reported. ``polled_servers`` are the gossip names of the servers
    whose first polls have ended.
    """
    unpolled_hosts = {
        server.name: server.address.host
        for server in discovery.regions[region].servers
        if server.address and server.registration.name not in polled_servers
    }
    admitted: Admitted = {}
    for client, outcome in discovery.regions[region].admissions.items():
        if client.role is Role.SERVER or client.registration.id in node_ids:
            continue
        if listed.find(client.registration, discovery.agent_name(client.name, region), client.address):
            continue
        # A node with the name of a server and another host is probably that server, whose first poll will tell.
        if isinstance(outcome, Agent) and unpolled_hosts.get(client.own_name) not in (None, outcome.address.host):
            continue
        admitted[client] = outcome
    return admitted


def whole_fleet(listed: Iterable[Agent], discoveries: Collection[Discovery]) -> tuple[Agent, ...]:
    """Return the listed agents with what discovery has learned about them, then the discovered agents."""
    discovered = {agent.key: agent for discovery in discoveries for agent in discovery.agents}
    seeds: dict[Agent, Agent] = {}
    servers: dict[AgentKey, DiscoveredAgent] = {}
    for discovery in discoveries:
        for seed in discovery.seeds:
            if info := discovery.seed_infos.get(seed.agent.address):
                seeds[seed.agent] = info.seed.agent
        servers |= {(discovery.cluster, name): server for name, server in discovery.listed_servers.items()}
    completed = (_completed(agent, seeds.get(agent), servers.get(agent.key)) for agent in listed)
    return *completed, *discovered.values()


def _completed(agent: Agent, seed: Agent | None, server: DiscoveredAgent | None) -> Agent:
    """Return a listed agent with what discovery knows of it as a ``seed`` and as a ``server``."""
    if seed:
        # A seed that is also monitored uses the TLS server name that discovery found.
        agent = replace(agent, tls=seed.tls)
    return replace(agent, registration=server.registration) if server else agent
