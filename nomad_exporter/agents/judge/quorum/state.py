"""The quorum state: the voters and the leader of a Raft group, and what is known about their health."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from typing import NamedTuple

from nomad_exporter.agents.gossip import expected_servers, without_old_names
from nomad_exporter.agents.judge.quorum.evidence import (
    MISSING_EVIDENCE,
    OUT_OF_REACH,
    Loss,
    collect_evidence,
    find_doubt,
    find_lost,
    find_unreachable,
    has_witness_since,
    is_leader_blocked,
)
from nomad_exporter.agents.judge.quorum.group import (
    MAX_CONFIGURATIONS,
    Evidence,
    EvidenceSource,
    RaftGroup,
    VoterCount,
    authoritative_view,
    basis,
    count_voters,
    credible_views,
    is_proven_healthy,
    is_unhealthy,
    other_views,
)
from nomad_exporter.agents.judge.quorum.lookup import (
    ServerLookup,
    TermLeader,
    build_lookup,
    find_elected_leader,
    find_leader,
)
from nomad_exporter.agents.judge.quorum.view import UnseenServer, View
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import Member, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.nomad.sources import MEMBERS, SELF

_Claim = tuple[str, frozenset[ServerKey]]
"""The leader and the voters that a server reports."""


class _Span(NamedTuple):
    """The period in which a healthy server is known to have made one claim, in monotonic seconds."""

    begin: float
    end: float
    claim: _Claim


class VoterHealth(StrEnum):
    """The health of a voter in metrics and reports: proven healthy, lost, or neither.

    These words differ from ``VoterCount``. A voter that is reported unhealthy but is not lost is ``UNKNOWN`` here.
    """

    HEALTHY = "healthy"
    UNHEALTHY = "unhealthy"
    UNKNOWN = "unknown"


@dataclass(frozen=True, kw_only=True)
class QuorumState:
    """The state of a Raft group, judged by the Raft configuration of its authoritative view.

    An *unhealthy* voter is one that any source reports unhealthy, for example during an election. A *lost* voter is
    worse off: it acknowledges no entry. Unhealthy voters forbid a stop, but only lost voters prove a loss of quorum.
    """

    count: VoterCount
    evidence: Mapping[RaftServer, Evidence]
    """The evidence about each voter."""
    is_current: bool = True
    """Whether the authoritative view is fresh. The last known Raft configuration is kept, however old."""
    region: str = ""
    """The region that the authoritative view reports."""
    names: Mapping[RaftServer, str] = field(default_factory=dict)
    """The name of each voter."""
    lost: Mapping[RaftServer, Loss] = field(default_factory=dict)
    """The voters that acknowledge no entry, each with the cause."""
    unknown: Mapping[RaftServer, str] = field(default_factory=dict)
    """The voters that are neither proven healthy nor reported unhealthy, each with the reason for the doubt."""
    unreachable: frozenset[RaftServer] = frozenset()
    """The voters that do not respond to the exporter, but probably run according to the other servers."""
    is_quorum_proven: bool = False
    """Whether some voters are ``unreachable``, and a server has reached its leader since they fell silent."""
    gossip: Mapping[str, str] = field(default_factory=dict)
    """The status of each server by its ID, as the authoritative view reports it. Empty unless that view is healthy."""
    duplicates: frozenset[Member] = frozenset()
    """The members that Nomad confuses, because they share a Raft ID or an address. They have no stable vote."""
    moved: Mapping[RaftServer, str] = field(default_factory=dict)
    """If no server knows a leader, the voters that are alive in gossip at another address, each with that address."""
    basis: EvidenceSource | None = None
    """The weakest evidence source that a healthy voter depends on."""
    leader: str = ""
    """The name of the leader; empty if no healthy leader is known."""
    hanging_leader: RaftServer | None = None
    """The leader, if its disk or its state machine hangs. The cluster takes no writes until this server stops."""
    blocked_leader: RaftServer | None = None
    """The leader, if it still leads although no follower reaches its RPC port."""
    is_stalled: bool = False
    """Whether the leader has been unable to commit an entry for so long that it must have lost its majority."""
    may_be_stalled: bool = False
    """Whether an uncommitted entry is at least a second old, or of unknown age. The cause may be only a slow disk."""
    missing_leader_poll: str = ""
    """``self`` or ``members``, if the leader is or may be monitored, and that answer is not fresh. Otherwise empty."""
    has_conflict: bool = False
    """Whether healthy servers contradict each other."""
    has_lasting_conflict: bool = False
    """Whether healthy servers contradict each other in a way that an election does not explain."""
    expected: int | None = None
    """The highest ``bootstrap_expect`` of the living servers. It never decides whether a server may stop."""
    agents: frozenset[str] = frozenset()
    """The names of the group's monitored servers."""
    absent: tuple[str, ...] = ()
    """Those of ``agents`` that are neither healthy nor voters, as after autopilot has removed a dead server."""
    elected: TermLeader | None = None
    """The leader of the newest term that a server reports. This leader may be unhealthy."""
    oldest_evidence_age: float | None = None
    """The age in seconds of the oldest answer to ``health`` that proves a server healthy."""
    confirmed_at: Mapping[RaftServer, Instant | None] = field(default_factory=dict)
    """The voters that are proven healthy, each with the arrival of the answer to ``health`` that confirmed it."""
    changed_at: Instant | None = None
    """When a healthy server last reported a change, such as an election."""
    alternatives: tuple[QuorumState, ...] = ()
    """One more state for each other set of voters that a healthy server reports. A stop must be safe in all states."""

    @cached_property
    def voters_by_health(self) -> Mapping[VoterHealth, int]:
        """The number of voters by health. Only lost voters count as unhealthy here."""
        return {
            VoterHealth.HEALTHY: self.count.healthy,
            VoterHealth.UNHEALTHY: len(self.lost),
            VoterHealth.UNKNOWN: self.count.total - self.count.healthy - len(self.lost),
        }

    @property
    def unhealthy(self) -> set[RaftServer]:
        """The voters that any source reports unhealthy, whether or not they are lost."""
        return {voter for voter, evidence in self.evidence.items() if is_unhealthy(evidence)}

    @property
    def unmonitored(self) -> list[RaftServer]:
        """The voters that are unknown because the exporter does not poll them, although gossip calls them alive."""
        return [voter for voter in self.unknown if self.evidence[voter] == {EvidenceSource.GOSSIP: True}]

    @property
    def disputed_in_gossip(self) -> list[RaftServer]:
        """The voters whose own polls prove them healthy, although some server's gossip does not call them alive."""
        return [
            voter
            for voter, evidence in self.evidence.items()
            if evidence.get(EvidenceSource.DIRECT) and evidence[EvidenceSource.GOSSIP] is False
        ]

    @property
    def has_too_few_monitored(self) -> bool:
        """Whether some voters are ``unmonitored``, and nothing suggests a fault of any voter."""
        return self.has_no_doubt_but_unmonitored and not self.lost

    @property
    def has_no_doubt_but_unmonitored(self) -> bool:
        """Whether ``unmonitored`` voters are the only reason why the health of some voters is unknown."""
        unmonitored = set(self.unmonitored)
        if self.unhealthy - self.lost.keys() or self.has_conflict or not unmonitored:
            return False
        # A follower's log is compared with its leader's log. So without the leader, even a polled voter is unknown.
        is_leader_unmonitored = self.leader in [self.names[voter] for voter in unmonitored]
        doubts = {doubt for voter, doubt in self.unknown.items() if voter not in unmonitored}
        return not doubts or (is_leader_unmonitored and doubts == {MISSING_EVIDENCE[EvidenceSource.DIRECT]})

    @property
    def has_single_server(self) -> bool:
        """Whether the group has one voter, and no other server is expected or monitored."""
        return self.count.total == 1 and self.expected in (None, 0, 1) and len(self.agents) <= 1

    @property
    def has_useless_leader(self) -> bool:
        """Whether the leader stays in office, although it hangs or is blocked."""
        return self.hanging_leader is not None or self.blocked_leader is not None

    @property
    def is_quorum_lost(self) -> bool:
        """Whether too few voters are left to acknowledge an entry."""
        return self.is_stalled or self.count.total - len(self.lost) < self.count.quorum_size

    @property
    def may_be_hidden(self) -> bool:
        """Whether so many voters are silent that the rest is no quorum. A split network would look the same."""
        silent = sum(loss is Loss.UNRESPONSIVE for loss in self.lost.values())
        return self.count.total - silent < self.count.quorum_size and not self.has_single_server

    @property
    def failure_tolerance(self) -> int | None:
        """The number of healthy voters that can be lost; negative if quorum is lost, None if it is not known."""
        unknown = self.voters_by_health[VoterHealth.UNKNOWN]
        best_case = self.count.margin + unknown
        if self.is_stalled:
            # A stalled leader proves that quorum is lost, even if it is not clear which voters fail to acknowledge.
            return min(best_case, -1)
        if self.is_quorum_lost:
            return best_case
        if self.is_quorum_proven:
            return max(self.count.margin, 0)
        if unknown:
            return None
        return self.count.margin

    def is_healthy_voter(self, server: View, trust_gossip: bool) -> bool:
        """Return whether stopping ``server`` costs a healthy voter. Assume so if the server's identity is unknown."""
        member = server.agent_self.member
        if member is None:
            return True
        return any(is_proven_healthy(evidence, trust_gossip) for evidence in self._evidence_about(member))

    def may_be_healthy_voter(self, server: View) -> bool:
        """Return whether stopping ``server`` would cost a healthy voter if all unknown voters were healthy."""
        member = server.agent_self.member
        if member is None:
            return True
        return any(not is_unhealthy(evidence) for evidence in self._evidence_about(member))

    def is_dead_or_hanging(self, server: View) -> bool:
        """Return whether ``server`` is of no use to its group. A silent voter is dead only if gossip agrees."""
        member = server.agent_self.member
        if member and server.is_unresponsive:
            return all(evidence[EvidenceSource.GOSSIP] is False for evidence in self._evidence_about(member))
        return any(loss is Loss.HANGING and server.is_view_of(voter) for voter, loss in self.lost.items())

    def _evidence_about(self, member: Member) -> list[Evidence]:
        """Return the evidence about every voter that a user may mean by this member of gossip."""
        # The server may have been replaced by a server with the same name, at an address that is not monitored. A user
        # who asks about that name may be about to stop the replacement.
        keys = (*member_keys(member), ("name", member.name))
        return [evidence for key in keys for evidence in self._evidence_by_key.get(key, ())]

    @cached_property
    def _evidence_by_key(self) -> Mapping[ServerKey, Sequence[Evidence]]:
        """The evidence about each voter, both under the voter's key and under its name."""
        evidence_by_key: dict[ServerKey, list[Evidence]] = defaultdict(list)
        for voter, evidence in self.evidence.items():
            evidence_by_key[server_key(voter)].append(evidence)
            evidence_by_key["name", self.names[voter]].append(evidence)
        return evidence_by_key


