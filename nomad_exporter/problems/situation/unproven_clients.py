"""The clients that may have died although the servers list them as ready, because their leader is new or patient."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.jobs.read.options import SilentNode, SilentNodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.situation.detection import find_detection
from nomad_exporter.regions.store import RegionStore


def find_unproven_nodes(region: RegionKey, agents: Store[Any], regions: RegionStore[Any]) -> SilentNodes:
    """Return the nodes whose agents do not respond, and whose heartbeats nothing has proven since.

    Return none if the leader would promptly notice a dead client itself.
    """
    listing = regions.get(region, NODES)
    detection = find_detection(agents.servers_of(region), listing.answer.restored_at if listing else None)
    if detection.is_prompt:
        return {}
    snapshots = _agents_in(region, agents)
    unproven = [each for each in snapshots if _is_silent(each) and not detection.has_proven_heartbeats(each)]
    names = {snapshot.node_id: snapshot.agent.name for snapshot in unproven if snapshot.node_id}
    if listing is None:
        return {node_id: SilentNode(name) for node_id, name in names.items()}

    unidentified = list(filter(_is_unidentified, unproven))
    if unidentified:
        identified = {snapshot.node_id for snapshot in snapshots}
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


def _agents_in(region: RegionKey, agents: Store[Any]) -> list[Snapshot]:
    """Return the agents of a region, and those of its cluster whose region is not known."""
    in_cluster = [entry.snapshot for entry in agents.entries() if entry.snapshot.agent.cluster == region.cluster]
    return [snapshot for snapshot in in_cluster if snapshot.known_region in ("", region.name)]


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether an agent has never answered, so that it may be the client of any node."""
    return not snapshot.roles and not snapshot.node_id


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
