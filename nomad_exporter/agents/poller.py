"""Polls: which sources of an agent are polled, and the readings. No threads, no schedule, no sleeping."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from enum import Enum
from typing import Any, Protocol

from msgspec import structs

from nomad_exporter.agents.events import Change
from nomad_exporter.agents.snapshot import NodeName, Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.naming import request_name
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, A, Reply, Source
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.schedule.timetable import PollOutcome

_log = logs.get_logger(__name__)


class Wire(Protocol):
    """What a poll needs of a transport: a GET request with a timeout in seconds, and facts about its connections.

    ``closures`` is how often the agent has closed an idle connection. ``token`` is the one of the newest request.
    """

    @property
    def certificates(self) -> Certificates: ...

    @property
    def closures(self) -> int: ...

    @property
    def token(self) -> Secret | None: ...

    def get(self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False) -> Reply | Failure: ...


def sources_to_poll(snapshot: Snapshot, enabled: Iterable[Source[Any]]) -> tuple[Source[Any], ...]:
    """Return those of the ``enabled`` sources that an agent is polled for, as far as its snapshot shows."""
    return tuple(source for source in enabled if is_to_poll(snapshot, source))


def is_to_poll(snapshot: Snapshot, source: Source[Any]) -> bool:
    """Return whether an agent is polled for ``source`` if the source is enabled."""
    # This runs whenever a poll is due, and most sources need no look at the snapshot.
    if source.role is Role.SERVER and not snapshot.may_be_server:
        return False
    has_role = source.role is None or source.applies_to(snapshot.roles)
    return has_role and (not source.needs_leader or snapshot.reaches_leader)


def poll(
    source: Source[A], wire: Wire, clock: Clock, seconds: float, lateness: float = 0.0, previous: A | None = None
) -> Reading[A]:
    """Poll ``source`` once, with a timeout of ``seconds`` for all its requests together, and return the reading.

    ``lateness`` is the seconds since the poll was due; the reading includes it. ``previous`` is the newest answer.
    """
    began, closures, sizes = clock(), wire.closures, [0]

    def get(path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False) -> Reply | Failure:
        reply = wire.get(path, seconds, body_limit, accepts_gzip=accepts_gzip)
        sizes.append(0 if isinstance(reply, Failure) else reply.transferred_size)
        return reply

    outcome = source.poll(get, clock, seconds, previous)
    took, size = clock().since(began), sum(sizes)
    return Reading(
        source,
        outcome,
        began,
        took,
        lateness=lateness,
        certificates=wire.certificates,
        size=size,
        was_closed=wire.closures != closures,
    )


class PollGroup(Enum):
    """Agents that are polled at the same interval; those without a known role are among the ``OTHERS``.

    The value ends the name of a poll job.
    """

    ALL = ""
    CLIENTS = " of clients"
    OTHERS = " of others"


class Poller:
    """The polls of all agents: records every reading in ``store``.

    ``on_changes`` receives the changes of each reading that does not merely repeat the previous answer.
    ``find_wire`` returns the wire to an agent, or None if a reload has removed or changed the agent. ``tokens`` knows
    how long the exporter's tokens are valid. ``seconds`` is the timeout of one poll. ``sources`` are the sources that
    are enabled.

    Three functions ask for work ahead of its time. ``on_behind`` is called for each server that seems behind its
    leader. ``on_return`` is called when an agent responds again, and may be another process. ``on_membership_change``
    is called when a poll shows that the agents of the cluster have changed.
    """

    def __init__(
        self,
        *,
        store: Store[Any],
        find_wire: Callable[[Agent], Wire | None],
        tokens: Tokens,
        clock: Clock,
        seconds: float,
        sources: Collection[Source[Any]],
        on_changes: Callable[[Agent, Sequence[Change]], None],
        on_behind: Callable[[Agent], None] = lambda _: None,
        on_return: Callable[[Agent], None] = lambda _: None,
        on_membership_change: Callable[[Agent], None] = lambda _: None,
    ) -> None:
        self._store, self._find_wire, self._tokens, self._clock = store, find_wire, tokens, clock
        self._seconds, self._sources = seconds, sources
        self._on_changes = on_changes
        self._on_behind = on_behind
        self._on_return = on_return
        self._on_membership_change = on_membership_change

    def wants(self, agent: Agent, source: Source[Any], group: PollGroup = PollGroup.ALL) -> bool:
        """Return whether ``source`` is to be polled and the agent is in ``group``, as far as its snapshot shows."""
        snapshot = self._snapshot(agent)
        is_in_group = group is PollGroup.ALL or (group is PollGroup.CLIENTS) == (snapshot.roles == {Role.CLIENT})
        is_wanted = is_in_group and source in self._sources and is_to_poll(snapshot, source)
        return is_wanted and (not source.once_per_region or self._store.is_first_peer(agent))

    def poll(self, agent: Agent, source: Source[Any], lateness: float = 0.0) -> PollOutcome:
        """Poll ``source`` once, ``lateness`` seconds after the poll was due, and record the reading."""
        wire = self._find_wire(agent)
        if wire is None:
            return PollOutcome.COMPLETED
        before = self._snapshot(agent)
        previous = before[source].answer
        polled = poll(source, wire, self._clock, self._seconds, lateness, previous)
        _log.debug("polled", agent=agent.name, source=source, seconds=f"{polled.seconds:.3f}", bytes=polled.size)
        reading = with_node_name(polled, self._snapshot(agent).node_name, wire.get, self._clock, self._seconds)
        reading = self._with_token(agent, wire, reading)
        changes = self._store.record(agent, reading)
        if changes or reading.outcome != previous:
            self._on_changes(agent, changes)
        self._follow_up(before, reading)
        # A poll can also hang without a timeout, as in slow name resolution.
        is_slow = reading.seconds >= self._seconds / 2
        has_hung = isinstance(reading.outcome, Failure) and (is_slow or reading.outcome.reason is FailureReason.TIMEOUT)
        return PollOutcome.HUNG if has_hung else PollOutcome.COMPLETED

    def _follow_up(self, before: Snapshot, reading: Reading[Any]) -> None:
        """Ask for the work that a recorded reading makes urgent; ``before`` is the snapshot before its poll."""
        agent = before.agent
        if reading.source is HEALTH:
            if _has_returned(before, reading):
                self._on_return(agent)
            return
        if reading.source is SELF:
            for behind in self._store.find_behind(agent):
                self._on_behind(behind)
        if _has_other_membership(before, self._snapshot(agent)):
            self._on_membership_change(agent)

    def _with_token(self, agent: Agent, wire: Wire, reading: Reading[Any]) -> Reading[Any]:
        """Return ``reading`` with the validity of the token, if the agent has accepted one."""
        answer, token = reading.outcome, wire.token
        if not isinstance(answer, AgentSelf) or token is None or answer.acl_enabled is False:
            return reading
        remaining = max(0.0, self._seconds - self._clock().since(reading.began))
        return structs.replace(reading, token=self._tokens.find(agent.cluster, token, wire.get, remaining))

    def _snapshot(self, agent: Agent) -> Snapshot:
        entry = self._store.get(agent.name, agent.cluster)
        # After a reload, another agent can have the name.
        return entry.snapshot if entry and entry.snapshot.agent == agent else Snapshot(agent)


def _has_returned(before: Snapshot, health: Reading[Any]) -> bool:
    """Return whether a poll of ``health`` was answered after an interruption, perhaps by another process."""
    if isinstance(health.outcome, Failure):
        return False
    failure = before[HEALTH].failure
    if failure and failure.counts_as_lost_voter:
        return True
    # A gateway may close every connection. The polls that this adds are affordable only for the few servers.
    return health.was_closed and before.may_be_server


def _has_other_membership(before: Snapshot, after: Snapshot) -> bool:
    """Return whether gossip or the Raft configuration has changed, or another agent has begun to answer."""
    if after.other_agent and not before.other_agent:
        return True
    old_members = before[MEMBERS].answer
    new_members = after[MEMBERS].answer
    if old_members and new_members and old_members.members != new_members.members:
        return True
    old = before.server_answer
    new = after.server_answer
    return old is not None and new is not None and old.configuration != new.configuration


# Names of clients that do not report their own: requested beside polls of ``self``, and kept in the snapshot.


NAME_SECONDS = 1.0
"""The maximum timeout of a request; a client that reaches no server responds only after five seconds."""

NAME_RETRY_SECONDS = 60.0
"""The time between two requests for a name, after the first one failed."""


def with_node_name(
    reading: Reading[Any], known: NodeName | None, send: Send, clock: Clock, seconds: float
) -> Reading[Any]:
    """Return ``reading`` with the name of the client's node, if the answer lacks any name.

    ``known`` is the newest result of a request, None if there was none. The name of a node is requested once, within
    what is left of ``seconds`` since the poll began. A failed request leaves the answer without a name.
    """
    answer = reading.outcome
    if not isinstance(answer, AgentSelf) or answer.member or answer.node_name:
        return reading
    now = clock()
    node = known if known and known.node_id == answer.node_id else None
    if node is None or (not node.name and now.since(node.requested) >= NAME_RETRY_SECONDS):
        remaining = min(seconds - now.since(reading.began), NAME_SECONDS)
        node = NodeName(answer.node_id, request_name(answer.node_id, send, remaining), now)
    return structs.replace(reading, outcome=replace(answer, node_name=node.name), node_name=node)
