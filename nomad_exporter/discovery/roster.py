"""The roster of a region: which agents of its inventory are monitored, at which addresses, and under which names.

Several agents can have the same own name, but each needs a unique label. The first agent keeps the name, and every
other agent gets its ID appended. If a node is replaced by a new node with the same name, the new node is its
*successor*, and takes over the name when the old node leaves the roster.

The old node must go down within 10 minutes after the new node has appeared. Otherwise they are separate machines.

A dead client must be polled until its alert has fired. After that, the list of nodes reports it. No such list reports a
dead server, so it stays until it returns, is replaced, or is neither in gossip nor missing. An agent that was removed
on purpose must go at once, unless it is a server that its region still expects.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.discovery.discovered_agent import LONG_AGO, DiscoveredAgent, Roster, find_previous, roster_key
from nomad_exporter.discovery.inventory import Clients, Inventory, Servers, client_registration, server_registration
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nodes.read.model import possible_names
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import Member, Role

LOST_SECONDS = 900.0
"""How long a dead client is polled after the servers have given it up. An alert may need ten minutes to fire."""

REPLACEMENT_SECONDS = 900.0
"""For how long a new server counts as the replacement of an older server that dies."""


def next_roster(before: Roster, inventory: Inventory, seed: SeedInfo, presence: Presence, now: float) -> Roster:
    """Return the roster that follows from the previous roster and a new inventory. ``now`` is Nomad's time."""
    before = _with_likely_successors(before, presence, now)
    agents = {}
    for server in _kept_servers(before, inventory, seed.region, presence, now):
        agents[server.key] = server
    for client in _kept_clients(before, inventory, seed, presence, now):
        agents[client.key] = client
    for agent in _kept_without_report(before, inventory, presence):
        agents.setdefault(agent.key, agent)

    distinct = _resolve_shared_addresses(agents.values(), presence)
    named = with_names(distinct, before, now, inventory.servers.found_at)
    servers_first = sorted(named, key=lambda agent: (agent.role is Role.CLIENT, agent.name))
    return with_lost_addresses({agent.key: agent for agent in servers_first}, inventory.servers, presence)


def with_times_found(servers: Servers, previous: Servers, before: Roster) -> Servers:
    """Return the servers with their ``found_at``, so that a server that leaves and returns does not count as new."""
    if not before:
        # The servers of the first round may have run for any time, including those that have left.
        return replace(servers, found_at={member.id: LONG_AGO for member in servers.members if member.id})
    times = dict(previous.found_at)
    times.update({agent.registration.id: agent.found_at for agent in before.values() if agent.role is Role.SERVER})
    listed_ids = {member.id for member in servers.members if member.id}
    return replace(servers, found_at={raft_id: times[raft_id] for raft_id in listed_ids & times.keys()})


def with_lost_addresses(roster: Roster, servers: Servers, presence: Presence) -> Roster:
    """Return the roster with ``may_have_lost_address`` set according to the newest polls."""
    updated = dict(roster)
    for key, agent in roster.items():
        if agent.role is Role.CLIENT:
            break  # The servers come first.
        known = servers.by_name.get(agent.registration.name)
        has_lost_vote = servers.has_lost_vote(known.member) if known else agent.may_have_lost_address
        has_server = agent.is_at_seed or agent.address in presence.with_server
        updated[key] = agent._replace(may_have_lost_address=has_lost_vote and not has_server)
    return updated


def _resolve_shared_addresses(agents: Iterable[DiscoveredAgent], presence: Presence) -> Iterator[DiscoveredAgent]:
    """Yield the agents, but drop each agent that only repeats another agent with the same address.

    Agents share an address if a server is also a client, if a new agent has the address of an old agent, or if clients
    advertise a wrong address. The address belongs to a server before a client, then to a living agent, and then to the
    agent that answers there.
    """

    def claim_to_address(agent: DiscoveredAgent) -> tuple[bool, bool, bool]:
        is_answering = presence.is_answering(agent.registration.id, agent.address)
        return agent.role is Role.SERVER, agent.is_alive, is_answering

    owners: dict[Address, DiscoveredAgent] = {}
    for agent in sorted(agents, key=claim_to_address, reverse=True):
        if agent.address is None:
            yield agent
            continue
        owner = owners.setdefault(agent.address, agent)
        # The address of a server is a guess. So a server stays despite a shared address, unless gossip has given it up.
        is_present_server = agent.role is Role.SERVER and (agent.is_alive or not agent.registration.is_given_up)
        if owner is agent or is_present_server:
            yield agent
            continue
        if not agent.is_alive or agent.own_name == owner.own_name:
            continue  # The owner has replaced this agent, or is the same machine.
        if owner.is_alive:
            # Thousands of clients may advertise one wrong address. Their polls must not flood the owner.
            yield agent._replace(address=None, is_at_seed=False)
        else:
            yield agent


def _with_likely_successors(roster: Roster, presence: Presence, now: float) -> Roster:
    """Return the roster with ``found_at`` set to ``now`` for each likely successor that was on the first roster.

    The agents of the first roster count as found long ago, and an old agent cannot take over a name. But the exporter
    may have started while a client was being replaced. An agent is a likely successor if another client has its name,
    and that client has never responded.
    """
    names_never_reached = {
        agent.name
        for agent in roster.values()
        if agent.role is Role.CLIENT and agent.registration.id in presence.never_reached
    }
    updated = dict(roster)
    for key, agent in roster.items():
        has_id_in_name = agent.name != agent.own_name
        if agent.found_at == LONG_AGO and has_id_in_name and agent.own_name in names_never_reached:
            updated[key] = agent._replace(found_at=now)
    return updated


def with_names(
    agents: Iterable[DiscoveredAgent], before: Roster, now: float, found_earlier: Mapping[str, float]
) -> Iterator[DiscoveredAgent]:
    """Yield each agent with a unique name, and with the time at which it was found.

    Servers choose first, so that no client takes the name of a server. Then come the clients whose names are settled.
    ``found_earlier`` says when each known server was first found, by its ID. A server that returns keeps that time.
    """
    # A name is settled unless the agent may be a successor. A successor loses the appended ID when the old node goes.
    settled_names = {}
    for key, agent in before.items():
        if agent.name == agent.own_name or agent.is_separate_machine(now):
            settled_names[key] = agent.name

    def order_of_choice(agent: DiscoveredAgent) -> tuple[bool, bool]:
        return agent.role is Role.CLIENT, agent.key not in settled_names

    found_now = now if before else LONG_AGO
    taken: set[str] = set()
    for agent in sorted(agents, key=order_of_choice):
        previous = find_previous(before, agent.registration)
        choices = possible_names(agent.own_name, agent.registration.id)
        if previous and previous.own_name == agent.own_name and agent.key in settled_names:
            choices = (settled_names[agent.key], *choices)
        name = _first_free_name(choices, taken)
        if name is None:
            continue  # All choices are taken only if agents imitate the names and IDs of other agents.
        taken.add(name)
        found_at = previous.found_at if previous else found_earlier.get(agent.registration.id, found_now)
        yield agent._replace(name=name, found_at=found_at)


def _first_free_name(choices: Iterable[str], taken: Container[str]) -> str | None:
    """Return the first choice that is neither empty nor taken; None if there is no such choice."""
    for name in choices:
        if name and name not in taken:
            return name
    return None


def _kept_servers(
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


def _kept_clients(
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


def _kept_without_report(before: Roster, inventory: Inventory, presence: Presence) -> Iterator[DiscoveredAgent]:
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
