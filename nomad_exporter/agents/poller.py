"""The poller: decides which sources of an agent to poll, polls them, and records the readings. It has no threads."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, NamedTuple, Protocol

from msgspec import structs

from nomad_exporter.agents.judge.ready import HEARTBEAT_TTL
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.nomad_names import with_node_name
from nomad_exporter.agents.outdated import find_outdated, has_returned, is_first_answer_of_follower
from nomad_exporter.agents.rpc_probe import with_rpc_error
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Agent, RegionKey, Secret
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.reply import JobsToken
from nomad_exporter.nomad.session import Read, Session
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, A, AgentSource, Reply, Source
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.output.events.event import Event
from nomad_exporter.schedule.timetable import PollOutcome

PAUSE_SECONDS = 15.0
"""If a poll fails so long after its deadline, the exporter was paused meanwhile, and the failure proves nothing."""

_log = logs.get_logger(__name__)


class PollTransport(Protocol):
    """What a poll needs of a transport: a GET request with a timeout in seconds, and facts about its connections.

    ``closures`` is how often the agent has closed an idle connection. The tokens are those that were sent last.
    """

    has_own_tls: bool | None

    @property
    def certificates(self) -> Certificates: ...

    @property
    def closures(self) -> int: ...

    @property
    def token(self) -> Secret | None: ...

    @property
    def jobs_token(self) -> Secret | None: ...

    def get(
        self,
        path: str,
        seconds: float,
        body_limit: int,
        *,
        accepts_gzip: bool = False,
        with_jobs_token: JobsToken = False,
    ) -> Reply | Failure: ...


def sources_to_poll(snapshot: Snapshot, enabled: Iterable[AgentSource[Any]]) -> tuple[AgentSource[Any], ...]:
    """Return the ``enabled`` sources that apply to an agent, as far as its snapshot shows."""
    return tuple(source for source in enabled if is_to_poll(snapshot, source))


def is_to_poll(snapshot: Snapshot, source: Source[Any]) -> bool:
    """Return whether ``source`` applies to an agent, as far as its snapshot shows."""
    # This runs whenever a poll is due. Most sources apply to every agent, so the snapshot is read only if needed.
    if snapshot.agent.is_token_withheld:
        return source is HEALTH
    if source.role is Role.SERVER and not snapshot.may_be_server:
        return False
    if source.role is not None and not source.applies_to(snapshot.roles):
        return False
    return not source.needs_leader or snapshot.reaches_leader


def poll(
    source: AgentSource[A], transport: PollTransport, clock: Clock, seconds: float, lateness: float = 0.0
) -> Reading[A]:
    """Poll a source of an agent once, and return the reading."""
    return take_reading(source, source.poll, transport, clock, seconds, lateness)


def take_reading(
    source: Source[A], read: Read[A], transport: PollTransport, clock: Clock, seconds: float, lateness: float = 0.0
) -> Reading[A]:
    """Call ``read`` with a new session of ``seconds``, and return the outcome as a reading of ``source``.

    ``lateness`` is the time in seconds since the poll was due.
    """
    session = Session(transport.get, clock, seconds)
    closures_before = transport.closures
    outcome = read(session)
    return Reading(
        source,
        outcome,
        session.began,
        seconds=clock().since(session.began),
        lateness=lateness,
        certificates=transport.certificates,
        size=session.transferred_size,
        was_closed=transport.closures != closures_before,
        date=session.date,
    )


def log_poll(agent: Agent, reading: Reading[Any]) -> None:
    """Write the debug line about one poll."""
    fields: dict[str, Any] = {"source": reading.source, "seconds": f"{reading.seconds:.3f}", "bytes": reading.size}
    if agent.cluster != DEFAULT_CLUSTER:
        fields["nomad_cluster"] = agent.cluster
    _log.debug("polled", agent=agent.name, **fields)


def has_hung(reading: Reading[Any], timeout: float) -> bool:
    """Return whether a poll occupied its thread for long and then failed."""
    if not isinstance(reading.outcome, Failure):
        return False
    # A poll can also hang without a timeout, for example in slow name resolution.
    return reading.outcome.reason is FailureReason.TIMEOUT or reading.seconds >= timeout / 2


class PollGroup(Enum):
    """Agents that are polled at the same interval. The value is the end of the name of a scheduled poll."""

    ALL = ""
    CLIENTS = " of clients"
    OTHERS = " of others"

    def includes(self, snapshot: Snapshot) -> bool:
        """Return whether an agent is in this group. An agent without a known role is among the ``OTHERS``."""
        if self is PollGroup.ALL:
            return True
        is_only_client = snapshot.roles == {Role.CLIENT}
        if self is PollGroup.CLIENTS:
            return is_only_client
        return not is_only_client


class PollReport(NamedTuple):
    """What a recorded poll of an agent has changed or shown. Its receiver decides what follows from that."""

    agent: Agent
    events: Sequence[Event]
    is_routine: bool
    """Whether the poll has no events, and tells nothing that a verdict needs at once."""
    behind: Sequence[Agent]
    """The servers that seem behind their leader, or may still be catching up."""
    has_returned: bool
    """Whether the agent responds or reaches a leader again, and may be another process than before."""
    has_membership_changed: bool
    """Whether an agent has joined or left the cluster, or a server has stopped or resumed responding."""
    changed_regions: Sequence[RegionKey]
    """The regions that the agent has joined or left as a server."""
    accepted_token: tuple[RegionKey, Secret] | None
    """The token that an agent with ACLs has just accepted, and the agent's region."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Poller:
    """Polls agents, and records every reading in ``store``."""

    store: Store[Any]
    find_transport: Callable[[Agent], PollTransport | None]
    """Returns the transport to an agent, or None if a reload has removed or changed the agent."""
    tokens: Tokens
    """Knows how long the exporter's tokens are valid, and whether they may do too much."""
    clock: Clock
    seconds: float
    """The timeout of one poll."""
    sources: Collection[AgentSource[Any]]
    """The enabled sources."""
    rests: Mapping[AgentSource[Any], float] = field(default_factory=dict)
    """How long a client may rest after a poll of each source. Empty if no client rests."""
    has_large_fleet: bool = False
    """Whether thousands of clients can fail at once, so that the failure of one client must cause no further work."""
    max_leader_contact: float = Thresholds.max_leader_contact
    """A server that has not heard from its leader for longer than this gives an outdated answer to ``self``."""
    on_report: Callable[[PollReport], None]
    """Receives the report of each poll, in the thread of the poll, after the store has the reading."""

    def wants(self, agent: Agent, source: AgentSource[Any], group: PollGroup = PollGroup.ALL) -> bool:
        """Return whether ``source`` is to be polled and the agent is in ``group``, as far as its snapshot shows."""
        snapshot = self._snapshot(agent)
        return group.includes(snapshot) and source in self.sources and is_to_poll(snapshot, source)

    def poll(self, agent: Agent, source: AgentSource[Any], lateness: float = 0.0) -> PollOutcome:
        """Poll ``source`` once, ``lateness`` seconds after the poll was due, and record the reading."""
        transport = self.find_transport(agent)
        if transport is None:
            return PollOutcome.COMPLETED
        before = self._snapshot(agent)
        if last_answer := before[SELF].answer:
            transport.has_own_tls = bool(last_answer.tls_http)
        reading = poll(source, transport, self.clock, self.seconds, lateness)
        if isinstance(reading.outcome, Failure) and reading.seconds > self.seconds + PAUSE_SECONDS:
            reading = poll(source, transport, self.clock, self.seconds, lateness)
        log_poll(agent, reading)
        current = self._snapshot(agent)  # Polls of other sources may have ended meanwhile.
        reading = with_node_name(reading, current.node_name, transport.get, self.clock, self.seconds)
        token = transport.token
        reading = self._with_token(agent, transport, token, reading)
        if self.rests and agent.is_client:
            reading = structs.replace(reading, rest=self.rests[source])
        is_one_of_thousands = self.has_large_fleet and agent.is_client
        if not is_one_of_thousands:
            reading = with_rpc_error(reading, before[SELF].answer, transport.get, self.clock, self.seconds)
        if source is HEALTH and _may_be_from_other_process(current, reading):
            # Poll self before the health is recorded, so that no verdict joins the answers of two processes.
            self.poll(agent, SELF)
        events = self.store.record(agent, reading)
        after = self._snapshot(agent)
        report = PollReport(
            agent,
            events,
            is_routine=not events and (is_one_of_thousands or _is_routine(before, reading)),
            behind=self._find_behind(after, source),
            has_returned=source is HEALTH and _is_back(before, after, reading),
            has_membership_changed=_has_membership_changed(before, after, source),
            changed_regions=_joined_or_left(before, after) if source is SELF else (),
            accepted_token=_accepted_token(agent, reading, token),
        )
        self.on_report(report)
        # No server may stop until the leader answers members. That poll may have failed during a restart.
        if source is SELF and after[MEMBERS].failure and _is_newly_elected(before, after):
            self.poll(agent, MEMBERS)
        if has_hung(reading, self.seconds):
            return PollOutcome.HUNG
        return PollOutcome.COMPLETED

    def _find_behind(self, polled: Snapshot, source: AgentSource[Any]) -> list[Agent]:
        behind = [polled.agent] if self._may_be_catching_up(polled) else []
        if source is SELF:
            behind += self.store.find_behind(polled.agent)
        return behind

    def _may_be_catching_up(self, snapshot: Snapshot) -> bool:
        """Return whether a server is healthy, and only another answer to ``self`` can show that it votes."""
        if not snapshot.reaches_leader or snapshot[SELF].failure:
            return False
        return is_first_answer_of_follower(snapshot) or find_outdated(snapshot, self.max_leader_contact) is not None

    def _with_token(
        self, agent: Agent, transport: PollTransport, token: Secret | None, reading: Reading[Any]
    ) -> Reading[Any]:
        """Return ``reading`` with what is known about the token, if the agent has accepted a token."""
        answer = reading.outcome
        if not isinstance(answer, AgentSelf) or token is None or answer.acl_enabled is False:
            return reading
        validity = self.tokens.find(agent.cluster, token, transport.get, self._seconds_left(reading))
        excess = None
        if answer.acl_enabled and (agent.is_client or Role.CLIENT in answer.roles):
            excess = self.tokens.find_excess(agent.cluster, token, transport.get, self._seconds_left(reading))
        return structs.replace(reading, token=validity, token_excess=excess)

    def _seconds_left(self, reading: Reading[Any]) -> float:
        """Return what is left of the timeout of the poll that has made ``reading``."""
        return max(0.0, self.seconds - self.clock().since(reading.began))

    def _snapshot(self, agent: Agent) -> Snapshot:
        entry = self.store.get(agent.name, agent.cluster)
        # After a reload, another agent can have the name.
        if entry and entry.snapshot.agent == agent:
            return entry.snapshot
        return Snapshot(agent)


