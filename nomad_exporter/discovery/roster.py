"""The roster of a region: which agents of its inventory are monitored, for how long, and under which names."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from math import inf
from typing import NamedTuple

from nomad_exporter.discovery.inventory import Clients, Inventory
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.servers import Servers, server_registration
from nomad_exporter.nomad.agent import Address, Registration
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.nodes import DOWN, Node, possible_names

LOST_SECONDS = 900.0
"""How long a dead machine is polled after the servers have given it up. Its alert needs ten minutes."""

SUCCESSION_SECONDS = 600.0
"""How long a new node can take over the name of an old one. The servers may need five minutes to notice a death."""

RosterKey = tuple[Role, str]
"""The role of an agent, and the gossip name of a server or the node ID of a client."""


class DiscoveredAgent(NamedTuple):
    """An agent on the roster. Times are Unix time."""

    registration: Registration
    own_name: str
    """The name that the agent has given itself, without the region."""
    address: Address | None
    is_alive: bool = True
    is_selected: bool = True
    """False for a client that the filter leaves to another exporter. The client still reserves its name."""
    drop_at: float = inf
    """When a server that died and was removed from gossip leaves the roster."""
    is_missing: bool = False
    """Whether the newest inventory lacks the agent."""
    name: str = ""
    """The name on the roster, which no other agent has."""
    since: float = -inf
    """When the agent was found; long ago if it was on the first roster."""

    @property
    def role(self) -> Role:
        return self.registration.role

    @property
    def key(self) -> RosterKey:
        return _key(self.registration)

    def is_twin(self, now: float) -> bool:
        """Return whether the agent has shared its name for so long that it is a second machine, not a replacement."""
        return self.name != self.own_name and now - self.since > SUCCESSION_SECONDS


Roster = Mapping[RosterKey, DiscoveredAgent]


def _key(registration: Registration) -> RosterKey:
    # Gossip has one member for each name. A server that is replaced under its name takes the place of the old one.
    return registration.role, registration.name if registration.role is Role.SERVER else registration.id


def next_roster(before: Roster, inventory: Inventory, seed: SeedInfo, presence: Presence, now: float) -> Roster:
    """Return the roster after an inventory, with the servers first."""
    before = _with_likely_successors(before, presence, now)
    servers = _servers(before, inventory.servers, seed.region, presence, now)
    clients = _clients(before, inventory.clients, seed, presence, now)
    agents = {agent.key: agent for agent in (*servers, *clients)}
    for agent in _unreported(before, inventory, presence):
        agents.setdefault(agent.key, agent)
    named = _with_names(list(_one_per_address(agents.values(), presence)), before, now)
    ordered = sorted(named, key=lambda agent: (agent.role is Role.CLIENT, agent.name))
    return {agent.key: agent for agent in ordered}


def _with_likely_successors(roster: Roster, presence: Presence, now: float) -> Roster:
    """Return the roster with a client counted as new if the client that holds its name has never responded.

    The age of the agents on the first roster is not known. The exporter may have started during a replacement.
    """
    silent_names = {
        agent.name
        for agent in roster.values()
        if agent.role is Role.CLIENT and agent.registration.id in presence.never_reached
    }
    successors = {
        key: agent._replace(since=now)
        for key, agent in roster.items()
        if agent.since == -inf and agent.name != agent.own_name and agent.own_name in silent_names
    }
    return {**roster, **successors} if successors else roster


def _servers(
    before: Roster, servers: Servers, region: str, presence: Presence, now: float
) -> Iterator[DiscoveredAgent]:
    """Yield the servers in gossip, without those that have left on purpose or were removed long ago."""
    for member, address in servers.by_name.values():
        registration = server_registration(member)
        server = DiscoveredAgent(registration, member.name.removesuffix(f".{region}"), address)
        old = before.get(server.key)
        if member.status == "leaving" or presence.is_answering(member.id, address):
            yield server
        elif member.status != "left":
            yield server._replace(is_alive=member.status != "failed" and address not in presence.silent)
        elif servers.has_voter(registration):
            yield server._replace(is_alive=old is not None and old.is_alive)
        # Autopilot marks a dead server as "left", too. A server that leaves on purpose responds until it has left.
        elif old and not old.is_alive and now < old.drop_at and not _is_replaced(old, before, servers, now):
            yield old._replace(registration=registration, drop_at=min(old.drop_at, now + LOST_SECONDS))


def _is_replaced(server: DiscoveredAgent, before: Roster, servers: Servers, now: float) -> bool:
    """Return whether a newer server has recently joined, and the region has as many servers as it expects."""
    alive = [member for member in servers.members if member.status == "alive"]
    if any(int(member.expect) > len(alive) for member in alive if member.expect.isdecimal()):
        return False
    for member in alive:
        old = before.get((Role.SERVER, member.name))
        joined = old.since if old else now
        if joined > max(server.since, now - LOST_SECONDS):
            return True
    return False


def _clients(
    before: Roster, clients: Clients, seed: SeedInfo, presence: Presence, now: float
) -> Iterator[DiscoveredAgent]:
    """Yield the clients, the oldest first, without those that were drained, replaced, or lost long ago."""
    twins = {old.registration.id for old in before.values() if old.is_twin(now)}
    nodes = sorted(clients.nodes, key=lambda node: (node.create_index, node.id))
    # Of the nodes with one name, the newest living node is the successor of the others. If none lives, the newest is.
    living_last = sorted((node for node in nodes if node.id not in twins), key=lambda node: node.status != DOWN)
    successors = {node.name: node for node in living_last}

    def is_recently_lost(node: Node) -> bool:
        details = clients.details.get(node)
        is_recent = details is not None and now - details.status_updated < LOST_SECONDS
        return node.is_lost and is_recent and (node.id in twins or successors[node.name] is node)

    for node in nodes:
        registration = _client_registration(node)
        old = before.get(_key(registration))
        is_selected = node.id in clients.selected
        address = clients.address(node, seed)
        is_lookup_pending = node.id in clients.needs_address_lookup and node not in clients.details
        if old and is_selected and is_lookup_pending:
            address = old.address
        # A client that is cut off from its servers still runs, and a liveness probe must still find it.
        is_answering = presence.is_answering(node.id, address)
        if node.status != DOWN or is_answering or is_recently_lost(node):
            is_alive = is_answering or not registration.is_given_up
            yield DiscoveredAgent(registration, node.name, address, is_alive, is_selected)


def _client_registration(node: Node) -> Registration:
    return Registration(
        Role.CLIENT,
        node.id,
        node.name,
        status=node.status,
        datacenter=node.datacenter,
        pool=node.pool,
        version=node.version,
    )


def _unreported(before: Roster, inventory: Inventory, presence: Presence) -> Iterator[DiscoveredAgent]:
    """Yield the agents that stay on the roster although the inventory may lack them."""
    if not inventory.is_current:
        yield from before.values()
        return
    reported = {(Role.SERVER, name) for name in inventory.servers.by_name}
    reported |= {(Role.CLIENT, node.id) for node in inventory.clients.nodes}
    for old in before.values():
        if old.key in reported:
            continue
        is_answering = presence.is_answering(old.registration.id, old.address)
        is_voter = old.role is Role.SERVER and inventory.servers.has_voter(old.registration)
        # One inventory without an agent is not enough, because it may be that of a server that lags.
        if is_answering or is_voter or not old.is_missing:
            registration = replace(old.registration, status="")
            yield old._replace(registration=registration, is_missing=True, is_alive=is_answering)


def _one_per_address(agents: Iterable[DiscoveredAgent], presence: Presence) -> Iterator[DiscoveredAgent]:
    """Yield each machine once. A server may also be a client, and a new agent may have the address of an old one."""

    def claim_to_address(agent: DiscoveredAgent) -> tuple[bool, ...]:
        return agent.role is Role.SERVER, agent.is_alive, presence.is_answering(agent.registration.id, agent.address)

    holders: dict[Address, DiscoveredAgent] = {}
    for agent in sorted(agents, key=claim_to_address, reverse=True):
        holder = holders.setdefault(agent.address, agent) if agent.address else agent
        # The address of a server is a guess, so only gossip can say that the server has gone.
        is_present_server = agent.role is Role.SERVER and (agent.is_alive or not agent.registration.is_given_up)
        if holder is agent or is_present_server:
            yield agent
        elif agent.is_alive and agent.own_name != holder.own_name:
            # Thousands of clients may advertise one wrong address. Their polls must not flood the agent there.
            yield agent._replace(address=None) if holder.is_alive else agent


def _with_names(agents: list[DiscoveredAgent], before: Roster, now: float) -> Iterator[DiscoveredAgent]:
    """Yield the agents with their names. A server always has its own name, and a client keeps the name that it has."""
    kept = {key: old.name for key, old in before.items() if old.name == old.own_name or old.is_twin(now)}
    # The agents of the first roster may have run for a long time.
    found_at = now if before else -inf
    taken = {""}
    for agent in sorted(agents, key=lambda agent: (agent.role is Role.CLIENT, agent.key not in kept)):
        old = before.get(agent.key)
        former_name = kept.get(agent.key, "") if old and old.own_name == agent.own_name else ""
        choices = (former_name, *possible_names(agent.own_name, agent.registration.id))
        name = next((choice for choice in choices if choice not in taken), None)
        if name:  # Only an agent that imitates the names of others has none.
            taken.add(name)
            yield agent._replace(name=name, since=old.since if old else found_at)
