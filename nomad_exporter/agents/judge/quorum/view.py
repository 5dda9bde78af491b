"""Views: what one monitored server reports about itself and about its Raft group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from nomad_exporter.agents.contacts import repeated_contacts
from nomad_exporter.agents.gossip import guess_member, has_name_of, without_old_names
from nomad_exporter.agents.judge.server_health import (
    is_healthy,
    is_lost,
    is_unproven,
    is_unresponsive,
    may_be_other_server,
)
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.outdated import find_outdated
from nomad_exporter.agents.replication import Replication
from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import (
    AgentSelf,
    Autopilot,
    Health,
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


@dataclass(frozen=True, kw_only=True)
class View:
    """One monitored server at an instant: its identity, its health, and what it reports about its Raft group.

    An answer is *fresh* if the newest poll of its source succeeded and is not older than ``Thresholds.max_age``.
    """

    agent: str
    """The name under which the server is monitored."""
    cluster: str
    """The configured name of the cluster."""
    agent_self: AgentSelf
    """The newest answer to ``self``, however old."""
    is_fresh: bool
    """Whether ``agent_self`` is fresh."""
    is_outdated: bool
    """Whether ``agent_self`` may call the server a voter although it has lost its vote."""
    gossip: Members | None
    """The newest answer to ``members``; None unless it is fresh."""
    autopilot: Autopilot | None
    """The newest answer to ``autopilot``; None unless it is fresh."""
    repeated_contacts: frozenset[str]
    """The IDs of the servers for which ``autopilot`` only repeats an old last contact, which proves nothing."""
    replication: Replication | None
    """What the server stores and applies; None if ``agent_self`` is too old."""

    is_healthy: bool
    """Whether the server has recently reached its leader, and no later poll was without a response."""
    is_unresponsive: bool
    """Whether the newest polls had no response at all."""
    is_leader_unreachable: bool
    """Whether the newest poll of ``health`` found that the server knows a leader, but does not reach that leader."""
    is_process_down: bool
    """Whether the server refused the newest poll of ``health``, which shows that its process does not run."""
    is_unproven: bool
    """Whether the newest poll of ``health`` failed without showing whether the server runs, or is too old."""

    health_age: float
    """The age of the newest answer to ``health`` in seconds."""
    health_answered_at: Instant | None
    """When the newest answer to ``health`` arrived."""
    self_answered_at: Instant
    """When ``agent_self`` arrived."""
    stable_since: Instant | None
    """Since when the answers to ``self`` repeat the same leader and voters; None if the newest answer changed them."""
    unavailable_at: Instant | None
    """When the server last refused a connection, or a gateway reported it unavailable, after ``agent_self``."""
    changed_at: Instant | None
    """For a healthy server, when it last reported a change, such as another leader.

    For any other server, when it stopped reaching its leader. If that is not known, when it was last polled.
    """

    @cached_property
    def voters(self) -> tuple[RaftServer, ...]:
        """The voters of the Raft configuration that the server reports."""
        return self.agent_self.voters

    @cached_property
    def voter_keys(self) -> frozenset[ServerKey]:
        """The keys that identify these voters among the members of gossip."""
        return frozenset(map(server_key, self.voters))

    @property
    def leader(self) -> str:
        """The RPC address of the leader; empty if the server knows no leader."""
        return self.agent_self.leader_address

    @property
    def term(self) -> Number:
        """The Raft term; 0 if the server did not report it."""
        return self.agent_self.numbers.get("raft.term", 0)

    @cached_property
    def members(self) -> tuple[Member, ...]:
        """The members of gossip that the server reports, beginning with itself, and without old names."""
        members = tuple(without_old_names(self.gossip.members)) if self.gossip else ()
        if self.agent_self.member is None:
            return members
        return (self.agent_self.member, *members)

    @cached_property
    def members_of_region(self) -> tuple[Member, ...]:
        """The members in ``gossip`` that belong to the server's own region."""
        members = self.gossip.members if self.gossip else ()
        return tuple(member for member in members if member.region == self.agent_self.region)

    def is_view_of(self, server: RaftServer) -> bool:
        """Return whether ``server`` is the server that reported this view."""
        return self.agent_self.member is not None and is_same_server(server, self.agent_self.member)

    @cached_property
    def is_voter(self) -> bool:
        """Whether the server is a voter of the Raft configuration that it reports."""
        member = self.agent_self.member
        return member is not None and not self.voter_keys.isdisjoint(member_keys(member))

    def confirms(self, voter: RaftServer) -> bool:
        """Return whether this view is that of ``voter``, is healthy, and does not deny that the server has a vote."""
        if not (self.is_healthy and self.is_view_of(voter)):
            return False
        denies_its_vote = self.is_fresh and is_nonvoter(self.agent_self)
        return not denies_its_vote


