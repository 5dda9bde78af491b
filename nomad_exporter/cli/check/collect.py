"""The polls of a check: all agents at the same time, within one deadline."""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial, reduce
from math import ceil
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any

from msgspec import structs

from nomad_exporter.agents.poller import Wire, poll, sources_to_poll
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.snapshot import Leadership, Reading, Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.app.open_files import raise_file_limit
from nomad_exporter.base import durations, logs
from nomad_exporter.base.clock import Clock, Instant, now
from nomad_exporter.cli.check.budget import UNLIMITED, Budget, plan_budget
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials, Warn
from nomad_exporter.nomad.client.sockets import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Health
from nomad_exporter.nomad.sources import HEALTH, SELF, Source

_log = logs.get_logger(__name__)

MAX_THREADS = 1000

GRACE_SECONDS = 0.1
"""How long a thread may take past the deadline to record its reading."""

NOT_POLLED = Failure(FailureReason.INTERNAL, "not polled: the time of the check was used up by other agents")
"""The failure of a poll that did not begin."""

CUT_SHORT = Failure(FailureReason.INTERNAL, "the check had too little time left to wait for a response")
"""The failure of a poll that timed out before the agent had had a fair time to respond."""

Connect = Callable[[Agent], Wire]
"""Returns the wire to an agent."""


def poll_agents(
    agents: Collection[Agent], configured: Iterable[Agent], sources: Collection[Source[Any]], seconds: float, warn: Warn
) -> Sequence[Snapshot]:
    """Poll the ``agents`` within ``seconds``, and of the ``configured`` ones those that the answers depend on."""
    credentials, network, deadline = SharedCredentials(warn=warn), Network(), now() + seconds
    budget = plan_budget(seconds, len(agents), raise_file_limit())
    connect = cache(lambda agent: Transport(agent, credentials, network, can_keep=budget.can_keep_connections))
    fleet = collect({agent: connect(agent) for agent in agents}, sources, now, seconds, budget)
    fleet = identify(fleet, connect, now, deadline, budget)
    fleet += poll_leaders(fleet, configured, connect, now, deadline, budget)
    return poll_again(fleet, connect, now, time.sleep, deadline, budget)


def collect(
    wires: Mapping[Agent, Wire],
    sources: Collection[Source[Any]],
    clock: Clock,
    seconds: float,
    budget: Budget = UNLIMITED,
) -> list[Snapshot]:
    """Poll ``sources`` once, and return a snapshot of each agent. Raises nothing.

    Returns after at most ``seconds`` and ``GRACE_SECONDS``. A poll that has not ended by then has timed out.
    A poll that did not begin, or that timed out after less than the fair time of the ``budget``, is a failure of the
    check and proves nothing about the agent.
    """
    began = clock()
    agents = {agent: _AgentPolls(agent, sources, budget) for agent in wires}
    # As many threads for an agent as sources to begin with: a leader that delays the response about health does not
    # shorten the time for the others.
    first = [(agent, polls) for source in sources for agent, polls in agents.items() if source in polls.first]
    # With more polls than threads, a poll gets less time, so that hanging agents leave time for all others.
    threads = min(MAX_THREADS, budget.max_threads)
    limit = seconds / max(1, ceil(len(first) / threads))
    tasks = [partial(_poll_claimed, polls, wires[agent], clock, began + seconds, limit) for agent, polls in first]
    _run_all(tasks, threads, clock, began + (seconds + GRACE_SECONDS))
    return [polls.snapshot_after(began, seconds) for polls in agents.values()]


def is_cut_short(failure: Failure) -> bool:
    """Return whether the failure is ``CUT_SHORT``, with or without a partial response."""
    return failure.detail == CUT_SHORT.detail


def identify(
    fleet: Iterable[Snapshot], connect: Connect, clock: Clock, deadline: Instant, budget: Budget = UNLIMITED
) -> list[Snapshot]:
    """Return the fleet after a poll of ``self`` of each agent that has no health endpoint.

    Nomad before 0.7 has none, and neither has another service.
    """
    unknown = [snapshot.agent for snapshot in fleet if _lacks_health(snapshot)]
    seconds = max(0.0, deadline.since(clock()))
    polled = collect({agent: connect(agent) for agent in unknown}, (SELF,), clock, seconds, budget)
    readings = {snapshot.agent: reading for snapshot in polled if (reading := snapshot[SELF].last)}
    return [apply(each, readings[each.agent])[0] if each.agent in readings else each for each in fleet]


def _lacks_health(snapshot: Snapshot) -> bool:
    failure = snapshot[HEALTH].failure
    return snapshot[SELF].last is None and failure is not None and failure.status == 404


@dataclass(frozen=True, slots=True)
class _Claim:
    """The begin of a poll: its timeout, and the CPU time of the process until then, both in seconds."""

    timeout: float
    cpu_seconds: float