def build_quorum_state(
    group: RaftGroup, thresholds: Thresholds, has_unidentified: bool = False, unseen: Iterable[UnseenServer] = ()
) -> QuorumState | None:
    """Build the quorum state of a Raft group. Return None if the authoritative view has no voters.

    ``has_unidentified`` says that a listed agent may be a server but has no view. Any voter that seems to be
    unmonitored may then be that agent. ``unseen`` are the servers that only discovery or gossip identifies.
    """
    authoritative = authoritative_view(group)
    if authoritative is None or not authoritative.voters:
        return None
    lookup = build_lookup(group, has_unidentified, unseen)
    state = _state_by_view(authoritative, group, lookup, thresholds)
    dissenting_views = other_views(group, authoritative)
    if not dissenting_views:
        return state
    configurations = 1 + len(dissenting_views)
    if configurations > MAX_CONFIGURATIONS:
        return _as_conflict(state)
    alternatives = tuple(_state_by_view(view, group, lookup, thresholds) for view in dissenting_views)
    return replace(state, alternatives=alternatives)


def _as_conflict(state: QuorumState) -> QuorumState:
    """Return the state of a group with too many configurations: a conflict, in which no voter is proven healthy."""
    doubtful = [voter for voter, evidence in state.evidence.items() if not is_unhealthy(evidence)]
    return replace(
        state,
        has_conflict=True,
        count=VoterCount(state.count.total, healthy=0, unknown=len(doubtful)),
        unknown=dict.fromkeys(doubtful, "healthy servers report different voters"),
        basis=None,
    )


