"""Retention: which agents stay on the roster, and for how long after they have died.

A dead client must be polled until its alert has fired. After that, the list of nodes reports it. No such list reports a
dead server, so it stays until it returns, is replaced, or is neither in gossip nor missing. An agent that was removed
on purpose must go at once, unless it is a server that its region still expects.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.discovery.discovered_agent import DiscoveredAgent, Roster, find_previous, roster_key
from nomad_exporter.discovery.inventory import (
    Clients,
    Inventory,
    Servers,
    client_registration,
    server_registration,
)
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nomad.models import Member, Role

LOST_SECONDS = 900.0
"""How long a dead client is polled after the servers have given it up. An alert may need ten minutes to fire."""

REPLACEMENT_SECONDS = 900.0
"""For how long a new server counts as the replacement of an older server that dies."""


def kept_servers(
    before: Roster, inventory: Inventory, region: str, presence: Presence, now: float
) -> Iterator[DiscoveredAgent]:
    """Yield the servers that run or are missing, and those that the exporter has seen die without a successor."""
    servers = inventory.servers
    for member, discovered_address in servers.by_name.values():
        registration = server_registration(member)
        address = inventory.seed_addresses.get(member.id, discovered_address)
        is_at_seed = member.id in inventory.seed_addresses
        server = DiscoveredAgent(registration, member.name.removesuffix(f".{region}"), address, is_at_seed=is_at_seed)
        previous = before.get(server.key)
        if presence.is_answering(member.id, address):
            yield server
        elif member.status == "leaving":
            # A server that leaves on purpose may stop responding now. But force-leave gives a dead server this status,
            # too. So the time before decides whether the server is dropped as soon as it has left.
            yield server._replace(is_alive=previous is None or previous.is_alive)
        elif member.status == "left" and servers.has_voter(registration):
            # The server has left gossip, but the quorum still counts on its vote.
            yield server._replace(is_alive=previous is not None and previous.is_alive)
        elif servers.has_lost_vote(member) and not servers.is_removed(member):
            yield server._replace(is_alive=False, was_found_dead=previous is None or previous.was_found_dead)
        elif not servers.is_removed(member) or servers.has_voter(registration):
            is_alive = member.status != "failed" and address not in presence.unresponsive
            yield server._replace(is_alive=is_alive)
        elif previous and _has_died(member, previous) and not _is_replaced(previous, before, servers, now):
            # A region can have more servers than its bootstrap_expect, so it need not be short.
            yield previous._replace(registration=registration, is_alive=False)


def _has_died(member: Member, previous: DiscoveredAgent) -> bool:
    """Return whether the exporter has seen a server die, which the region now does without."""
    # Autopilot marks a dead server as "left", too. But a server that leaves on purpose responds until it has left.
    has_left_on_purpose = member.status == "left" and previous.is_alive
    # A server that was found dead may have been replaced long ago.
    return not has_left_on_purpose and not previous.was_found_dead


def _is_replaced(server: DiscoveredAgent, before: Roster, servers: Servers, now: float) -> bool:
    """Return whether a newer server has recently joined, and the living servers reach ``bootstrap_expect``."""
    if servers.is_short:
        return False
    for member in servers.alive_members:
        previous = find_previous(before, server_registration(member))
        joined_at = previous.found_at if previous else servers.found_at.get(member.id, now)
        if joined_at > server.found_at and joined_at > now - REPLACEMENT_SECONDS:
            return True
    return False


def kept_clients(
    before: Roster, inventory: Inventory, seed: SeedInfo, presence: Presence, now: float
) -> Iterator[DiscoveredAgent]:
    """Yield the clients, the oldest first, except the clients that were drained, replaced, or lost long ago."""
    clients = inventory.clients
    nodes = sorted(clients.nodes, key=lambda node: (node.create_index, node.id))
    separate_machines = {agent.registration.id for agent in before.values() if agent.is_separate_machine(now)}
    successors = _successors_by_name(nodes, separate_machines)

    for node in nodes:
        registration = client_registration(node)
        previous = before.get(roster_key(registration))
        is_selected = node.id in clients.selected
        address = inventory.client_address(node, seed)
        is_at_seed = node.id in inventory.seed_addresses
        is_lookup_pending = node.id in clients.needs_address_lookup and node not in clients.details
        if previous and is_selected and is_lookup_pending and not is_at_seed:
            # The node has changed, and its details could not be read again. Keep polling it at its known address.
            address = previous.address

        # A client that is cut off from its servers still runs, and a liveness probe must still find it.
        is_answering = presence.is_answering(node.id, address)
        if node.status == DOWN and not is_answering:
            is_replaced = node.id not in separate_machines and successors[node.name] is not node
            if is_replaced or not _is_recently_lost_node(node, clients, now):
                continue
        is_alive = is_answering or not registration.is_given_up
        yield DiscoveredAgent(registration, node.name, address, is_alive, is_selected, is_at_seed=is_at_seed)


def _successors_by_name(oldest_first: Sequence[Node], separate_machines: Container[str]) -> Mapping[str, Node]:
    """Return for each name the node that replaces the other nodes with that name.

    The successor is the newest node that is not down. If all nodes with the name are down, it is the newest node.
    ``separate_machines`` are the IDs of nodes that share a name without replacing each other.
    """
    successors: dict[str, Node] = {}
    for node in oldest_first:
        if node.id in separate_machines:
            continue
        older = successors.get(node.name)
        if older is None or older.status == DOWN or node.status != DOWN:
            successors[node.name] = node
    return successors


def _is_recently_lost_node(node: Node, clients: Clients, now: float) -> bool:
    """Return whether a node went down without being drained, less than ``LOST_SECONDS`` ago."""
    details = clients.details.get(node)
    return node.is_down_without_drain and details is not None and now - details.status_updated < LOST_SECONDS


def kept_without_report(before: Roster, inventory: Inventory, presence: Presence) -> Iterator[DiscoveredAgent]:
    """Yield the agents that stay on the roster although the inventory does not report them.

    An inventory that is not current cannot show that any agent is gone. In that case, yield all agents, except the old
    names of renamed servers.
    """
    agents = [agent for agent in before.values() if not _is_renamed(agent, inventory.servers, presence)]
    if not inventory.is_current:
        yield from agents
        return
    reported = {(Role.SERVER, name) for name in inventory.servers.by_name}
    reported |= {(Role.CLIENT, node.id) for node in inventory.clients.nodes}
    for agent in agents:
        if agent.key in reported:
            continue
        is_answering = presence.is_answering(agent.registration.id, agent.address)
        is_voter = agent.role is Role.SERVER and inventory.servers.has_voter(agent.registration)
        # One inventory without the agent is not enough to drop it. That inventory may come from a server that lags.
        is_missing_for_first_time = not agent.is_missing
        if is_answering or is_voter or is_missing_for_first_time:
            registration = replace(agent.registration, status="")
            yield agent._replace(registration=registration, is_missing=True, is_alive=is_answering)


def _is_renamed(agent: DiscoveredAgent, servers: Servers, presence: Presence) -> bool:
    """Return whether ``servers`` have a server of the roster only under another name."""
    registration = agent.registration
    if registration.role is Role.CLIENT or not registration.id or registration.name in servers.by_name:
        return False
    new_addresses = [member.address for member in servers.members if member.id == registration.id]
    if registration.rpc_address in new_addresses:
        return True
    # If the old name still answers at its own address, a second machine runs with a copy of the data directory.
    is_address_taken = agent.address in presence.unexpected_servers
    is_still_answering = presence.is_answering(registration.id, agent.address) and not is_address_taken
    return bool(new_addresses) and not is_still_answering
