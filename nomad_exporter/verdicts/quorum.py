"""The quorum: the state of a cluster's voters, and whether the cluster survives without a server."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property, partial

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.models import Member, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.nomad.stats import Number
from nomad_exporter.verdicts.evidence import (
    NO_RESPONSE_YET,
    Evidence,
    EvidenceSource,
    Index,
    Loss,
    VoterCount,
    basis,
    build_index,
    collect_evidence,
    count_voters,
    find_doubt,
    find_lost,
    is_proven_healthy,
    is_safe,
    is_unhealthy,
)
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Thresholds, Verdict
from nomad_exporter.verdicts.view import (
    MAX_CONFIGURATIONS,
    Cluster,
    UnseenServer,
    View,
    authoritative_view,
    credible_views,
    has_conflict,
    has_lasting_conflict,
    other_views,
)


class VoterHealth(StrEnum):
    """The health of a voter: proven healthy, lost, or neither of them."""

    HEALTHY = "healthy"
    UNHEALTHY = "unhealthy"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of a term: its name as a monitored agent or member, and its RPC address."""

    agent: str
    address: str
    term: Number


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
    cluster: Cluster, thresholds: Thresholds, has_unidentified: bool = False, unseen: Iterable[UnseenServer] = ()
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


def _build(authoritative: View, cluster: Cluster, index: Index, thresholds: Thresholds) -> QuorumState:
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
        elected=_elected(cluster, index),
        oldest_evidence=max((view.health_age for view in cluster if view.is_healthy), default=None),
        changed_at=_latest(view.changed_at for view in cluster if view.is_healthy),
        confirmed_at={
            voter: _confirmed_at(index.views_of(voter), cluster)
            for voter, found in evidence.items()
            if is_proven_healthy(found, thresholds.trust_gossip)
        },
    )


def _confirmed_at(own_views: Sequence[View], cluster: Cluster) -> Instant | None:
    """Return when a healthy voter last answered health; if it is not monitored, when one of its witnesses did."""
    return _latest(view.healthy_at for view in own_views or cluster if view.is_healthy)


def _latest(instants: Iterable[Instant | None]) -> Instant | None:
    return max(filter(None, instants), key=lambda at: at.monotonic, default=None)


def _healthy_leader(
    authoritative: View, leader: RaftServer | None, index: Index, evidence: Mapping[RaftServer, Evidence]
) -> str:
    """Return the leader's name; empty if the view is not healthy, has no leader, or the leader is unhealthy."""
    if not authoritative.is_healthy or leader is None or is_unhealthy(evidence[leader]):
        return ""
    return index.name(leader)


def find_leader(view: View, cluster: Cluster) -> RaftServer | None:
    """Return the leader that a view reports, as a voter of its Raft configuration; None if there is none."""
    return next(_possible_leaders(view, cluster), None) if view.leader else None


def _possible_leaders(view: View, cluster: Cluster) -> Iterator[RaftServer]:
    """Yield the voters at the leader's address, those with the ID of a member there, then those that claim to lead."""
    # The Raft configuration of one or two servers keeps the old address of a server that returned at another one.
    yield from (voter for voter in view.voters if voter.address == view.leader)
    voters = {voter.id: voter for voter in view.voters}
    members = (member for each in cluster for member in each.members if member.address == view.leader)
    yield from (voters[member.id] for member in members if member.id in voters)
    leaders = (each for each in cluster if each.agent_self.is_leader and each.term == view.term)
    yield from (voter for each in leaders for voter in view.voters if each.is_view_of(voter))


def _elected(cluster: Cluster, index: Index) -> Leader | None:
    """Return the leader of the newest term for which a server reports one; None if there is none, or it is dead."""
    # A candidate that is cut off increases its term alone, and knows no leader.
    current = [view for view in credible_views(cluster) if view.is_fresh and not view.is_unresponsive and view.leader]
    newest = max(current, key=lambda view: (view.term, view.is_healthy, view.agent), default=None)
    leader = find_leader(newest, cluster) if newest else None
    if leader and any(view.is_unresponsive for view in index.views_of(leader)):
        return None
    return Leader(index.name(leader), newest.leader, newest.term) if newest and leader else None


# The verdict.


NO_CONFIGURATION = "No server of this cluster has recently reported its Raft configuration."

LIST_EVERY_SERVER = (
    "List every server in --config.file, or set --poll.autopilot. Until then, check that every server responds (nomad "
    "server members) before you stop this one."
)
"""The remedy if the exporter monitors only one server of a cluster."""

