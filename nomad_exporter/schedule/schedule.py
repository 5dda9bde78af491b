"""The schedule: starts every poll and every chore when it is due, and sleeps in between.

The scheduler calls each chore at its interval. For all polls together it calls one function, the *tick*. The tick runs
when the next poll is due in the timetable, and hands all due polls to the worker threads.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterable
from functools import partial

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.schedule import scheduler
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll, Timetable, TimetableEntry
from nomad_exporter.schedule.workers import Workers

MIN_TICK_SECONDS = 0.05
"""The minimum time between two ticks. Polls that become due sooner wait for the next tick, and start together."""

_TICK = "tick"
"""The name of the tick in the scheduler."""

_TOLERANCE_SECONDS = 0.001
"""The minimum time by which a tick is made earlier. A smaller difference may be only a rounding error."""

_log = logs.get_logger(__name__)


class Schedule:
    """Runs every poll when it is due, but never while its previous run goes on. Safe for threads.

    A poll that is changed, or removed and added again, does not wait for the run of the old poll.

    It calls:

    - ``on_activity`` when a run starts or ends
    - ``on_skip`` with the number of intervals that a late or slow poll has skipped
    - ``on_clock_step`` for each step of the wall clock
    """

    def __init__(
        self,
        *,
        polls: Iterable[ScheduledPoll],
        clock: Clock,
        timetable: Timetable,
        workers: Workers,
        on_activity: Callable[[Instant], None],
        on_skip: Callable[[int], None],
        on_clock_step: Callable[[], None],
    ) -> None:
        self._first_polls = polls
        self._clock = clock
        self._workers = workers
        self._on_activity = on_activity
        self._on_skip = on_skip
        self._scheduler = scheduler.Scheduler(clock, on_clock_step)
        self._was_out_of_threads = False

        # The lock guards the attributes below. Never call the scheduler while holding it. The scheduler holds a lock of
        # its own during the tick, so the two would deadlock.
        self._lock = threading.Lock()
        self._timetable = timetable
        self._next_tick = 0.0
        # The earliest time at which a poll that the last tick has started is due again.
        self._started_polls_due = math.inf

    def start(self) -> None:
        """Start running the polls and the chores."""
        now = self._clock()
        with self._lock:
            self._timetable.replace(self._first_polls, now.monotonic)
        self._scheduler.repeat(_TICK, self._run_tick, first=now, plan=self._plan_tick)
        self._scheduler.start()

    def replace(self, polls: Iterable[ScheduledPoll]) -> None:
        """Replace all polls. A poll that has not changed keeps its due time and its backoff."""
        with self._lock:
            self._timetable.replace(polls, self._clock().monotonic)
        self._advance_tick(self._clock())

    def add(self, poll: ScheduledPoll) -> None:
        """Add a poll that is due at once, unless there is a poll with its name."""
        now = self._clock()
        with self._lock:
            self._timetable.add(poll, now.monotonic)
        self._advance_tick(now)

    def remove(self, name: str) -> None:
        """Remove the poll ``name``, if there is one."""
        with self._lock:
            self._timetable.remove(name)

    def hasten(self, name: str, seconds: float, ends_backoff: bool = False) -> None:
        """Run the poll ``name`` in ``seconds`` unless it is due earlier. Afterwards it returns to its own phase.

        A poll in backoff is hastened only if ``ends_backoff`` is set.
        """
        now = self._clock()
        with self._lock:
            self._timetable.hasten(name, now.monotonic + seconds, ends_backoff)
        self._advance_tick(now)

    def add_chore(self, name: str, seconds: float, request: Callable[[], object]) -> None:
        """Call ``request`` every ``seconds``. It must return at once, as ``Chore.request`` does."""

        def plan() -> Instant:
            return self._clock() + seconds

        self._scheduler.repeat(name, request, first=plan(), plan=plan)

    def hasten_chore(self, name: str, seconds: float) -> None:
        """Request the chore ``name`` in ``seconds`` unless it is due earlier. Later requests follow at its interval."""
        self._scheduler.advance(name, self._clock() + seconds)

    def stop(self) -> None:
        """Start no more runs. Do not wait for the running polls."""
        if self._scheduler.running:
            self._scheduler.shutdown(wait=False)
        self._workers.stop()

    def join(self, seconds: float) -> bool:
        """After ``stop``, wait at most ``seconds`` for the running polls. Return whether all of them have ended."""
        return self._workers.join(seconds)

    def _run_tick(self) -> None:
        """Hand the polls that are due to the workers."""
        with self._lock:
            entries = self._timetable.take(self._clock().monotonic)
            # The timetable lists a running poll again only when the run ends. Plan a tick for its next run now.
            # Otherwise the end of each run would have to wake the scheduler.
            self._started_polls_due = min((entry.due + entry.poll.interval for entry in entries), default=math.inf)
        # There can be hundreds of polls with a pace, and the polls of servers must not queue behind them.
        urgent_calls = [partial(self._run_and_record, entry) for entry in entries if not entry.poll.pace]
        other_calls = [partial(self._run_and_record, entry) for entry in entries if entry.poll.pace]
        self._workers.submit(*urgent_calls)
        self._workers.submit(*other_calls, can_wait=True)

        is_out_of_threads = self._workers.is_out_of_threads
        if is_out_of_threads and not self._was_out_of_threads:
            _log.error("cannot start a thread for polls, which will be late")
        self._was_out_of_threads = is_out_of_threads

    def _plan_tick(self) -> Instant:
        """Return the time of the next tick."""
        now = self._clock()
        with self._lock:
            due = min(self._timetable.next_due(), self._started_polls_due)
            wait = max(due - now.monotonic, MIN_TICK_SECONDS)
            wait = min(wait, scheduler.MAX_SLEEP_SECONDS)
            self._next_tick = now.monotonic + wait
        return now + wait

    def _advance_tick(self, now: Instant) -> None:
        """Make the next tick earlier if a poll is due before that tick."""
        with self._lock:
            wait = max(self._timetable.next_due() - now.monotonic, MIN_TICK_SECONDS)
            if now.monotonic + wait + _TOLERANCE_SECONDS >= self._next_tick:
                return
            self._next_tick = now.monotonic + wait
        self._scheduler.advance(_TICK, now + wait)

    def _run_and_record(self, entry: TimetableEntry) -> None:
        """Run a poll, and record the end of the run in the timetable. Called in a worker thread."""
        outcome = PollOutcome.COMPLETED
        try:
            began = self._clock()
            self._on_activity(began)
            lateness = max(0.0, began.monotonic - entry.due)
            outcome = _run_safely(entry.poll, lateness)
        finally:  # The timetable never starts a poll again while it counts the poll as running.
            self._record_end(entry, outcome)

    def _record_end(self, entry: TimetableEntry, outcome: PollOutcome) -> None:
        """Plan the next run of a poll whose run has ended."""
        ended = self._clock()
        with self._lock:
            skipped = self._timetable.end(entry, outcome, ended.monotonic)
        self._advance_tick(ended)
        # The callbacks come last, so that a bug in them cannot prevent the next run.
        self._on_activity(ended)
        if skipped:
            self._on_skip(skipped)


def _run_safely(poll: ScheduledPoll, lateness: float) -> PollOutcome:
    """Run ``poll``, ``lateness`` seconds after it was due. A run that raises an exception counts as completed."""
    try:
        return poll.action(lateness)
    except Exception as error:  # noqa: BLE001  # A bug in one run must not prevent the later runs.
        _log.internal_error(error, during="poll", poll=poll.name)
        return PollOutcome.COMPLETED
