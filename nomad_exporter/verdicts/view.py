"""Views: what each monitored server reports of its cluster, and which view to believe."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate
from typing import NamedTuple

from nomad_exporter.agents.replication import Replication, repeated_contacts
from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import (
    AgentSelf,
    Autopilot,
    Member,
    Members,
    RaftServer,
    Role,
    ServerKey,
    is_nonvoter,
    is_same_server,
    member_keys,
    server_key,
)
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, A
from nomad_exporter.nomad.stats import Number
from nomad_exporter.verdicts.verdict import Thresholds


@dataclass(frozen=True, kw_only=True)
class View:
    """One monitored server at an instant: its identity, its health, and its view of the cluster."""

    agent: str
    cluster: str
    """The configured name of the cluster."""
    agent_self: AgentSelf
    """The newest answer to ``self``, which may be old unless the view ``is_fresh``."""
    is_unresponsive: bool
    """Whether the newest polls had no response at all."""
    is_healthy: bool
    is_unproven: bool
    """Whether the newest polls prove nothing about the server."""
    is_fresh: bool
    replication: Replication | None
    """What the server stores and applies; None if its newest answer to ``self`` is too old."""
    health_age: float
    """The age of the newest health answer in seconds."""
    gossip: Members | None
    """The newest answer to ``members``; None unless it is fresh."""
    autopilot: Autopilot | None
    """The newest answer to ``autopilot``; None unless it is fresh."""
    repeated: frozenset[str]
    """The IDs of the servers of which this answer proves nothing, as it repeats an old one."""
    answered_at: Instant
    """When the newest answer to ``self`` arrived."""
    healthy_at: Instant | None
    """When the newest health answer arrived."""
    stable_since: Instant | None
    """When an answer to ``self`` first repeated the leader and the voters; None if the newest one changed them."""
    down_at: Instant | None
    """When the server, or a gateway in its place, last refused a connection."""
    is_dead: bool = False
    """Whether the server refused the newest poll of its health, so that its process does not run."""
    changed_at: Instant | None = None
    """Since when the server is not healthy. For a healthy server, when it last reported any change."""

    @cached_property
    def voters(self) -> tuple[RaftServer, ...]:
        return self.agent_self.voters

    @cached_property
    def voter_keys(self) -> frozenset[ServerKey]:
        """What identifies each voter among the members of gossip."""
        return frozenset(map(server_key, self.voters))

    @property
    def leader(self) -> str:
        """The RPC address of the leader; empty if the server knows no leader."""
        return self.agent_self.leader_address

    @property
    def term(self) -> Number:
        """The Raft term; 0 if the server did not report it."""
        return self.agent_self.numbers.get("raft.term", 0)

    @property
    def members(self) -> tuple[Member, ...]:
        """The members that the server reports, itself first."""
        own = self.agent_self.member
        return (*((own,) if own else ()), *(self.gossip.members if self.gossip else ()))

    @property
    def alive_servers(self) -> frozenset[tuple[str, str]]:
        """RPC address and ID of each member that is alive."""
        return frozenset(
            (member.address, member.id) for member in self.members if member.id and member.status == "alive"
        )

    def is_view_of(self, server: RaftServer) -> bool:
        """Return whether this is the view of ``server``."""
        return self.agent_self.member is not None and is_same_server(server, self.agent_self.member)

    @cached_property
    def is_of_voter(self) -> bool:
        """Whether the server is a voter of the Raft configuration that it reports."""
        member = self.agent_self.member
        return member is not None and not self.voter_keys.isdisjoint(member_keys(member))

    def confirms(self, voter: RaftServer, authoritative: View) -> bool:
        """Return whether this view proves that a voter of the ``authoritative`` view is healthy."""
        # A server that refused a connection, also that of a gateway, may have restarted, and may have left and returned
        # without a vote. So one of the two views must be newer than the refusal.
        may_have_restarted = self.down_at is not None and authoritative.answered_at.since(self.down_at) < 0
        return (
            self.is_healthy
            and self.is_view_of(voter)
            and not may_have_restarted
            and not (self.is_fresh and is_nonvoter(self.agent_self))
        )


@dataclass(frozen=True, slots=True)
class UnseenServer:
    """A monitored server without a view, whose identity is known from discovery."""

    agent: str
    keys: tuple[ServerKey, ...]
    """What can identify the server in a Raft configuration."""
    is_unresponsive: bool
    is_lost: bool


def build_unseen_server(snapshot: Snapshot) -> UnseenServer | None:
    """Return what discovery knows of an agent without a view; None unless discovery knows it as a server."""
    registration = snapshot.agent.registration
    if registration is None or registration.role is not Role.SERVER or not snapshot.may_be_server:
        return None
    return UnseenServer(
        agent=snapshot.agent.name,
        keys=registration.server_keys,
        is_unresponsive=is_unresponsive(snapshot),
        is_lost=is_lost(snapshot),
    )


def is_lost(server: Snapshot) -> bool:
    """Return whether a server does not respond, and gossip says that it has failed or left.

    Discovery may have guessed a wrong address for the server, so failed polls alone are not enough.
    """
    registration = server.agent.registration
    return registration is not None and registration.is_given_up and is_unresponsive(server)


def keeps_up(server: View, leader: View | None, thresholds: Thresholds) -> bool | None:
    """Return whether a server stores and applies what its ``leader`` commits; None if that is not known.

    ``leader`` is None if it is not monitored. Then autopilot must prove it, unless gossip alone is trusted.
    """
    replication = server.replication
    if replication is None:
        return None
    if replication.is_hanging or replication.lagging_answers >= thresholds.lagging_answers:
        return False
    if leader and leader.replication and replication.lacks_entries_of(leader.replication):
        return False
    if replication.may_hang or replication.lagging_answers:
        return None
    if leader and leader.replication and replication.may_have_delayed(leader.replication):
        return None
    if replication.is_compared or server is leader:
        return True
    if leader is None or leader.replication is None:
        return thresholds.autopilot or thresholds.trust_gossip or None
    # The answer came right after the exporter's start, or during an election. A server that has less than its leader
    # is behind, or its leader is busy.
    return replication.has_stored(leader.replication) or None


def build_view(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> View | None:
    """Build the view of an agent.

    Return None if the agent does not count as a server, has never answered self, or is not the only agent at its
    address.
    """
    agent_self = snapshot.server_answer
    answered_at = snapshot[SELF].answered
    if agent_self is None or answered_at is None:
        return None
    if snapshot.identity.has_several:  # The health may be that of one server, and the ID that of another.
        return None
    failure = snapshot[HEALTH].failure
    has_health = is_healthy(snapshot, now, thresholds)
    return View(
        agent=snapshot.agent.name,
        cluster=snapshot.agent.cluster,
        agent_self=agent_self,
        is_unresponsive=is_unresponsive(snapshot),
        is_healthy=has_health,
        is_unproven=_is_unproven(snapshot, now, thresholds),
        is_fresh=_fresh_answer(snapshot[SELF], now, thresholds) is not None,
        replication=snapshot.replication if snapshot[SELF].age(now) <= thresholds.max_age else None,
        health_age=snapshot[HEALTH].age(now),
        gossip=_fresh_answer(snapshot[MEMBERS], now, thresholds),
        autopilot=_fresh_answer(snapshot[AUTOPILOT], now, thresholds),
        repeated=repeated_contacts(snapshot.contacts, snapshot[AUTOPILOT].answered or now),
        answered_at=answered_at,
        healthy_at=snapshot[HEALTH].answered,
        stable_since=snapshot.stable_since,
        down_at=snapshot.history.down,
        is_dead=failure is not None and failure.reason is FailureReason.REFUSED,
        changed_at=snapshot.changed_at if has_health else snapshot.unhealthy_since or snapshot.last_poll_ended,
    )


def is_unresponsive(snapshot: Snapshot) -> bool:
    """Return whether the agent itself did not respond to its newest poll, not even with an error."""
    if snapshot.other_agent:
        return True
    # A failure such as an unknown host name proves nothing about the agent.
    failure = snapshot[HEALTH].failure
    return bool(failure and failure.counts_as_lost_voter) or _is_unresponsive_since_health(snapshot)


def is_healthy(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether a server has recently reported itself healthy through its leader and has responded since."""
    return (
        snapshot.reaches_leader
        and snapshot[HEALTH].age(now) <= thresholds.max_evidence_age
        and not _is_unresponsive_since_health(snapshot)
    )