REPAIR_EACH_SERVER = (
    "Stop no server that works. Check the disk (df -h) and the log of each server. Repair those that store or apply "
    "nothing, one after the other."
)
"""The remedy if every server responds, and too few acknowledge entries."""

quorum_verdict = partial(Verdict, Question.QUORUM)

_MAY_BE_STALLED = quorum_verdict(
    VerdictReason.INSUFFICIENT_EVIDENCE,
    "Do not stop: the leader has an entry that too few voters have acknowledged so far.",
    "Ask again in a few seconds. If the reason persists, check the disk (df -h) and the log of each server.",
)


def quorum(server: View, state: QuorumState | None, thresholds: Thresholds) -> Verdict:
    """Return whether ``server`` may be stopped: its cluster has a leader and enough healthy voters without it."""
    if state is None:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    problems = (_find_server_problem(server, each, thresholds) for each in (state, *state.others))
    problem = next(filter(None, problems), None)
    if problem:
        return problem
    counts = state.would_lose(server, thresholds.trust_gossip)
    remaining = state.count.healthy - counts
    effect = f"{remaining} remain without this server" if counts else "this server is not a healthy voter"
    if _is_hanging_leader(server, state):
        effect = "this server leads and applies nothing, so the cluster takes no writes until it is stopped"
    return quorum_verdict(VerdictReason.OK, f"Safe to stop: {describe_voters(state, effect)}")


def _find_server_problem(server: View, state: QuorumState, thresholds: Thresholds) -> Verdict | None:
    counts = state.would_lose(server, thresholds.trust_gossip)
    effect = "stopping this server would lose quorum" if counts else "too few voters are healthy already"
    is_cure = _is_hanging_leader(server, state)
    problem = find_problem(state, effect, counts=counts, could_count=state.could_lose(server), is_cure=is_cure)
    if problem or counts:
        return problem
    return _find_outdated_evidence(server, state)


def _find_outdated_evidence(server: View, state: QuorumState) -> Verdict | None:
    """Return a no for a running voter that does not count, unless a quorum was confirmed after its trouble began.

    The cause of the trouble may be the death of another voter, which only the next poll of that voter will show.
    """
    if server.is_dead or not any(server.is_view_of(voter) for voter in state.evidence):
        return None
    began = server.changed_at
    if server.is_healthy:
        # It may have stopped counting because of what others report, such as a new leader to compare it with.
        began = _latest([began, state.changed_at])
    if began is None:
        return None
    outdated = [voter for voter, at in state.confirmed_at.items() if at is None or at.since(began) < 0]
    if len(state.confirmed_at) - len(outdated) >= state.count.quorum_size:
        return None
    message = (
        "Do not stop: this server has only just stopped counting as healthy, perhaps because another one has failed "
        f"(not confirmed since then: {_names(state, outdated)})."
    )
    return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, message, "Ask again in a few seconds.")


def _is_hanging_leader(server: View, state: QuorumState) -> bool:
    return state.hanging_leader is not None and server.is_view_of(state.hanging_leader)


def find_problem(
    state: QuorumState, effect: str, *, counts: bool, could_count: bool, is_cure: bool = False
) -> Verdict | None:
    """Return why a server may not be stopped; ``effect`` is what its stop would do if too few voters remain.

    ``counts`` is whether the server is a healthy voter, ``could_count`` whether it could be one. ``is_cure`` is whether
    the cluster needs the stop to get a working leader.
    """
    count = state.count
    if state.has_conflict:
        message = "Do not stop: healthy servers report different leaders or voters."
        return quorum_verdict(VerdictReason.CONFLICTING_VIEWS, message)
    if state.is_stalled:
        return _stalled_problem(state)
    if state.is_quorum_lost:
        return quorum_verdict(VerdictReason.QUORUM_LOST, describe_voters(state))
    if not state.is_current:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    if state.hanging_leader and not is_cure:
        leader = state.names[state.hanging_leader]
        message = f"The leader {leader} responds but applies nothing, so the cluster takes no writes."
        remedy = f"Restart {leader}, and no other server: within seconds, another server leads and takes writes."
        return quorum_verdict(VerdictReason.NO_LEADER, message, remedy)
    if not state.leader and not is_cure:
        message = describe_voters(state, "no healthy leader is known")
        return quorum_verdict(VerdictReason.NO_LEADER, message, _silent_voters_remedy(state))
    if is_safe(count.healthy, count.quorum_size, counts):
        return _MAY_BE_STALLED if state.may_be_stalled and not is_cure else None
    if is_safe(count.healthy + count.unknown, count.quorum_size, could_count):
        return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, describe_voters(state), _evidence_remedy(state))
    message = f"Do not stop: {describe_voters(state, effect)}"
    return quorum_verdict(VerdictReason.WOULD_LOSE_QUORUM, message, _shortage_remedy(state))