def _is_routine(before: Snapshot, reading: Reading[Any]) -> bool:
    """Return whether a reading can wait for the watch's next regular tick.

    The clients of a fleet report new statistics all the time. If each of these readings requested an early tick, the
    exporter would judge the whole fleet every second.
    """
    previous_answer = before[reading.source].answer
    if reading.outcome == previous_answer:
        return True
    is_in_fleet = before.agent.is_discovered_client or before.rest > 0
    if not is_in_fleet:
        return False
    return _has_timely_heartbeat(previous_answer) and _has_timely_heartbeat(reading.outcome)


def _has_timely_heartbeat(answer: object) -> bool:
    """Return whether this is an answer to ``self`` in which the last heartbeat is younger than its TTL."""
    if not isinstance(answer, AgentSelf):
        return False
    age = answer.numbers.get("client.last_heartbeat", math.inf)
    ttl = answer.numbers.get(HEARTBEAT_TTL, 0.0)
    return age < ttl


def _is_back(before: Snapshot, after: Snapshot, health: Reading[Any]) -> bool:
    """Return whether the agent has answered ``health`` after an interruption, in which it may have restarted."""
    if isinstance(health.outcome, Failure):
        return False
    if has_returned(before, after):
        return True
    if not before.may_be_server:
        return False
    failure = before[HEALTH].failure
    if failure and failure.is_own:
        return True  # The exporter has seen nothing of the server for a while.
    # A quick restart can fall between two polls of health.
    self_failure = after[SELF].failure
    return self_failure is not None and (health.was_closed or self_failure.may_mean_restart)


