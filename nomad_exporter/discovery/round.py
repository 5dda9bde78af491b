"""The context of one round of discovery: how it asks agents, until when, and what the polls already know."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Protocol

from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.discovery.listed import ListedAgents
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.session import Read, Session, T
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.regions.lists import Listing

MAX_SERVERS = 7
"""The most servers that one step of a round asks, one after the other."""


class DiscoveryError(Exception):
    """A step of a round has ended in a ``failure``: a request failed, or its answer cannot be accepted."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure


class Ask(Protocol):
    """``RoundContext.ask`` for one agent."""

    def __call__(self, read: Read[T], /) -> T: ...


@dataclass(frozen=True, kw_only=True)
class RoundContext:
    """What one round of discovery works with. Durations are in seconds."""

    connect: Callable[[Agent], AbstractContextManager[PollTransport]]
    """Opens a transport to an agent, and closes it at the end of the ``with`` block."""
    clock: Clock
    timeout: float
    """The timeout of one request."""
    deadline: Instant
    """When the last request must have ended."""
    listed: Sequence[Agent] = ()
    """The agents of the cluster that the configuration lists."""
    polled: Sequence[Snapshot] = ()
    """The monitored agents of the cluster."""
    find_nodes: Callable[[str], Listing[Nodes, JudgedNodes] | None] = lambda _: None
    """Takes the name of a region of this cluster, and returns its list of nodes from the store of regions."""
    max_age: float = 0.0
    """How old a list from ``find_nodes`` may be for the round to use it."""

    @cached_property
    def listed_agents(self) -> ListedAgents:
        """The ``listed`` agents, with what they have answered."""
        return ListedAgents(self.listed, self.polled)

    def with_half_the_time(self) -> RoundContext:
        """Return the context with half of its remaining time, so that an agent that hangs leaves time for others."""
        now = self.clock()
        seconds_left = self.deadline.since(now)
        return replace(self, deadline=now + seconds_left / 2)

    def ask(self, transport: PollTransport, read: Read[T]) -> T:
        """Let ``read`` send its requests through ``transport``, and return the answer. Raises DiscoveryError."""
        seconds_left = self.deadline.since(self.clock())
        if seconds_left <= 0:
            raise DiscoveryError(Failure(FailureReason.TIMEOUT, "no time left to discover all agents"))
        session = Session(transport.get, self.clock, seconds_left)
        session.request_timeout = self.timeout
        outcome = read(session)
        if isinstance(outcome, Failure):
            raise DiscoveryError(outcome)
        return outcome

    def identify(self, agent: Agent) -> AgentSelf | Failure:
        """Return an agent's answer to ``self``, or the failure. Wait for at most half of the remaining time."""
        with self.connect(agent) as transport:
            return self._identify(transport)

    def identify_with_chain(self, agent: Agent) -> tuple[AgentSelf | Failure, Chain]:
        """Return the result of ``identify``, and the certificates at the agent's address, even if they are invalid."""
        with self.connect(agent) as transport:
            outcome = self._identify(transport)
            return outcome, transport.certificates.peer

    def _identify(self, transport: PollTransport) -> AgentSelf | Failure:
        try:
            return self.with_half_the_time().ask(transport, SELF.poll)
        except DiscoveryError as error:
            return error.failure
