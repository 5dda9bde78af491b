"""How discovery asks an agent: within the deadline of a round, and with an exception instead of a failure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from typing import Any

from nomad_exporter.clock import Clock, Instant
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import Reply, Source
from nomad_exporter.polling.poller import Wire
from nomad_exporter.polling.snapshot import Snapshot

Ask = Callable[[Source[Any]], Any]
"""Polls a source of one agent, and returns the answer. Raises Unanswered."""


class Unanswered(Exception):
    """A request of discovery that ended in a ``failure``."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure


_NO_TIME_LEFT = Failure(FailureReason.TIMEOUT, "no time left to discover all agents")


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """The means of one round. Durations are in seconds."""

    connect: Callable[[Agent], AbstractContextManager[Wire]]
    clock: Clock
    timeout: float
    """That of one request."""
    deadline: Instant
    polled: Sequence[Snapshot] = ()
    """The monitored servers of the cluster."""
    max_age: float = 0.0
    """How old their list of nodes may be to be used."""

    def half(self) -> Round:
        """Return the round with half of its remaining time, so that an agent that hangs leaves time for others."""
        now = self.clock()
        return replace(self, deadline=now + self.deadline.since(now) / 2)

    def ask(self, wire: Wire, source: Source[Any]) -> Any:
        """Return the answer of an agent. Raises Unanswered."""

        def send(path: str, seconds: float, body_limit: int) -> Reply | Failure:
            return wire.get(path, min(seconds, self.timeout), body_limit) if seconds > 0 else _NO_TIME_LEFT

        outcome = source.poll(send, self.clock, self.deadline.since(self.clock()))
        if isinstance(outcome, Failure):
            raise Unanswered(outcome)
        return outcome
