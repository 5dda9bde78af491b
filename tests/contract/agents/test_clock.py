"""Steps of the wall clock, as after a resume from suspend or a correction: polls continue."""

from __future__ import annotations

import datetime
import time

import pytest
from apscheduler.schedulers import base

from nomad_exporter.base.clock import Instant
from nomad_exporter.schedule.timetable import ScheduledPoll
from tests.support.schedules import Calls, recorded_log
from tests.support.waiting import eventually

HOUR = 3600.0


class SteppedClock:
    """A clock whose wall time can be stepped, also for apscheduler."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.step = 0.0
        clock = self

        class SteppedDatetime(datetime.datetime):
            @classmethod
            def now(cls, tz: datetime.tzinfo | None = None) -> SteppedDatetime:
                return cls.fromtimestamp(time.time() + clock.step, tz)

        monkeypatch.setattr(base, "datetime", SteppedDatetime)

    def __call__(self) -> Instant:
        return Instant(time.time() + self.step, time.monotonic())


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SteppedClock:
    return SteppedClock(monkeypatch)


@pytest.fixture
def go_on(clock, runner):
    """Start a poll and a chore, and return a function that waits for three further runs of each."""
    polls, chores = Calls(), Calls()
    runner.start(ScheduledPoll("poll", 0.05, polls), at=clock).add_chore("chore", 0.05, chores)

    def wait():
        enough = polls.number + 3, chores.number + 3
        eventually(lambda: polls.number >= enough[0] and chores.number >= enough[1])

    wait()
    return wait


@pytest.mark.parametrize("step", [HOUR, -HOUR, 365 * 24 * HOUR, 1.5, -1.5])
def test_polls_and_chores_continue_after_a_step(clock, runner, go_on, step):
    with recorded_log("nomad_exporter.schedule.scheduler") as records:
        clock.step = step
        go_on()

    (record,) = records
    assert (record.getMessage(), runner.clock_steps.number) == ("clock stepped", 1)
    assert float(record.fields["seconds"]) == pytest.approx(step, abs=0.4)


@pytest.mark.parametrize("drift", [0.4, -0.4])
def test_slow_drift_never_adds_up_to_a_step(clock, runner, go_on, drift):
    for _ in range(3):
        clock.step += drift
        go_on()

    assert runner.clock_steps.number == 0
