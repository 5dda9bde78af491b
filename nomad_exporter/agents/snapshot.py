"""Snapshots: immutable values with all that is known of one agent. A failed poll discards nothing.

Every poll makes several. They are Structs of msgspec, because a frozen dataclass takes ten times as long to replace.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Generic

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.budget import Budget
from nomad_exporter.agents.contacts import Contacts, update_contacts
from nomad_exporter.agents.history import History
from nomad_exporter.agents.identity import Identity
from nomad_exporter.agents.replication import Replication
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad import stats
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf, Autopilot, Role
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES, A, Source
from nomad_exporter.nomad.stats import Kind, Number
from nomad_exporter.nomad.token_validity import Validity

REGIONS_PER_HOUR = 16
"""Maximum number of regions of one agent in an hour: each is another cluster. A region changes only with a restart."""

_ONLY_CLIENT = frozenset({Role.CLIENT})
_NO_CERTIFICATES = Certificates()
_NO_HISTORY = History()
_NO_IDENTITY = Identity()
_NO_REPLICATION = Replication()
_REGIONS: Budget[str] = Budget(REGIONS_PER_HOUR, 3600.0)


@dataclass(frozen=True, slots=True)
class NodeName:
    """The result of a request for the name of a client's node; ``name`` is empty if the request failed."""

    node_id: str
    name: str
    requested: Instant


class Reading(Struct, Generic[A], frozen=True):
    """The outcome of one poll of one source: an answer or a failure."""

    source: Source[A]
    outcome: A | Failure
    began: Instant
    seconds: float
    """The duration of the poll."""
    lateness: float = 0.0
    """The seconds from when the poll was due until it began."""
    certificates: Certificates = _NO_CERTIFICATES
    node_name: NodeName | None = None
    """The newest result of a request for the node name, if the agent does not report its name."""
    token: Validity | None = None
    """The validity of the exporter's token, if it ends."""
    size: int = 0
    """How many bytes the agent sent for the response bodies, before any decompression."""
    was_closed: bool = False
    """Whether the agent had closed the connection that was to be used again."""

    @property
    def ended(self) -> Instant:
        """When the poll ended."""
        return self.began + self.seconds


class SourceState(Struct, Generic[A], frozen=True):
    """The polls of one source: the newest reading, the newest answer and its arrival, and the numbers of polls."""

    source: Source[A]
    last: Reading[A] | None = None
    evidence: Reading[A] | None = None
    """The newest reading that did not fail on the side of the exporter."""
    answer: A | None = None
    answered: Instant | None = None
    last_failure: tuple[Failure, Instant] | None = None
    """The newest failure and the end of its poll; a later answer does not discard it."""
    polls: int = 0
    failures: int = 0

    def after(self, reading: Reading[A]) -> SourceState[A]:
        """Return the state with ``reading`` added.

        A reading is only counted if the server had no leader, or if it began before the newest reading.
        """
        is_leaderless = isinstance(reading.outcome, Failure) and reading.outcome.is_leaderless
        if is_leaderless or (self.last and reading.began.monotonic < self.last.began.monotonic):
            return replace(self, polls=self.polls + 1, failures=self.failures + isinstance(reading.outcome, Failure))
        counted = replace(self, last=reading, polls=self.polls + 1)
        if isinstance(reading.outcome, Failure):
            evidence = self.evidence if reading.outcome.is_own else reading
            last_failure = reading.outcome, reading.ended
            return replace(counted, evidence=evidence, failures=self.failures + 1, last_failure=last_failure)
        return replace(counted, evidence=reading, answer=reading.outcome, answered=reading.ended)

    def cleared(self) -> SourceState[A]:
        """Return the state of a source that is no longer polled: only the numbers of polls."""
        if self.last is None:
            return self
        return replace(self, last=None, evidence=None, answer=None, answered=None, last_failure=None)

    @property
    def failure(self) -> Failure | None:
        """The failure of the newest poll; None if the newest poll succeeded, or if there was no poll."""
        return self.last.outcome if self.last and isinstance(self.last.outcome, Failure) else None

    def age(self, at: Instant) -> float:
        """Return the seconds since the newest answer arrived; infinite if there is no answer."""
        return at.since(self.answered) if self.answered else float("inf")


_UNPOLLED: Mapping[Source[Any], SourceState[Any]] = {source: SourceState(source) for source in SOURCES}


Leadership = tuple[str, str]
"""The configured name of a cluster, and the RPC address of its leader: the same for the leader and its followers."""


