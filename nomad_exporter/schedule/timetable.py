"""The timetable: when each poll is due. It has no threads and no clock. All times are monotonic seconds.

A *poll* repeats, and each of its executions is a *run*.

Phase: a poll is due once in each interval, always at the same offset within the interval. The offset follows from the
name of the poll, which spreads many polls over the interval.

Backoff: after runs that hung, a poll waits 2, 4, 8, … intervals, but at most ``MAX_BACKOFF_SECONDS``. The first run
that does not hang ends the backoff.

Pace: a poll can choose another interval after each run. It then has the same phase within that interval.

First runs: the first runs of a large fleet take minutes. If they all went first, the answers of the clients that were
polled earliest would become too old. So among the polls with a pace, repeated runs get most of the turns.

Capacity: a run that hangs occupies a thread until its timeout. ``CAPACITY`` limits the number of runs at the same time,
and so the number of threads. Polls in backoff and polls with a pace cannot use the last ``RESERVE`` places.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Callable, Hashable, Iterable
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum

from nomad_exporter.base import clock, logs
from nomad_exporter.base.backoff import MAX_BACKOFF_SECONDS

CAPACITY = 1024
"""The maximum number of polls that run at the same time, each in a thread."""

RESERVE = 128
"""The part of the capacity that is kept free for polls that have no pace and are not in backoff."""

MAX_BURST = 32
"""How many polls with a pace start together.

Polls that start together can time out together, and hundreds of threads that wake at once keep each other from running.
"""

TURNS = 4
"""Of this many polls with a pace that start, one is a first run, if any first run is due.

