"""The inventory of a region: its servers, and its clients as one agent reports them."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field, replace

from nomad_exporter.discovery.round import Ask, Unanswered
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.servers import Servers
from nomad_exporter.nomad.agent import Address, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources.node import NodeDetails, node_details
from nomad_exporter.regions.nodes.model import DOWN, Node, Nodes
from nomad_exporter.regions.nodes.source import NODES_INDEX, matching_nodes

FILTER_VERSION = (1, 3)
"""The first version of Nomad that filters nodes. Older versions ignore a filter without an error."""

MAX_DOWN = 1000
"""How many lost nodes are requested for the time of their loss, the newest first. The others are not polled."""

_FILTER_REMEDY = "Correct or remove --nomad.discover-filter; nomad node status -filter EXPRESSION shows what is wrong."
_TOO_MANY_REMEDY = (
    "The region has more nodes than discovery reads. Set --nomad.discover-servers-only (servers_only in the file), and "
    "list the clients that you need under agents in --config.file."
)
_TOO_OLD = Failure(FailureReason.STATUS, "a filter requires Nomad 1.3 or later on all servers", remedy=_FILTER_REMEDY)
_BEHIND = Failure(
    FailureReason.STATUS, "the server is behind another one", remedy="Check its disk (df -h) and its log."
)

_FAILURES_OF_ONE_NODE = (FailureReason.DECODE, FailureReason.TOO_LARGE)
"""The failures that a node can cause by what it registers. They must not keep other nodes from being found."""


@dataclass(frozen=True, slots=True)
class Clients:
    """The nodes of a region, with the facts that the list of nodes lacks."""

    nodes: tuple[Node, ...] = ()
    selected: frozenset[str] = frozenset()
    """The IDs of the nodes that the filter selects."""
    needs_address_lookup: frozenset[str] = frozenset()
    """The IDs of the nodes that may have another port or scheme than the seed."""
    details: Mapping[Node, NodeDetails] = field(default_factory=dict)
    cache_key: tuple[int, Hashable] | None = None
    """The index of the list, and the rules by which it was read. The list is read again only when this changes."""

    def address(self, node: Node, seed: SeedInfo) -> Address | None:
        """Return the address of a node's HTTP API; None if it has no usable address, or if that is not known yet."""
        if node.id in self.needs_address_lookup:
            return self.details[node].address if node in self.details else None
        usual = Address(seed.advertised.scheme, node.address, seed.advertised.port)
        return advertised_address(usual.scheme, usual.host_port)


@dataclass(frozen=True, slots=True)
class Inventory:
    """The servers and the clients of a region."""

    servers: Servers = field(default_factory=Servers)
    clients: Clients = field(default_factory=Clients)
    has_leader: bool = False
    failure: Failure | None = None
    """Why a part of the inventory is missing or out of date."""

    @property
    def is_current(self) -> bool:
        """Whether the inventory can show that an agent is gone. Without a leader, no state of a node changes."""
        return self.has_leader and not self.failure


def read_clients(
    ask: Ask, seed: SeedInfo, gossip: Iterable[Member], before: Clients, polled: Nodes | None
) -> Inventory:
    """Ask one agent for the clients, and return an inventory without servers.

    The list of nodes is not read if it has not changed since ``before``, or if it was ``polled`` recently. Raises
    Unanswered unless the agent tells at least whether there is a leader.
    """
    head: Nodes = ask(NODES_INDEX)
    if seed.seed.servers_only:
        return Inventory(has_leader=head.has_leader)
    try:
        clients = _read_nodes(ask, seed, gossip, head, before, polled)
    except Unanswered as error:
        failure = error.failure
        if failure.reason is FailureReason.TOO_LARGE:
            failure = replace(failure, remedy=_TOO_MANY_REMEDY)
        return Inventory(clients=before, has_leader=head.has_leader, failure=failure)
    details, details_failure = _read_details(ask, clients)
    return Inventory(clients=replace(clients, details=details), has_leader=head.has_leader, failure=details_failure)


