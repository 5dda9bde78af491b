"""Simulated time, and tasks that wait in it without threads."""

from __future__ import annotations

from collections.abc import Callable

from greenlet import getcurrent, greenlet

from nomad_exporter.base.clock import Instant
from nomad_sim.model.event_queue import EventQueue


class Loop:
    """Runs tasks one at a time, in the order of their times. ``on_time`` is called whenever the clock has advanced.

    A task is a greenlet, so the blocking code of the exporter can wait in the middle of a request while other tasks go
    on. Two things are approximated: computing takes no time, and a task is interrupted only where it waits. Races
    between two statements of different threads are therefore not simulated.
    """

    def __init__(self, now: float, on_time: Callable[[float], None]) -> None:
        self.now = now
        self._on_time = on_time
        self._events = EventQueue()
        self._waiting: dict[greenlet, None] = {}

    def clock(self) -> Instant:
        """Return the simulated time, which is the same on both clocks."""
        return Instant(self.now, self.now)

    def call_at(self, time: float, callback: Callable[[], object]) -> None:
        """Call a function that never sleeps at ``time``, or next if that time is past."""

        def call(now: float) -> None:
            self._advance(now)
            callback()

        self._events.schedule(max(time, self.now), call)

    def spawn(self, work: Callable[[], object]) -> None:
        """Start a task that may sleep, as soon as the running task waits. Its exceptions leave ``run_until``."""
        self.call_at(self.now, lambda: greenlet(work).switch())

    def sleep(self, seconds: float) -> None:
        """Let the running task wait."""
        task = getcurrent()
        assert task.parent is not None, "only a task can sleep"
        self._waiting[task] = None
        self.call_at(self.now + seconds, task.switch)
        task.parent.switch()
        del self._waiting[task]

    def run_until(self, time: float) -> None:
        """Run all that is due by ``time``, and advance the clock to it."""
        self._events.run_until(time)
        self._advance(time)

    def close(self) -> None:
        """End the tasks that wait, as the end of a process does."""
        for task in list(self._waiting):
            task.throw()
        self._waiting.clear()
        self._events = EventQueue()

    def _advance(self, now: float) -> None:
        if now > self.now:
            self.now = now
            self._on_time(now)
