"""The inventory of a region, as values: its servers and its clients as Nomad reports them.

``server_search.py`` finds the servers, ``client_search.py`` the clients, and ``seed_addresses.py`` the agents that
answer only as a seed.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.agents.gossip import expected_servers
from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.client_token import ClientToken
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Address, Registration, advertised_address
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Member, Role, ServerKey
from nomad_exporter.nomad.sources.node import NodeDetails


class Server(NamedTuple):
    """A server of a region."""

    member: Member
    address: Address | None
    """The address of the server's HTTP API, which may be a guess; None if no address is usable."""


@dataclass(frozen=True, slots=True)
class Servers:
    """The servers of a region."""

    by_name: Mapping[str, Server] = field(default_factory=dict)
    """The servers whose names are known, by their names in gossip."""
    voters: frozenset[ServerKey] = frozenset()
    """The voters of the Raft configuration, including the voters that gossip lacks."""
    replaced: frozenset[str] = frozenset()
    """The names of the failed or left servers that the region has done without. ``server_search.py`` finds them."""
    candidates: frozenset[str] = frozenset()
    """The names of the failed or left servers of which some are missing and the others replaced, nobody knows which."""
    found_at: Mapping[str, float] = field(default_factory=dict)
    """When discovery first found each server, by its Raft ID. A server that joins later has no entry at first.

    A server that leaves keeps its entry for as long as gossip lists it.
    """
    absent_voters: Mapping[str, Server] = field(default_factory=dict)
    """The voters that gossip has listed before, and now lacks. They are missing as soon as they lose their votes."""

    @property
    def members(self) -> list[Member]:
        """The servers as members of gossip."""
        return [server.member for server in self.by_name.values()]

    @property
    def alive_members(self) -> list[Member]:
        return [member for member in self.members if member.status == "alive"]

    @property
    def expected(self) -> int:
        """The highest ``bootstrap_expect`` of the alive servers."""
        return expected_servers(self.members)

    @property
    def is_short(self) -> bool:
        """Whether fewer servers are alive than ``expected``."""
        return len(self.alive_members) < self.expected

    @property
    def unnamed_count(self) -> int:
        """How many servers the region lacks beside those that are known to be missing."""
        named = [member for member in self.members if not self.is_removed(member)]
        return max(0, self.expected - len(named))

    def has_voter(self, registration: Registration) -> bool:
        """Return whether the Raft configuration has this server as a voter."""
        return not self.voters.isdisjoint(registration.server_keys)

    def has_lost_vote(self, member: Member) -> bool:
        """Return whether a member is dead and has no vote. Nomad 1 lists it as "left", and Nomad 2 as "failed"."""
        if self.has_voter(server_registration(member)):
            return False
        return member.status == "left" or (member.status == "failed" and bool(self.voters))

    def is_removed(self, member: Member) -> bool:
        """Return whether a member has failed or left, and is not known to be missing."""
        return member.name in self.replaced or member.name in self.candidates


class CacheKey(NamedTuple):
    """What a list of nodes depends on. The list is read again only when this changes."""

    raft_index: int
    """The index that the servers report for the list."""
    rules: Hashable
    """The ``SeedInfo.rules`` by which the list was read."""


@dataclass(frozen=True, slots=True)
class Clients:
    """The nodes of a region, with the facts that the list of nodes lacks."""

    nodes: tuple[Node, ...] = ()
    selected: frozenset[str] = frozenset()
    """The IDs of the nodes that the filter selects."""
    needs_address_lookup: frozenset[str] = frozenset()
    """The IDs of the nodes that may have another port or scheme than the seed."""
    details: Mapping[Node, NodeDetails] = field(default_factory=dict)
    """The answers to the requests for single nodes. A node that changes is a new key, and is requested again."""
    cache_key: CacheKey | None = None
    """None if the list has not been read, or if the servers reported no index for it."""
    filter: str | None = None
    """The filter that has selected the nodes, which is empty if all are wanted. None if no selection was made."""

    def may_have_moved(self, before: Clients) -> bool:
        """Return whether a node can have another address than ``before``, without comparing thousands of nodes."""
        return self.nodes is not before.nodes or self.details != before.details

    def address(self, node: Node, seed: SeedInfo) -> Address | None:
        """Return the address of a node's HTTP API; None if it has no usable address, or if that is not known yet."""
        if node.id in self.needs_address_lookup:
            details = self.details.get(node)
            return details.address if details else None
        # The list of nodes has only the host, which the node has chosen itself. advertised_address validates the host.
        unchecked = Address(seed.advertised.scheme, node.address, seed.advertised.port)
        return advertised_address(unchecked.scheme, unchecked.host_port)


class SeenChain(NamedTuple):
    """The certificates at an address, and when they were last seen there."""

    chain: Chain
    at: Instant


@dataclass(frozen=True, slots=True)
class Inventory:
    """The servers and the clients of a region."""

    servers: Servers = field(default_factory=Servers)
    clients: Clients = field(default_factory=Clients)
    has_leader: bool = False
    """Whether the server that reported the clients knew a leader."""
    failure: Failure | None = None
    """Why a part of the inventory is missing or out of date."""
    seed_addresses: Mapping[str, Address] = field(default_factory=dict)
    """The address of the seed, by the Raft ID or the node ID of each agent that answers only there."""
    direct_chains: Mapping[str, SeenChain] = field(default_factory=dict)
    """The certificates that these agents have last shown at their discovered addresses, by the same IDs."""
    client_token: ClientToken = field(default_factory=ClientToken)

    def client_address(self, node: Node, seed: SeedInfo) -> Address | None:
        """Return the address at which a node is polled; None if it has no usable address, or none is known yet."""
        return self.seed_addresses.get(node.id) or self.clients.address(node, seed)

    @property
    def is_current(self) -> bool:
        """Whether the inventory can show that an agent is gone. Without a leader, no node changes its status."""
        return self.has_leader and not self.failure


def server_registration(member: Member) -> Registration:
    """Return what gossip reports about a server."""
    return Registration(
        Role.SERVER,
        member.id,
        member.name,
        status=member.status,
        rpc_address=member.address,
        datacenter=member.datacenter,
        version=member.build,
    )


def client_registration(node: Node) -> Registration:
    """Return what the list of nodes reports about a client."""
    return Registration(
        Role.CLIENT,
        node.id,
        node.name,
        status=node.status,
        datacenter=node.datacenter,
        pool=node.pool,
        version=node.version,
    )
