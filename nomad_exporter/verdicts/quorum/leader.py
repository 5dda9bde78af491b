"""The leader of a Raft group."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.nomad.stats import Number
from nomad_exporter.verdicts.quorum.group import (
    RaftGroup,
    credible_views,
)
from nomad_exporter.verdicts.quorum.index import Index
from nomad_exporter.verdicts.quorum.view import View


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of a term: its name as a monitored agent or member, and its RPC address."""

    agent: str
    address: str
    term: Number


def find_leader(view: View, cluster: RaftGroup) -> RaftServer | None:
    """Return the leader that a view reports, as a voter of its Raft configuration; None if there is none."""
    return next(_possible_leaders(view, cluster), None) if view.leader else None


def _possible_leaders(view: View, cluster: RaftGroup) -> Iterator[RaftServer]:
    """Yield the voters at the leader's address, those with the ID of a member there, then those that claim to lead."""
    # The Raft configuration of one or two servers keeps the old address of a server that returned at another one.
    yield from (voter for voter in view.voters if voter.address == view.leader)
    voters = {voter.id: voter for voter in view.voters}
    members = (member for each in cluster for member in each.members if member.address == view.leader)
    yield from (voters[member.id] for member in members if member.id in voters)
    leaders = (each for each in cluster if each.agent_self.is_leader and each.term == view.term)
    yield from (voter for each in leaders for voter in view.voters if each.is_view_of(voter))


def find_elected_leader(cluster: RaftGroup, index: Index) -> Leader | None:
    """Return the leader of the newest term for which a server reports one; None if there is none, or it is dead."""
    # A candidate that is cut off increases its term alone, and knows no leader.
    current = [view for view in credible_views(cluster) if view.is_fresh and not view.is_unresponsive and view.leader]
    newest = max(current, key=lambda view: (view.term, view.is_healthy, view.agent), default=None)
    leader = find_leader(newest, cluster) if newest else None
    if leader and any(view.is_unresponsive for view in index.views_of(leader)):
        return None
    return Leader(index.name(leader), newest.leader, newest.term) if newest and leader else None