class _AgentPolls:
    """The polls of one agent, shared by several threads: each source is claimed by one of them.

    ``first`` are the sources to poll before anything is known of the agent.
    """

    def __init__(self, agent: Agent, enabled: Collection[Source[Any]], budget: Budget) -> None:
        self._agent, self._enabled = agent, enabled
        self._budget = budget
        self._lock = threading.Lock()
        self._claimed: dict[Source[Any], _Claim] = {}
        self._readings: dict[Source[Any], Reading[Any]] = {}
        self.first = sources_to_poll(Snapshot(agent), enabled)

    def claim(self, timeout: float) -> Source[Any] | None:
        """Claim a source for a poll of ``timeout`` seconds; return None if the readings show no source that is left."""
        with self._lock:
            to_poll = sources_to_poll(self._snapshot(self._readings), self._enabled)
            source = next((source for source in to_poll if source not in self._claimed), None)
            if source:
                self._claimed[source] = _Claim(timeout, self._budget.cpu_clock())
            return source

    def record(self, reading: Reading[Any]) -> None:
        """Record the reading of a claimed source."""
        with self._lock:
            self._readings[reading.source] = self._without_unfair_timeout(reading)

    def _without_unfair_timeout(self, reading: Reading[Any]) -> Reading[Any]:
        """Return the reading, with ``CUT_SHORT`` in place of a timeout that says nothing about the agent."""
        claim = self._claimed[reading.source]
        # Only one thread of the process runs at a time, so the poll may have stood still while others computed.
        computed = self._budget.cpu_clock() - claim.cpu_seconds
        if max(0.0, claim.timeout - computed) >= self._budget.fair_seconds:
            return reading
        outcome = reading.outcome
        if isinstance(outcome, Failure) and outcome.reason is FailureReason.TIMEOUT:
            failure = replace(CUT_SHORT, has_partial_response=outcome.has_partial_response)
            return structs.replace(reading, outcome=failure)
        # A timeout on the path to the leader is an answer of health, which calls the server unhealthy.
        if isinstance(outcome, Health) and outcome.plain != outcome.stale and reading.seconds >= claim.timeout:
            return structs.replace(reading, outcome=replace(CUT_SHORT, has_partial_response=True))
        return reading

    def snapshot_after(self, began: Instant, seconds: float) -> Snapshot:
        """Return the snapshot after a timeout of ``seconds``; a source of ``first`` without a reading has failed."""
        with self._lock:
            missing = [source for source in self.first if source not in self._readings]
            missed = {source: self._missed_reading(source, began, seconds) for source in missing}
            return self._snapshot({**missed, **self._readings})

    def _missed_reading(self, source: Source[Any], began: Instant, seconds: float) -> Reading[Any]:
        if source not in self._claimed:
            return Reading(source, NOT_POLLED, began, seconds)
        timeout = Failure(FailureReason.TIMEOUT, f"no complete response within {durations.text(seconds)}")
        return self._without_unfair_timeout(Reading(source, timeout, began, seconds))

    def _snapshot(self, readings: Mapping[Source[Any], Reading[Any]]) -> Snapshot:
        # In the order of the sources, not of the readings: a failed poll of health counts only if no other is answered.
        ordered = [readings[source] for source in self._enabled if source in readings]
        return reduce(lambda before, reading: apply(before, reading)[0], ordered, Snapshot(self._agent))


def _poll_claimed(polls: _AgentPolls, wire: Wire, clock: Clock, deadline: Instant, limit: float) -> None:
    """Poll one source after the other, until no source is left to claim or no time."""
    while True:
        timeout = min(limit, deadline.since(clock()))
        source = polls.claim(timeout) if timeout > 0 else None
        if source is None:
            return
        polls.record(_poll(wire, clock, timeout, source))


def _poll(wire: Wire, clock: Clock, timeout: float, source: Source[Any]) -> Reading[Any]:
    """Poll a source once, for ``timeout`` seconds at most; return a bug as a failure, too."""
    began = clock()
    try:
        return _with_path(poll(source, wire, clock, timeout))
    except Exception as error:  # noqa: BLE001  # A bug in one poll must not end the other polls of the thread.
        _log.internal_error(error, during="poll", source=source.name)
        failure = Failure(FailureReason.INTERNAL, f"internal error: {type(error).__name__}")
        return Reading(source, failure, began, 0.0)


def _with_path(reading: Reading[Any]) -> Reading[Any]:
    """Return the reading with the path of an unusable file in place of its name: its reader is the user."""
    failure = reading.outcome
    if not isinstance(failure, Failure) or not failure.file:
        return reading
    return structs.replace(
        reading, outcome=replace(failure, detail=failure.detail.replace(Path(failure.file).name, failure.file, 1))
    )


