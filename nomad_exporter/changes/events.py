"""Events: what happened to an agent or a cluster, as typed values.

The log and the status page each derive their own text from an event.
``job_events.py`` has the events of jobs, and ``node_events.py`` those of nodes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.events import Change
from nomad_exporter.base.clock import Instant
from nomad_exporter.changes.job_events import AnyJobEvent, JobChange
from nomad_exporter.changes.node_events import NodeEvent
from nomad_exporter.nomad.agent import AgentKey, unique_name
from nomad_exporter.verdicts.cluster import ClusterStatus
from nomad_exporter.verdicts.quorum.state import VoterHealth
from nomad_exporter.verdicts.verdict import Verdict


@dataclass(frozen=True, slots=True)
class PollEvent:
    """A poll of an agent showed a change, such as a failure, a restart or a new leader."""

    agent: AgentKey
    change: Change


@dataclass(frozen=True, slots=True)
class VerdictEvent:
    """The verdict ``live`` or ``ready`` about an agent has a new reason."""

    agent: AgentKey
    verdict: Verdict


AgentEvent = PollEvent | VerdictEvent
"""An event about a single agent."""


@dataclass(frozen=True, slots=True)
class Voters:
    """The numbers of voters in a cluster."""

    total: int
    by_health: Mapping[VoterHealth, int]
    quorum_size: int


@dataclass(frozen=True, slots=True)
class Conflict:
    """The servers that contradict each other, and what to do about it."""

    servers: tuple[str, ...]
    remedy: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterEvent:
    """A cluster has a new status."""

    name: str
    region: str
    status: ClusterStatus
    previous_status: ClusterStatus | None = None
    """None if this is the first status of the cluster."""
    is_as_planned: bool = False
    """Whether the cluster lacks failure tolerance only because it was planned with too few voters."""
    voters: Voters | None = None
    """None if the voters are not known."""
    conflict: Conflict | None = None
    """None unless the status is ``CONFLICTING``."""


@dataclass(frozen=True, slots=True)
class CombinedEvent:
    """The same thing happened to several agents at once."""

    first: AgentEvent
    """The event of the first agent. It stands for the events of all the agents."""
    agents: tuple[AgentKey, ...]

    @property
    def agent_names(self) -> list[str]:
        """The names of the agents. A name that several of them have includes the cluster."""
        counts = Counter(name for _, name in self.agents)
        shared = {name for name, count in counts.items() if count > 1}
        return [unique_name(agent, shared) for agent in self.agents]


@dataclass(frozen=True, slots=True, kw_only=True)
class OmittedEvents:
    """An agent, a cluster or a region had more events of one kind than the log's rate limit allows."""

    subject: AgentKey
    """The agent. A cluster appears as an agent of the default cluster with a name like ``prod/east``."""
    event_name: str
    """The log field ``event`` of the omitted events."""
    count: int


LimitedEvent = AgentEvent | ClusterEvent | AnyJobEvent | NodeEvent
"""An event to which the limits of the log apply."""

FleetEvent = LimitedEvent | CombinedEvent | OmittedEvents
"""Any event that the log writes and the status page shows."""


def is_about_jobs(event: FleetEvent) -> bool:
    """Return whether an event is about jobs, and not about agents or clusters."""
    if isinstance(event, OmittedEvents):
        return isinstance(event.event_name, JobChange)
    return isinstance(event, AnyJobEvent)


class DatedEvent(NamedTuple):
    """An event, and the time at which it was logged."""

    at: Instant
    event: FleetEvent