def build_view(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> View | None:
    """Build the view of a server.

    Return None if the agent does not count as a server, has never answered ``self``, or is not the only agent at its
    address.
    """
    agent_self = snapshot.server_answer
    self_state = snapshot[SELF]
    if agent_self is None or self_state.answered is None:
        return None
    if snapshot.identity.has_several:  # The health may come from one server, and the ID from another.
        return None
    health_state = snapshot[HEALTH]
    is_server_healthy = is_healthy(snapshot, now, thresholds) and not may_be_other_server(snapshot)
    changed_at = snapshot.changed_at
    if not is_server_healthy:
        changed_at = snapshot.unhealthy_since or snapshot.last_poll_ended
    is_self_recent = self_state.age(now) <= thresholds.max_age
    unavailable_at = snapshot.history.unavailable_at
    return View(
        agent=snapshot.agent.name,
        cluster=snapshot.agent.cluster,
        agent_self=agent_self,
        is_fresh=_fresh_answer(self_state, now, thresholds) is not None,
        is_outdated=bool(unavailable_at or find_outdated(snapshot, thresholds.max_leader_contact)),
        gossip=_fresh_answer(snapshot[MEMBERS], now, thresholds),
        autopilot=_fresh_answer(snapshot[AUTOPILOT], now, thresholds),
        repeated_contacts=repeated_contacts(snapshot.contacts, snapshot[AUTOPILOT].answered or now),
        replication=snapshot.replication if is_self_recent else None,
        is_healthy=is_server_healthy,
        is_unresponsive=is_unresponsive(snapshot),
        is_leader_unreachable=_is_leader_unreachable(_fresh_answer(health_state, now, thresholds)),
        is_process_down=health_state.failure is not None and health_state.failure.reason is FailureReason.REFUSED,
        is_unproven=is_unproven(snapshot, now, thresholds),
        health_age=health_state.age(now),
        health_answered_at=health_state.answered,
        self_answered_at=self_state.answered,
        stable_since=snapshot.stable_since,
        unavailable_at=unavailable_at,
        changed_at=changed_at,
    )


def _is_leader_unreachable(health: Health | None) -> bool:
    if health is None or health.leader_reachable is not False:
        return False
    local_check = health.stale.checks.get(Role.SERVER)
    return local_check is not None and local_check.ok


def _fresh_answer(state: SourceState[A], now: Instant, thresholds: Thresholds) -> A | None:
    if state.failure or state.age(now) > thresholds.max_age:
        return None
    return state.answer


@dataclass(frozen=True, slots=True)
class UnseenServer:
    """A monitored server that has no view. Its identity is known only from discovery, or guessed from gossip."""

    agent: str
    keys: tuple[ServerKey, ...]
    """The keys that can identify the server in a Raft configuration."""
    is_unresponsive: bool
    is_lost: bool
    """Whether the server is unresponsive, and gossip says that it has failed or left."""


def build_unseen_server(snapshot: Snapshot) -> UnseenServer | None:
    """Return what discovery knows of an agent that has no view, or None unless discovery knows it as a server."""
    registration = snapshot.agent.registration
    if registration is None or registration.role is not Role.SERVER or not snapshot.may_be_server:
        return None
    return UnseenServer(
        agent=snapshot.agent.name,
        keys=registration.server_keys,
        is_unresponsive=is_unresponsive(snapshot),
        is_lost=is_lost(snapshot),
    )


def guess_unseen_servers(silent: Sequence[Snapshot], views: Sequence[View]) -> list[UnseenServer]:
    """Guess from the gossip of the ``views`` which server each ``silent`` agent is. Leave out ambiguous agents."""
    if not silent:
        return []  # That is the usual case, and every probe of the quorum gets here.
    with_view = {view.agent_self.name for view in views}
    members = [member for view in views for member in view.members if member.name not in with_view]
    not_given_up = {member.name for member in members if not member.is_given_up}
    guesses = {snapshot.agent.name: _guess_server(snapshot.agent, members) for snapshot in silent}
    claims = Counter(member.name for member in guesses.values() if member)
    return [
        UnseenServer(name, member_keys(member), is_unresponsive=True, is_lost=member.name not in not_given_up)
        for name, member in guesses.items()
        if member and claims[member.name] == 1
    ]


def _guess_server(agent: Agent, members: Sequence[Member]) -> Member | None:
    member = guess_member(agent, members)
    # An agent without a role may be a client on the host of a server.
    return member if member and (Role.SERVER in agent.roles or has_name_of(agent, member)) else None
