"""Autopilot: add new servers, remove dead servers and promote stable servers; pure functions."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from nomad_sim.model.gossip import ALIVE, FAILED, LEFT, Gossip, Member
from nomad_sim.model.raft import Raft
from nomad_sim.model.raft_log import NONVOTER, VOTER, Configuration, Peer
from nomad_sim.model.timing import Timing

MAX_TRAILING_LOGS = 250
"""Maximum number of entries that a healthy server's log may be behind; Nomad's ``max_trailing_logs``."""

MIN_PEERS_TO_REMOVE_LEADER = 3
"""With fewer peers, a leader that has moved keeps its old address in the configuration."""


@dataclass(frozen=True, slots=True)
class ServerStats:
    """The Raft stats of a server in autopilot's last health check to which the server responded."""

    last_contact: float
    """Seconds since the last heartbeat of the leader; 0 for the leader."""
    last_term: int
    last_index: int


@dataclass(frozen=True, slots=True)
class Autopilot:
    """Autopilot's state on a leader; servers are keyed by ID."""

    healthy_since: Mapping[str, float] = field(default_factory=dict)
    """Since when each healthy server is healthy."""
    leader_since: float = math.inf
    stats: Mapping[str, ServerStats] = field(default_factory=dict)
    checked: float = -math.inf
    """The time of the last health check."""


@dataclass(frozen=True, slots=True)
class Change:
    """A configuration change: the new peers, the reason, and the member to force-leave, if any."""

    peers: tuple[Peer, ...]
    reason: str
    left_member: str | None = None


def member_of(gossip: Gossip, peer: Peer) -> Member | None:
    """Return the gossip member of a Raft peer, or None."""
    return next((member for member in gossip.members.values() if member.setup.raft_id == peer.id), None)


def check(
    autopilot: Autopilot, raft: Raft, gossip: Gossip, responses: Mapping[str, ServerStats], now: float
) -> Autopilot:
    """Return autopilot's state after a health check with these ``responses``.

    A server that did not respond keeps its stats until gossip marks it as failed.
    """
    alive = {peer.id for peer in raft.log.configuration.peers if _is_alive(member_of(gossip, peer))}
    kept = {name: stats for name, stats in autopilot.stats.items() if name in alive}
    return replace(autopilot, stats={**kept, **responses}, checked=now)


def is_healthy(autopilot: Autopilot, raft: Raft, gossip: Gossip, peer: Peer) -> bool:
    """Return whether a server is healthy for the leader: alive in gossip, and its log not far behind."""
    # Autopilot relies on a server's last response: a dead server is healthy until gossip marks it as failed.
    leader, server = autopilot.stats.get(raft.local_id), autopilot.stats.get(peer.id)
    if leader is None or server is None or not _is_alive(member_of(gossip, peer)):
        return False
    return server.last_term == leader.last_term and leader.last_index - server.last_index <= MAX_TRAILING_LOGS


def observe(autopilot: Autopilot, raft: Raft, gossip: Gossip, now: float) -> Autopilot:
    """Return autopilot's state with the servers that are healthy at ``now``."""
    healthy = [peer.id for peer in raft.log.configuration.peers if is_healthy(autopilot, raft, gossip, peer)]
    return replace(
        autopilot,
        healthy_since={name: autopilot.healthy_since.get(name, now) for name in healthy},
        leader_since=min(autopilot.leader_since, now),
    )


def reconcile(raft: Raft, gossip: Gossip) -> Change | None:
    """Return the change that gossip requires at once: remove a server that left or has moved, or add a server."""
    configuration = raft.log.configuration
    region = gossip.local_member.setup.region
    for peer in configuration.peers:
        member = member_of(gossip, peer)
        if member is not None and member.status == LEFT:
            return Change(configuration.without(peer.id), f"removed server that left: {member.setup.member}")
    for member in gossip.alive(region):
        if member.setup.raft_id == raft.local_id and len(configuration.peers) < MIN_PEERS_TO_REMOVE_LEADER:
            continue
        if not _has_lost_its_address(member, gossip) and (change := _add_server(configuration, member)):
            return change
    return None


