"""The watch: compares what the exporter knows with what it knew at the last tick, for the log and the timelines.

Its own events are the changed verdicts about agents and the changed statuses of clusters.
What a single poll changed is found by ``agents/events.py``.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from nomad_exporter.agents.events import about_agent
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.quorum.server import NO_CONFIGURATION
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.base.text import name_agents
from nomad_exporter.jobs.events import KnownRegions, compare_jobs
from nomad_exporter.nodes.events import KnownNodes, compare_nodes
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.problems.situation.fleet_state import (
    FleetState,
    KnownAgents,
    KnownCluster,
    KnownClusters,
    known_about,
    next_state,
)
from nomad_exporter.problems.situation.statuses import next_timelines
from nomad_exporter.problems.situation.stores import Stores

VERDICT_KINDS: Mapping[tuple[Question, bool], EventKind] = {
    (Question.LIVE, True): EventKind("live", "agent live", is_listed=False),
    (Question.LIVE, False): EventKind("not_live", "agent not live", logging.ERROR, is_listed=False),
    (Question.READY, True): EventKind("ready", "agent ready", is_listed=False),
    (Question.READY, False): EventKind("not_ready", "agent not ready", logging.WARNING, is_listed=False),
}
"""The kind of event of a verdict, by question and answer."""

CLUSTER_EVENT = "cluster_state"
"""The field ``event`` of all lines about clusters."""

_CLUSTERS = Category("cluster")

_QUIET_FIRST_REASONS = (VerdictReason.OK, VerdictReason.EXPORTER_STALLED)
"""A first verdict with one of these reasons is no event, because it shows no problem of the agent."""

_QUIET_FIRST_STATUSES = (ClusterStatus.OK, ClusterStatus.UNKNOWN)
"""A first status among these is no event: the cluster has no problem, or there is no evidence yet."""

TICK_SECONDS = 5.0
"""How often the watch ticks if no finished poll requests an earlier tick."""

CALM_TICK_SECONDS = 15.0
"""Replaces ``TICK_SECONDS`` while the only agent is well. Each change of its answers still requests a tick."""

MAX_SILENT_AGENTS = 1000
"""If more agents than this do not respond, the watch ticks only every ``TICK_SECONDS``.

