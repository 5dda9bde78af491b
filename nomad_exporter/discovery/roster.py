"""The roster of a region: which agents of its inventory are monitored, at which addresses, and under which names.

Several agents can have the same own name, but each needs a unique label. The first agent keeps the name, and every
other agent gets its ID appended. If a node is replaced by a new node with the same name, the new node is its
*successor*, and takes over the name when the old node leaves the roster.

The old node must go down within 10 minutes after the new node has appeared. Otherwise they are separate machines.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import replace

from nomad_exporter.discovery.discovered_agent import LONG_AGO, DiscoveredAgent, Roster, find_previous
from nomad_exporter.discovery.inventory import Inventory, Servers
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.retention import kept_clients, kept_servers, kept_without_report
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nodes.read.model import possible_names
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import Role


def next_roster(before: Roster, inventory: Inventory, seed: SeedInfo, presence: Presence, now: float) -> Roster:
    """Return the roster that follows from the previous roster and a new inventory. ``now`` is Nomad's time."""
    before = _with_likely_successors(before, presence, now)
    agents = {}
    for server in kept_servers(before, inventory, seed.region, presence, now):
        agents[server.key] = server
    for client in kept_clients(before, inventory, seed, presence, now):
        agents[client.key] = client
    for agent in kept_without_report(before, inventory, presence):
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
