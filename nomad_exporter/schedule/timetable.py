"""The timetable: which poll jobs are due, run, or are put off. No threads and no clock; times are monotonic seconds.

Phase: a job is due once in each interval, always at the same phase. The phases spread many jobs over the interval.

Backoff: a job that hangs is put off for 2, 4, 8, … intervals, but for at most ``MAX_BACKOFF_SECONDS``. The first run
that does not hang ends the backoff.

Capacity: a run that hangs keeps a thread until its timeout, so the number of threads follows the number of jobs that
hang. ``CAPACITY`` limits it. Jobs that were put off leave ``RESERVE`` of it to the others.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Callable, Hashable, Iterable
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum

from nomad_exporter.base import clock

MAX_BACKOFF_SECONDS = 30.0
"""The maximum time from a run that hung to the next one, unless the job's interval is longer."""

CAPACITY = 1024
"""The maximum number of jobs that run at the same time, each in a thread."""

RESERVE = 128
"""The part of the capacity that jobs which were put off leave to the others."""

RAMP_PER_SECOND = 400
"""How many new jobs, one for each source of an agent, become due per second."""

RECHECK_SECONDS = 1.0
"""Delay before an unwanted job is checked again. It doubles up to the job's interval."""


class PollOutcome(Enum):
    """The outcome of one run of a poll job. A run has hung if a poll occupied a thread for long and then failed."""

    COMPLETED = "completed"
    HUNG = "hung"


@dataclass(frozen=True, slots=True)
class ScheduledPoll:
    """A job that runs every ``interval`` seconds, unless ``is_wanted`` returns False when it is due."""

    name: str
    interval: float
    action: Callable[[float], PollOutcome] = field(compare=False)
    """Receives the seconds since the job was due."""
    _: KW_ONLY
    target: Hashable = None
    """What is polled. Jobs are equal if name, interval and target are."""
    is_wanted: Callable[[], bool] = field(compare=False, default=lambda: True)


@dataclass(slots=True, eq=False)
class TimetableEntry:
    """The state of one job in the timetable: when it is due, and how many runs in a row have hung."""

    job: ScheduledPoll
    due: float
    hung_runs: int = 0
    recheck: float = RECHECK_SECONDS
    """The delay before the job is checked again, if it is not wanted."""
    is_running: bool = False
    hastened_to: float = math.inf
    """When the next run was asked for while this one ran."""
    is_removed: bool = False


def next_due(job: ScheduledPoll, after: float, hung_runs: int = 0) -> float:
    """Return when ``job`` is next due after ``after``, with the backoff for ``hung_runs`` runs in a row."""
    phase = clock.phase(job.name) * job.interval
    max_intervals = max(1, math.floor(MAX_BACKOFF_SECONDS / job.interval))
    intervals = min(1 << min(hung_runs, 16), max_intervals)
    return phase + (math.floor((after - phase) / job.interval) + intervals) * job.interval


class Timetable:
    """When each job is due. Not safe for threads: the schedule has a lock."""

    def __init__(self, capacity: int = CAPACITY, reserve: int = RESERVE) -> None:
        self._jobs: dict[str, TimetableEntry] = {}
        self._prompt, self._put_off = _Queue(), _Queue()
        self._limits = ((self._prompt, capacity), (self._put_off, capacity - reserve))
        self._running = 0

    def replace(self, jobs: Iterable[ScheduledPoll], now: float) -> None:
        """Replace the jobs. A job that is the same continues unchanged, backoff included.

        A changed job is due at its own phase, and no later than before. Of the new jobs, ``RAMP_PER_SECOND`` become
        due per second, the first one at once.
        """
        before, self._jobs = self._jobs, {}
        dues = (now + number / RAMP_PER_SECOND for number in itertools.count())
        for job in jobs:
            old = before.get(job.name)
            if old and (old.job is job or old.job == job):
                self._jobs[job.name] = before.pop(job.name)
            else:
                self._add(_changed(old, job, now) if old else TimetableEntry(job, next(dues)))
        for scheduled in before.values():
            scheduled.is_removed = True

    def hasten(self, name: str, due: float, ends_backoff: bool = False) -> None:
        """Let the job ``name`` run at ``due`` if it is due later, or after its current run if that ends later.

        A job that was put off because it hung stays put off, unless ``ends_backoff`` is set.
        """
        scheduled = self._jobs.get(name)
        if scheduled is None:
            return
        if scheduled.is_running:
            scheduled.hastened_to = min(scheduled.hastened_to, due)
        elif due < scheduled.due and (ends_backoff or not scheduled.hung_runs):
            scheduled.is_removed = True
            self._add(TimetableEntry(scheduled.job, due))

    def take(self, now: float) -> list[TimetableEntry]:
        """Return the jobs that are to run now; each of them runs until ``end``."""
        taken = []
        for queue, limit in self._limits:
            while self._running < limit and (scheduled := queue.pop_wanted(now)):
                scheduled.is_running = True
                self._running += 1
                taken.append(scheduled)
        return taken

    def end(self, scheduled: TimetableEntry, outcome: PollOutcome, now: float) -> int:
        """Record the end of a run; return how many intervals the job has skipped because it ran late or for long."""
        skipped = max(0, int((now - scheduled.due) / scheduled.job.interval))
        self._running -= 1
        scheduled.is_running = False
        scheduled.hung_runs = scheduled.hung_runs + 1 if outcome is PollOutcome.HUNG else 0
        scheduled.due = next_due(scheduled.job, now, scheduled.hung_runs)
        if not scheduled.hung_runs:
            scheduled.due = min(scheduled.due, max(scheduled.hastened_to, now))
        scheduled.hastened_to = math.inf
        if not scheduled.is_removed:
            self._push(scheduled)
        return skipped

    def next_due(self) -> float:
        """Return when the next job is due, infinite if all jobs run; it may be put off or removed by then."""
        return min(self._prompt.next_due(), self._put_off.next_due())

    def _add(self, scheduled: TimetableEntry) -> None:
        self._jobs[scheduled.job.name] = scheduled
        self._push(scheduled)

    def _push(self, scheduled: TimetableEntry) -> None:
        (self._put_off if scheduled.hung_runs else self._prompt).push(scheduled)


def _changed(old: TimetableEntry, job: ScheduledPoll, now: float) -> TimetableEntry:
    """Return the state of a job whose interval or target has changed; a run of the old one goes on beside it."""
    hung_runs = old.hung_runs if old.job.target == job.target else 0
    due = next_due(job, now, hung_runs)
    return TimetableEntry(job, due if old.is_running else min(old.due, due), hung_runs)


class _Queue:
    """Jobs by the time when they are due."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, TimetableEntry]] = []
        self._numbers = itertools.count()

    def push(self, scheduled: TimetableEntry) -> None:
        # The number decides between jobs that are due at the same time.
        heapq.heappush(self._heap, (scheduled.due, next(self._numbers), scheduled))

    def pop_wanted(self, now: float) -> TimetableEntry | None:
        """Return the next job that is due by ``now`` and wanted; None if there is none."""
        while self.next_due() <= now:
            _, _, scheduled = heapq.heappop(self._heap)
            if scheduled.is_removed:
                continue
            if scheduled.job.is_wanted():
                scheduled.recheck = RECHECK_SECONDS
                return scheduled
            scheduled.due = now + min(scheduled.recheck, scheduled.job.interval)
            scheduled.recheck *= 2
            self.push(scheduled)
        return None

    def next_due(self) -> float:
        """Return when the first job is due; infinite if there is none."""
        return self._heap[0][0] if self._heap else math.inf