def _run_all(tasks: Iterable[Callable[[], None]], max_threads: int, clock: Clock, deadline: Instant) -> None:
    """Run tasks on daemon threads until ``deadline``, and abandon those that run longer."""
    queue: SimpleQueue[Callable[[], None]] = SimpleQueue()
    for task in tasks:
        queue.put(task)
    threads = _start_threads(min(queue.qsize(), max_threads), partial(_run_queued, queue))
    for thread in threads:
        thread.join(max(0.0, deadline.since(clock())))


def _start_threads(number: int, target: Callable[[], None]) -> list[threading.Thread]:
    """Start at most ``number`` threads; fewer if the operating system refuses more."""
    started = []
    with suppress(RuntimeError):
        for _ in range(number):
            thread = threading.Thread(target=target, daemon=True)
            thread.start()
            started.append(thread)
    return started


def _run_queued(queue: SimpleQueue[Callable[[], None]]) -> None:
    with suppress(Empty):
        while True:
            queue.get_nowait()()


# Replication. After one answer, a server that stores nothing looks like one that follows a busy leader, so a server
# that seems behind is polled again.


LEADER_SECONDS = 1.0
"""The time to find the leader of a server among the other agents of the configuration."""

ANY_HOST = ""
"""The place of all servers of a cluster."""


def poll_leaders(
    fleet: Sequence[Snapshot],
    agents: Iterable[Agent],
    connect: Connect,
    clock: Clock,
    deadline: Instant,
    budget: Budget = UNLIMITED,
) -> list[Snapshot]:
    """Poll those of the ``agents`` that may be the leader of a server of the ``fleet``, and return their snapshots.

    Nobody is polled if every leader is in the fleet.
    """
    led, polled = {leader.leadership for leader in fleet if leader.is_leader}, {snapshot.agent for snapshot in fleet}
    missing = {snapshot.leadership for snapshot in fleet if snapshot.leadership} - led
    candidates = _find_candidates(missing, (agent for agent in agents if agent not in polled)) if missing else set()
    seconds = min(LEADER_SECONDS, deadline.since(clock()) - REPLICATION_SECONDS)
    if seconds <= 0:
        return []
    return collect({agent: connect(agent) for agent in candidates}, (SELF,), clock, seconds, budget)


def _find_candidates(missing: Iterable[Leadership], agents: Iterable[Agent]) -> set[Agent]:
    """Return the agents at the hosts of these leaders; for a host without one, all possible servers of the cluster."""
    places: dict[tuple[str, str], list[Agent]] = defaultdict(list)
    for agent in agents:
        if not agent.is_client:
            places[agent.cluster, agent.address.host].append(agent)
            places[agent.cluster, ANY_HOST].append(agent)
    hosts = {(cluster, address.rpartition(":")[0].strip("[]")) for cluster, address in missing}
    chosen = {place if place in places else (place[0], ANY_HOST) for place in hosts}
    return {agent for place in chosen for agent in places.get(place, ())}


def poll_again(
    fleet: Sequence[Snapshot],
    connect: Connect,
    clock: Clock,
    sleep: Callable[[float], object],
    deadline: Instant,
    budget: Budget = UNLIMITED,
) -> Sequence[Snapshot]:
    """Return the fleet after a second poll of each server that seems behind its leader, if there is time for it."""
    leaders = {snapshot.leadership: snapshot for snapshot in fleet if snapshot.is_leader}
    pairs = [(server, leaders[server.leadership]) for server in fleet if server.leadership in leaders]
    behind = {server.agent: leader for server, leader in pairs if server.replication.seems_behind(leader.replication)}
    # A leader that commits nothing leaves no follower behind.
    behind |= {leader.agent: leader for leader in leaders.values() if leader.replication.needs_second_look}
    answers = [answered for leader in behind.values() if (answered := leader[SELF].answered)]
    if not answers:
        return fleet
    # From then on, even the follower of a busy leader has what the leader had committed at its answer.
    due = max(answers, key=lambda at: at.monotonic) + REPLICATION_SECONDS
    if deadline.since(due) <= 0:
        return fleet
    sleep(max(0.0, due.since(clock())))
    polled = collect({agent: connect(agent) for agent in behind}, (SELF,), clock, deadline.since(clock()), budget)
    again = {snapshot.agent: snapshot for snapshot in polled}
    return [_update(each, again[each.agent], behind[each.agent]) if each.agent in again else each for each in fleet]


def _update(before: Snapshot, again: Snapshot, leader: Snapshot) -> Snapshot:
    """Return the snapshot of a server after its second poll, compared with the first answer of its leader."""
    reading = again[SELF].last
    if reading is None:
        return before
    answer = reading.outcome
    committed = leader.committed_before(reading.began, answer) if isinstance(answer, AgentSelf) else None
    after, _ = apply(before, reading, committed)
    return after
