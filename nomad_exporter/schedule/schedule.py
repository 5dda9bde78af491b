"""The schedule: decides when everything happens that repeats, and rests in between. Only it uses apscheduler.

Each chore is a job of apscheduler. All polls together are one more job, the beat: it runs when the next poll is due in
the timetable, and hands the polls to worker threads.
"""

from __future__ import annotations

import contextlib
import math
import threading
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from functools import partial

from apscheduler.executors.debug import DebugExecutor
from apscheduler.jobstores.base import JobLookupError
from apscheduler.schedulers.background import BackgroundScheduler
from apscheduler.triggers.base import BaseTrigger

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll, Timetable, TimetableEntry
from nomad_exporter.schedule.workers import Workers

MAX_REST_SECONDS = 5.0
"""The longest rest of the scheduler, and so the longest time until it notices a step of the wall clock."""

MIN_BEAT_SECONDS = 0.03
"""The minimum time between two beats; all jobs that become due meanwhile start at the second one."""

STEP_SECONDS = 1.0
"""The minimum difference between the clocks that counts as a step; every beat corrects slower drift."""

_BEAT = "beat"
_ROUNDING_SECONDS = 0.001

_log = logs.get_logger(__name__)


class _Trigger(BaseTrigger):  # type: ignore[misc]  # apscheduler has no types
    """Triggers a job at the wall time that ``plan`` returns after each run; missed runs are not made up for."""

    def __init__(self, plan: Callable[[], datetime]) -> None:
        self._plan = plan

    def get_next_fire_time(self, _: datetime | None, now: datetime) -> datetime:
        """Return the wall time of the next run; called by apscheduler."""
        # apscheduler repeats the call until the result is later than now, so an earlier time would be an endless loop.
        return max(self._plan(), now + datetime.resolution)


class _Scheduler(BackgroundScheduler):  # type: ignore[misc]  # likewise
    """Runs jobs in its own thread, and all of them at once after a step of the wall clock.

    apscheduler decides by the wall clock: if that is set back by an hour, it would run nothing for an hour.
    """

    def __init__(self, clock: Clock, on_clock_step: Callable[[], None]) -> None:
        super().__init__(
            timezone=UTC, executors={"default": DebugExecutor()}, job_defaults={"misfire_grace_time": None}
        )
        self._clock, self._on_clock_step, self._woke = clock, on_clock_step, clock()

    def _process_jobs(self) -> float:
        """Run the jobs that are due, and return the seconds to rest; apscheduler calls this whenever it wakes."""
        before, self._woke = self._woke, self._clock()
        step = self._woke.wall - before.wall - self._woke.since(before)
        if abs(step) >= STEP_SECONDS:
            self._on_clock_step()
            _log.warning("clock stepped", seconds=f"{step:+.1f}")
            for job in self.get_jobs():
                self.advance(job.id, _wall_time(0.0, self._woke))
        rest: float | None = super()._process_jobs()
        return MAX_REST_SECONDS if rest is None else min(rest, MAX_REST_SECONDS)

    def advance(self, name: str, to: datetime) -> None:
        """Run the job ``name`` at a wall time, unless it is due earlier."""
        job = self.get_job(name)
        if job and to < job.next_run_time:
            with contextlib.suppress(JobLookupError):  # The scheduler was stopped.
                job.modify(next_run_time=to)


