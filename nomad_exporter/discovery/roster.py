"""The roster of a region: which agents of its inventory are monitored, at which addresses, and under which names."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from nomad_exporter.discovery.agent_names import with_likely_successors, with_names
from nomad_exporter.discovery.discovered_agent import LONG_AGO, DiscoveredAgent, Roster
from nomad_exporter.discovery.inventory import Inventory, Servers
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.retention import kept_clients, kept_servers, kept_without_report
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import Role


def next_roster(before: Roster, inventory: Inventory, seed: SeedInfo, presence: Presence, now: float) -> Roster:
    """Return the roster that follows from the previous roster and a new inventory. ``now`` is Nomad's time."""
    before = with_likely_successors(before, presence, now)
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
