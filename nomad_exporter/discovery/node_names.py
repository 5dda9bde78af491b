"""The names of nodes in the metrics, so that a discovered client has the same name as a node and as an agent."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping

from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.regions.nodes.model import NodeNames


def name_nodes(
    discovery: Discovery,
    region_name: str,
    listed: ListedAgents,
    server_nodes: Mapping[str, str],
    unlisted: Container[DiscoveredAgent],
) -> NodeNames:
    """Return the names of the nodes of a region. The node of a listed client keeps its own name.

    ``server_nodes`` has the node ID of each server that has answered, by its gossip name. ``unlisted`` are agents that
    are known not to be listed.
    """
    region = discovery.regions[region_name]
    server_names = frozenset(discovery.agent_name(server.name, region_name) for server in region.servers)
    by_id = {}
    for node_id, server in _nodes_of_servers(discovery, region_name, server_nodes).items():
        by_id[node_id] = discovery.agent_name(server.name, region_name)
    for client in region.roster.values():
        if client.role is Role.SERVER or client.registration.id in by_id:
            continue
        label = discovery.agent_name(client.name, region_name)
        is_listed = client not in unlisted and listed.find(client.registration, label, client.address)
        by_id[client.registration.id] = client.name if is_listed else label
    return NodeNames(by_id, server_names, suffix=discovery.agent_name("", region_name))


def _nodes_of_servers(
    discovery: Discovery, region_name: str, server_nodes: Mapping[str, str]
) -> dict[str, DiscoveredAgent]:
    """Return the servers that are also clients, by their node IDs."""
    region = discovery.regions[region_name]
    if not region.servers:
        return {}
    seed = discovery.seeds_of(region_name)[0]
    by_node_id = {}
    unanswered = {}
    for server in region.servers:
        if server.registration.name not in server_nodes:
            unanswered[server.own_name] = server
        elif node_id := server_nodes[server.registration.name]:
            by_node_id[node_id] = server
    for node in region.inventory.clients.nodes:
        namesake = unanswered.get(node.name)
        if namesake and namesake.address == region.inventory.clients.address(node, seed):
            by_node_id[node.id] = unanswered.pop(node.name)
    return by_node_id


def node_names(discoveries: Iterable[Discovery]) -> Mapping[RegionKey, NodeNames]:
    """Return the names of the nodes by cluster and region."""
    return {
        RegionKey(discovery.cluster, name): region.node_names
        for discovery in discoveries
        for name, region in discovery.regions.items()
    }