def _is_unproven(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether nothing recent is known about the health: the fault is the exporter's, not the agent's."""
    if is_unresponsive(snapshot):
        return False
    failure = snapshot[HEALTH].failure
    return not failure.proves_life if failure else snapshot[HEALTH].age(now) > thresholds.max_evidence_age


def _is_unresponsive_since_health(snapshot: Snapshot) -> bool:
    """Return whether any later poll of the server itself was unresponsive."""
    # Other polls prove nothing: the server forwards them to the leader, which may be the unresponsive one.
    answered = snapshot[HEALTH].answered
    return any(
        state.failure.counts_as_lost_voter and state.last.began.since(answered) >= 0
        for state in snapshot.states.values()
        if not state.source.needs_leader and state.failure and state.last and answered
    )


def _fresh_answer(state: SourceState[A], now: Instant, thresholds: Thresholds) -> A | None:
    return state.answer if state.failure is None and state.age(now) <= thresholds.max_age else None


# Comparison: which views form a cluster, which is most likely to be right, and whether they conflict.


Cluster = tuple[View, ...]
"""The views of the monitored servers of one cluster."""

MAX_CONFIGURATIONS = 4
"""How many sets of voters healthy servers may report at a time; two or three while a cluster changes its voters."""


def group_by_cluster(views: Iterable[View]) -> list[Cluster]:
    """Group views into clusters: two views of one cluster name and region whose configurations share a voter.

    The views of clusters with different names are never joined, whatever they report.
    """
    labelled: dict[tuple[str, str], list[View]] = defaultdict(list)
    for view in views:
        labelled[view.cluster, view.agent_self.region].append(view)
    return [cluster for group in labelled.values() for cluster in _group_by_voter(group)]


def _group_by_voter(views: Iterable[View]) -> list[Cluster]:
    # The region's name does not identify a cluster: most regions are named "global".
    ungrouped = {view.agent: view for view in views}
    by_voter: dict[str, list[View]] = defaultdict(list)
    for view in ungrouped.values():
        for voter in view.voters:
            by_voter[voter.id].append(view)
    clusters = []
    while ungrouped:
        first = next(iter(ungrouped.values()))
        clusters.append(tuple(_take_connected(first, by_voter, ungrouped)))
    return clusters


def _take_connected(first: View, by_voter: dict[str, list[View]], ungrouped: dict[str, View]) -> Iterator[View]:
    """Remove the views connected to ``first`` by shared voters from both mappings, and yield them."""
    pending = [first]
    while pending:
        view = pending.pop()
        if ungrouped.pop(view.agent, None):
            yield view
            pending.extend(other for voter in view.voters for other in by_voter.pop(voter.id, ()))


def credible_views(cluster: Sequence[View]) -> Sequence[View]:
    """Return the views of voters of their own Raft configuration; if there is none, all views.

    Anything can report a configuration, such as a client that claims to be a server.
    """
    # One or two servers that returned at other addresses are not in the configuration by which they know themselves.
    return [view for view in cluster if view.is_of_voter] or cluster


def authoritative_view(cluster: Cluster) -> View | None:
    """Return the credible view that is most likely to be right; None if there is no view.

    Preferred, in this order: a fresh view, a healthy server, a higher term, the leader, a newer configuration, a higher
    commit index.
    """
    return max(credible_views(cluster), key=_authority, default=None)


def other_views(cluster: Cluster, authoritative: View) -> list[View]:
    """Return the best view of each other set of voters that a healthy server reports.

    After a change of the voters, some servers report the earlier ones until their next poll.
    """
    current = [view for view in credible_views(cluster) if view.is_healthy and view.is_fresh and view.voters]
    best = {view.voter_keys: view for view in sorted(current, key=_authority)}
    return [view for keys, view in best.items() if keys != authoritative.voter_keys]


_INDEXES = ("raft.latest_configuration_index", "raft.commit_index")


def _authority(view: View) -> tuple[bool, bool, float, bool, list[float], str]:
    # Health precedes the term: an isolated server may have increased its term alone. The term precedes leadership: the
    # leader of an older term has been replaced. The name makes the result independent of the order.
    numbers = view.agent_self.numbers
    indexes = [numbers.get(path, 0) for path in _INDEXES]
    return view.is_fresh, view.is_healthy, view.term, view.agent_self.is_leader, indexes, view.agent


def has_conflict(cluster: Sequence[View]) -> bool:
    """Return whether healthy servers with fresh and stable views contradict each other.

    They report different leaders or voters, or different servers at the address of a voter.
    """
    views = _stable_views(cluster)
    return len(set(map(_report, views))) > 1 or _has_two_servers_at_one_address(views)


def has_lasting_conflict(cluster: Sequence[View]) -> bool:
    """Return whether healthy servers still contradict each other after each report was stable."""
    # A server that was cut off until just now reports no leader, which contradicts nothing.
    views = [view for view in _stable_views(cluster) if view.leader]
    return _have_overlap(views) or _has_two_servers_at_one_address(views)


def _stable_views(cluster: Iterable[View]) -> list[View]:
    return [view for view in cluster if view.is_healthy and view.is_fresh and view.stable_since]


def _report(view: View) -> tuple[str, frozenset[ServerKey]]:
    """Return the leader and the voters that a server reports."""
    return view.leader, view.voter_keys


class _Span(NamedTuple):
    """From when a server's ``report`` was stable until it was repeated and the server healthy, in monotonic time."""

    begin: float
    end: float
    report: tuple[str, frozenset[ServerKey]]


def _have_overlap(views: Iterable[View]) -> bool:
    """Return whether two servers with different reports repeated them, and were healthy, after both were stable."""
    # Until then, one of them may report what was true before an election.
    spans = sorted(_stable_spans(views), key=lambda span: span.begin)
    # One comparison for each span is enough, with the one before it that ends last. If both have the same report, any
    # other report that lasted until then has already overlapped with that one.
    lasting = accumulate(spans, _later_end)
    return any(old.end >= new.begin and old.report != new.report for old, new in zip(lasting, spans[1:], strict=False))


def _later_end(one: _Span, other: _Span) -> _Span:
    return other if other.end > one.end else one


def _stable_spans(views: Iterable[View]) -> Iterator[_Span]:
    for view in views:
        if view.stable_since and view.healthy_at:
            span = _Span(
                view.stable_since.monotonic,
                min(view.answered_at.monotonic, view.healthy_at.monotonic),
                _report(view),
            )
            if span.begin <= span.end:
                yield span


def _has_two_servers_at_one_address(views: Sequence[View]) -> bool:
    # Below raft protocol 3, two clusters with the same private addresses have the same voter IDs. Only the members' IDs
    # show that their servers are not the same.
    addresses = {voter.address for view in views for voter in view.voters if voter.id == voter.address}
    servers = {server for view in views for server in view.alive_servers if server[0] in addresses}
    return len(servers) > len({address for address, _ in servers})
