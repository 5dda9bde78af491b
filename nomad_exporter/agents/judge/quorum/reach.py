"""Who reaches whom: voters that are silent only toward the exporter, and a leader that its followers do not reach.

A *witness* is a healthy server with a credible view. It has just reached its leader, and a leader steps down when it
stops hearing from a majority. So a witness shows that a majority of the voters runs.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from nomad_exporter.agents.judge.quorum.count import quorum_size
from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.quorum.lookup import ServerLookup
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import RaftServer, server_key

LEASE_SECONDS = 5.0
"""How long a leader may go on leading without a majority, with the highest ``raft_multiplier``."""

GOSSIP_SECONDS = 90.0
"""How long the polled gossip may call a dead server alive. Gossip itself needs up to 47 seconds."""


def find_unreachable(
    authoritative: View, leader: RaftServer | None, lost: Mapping[RaftServer, Loss], lookup: ServerLookup
) -> frozenset[RaftServer]:
    """Return the voters that seem ``lost`` because they do not respond, although the witnesses contradict that.

    They do so if their leader would have no quorum without the silent voters, if they still reach a silent leader, or
    if gossip calls a silent voter alive after ``GOSSIP_SECONDS``.
    """
    silent = {voter for voter, loss in lost.items() if loss is Loss.UNRESPONSIVE}
    # A witness whose log stands still shows that a majority runs, but not that the majority takes writes.
    if not silent or all(view.replication and view.replication.is_still for view in lookup.witnesses):
        return frozenset()
    total = len(set(authoritative.voters))
    spare = total - quorum_size(total)
    alive = {voter for voter in silent if server_key(voter) in lookup.alive_for_some}
    if len(silent) > spare:
        # A refused connection suggests a death, which the witness may not have noticed when it last answered.
        refusing = [voter for voter in silent if any(view.unavailable_at for view in lookup.views_of(voter))]
        if not has_witness_since(refusing, lookup, seconds=0):
            return frozenset()
        is_gossip_outdated = len(silent - alive) > spare
        return frozenset(silent if is_gossip_outdated else alive)
    # A voter that stores nothing still keeps its leader in office. Then only a new commit proves a quorum.
    if len(lost) > spare and _has_committed_since(lost, lookup):
        return frozenset(alive)

    unreachable = {voter for voter in alive if has_witness_since([voter], lookup, GOSSIP_SECONDS)}
    if leader in silent and _is_still_followed(leader, authoritative, lookup):
        unreachable.add(leader)
    return frozenset(unreachable)


def has_witness_since(silent: Collection[RaftServer], lookup: ServerLookup, seconds: float = LEASE_SECONDS) -> bool:
    """Return whether a server has reached its leader at least ``seconds`` after each of these voters fell silent."""
    views = _views_of(silent, lookup)
    return any(_is_after_trouble(witness.health_answered_at, views, seconds) for witness in lookup.witnesses)


def _is_still_followed(leader: RaftServer, follower: View, lookup: ServerLookup) -> bool:
    """Return whether a follower has reached a silent leader, and not a successor of that leader."""
    views = lookup.views_of(leader)
    answers = (follower.health_answered_at, follower.self_answered_at)
    return bool(views) and follower.is_healthy and all(_is_after_trouble(at, views, LEASE_SECONDS) for at in answers)


def _has_committed_since(lost: Collection[RaftServer], lookup: ServerLookup) -> bool:
    views = _views_of(lost, lookup)
    logs = [witness.replication for witness in lookup.witnesses if witness.replication]
    return any(_is_after_trouble(log.progress.moved_after, views, LEASE_SECONDS) for log in logs)


def is_leader_blocked(leader: View, lookup: ServerLookup) -> bool:
    """Return whether a leader still leads, although no follower reaches it, as if its RPC port were closed.

    Such a leader keeps its majority, because it opens the connections for Raft itself.
    """
    if not leader.is_healthy or not all(witness.agent_self.is_leader for witness in lookup.witnesses):
        return False

    def has_complained(follower: View) -> bool:
        # The followers of a leader that has just died say the same, so the leader must have answered since.
        has_leader_answered = _is_after_trouble(leader.health_answered_at, [follower], LEASE_SECONDS)
        return follower.is_leader_unreachable and follower.leader == leader.leader and has_leader_answered

    # The fault may be that of a few followers, so a majority must complain.
    complaints = sum(any(map(has_complained, lookup.views_of(voter))) for voter in leader.voters)
    return complaints >= quorum_size(len(leader.voters))


def _views_of(voters: Iterable[RaftServer], lookup: ServerLookup) -> list[View]:
    return [view for voter in voters for view in lookup.views_of(voter)]


def _is_after_trouble(instant: Instant | None, servers: Collection[View], seconds: float) -> bool:
    """Return whether an instant is at least ``seconds`` after the trouble of each of these servers began."""
    if instant is None:
        return False
    starts = [server.changed_at for server in servers]
    # A server can have been without a leader long before it fell silent.
    starts += [server.health_answered_at for server in servers if server.is_unresponsive]
    return all(instant.since(start) >= seconds for start in starts if start)