class Schedule:
    """Runs every job when due, never two runs of one job at the same time.

    ``on_activity`` is called when a run starts or ends. ``on_skip`` is called with the number of intervals that a job
    has skipped, ``on_clock_step`` for each step of the wall clock.
    """

    def __init__(
        self,
        *,
        jobs: Iterable[ScheduledPoll],
        clock: Clock,
        timetable: Timetable,
        workers: Workers,
        on_activity: Callable[[Instant], None],
        on_skip: Callable[[int], None],
        on_clock_step: Callable[[], None],
    ) -> None:
        self._clock, self._jobs, self._timetable = clock, jobs, timetable
        self._on_activity, self._on_skip = on_activity, on_skip
        self._lock = threading.Lock()
        self._workers, self._was_refused = workers, False
        self._next_beat, self._next_runs = 0.0, math.inf
        self._scheduler = _Scheduler(clock, on_clock_step)

    def start(self) -> None:
        """Start the beat, and with it the jobs."""
        at = self._clock()
        with self._lock:
            self._timetable.replace(self._jobs, at.monotonic)
        self._scheduler.add_job(self._run_beat, _Trigger(self._plan_beat), id=_BEAT, next_run_time=_wall_time(0.0, at))
        self._scheduler.start()

    def replace(self, jobs: Iterable[ScheduledPoll]) -> None:
        """Replace the jobs; a job that is the same as before continues unchanged, backoff included."""
        with self._lock:
            self._timetable.replace(jobs, self._clock().monotonic)
        self._advance_beat(self._clock())

    def hasten(self, name: str, seconds: float, ends_backoff: bool = False) -> None:
        """Run the job ``name`` in ``seconds`` if it is due later, and then again at its own phase.

        ``ends_backoff`` is as in ``Timetable.hasten``.
        """
        at = self._clock()
        with self._lock:
            self._timetable.hasten(name, at.monotonic + seconds, ends_backoff)
        self._advance_beat(at)

    def add_chore(self, name: str, seconds: float, request: Callable[[], object]) -> None:
        """Call ``request`` every ``seconds``. It must return at once, as ``Chore.request`` does."""

        def plan() -> datetime:
            return _wall_time(seconds, self._clock())

        self._scheduler.add_job(request, _Trigger(plan), id=name, next_run_time=plan())

    def hasten_chore(self, name: str, seconds: float) -> None:
        """Request the chore ``name`` in ``seconds`` if it is due later; its interval then counts from there."""
        self._scheduler.advance(name, _wall_time(seconds, self._clock()))

    def stop(self) -> None:
        """Start no more runs; do not wait for the running jobs."""
        if self._scheduler.running:
            self._scheduler.shutdown(wait=False)
        self._workers.stop()

    def join(self, seconds: float) -> bool:
        """Wait at most ``seconds`` for the running jobs, after ``stop``; return whether all have ended."""
        return self._workers.join(seconds)

    # The beat. apscheduler has a lock of its own, which it holds during the beat: never call it with self._lock held.

    def _run_beat(self) -> None:
        """Start the jobs that are due."""
        with self._lock:
            jobs = self._timetable.take(self._clock().monotonic)
            # Plan for their next runs now, or the end of each run would wake the scheduler once more.
            self._next_runs = min((each.due + each.job.interval for each in jobs), default=math.inf)
        self._workers.submit(*(partial(self._work, scheduled) for scheduled in jobs))
        if self._workers.is_refused and not self._was_refused:
            _log.error("cannot start a thread for polls, which will be late")
        self._was_refused = self._workers.is_refused

    def _plan_beat(self) -> datetime:
        """Return the wall time of the next beat."""
        at = self._clock()
        with self._lock:
            due = min(self._timetable.next_due(), self._next_runs) - at.monotonic
            wait = min(max(due, MIN_BEAT_SECONDS), MAX_REST_SECONDS)
            self._next_beat = at.monotonic + wait
        return _wall_time(wait, at)

    def _advance_beat(self, at: Instant) -> None:
        """Move the next beat to an earlier time if a job is due before it; ``at`` is the present."""
        with self._lock:
            wait = max(self._timetable.next_due() - at.monotonic, MIN_BEAT_SECONDS)
            if at.monotonic + wait + _ROUNDING_SECONDS >= self._next_beat:
                return
            self._next_beat = at.monotonic + wait
        self._scheduler.advance(_BEAT, _wall_time(wait, at))

    # The workers.

    def _work(self, scheduled: TimetableEntry) -> None:
        """Run the job of ``scheduled``, and record the end of the run."""
        began = self._clock()
        self._on_activity(began)
        outcome = self._run(scheduled, max(0.0, began.monotonic - scheduled.due))
        ended = self._clock()
        self._on_activity(ended)
        with self._lock:
            skipped = self._timetable.end(scheduled, outcome, ended.monotonic)
        if skipped:
            self._on_skip(skipped)
        self._advance_beat(ended)

    def _run(self, scheduled: TimetableEntry, lateness: float) -> PollOutcome:
        """Run the job, ``lateness`` seconds after it was due; a job that raises an exception has completed."""
        try:
            return scheduled.job.action(lateness)
        except Exception as error:  # noqa: BLE001  # A bug in one poll must not end the polls of the agent.
            _log.internal_error(error, during="poll", poll=scheduled.job.name)
            return PollOutcome.COMPLETED


def _wall_time(wait: float, at: Instant) -> datetime:
    """Return the wall time ``wait`` seconds after ``at``."""
    return datetime.fromtimestamp(at.wall + wait, UTC)