def _evidence_remedy(state: QuorumState) -> str:
    """Return a specific remedy for too little evidence, or an empty text if the general one applies."""
    sources = [source for evidence in state.evidence.values() for source in evidence]
    is_alone = sources.count(EvidenceSource.DIRECT) <= 1 and EvidenceSource.AUTOPILOT not in sources
    return LIST_EVERY_SERVER if is_alone else _silent_voters_remedy(state)


def _silent_voters_remedy(state: QuorumState) -> str:
    """Return the remedy for discovered voters that have never answered; an empty text if there are none."""
    silent = [voter for voter, doubt in state.unknown.items() if doubt == NO_RESPONSE_YET]
    if not silent:
        return ""
    return (
        f"Stop no server. Check that Nomad runs on {_names(state, silent)} (systemctl status nomad), because gossip "
        "needs up to a minute to notice a failure. If Nomad runs there, list the address of its HTTP API under agents "
        "in --config.file."
    )


def _stalled_problem(state: QuorumState) -> Verdict:
    causes = "; ".join(_causes(state))
    message = "Too few voters acknowledge the leader's entries, so the cluster takes no writes"
    message += f" ({causes})." if causes else "."
    return quorum_verdict(VerdictReason.QUORUM_LOST, message, REPAIR_EACH_SERVER)


def _shortage_remedy(state: QuorumState) -> str:
    """Return a remedy if another one helps than to bring back voters that are down; else an empty text."""
    forgotten = [voter for voter, loss in state.lost.items() if loss is Loss.FORGOTTEN]
    if forgotten:
        commands = "; ".join(f"nomad operator raft remove-peer {_peer_option(voter)}" for voter in forgotten)
        return f"Do not stop the server. Remove the voters that gossip does not know any more: {commands}."
    stuck = [voter for voter, loss in state.lost.items() if loss in (Loss.LAGGING, Loss.HANGING)]
    if stuck:
        names = _names(state, stuck)
        return f"Do not stop the server. Check the disk (df -h) and the log of {names}, then restart {names} first."
    if state.count.healthy == state.count.total:
        return "Do not stop the server. Every voter is healthy, but there are too few: add servers, for three at least."
    return ""


def _peer_option(voter: RaftServer) -> str:
    # Below raft protocol 3, the ID is the address.
    return shlex.quote(f"-peer-address={voter.address}" if voter.id == voter.address else f"-peer-id={voter.id}")


def describe_voters(state: QuorumState, effect: str = "") -> str:
    """Format a message such as "1 of 3 voters healthy, 2 needed (s1, s2 are not responding)."."""
    count, expected = state.count, state.expected or 0
    numbers = f"{count.healthy} of {count.total} voters healthy, {count.quorum_size} needed"
    if expected > count.total:
        numbers += f", {expected} expected"
    causes = "; ".join(_causes(state))
    return f"{numbers}{f'; {effect}' if effect else ''}{f' ({causes})' if causes else ''}."


def _causes(state: QuorumState) -> Iterator[str]:
    """Yield why some voters are not healthy, with the voters' names."""
    unhealthy = {voter for voter, evidence in state.evidence.items() if is_unhealthy(evidence)}
    for loss in Loss:
        yield from _cause(state, [voter for voter in unhealthy if state.lost.get(voter) is loss], loss)
    yield from _cause(state, unhealthy - state.lost.keys(), "not ready")
    for doubt in dict.fromkeys(state.unknown.values()):
        yield f"{_names(state, [voter for voter in state.unknown if state.unknown[voter] == doubt])} unknown: {doubt}"


def _cause(state: QuorumState, voters: Collection[RaftServer], condition: str) -> Iterator[str]:
    if voters:
        yield f"{_names(state, voters)} {'is' if len(voters) == 1 else 'are'} {condition}"


def _names(state: QuorumState, voters: Iterable[RaftServer]) -> str:
    return format_list(sorted(state.names[voter] for voter in voters))
