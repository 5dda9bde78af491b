"""The fleet: the transport to each monitored agent, and the scheduled polls of its sources."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from nomad_exporter.agents.poller import Poller, PollGroup
from nomad_exporter.config.intervals import PollConfig
from nomad_exporter.config.model import Config
from nomad_exporter.nodes.pace import Pacer
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.nomad.client.transport import Transport, find_transport
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF, AgentSource
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll

BATCH_SIZE = 200
"""How many clients get their first polls before the next clients do."""


class Fleet:
    """The transports and the scheduled polls of the agents in the configuration that was last applied.

    ``connect`` returns a new transport to an agent. ``build_poller`` returns the poller for a configuration.
    The ``pacer`` chooses the intervals of the clients.
    """

    def __init__(
        self, connect: Callable[[Agent], Transport], build_poller: Callable[[Config], Poller], pacer: Pacer
    ) -> None:
        self.pacer = pacer
        self._connect = connect
        self._build_poller = build_poller
        self._config: Config | None = None
        self.poller: Poller
        self._transports: Mapping[AgentKey, Transport] = {}
        self._polls: Mapping[AgentKey, Sequence[ScheduledPoll]] = {}
        self._ordered_polls: list[ScheduledPoll] = []
        self.consul: Transport | None = None
        """The transport to Consul, if Consul is configured."""

    def apply(self, config: Config) -> None:
        """Switch to the agents of ``config``. An unchanged agent keeps its connections and its scheduled polls."""
        poller = self._build_poller(config)
        has_same_polls = self._config is not None and _has_same_polls(self._config, config)
        transports = {}
        polls = {}
        for agent in config.agents:
            kept = self.find_transport(agent)
            transports[agent.key] = kept or self._connect(agent)
            if kept and has_same_polls:
                polls[agent.key] = self._polls[agent.key]
            else:
                polls[agent.key] = self._schedule_polls(agent, poller.sources, config.poll)
        removed = [transport for key, transport in self._transports.items() if transports.get(key) is not transport]
        self._config = config
        self.poller = poller
        self._transports = transports
        self._polls = polls
        self._ordered_polls = _in_first_order(polls.values())
        for transport in removed:
            transport.close()
        self._switch_consul(config.checks.consul)

    def _switch_consul(self, consul: Agent | None) -> None:
        before = self.consul
        if before and before.agent == consul:
            return
        self.consul = self._connect(consul) if consul else None
        if before:
            before.close()

    def find_transport(self, agent: Agent) -> Transport | None:
        """Return the transport to an agent, or None if a reload has removed or changed the agent."""
        return find_transport(self._transports, agent)

    def scheduled_polls(self) -> list[ScheduledPoll]:
        """Return the polls of all agents, in the order in which they first run."""
        return self._ordered_polls

    def close(self) -> None:
        """Close all connections."""
        for transport in self._transports.values():
            transport.close()
        if self.consul:
            self.consul.close()

    def _schedule_polls(
        self, agent: Agent, sources: Collection[AgentSource[Any]], poll: PollConfig
    ) -> list[ScheduledPoll]:
        has_pace = agent.is_client and poll.long_intervals is not None
        target = (agent, has_pace)
        polls = []
        for source in sources:
            if source.role is Role.SERVER and agent.is_client:
                continue
            if agent.is_token_withheld and source is not HEALTH:
                continue  # As soon as the client has its token, the new polls run at once.
            for group, interval in _intervals(source, poll).items():
                task = _Task(self, agent, source, group)
                name = poll_name(agent, source, group)
                pace = task.interval if has_pace else None
                polls.append(
                    ScheduledPoll(name, interval, task.run, is_wanted=task.is_wanted, pace=pace, target=target)
                )
        return polls


@dataclass(frozen=True, slots=True)
class _Task:
    """The polls of one source of an agent.

    A reload replaces the poller, but keeps the scheduled polls of unchanged agents. So each call asks the ``fleet`` for
    its current poller.
    """

    fleet: Fleet
    agent: Agent
    source: AgentSource[Any]
    group: PollGroup

    def run(self, lateness: float) -> PollOutcome:
        outcome = self.fleet.poller.poll(self.agent, self.source, lateness)
        self.fleet.pacer.review(self.agent, self.source)
        return outcome

    def is_wanted(self) -> bool:
        return self.fleet.poller.wants(self.agent, self.source, self.group)

    def interval(self) -> float:
        return self.fleet.pacer.interval(self.agent, self.source)


def poll_name(agent: Agent, source: AgentSource[Any], group: PollGroup = PollGroup.ALL) -> str:
    """Return the name of a scheduled poll. With another address or ID, an agent gets a new poll that runs at once."""
    place = f"{agent.address} {agent.id}" if agent.id else agent.address
    return f"{agent.cluster}/{agent.name} {place} {source.name}{group.value}"


def _in_first_order(polls_by_agent: Collection[Sequence[ScheduledPoll]]) -> list[ScheduledPoll]:
    """Return the polls of all agents in the order in which they first run."""
    # The first polls of a large fleet take minutes, so the servers come first, and the clients follow in batches.
    batches = [[polls for polls in polls_by_agent if polls[0].pace is None]]
    with_pace = [polls for polls in polls_by_agent if polls[0].pace]
    batches += [with_pace[start : start + BATCH_SIZE] for start in range(0, len(with_pace), BATCH_SIZE)]
    # The health polls of a batch come first, so that its other polls can reuse their connections.
    return [poll for batch in batches for polls in zip_longest(*batch) for poll in polls if poll]


def usual_interval(source: AgentSource[Any], poll: PollConfig) -> float:
    """Return the interval between polls of ``source``, as it applies to a server."""
    return poll.health_interval if source is HEALTH else poll.interval


def find_rests(poll: PollConfig) -> Mapping[AgentSource[Any], float]:
    """Return how long a client may rest after a poll of each source. Empty if no client rests."""
    if poll.long_intervals is None:
        return {}
    return {
        HEALTH: poll.long_intervals.health - poll.health_interval,
        SELF: poll.long_intervals.agent_self - poll.interval,
    }


def _has_same_polls(before: Config, after: Config) -> bool:
    return before.poll == after.poll and before.thresholds == after.thresholds


def _intervals(source: AgentSource[Any], poll: PollConfig) -> Mapping[PollGroup, float]:
    """Return the interval between polls of ``source`` for each group of agents."""
    if source is not HEALTH or poll.client_health_interval is None:
        return {PollGroup.ALL: usual_interval(source, poll)}
    # Every agent gets a poll for both groups, because only its answers show its role, and the role can change.
    return {PollGroup.OTHERS: poll.health_interval, PollGroup.CLIENTS: poll.client_health_interval}
