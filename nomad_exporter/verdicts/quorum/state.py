"""The quorum: the state of a cluster's voters, and whether the cluster survives without a server."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import Member, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.verdicts.quorum.conflicts import has_conflict, has_lasting_conflict
from nomad_exporter.verdicts.quorum.count import (
    Evidence,
    EvidenceSource,
    VoterCount,
    basis,
    count_voters,
    is_proven_healthy,
    is_unhealthy,
)
from nomad_exporter.verdicts.quorum.evidence import Loss, collect_evidence, find_doubt, find_lost
from nomad_exporter.verdicts.quorum.group import (
    MAX_CONFIGURATIONS,
    RaftGroup,
    authoritative_view,
    other_views,
)
from nomad_exporter.verdicts.quorum.index import Index, build_index
from nomad_exporter.verdicts.quorum.leader import Leader, find_elected_leader, find_leader
from nomad_exporter.verdicts.quorum.view import UnseenServer, View
from nomad_exporter.verdicts.thresholds import Thresholds


class VoterHealth(StrEnum):
    """The health of a voter: proven healthy, lost, or neither of them."""

    HEALTHY = "healthy"
    UNHEALTHY = "unhealthy"
    UNKNOWN = "unknown"


@dataclass(frozen=True, kw_only=True)
class QuorumState:
    """The state of a cluster's voters, by the cluster's most authoritative view."""

    count: VoterCount
    evidence: Mapping[RaftServer, Evidence]
    """The evidence about each voter."""
    is_current: bool = True
    """Whether the view is fresh. The last known Raft configuration is kept, however old."""
    names: Mapping[RaftServer, str] = field(default_factory=dict)
    """The name of each voter."""
    lost: Mapping[RaftServer, Loss] = field(default_factory=dict)
    """The voters that acknowledge no entry."""
    unknown: Mapping[RaftServer, str] = field(default_factory=dict)
    """The voters that are neither proven healthy nor reported unhealthy, each with what is missing."""
    basis: EvidenceSource | None = None
    """The weakest evidence source that a healthy voter depends on."""
    leader: str = ""
    """The name of the leader; empty if no healthy leader is known."""
    hanging_leader: RaftServer | None = None
    """The leader, if its state machine hangs: the cluster takes no writes until this server is stopped."""
    is_stalled: bool = False
    """Whether the leader has entries that too few voters acknowledge."""
    may_be_stalled: bool = False
    """Whether an uncommitted entry is at least a second old, or of unknown age. The cause may be only a slow disk."""
    has_conflict: bool = False
    """Whether healthy servers contradict each other."""
    has_lasting_conflict: bool = False
    """Whether they do so for longer than an election explains."""
    expected: int | None = None
    """The number of servers in ``bootstrap_expect``."""
    agents: frozenset[str] = frozenset()
    """The names of the cluster's monitored servers."""
    elected: Leader | None = None
    """The leader of the newest term that a server reports, healthy or not."""
    oldest_evidence: float | None = None
    """The age in seconds of the oldest health answer that proves a server healthy."""
    confirmed_at: Mapping[RaftServer, Instant | None] = field(default_factory=dict)
    """The voters that are proven healthy, each with the arrival of the health answer that confirmed it."""
    changed_at: Instant | None = None
    """When a healthy server last reported a change, such as an election."""
    others: tuple[QuorumState, ...] = ()
    """The states by the other voters that healthy servers report. A stop must be safe by each of the states."""

    @cached_property
    def voters_by_health(self) -> Mapping[VoterHealth, int]:
        """The number of voters by health. A voter that is neither lost nor proven healthy is unknown."""
        unhealthy = len(self.lost)
        numbers = (self.count.healthy, unhealthy, self.count.total - self.count.healthy - unhealthy)
        return dict(zip(VoterHealth, numbers, strict=True))

    @property
    def is_quorum_lost(self) -> bool:
        """Whether too few voters are left to acknowledge an entry."""
        return self.is_stalled or self.count.total - len(self.lost) < self.count.quorum_size

    @property
    def failure_tolerance(self) -> int | None:
        """The number of healthy voters that can be lost; negative if quorum is lost, None if it is not known."""
        unknown = self.voters_by_health[VoterHealth.UNKNOWN]
        tolerance = self.count.margin + unknown if self.is_quorum_lost or not unknown else None
        # Not every voter that acknowledges nothing shows it.
        return min(-1, tolerance or 0) if self.is_stalled else tolerance

    def would_lose(self, server: View, trust_gossip: bool) -> bool:
        """Return whether stopping ``server`` costs a healthy voter; also True if its identity is unknown."""
        member = server.agent_self.member
        return member is None or any(is_proven_healthy(each, trust_gossip) for each in self._evidence_about(member))

    def could_lose(self, server: View) -> bool:
        """Return whether stopping ``server`` would cost a healthy voter if all unknown voters were healthy."""
        member = server.agent_self.member
        return member is None or any(not is_unhealthy(each) for each in self._evidence_about(member))

    def _evidence_about(self, member: Member) -> list[Evidence]:
        # A server may have been replaced by one with the same name, at an address that is not monitored. A user who
        # asks about that name may be about to stop the replacement.
        keys = (*member_keys(member), ("name", member.name))
        return [evidence for key in keys for evidence in self._evidence_by_key.get(key, ())]

    @cached_property
    def _evidence_by_key(self) -> Mapping[ServerKey, Sequence[Evidence]]:
        """The evidence by what identifies a voter among the members of gossip, and by the voter's name."""
        evidence_by_key: dict[ServerKey, list[Evidence]] = defaultdict(list)
        for voter, evidence in self.evidence.items():
            evidence_by_key[server_key(voter)].append(evidence)
            evidence_by_key["name", self.names[voter]].append(evidence)
        return evidence_by_key


