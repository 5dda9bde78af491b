"""The search for the clients of a region, and for the addresses of their HTTP APIs.

The list of nodes has the host of each node, but not its port. Most nodes have the port and the scheme of the seed. A
filter finds the other nodes, and each of them is then requested on its own.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial

from nomad_exporter.discovery.inventory import CacheKey, Clients, Inventory
from nomad_exporter.discovery.round import Ask, DiscoveryError
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nodes.read.source import PATH, read_leaders_index, read_matching_nodes, read_nodes_index
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources.node import NodeDetails, concerns_only_one_node, read_node_details
from nomad_exporter.nomad.versions import major_and_minor
from nomad_exporter.regions.headers import is_replaying

FILTER_VERSION = (1, 3)
"""The first version of Nomad that filters nodes. Older versions ignore a filter without an error."""

MAX_LOST_NODES = 1000
"""How many lost nodes are requested to learn when they went down. A lost node is down, and was not drained.

If there are more, the nodes that were lost first are left out, and are not polled.
"""

_FILTER_REMEDY = "Correct or remove --nomad.discover-filter. To see what is wrong: nomad node status -filter {}"
_TOO_MANY_REMEDY = (
    "The region has more nodes than discovery reads. Set --nomad.discover-servers-only (servers_only in the file). "
    "Jobs then stay monitored if you have a jobs token or --poll.jobs."
)
_NOMAD_TOO_OLD = Failure(
    FailureReason.STATUS,
    "a filter requires Nomad 1.3 or later on all servers",
    remedy="Upgrade the servers, or remove --nomad.discover-filter.",
)
_SERVER_BEHIND = Failure(
    FailureReason.STATUS, "the server is behind another one", remedy="Check its disk (df -h) and its log."
)


def read_clients(
    ask: Ask, seed: SeedInfo, gossip: Iterable[Member], cached: Clients, stored: Nodes | None
) -> Inventory:
    """Ask one agent for the clients, and return an inventory without servers.

    ``cached`` are the clients that were read before. They are reused if the list of nodes has not changed, and kept if
    the list cannot be read. ``stored`` is a recent list of nodes from the store of regions. If there is such a list,
    the agent is not asked for it.

    Raises DiscoveryError if the agent does not even say whether there is a leader.
    """
    head = _read_head(ask)
    if seed.seed.servers_only:
        return Inventory(has_leader=head.has_leader)
    try:
        clients = _refresh_clients(ask, seed, gossip, head, cached, stored)
    except DiscoveryError as error:
        failure = error.failure
        if failure.reason is FailureReason.TOO_LARGE:
            failure = replace(failure, remedy=_TOO_MANY_REMEDY)
        return Inventory(clients=cached, has_leader=head.has_leader, failure=failure)
    details, details_failure = _read_details(ask, clients)
    return Inventory(clients=replace(clients, details=details), has_leader=head.has_leader, failure=details_failure)


def _read_head(ask: Ask) -> Nodes:
    """Return the index of the list and whether there is a leader, without the nodes. Raises DiscoveryError."""
    try:
        return ask(read_nodes_index)
    except DiscoveryError as error:
        # The agent has just answered another path, so the user must know which path fails.
        raise DiscoveryError(replace(error.failure, detail=f"{PATH}: {error.failure.detail}")) from None


def _refresh_clients(
    ask: Ask, seed: SeedInfo, gossip: Iterable[Member], head: Nodes, cached: Clients, stored: Nodes | None
) -> Clients:
    """Return the ``cached`` clients if nothing newer can be read, or else read the clients. Raises DiscoveryError.

    ``head`` is the agent's answer without nodes, which has the index of the list and says whether there is a leader.
    """
    index = stored.index if stored else head.index
    if head.has_leader and _is_older(head.index, index):
        # This server would apply the filters to an older list than the stored list, and could miss nodes.
        raise DiscoveryError(_SERVER_BEHIND)
    if not head.has_leader and cached.cache_key and _is_older(index, cached.cache_key.raft_index):
        # Without a leader, a server that has restarted knows only the nodes of its last snapshot.
        return cached
    _require_no_replay(ask, index, cached)
    cache_key = None if index is None else CacheKey(index, seed.rules)
    if cache_key and cache_key == cached.cache_key:
        return cached
    has_same_nodes = stored is not None and stored.listed is cached.nodes
    has_same_rules = cached.cache_key is not None and cached.cache_key.rules == seed.rules
    if has_same_nodes and has_same_rules:
        # In a busy cluster, the index moves although no node changes. The servers need not apply the filters again.
        return replace(cached, cache_key=cache_key)
    clients = _read_nodes(ask, seed, gossip, cached, stored)
    return replace(clients, details=cached.details, cache_key=cache_key)


def _require_no_replay(ask: Ask, index: int | None, cached: Clients) -> None:
    """Raise DiscoveryError if a list with this index is a past state, which would drop the clients that were down."""
    known_index = cached.cache_key.raft_index if cached.cache_key else None
    if is_replaying(index, known_index, partial(ask, read_leaders_index)):
        raise DiscoveryError(_SERVER_BEHIND)


def _is_older(index: int | None, other_index: int | None) -> bool:
    """Return whether a Raft index is lower than another. An index that was not reported counts as 0."""
    return (index or 0) < (other_index or 0)


def _read_nodes(ask: Ask, seed: SeedInfo, gossip: Iterable[Member], cached: Clients, stored: Nodes | None) -> Clients:
    """Return the nodes, and which of them are selected or may have another port. Raises DiscoveryError."""
    user_filter = seed.seed.filter
    can_filter = all(major_and_minor(server.build) >= FILTER_VERSION for server in gossip if server.status == "alive")
    if user_filter and not can_filter:
        raise DiscoveryError(_NOMAD_TOO_OLD)
    only_name = seed.seed.only_node_name if can_filter else ""

    # The user's filter comes first. With a wrong filter, the whole list would otherwise be read in vain in every round.
    selected = None
    if user_filter:
        selected = _matching_ids(ask, _limit_to_name(user_filter, only_name))

    answer = stored or ask(partial(read_matching_nodes, _limit_to_name(expression="", name=only_name)))
    # A client or a load balancer may have passed this request to another server than the first one.
    _require_no_replay(ask, answer.index, cached)
    all_ids = frozenset(node.id for node in answer.listed)
    if selected is None:
        selected = all_ids

    needs_address_lookup = all_ids
    if can_filter:
        needs_address_lookup = _matching_ids(ask, _limit_to_name(_other_port_filter(seed), only_name))
    return Clients(answer.listed, selected, needs_address_lookup, filter=user_filter)


def _other_port_filter(seed: SeedInfo) -> str:
    """Return the filter for the nodes that have another port or scheme than the seed."""
    # The list of nodes has no ports, but a filter sees the whole node.
    tls_enabled = "true" if seed.advertised.scheme == "https" else "false"
    return f'not (HTTPAddr matches ":{seed.advertised.port}$") or TLSEnabled != {tls_enabled}'


def _limit_to_name(expression: str, name: str) -> str:
    """Return a filter for the nodes that match ``expression`` and have this ``name``. Either may be empty."""
    if not name:
        return expression
    name_filter = f'Name == "{name}"'
    if not expression:
        return name_filter
    return f"{name_filter} and ({expression})"


def _matching_ids(ask: Ask, expression: str) -> frozenset[str]:
    """Return the IDs of the nodes that match a filter. Raises DiscoveryError."""
    try:
        answer = ask(partial(read_matching_nodes, expression))
    except DiscoveryError as error:
        if error.failure.status != 400:
            raise
        remedy = _FILTER_REMEDY.format(shlex.quote(expression))
        failure = replace(error.failure, detail=f"HTTP 400 for the filter {expression}", remedy=remedy)
        raise DiscoveryError(failure) from None
    return frozenset(node.id for node in answer.listed)


def _read_details(ask: Ask, clients: Clients) -> tuple[Mapping[Node, NodeDetails], Failure | None]:
    """Request each node whose details are needed and not cached. Return the details, and the failure if there is any.

    After a failure, return the details that are known so far. The next round goes on from there.
    """
    wanted = _nodes_that_need_details(clients)
    details = {node: clients.details[node] for node in wanted if node in clients.details}
    for node in wanted:
        if node in details:
            continue
        try:
            details[node] = ask(partial(read_node_details, node.id))
        except DiscoveryError as error:
            if not concerns_only_one_node(error.failure):
                return details, error.failure
            details[node] = NodeDetails()
    return details, None


def _nodes_that_need_details(clients: Clients) -> list[Node]:
    """Return the selected nodes whose address must be looked up, and then the nodes that were lost most recently."""
    selected = [node for node in clients.nodes if node.id in clients.selected]
    without_address = [node for node in selected if node.id in clients.needs_address_lookup and node.status != DOWN]
    lost = [node for node in selected if node.is_down_without_drain]
    lost.sort(key=lambda node: node.modify_index, reverse=True)
    return without_address + lost[:MAX_LOST_NODES]
