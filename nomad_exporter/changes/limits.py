"""The limits of the log: no agent can fill it, and equal events of many agents or jobs become one line.

All times are monotonic seconds. Nothing here is thread-safe.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field

from nomad_exporter.base.text import shorten
from nomad_exporter.changes.events import AgentEvent, ClusterEvent, CombinedEvent, LimitedEvent, OmittedEvents
from nomad_exporter.changes.job_events import AnyJobEvent, CombinedJobEvent, JobChange, JobEvent
from nomad_exporter.changes.lines import common_fields, event_name
from nomad_exporter.changes.node_events import NodeEvent
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, AgentKey, RegionKey

MAX_LINES = 20
"""How many events of one kind are logged for one agent or cluster in ``WINDOW_SECONDS``. The rest are counted.

An agent can send anything, such as a thousand new members in each answer. The jobs of a region share one limit,
and so do its nodes.
"""

WINDOW_SECONDS = 60.0
"""The period to which ``MAX_LINES`` applies."""

MAX_EQUAL_LINES = 5
"""How many equal events are logged one by one in ``BURST_SECONDS``. The rest are combined into one line.

All agents of a region can fail at once.
"""

BURST_SECONDS = 1.0
"""For how long equal events are collected before they are combined."""

MAX_BURSTS = 1000
"""The maximum number of bursts that are tracked. An event that would begin a further burst is logged at once.

A burst is a series of equal events within ``BURST_SECONDS``.
"""


@dataclass(slots=True)
class _Window:
    """Counts the events of one kind about one agent or cluster."""

    began_at: float
    admitted: int = 0
    omitted: int = 0


class RateLimiter:
    """Limits the events of each kind about each agent or cluster to ``MAX_LINES`` in ``WINDOW_SECONDS``."""

    def __init__(self) -> None:
        self._windows: dict[tuple[AgentKey, str], _Window] = {}

    def admit(self, event: LimitedEvent, now: float) -> bool:
        """Count an event, and return whether it is within the limit."""
        window = self._windows.setdefault((_subject(event), event_name(event)), _Window(now))
        if window.admitted >= MAX_LINES:
            window.omitted += event.count if isinstance(event, CombinedJobEvent) else 1
            return False
        window.admitted += 1
        return True

    def expire(self, now: float) -> list[OmittedEvents]:
        """End the windows that are ``WINDOW_SECONDS`` old, and return how many events they omitted."""
        expired = {key: window for key, window in self._windows.items() if now - window.began_at >= WINDOW_SECONDS}
        omissions = []
        for (subject, name), window in expired.items():
            del self._windows[subject, name]
            if window.omitted:
                omissions.append(OmittedEvents(subject=subject, event_name=name, count=window.omitted))
        return omissions


def _subject(event: LimitedEvent) -> AgentKey:
    if isinstance(event, ClusterEvent):
        return DEFAULT_CLUSTER, f"{event.name}/{event.region}"
    if isinstance(event, AnyJobEvent | NodeEvent):
        return DEFAULT_CLUSTER, f"{event.region.cluster}/{event.region.name}"
    return event.agent


@dataclass(slots=True)
class _Burst:
    """Equal events of several agents within ``BURST_SECONDS``."""

    began_at: float
    admitted: int = 0
    held: dict[AgentKey, AgentEvent] = field(default_factory=dict)
    """The events that wait for the end of the burst, at most one for each agent."""


class BurstCombiner:
    """Combines equal events of many agents.

    The first ``MAX_EQUAL_LINES`` events of a burst pass. The rest are held, and become one event when the burst ends.
    If equal events keep coming, one combined event follows every ``BURST_SECONDS``.
    """

    def __init__(self) -> None:
        self._bursts: dict[Hashable, _Burst] = {}

    @property
    def has_bursts(self) -> bool:
        """Whether a burst has not ended yet, so that ``expire`` must be called again."""
        return bool(self._bursts)

    def admit(self, event: LimitedEvent, now: float) -> bool:
        """Return whether to log an event at once. If not, hold the event until its burst ends."""
        if not isinstance(event, AgentEvent):
            return True
        key = tuple(common_fields(event).items())
        if key not in self._bursts and len(self._bursts) >= MAX_BURSTS:
            return True
        burst = self._bursts.setdefault(key, _Burst(now))
        if burst.admitted >= MAX_EQUAL_LINES:
            burst.held.setdefault(event.agent, event)
            return False
        burst.admitted += 1
        return True

    def expire(self, now: float) -> list[AgentEvent | CombinedEvent]:
        """End the bursts that are ``BURST_SECONDS`` old, and return one event for each burst that held events."""
        expired = {key: burst for key, burst in self._bursts.items() if now - burst.began_at >= BURST_SECONDS}
        combined = []
        for key, burst in expired.items():
            if burst.held:
                combined.append(_combine(list(burst.held.values())))
                # More equal events are likely to follow, so the next burst holds all of its events.
                self._bursts[key] = _Burst(now, admitted=MAX_EQUAL_LINES)
            else:
                del self._bursts[key]
        return combined


def _combine(events: Sequence[AgentEvent]) -> AgentEvent | CombinedEvent:
    if len(events) == 1:
        return events[0]
    return CombinedEvent(events[0], tuple(event.agent for event in events))


def combine_job_events(events: Iterable[JobEvent]) -> list[AnyJobEvent]:
    """Keep the first ``MAX_EQUAL_LINES`` events of each kind in each region, and combine the rest into one event.

    A read finds all changes of a region at once, so no event has to wait for the end of a burst.
    """
    by_kind: dict[tuple[RegionKey, JobChange], list[JobEvent]] = {}
    passed: list[AnyJobEvent] = []
    for event in events:
        equal = by_kind.setdefault((event.region, event.change), [])
        equal.append(event)
        if len(equal) <= MAX_EQUAL_LINES:
            passed.append(event)
    held = [equal[MAX_EQUAL_LINES:] for equal in by_kind.values() if len(equal) > MAX_EQUAL_LINES]
    return passed + [_combine_jobs(equal) for equal in held]


def _combine_jobs(events: Sequence[JobEvent]) -> AnyJobEvent:
    first = events[0]
    if len(events) == 1:
        return first
    names = list(dict.fromkeys(str(event.job) for event in events))  # A job has an event for each scaled group.
    return CombinedJobEvent(first.region, first.change, len(names), tuple(shorten(names)))