def _state_by_view(authoritative: View, group: RaftGroup, lookup: ServerLookup, thresholds: Thresholds) -> QuorumState:
    """Build the state of a group on the assumption that one view has the right voters and the right leader."""
    leader = find_leader(authoritative, group)
    leader_view = _recent_view_of(leader, lookup)
    seemingly_lost = find_lost(authoritative, leader_view, lookup, thresholds)
    unreachable = find_unreachable(authoritative, leader, seemingly_lost, lookup)
    lost = {voter: loss for voter, loss in seemingly_lost.items() if voter not in unreachable}
    evidence = {voter: collect_evidence(voter, leader_view, lookup, thresholds) for voter in authoritative.voters}
    for voter in unreachable:
        evidence[voter] = {**evidence[voter], EvidenceSource.DIRECT: None}

    confirmed_at = {}
    unknown = {}
    for voter, voter_evidence in evidence.items():
        if is_proven_healthy(voter_evidence, thresholds.trust_gossip):
            confirmed_at[voter] = _confirmed_at(voter, group, lookup)
        elif not is_unhealthy(voter_evidence):
            unknown[voter] = OUT_OF_REACH if voter in unreachable else find_doubt(voter, voter_evidence, lookup)

    healthy_leader = ""
    if leader and authoritative.is_healthy and not is_unhealthy(evidence[leader]):
        healthy_leader = lookup.name(leader)
    is_leader_hanging = leader is not None and lost.get(leader) is Loss.HANGING
    is_blocked = leader_view is not None and is_leader_blocked(leader_view, lookup)

    is_stalled = False
    may_be_stalled = False
    if leader_view and leader_view.replication:
        is_stalled = leader_view.replication.is_stalled and not is_leader_hanging
        may_be_stalled = leader_view.replication.may_be_stalled or leader_view.replication.has_entry_of_unknown_age

    healthy_views = [view for view in group if view.is_healthy]
    fresh_views = [view for view in credible_views(group) if view.is_fresh]
    out_of_order = {view.agent for view in group if not view.is_healthy and not view.is_unproven}
    names = {voter: lookup.name(voter) for voter in authoritative.voters}
    return QuorumState(
        count=count_voters(evidence.values(), thresholds.trust_gossip),
        evidence=evidence,
        is_current=authoritative.is_fresh,
        region=authoritative.agent_self.region,
        names=names,
        lost=lost,
        unknown=unknown,
        unreachable=unreachable,
        is_quorum_proven=bool(unreachable) and has_witness_since([*unreachable, *lost], lookup),
        gossip=_gossip_statuses(authoritative),
        duplicates=lookup.duplicates,
        moved=_find_moved(authoritative.voters, fresh_views),
        basis=basis(evidence.values(), thresholds.trust_gossip),
        leader=healthy_leader,
        hanging_leader=leader if is_leader_hanging else None,
        blocked_leader=leader if is_blocked else None,
        is_stalled=is_stalled,
        may_be_stalled=may_be_stalled,
        missing_leader_poll=_find_missing_poll(evidence[leader], leader_view) if leader else "",
        has_conflict=has_conflict(group),
        has_lasting_conflict=has_lasting_conflict(group),
        expected=_expected_voters(authoritative, fresh_views),
        agents=frozenset(view.agent for view in group),
        absent=tuple(sorted(out_of_order - set(names.values()))),
        elected=find_elected_leader(group, lookup, unreachable),
        oldest_evidence_age=max((view.health_age for view in healthy_views), default=None),
        confirmed_at=confirmed_at,
        changed_at=latest(view.changed_at for view in healthy_views),
    )