def _may_be_from_other_process(before: Snapshot, health: Reading[Any]) -> bool:
    """Return whether this answer to ``health`` and the newest answer to ``self`` may come from different processes."""
    if isinstance(health.outcome, Failure) or before.agent.is_token_withheld:
        return False
    if before.agent.is_at_seed:
        return True  # A load balancer may have switched to another agent without closing the connection.
    previous = before[HEALTH].last
    if previous is None or before[SELF].failure:  # A poll of self that hangs must not delay the health.
        return False
    if before.may_be_server:
        return health.was_closed or before.history.may_have_restarted
    # Some gateways close every connection. To poll self each time is affordable for the servers, but not for clients.
    return health.was_closed and not previous.was_closed


def _accepted_token(agent: Agent, reading: Reading[Any], token: Secret | None) -> tuple[RegionKey, Secret] | None:
    answer = reading.outcome
    if token is None or not isinstance(answer, AgentSelf) or not answer.acl_enabled:
        return None
    return RegionKey(agent.cluster, answer.region), token


def _is_newly_elected(before: Snapshot, after: Snapshot) -> bool:
    has_new_term = after.replication.progress.term != before.replication.progress.term
    return after.is_leader and (has_new_term or not before.is_leader)


def _joined_or_left(before: Snapshot, after: Snapshot) -> list[RegionKey]:
    """Return the regions that an agent has joined or left as a server."""
    if before.server_region == after.server_region:
        return []
    return [region for region in (before.server_region, after.server_region) if region]


def _has_silence_changed(before: Snapshot, after: Snapshot) -> bool:
    """Return whether a server has just missed its second poll in a row, or responds again after that.

    Discovery must see this before gossip says "left", which it says both of a crash and of a planned removal.
    """
    return (before.consecutive_failures > 1) != (after.consecutive_failures > 1)


def _has_membership_changed(before: Snapshot, after: Snapshot, source: AgentSource[Any]) -> bool:
    """Return whether a poll shows a change among the agents of a cluster.

    A poll of health shows that a discovered server has fallen silent or is back. Other polls show a change of gossip or
    of the Raft configuration, or that another agent answers at the address.
    """
    if source is HEALTH:
        return before.agent.is_discovered and not before.agent.is_client and _has_silence_changed(before, after)
    if after.other_agent and not before.other_agent:
        return True
    old_members = before[MEMBERS].answer
    new_members = after[MEMBERS].answer
    if old_members and new_members and old_members.members != new_members.members:
        return True
    old = before.server_answer
    new = after.server_answer
    return old is not None and new is not None and old.configuration != new.configuration