class Snapshot(Struct, frozen=True):
    """All that is known of one agent: ``snapshot[SELF]`` is the state of the source ``self``."""

    agent: Agent
    states: Mapping[Source[Any], SourceState[Any]] = {}
    """The states of the sources that were polled."""
    kinds: Mapping[str, Kind] = {}
    """The kinds of unknown stats, as inferred from their values."""
    certificates: Certificates = _NO_CERTIFICATES
    last_poll_ended: Instant | None = None
    """The latest end of a poll of any source."""
    consecutive_failures: int = 0
    """The polls of ``health`` in a row without any response."""
    unresponsive_at: Instant | None = None
    """When the newest of these polls ended."""
    stable_since: Instant | None = None
    """When an answer to ``self`` first repeated leader and raft configuration; None if the newest changed them."""
    identity: Identity = _NO_IDENTITY
    """Who answers ``self``."""
    other_agent: AgentSelf | None = None
    """The newest answer to ``self`` at the address of a discovered agent, if that answer had another ID."""
    unhealthy_since: Instant | None = None
    """When the first poll began after which the agent did not reach a leader; None while it reaches one."""
    changed_at: Instant | None = None
    """When the newest poll began that showed a change, such as another leader, or that the server has begun to lag."""
    region: str = ""
    """The agent's region as answered."""
    regions: Budget[str] = _REGIONS
    """The budget of changes of the region."""
    node_name: NodeName | None = None
    token: Validity | None = None
    """The validity of the token that the agent accepted last."""
    history: History = _NO_HISTORY
    """Updated by ``transitions.apply``, not by ``after``."""
    replication: Replication = _NO_REPLICATION
    """What a server stores and applies; updated likewise."""
    contacts: Contacts = {}
    """The last contacts in the answers to ``autopilot``."""
    news: Reading[Any] | None = None
    """The newest reading that was more than a repeated answer to ``health``; updated by ``transitions.apply``."""

    def __getitem__(self, source: Source[A]) -> SourceState[A]:
        """Return the state of ``source``."""
        return self.states.get(source) or _UNPOLLED[source]

    def after(self, reading: Reading[A]) -> Snapshot:
        """Return the snapshot with ``reading`` added."""
        failures = self._count_failures(reading)
        last, ended = self.last_poll_ended, reading.ended
        snapshot = replace(
            self,
            states={**self.states, reading.source: self[reading.source].after(reading)},
            certificates=reading.certificates,
            last_poll_ended=last if last and last.monotonic > ended.monotonic else ended,
            consecutive_failures=failures,
            unresponsive_at=ended if failures > self.consecutive_failures else self.unresponsive_at,
            node_name=reading.node_name or self.node_name,
        )
        if isinstance(reading.outcome, AgentSelf):
            snapshot = snapshot._learn(self[SELF].answer, reading.outcome, reading.token, reading.ended)
        if isinstance(reading.outcome, Autopilot):
            snapshot = replace(snapshot, contacts=update_contacts(self.contacts, reading.outcome, reading.ended))
        roles = snapshot.roles
        return snapshot.cleared(*(source for source in snapshot.states if roles and not source.applies_to(roles)))

    def cleared(self, *sources: Source[Any]) -> Snapshot:
        """Return the snapshot of an agent whose ``sources`` are not polled: only the numbers of polls are kept."""
        cleared = {source: self[source].cleared() for source in sources}
        return replace(self, states={**self.states, **cleared}) if cleared else self

    def _learn(self, before: AgentSelf | None, answer: AgentSelf, token: Validity | None, at: Instant) -> Snapshot:
        """Return the snapshot with what follows from a new answer to ``self``; ``before`` is the answer before.

        ``token`` is the validity of the token that the agent has accepted.
        """
        is_unchanged = before is not None and (before.leader_address, before.configuration) == (
            answer.leader_address,
            answer.configuration,
        )
        regions = self.regions.admit([answer.region] if answer.region else [], at)
        return replace(
            self,
            region=answer.region if answer.region in regions.admitted else self.region,
            regions=regions,
            token=token,
            kinds=stats.learn(self.kinds, answer.unknown),
            stable_since=(self.stable_since or at) if is_unchanged else None,
            # An answer that a newer one has overtaken shows nothing about the order of the IDs.
            identity=self.identity.after(answer) if self[SELF].answer is answer else self.identity,
        )

    def _count_failures(self, reading: Reading[Any]) -> int:
        """Return the number of polls of ``health`` in a row without any response."""
        failure = reading.outcome if isinstance(reading.outcome, Failure) else None
        if failure is None or failure.proves_life:
            return 0
        # A dead agent fails several sources at once. Only health is polled at an even interval, so only health counts.
        # Other failures, for example of DNS or of a token file, say nothing about the agent.
        is_counted = reading.source is HEALTH and failure.counts_against_life
        return self.consecutive_failures + is_counted

    @property
    def source_states(self) -> tuple[SourceState[Any], ...]:
        """The states of all sources, in the order of ``SOURCES``; of one that few agents have only if it was polled."""
        return tuple(
            self[source] for source in SOURCES if self[source].polls or not (source.optional or source.once_per_region)
        )

    @property
    def roles(self) -> frozenset[Role]:
        """The agent's roles, from the newest answer to ``health`` or ``self``; empty if there is no answer."""
        health, agent_self = self[HEALTH], self[SELF]
        if health.answer and (not agent_self.answered or _answered(health) >= _answered(agent_self)):
            return health.answer.roles
        return agent_self.answer.roles if agent_self.answer else frozenset()

    @property
    def known_roles(self) -> frozenset[Role]:
        """The roles by which the agent is labelled and counted: as answered, else as configured; empty if unknown."""
        if self.agent.is_client:
            return _ONLY_CLIENT
        return self.roles or self.agent.roles

    @property
    def may_be_server(self) -> bool:
        """Whether the agent may count as a server: as a leader, a peer, a witness or the source of the nodes.

        A client runs the jobs of others and can claim anything. So an agent that is configured or discovered only as a
        client never counts as a server.
        """
        return not self.agent.is_client and self.roles != _ONLY_CLIENT

    @property
    def server_answer(self) -> AgentSelf | None:
        """The newest answer to ``self`` if the agent counts as a server; None for any other agent."""
        answer = self[SELF].answer
        if answer is None or Role.SERVER not in answer.roles or self.agent.is_client:
            return None
        return answer

    @property
    def known_region(self) -> str:
        """The agent's region as answered, however long ago, else as configured; empty if neither is known."""
        return self.region or self.agent.region

    @property
    def reaches_leader(self) -> bool:
        """Whether the newest poll of ``health`` found a healthy server that reaches its leader."""
        health = self[HEALTH]
        if health.answer is None or health.failure or self.other_agent:
            return False
        check = health.answer.plain.checks.get(Role.SERVER)
        return check is not None and check.ok and self.may_be_server

    @property
    def leadership(self) -> Leadership | None:
        """The leadership that this server claims or follows; None if it knows no leader."""
        answer = self.server_answer
        return (self.agent.cluster, answer.leader_address) if answer and answer.leader_address else None

    @property
    def own_leadership(self) -> Leadership | None:
        """The leadership that followers report if this server leads; None if the agent does not count as a server."""
        answer = self.server_answer
        return (self.agent.cluster, answer.member.address) if answer and answer.member else None

    @property
    def is_leader(self) -> bool:
        """Whether this server claims to lead."""
        answer = self.server_answer
        return answer is not None and answer.is_leader

    def committed_before(self, poll: Instant, follower: AgentSelf) -> Number | None:
        """Return the index that a ``follower`` of this leader must have stored by its ``poll``; None if not known."""
        answer = self[SELF].answer
        # A value from before a failed poll may be old. After a restart, the server may be that of a new cluster, whose
        # entries are counted from 1 again.
        if answer is None or self[SELF].failure or self.history.refused_at:
            return None
        is_same_cluster = not set(answer.configuration or ()).isdisjoint(follower.configuration or ())
        return self.replication.committed_before(poll) if is_same_cluster else None

    def is_silent_since(self, source: Source[Any]) -> bool:
        """Return whether the newest poll of ``health`` or ``self`` had no response, after ``source`` was answered."""
        if not (self[HEALTH].failure or self[SELF].failure):  # As for nearly all agents at every scrape.
            return False
        answered = self[source].answered
        return any(
            state.failure.counts_as_lost_voter and (answered is None or state.last.ended.since(answered) >= 0)
            for state in (self[HEALTH], self[SELF])
            if state.failure and state.last
        )

    @property
    def is_polled(self) -> bool:
        """Whether ``health`` and ``self`` were both polled, successfully or not."""
        return self[HEALTH].last is not None and self[SELF].last is not None


def _answered(state: SourceState[Any]) -> float:
    return state.answered.monotonic if state.answered else float("-inf")