def _expected_voters(authoritative: View, fresh_views: Sequence[View]) -> int | None:
    """Return the highest ``bootstrap_expect`` of the living servers, or None if none of them has that setting.

    The ``authoritative`` view counts however old it is, as its Raft configuration does.
    """
    numbers = []
    for view in (authoritative, *fresh_views):
        numbers.append(view.agent_self.bootstrap_expect or 0)
        numbers.append(expected_servers(view.members_of_region))
    return max(numbers) or None


def _gossip_statuses(view: View) -> Mapping[str, str]:
    if view.gossip is None or not view.is_healthy:
        return {}
    return {member.id: member.status for member in without_old_names(view.gossip.members)}


def _find_moved(voters: Sequence[RaftServer], fresh_views: Sequence[View]) -> Mapping[RaftServer, str]:
    # A leader corrects the addresses in Raft, and a single voter elects itself at any address.
    if len(voters) == 1 or any(view.leader for view in fresh_views):
        return {}
    alive = [member for view in fresh_views for member in view.members_of_region if member.status == "alive"]
    addresses = {member.id: member.address for member in alive if member.address}
    return {voter: addresses[voter.id] for voter in voters if addresses.get(voter.id, voter.address) != voter.address}


def _recent_view_of(server: RaftServer | None, lookup: ServerLookup) -> View | None:
    """Return the fresh view of a server. After a failed poll, return its last view until that expires."""
    views = lookup.views_of(server) if server else ()
    fresh = [view for view in views if view.is_fresh]
    # The stall of a leader that has stopped responding ends with the next election.
    recent = [view for view in views if view.replication and not view.is_unresponsive]
    return next(iter(fresh or recent), None)


