"""The fleet: the transport to each monitored agent, and the scheduled polls of its sources."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import Any

from nomad_exporter.agents.poller import Poller, PollGroup
from nomad_exporter.config.intervals import PollConfig
from nomad_exporter.config.model import Config
from nomad_exporter.nomad.agent import Agent, AgentKey
from nomad_exporter.nomad.client.transport import Transport, find_transport
from nomad_exporter.nomad.sources import HEALTH, AgentSource
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll


class Fleet:
    """The transports and the scheduled polls of the agents in the configuration that was last applied.

    ``connect`` returns a new transport to an agent. ``build_poller`` returns the poller for a configuration.
    """

    def __init__(self, connect: Callable[[Agent], Transport], build_poller: Callable[[Config], Poller]) -> None:
        self._connect = connect
        self._build_poller = build_poller
        self._config: Config | None = None
        self._poller: Poller
        self._transports: Mapping[AgentKey, Transport] = {}
        self._polls: Mapping[AgentKey, Sequence[ScheduledPoll]] = {}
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
        self._poller = poller
        self._transports = transports
        self._polls = polls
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
        # The health polls of all agents come first, so that the other polls can reuse their connections.
        by_source = zip(*self._polls.values(), strict=True)
        return list(chain.from_iterable(by_source))

    def close(self) -> None:
        """Close all connections."""
        for transport in self._transports.values():
            transport.close()
        if self.consul:
            self.consul.close()

    def _schedule_polls(
        self, agent: Agent, sources: Collection[AgentSource[Any]], poll: PollConfig
    ) -> list[ScheduledPoll]:
        return [
            ScheduledPoll(
                name=poll_name(agent, source, group),
                interval=interval,
                action=partial(self._poll, agent, source),
                is_wanted=partial(self._wants, agent, source, group),
                target=agent,
            )
            for source in sources
            for group, interval in _intervals(source, poll).items()
        ]

    # A reload replaces the poller, but keeps the scheduled polls of unchanged agents. The scheduled polls therefore
    # call these two methods, which always use the current poller.

    def _poll(self, agent: Agent, source: AgentSource[Any], lateness: float) -> PollOutcome:
        return self._poller.poll(agent, source, lateness)

    def _wants(self, agent: Agent, source: AgentSource[Any], group: PollGroup) -> bool:
        return self._poller.wants(agent, source, group)


def poll_name(agent: Agent, source: AgentSource[Any], group: PollGroup = PollGroup.ALL) -> str:
    """Return the name of a scheduled poll. With another address or ID, an agent gets a new poll that runs at once."""
    place = f"{agent.address} {agent.id}" if agent.id else agent.address
    return f"{agent.cluster}/{agent.name} {place} {source.name}{group.value}"


def _has_same_polls(before: Config, after: Config) -> bool:
    return before.poll == after.poll and before.thresholds == after.thresholds


def _intervals(source: AgentSource[Any], poll: PollConfig) -> Mapping[PollGroup, float]:
    """Return the interval between polls of ``source`` for each group of agents."""
    if source is not HEALTH:
        return {PollGroup.ALL: poll.interval}
    if poll.client_health_interval is None:
        return {PollGroup.ALL: poll.health_interval}
    # Every agent gets a poll for both groups, because only its answers show its role, and the role can change.
    return {PollGroup.OTHERS: poll.health_interval, PollGroup.CLIENTS: poll.client_health_interval}
