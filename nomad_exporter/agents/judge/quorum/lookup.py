"""The lookup of servers: what the views of a Raft group report, indexed by server, and which voter is their leader.

Without the lookup, every voter would have to be compared with every view and with every member of gossip.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

from nomad_exporter.agents.gossip import find_duplicates
from nomad_exporter.agents.judge.quorum.group import RaftGroup, credible_views
from nomad_exporter.agents.judge.quorum.view import UnseenServer, View
from nomad_exporter.nomad.models import Autopilot, Member, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.nomad.stats import Number

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class ServerLookup:
    """What the views of a Raft group report about each server.

    Gossip and autopilot count only if they come from a *witness*: a healthy server with a credible view.
    """

    names: Mapping[ServerKey, str]
    views: Mapping[ServerKey, Sequence[View]]
    """The views, by each key that can identify their server."""
    unseen: Mapping[ServerKey, UnseenServer]
    """The monitored servers without a view, by each key that can identify them."""
    has_unidentified: bool
    """Whether a listed agent may be a server but has no view. It may be any voter that seems to be unmonitored."""

    witnesses: Sequence[View]
    alive_for_all: frozenset[ServerKey] | None
    """The members that are alive in the gossip of every witness; None if no witness reports its members."""
    alive_for_some: frozenset[ServerKey]
    """The members that are alive in the gossip of at least one witness."""
    present_for_some: frozenset[ServerKey]
    """The members that at least one witness reports with any status except ``left``."""
    duplicates: frozenset[Member]
    """The members that Nomad confuses with each other, according to the gossip of at least one witness."""
    duplicate_keys: frozenset[ServerKey]
    """The keys that can identify the ``duplicates``."""

    autopilot_healthy: frozenset[str] | None
    """The IDs of the voters that are healthy in every autopilot answer; None if no witness has such an answer."""
    autopilot_unhealthy: frozenset[str]
    """The IDs of the servers that are unhealthy in at least one autopilot answer."""
    autopilot_outdated: frozenset[str]
    """The IDs of the servers for which at least one autopilot answer only repeats an old last contact."""

    def name(self, server: RaftServer) -> str:
        """Return the name under which ``server`` is monitored. Fall back to its name in gossip, then to its address."""
        unseen = self.unseen_server(server)
        if unseen:
            return unseen.agent
        return self.names.get(server_key(server), server.address)

    def views_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``. A server that is monitored under several names has several views."""
        return self.views.get(server_key(server), ())

    def unseen_server(self, server: RaftServer) -> UnseenServer | None:
        """Return what is known of ``server`` without a view, or None if it has a view or no agent stands for it."""
        if self.views_of(server):
            return None
        return self.unseen.get(server_key(server))

    def views_at_address_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``, and of any server that has taken over its address. A view may occur twice."""
        by_address = self.views.get(("address", server.address), ())
        by_id = self.views.get(("id", server.id), ())
        return [*by_address, *by_id]


@dataclass(frozen=True, slots=True)
class TermLeader:
    """The leader of a term."""

    agent: str
    """The name under which the leader is monitored, or its name in gossip."""
    address: str
    """The RPC address."""
    term: Number


def build_lookup(group: RaftGroup, has_unidentified: bool, unseen: Iterable[UnseenServer]) -> ServerLookup:
    """Index what the views of a group report. ``ServerLookup`` explains ``has_unidentified`` and ``unseen``."""
    witnesses = [view for view in credible_views(group) if view.is_healthy]
    # Each of these lists has one set for each witness that has a fresh answer.
    alive = []
    present = []
    autopilot_healthy = []
    autopilot_unhealthy = []
    autopilot_outdated = []
    for witness in witnesses:
        if witness.gossip:
            members = witness.gossip.members
            alive.append(keys_of(member for member in members if member.status == "alive"))
            present.append(keys_of(member for member in members if member.status != "left"))
        if witness.autopilot:
            healthy_ids, unhealthy_ids = _split_by_health(witness.autopilot)
            autopilot_healthy.append(healthy_ids)
            autopilot_unhealthy.append(unhealthy_ids)
            autopilot_outdated.append(witness.repeated_contacts)
    duplicates = _duplicates_known_to(witnesses)
    return ServerLookup(
        names=_names_by_key(group),
        views=_views_by_key(group),
        unseen={key: server for server in unseen for key in server.keys},
        has_unidentified=has_unidentified,
        witnesses=witnesses,
        alive_for_all=_intersection(alive),
        alive_for_some=_union(alive),
        present_for_some=_union(present),
        duplicates=duplicates,
        duplicate_keys=keys_of(duplicates),
        autopilot_healthy=_intersection(autopilot_healthy),
        autopilot_unhealthy=_union(autopilot_unhealthy),
        autopilot_outdated=_union(autopilot_outdated),
    )


def _names_by_key(group: RaftGroup) -> Mapping[ServerKey, str]:
    """Return the name of each server. The name of a monitored agent takes precedence over a name in gossip."""
    names: dict[ServerKey, str] = {}
    for view in group:
        for key in _own_keys(view):
            names.setdefault(key, view.agent)
    for view in group:
        for member in view.members:
            for key in member_keys(member):
                names.setdefault(key, member.name)
    return names


def _duplicates_known_to(witnesses: Sequence[View]) -> frozenset[Member]:
    # A renamed server can report its new name before any poll of gossip has shown that name.
    reported = filter(None, (witness.agent_self.member for witness in witnesses))
    own_members = list({(member.name, member.id): member for member in reported}.values())
    own_by_key = {key: member for member in own_members for key in member_keys(member)}
    duplicates = find_duplicates(own_members)
    for witness in witnesses:
        members = witness.members_of_region
        listed = {(member.name, member.id) for member in members}
        related = (own_by_key[key] for key in keys_of(members) if key in own_by_key)
        unlisted = {member for member in related if (member.name, member.id) not in listed}
        duplicates |= find_duplicates([*members, *unlisted])
    return frozenset(duplicates)


def _views_by_key(group: RaftGroup) -> Mapping[ServerKey, Sequence[View]]:
    views: dict[ServerKey, list[View]] = defaultdict(list)
    for view in group:
        for key in _own_keys(view):
            views[key].append(view)
    return views


def _own_keys(view: View) -> Sequence[ServerKey]:
    """Return the keys that can identify the server which reports ``view``."""
    member = view.agent_self.member
    if member is None:
        return ()
    return member_keys(member)


def keys_of(members: Iterable[Member]) -> frozenset[ServerKey]:
    """Return all keys that can identify these members in a Raft configuration."""
    return frozenset(key for member in members for key in member_keys(member))


def _split_by_health(autopilot: Autopilot) -> tuple[frozenset[str], frozenset[str]]:
    """Return the IDs of the healthy voters, and the IDs of the unhealthy servers."""
    servers = {server.id: server for server in autopilot.servers}.values()
    healthy_ids = frozenset(server.id for server in servers if server.healthy and server.voter)
    unhealthy_ids = frozenset(server.id for server in servers if not server.healthy)
    return healthy_ids, unhealthy_ids


def _intersection(sets: Sequence[frozenset[T]]) -> frozenset[T] | None:
    """Return the items that all sets share, or None if there are no sets."""
    if not sets:
        return None
    return frozenset.intersection(*sets)


def _union(sets: Sequence[frozenset[T]]) -> frozenset[T]:
    return frozenset().union(*sets)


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
