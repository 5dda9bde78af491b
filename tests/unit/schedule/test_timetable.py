"""The timetable: when polls are due, what may run, and what is put off; by times alone, without threads."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import replace
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nomad_exporter.base.backoff import MAX_BACKOFF_SECONDS
from nomad_exporter.schedule.timetable import (
    CAPACITY,
    MAX_BURST,
    RAMP_PER_SECOND,
    RECHECK_SECONDS,
    RESERVE,
    PollOutcome,
    ScheduledPoll,
    Timetable,
    TimetableEntry,
    next_due,
)
from tests.support.schedules import recorded_log

COMPLETED, HUNG = PollOutcome.COMPLETED, PollOutcome.HUNG

START = 5000.0
HOUR = 3600.0


def new_poll(
    name: str = "s1 health", interval: float = 5.0, target: str = "", is_wanted: Callable[[], bool] = lambda: True
) -> ScheduledPoll:
    return ScheduledPoll(name, interval, lambda _: COMPLETED, target=target, is_wanted=is_wanted)


def new_polls(names: Iterable[object], interval: float = 5.0) -> list[ScheduledPoll]:
    return [new_poll(f"s{name}", interval) for name in names]


class Simulation:
    """A timetable whose polls run for a time that depends on their names; ``runs`` are the times of their runs."""

    def __init__(
        self,
        polls: Iterable[ScheduledPoll],
        outcome: Callable[[str], tuple[float, PollOutcome]] = lambda _: (0.01, COMPLETED),
        timetable: Timetable | None = None,
    ) -> None:
        self.timetable, self.outcome, self.now = timetable or Timetable(), outcome, START
        self.runs: dict[str, list[float]] = {}
        self.late: dict[str, float] = {}
        self.max_running = 0
        self._ends: list[tuple[float, int, TimetableEntry]] = []
        self.timetable.replace(polls, self.now)

    def run(self, seconds: float, tick: float = 0.05) -> Simulation:
        """Let this time pass, with a tick of ``tick`` seconds."""
        for _ in range(round(seconds / tick)):
            self.now += tick
            self._end_runs()
            self._start_runs()
        return self

    def _start_runs(self) -> None:
        for scheduled in self.timetable.take(self.now):
            name = scheduled.poll.name
            self.runs.setdefault(name, []).append(self.now)
            self.late[name] = max(self.late.get(name, 0.0), self.now - scheduled.due)
            heapq.heappush(self._ends, (self.now + self.outcome(name)[0], id(scheduled), scheduled))
        self.max_running = max(self.max_running, len(self._ends))

    def _end_runs(self) -> None:
        while self._ends and self._ends[0][0] <= self.now:
            _, _, scheduled = heapq.heappop(self._ends)
            self.timetable.end(scheduled, self.outcome(scheduled.poll.name)[1], self.now)

    def gaps(self, name: str) -> list[float]:
        """Return the times between the runs of a poll."""
        return [round(later - earlier, 2) for earlier, later in pairwise(self.runs[name])]


# When a poll is due.


@given(
    name=st.text(min_size=1),
    interval=st.floats(min_value=0.01, max_value=86400),
    after=st.floats(min_value=0, max_value=1e8),
)
def test_poll_is_due_within_its_interval(name: str, interval: float, after: float) -> None:
    wait = next_due(new_poll(name, interval), after) - after

    assert -1e-6 <= wait <= interval + 1e-6


@given(name=st.text(min_size=1), afters=st.lists(st.floats(min_value=0, max_value=1e8), min_size=2, max_size=2))
def test_poll_is_always_due_at_the_same_phase(name: str, afters: list[float]) -> None:
    first, second = (next_due(new_poll(name, 15.0), after) / 15.0 for after in afters)

    assert first - second == pytest.approx(round(first - second), abs=1e-6)


def test_next_run_is_one_interval_later() -> None:
    due = next_due(new_poll(), START)

    assert next_due(new_poll(), due + 0.001) == pytest.approx(due + 5.0)


def test_many_agents_are_spread_evenly() -> None:
    polls = (new_poll(f"10.0.0.{number}:4646 health", 10.0) for number in range(1000))
    phases = Counter(int(next_due(poll, 0.0)) for poll in polls)

    assert len(phases) == 10
    assert all(70 <= number <= 130 for number in phases.values())


def test_two_polls_of_an_agent_have_different_phases() -> None:
    assert next_due(new_poll("s1 health", 15.0), 0.0) != next_due(new_poll("s1 self", 15.0), 0.0)


def test_hastened_poll_runs_once_more_and_keeps_its_phase() -> None:
    simulation = Simulation([new_poll("a", 15.0)]).run(20)
    now, usual = simulation.now, next_due(new_poll("a", 15.0), simulation.now)
    simulation.timetable.hasten("a", now + 1.0)
    simulation.timetable.hasten("a", now + 2.0)
    simulation.run(usual - now + 0.5)

    assert [at for at in simulation.runs["a"] if at > now] == pytest.approx([now + 1.0, usual], abs=0.1)


def test_poll_that_is_hastened_while_it_runs_runs_once_more() -> None:
    simulation = Simulation([new_poll("a", 15.0)], lambda _: (1.0, COMPLETED)).run(0.5)
    (first,) = simulation.runs["a"]
    simulation.timetable.hasten("a", first + 2.0)
    simulation.run(3.0)

    assert simulation.runs["a"] == pytest.approx([first, first + 2.0], abs=0.1)


def test_poll_that_hangs_is_not_hastened() -> None:
    simulation = Simulation([new_poll("a", 5.0)], lambda _: (1.0, HUNG)).run(20)
    runs = len(simulation.runs["a"])
    simulation.timetable.hasten("a", simulation.now)
    simulation.run(0.5)

    assert len(simulation.runs["a"]) == runs


def test_poll_that_hung_runs_at_once_if_its_backoff_is_ended() -> None:
    simulation = Simulation([new_poll("a", 5.0)], lambda _: (1.0, HUNG)).run(20)
    runs = len(simulation.runs["a"])
    simulation.timetable.hasten("a", simulation.now, ends_backoff=True)
    simulation.run(0.5)

    assert len(simulation.runs["a"]) == runs + 1


# Backoff.


def backoff(interval: float, runs: int) -> list[float]:
    """Return the seconds from when each run is due until the next one is, if all runs hang for a millisecond."""
    poll = new_poll(interval=interval)
    dues = [next_due(poll, START)]
    for number in range(1, runs + 1):
        dues.append(next_due(poll, dues[-1] + 0.001, hung_runs=number))
    return [round(later - earlier, 3) for earlier, later in pairwise(dues)]


def test_poll_that_hangs_runs_less_and_less_often() -> None:
    assert backoff(5.0, 5) == [10.0, 20.0, 30.0, 30.0, 30.0]


@pytest.mark.parametrize("interval", [0.01, 0.1, 1.0, 4.0, 7.0, 15.0, 29.9, 30.0])
def test_backoff_is_limited(interval: float) -> None:
    waits = backoff(interval, 30)

    assert waits == sorted(waits)
    assert MAX_BACKOFF_SECONDS - interval - 0.01 <= waits[-1] <= MAX_BACKOFF_SECONDS


@pytest.mark.parametrize("interval", [16.0, 30.0, 60.0, HOUR])
def test_long_interval_has_no_backoff(interval: float) -> None:
    assert backoff(interval, 3) == [interval] * 3


def test_one_hang_costs_one_interval() -> None:
    simulation = Simulation([new_poll()])
    simulation.outcome = lambda _: (4.0, HUNG) if len(simulation.runs["s1 health"]) == 3 else (0.01, COMPLETED)

    assert simulation.run(40).gaps("s1 health")[1:6] == [5.0, 10.0, 5.0, 5.0, 5.0]


def test_hang_puts_off_only_the_poll_that_hung() -> None:
    polls = [new_poll("s1 health"), new_poll("s1 autopilot")]
    simulation = Simulation(polls, lambda name: (4.0, HUNG) if name == "s1 autopilot" else (0.01, COMPLETED)).run(120)

    assert set(simulation.gaps("s1 health")[1:]) == {5.0}
    assert max(simulation.gaps("s1 autopilot")) == 30.0


# What runs.


def test_poll_runs_once_at_a_time() -> None:
    simulation = Simulation([new_poll(interval=0.5)], lambda _: (2.2, COMPLETED)).run(20)

    assert simulation.max_running == 1
    assert min(simulation.gaps("s1 health")) >= 2.2


@pytest.mark.parametrize(
    ("late", "seconds", "skipped"),
    [
        pytest.param(0.0, 4.9, 0, id="in time"),
        pytest.param(0.0, 5.1, 1, id="longer than the interval"),
        pytest.param(0.0, 17.0, 3, id="longer than three intervals"),
        pytest.param(6.0, 0.1, 1, id="late"),
    ],
)
def test_skipped_intervals_are_counted(late: float, seconds: float, skipped: int) -> None:
    timetable = Timetable()
    timetable.replace([new_poll()], START)
    (scheduled,) = timetable.take(START + late)

    assert timetable.end(scheduled, COMPLETED, START + late + seconds) == skipped


def test_polls_wait_while_all_capacity_is_used() -> None:
    simulation = Simulation(new_polls(range(50)), lambda _: (1.0, COMPLETED), Timetable(capacity=8, reserve=2)).run(60)

    assert simulation.max_running == 8
    assert set(simulation.runs) == {f"s{number}" for number in range(50)}


def test_polls_that_hang_leave_the_reserve_to_others() -> None:
    healthy, hanging = new_polls(range(20)), new_polls(range(20, 200))
    simulation = Simulation(
        [*healthy, *hanging],
        lambda name: (4.0, HUNG) if int(name[1:]) >= 20 else (0.01, COMPLETED),
        Timetable(capacity=16, reserve=4),
    )
    simulation.run(240)  # Until every poll that hangs has been put off.
    simulation.late.clear()
    simulation.run(120)

    assert max(late for name, late in simulation.late.items() if int(name[1:]) < 20) <= 0.1
    assert {poll.name for poll in hanging} <= {name for name, runs in simulation.runs.items() if len(runs) > 1}


def test_polls_with_a_pace_start_in_small_bursts_and_leave_the_reserve_to_others() -> None:
    clients = [replace(poll, pace=lambda: 120.0) for poll in new_polls(range(2000))]
    timetable = Timetable()
    timetable.replace(clients, START)

    bursts = [len(timetable.take(START + HOUR)) for _ in range(100)]
    timetable.add(new_poll("server"), START + HOUR)

    assert (max(bursts), sum(bursts)) == (MAX_BURST, CAPACITY - RESERVE)
    assert [entry.poll.name for entry in timetable.take(START + HOUR)] == ["server"]


def test_first_runs_of_a_large_fleet_and_the_overdue_polls_of_known_clients_share_the_places() -> None:
    clients = [replace(poll, pace=lambda: 120.0) for poll in new_polls(range(2000))]
    timetable = Timetable()
    timetable.replace(clients, START)
    known = timetable.take(START + 60)
    for entry in known:
        timetable.end(entry, COMPLETED, START + 60)

    taken = timetable.take(START + 180)

    are_known = Counter(entry in known for entry in taken)
    assert (are_known[True], are_known[False]) == (24, 8)


def test_poll_whose_pace_fails_keeps_its_usual_interval() -> None:
    with recorded_log("nomad_exporter.schedule") as records:
        due = next_due(replace(new_poll(), pace=lambda: 1 / 0), START)

    assert due == next_due(new_poll(), START)
    assert [record.getMessage() for record in records] == ["internal error"]


def test_thousand_hanging_agents_of_two_thousand_delay_nobody() -> None:
    sources = {"health": 5.0, "self": 15.0}
    polls = [new_poll(f"{number} {source}", sources[source]) for number in range(2000) for source in sources]
    simulation = Simulation(polls, lambda name: (4.0, HUNG) if int(name.split()[0]) % 2 else (0.01, COMPLETED))
    simulation.run(120, tick=0.1)

    assert max(simulation.late.values()) <= 0.2
    assert max(gap for name in simulation.runs for gap in simulation.gaps(name)) <= MAX_BACKOFF_SECONDS + 4.1


def test_poll_that_is_not_wanted_does_not_run() -> None:
    assert Simulation([new_poll(is_wanted=lambda: False)]).run(30).runs == {}


@pytest.mark.parametrize(("unwanted", "delay"), [(0.5, RECHECK_SECONDS), (10.0, 10.0), (600.0, 60.0)])
def test_poll_runs_soon_after_it_is_wanted(unwanted: float, delay: float) -> None:
    wanted: list[bool] = []
    simulation = Simulation([new_poll(interval=60.0, is_wanted=lambda: bool(wanted))]).run(unwanted)
    wanted.append(True)

    assert simulation.run(delay + 0.1).runs["s1 health"]


def test_bug_in_is_wanted_is_logged_and_loses_no_poll() -> None:
    def fail() -> bool:
        raise ZeroDivisionError

    timetable = Timetable()
    for poll in (new_poll("s1"), new_poll("s2", is_wanted=fail), new_poll("s3")):
        timetable.add(poll, START)

    with recorded_log("nomad_exporter.schedule") as records:
        taken = timetable.take(START)

    assert [entry.poll.name for entry in taken] == ["s1", "s2", "s3"]
    assert [(record.getMessage(), vars(record)["fields"]["poll"]) for record in records] == [("internal error", "s2")]


# New, changed and removed polls.


def test_new_polls_are_ramped_up():
    timetable = Timetable()
    timetable.replace(new_polls(range(2 * RAMP_PER_SECOND + 1)), START)

    assert [len(timetable.take(START + second)) for second in range(3)] == [1, RAMP_PER_SECOND, RAMP_PER_SECOND]


def test_ramp_is_for_new_polls_only() -> None:
    simulation = Simulation(new_polls(range(1000))).run(30)
    simulation.timetable.replace(new_polls(range(1001), interval=4.0), simulation.now)

    assert "s1000" in {each.poll.name for each in simulation.timetable.take(simulation.now)}


@pytest.mark.parametrize("number", [1500, pytest.param(5000, marks=pytest.mark.ci)])
@pytest.mark.parametrize(("before", "after"), [(5.0, 4.0), (4.0, 5.0), (60.0, 5.0), (5.0, 60.0)])
@pytest.mark.slow
def test_changed_interval_leaves_no_gap(number: int, before: float, after: float) -> None:
    simulation = Simulation(new_polls(range(number), before)).run(2 * before + number / RAMP_PER_SECOND, tick=0.1)
    simulation.timetable.replace(new_polls(range(number), after), simulation.now)
    simulation.run(2 * after, tick=0.1)

    assert max(gap for name in simulation.runs for gap in simulation.gaps(name)) <= max(before, after) + 0.1


def test_changed_interval_keeps_the_backoff() -> None:
    simulation = Simulation([new_poll()], lambda _: (4.0, HUNG)).run(60)
    simulation.timetable.replace([new_poll(interval=4.0)], simulation.now)

    (scheduled,) = simulation.timetable.take(simulation.now + 60)
    assert scheduled.hung_runs >= 3


def test_changed_target_ends_the_backoff() -> None:
    simulation = Simulation([new_poll()], lambda _: (4.0, HUNG)).run(60)
    simulation.timetable.replace([new_poll(target="other")], simulation.now)

    (scheduled,) = simulation.timetable.take(simulation.now + 5.0)
    assert scheduled.hung_runs == 0


def test_same_poll_continues_unchanged():
    reloaded, untouched = (Simulation([new_poll()], lambda _: (4.0, HUNG)).run(60) for _ in range(2))
    reloaded.timetable.replace([new_poll()], reloaded.now)

    assert reloaded.run(90).runs == untouched.run(90).runs


def test_changed_poll_does_not_wait_for_its_running_predecessor() -> None:
    simulation = Simulation([new_poll()], lambda _: (HOUR, COMPLETED)).run(1)
    simulation.timetable.replace([new_poll(target="other")], simulation.now)

    assert len(simulation.run(5.1).runs["s1 health"]) == 2


def test_removed_poll_does_not_run() -> None:
    simulation = Simulation(new_polls(["1", "2"])).run(10)
    runs = len(simulation.runs["s1"])
    simulation.timetable.replace(new_polls(["2"]), simulation.now)
    simulation.run(10)

    assert len(simulation.runs["s1"]) == runs
    assert len(simulation.runs["s2"]) > runs


def test_end_of_a_removed_poll_frees_its_capacity() -> None:
    timetable = Timetable(capacity=1, reserve=0)
    timetable.replace([new_poll("s1")], START)
    (scheduled,) = timetable.take(START)
    timetable.replace([new_poll("s2")], START)
    assert timetable.take(START + 1) == []

    timetable.end(scheduled, COMPLETED, START + 1)

    assert [scheduled.poll.name for scheduled in timetable.take(START + 60)] == ["s2"]
    assert timetable.next_due() == float("inf")


def test_added_poll_is_due_at_once_and_only_once() -> None:
    timetable = Timetable()
    timetable.add(new_poll("nodes"), START)
    timetable.add(new_poll("nodes"), START)

    assert [entry.poll.name for entry in timetable.take(START)] == ["nodes"]


def test_removed_poll_ends_its_run_and_does_not_run_again() -> None:
    timetable = Timetable()
    timetable.add(new_poll("running"), START)
    (running,) = timetable.take(START)
    timetable.add(new_poll("waiting"), START)
    for name in ("running", "waiting", "unknown"):
        timetable.remove(name)
    timetable.end(running, COMPLETED, START)

    assert timetable.take(START + HOUR) == []