def _find_missing_poll(evidence: Evidence, view: View | None) -> str:
    if EvidenceSource.DIRECT not in evidence:
        return ""
    if view is None or not view.is_fresh:
        return SELF.name
    return MEMBERS.name if view.gossip is None else ""


def _confirmed_at(voter: RaftServer, group: RaftGroup, lookup: ServerLookup) -> Instant | None:
    """Return when a healthy voter last answered ``health``.

    For a voter that is not monitored, return when any healthy server of the group last answered ``health``.
    """
    views = lookup.views_of(voter) or group
    return latest(view.health_answered_at for view in views if view.is_healthy)


def latest(instants: Iterable[Instant | None]) -> Instant | None:
    """Return the latest of the instants that are not None, or None if there is no such instant."""
    return max(filter(None, instants), key=lambda instant: instant.monotonic, default=None)


def has_conflict(group: Sequence[View]) -> bool:
    """Return whether healthy servers with fresh and stable views contradict each other.

    A view is stable if the server has reported the same leader and voters in two answers in a row.

    Servers contradict each other if they report different leaders, different voters, or different servers at the
    address of a voter.
    """
    views = _stable_views(group)
    claims = {_claim(view) for view in views}
    return len(claims) > 1 or _has_two_servers_at_one_address(views)


def has_lasting_conflict(group: Sequence[View]) -> bool:
    """Return whether healthy servers contradict each other in a way that an election does not explain.

    Servers are polled at different times, so one view may be from before an election and another view from after it.
    Different leaders or voters are a lasting conflict only if the servers reported them during the same period.
    """
    # A server that was cut off until just now reports no leader, which contradicts nothing.
    views = [view for view in _stable_views(group) if view.leader]
    return _has_simultaneous_claims(views) or _has_two_servers_at_one_address(views)


def _stable_views(group: Iterable[View]) -> list[View]:
    return [view for view in group if view.is_healthy and view.is_fresh and view.stable_since]


def _claim(view: View) -> _Claim:
    return view.leader, view.voter_keys


def _has_simultaneous_claims(views: Iterable[View]) -> bool:
    """Return whether the spans of two different claims overlap."""
    # It is enough to compare each span with the earlier span that ends last. If these two have the same claim, then any
    # different claim that overlaps the new span has already overlapped the earlier span.
    ends_last: _Span | None = None
    for span in sorted(_spans(views), key=lambda span: span.begin):
        if ends_last and ends_last.end >= span.begin and ends_last.claim != span.claim:
            return True
        if ends_last is None or span.end > ends_last.end:
            ends_last = span
    return False


def _spans(views: Iterable[View]) -> Iterator[_Span]:
    """Yield for each view the period from when its claim was stable until the server last confirmed the claim."""
    for view in views:
        if view.stable_since is None or view.health_answered_at is None:
            continue
        begin = view.stable_since.monotonic
        # The server must have repeated the claim, and must have been healthy.
        end = min(view.self_answered_at.monotonic, view.health_answered_at.monotonic)
        if begin <= end:
            yield _Span(begin, end, _claim(view))


def _has_two_servers_at_one_address(views: Sequence[View]) -> bool:
    """Return whether gossip has two live members with different IDs at the address of one voter."""
    # Below Raft protocol 3, the ID of a voter is its address. So two clusters with the same private addresses have the
    # same voter IDs, and only the IDs in gossip show that their servers differ.
    voter_addresses = {voter.address for view in views for voter in view.voters if voter.id == voter.address}
    ids_by_address: dict[str, str] = {}
    for view in views:
        for member in view.members:
            if member.address in voter_addresses and member.id and member.status == "alive":
                first_id = ids_by_address.setdefault(member.address, member.id)
                if member.id != first_id:
                    return True
    return False
