"""The log of changes: what each reading changed, and which verdicts changed since the last check."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from nomad_exporter.agents.events import EVENTS, Change, Event, LineKind
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.base.text import name_agents
from nomad_exporter.changes.fleet_state import DatedLine, FleetState, Line, changes
from nomad_exporter.nomad.agent import Agent, AgentKey

CHECK_SECONDS = 5.0
"""How often verdicts are evaluated for the log while no reading has news."""


MAX_RECENT = 200
"""How many of the newest lines are kept for the status page."""

_log = logs.get_logger(__name__)


class ChangeLog:
    """Writes one log line for each change, or one for many equal lines. Safe for threads.

    ``update`` returns what is known of all agents and clusters at an instant, given what was known before. ``on_news``
    asks for a ``check`` within ``MOMENT_SECONDS``.
    """

    def __init__(
        self,
        clock: Clock,
        update: Callable[[FleetState, Instant], FleetState],
        on_news: Callable[[], None] = lambda: None,
    ) -> None:
        self._clock, self._update = clock, update
        self._lock, self._limits, self._groups = threading.Lock(), LineLimits(), LineGroups()
        self._known = FleetState()
        self._recent: deque[DatedLine] = deque(maxlen=MAX_RECENT)
        self._on_news, self._has_news = on_news, False

    def flush(self) -> None:
        """Write the lines that wait."""
        self._write_ended(Instant(self._clock().wall, float("inf")))

    def log_changes(self, agent: Agent, changed: Sequence[Change]) -> None:
        """Log the changes that one reading of ``agent`` caused. Even without any, a verdict may have changed."""
        if changed:
            line = partial(Line, agent=agent.name, cluster=agent.cluster)
            self._add([line(EVENTS[each.event], {"event": each.event, **each.fields}) for each in changed])
        self._report_news()

    def recent(self) -> list[DatedLine]:
        """Return the newest lines, the oldest first."""
        with self._lock:
            return [*self._recent]

    def known(self) -> FleetState:
        """Return what was known of all agents and clusters at the newest check."""
        return self._known

    def check(self) -> None:
        """Log the verdicts that changed since the previous call, and the lines that have waited for long enough."""
        now, self._has_news = self._clock(), False
        try:
            before, self._known = self._known, self._update(self._known, now)
            self._add([*changes(before, self._known)])
        finally:
            self._write_ended(now)

    # The lock is held only to decide, never to write: a log that blocks must not block the decisions of other threads.

    def _add(self, lines: Sequence[Line]) -> None:
        now = self._clock()
        with self._lock:
            written = [
                line
                for line in lines
                if self._limits.admit(line, now.monotonic) and self._groups.add(line, now.monotonic)
            ]
            self._recent.extend((now, line) for line in written)
        _write(written)

    def _write_ended(self, now: Instant) -> None:
        with self._lock:
            ended = [*self._groups.end(now.monotonic), *self._limits.end(now.monotonic)]
            self._recent.extend((now, line) for line in ended)
            has_groups = bool(self._groups)
        _write(ended)
        if has_groups:
            self._report_news()

    def _report_news(self) -> None:
        if not self._has_news:
            self._has_news = True
            self._on_news()


def _write(lines: Iterable[Line]) -> None:
    for line in lines:
        fields: dict[str, Any] = {**line.all_fields}
        _log.log(line.kind.level, line.kind.message, **fields)


# Limits: no agent fills the log, and many equal lines become one.


MAX_EQUAL_LINES = 5
"""How many equal lines are written at once; the further lines of the same moment are counted."""

MOMENT_SECONDS = 1.0
"""How long lines are counted until one line reports their number."""

MAX_GROUPS = 1000
"""The maximum number of groups; a line that would begin another group is written at once."""

MAX_LINES = 20
"""How many lines about one agent and one kind of change are written in ``WINDOW_SECONDS``; the others are counted.

A region can fail at once, and an agent can send anything.
"""

WINDOW_SECONDS = 60.0


@dataclass(slots=True)
class _Window:
    """The lines of one kind about one subject since ``began``, in numbers."""

    began: float
    admitted: int = 0
    omitted: int = 0


class LineLimits:
    """The numbers of lines about each agent or cluster, by kind, in its last minute; not safe for threads.

    Times are in monotonic seconds.
    """

    def __init__(self) -> None:
        self._windows: dict[tuple[str, str, str], _Window] = {}

    def admit(self, line: Line, now: float) -> bool:
        """Return whether a line is to be written; otherwise it is counted."""
        subject = line.agent or "/".join(line.fields.get(name, "") for name in ("nomad_cluster", "nomad_region"))
        window = self._windows.setdefault((line.cluster, subject, line.fields.get("event", "")), _Window(now))
        if window.admitted >= MAX_LINES:
            window.omitted += 1
            return False
        window.admitted += 1
        return True

    def end(self, now: float) -> list[Line]:
        """End the windows that began at least ``WINDOW_SECONDS`` ago, and return a line for each with omitted lines."""
        ended = {key: window for key, window in self._windows.items() if now - window.began >= WINDOW_SECONDS}
        for key in ended:
            del self._windows[key]
        kind = Event.TRUNCATED
        return [
            Line(EVENTS[kind], {"event": kind, "of": event, "changes": str(window.omitted)}, subject, cluster=cluster)
            for (cluster, subject, event), window in ended.items()
            if window.omitted
        ]


@dataclass(slots=True)
class _Group:
    """Equal lines of one moment, which began at ``began``: how many were ``written``, and those that wait, by agent."""

    began: float
    written: int = 0
    waiting: dict[AgentKey, Line] = field(default_factory=dict)


_Key = tuple[LineKind, tuple[tuple[str, str], ...]]


class LineGroups:
    """The groups of equal lines of the last moment. Times are in monotonic seconds; not safe for threads.

    After ``MAX_EQUAL_LINES`` equal lines, the others wait for the end of the moment. They then become one line. While
    such lines continue, there is one line for each moment.
    """

    def __init__(self) -> None:
        self._groups: dict[_Key, _Group] = {}

    def __len__(self) -> int:
        return len(self._groups)

    def add(self, line: Line, now: float) -> bool:
        """Add a line and return whether it is to be written at once; otherwise it waits for the end of the moment."""
        group = self._group(line, now) if line.agent else None
        if group and group.written >= MAX_EQUAL_LINES:
            group.waiting.setdefault((line.cluster, line.agent), line)
            return False
        if group:
            group.written += 1
        return True

    def end(self, now: float) -> list[Line]:
        """End the moments that began at least ``MOMENT_SECONDS`` ago, and return the lines to write."""
        ended = {key: group for key, group in self._groups.items() if now - group.began >= MOMENT_SECONDS}
        for key, group in ended.items():
            if group.waiting:
                self._groups[key] = _Group(now, MAX_EQUAL_LINES)
            else:
                del self._groups[key]
        return [_combine(list(group.waiting.values())) for group in ended.values() if group.waiting]

    def _group(self, line: Line, now: float) -> _Group | None:
        """Return the group of a line; None if there are too many groups for a new one."""
        key = (line.kind, tuple(line.fields.items()))
        if key not in self._groups and len(self._groups) < MAX_GROUPS:
            self._groups[key] = _Group(now)
        return self._groups.get(key)


def _combine(lines: list[Line]) -> Line:
    """Return one line for equal lines about different agents, with their number and the first names."""
    first, *others = lines
    return Line(first.kind, {**first.fields, **name_agents([line.agent for line in lines])}) if others else first
