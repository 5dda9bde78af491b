"""The context of one round of discovery: how it asks agents, until when, and what the polls already know."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from nomad_exporter.agents.poller import Wire
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF, Reply, Source
from nomad_exporter.regions.listing import Listing
from nomad_exporter.regions.nodes.model import Nodes

Ask = Callable[[Source[Any]], Any]
"""Polls a source of one agent, and returns the answer. Raises Unanswered."""

MAX_SERVERS = 7
"""How many servers of a region a round asks in turn."""


class Unanswered(Exception):
    """A request of discovery that ended in a ``failure``."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure


_NO_TIME_LEFT = Failure(FailureReason.TIMEOUT, "no time left to discover all agents")


@dataclass(frozen=True, kw_only=True)
class RoundContext:
    """What one round of discovery works with. Durations are in seconds."""

    connect: Callable[[Agent], AbstractContextManager[Wire]]
    clock: Clock
    timeout: float
    """The timeout of one request."""
    deadline: Instant
    listed: Sequence[Agent] = ()
    """The agents of the cluster that the configuration lists."""
    polled: Sequence[Snapshot] = ()
    """The monitored agents of the cluster."""
    find_nodes: Callable[[str], Listing[Nodes] | None] = lambda _: None
    """Returns the list of nodes of a region of this cluster from the store of regions, given the region's name."""
    max_age: float = 0.0
    """How old that list may be for the round to use it."""

    @cached_property
    def listed_agents(self) -> ListedAgents:
        """The ``listed`` agents, with what they have answered."""
        return ListedAgents(self.listed, self.polled)

    def with_half_the_time(self) -> RoundContext:
        """Return the context with half of its remaining time, so that an agent that hangs leaves time for others."""
        now = self.clock()
        return replace(self, deadline=now + self.deadline.since(now) / 2)

    def ask(self, wire: Wire, source: Source[Any]) -> Any:
        """Return the answer of an agent. Raises Unanswered."""

        def send(path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False) -> Reply | Failure:
            if seconds <= 0:
                return _NO_TIME_LEFT
            return wire.get(path, min(seconds, self.timeout), body_limit, accepts_gzip=accepts_gzip)

        outcome = source.poll(send, self.clock, self.deadline.since(self.clock()))
        if isinstance(outcome, Failure):
            raise Unanswered(outcome)
        return outcome

    def identify(self, agent: Agent) -> AgentSelf | Failure:
        """Return an agent's answer to ``self``, or the failure. Wait for at most half of the remaining time."""
        try:
            with self.connect(agent) as wire:
                answer: AgentSelf = self.with_half_the_time().ask(wire, SELF)
        except Unanswered as error:
            return error.failure
        return answer
