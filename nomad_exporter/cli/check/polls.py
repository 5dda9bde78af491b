"""One round of polls: all agents at the same time, within one deadline.

If the check itself runs out of time, the failed poll says so. Such a failure proves nothing about the agent.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from msgspec import structs

from nomad_exporter.agents.poller import PollTransport, poll, sources_to_poll
from nomad_exporter.agents.rpc_probe import with_rpc_error
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base import durations, logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check.budget import CheckBudget, run_until
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Health
from nomad_exporter.nomad.sources import AgentSource, Source

MAX_THREADS = 1000

GRACE_SECONDS = 0.1
"""How long a thread may take after the deadline to hand in its reading."""

REUSE_SHARE = 0.25
"""For what share of a round the second poll of a client waits for the connection of the first.

Two polls at once need two TLS handshakes, and handshakes take half of the time of a check about hundreds of clients.
"""

NOT_POLLED = Failure(FailureReason.INTERNAL, "not polled: the time of the check was used up by other agents")
"""The failure of a poll that never began."""

CUT_SHORT = Failure(
    FailureReason.INTERNAL, "the check had too little time left to wait for a response", is_cut_short=True
)
"""The failure of a poll that timed out before the agent had a fair time to respond."""

Readings = Mapping[AgentSource[Any], Reading[Any]]
"""The readings of one agent in one round, by source."""

_log = logs.get_logger(__name__)


def poll_once(
    transports: Mapping[Agent, PollTransport],
    sources: Collection[AgentSource[Any]],
    clock: Clock,
    seconds: float,
    budget: CheckBudget,
) -> Mapping[Agent, Readings]:
    """Poll each agent once for those of the ``sources`` that apply to it, and return the readings. Raises nothing.

    Return after at most ``seconds`` plus ``GRACE_SECONDS``. A poll that has not ended by then has timed out.
    """
    began = clock()
    deadline = began + seconds
    reuse_until = began + REUSE_SHARE * seconds
    polls = {agent: _AgentPolls(agent, transport, sources, clock, budget) for agent, transport in transports.items()}
    # A worker is one call of ``_AgentPolls.work``. An agent gets one worker for each of its ``initial_sources``, so
    # that a slow response about health leaves the other sources their full time. The first worker of every agent is
    # queued before any second worker.
    workers: list[_AgentPolls] = []
    for source in sources:
        workers += [agent_polls for agent_polls in polls.values() if source in agent_polls.initial_sources]
    # With more workers than threads, each poll gets a share of the time, so that hanging agents leave time for others.
    threads = min(MAX_THREADS, budget.max_threads)
    workers_per_thread = max(1, math.ceil(len(workers) / threads))
    max_timeout = seconds / workers_per_thread
    functions = [partial(agent_polls.work, deadline, max_timeout, reuse_until) for agent_polls in workers]
    run_until(deadline + GRACE_SECONDS, clock, functions, threads)
    return {agent: agent_polls.final_readings(began, seconds) for agent, agent_polls in polls.items()}


@dataclass(frozen=True, slots=True)
class _Claim:
    """The record that a thread has begun to poll a source, so that no other thread polls that source."""

    timeout: float
    """The timeout of the poll, in seconds."""
    cpu_seconds: float
    """The CPU time that the process had used when the poll began."""


class _AgentPolls:
    """The polls of one agent in one round. Several threads share the object, and one of them claims each source."""

    def __init__(
        self,
        agent: Agent,
        transport: PollTransport,
        sources: Collection[AgentSource[Any]],
        clock: Clock,
        budget: CheckBudget,
    ) -> None:
        self._agent = agent
        self._transport = transport
        self._sources = sources
        self._clock = clock
        self._budget = budget
        self._lock = threading.Lock()
        self._has_worker = False
        self._has_reading = threading.Event()
        self._claims: dict[Source[Any], _Claim] = {}
        self._readings: dict[AgentSource[Any], Reading[Any]] = {}
        self.initial_sources = sources_to_poll(Snapshot(agent), sources)
        """The sources that can be polled before the role of the agent is known."""

    def work(self, deadline: Instant, max_timeout: float, reuse_until: Instant) -> None:
        """Poll one unclaimed source after the other, until no source or no time is left.

        A client's second worker begins when the first poll has ended, but no later than ``reuse_until``.
        """
        with self._lock:
            is_second_worker = self._has_worker
            self._has_worker = True
        if is_second_worker and self._agent.is_client:
            self._has_reading.wait(reuse_until.since(self._clock()))
        while True:
            timeout = min(max_timeout, deadline.since(self._clock()))
            if timeout <= 0:
                return
            source = self._claim(timeout)
            if source is None:
                return
            reading = _poll_safely(source, self._transport, self._clock, timeout)
            with self._lock:
                self._readings[source] = self._excuse_unfair_timeout(reading)
            self._has_reading.set()

    def _claim(self, timeout: float) -> AgentSource[Any] | None:
        """Claim the next source for a poll of ``timeout`` seconds. Return None if no source is left."""
        with self._lock:
            for source in self._applicable_sources():
                if source not in self._claims:
                    self._claims[source] = _Claim(timeout, self._budget.cpu_clock())
                    return source
            return None

    def _applicable_sources(self) -> tuple[AgentSource[Any], ...]:
        """Return the sources that apply to the agent, as far as the readings of this round show its role and health."""
        if self._agent.is_client:
            # Only servers have further sources, and no answer makes a known client count as a server.
            return self.initial_sources
        snapshot = Snapshot(self._agent)
        for source in self._sources:
            if source in self._readings:
                snapshot, _ = apply(snapshot, self._readings[source])
        return sources_to_poll(snapshot, self._sources)

    def final_readings(self, began: Instant, seconds: float) -> Readings:
        """Return the readings after a round of ``seconds``, with a failure for each missing initial source."""
        with self._lock:
            readings = dict(self._readings)
            for source in self.initial_sources:
                if source not in readings:
                    readings[source] = self._missed_reading(source, began, seconds)
            return readings

    def _missed_reading(self, source: AgentSource[Any], began: Instant, seconds: float) -> Reading[Any]:
        if source not in self._claims:
            return Reading(source, NOT_POLLED, began, seconds)
        timeout = Failure(FailureReason.TIMEOUT, f"no complete response within {durations.text(seconds)}")
        return self._excuse_unfair_timeout(Reading(source, timeout, began, seconds))

    def _excuse_unfair_timeout(self, reading: Reading[Any]) -> Reading[Any]:
        """Return the reading, with ``CUT_SHORT`` for a timeout that came before ``CheckBudget.fair_seconds``."""
        claim = self._claims[reading.source]
        # Because of the GIL, the poll may have stood still while other threads computed. That time does not count.
        computing_seconds = self._budget.cpu_clock() - claim.cpu_seconds
        waiting_seconds = max(0.0, claim.timeout - computing_seconds)
        if waiting_seconds >= self._budget.fair_seconds:
            return reading
        outcome = reading.outcome
        if isinstance(outcome, Failure) and outcome.reason is FailureReason.TIMEOUT:
            failure = replace(CUT_SHORT, has_partial_response=outcome.has_partial_response)
            return structs.replace(reading, outcome=failure)
        # A poll of health can take two requests: ``plain`` involves the leader, and ``stale`` does not. If only
        # ``plain`` times out, the outcome is not a failure but an answer that calls the server unhealthy.
        if isinstance(outcome, Health) and outcome.plain != outcome.stale and reading.seconds >= claim.timeout:
            return structs.replace(reading, outcome=replace(CUT_SHORT, has_partial_response=True))
        return reading


def _poll_safely(source: AgentSource[Any], transport: PollTransport, clock: Clock, timeout: float) -> Reading[Any]:
    """Poll a source once. Return an internal error as a failed reading, too."""
    began = clock()
    try:
        reading = _with_full_path(poll(source, transport, clock, timeout))
        return with_rpc_error(reading, None, transport.get, clock, timeout)
    except Exception as error:  # noqa: BLE001  # A bug in one poll must not end the other polls of the thread.
        _log.internal_error(error, during="poll", source=source.name)
        failure = Failure(FailureReason.INTERNAL, f"internal error: {type(error).__name__}")
        return Reading(source, failure, began, 0.0)


def _with_full_path(reading: Reading[Any]) -> Reading[Any]:
    """Return the reading with the full path of an unusable credential file in its failure.

    A failure has only the name of the file, because the exporter shows failures to anybody. Only the user who has
    configured the path reads the output of a check.
    """
    failure = reading.outcome
    if not isinstance(failure, Failure) or not failure.file:
        return reading
    detail = failure.detail.replace(Path(failure.file).name, failure.file, 1)
    return structs.replace(reading, outcome=replace(failure, detail=detail))
