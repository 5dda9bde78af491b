"""Views: what each monitored server reports of its cluster, and which view to believe."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from nomad_exporter.agents.contacts import repeated_contacts
from nomad_exporter.agents.replication import Replication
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
from nomad_exporter.verdicts.server_health import (
    is_healthy,
    is_lost,
    is_unproven,
    is_unresponsive,
)
from nomad_exporter.verdicts.thresholds import Thresholds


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
        is_unproven=is_unproven(snapshot, now, thresholds),
        is_fresh=_fresh_answer(snapshot[SELF], now, thresholds) is not None,
        replication=snapshot.replication if snapshot[SELF].age(now) <= thresholds.max_age else None,
        health_age=snapshot[HEALTH].age(now),
        gossip=_fresh_answer(snapshot[MEMBERS], now, thresholds),
        autopilot=_fresh_answer(snapshot[AUTOPILOT], now, thresholds),
        repeated=repeated_contacts(snapshot.contacts, snapshot[AUTOPILOT].answered or now),
        answered_at=answered_at,
        healthy_at=snapshot[HEALTH].answered,
        stable_since=snapshot.stable_since,
        down_at=snapshot.history.unavailable_at,
        is_dead=failure is not None and failure.reason is FailureReason.REFUSED,
        changed_at=snapshot.changed_at if has_health else snapshot.unhealthy_since or snapshot.last_poll_ended,
    )


def _fresh_answer(state: SourceState[A], now: Instant, thresholds: Thresholds) -> A | None:
    return state.answer if state.failure is None and state.age(now) <= thresholds.max_age else None


# Comparison: which views form a cluster, which is most likely to be right, and whether they conflict.
