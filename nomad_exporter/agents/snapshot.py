"""Snapshots: immutable values with all that is known about one agent. A failed poll discards nothing.

Every poll creates several of these values. They are msgspec Structs, because replacing a field of a frozen dataclass
takes ten times as long.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Generic

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.budget import ValueBudget
from nomad_exporter.agents.contacts import Contacts, update_contacts
from nomad_exporter.agents.failover import Failover
from nomad_exporter.agents.history import History
from nomad_exporter.agents.identity import Identity
from nomad_exporter.agents.replication import Replication
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad import stats
from nomad_exporter.nomad.agent import UNKNOWN_REGION, Agent, RegionKey
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Autopilot, Role
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES, A, Source
from nomad_exporter.nomad.stats import Number, StatKind
from nomad_exporter.nomad.token_excess import Excess
from nomad_exporter.nomad.token_validity import Validity

REGIONS_PER_HOUR = 16
"""How many different regions one agent may report in an hour.

Each region adds the series of another cluster. A real agent changes its region only with a restart.
"""

_ONLY_CLIENT = frozenset({Role.CLIENT})
_USUAL_SOURCES = tuple(source for source in SOURCES if not source.optional)
_NO_CERTIFICATES = Certificates()
_NO_FAILOVER = Failover()
_NO_HISTORY = History()
_NO_IDENTITY = Identity()
_NO_REPLICATION = Replication()
_NEW_REGION_BUDGET: ValueBudget[str] = ValueBudget(REGIONS_PER_HOUR, 3600.0)


@dataclass(frozen=True, slots=True)
class NodeName:
    """The result of a request for the name of a client's node. ``name`` is empty if the request failed."""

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
    """The validity of the token that the poll has sent, if the token expires."""
    token_excess: Excess | None = None
    """What the exporter's token may do beyond reading agents and nodes, if the agent is a client."""
    size: int = 0
    """How many bytes the agent sent for the response bodies, before any decompression."""
    was_closed: bool = False
    """Whether the agent had closed the idle connection that this poll would have reused."""
    date: float | None = None
    """The Unix time that the agent's clock showed at some moment of the poll, rounded down to a second."""

    rest: float = 0.0
    """By how many seconds the next poll may be later than usual. Only a client of a fleet has a rest."""

    @property
    def ended(self) -> Instant:
        """When the poll ended."""
        return self.began + self.seconds


class SourceState(Struct, Generic[A], frozen=True):
    """The polls of one source: the newest reading, the newest answer and its arrival, and the numbers of polls."""

    source: Source[A]
    last: Reading[A] | None = None
    failure: Failure | None = None
    """The failure of the newest poll. None if the newest poll succeeded, or if there was no poll."""
    evidence: Reading[A] | None = None
    """The newest reading that says something about the agent. A failure on the exporter's side, as of DNS, does not."""
    answer: A | None = None
    answered: Instant | None = None
    rest: float = 0.0
    """The part of the newest answer's age that does not count, because the next poll was planned later than usual."""
    last_failure: tuple[Failure, Instant] | None = None
    """The newest failure and the end of its poll. A later answer does not discard the failure."""
    failing_since: Instant | None = None
    """When the first poll after the newest answer began, if that poll has failed."""
    polls: int = 0
    failures: int = 0

    def after(self, reading: Reading[A]) -> SourceState[A]:
        """Return the state with ``reading`` added.

        Two kinds of readings change nothing but the numbers of polls and failures: a reading that began before the
        newest reading, and a reading that failed because the server had no leader.
        """
        outcome = reading.outcome
        polls = self.polls + 1
        is_overtaken = self.last is not None and reading.began.monotonic < self.last.began.monotonic
        if not isinstance(outcome, Failure):
            if is_overtaken:
                return replace(self, polls=polls)
            answered = replace(self, answer=outcome, answered=reading.ended, rest=reading.rest)
            return replace(answered, polls=polls, last=reading, failure=None, failing_since=None, evidence=reading)
        counted = replace(self, polls=polls, failures=self.failures + 1)
        if is_overtaken or outcome.is_leaderless:
            return counted
        evidence = self.evidence if outcome.is_own else reading
        # A failed poll ends the rest, so the time from then on counts towards the age of the last answer.
        rest = min(self.rest, max(0.0, self.age(reading.began)))
        failed = replace(counted, last=reading, failure=outcome, last_failure=(outcome, reading.ended))
        return replace(failed, evidence=evidence, rest=rest, failing_since=self.failing_since or reading.began)

    @property
    def has_timed_out(self) -> bool:
        """Whether the newest poll ended in a timeout."""
        return self.failure is not None and self.failure.reason is FailureReason.TIMEOUT

    def with_partial_response(self) -> SourceState[A]:
        """Return the state in which the newest failure does not count as silence of the agent."""
        if self.failure is None:
            return self
        return replace(self, failure=dataclasses.replace(self.failure, has_partial_response=True))

    def cleared(self) -> SourceState[A]:
        """Return the state of a source that is no longer polled. Only the numbers of polls remain."""
        if self.last is None:
            return self
        return SourceState(self.source, polls=self.polls, failures=self.failures)

    def age(self, at: Instant) -> float:
        """Return the seconds since the newest answer arrived, or infinity if there is no answer."""
        return at.since(self.answered) if self.answered else math.inf

    def age_without_rest(self, at: Instant) -> float:
        """Return the ``age`` without the ``rest``. The limits on the age of an answer apply to this value."""
        return self.age(at) - self.rest


