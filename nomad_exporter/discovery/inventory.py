"""The inventory of a region: what one agent reports of its servers and clients."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field, replace

from nomad_exporter.discovery.origin import Origin
from nomad_exporter.discovery.round import Ask, Unanswered
from nomad_exporter.nomad.agent import Address, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.nomad.sources.node import NodeDetails, node_details
from nomad_exporter.nomad.sources.nodes import DOWN, NODES_INDEX, Node, Nodes, matching_nodes

FILTER_VERSION = (1, 3)
"""The first Nomad that filters nodes; older ones ignore a filter without an error."""

MAX_DOWN = 1000
"""How many of the nodes that went down last are requested for the time of that; the others are not polled."""


_FILTER_REMEDY = "Correct or remove --nomad.discover-filter; nomad node status -filter EXPRESSION shows what is wrong."
_TOO_OLD = Failure(FailureReason.STATUS, "a filter requires Nomad 1.3 or later on all servers", remedy=_FILTER_REMEDY)
_BEHIND = Failure(
    FailureReason.STATUS, "the server is behind another one", remedy="Check its disk (df -h) and its log."
)


@dataclass(frozen=True, slots=True)
class Clients:
    """The nodes of a region, and what their list does not tell."""

    nodes: tuple[Node, ...] = ()
    selected: frozenset[str] = frozenset()
    """The IDs of the nodes that the filter selects."""
    unusual: frozenset[str] = frozenset()
    """The IDs of the nodes that may have another port or scheme than the origin."""
    details: Mapping[Node, NodeDetails] = field(default_factory=dict)
    version: tuple[int, Hashable] | None = None
    """The index of the list, and how it was requested. While it is the same, so is all of the above."""

    def address(self, node: Node, origin: Origin) -> Address | None:
        """Return the address of a node's HTTP API; None if it has no usable one, or if that is not known yet."""
        if node.id in self.unusual:
            return self.details[node].address if node in self.details else None
        usual = Address(origin.advertised.scheme, node.address, origin.advertised.port)
        return advertised_address(usual.scheme, usual.host_port)


@dataclass(frozen=True, slots=True)
class Inventory:
    """The servers and the clients of a region."""

    servers: tuple[Member, ...] = ()
    clients: Clients = field(default_factory=Clients)
    has_leader: bool = False
    failure: Failure | None = None
    """Why a part is missing, or is that of an earlier inventory."""

    @property
    def is_current(self) -> bool:
        """Whether the inventory proves that an agent is gone. Without a leader, no state of a node changes."""
        return self.has_leader and not self.failure


def read_inventory(ask: Ask, origin: Origin, before: Clients, known: Nodes | None) -> Inventory:
    """Ask one agent for the inventory. Raises Unanswered unless it lists at least the servers.

    The list of nodes is not read if it is the same as ``before``, or if it is ``known`` from a poll.
    """
    servers = tuple(member for member in ask(MEMBERS).members if member.region == origin.region)
    if not servers:
        raise Unanswered(Failure(FailureReason.DECODE, "gossip has no server of the region"))
    head: Nodes = ask(NODES_INDEX)
    try:
        clients = Clients() if origin.seed.servers_only else _read_clients(ask, origin, servers, head, before, known)
    except Unanswered as error:
        return Inventory(servers, before, head.has_leader, error.failure)
    details, failure = _read_details(ask, clients)
    return Inventory(servers, replace(clients, details=details), head.has_leader, failure)


def _read_clients(
    ask: Ask, origin: Origin, servers: Iterable[Member], head: Nodes, before: Clients, known: Nodes | None
) -> Clients:
    index = known.index if known else head.index
    if head.has_leader and (index or 0) > (head.index or 0):
        raise Unanswered(_BEHIND)
    version = None if index is None else (index, origin.rules)
    # Without a leader, a server that has restarted knows only the nodes of its last snapshot.
    is_older = before.version and not head.has_leader and (index or 0) < before.version[0]
    if is_older or (version and version == before.version):
        return before
    can_filter = all(_version(server) >= FILTER_VERSION for server in servers if server.status == "alive")
    if origin.seed.filter and not can_filter:
        raise Unanswered(_TOO_OLD)
    # Before the whole list, which a wrong filter would have read in vain at every interval.
    selected = _matching(ask, origin.seed.filter) if origin.seed.filter else None
    nodes: tuple[Node, ...] = (known or ask(matching_nodes(""))).listed
    everyone = frozenset(node.id for node in nodes)
    # The list has no ports, but a filter sees the whole node.
    port, has_tls = origin.advertised.port, origin.advertised.scheme == "https"
    is_unusual = f'not (HTTPAddr matches ":{port}$") or TLSEnabled != {str(has_tls).lower()}'
    unusual = _matching(ask, is_unusual) if can_filter else everyone
    return Clients(nodes, everyone if selected is None else selected, unusual, before.details, version)


def _version(server: Member) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"[0-9]+", server.build)[:2]))


def _matching(ask: Ask, expression: str) -> frozenset[str]:
    try:
        return frozenset(node.id for node in ask(matching_nodes(expression)).listed)
    except Unanswered as error:
        if error.failure.status != 400:
            raise
        failure = replace(error.failure, detail=f"HTTP 400 for the filter {expression}", remedy=_FILTER_REMEDY)
        raise Unanswered(failure) from None


def _read_details(ask: Ask, clients: Clients) -> tuple[Mapping[Node, NodeDetails], Failure | None]:
    """Request the unusual and the lost nodes, once for each change; after a failure, the next call goes on."""
    selected = [node for node in clients.nodes if node.id in clients.selected]
    lost = sorted((node for node in selected if node.is_lost), key=lambda node: -node.modify_index)
    wanted = [node for node in selected if node.id in clients.unusual and node.status != DOWN] + lost[:MAX_DOWN]
    details = {node: clients.details[node] for node in wanted if node in clients.details}
    for node in wanted:
        try:
            details[node] = details.get(node) or ask(node_details(node.id))
        except Unanswered as error:
            if error.failure.reason not in _OF_ONE_NODE and error.failure.status != 404:
                return details, error.failure
            details[node] = NodeDetails()
    return details, None


_OF_ONE_NODE = (FailureReason.DECODE, FailureReason.TOO_LARGE)
"""The failures that a node can cause by what it registers; it must not keep the others from being found."""
