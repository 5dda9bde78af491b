"""The exporter's schedule, workers and chores in simulated time. The timetable is the real one."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from nomad_exporter.base.clock import Instant
from nomad_exporter.schedule.schedule import MIN_TICK_SECONDS
from nomad_exporter.schedule.timetable import ScheduledPoll, Timetable, TimetableEntry
from tests.simulation.loop import Loop


class SimulatedWorkers:
    """Stands in for ``Workers``. The loop already lets other tasks run while one waits."""

    def __init__(self, name: str) -> None:
        self.name = name

    def waiting(self) -> AbstractContextManager[None]:
        return nullcontext()

    def pausing(self) -> AbstractContextManager[None]:
        return nullcontext()


class SimulatedChore:
    """Stands in for ``Chore``. An exception that is not ``expected`` ends the history."""

    def __init__(self, loop: Loop, name: str, work: Callable[[], None], *expected: type[Exception]) -> None:
        self._loop = loop
        self._work = work
        self._expected = expected
        self._next: Future[None] | None = None

    def request(self) -> Future[None]:
        if self._next is None:
            self._next = Future()
            self._loop.call_at(self._loop.now, partial(self._run, self._next))
        return self._next

    def _run(self, request: Future[None]) -> None:
        self._next = None
        try:
            self._work()
        except self._expected as error:
            request.set_exception(error)
        else:
            request.set_result(None)


@dataclass
class _Repeating:
    """The request of a chore, and when it is next due."""

    seconds: float
    request: Callable[[], object]
    due: float = math.inf


class SimulatedSchedule:
    """Stands in for ``Schedule``. An exception of a poll ends the history.

    The phase of a poll follows from its name. Each poll gets another name here, made from ``chance``, so that the order
    of the polls differs between histories and is the same in each run of one history. If ``chance`` is None, the polls
    keep their names, so that several exporters poll an agent at the same moment.
    """

    def __init__(
        self,
        loop: Loop,
        chance: int | None,
        *,
        polls: Iterable[ScheduledPoll],
        timetable: Timetable,
        on_activity: Callable[[Instant], None],
        **unused: object,
    ) -> None:
        self._loop = loop
        self._chance = chance
        self._first_polls = polls
        self._timetable = timetable
        self._on_activity = on_activity
        self._aliases: dict[str, str] = {}
        self._next_tick = math.inf
        self._chores: dict[str, _Repeating] = {}

    def start(self) -> None:
        self.replace(self._first_polls)

    def replace(self, polls: Iterable[ScheduledPoll]) -> None:
        renamed = [replace(poll, name=self._alias(poll.name)) for poll in polls]
        self._timetable.replace(renamed, self._loop.now)
        self._plan_tick()

    def add(self, poll: ScheduledPoll) -> None:
        self._timetable.add(replace(poll, name=self._alias(poll.name)), self._loop.now)
        self._plan_tick()

    def remove(self, name: str) -> None:
        self._timetable.remove(self._alias(name))

    def hasten(self, name: str, seconds: float, *more: Any, **options: Any) -> None:
        self._timetable.hasten(self._alias(name), self._loop.now + seconds, *more, **options)
        self._plan_tick()

    def add_chore(self, name: str, seconds: float, request: Callable[[], object]) -> None:
        self._chores[name] = _Repeating(seconds, request)
        self.hasten_chore(name, seconds)

    def hasten_chore(self, name: str, seconds: float) -> None:
        chore = self._chores.get(name)
        due = self._loop.now + seconds
        if chore and due < chore.due:
            chore.due = due
            self._loop.call_at(due, partial(self._request_chore, name, due))

    def _request_chore(self, name: str, due: float) -> None:
        chore = self._chores[name]
        if chore.due == due:  # Otherwise an earlier request has replaced this one.
            chore.due = math.inf
            self.hasten_chore(name, chore.seconds)
            chore.request()

    def _alias(self, name: str) -> str:
        if self._chance is None:
            # The name of a discovery ends with a hash, which differs between runs of the tests.
            is_discovery = name.startswith("discovery of ")
            return self._aliases.setdefault(name, f"discovery {len(self._aliases)}") if is_discovery else name
        if name not in self._aliases:
            # The phases of similar names would be related, because they are a checksum.
            self._aliases[name] = str(hash((self._chance, len(self._aliases))))
        return self._aliases[name]

    def _plan_tick(self) -> None:
        due = max(self._timetable.next_due(), self._loop.now + MIN_TICK_SECONDS)
        if due < self._next_tick:
            self._next_tick = due
            self._loop.call_at(due, self._tick)

    def _tick(self) -> None:
        if self._loop.now < self._next_tick:
            return  # An earlier tick has replaced this one.
        self._next_tick = math.inf
        for scheduled in self._timetable.take(self._loop.now):
            self._loop.spawn(partial(self._work, scheduled))
        self._plan_tick()

    def _work(self, scheduled: TimetableEntry) -> None:
        self._on_activity(self._loop.clock())
        outcome = scheduled.poll.action(max(0.0, self._loop.now - scheduled.due))
        self._on_activity(self._loop.clock())
        self._timetable.end(scheduled, outcome, self._loop.now)
        self._plan_tick()
