"""The roster of a region: which agents of its inventory are monitored, for how long, and under which names."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from math import inf
from typing import NamedTuple

from nomad_exporter.discovery.inventory import Clients, Inventory
from nomad_exporter.discovery.origin import Origin
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.nodes import DOWN, Node, possible_names

LOST_SECONDS = 900.0
"""How long a dead machine is polled after the servers gave it up; its alert needs ten minutes."""

SUCCESSION_SECONDS = 600.0
"""How long a new node can inherit the name of a namesake; the servers may need five minutes to notice a death."""


class Found(NamedTuple):
    """An agent of the roster. Times are Unix time."""

    role: Role
    id: str
    """The gossip name of a server, the node ID of a client."""
    own_name: str
    """The name that it has registered."""
    address: Address | None
    datacenter: str
    pool: str = ""
    is_alive: bool = True
    is_selected: bool = True
    """False for a client that the filter leaves to another exporter; it keeps its name from others."""
    until: float = inf
    """When a server that died and was removed from gossip leaves the roster."""
    is_missing: bool = False
    """Whether the newest inventory lacks it."""
    name: str = ""
    """Its name on the roster, which no other agent has."""
    since: float = -inf
    """When it was found; long ago if it was on the first roster."""

    @property
    def key(self) -> tuple[Role, str]:
        return self.role, self.id

    def is_twin(self, now: float) -> bool:
        """Return whether it has lived beside a namesake for so long that it is no successor."""
        return self.name != self.own_name and now - self.since > SUCCESSION_SECONDS


Roster = Mapping[tuple[Role, str], Found]


def next_roster(before: Roster, inventory: Inventory, origin: Origin, silent: Container[Address], now: float) -> Roster:
    """Return the roster after an inventory, servers first; ``silent`` are the servers that respond to no poll."""
    clients = inventory.clients
    listed = (*_servers(before, inventory, origin, silent, now), *_clients(before, clients, origin, now))
    found = {each.key: each for each in listed}
    reported = {server.name for server in inventory.servers} | {node.id for node in clients.nodes}
    for key, old in before.items():
        if not inventory.is_current:
            found.setdefault(key, old)
        elif old.id not in reported and not old.is_missing:  # One answer may be that of a server that lags.
            found[key] = old._replace(is_missing=True, is_alive=False)
    ordered = sorted(found.values(), key=lambda each: (each.role is Role.CLIENT, not each.is_alive))
    named = _with_names([*_one_per_address(ordered)], before, now)
    return {each.key: each for each in sorted(named, key=lambda each: (each.role is Role.CLIENT, each.name))}


def _servers(
    before: Roster, inventory: Inventory, origin: Origin, silent: Container[Address], now: float
) -> Iterator[Found]:
    for member in inventory.servers:
        name, address = member.name.removesuffix(f".{origin.region}"), origin.server_address(member)
        old = before.get((Role.SERVER, member.name))
        if member.status != "left":
            is_alive = member.status != "failed" and address not in silent
            yield Found(Role.SERVER, member.name, name, address, member.datacenter, is_alive=is_alive)
        # Autopilot can mark a dead server as "left", too. One that leaves by itself responds until then.
        elif old and not old.is_alive and now < old.until and not _is_replaced(old, before, inventory, now):
            yield old._replace(until=min(old.until, now + LOST_SECONDS))


def _is_replaced(server: Found, before: Roster, inventory: Inventory, now: float) -> bool:
    """Return whether a newer server has recently joined, and the region has as many as it expects."""
    alive = [member for member in inventory.servers if member.status == "alive"]
    joined = (old.since if (old := before.get((Role.SERVER, member.name))) else now for member in alive)
    is_complete = all(int(member.expect) <= len(alive) for member in alive if member.expect.isdecimal())
    return is_complete and max(joined, default=-inf) > max(server.since, now - LOST_SECONDS)


def _clients(before: Roster, clients: Clients, origin: Origin, now: float) -> Iterator[Found]:
    """Yield the clients, the oldest first, without those that were drained, replaced, or lost long ago."""
    twins = {old.id for old in before.values() if old.is_twin(now)}
    nodes = sorted(clients.nodes, key=lambda node: (node.create_index, node.id))
    # Of the nodes with one name, a living one is the successor of the others; else the newest.
    candidates = sorted((node for node in nodes if node.id not in twins), key=lambda node: node.status != DOWN)
    successors = {node.name: node for node in candidates}

    def is_awaited(node: Node) -> bool:
        details = clients.details.get(node)
        is_recent = details is not None and now - details.status_updated < LOST_SECONDS
        return node.is_lost and is_recent and (node.id in twins or successors[node.name] is node)

    for node in nodes:
        old, is_selected = before.get((Role.CLIENT, node.id)), node.id in clients.selected
        if old and is_selected and node.id in clients.unusual and node not in clients.details and node.status != DOWN:
            yield old  # Its address is not read yet.
        elif node.status != DOWN or is_awaited(node):
            address, is_alive = clients.address(node, origin), node.status not in (DOWN, "disconnected")
            yield Found(Role.CLIENT, node.id, node.name, address, node.datacenter, node.pool, is_alive, is_selected)


def _one_per_address(found: Iterable[Found]) -> Iterator[Found]:
    """Yield each machine once: a server may also be a client, and a new agent may have the address of an old one."""
    holders: dict[Address, Found] = {}
    for each in found:
        holder = holders.setdefault(each.address, each) if each.address else each
        if holder is each or (each.role is Role.SERVER and each.is_alive):
            yield each
        elif each.is_alive and each.own_name != holder.own_name:
            # Otherwise the answers of the holder would pass for those of this client.
            yield each._replace(address=None) if holder.is_alive else each


def _with_names(found: list[Found], before: Roster, now: float) -> Iterator[Found]:
    """Yield the agents with their names. A server always has its own; a client keeps the one that it has."""
    kept = {key: old.name for key, old in before.items() if old.name == old.own_name or old.is_twin(now)}
    taken = {""}
    for each in sorted(found, key=lambda each: (each.role is Role.CLIENT, each.key not in kept)):
        old, own = before.get(each.key), each.own_name
        former = kept.get(each.key, "") if old and old.own_name == own else ""
        names = (former, *possible_names(own, each.id))
        # Only an agent that imitates the names of others has none.
        if name := next((name for name in names if name not in taken), None):
            taken.add(name)
            yield each._replace(name=name, since=old.since if old else now if before else -inf)