def _read_nodes(
    ask: Ask, seed: SeedInfo, gossip: Iterable[Member], head: Nodes, before: Clients, polled: Nodes | None
) -> Clients:
    index = polled.index if polled else head.index
    if head.has_leader and (index or 0) > (head.index or 0):
        raise Unanswered(_BEHIND)
    cache_key = None if index is None else (index, seed.rules)
    # Without a leader, a server that has restarted knows only the nodes of its last snapshot.
    is_older = before.cache_key and not head.has_leader and (index or 0) < before.cache_key[0]
    if is_older or (cache_key and cache_key == before.cache_key):
        return before
    # In a busy cluster, the index moves although no node changes. The servers then need not apply the filters again.
    if polled and polled.listed is before.nodes and before.cache_key and before.cache_key[1] == seed.rules:
        return replace(before, cache_key=cache_key)
    can_filter = all(_version(server) >= FILTER_VERSION for server in gossip if server.status == "alive")
    if seed.seed.filter and not can_filter:
        raise Unanswered(_TOO_OLD)
    only_name = seed.seed.only_node_name if can_filter else ""
    # The filter comes first. With a wrong filter, the whole list would otherwise be read in vain in every round.
    selected = _matching(ask, _with_name(seed.seed.filter, only_name)) if seed.seed.filter else None
    nodes: tuple[Node, ...] = (polled or ask(matching_nodes(_with_name("", only_name)))).listed
    everyone = frozenset(node.id for node in nodes)
    needs_lookup = _matching(ask, _with_name(_has_other_port(seed), only_name)) if can_filter else everyone
    return Clients(nodes, everyone if selected is None else selected, needs_lookup, before.details, cache_key)


def _has_other_port(seed: SeedInfo) -> str:
    """Return the filter for the nodes that have another port or scheme than the seed."""
    # The list of nodes has no ports, but a filter sees the whole node.
    has_tls = str(seed.advertised.scheme == "https").lower()
    return f'not (HTTPAddr matches ":{seed.advertised.port}$") or TLSEnabled != {has_tls}'


def _with_name(expression: str, name: str) -> str:
    """Return a filter that is limited to the nodes with this name; an empty name sets no limit."""
    if not name:
        return expression
    has_name = f'Name == "{name}"'
    return f"{has_name} and ({expression})" if expression else has_name


def _version(server: Member) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"[0-9]+", server.build)[:2]))


def _matching(ask: Ask, expression: str) -> frozenset[str]:
    """Return the IDs of the nodes that match a filter. Raises Unanswered."""
    try:
        return frozenset(node.id for node in ask(matching_nodes(expression)).listed)
    except Unanswered as error:
        if error.failure.status != 400:
            raise
        failure = replace(error.failure, detail=f"HTTP 400 for the filter {expression}", remedy=_FILTER_REMEDY)
        raise Unanswered(failure) from None


def _read_details(ask: Ask, clients: Clients) -> tuple[Mapping[Node, NodeDetails], Failure | None]:
    """Request each node that is lost or needs an address lookup, unless it has not changed since it was requested.

    After a failure, return the details that are known so far. The next round goes on from there.
    """
    selected = [node for node in clients.nodes if node.id in clients.selected]
    without_address = [node for node in selected if node.id in clients.needs_address_lookup and node.status != DOWN]
    lost = sorted((node for node in selected if node.is_lost), key=lambda node: -node.modify_index)
    wanted = without_address + lost[:MAX_DOWN]
    details = {node: clients.details[node] for node in wanted if node in clients.details}
    for node in wanted:
        try:
            details[node] = details.get(node) or ask(node_details(node.id))
        except Unanswered as error:
            if error.failure.reason not in _FAILURES_OF_ONE_NODE and error.failure.status != 404:
                return details, error.failure
            details[node] = NodeDetails()
    return details, None