During such an outage, polls request an early tick all the time, and each tick goes through the whole fleet.
"""


@dataclass(frozen=True, slots=True)
class StatusLines:
    """The log lines of one status of a cluster."""

    entered: str
    """The message for a cluster that enters the status. It is logged at ``level``."""
    level: int
    recovered: str = ""
    """The message for a cluster that leaves the status and works again. If empty, the new status has the message."""
    is_working: bool = False
    """Whether a cluster in this status has a leader and a quorum."""


CLUSTER_LINES: Mapping[ClusterStatus, StatusLines] = {
    ClusterStatus.CONFLICTING: StatusLines("clusters conflict", logging.ERROR, "clusters no longer conflict"),
    ClusterStatus.QUORUM_LOST: StatusLines("quorum lost", logging.ERROR, "quorum recovered"),
    ClusterStatus.NO_LEADER: StatusLines("no leader", logging.ERROR, "leader recovered"),
    ClusterStatus.UNKNOWN: StatusLines("cluster state unknown", logging.WARNING),
    ClusterStatus.NO_TOLERANCE: StatusLines("no failure tolerance", logging.WARNING, is_working=True),
    ClusterStatus.DEGRADED: StatusLines("cluster degraded", logging.WARNING, is_working=True),
    ClusterStatus.OK: StatusLines("cluster ok", logging.INFO, is_working=True),
}
"""The log lines of each status of a cluster."""


def verdict_event(agent: AgentKey, verdict: Verdict) -> Event:
    """Return the event of an agent whose verdict has a new reason."""
    kind = VERDICT_KINDS[verdict.question, verdict.ok]
    if verdict.question is Question.READY and verdict.is_fault_of_exporter:
        kind = replace(kind, message="agent state unknown")
    fields = {"reason": str(verdict.reason)}
    return Event(kind, about_agent(agent), fields, details={"message": verdict.message})


def about_cluster(region: RegionKey) -> Entity:
    """Return the cluster of the servers of a region as the entity of an event."""
    fields = (("nomad_cluster", region.cluster), ("nomad_region", region.name))
    return Entity(_CLUSTERS, region.cluster, fields, region=region)


def cluster_kind(previous: ClusterStatus | None, status: ClusterStatus) -> EventKind:
    """Return the kind of event with which a cluster enters a ``status``. ``previous`` is None for a first status."""
    lines = CLUSTER_LINES[status]
    if previous and lines.is_working and CLUSTER_LINES[previous].recovered:
        return EventKind(CLUSTER_EVENT, CLUSTER_LINES[previous].recovered, is_listed=False)
    return EventKind(CLUSTER_EVENT, lines.entered, lines.level, is_listed=False)


def _cluster_event(previous: ClusterStatus | None, status: ClusterStatus, state: ClusterState) -> Event:
    """Return the event of a cluster that has a new ``status``."""
    kind = cluster_kind(previous, status)
    if state.is_as_planned:
        kind = replace(kind, level=logging.INFO)

    details = {}
    quorum = state.quorum
    if quorum:
        details["voters"] = str(quorum.count.total)
        for health, number in quorum.voters_by_health.items():
            details[str(health)] = str(number)
        details["quorum_size"] = str(quorum.count.quorum_size)
    if quorum and not quorum.is_current and not quorum.is_quorum_lost:
        details["message"] = f"The exporter cannot tell whether the cluster has a quorum. {NO_CONFIGURATION}"
    if status is ClusterStatus.CONFLICTING:
        details.update(name_agents(state.agents))
        details["remedy"] = str(cluster_verdict(state).remedy)

    cluster = about_cluster(RegionKey(state.name, state.region))
    return Event(kind, cluster, {"state": str(status)}, details=details)


def find_differences(before: FleetState, after: FleetState) -> Iterator[Event]:
    """Yield an event for each changed verdict, then for each changed status of a cluster."""
    yield from verdict_events(before.agents, after.agents)
    yield from cluster_events(before.clusters, after.clusters)


def verdict_events(before: KnownAgents, after: KnownAgents) -> Iterator[Event]:
    """Yield an event for each verdict whose reason changed. A first verdict counts only if it shows a problem."""
    for key, new in after.items():
        old = before.get(key)
        if new is old:  # The agent was not judged again.
            continue
        old_verdicts = known_about(new.agent, old).verdicts
        for question, verdict in new.verdicts.items():
            if _is_new_verdict(old_verdicts.get(question), verdict):
                yield verdict_event(key, verdict)


def _is_new_verdict(old: Verdict | None, new: Verdict) -> bool:
    if old is None:
        return new.reason not in _QUIET_FIRST_REASONS
    return new.reason is not old.reason


def cluster_events(before: KnownClusters, after: KnownClusters) -> Iterator[Event]:
    """Yield an event for each cluster whose status changed. A first status counts only if it shows a problem."""
    for key, new in after.items():
        old = before.get(key)
        if _is_new_status(old, new):
            previous = old.status if old else None
            yield _cluster_event(previous, new.status, new.state)


def _is_new_status(old: KnownCluster | None, new: KnownCluster) -> bool:
    if old is None:
        return new.status not in _QUIET_FIRST_STATUSES and not new.state.is_as_planned
    return new.status is not old.status


class Watch:
    """Finds the events of verdicts, clusters, nodes and jobs. Only one thread at a time may call ``tick``.

    ``stores`` returns the stores under the current configuration.
    ``hasten_tick`` must arrange for a call of ``tick`` within ``limits.BURST_SECONDS``.
    """

    def __init__(
        self, log: EventLog, stores: Callable[[], Stores], clock: Clock, hasten_tick: Callable[[], None]
    ) -> None:
        self._log = log
        self._stores = stores
        self._clock = clock
        self._hasten_tick = hasten_tick
        self._is_tick_requested = False
        self._silent_agents = 0  # Counted once in each tick, because every poll can call ``request_tick``.
        self._state = FleetState()
        self._nodes: KnownNodes = {}
        self._jobs: KnownRegions = {}

    def fleet_state(self) -> FleetState:
        """Return the state of the fleet at the last tick."""
        return self._state

    def log_changes(self, changes: Sequence[Event]) -> None:
        """Log the changes that one reading of an agent caused, and request a tick.

        A verdict may have changed even if ``changes`` is empty.
        """
        if changes:
            self._log.add(changes)
        self.request_tick()

    def tick(self) -> None:
        """Log what has changed since the last tick, and the events that the log has held back until now."""
        self._is_tick_requested = False
        try:
            self._compare(self._stores(), self._clock())
        finally:
            self._log.write_due()
            if self._log.has_bursts:
                self.request_tick()

    def _compare(self, known: Stores, now: Instant) -> None:
        before = self._state
        fleet = [entry.snapshot for entry in known.store.entries()]
        state = next_state(before, fleet, known.store.polled_clusters, now, known.thresholds, known.listed_clusters)
        self._state = replace(state, regions=next_timelines(before.regions, known, now))
        self._silent_agents = sum(1 for snapshot in state.to_inspect.snapshots if snapshot.consecutive_failures)
        self._log.add(list(find_differences(before, self._state)))

        self._nodes, node_events = compare_nodes(self._nodes, known.nodes(now), self._state.clusters)
        self._log.add(node_events)

        self._jobs, job_events = compare_jobs(self._jobs, known.jobs(now))
        self._log.add(job_events)

    def request_tick(self) -> None:
        """Arrange for a tick within ``limits.BURST_SECONDS``, unless more than ``MAX_SILENT_AGENTS`` are silent."""
        if not self._is_tick_requested and self._silent_agents <= MAX_SILENT_AGENTS:
            self._is_tick_requested = True
            self._hasten_tick()
