"""The differences between two states of the fleet, as events: changed verdicts and changed statuses of clusters.

What a single poll changed is found by ``agents/events.py``.
"""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.output.events.event import Event
from nomad_exporter.problems.situation.fleet_state import (
    FleetState,
    KnownAgents,
    KnownCluster,
    KnownClusters,
    known_about,
)
from nomad_exporter.problems.watch.events import cluster_event, verdict_event

_QUIET_FIRST_REASONS = (VerdictReason.OK, VerdictReason.EXPORTER_STALLED)
"""A first verdict with one of these reasons is no event, because it shows no problem of the agent."""

_QUIET_FIRST_STATUSES = (ClusterStatus.OK, ClusterStatus.UNKNOWN)
"""A first status among these is no event: the cluster has no problem, or there is no evidence yet."""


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
            yield cluster_event(previous, new.status, new.state)


def _is_new_status(old: KnownCluster | None, new: KnownCluster) -> bool:
    if old is None:
        return new.status not in _QUIET_FIRST_STATUSES and not new.state.is_as_planned
    return new.status is not old.status