def remove_at_left_address(raft: Raft, gossip: Gossip) -> Change | None:
    """Return the removal of a peer that has the address of a member that has left, even if the peer has another ID."""
    configuration = raft.log.configuration
    addresses = {member.setup.rpc_address for member in gossip.members.values() if member.status == LEFT}
    for peer in configuration.peers:
        if peer.address in addresses and configuration.without(peer.id):
            return Change(configuration.without(peer.id), f"removing server by ID: {peer.id}")
    return None


def _has_lost_its_address(member: Member, gossip: Gossip) -> bool:
    """Return whether a member is unreachable, and another member has its address."""
    # Gossip calls a dead server alive for half a minute. It must not take its address back from its successor.
    others = (other for other in gossip.members.values() if other is not member and other.status == ALIVE)
    is_unreachable = member.unreachable_since is not None
    return is_unreachable and any(other.setup.rpc_address == member.setup.rpc_address for other in others)


def _add_server(configuration: Configuration, member: Member) -> Change | None:
    """Return the next change that makes a member a peer at its present address; None if no change is needed.

    A peer with another ID at this address is removed first. If the member is a peer at another address, it is also
    removed first. So a server that has moved loses its vote.
    """
    setup = member.setup
    known = configuration.peer(setup.raft_id)
    if known and known.address == setup.rpc_address:
        return None
    if holder := next((peer for peer in configuration.peers if peer.address == setup.rpc_address), None):
        return Change(configuration.without(holder.id), f"removed server with duplicate address: {holder.address}")
    if known:
        return Change(configuration.without(known.id), f"removed server with duplicate ID: {known.id}")
    suffrage = NONVOTER if setup.version.raft_protocol >= 3 else VOTER
    new = Peer(setup.raft_id, setup.rpc_address, suffrage)
    return Change(configuration.with_peer(new), f"added new server: {setup.member}")


def run(autopilot: Autopilot, raft: Raft, gossip: Gossip, now: float, timing: Timing) -> Change | None:
    """Return the change of one autopilot run: remove a dead server unless too many are dead, or promote a non-voter."""
    return _remove_dead_server(raft, gossip) or _promote_server(autopilot, raft, gossip, now, timing)


def _remove_dead_server(raft: Raft, gossip: Gossip) -> Change | None:
    configuration = raft.log.configuration
    dead = [peer for peer in configuration.peers if _is_dead(member_of(gossip, peer))]
    dead_voters = [peer for peer in dead if peer.suffrage == VOTER]
    if not dead or len(configuration.voters) - len(dead_voters) < configuration.majority:
        return None
    member = member_of(gossip, dead[0])
    name = member.setup.member if member else None
    left = name if gossip.local_member.setup.version.members_left_by_autopilot else None
    return Change(configuration.without(dead[0].id), f"removing dead server: {name or dead[0].id}", left)


def _is_alive(member: Member | None) -> bool:
    return member is not None and member.status == ALIVE


def _is_dead(member: Member | None) -> bool:
    """Return whether a peer is dead: its member has failed, or gossip has forgotten it."""
    return member is None or member.status == FAILED


def _promote_server(autopilot: Autopilot, raft: Raft, gossip: Gossip, now: float, timing: Timing) -> Change | None:
    for peer in raft.log.configuration.peers:
        member = member_of(gossip, peer)
        is_stable = now - autopilot.healthy_since.get(peer.id, now) >= timing.server_stabilization_time
        if peer.suffrage == NONVOTER and member is not None and not member.setup.nonvoter and is_stable:
            return Change(
                raft.log.configuration.with_peer(replace(peer, suffrage=VOTER)),
                f"promoting server: {member.setup.member}",
            )
    return None
