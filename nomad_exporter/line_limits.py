"""The limits of log lines: many equal lines become one, and no agent fills the log. Times are in monotonic seconds."""

from __future__ import annotations

from dataclasses import dataclass, field

from nomad_exporter.polling.transitions import EVENTS, Event, LineKind
from nomad_exporter.verdicts.changes import Line, name_agents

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
        self._windows: dict[tuple[str, str], _Window] = {}

    def admit(self, line: Line, now: float) -> bool:
        """Return whether a line is to be written; otherwise it is counted."""
        window = self._windows.setdefault((_subject(line), line.fields.get("event", "")), _Window(now))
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
        return [_omission(*key, window.omitted) for key, window in ended.items() if window.omitted]


def _subject(line: Line) -> str:
    """Return what a line is about: an agent, or a cluster and its region."""
    return line.agent or "/".join(line.fields.get(name, "") for name in ("nomad_cluster", "nomad_region"))


def _omission(subject: str, event: str, number: int) -> Line:
    return Line(EVENTS[Event.TRUNCATED], {"event": Event.TRUNCATED, "of": event, "changes": str(number)}, subject)


@dataclass(slots=True)
class _Group:
    """Equal lines of one moment, which began at ``began``: how many were ``written``, and those that wait, by agent."""

    began: float
    written: int = 0
    waiting: dict[str, Line] = field(default_factory=dict)


_Key = tuple[LineKind, tuple[tuple[str, str], ...]]


class LineGroups:
    """The groups of equal lines of the last moment. Times are in monotonic seconds; not safe for threads.

    After ``MAX_EQUAL_LINES`` equal lines, the others wait for the end of the moment. They then become one line. While
    such lines continue, there is one line for each moment.
    """

    def __init__(self) -> None:
        self._groups: dict[_Key, _Group] = {}

    def add(self, line: Line, now: float) -> bool:
        """Add a line and return whether it is to be written at once; otherwise it waits for the end of the moment."""
        group = self._group(line, now) if line.agent else None
        if group and group.written >= MAX_EQUAL_LINES:
            group.waiting.setdefault(line.agent, line)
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