_UNPOLLED: Mapping[Source[Any], SourceState[Any]] = {source: SourceState(source) for source in SOURCES}


Leadership = tuple[str, str]
"""The configured name of a cluster, and the RPC address of its leader. A leader and its followers share this value."""


class Snapshot(Struct, frozen=True):
    """All that is known about one agent. For example, ``snapshot[SELF]`` is the state of the source ``self``."""

    agent: Agent
    states: Mapping[Source[Any], SourceState[Any]] = {}
    """The states of the sources that were polled."""
    kinds: Mapping[str, StatKind] = {}
    """The kinds of unknown stats, as inferred from their values."""
    certificates: Certificates = _NO_CERTIFICATES
    last_poll_ended: Instant | None = None
    """The latest end of a poll of any source."""
    consecutive_failures: int = 0
    """The number of polls of ``health`` in a row that had no response at all."""
    unresponsive_at: Instant | None = None
    """When the newest poll of ``health`` without any response ended."""
    stable_since: Instant | None = None
    """Since when the answers to ``self`` repeat the leader and the Raft configuration. None right after a change."""
    identity: Identity = _NO_IDENTITY
    """Who answers ``self``."""
    other_agent: AgentSelf | None = None
    """The newest answer to ``self`` at the address of a discovered agent, if that answer had another ID."""
    unhealthy_since: Instant | None = None
    """The beginning of the first poll that found the agent without a leader. None while it reaches a leader."""
    changed_at: Instant | None = None
    """When the newest poll began that showed a change, such as another leader, or that the server has begun to lag."""
    region: str = ""
    """The region that the agent has reported."""
    region_budget: ValueBudget[str] = _NEW_REGION_BUDGET
    """The regions that the agent has reported in this hour."""
    node_name: NodeName | None = None
    token: Validity | None = None
    """The validity of the token that the agent accepted last."""
    history: History = _NO_HISTORY
    """What later readings are compared with. ``transitions.apply`` updates this field, and ``after`` does not."""
    replication: Replication = _NO_REPLICATION
    """What a server stores and applies. ``transitions.apply`` updates this field, too."""
    failover: Failover = _NO_FAILOVER
    """How long the leaders of a server have led. ``transitions.apply`` updates this field, too."""
    contacts: Contacts = {}
    """The last contacts in the answers to ``autopilot``."""
    last_significant_reading: Reading[Any] | None = None
    """The newest reading that was more than a repeated answer to ``health``. ``transitions.apply`` updates it."""

    def __getitem__(self, source: Source[A]) -> SourceState[A]:
        """Return the state of ``source``."""
        return self.states.get(source) or _UNPOLLED.get(source) or SourceState(source)

    def after(self, reading: Reading[A]) -> Snapshot:
        """Return the snapshot with ``reading`` added."""
        ended = reading.ended
        last_poll_ended = ended
        if self.last_poll_ended and self.last_poll_ended.monotonic > ended.monotonic:
            last_poll_ended = self.last_poll_ended
        failures = self._count_failures(reading)
        snapshot = replace(
            self,
            states=self._states_after(reading),
            certificates=reading.certificates,
            last_poll_ended=last_poll_ended,
            consecutive_failures=failures,
            unresponsive_at=ended if failures > self.consecutive_failures else self.unresponsive_at,
            node_name=reading.node_name or self.node_name,
        )
        if isinstance(reading.outcome, AgentSelf):
            snapshot = snapshot._learn(self[SELF].answer, reading.outcome, reading.token, ended)
        if isinstance(reading.outcome, Autopilot):
            snapshot = replace(snapshot, contacts=update_contacts(self.contacts, reading.outcome, ended))
        return snapshot._without_sources_of_other_roles()

    def _states_after(self, reading: Reading[Any]) -> Mapping[Source[Any], SourceState[Any]]:
        """Return the states with ``reading`` added. A timeout is no silence while the agent answers ``health``.

        If the network loses large packets, only the short answers to ``health`` arrive. The first timeout of another
        source may also show that the agent has just frozen, so it counts as silence until ``health`` is answered again.
        """
        states = {**self.states, reading.source: self[reading.source].after(reading)}
        health = states.get(HEALTH)
        if health is None or health.last is None or health.failure:
            return states
        for source, state in states.items():
            if state.last is None or not state.has_timed_out:
                continue
            has_answered_since = health.last.began.since(state.last.began) > 0
            if has_answered_since or self.responds_despite_timeout(source):
                states[source] = state.with_partial_response()
        return states

    def responds_despite_timeout(self, source: Source[Any]) -> bool:
        """Return whether polls of ``source`` time out, although the agent goes on answering ``health``."""
        state = self[source]
        if state.failure is None or self[HEALTH].failure:
            return False
        return state.has_timed_out and state.failure.has_partial_response

    def _without_sources_of_other_roles(self) -> Snapshot:
        """Return the snapshot without what the agent answered while it had another role."""
        roles = self.roles
        if not roles:
            return self
        outdated = [source for source in self.states if not source.applies_to(roles)]
        if self.agent.is_token_withheld and self[SELF].last and Role.SERVER not in roles:
            # A client has taken the address of a dead server. Without a token, self is not polled again.
            outdated.append(SELF)
        return self.cleared(*outdated)

    def cleared(self, *sources: Source[Any]) -> Snapshot:
        """Return the snapshot without what is known from ``sources``, except for the numbers of polls."""
        if not sources:
            return self
        cleared = {source: self[source].cleared() for source in sources}
        return replace(self, states={**self.states, **cleared})

    def _learn(self, before: AgentSelf | None, answer: AgentSelf, token: Validity | None, at: Instant) -> Snapshot:
        """Return the snapshot with what follows from a new ``answer`` to ``self``.

        ``before`` is the previous answer. ``token`` is the validity of the token that the agent has accepted.
        """
        stable_since = None
        if before and before.leader_address == answer.leader_address and before.configuration == answer.configuration:
            stable_since = self.stable_since or at
        region_budget = self.region_budget.admit([answer.region] if answer.region else [], at)
        identity = self.identity
        # An answer that a newer answer has overtaken shows nothing about the order of the IDs.
        if self[SELF].answer is answer:
            identity = identity.after(answer)
        return replace(
            self,
            region=answer.region if answer.region in region_budget.admitted else self.region,
            region_budget=region_budget,
            token=token,
            kinds=stats.learn(self.kinds, answer.unknown),
            stable_since=stable_since,
            identity=identity,
        )

    def _count_failures(self, reading: Reading[Any]) -> int:
        """Return the number of polls of ``health`` in a row without any response, including this reading."""
        failure = reading.outcome
        if not isinstance(failure, Failure) or failure.proves_life:
            return 0
        # A dead agent fails several sources at once. Only health is polled at an even interval, so only health counts.
        # Other failures, for example of DNS or of a token file, say nothing about the agent.
        if reading.source is HEALTH and failure.counts_against_life:
            return self.consecutive_failures + 1
        return self.consecutive_failures

    @property
    def source_states(self) -> tuple[SourceState[Any], ...]:
        """The states of the sources that every agent has, followed by those of the other sources that were polled."""
        usual = [self[source] for source in _USUAL_SOURCES]
        others = [state for source, state in self.states.items() if source not in _USUAL_SOURCES]
        return (*usual, *others)

    @property
    def roles(self) -> frozenset[Role]:
        """The agent's roles in the newest answer to ``health`` or ``self``. Empty if there is no answer."""
        health = self[HEALTH]
        agent_self = self[SELF]
        if health.answer and (not agent_self.answered or _answered_at(health) >= _answered_at(agent_self)):
            return health.answer.roles
        if agent_self.answer:
            return agent_self.answer.roles
        return frozenset()

    @property
    def is_address_taken(self) -> bool:
        """Whether an agent other than the discovered one answers at the address."""
        # An answer to health has no ID, but it shows if a client answers in place of a discovered server.
        has_other_role = self.agent.is_discovered and not self.agent.is_client and self.roles == {Role.CLIENT}
        return self.other_agent is not None or has_other_role

    @property
    def known_roles(self) -> frozenset[Role]:
        """The roles by which the agent is labelled and counted. Empty if they are not known.

        These are the roles that the agent has reported, or else its configured roles. An agent that is configured or
        discovered as a client is always a client.
        """
        if self.agent.is_client:
            return _ONLY_CLIENT
        return self.roles or self.agent.roles

    @property
    def may_be_server(self) -> bool:
        """Whether the agent may count as a server: as a leader, as a peer, or as a source of facts about its cluster.

        A client runs the jobs of others and can claim anything. So an agent that is configured or discovered only as a
        client never counts as a server.
        """
        return not self.agent.is_client and self.roles != _ONLY_CLIENT

    @property
    def server_answer(self) -> AgentSelf | None:
        """The newest answer to ``self`` if the agent counts as a server. None for any other agent."""
        answer = self[SELF].answer
        if answer is None or Role.SERVER not in answer.roles or self.agent.is_client:
            return None
        return answer

    @property
    def known_region(self) -> str:
        """The region that the agent last reported, or else its configured region. Empty if neither is known."""
        return self.region or self.agent.region

    @property
    def node_id(self) -> str:
        """The ID of the agent's node. Empty if the agent is no client, or if its ID is not known."""
        if self.agent.is_discovered_client:
            return self.agent.id
        answer = self[SELF].answer
        return answer.node_id if answer else ""

    @property
    def server_region(self) -> RegionKey | None:
        """The region about which this server can be asked. None if the agent does not count as a server."""
        if self.server_answer is None:
            return None
        return RegionKey(self.agent.cluster, self.known_region or UNKNOWN_REGION)

    @property
    def reaches_leader(self) -> bool:
        """Whether the newest poll of ``health`` found a healthy server that reaches its leader."""
        health = self[HEALTH]
        if health.answer is None or health.failure or self.other_agent:
            return False
        check = health.answer.server_check
        return check is not None and check.ok and self.may_be_server

    @property
    def leadership(self) -> Leadership | None:
        """The leadership that this server claims or follows. None if it knows no leader."""
        answer = self.server_answer
        if answer is None or not answer.leader_address:
            return None
        return self.agent.cluster, answer.leader_address

    @property
    def own_leadership(self) -> Leadership | None:
        """The ``leadership`` that followers would report if this server led. None if the agent is not a server."""
        answer = self.server_answer
        if answer is None or answer.member is None:
            return None
        return self.agent.cluster, answer.member.address

    @property
    def is_leader(self) -> bool:
        """Whether this server claims to lead."""
        answer = self.server_answer
        return answer is not None and answer.is_leader

    def committed_before(self, poll: Instant, follower: AgentSelf) -> Number | None:
        """Return the index that a ``follower`` of this leader must have stored by its ``poll``, if that is known."""
        answer = self[SELF].answer
        # A value from before a failed poll may be old. After a restart, the server may be that of a new cluster, whose
        # entries are counted from 1 again.
        if answer is None or self[SELF].failure or self.history.refused_at:
            return None
        is_other_cluster = set(answer.configuration or ()).isdisjoint(follower.configuration or ())
        if is_other_cluster:
            return None
        return self.replication.committed_before(poll)

    def is_silent_since(self, source: Source[Any]) -> bool:
        """Return whether the agent has stopped responding since its newest answer to ``source``.

        That is the case if the newest poll of ``health`` or of ``self`` ended later and had no response.
        """
        for state in (self[HEALTH], self[SELF]):
            failure = state.failure
            if failure is None or state.last is None or not failure.counts_as_lost_voter:
                continue
            answered = self[source].answered
            if answered is None or state.last.ended.since(answered) >= 0:
                return True
        return False

    @property
    def rest(self) -> float:
        """By how many seconds the next poll of ``health`` may be later than usual."""
        newest = self[HEALTH].last
        return newest.rest if newest else 0.0

    @property
    def token_excess(self) -> Excess | None:
        """The excess of the token that this client accepted in the newest poll of ``self``. None after a failure."""
        reading = self[SELF].last
        return reading.token_excess if reading else None

    @property
    def acl_enabled(self) -> bool | None:
        """Whether the agent has ACLs enabled. None if it has not said so."""
        answer = self[SELF].answer
        return answer.acl_enabled if answer else None

    @property
    def is_polled(self) -> bool:
        """Whether ``health`` and ``self`` were both polled, successfully or not, as far as they may be polled."""
        if self[HEALTH].last is None:
            return False
        return self[SELF].last is not None or self.agent.is_token_withheld


def _answered_at(state: SourceState[Any]) -> float:
    return state.answered.monotonic if state.answered else -math.inf