Without this share, repeated runs could keep a slow machine so busy that some clients are never polled.
"""

RAMP_PER_SECOND = 400
"""How many new polls start per second, so that a start or a reload does not poll all agents at once."""

RECHECK_SECONDS = 1.0
"""The first delay before ``is_wanted`` is called again after it returned False. It doubles up to the interval."""

_MAX_DOUBLINGS = 16
"""Keeps the power of two small for a poll that has hung for days."""

_log = logs.get_logger(__name__)


class PollOutcome(Enum):
    """How one run of a poll has ended."""

    COMPLETED = "completed"
    """The run succeeded, or failed quickly."""
    HUNG = "hung"
    """The run occupied its thread for a long time, and then failed."""


@dataclass(frozen=True, slots=True)
class ScheduledPoll:
    """A poll that runs every ``interval`` seconds. Two polls are equal if name, interval and target are equal."""

    name: str
    interval: float
    action: Callable[[float], PollOutcome] = field(compare=False)
    """Performs one run. Its argument is the seconds since the poll was due."""
    _: KW_ONLY
    target: Hashable = None
    """What is polled. A new target ends the backoff."""
    is_wanted: Callable[[], bool] = field(compare=False, default=lambda: True)
    """Called when the poll is due. The poll does not run while this returns False."""
    pace: Callable[[], float] | None = field(compare=False, default=None)
    """Returns the interval until the next run, which is never shorter than ``interval``. Called after each run."""


@dataclass(slots=True, eq=False)
class TimetableEntry:
    """The state of one poll in the timetable."""

    poll: ScheduledPoll
    due: float
    hung_runs: int = 0
    """How many runs in a row have hung. The poll is in backoff unless this is 0."""
    is_new: bool = False
    """Whether the poll still waits for its first run."""
    recheck_delay: float = RECHECK_SECONDS
    """The delay before the poll is checked again, if it is not wanted."""
    is_running: bool = False
    hastened_to: float = math.inf
    """The earliest time for the next run that was requested during the current run."""
    is_removed: bool = False
    """Whether the entry is obsolete. It stays in its queue until it is due, because a heap cannot remove it cheaply."""


def next_due(poll: ScheduledPoll, after: float, hung_runs: int = 0) -> float:
    """Return the first time later than ``after`` at which ``poll`` is due, with the backoff for ``hung_runs``."""
    interval = _current_interval(poll)
    offset = clock.phase(poll.name) * interval
    elapsed_intervals = math.floor((after - offset) / interval)
    max_intervals = max(1, math.floor(MAX_BACKOFF_SECONDS / interval))
    intervals_to_wait = min(1 << min(hung_runs, _MAX_DOUBLINGS), max_intervals)
    return offset + (elapsed_intervals + intervals_to_wait) * interval


def _current_interval(poll: ScheduledPoll) -> float:
    """Return the interval that ``poll`` has now. If its ``pace`` raises an exception, that is its usual interval."""
    if poll.pace is None:
        return poll.interval
    try:
        return poll.pace()
    except Exception as error:  # noqa: BLE001  # The poll would never run again.
        _log.internal_error(error, during="poll", poll=poll.name)
        return poll.interval


class Timetable:
    """When each poll is due. Not safe for threads, so the schedule guards it with a lock."""

    def __init__(self, capacity: int = CAPACITY, reserve: int = RESERVE) -> None:
        self._capacity = capacity
        self._reserve = reserve
        self._entries: dict[str, TimetableEntry] = {}
        self._regular = _Queue()
        self._with_pace = _Queue()
        self._new_with_pace = _Queue()
        self._in_backoff = _Queue()
        self._running = 0
        self._turn = 0

    def replace(self, polls: Iterable[ScheduledPoll], now: float) -> None:
        """Replace all polls.

        - A poll that has not changed keeps its due time and its backoff.
        - A changed poll is due at its own phase, but no later than before.
        - The first new poll is due at once, and the other new polls follow at ``RAMP_PER_SECOND``.
        """
        old_entries = self._entries
        self._entries = {}
        new_polls = 0
        for poll in polls:
            old = old_entries.get(poll.name)
            if old is None:
                self._add(TimetableEntry(poll, due=now + new_polls / RAMP_PER_SECOND, is_new=True))
                new_polls += 1
            elif old.poll is poll or old.poll == poll:  # The test for identity is faster, and usually true.
                self._entries[poll.name] = old_entries.pop(poll.name)
            else:
                self._add(_entry_after_change(old, poll, now))
        for obsolete in old_entries.values():
            obsolete.is_removed = True

    def add(self, poll: ScheduledPoll, now: float) -> None:
        """Add a poll that is due at once, unless there is a poll with its name."""
        if poll.name not in self._entries:
            self._add(TimetableEntry(poll, due=now))

    def remove(self, name: str) -> None:
        """Remove the poll ``name``, if there is one. A running poll first ends its run."""
        entry = self._entries.pop(name, None)
        if entry:
            entry.is_removed = True

    def hasten(self, name: str, due: float, ends_backoff: bool = False) -> None:
        """Make the poll ``name`` due at ``due``, unless it is due earlier. A running poll first ends its run.

        A poll in backoff is hastened only if ``ends_backoff`` is set.
        """
        entry = self._entries.get(name)
        if entry is None:
            return
        if entry.is_running:
            entry.hastened_to = min(entry.hastened_to, due)
        elif due < entry.due and (ends_backoff or not entry.hung_runs):
            entry.is_removed = True
            self._add(TimetableEntry(entry.poll, due))

    def take(self, now: float) -> list[TimetableEntry]:
        """Return the polls to run now. Each counts as running until it is passed to ``end``."""
        regular = self._take(self._regular.pop_wanted, now, limit=self._capacity)
        in_backoff = self._take(self._in_backoff.pop_wanted, now, limit=self._capacity - self._reserve)
        limit = min(self._capacity - self._reserve, self._running + MAX_BURST)
        with_pace = self._take(self._pop_with_pace, now, limit)
        return regular + in_backoff + with_pace

    def end(self, entry: TimetableEntry, outcome: PollOutcome, now: float) -> int:
        """Record the end of a run. Return how many intervals the poll has skipped because the run was late or slow."""
        skipped = max(0, int((now - entry.due) / entry.poll.interval))
        self._running -= 1
        entry.is_running = False
        entry.is_new = False
        if outcome is PollOutcome.HUNG:
            entry.hung_runs += 1
            entry.due = next_due(entry.poll, now, entry.hung_runs)
        else:
            entry.hung_runs = 0
            hastened_to = max(entry.hastened_to, now)
            entry.due = min(next_due(entry.poll, now), hastened_to)
        entry.hastened_to = math.inf
        if not entry.is_removed:
            self._enqueue(entry)
        return skipped

    def next_due(self) -> float:
        """Return when the next poll is due, or infinity if all polls are running.

        That poll may turn out to be unwanted or removed.
        """
        queues = (self._regular, self._with_pace, self._new_with_pace, self._in_backoff)
        return min(queue.next_due() for queue in queues)

    def _pop_with_pace(self, now: float) -> TimetableEntry | None:
        self._turn = (self._turn + 1) % TURNS
        if self._turn == 0:
            return self._new_with_pace.pop_wanted(now) or self._with_pace.pop_wanted(now)
        return self._with_pace.pop_wanted(now) or self._new_with_pace.pop_wanted(now)

    def _take(self, pop: Callable[[float], TimetableEntry | None], now: float, limit: int) -> list[TimetableEntry]:
        """Take the due polls that ``pop`` returns, while fewer than ``limit`` polls are running."""
        taken = []
        while self._running < limit:
            entry = pop(now)
            if entry is None:
                break
            entry.is_running = True
            self._running += 1
            taken.append(entry)
        return taken

    def _add(self, entry: TimetableEntry) -> None:
        self._entries[entry.poll.name] = entry
        self._enqueue(entry)

    def _enqueue(self, entry: TimetableEntry) -> None:
        if entry.poll.pace and entry.is_new:
            self._new_with_pace.push(entry)
        elif entry.poll.pace:
            self._with_pace.push(entry)
        elif entry.hung_runs:
            self._in_backoff.push(entry)
        else:
            self._regular.push(entry)


def _entry_after_change(old: TimetableEntry, poll: ScheduledPoll, now: float) -> TimetableEntry:
    """Return the entry for a poll whose interval or target has changed. It does not wait for a run of the old poll."""
    hung_runs = old.hung_runs if old.poll.target == poll.target else 0
    due = next_due(poll, now, hung_runs)
    if not old.is_running:
        due = min(old.due, due)
    return TimetableEntry(poll, due, hung_runs)


def _is_wanted(poll: ScheduledPoll) -> bool:
    """Return whether ``poll`` is to run now. A poll whose ``is_wanted`` raises an exception counts as wanted."""
    try:
        return poll.is_wanted()
    except Exception as error:  # noqa: BLE001  # The polls that have already left their queue would never run again.
        _log.internal_error(error, during="poll", poll=poll.name)
        return True


class _Queue:
    """Entries in the order in which they are due."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, TimetableEntry]] = []
        self._sequence = itertools.count()

    def push(self, entry: TimetableEntry) -> None:
        # The sequence number orders entries that are due at the same time.
        heapq.heappush(self._heap, (entry.due, next(self._sequence), entry))

    def pop_wanted(self, now: float) -> TimetableEntry | None:
        """Remove and return the first entry that is due and wanted, or return None. Postpone unwanted entries."""
        while self.next_due() <= now:
            _, _, entry = heapq.heappop(self._heap)
            if entry.is_removed:
                continue
            if _is_wanted(entry.poll):
                entry.recheck_delay = RECHECK_SECONDS
                return entry
            entry.due = now + min(entry.recheck_delay, entry.poll.interval)
            entry.recheck_delay *= 2
            self.push(entry)
        return None

    def next_due(self) -> float:
        """Return when the first entry is due, or infinity if the queue is empty."""
        if not self._heap:
            return math.inf
        due, _, _ = self._heap[0]
        return due
