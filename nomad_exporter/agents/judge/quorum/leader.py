"""The leader of a Raft group: which voter the servers mean when they report the address of their leader."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass

from nomad_exporter.agents.judge.quorum.group import RaftGroup, credible_views
from nomad_exporter.agents.judge.quorum.lookup import ServerLookup
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.nomad.stats import Number


@dataclass(frozen=True, slots=True)
class TermLeader:
    """The leader of a term."""

    agent: str
    """The name under which the leader is monitored, or its name in gossip."""
    address: str
    """The RPC address."""
    term: Number


def find_leader(view: View, group: RaftGroup) -> RaftServer | None:
    """Return the voter that ``view`` reports as its leader, or None if the view has no leader among its voters."""
    if not view.leader:
        return None
    for voter in view.voters:
        if voter.address == view.leader:
            return voter
    # No voter has the leader's address. That happens in a cluster of one or two servers that restart at new addresses,
    # because their Raft configuration keeps the old addresses.
    return _find_leader_in_gossip(view, group) or _find_leader_by_claim(view, group)


def _find_leader_in_gossip(view: View, group: RaftGroup) -> RaftServer | None:
    """Return the voter with the ID of a member that gossip has at the leader's address."""
    voters_by_id = {voter.id: voter for voter in view.voters}
    for other in group:
        for member in other.members:
            if member.address == view.leader and member.id in voters_by_id:
                return voters_by_id[member.id]
    return None


def _find_leader_by_claim(view: View, group: RaftGroup) -> RaftServer | None:
    """Return the voter that claims to lead in the term of ``view``."""
    claimants = [other for other in group if other.agent_self.is_leader and other.term == view.term]
    for claimant in claimants:
        for voter in view.voters:
            if claimant.is_view_of(voter):
                return voter
    return None


def find_elected_leader(
    group: RaftGroup, lookup: ServerLookup, unreachable: Container[RaftServer]
) -> TermLeader | None:
    """Return the leader of the newest term for which a responding server reports a leader.

    Return None if no such server exists, or if that leader does not respond and is not merely ``unreachable``.
    """
    # The highest term is not enough: a candidate that is cut off increases its term alone, and knows no leader.
    views = [view for view in credible_views(group) if view.is_fresh and not view.is_unresponsive and view.leader]
    if not views:
        return None
    newest = max(views, key=lambda view: (view.term, view.is_healthy, view.agent))
    leader = find_leader(newest, group)
    if leader is None:
        return None
    if leader not in unreachable and any(view.is_unresponsive for view in lookup.views_of(leader)):
        return None
    return TermLeader(lookup.name(leader), newest.leader, newest.term)
