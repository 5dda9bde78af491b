"""The clients that may have died although the servers list them as ready, because their leader is new.

An exporter cannot ask how long a leader has led. So after the exporter's start, every leader counts as new. So does
a leader that has just restored a snapshot, because it waits for the heartbeats of all nodes anew.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from nomad_exporter.agents.failover import FAILOVER_SECONDS
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.cluster.jobs.read.options import SilentNode, SilentNodes
from nomad_exporter.cluster.nodes.read.model import Nodes
from nomad_exporter.cluster.nodes.read.node import Node
from nomad_exporter.cluster.nodes.subject import NODES
from nomad_exporter.cluster.regions.listing import Listing
from nomad_exporter.cluster.regions.store import RegionStore
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.problems.situation.silent_clients import deaths_noticed_until, has_proven_heartbeats, node_id_of


def find_unproven_nodes(region: RegionKey, agents: Store[Any], regions: RegionStore[Any]) -> SilentNodes:
    """Return the nodes whose agents do not respond, and whose heartbeats nothing has proven since.

    Return none if the leader has led for long enough to notice a dead client itself.
    """
    servers = agents.servers_of(region)
    listing = regions.get(region, NODES)
    is_restored = listing is not None and _is_just_restored(listing)
    if _is_failover_complete(servers) and not is_restored:
        return {}
    # A restore can bring back a node that the leader had found dead, so it voids every proof.
    noticed_until = None if is_restored else deaths_noticed_until(servers)
    snapshots = _agents_in(region, agents)
    unproven = [each for each in snapshots if _is_silent(each) and not has_proven_heartbeats(each, noticed_until)]
    names = {node_id_of(snapshot): snapshot.agent.name for snapshot in unproven if node_id_of(snapshot)}
    if listing is None:
        return {node_id: SilentNode(name) for node_id, name in names.items()}

    unidentified = list(filter(_is_unidentified, unproven))
    if unidentified:
        identified = {node_id_of(snapshot) for snapshot in snapshots}
        candidates = [node for node in listing.answer.current if node.id not in identified]
        names |= _guess_nodes(unidentified, candidates)
    listed = listing.answer.by_id
    return {node_id: SilentNode(name, _is_given_up(listed.get(node_id))) for node_id, name in names.items()}


def can_find_unproven_nodes(
    region: RegionKey, agents: Store[Any], regions: RegionStore[Any], *, has_large_fleet: bool
) -> bool:
    """Return whether enough is known to tell which nodes are silent.

    Each agent must have been polled once. If an agent has never answered, only the list of nodes can identify it, so
    the request for that list must have ended, too.

    The first polls of a large fleet take minutes, so its discovered clients are not waited for.
    """
    snapshots = _agents_in(region, agents)
    if has_large_fleet:
        snapshots = [snapshot for snapshot in snapshots if not snapshot.agent.is_discovered_client]
    if any(snapshot[HEALTH].last is None for snapshot in snapshots):
        return False
    if not any(_is_silent(snapshot) and _is_unidentified(snapshot) for snapshot in snapshots):
        return True
    return regions.get(region, NODES) is not None or any(server[NODES].failure for server in agents.servers_of(region))


def _is_failover_complete(servers: Sequence[Snapshot]) -> bool:
    """Return whether the newest answer of a server shows that the present leader has led for long enough."""
    answering = [server for server in servers if server[SELF].failure is None]
    newest_term = max((server.failover.term or 0 for server in answering), default=0)
    in_newest_term = [server for server in answering if (server.failover.term or 0) == newest_term]
    return any(server.failover.complete_at == server[SELF].answered for server in in_newest_term)


def _is_just_restored(listing: Listing[Nodes, Any]) -> bool:
    restored_at = listing.answer.restored_at
    return restored_at is not None and listing.requested.since(restored_at) < FAILOVER_SECONDS


def _agents_in(region: RegionKey, agents: Store[Any]) -> list[Snapshot]:
    """Return the agents of a region, and those of its cluster whose region is not known."""
    in_cluster = [entry.snapshot for entry in agents.entries() if entry.snapshot.agent.cluster == region.cluster]
    return [snapshot for snapshot in in_cluster if snapshot.known_region in ("", region.name)]


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether an agent has never answered, so that it may be the client of any node."""
    return not snapshot.roles and not node_id_of(snapshot)


def _is_silent(snapshot: Snapshot) -> bool:
    """Return whether an agent is polled in vain. If it has answered before, a single failed poll does not count."""
    if snapshot.other_agent:
        return not snapshot.agent.is_at_seed
    health = snapshot[HEALTH]
    if health.last is None or health.failure is None or health.failure.proves_life:
        return False
    return health.answered is None or health.last.began != health.failing_since


def _is_given_up(node: Node | None) -> bool:
    return node is None or node.is_silent


def _guess_nodes(agents: Sequence[Snapshot], candidates: Sequence[Node]) -> dict[str, str]:
    """Return the names by ID of the nodes that have the name or the host of one of these unidentified agents."""
    names = {snapshot.agent.name for snapshot in agents}
    hosts = {snapshot.agent.address.host for snapshot in agents}
    return {node.id: node.name for node in candidates if node.name in names or node.address in hosts}