def build_quorum_state(
    cluster: RaftGroup, thresholds: Thresholds, has_unidentified: bool = False, unseen: Iterable[UnseenServer] = ()
) -> QuorumState | None:
    """Build the quorum state of a cluster; return None if no view contains a voter.

    With ``has_unidentified``, some monitored agents have never answered self. A voter that is not monitored under its
    own name may then be one of these agents. ``unseen`` are the servers that only discovery identifies.
    """
    authoritative = authoritative_view(cluster)
    if authoritative is None or not authoritative.voters:
        return None
    index = build_index(cluster, has_unidentified, unseen)
    state, others = _build(authoritative, cluster, index, thresholds), other_views(cluster, authoritative)
    if not others:
        return state
    if len(others) >= MAX_CONFIGURATIONS:
        return _contradict(state)
    return replace(state, others=tuple(_build(view, cluster, index, thresholds) for view in others))


def _contradict(state: QuorumState) -> QuorumState:
    """Return the state of a cluster with too many configurations: a conflict, in which no voter is proven healthy."""
    doubtful = [voter for voter, evidence in state.evidence.items() if not is_unhealthy(evidence)]
    return replace(
        state,
        has_conflict=True,
        count=VoterCount(state.count.total, healthy=0, unknown=len(doubtful)),
        unknown=dict.fromkeys(doubtful, "healthy servers report different voters"),
        basis=None,
    )


def _build(authoritative: View, cluster: RaftGroup, index: Index, thresholds: Thresholds) -> QuorumState:
    voters, leader = authoritative.voters, find_leader(authoritative, cluster)
    leading = next((view for view in index.views_of(leader) if view.is_fresh), None) if leader else None
    evidence = {voter: collect_evidence(voter, authoritative, leading, index, thresholds) for voter in voters}
    lost = find_lost(authoritative, leading, index, thresholds)
    replication = leading.replication if leading else None
    return QuorumState(
        count=count_voters(evidence.values(), thresholds.trust_gossip),
        evidence=evidence,
        is_current=authoritative.is_fresh,
        names={voter: index.name(voter) for voter in voters},
        lost=lost,
        unknown={
            voter: find_doubt(voter, found, index)
            for voter, found in evidence.items()
            if not (is_proven_healthy(found, thresholds.trust_gossip) or is_unhealthy(found))
        },
        basis=basis(evidence.values(), thresholds.trust_gossip),
        leader=_healthy_leader(authoritative, leader, index, evidence),
        hanging_leader=leader if leader and lost.get(leader) is Loss.HANGING else None,
        is_stalled=replication is not None and replication.is_stalled,
        may_be_stalled=replication is not None and (replication.may_be_stalled or replication.has_entry_of_unknown_age),
        has_conflict=has_conflict(cluster),
        has_lasting_conflict=has_lasting_conflict(cluster),
        expected=authoritative.agent_self.bootstrap_expect,
        agents=frozenset(view.agent for view in cluster),
        elected=find_elected_leader(cluster, index),
        oldest_evidence=max((view.health_age for view in cluster if view.is_healthy), default=None),
        changed_at=latest(view.changed_at for view in cluster if view.is_healthy),
        confirmed_at={
            voter: _confirmed_at(index.views_of(voter), cluster)
            for voter, found in evidence.items()
            if is_proven_healthy(found, thresholds.trust_gossip)
        },
    )


def _confirmed_at(own_views: Sequence[View], cluster: RaftGroup) -> Instant | None:
    """Return when a healthy voter last answered health; if it is not monitored, when one of its witnesses did."""
    return latest(view.healthy_at for view in own_views or cluster if view.is_healthy)


def latest(instants: Iterable[Instant | None]) -> Instant | None:
    return max(filter(None, instants), key=lambda at: at.monotonic, default=None)


def _healthy_leader(
    authoritative: View, leader: RaftServer | None, index: Index, evidence: Mapping[RaftServer, Evidence]
) -> str:
    """Return the leader's name; empty if the view is not healthy, has no leader, or the leader is unhealthy."""
    if not authoritative.is_healthy or leader is None or is_unhealthy(evidence[leader]):
        return ""
    return index.name(leader)


# The verdict.
