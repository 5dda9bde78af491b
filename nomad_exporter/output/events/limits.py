"""The limits of the log: no agent can fill it, and equal events of many entities become one line.

All times are monotonic seconds. Nothing here is thread-safe.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field, replace

from nomad_exporter.output.events.event import Entity, Event, EventKind

TRUNCATED = EventKind("truncated", "further changes omitted")
"""The kind of event that says how many events the rate limit has omitted."""

MAX_LINES = 20
"""How many lines of one kind one agent or region can cause in ``WINDOW_SECONDS``. Further events are counted.

An agent can send anything, such as a thousand new members in each answer.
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
    """Counts the events of one kind about one agent or region."""

    began_at: float
    first: Event
    admitted: int = 0
    omitted: int = 0


class RateLimiter:
    """Limits the events of each kind about each agent or region to ``MAX_LINES`` in ``WINDOW_SECONDS``."""

    def __init__(self) -> None:
        self._windows: dict[Hashable, _Window] = {}

    def admit(self, event: Event, now: float) -> bool:
        """Count an event, and return whether it is within the limit."""
        key = (event.about.region or event.about, event.kind.name)
        window = self._windows.setdefault(key, _Window(now, event))
        if window.admitted >= MAX_LINES:
            window.omitted += 1
            return False
        window.admitted += 1
        return True

    def expire(self, now: float) -> list[Event]:
        """End the windows that are ``WINDOW_SECONDS`` old, and return an event for each window that omitted events."""
        expired = {key: window for key, window in self._windows.items() if now - window.began_at >= WINDOW_SECONDS}
        omissions = []
        for key, window in expired.items():
            del self._windows[key]
            if window.omitted:
                omissions.append(_truncation(window))
        return omissions


def _truncation(window: _Window) -> Event:
    about = window.first.about
    if about.region:
        name = about.region.full_name
        # Every line ``truncated`` says in the field ``agent`` whose limit was reached, even if that is a region.
        about = Entity(about.category, name, (("agent", name),))
    return Event(TRUNCATED, about, {"of": window.first.kind.name, "changes": str(window.omitted)})


@dataclass(slots=True)
class _Burst:
    """Equal events within ``BURST_SECONDS``."""

    began_at: float
    free_lines: int
    """How many more events are logged one by one."""
    held: dict[Hashable, Event] = field(default_factory=dict)
    """The events that wait for the end of the burst, without exact repeats."""

    def hold(self, event: Event) -> None:
        self.held.setdefault((event.about, *event.details.items()), event)


class BurstCombiner:
    """Combines equal events, which are events with the same kind, fields and region.

    The first ``MAX_EQUAL_LINES`` events of a burst pass, unless their category is always combined. The rest are held,
    and become one event when the burst ends. If equal events keep coming, one event follows every ``BURST_SECONDS``.
    """

    def __init__(self) -> None:
        self._bursts: dict[Hashable, _Burst] = {}

    @property
    def has_bursts(self) -> bool:
        """Whether a burst has not ended yet, so that ``expire`` must be called again."""
        return bool(self._bursts)

    def join(self, event: Event) -> bool:
        """Hold an event if an equal event is held already, and return whether that is the case."""
        burst = self._bursts.get(_burst_key(event))
        if burst is None or not burst.held:
            return False
        burst.hold(event)
        return True

    def admit(self, event: Event, now: float) -> bool:
        """Return whether to log an event at once. If not, hold the event until its burst ends."""
        key = _burst_key(event)
        if key not in self._bursts and len(self._bursts) >= MAX_BURSTS:
            return True
        free_lines = 0 if event.about.category.is_always_combined else MAX_EQUAL_LINES
        burst = self._bursts.setdefault(key, _Burst(now, free_lines))
        if not burst.free_lines:
            burst.hold(event)
            return False
        burst.free_lines -= 1
        return True

    def expire(self, now: float) -> list[Event]:
        """End the bursts that are ``BURST_SECONDS`` old, and return one event for each burst that held events."""
        expired = {key: burst for key, burst in self._bursts.items() if now - burst.began_at >= BURST_SECONDS}
        combined = []
        for key, burst in expired.items():
            if burst.held:
                combined.append(_combine(list(burst.held.values())))
                # More equal events are likely to follow, so the next burst holds all of its events.
                self._bursts[key] = _Burst(now, free_lines=0)
            else:
                del self._bursts[key]
        return combined


def _burst_key(event: Event) -> Hashable:
    return event.kind, event.about.region, *event.fields.items()


def _combine(events: Sequence[Event]) -> Event:
    if len(events) == 1:
        return events[0]
    entities = dict.fromkeys(event.about for event in events)  # An entity can have events with different details.
    return replace(events[0], combined=tuple(entities))
