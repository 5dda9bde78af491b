"""The schedule: a tick that starts the polls which are due, despite polls that fail or hang."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterator

import pytest

from nomad_exporter.schedule import scheduler
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll
from tests.support.schedules import Calls, RecordingHandler, ScheduleRunner
from tests.support.waiting import PATIENCE, SHORTEST_DEADLINE, eventually

pytestmark = pytest.mark.slow  # Real threads and intervals.

HOUR = 3600.0


def nothing(*_: object) -> None:
    """Do nothing."""


def fail(_: float) -> None:
    raise ZeroDivisionError("what an agent sent")


def new_poll(
    name: str = "s1 health", interval: float = 5.0, action: Callable[[float], object] = nothing
) -> ScheduledPoll:
    """Return a poll that calls ``action`` and never counts as hung."""

    def run(lateness: float) -> PollOutcome:
        action(lateness)
        return PollOutcome.COMPLETED

    return ScheduledPoll(name, interval, run)


@pytest.fixture
def records() -> Iterator[list[logging.LogRecord]]:
    """Yield the records that the schedule and apscheduler log, from level warning."""
    handler = RecordingHandler()
    handler.setLevel(logging.WARNING)
    loggers = [logging.getLogger(name) for name in ("nomad_exporter.schedule", "apscheduler")]
    for logger in loggers:
        logger.addHandler(handler)
    yield handler.records
    for logger in loggers:
        logger.removeHandler(handler)


# Polls.


def test_poll_runs_repeatedly(runner: ScheduleRunner) -> None:
    calls = Calls()
    runner.start(new_poll(interval=0.02, action=calls))

    assert calls.wait_for(5)


def test_first_run_is_not_late(runner: ScheduleRunner) -> None:
    lateness: list[float] = []
    calls = Calls()

    def action(late: float) -> None:
        lateness.append(late)
        calls()

    runner.start(new_poll(interval=HOUR, action=action))

    assert calls.wait_for(1)
    assert 0.0 <= lateness[0] < PATIENCE


def test_polls_of_several_agents_run_concurrently(runner: ScheduleRunner) -> None:
    together = threading.Barrier(2)
    met = Calls()

    def action(_: float) -> None:
        with runner.workers.waiting():
            together.wait(PATIENCE)
        met()

    runner.start(new_poll("s1", HOUR, action), new_poll("s2", HOUR, action))

    assert met.wait_for(2)


def test_hundred_hanging_polls_delay_no_other_poll(runner: ScheduleRunner) -> None:
    calls, hanging = Calls(), Calls()

    def hang(late: float) -> None:
        hanging()
        runner.hang(late)

    schedule = runner.start(*(new_poll(f"s{number}", HOUR, hang) for number in range(100)))
    assert hanging.wait_for(100)
    schedule.replace([new_poll("s100", 0.02, calls)])

    assert calls.wait_for(3)


def test_running_poll_is_not_started_twice(runner: ScheduleRunner) -> None:
    started, others = Calls(), Calls()

    def action(late: float) -> None:
        started()
        runner.hang(late)

    runner.start(new_poll("s1", 0.02, action), new_poll("s2", 0.02, others))
    assert others.wait_for(5)

    assert started.number == 1


def test_skipped_intervals_are_reported_after_the_run(runner: ScheduleRunner) -> None:
    started, others = Calls(), Calls()

    def action(late: float) -> None:
        started()
        runner.hang(late)

    runner.start(new_poll("s1", 0.02, action), new_poll("s2", 0.05, others))
    assert others.wait_for(3)
    skips = runner.skips.number
    runner.release.set()

    assert started.wait_for(3)
    assert runner.skips.number > skips


def test_poll_in_time_is_not_skipped(runner: ScheduleRunner) -> None:
    calls = Calls()
    runner.start(new_poll(interval=SHORTEST_DEADLINE, action=calls))

    assert calls.wait_for(3)
    assert runner.skips.number == 0


def test_failed_poll_is_logged_without_exception_text(runner: ScheduleRunner, records: list[logging.LogRecord]) -> None:
    calls = Calls()
    runner.start(new_poll("s1 self", HOUR, fail), new_poll("s2 self", 0.02, calls))
    assert calls.wait_for(3)
    runner.stop()

    (record,) = records
    fields = record.__dict__["fields"]
    assert (record.levelname, record.getMessage()) == ("ERROR", "internal error")
    assert (fields["poll"], fields["error"]) == ("s1 self", "ZeroDivisionError")
    assert fields["stack"].startswith(
        f"tests/unit/schedule/test_schedule.py:{fail.__code__.co_firstlineno + 1} fail < "
    )
    assert "what an agent sent" not in str(record.__dict__)


def test_failed_poll_runs_again(runner: ScheduleRunner) -> None:
    calls = Calls()

    def action(late: float) -> None:
        calls()
        fail(late)

    runner.start(new_poll(interval=0.02, action=action))

    assert calls.wait_for(3)


@pytest.mark.parametrize("failing_call", [1, 2], ids=["start", "end"])
def test_poll_runs_again_after_a_bug_in_the_bookkeeping(runner: ScheduleRunner, failing_call: int) -> None:
    class FailsOnce(Calls):
        def __call__(self, *_: object) -> None:
            super().__call__()
            if self.number == failing_call:
                raise ZeroDivisionError

    calls = Calls()
    runner.activity = FailsOnce()
    runner.start(new_poll(interval=0.02, action=calls))

    assert calls.wait_for(3)


def test_added_poll_runs_and_removed_poll_does_not(runner: ScheduleRunner) -> None:
    old, new = Calls(), Calls()
    schedule = runner.start(new_poll("s1", 0.02, old))
    assert old.wait_for(2)

    schedule.replace([new_poll("s2", 0.02, new)])
    assert new.wait_for(2)
    runs = old.number
    assert new.wait_for(5)

    assert old.number == runs


def test_added_poll_ends_the_rest(runner, monkeypatch):
    monkeypatch.setattr(scheduler, "MAX_SLEEP_SECONDS", HOUR)
    old, new = Calls(), Calls()
    schedule = runner.start(new_poll("s1", HOUR, old))
    assert old.wait_for(1)

    schedule.replace([new_poll("s2", HOUR, new)])

    assert new.wait_for(1)


def test_removing_a_running_poll_logs_no_error(runner: ScheduleRunner, records: list[logging.LogRecord]) -> None:
    started, ended, others = Calls(), Calls(), Calls()

    def action(late: float) -> None:
        started()
        runner.hang(late)
        ended()

    schedule = runner.start(new_poll("s1", 0.05, action))
    assert started.wait_for(1)
    schedule.replace([new_poll("s2", 0.02, others)])
    runner.release.set()

    assert ended.wait_for(1)
    assert others.wait_for(3)
    assert records == []


def test_refused_threads_are_logged_once(runner, records):
    calls = Calls()
    runner.start(new_poll(interval=0.02, action=calls))
    assert calls.wait_for(1)

    runner.workers.is_out_of_threads = True
    runs = calls.number
    eventually(lambda: calls.number > runs + 3)

    assert [record.getMessage() for record in records] == ["cannot start a thread for polls, which will be late"]


# Activity.


def test_activity_is_the_start_and_the_end_of_a_run(runner: ScheduleRunner) -> None:
    runner.start(new_poll(interval=HOUR))

    assert runner.activity.wait_for(2)


def test_running_poll_is_activity_at_its_start_only(runner: ScheduleRunner) -> None:
    started = Calls()

    def action(late: float) -> None:
        started()
        runner.hang(late)

    runner.start(new_poll(interval=HOUR, action=action))
    assert started.wait_for(1)

    assert runner.activity.number == 1


# Chores.


def test_chore_repeats_and_is_no_activity_of_polls(runner):
    calls = Calls()
    runner.start().add_chore("watch", 0.01, calls)

    assert calls.wait_for(3)
    assert runner.activity.number == 0


@pytest.mark.parametrize(("interval", "hastened"), [(HOUR, 0.05), (0.05, HOUR)])
def test_hastened_chore_runs_at_the_earlier_time(runner, interval, hastened):
    calls, schedule = Calls(), runner.start()
    schedule.add_chore("watch", interval, calls)

    schedule.hasten_chore("watch", hastened)

    assert calls.wait_for(1)


# Stop.


def test_stop_leaves_no_threads(runner: ScheduleRunner) -> None:
    before = {*threading.enumerate()}
    calls = Calls()
    schedule = runner.start(new_poll(interval=0.02, action=calls))
    assert calls.wait_for(2)

    schedule.stop()

    assert schedule.join(PATIENCE)
    assert {*threading.enumerate()} == before


def test_join_waits_for_running_poll(runner: ScheduleRunner) -> None:
    started, done = Calls(), Calls()

    def action(late: float) -> None:
        started()
        runner.hang(late)
        done()

    schedule = runner.start(new_poll(interval=HOUR, action=action))
    assert started.wait_for(1)

    schedule.stop()

    assert not schedule.join(0.0)
    runner.release.set()
    assert schedule.join(PATIENCE)
    assert done.number == 1
