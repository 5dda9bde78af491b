"""The names of nodes in the metrics, so that the node and the agent of a client have the same label ``agent``."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping

from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.nodes.read.model import NodeNames
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role


def name_nodes(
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
