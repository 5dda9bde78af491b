"""Steady state: a step that is skipped would have changed nothing."""

import random
from dataclasses import fields, replace

import pytest

from nomad_exporter.problems import recorder
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record.record import KEEP_SECONDS, Record, first_record, next_step
from nomad_exporter.problems.recorder import Recorder
from nomad_exporter.problems.situation.situation import Situation
from tests.support.pages import NOW
from tests.unit.problems.record.recording import NOT_READY, SILENT, UNREAD, of_job, problem

LOST = problem(Kind.NODE_LOST, "c1", is_confirmed=True)
DOWN = of_job(Kind.JOB_DOWN, is_confirmed=True)
STRANDED = replace(DOWN, is_confirmed=False, cause=LOST)
NOTICE = problem(Kind.AGENTS_LEFT_OUT, "")

SITUATIONS = [(), (SILENT,), (NOT_READY, NOTICE), (UNREAD,), (DOWN,), (DOWN, SILENT), (LOST, STRANDED), (NOTICE,)]


class Twins:
    """A recorder, and the record of steps of which none is skipped."""

    def __init__(self, monkeypatch):
        self.now = NOW
        self.found = []
        self.computed_steps = 0
        self.expected = first_record(NOW)
        self.recorder = Recorder(lambda: None, lambda: self.now, lambda _: None)
        monkeypatch.setattr(recorder, "reduced_situation", lambda _, now: Situation(now=now, agents=[]))
        monkeypatch.setattr(recorder, "find_problems", lambda *_: self.found)
        monkeypatch.setattr(recorder, "next_alerts", lambda *_: None)  # No step of the alerts is ever skipped.
        monkeypatch.setattr(recorder, "next_step", self._count)

    def _count(self, *arguments):
        self.computed_steps += 1
        return next_step(*arguments)

    def run(self, steps, found, seconds=10):
        self.found = list(found)
        for _ in range(steps):
            self.now += seconds
            self.recorder.step()
            self.expected = next_step(self.expected, found, self.now).record
            actual = self.recorder.newest(None, self.now).record
            for field in fields(Record):
                assert getattr(actual, field.name) == getattr(self.expected, field.name), field.name


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(10))
def test_record_is_the_same_as_if_no_step_were_skipped(monkeypatch, seed):
    chance = random.Random(seed)  # noqa: S311  # Made-up histories, not a secret.
    twins = Twins(monkeypatch)

    for _ in range(15):
        twins.run(chance.choice([1, 3, 30, 120]), chance.choice(SITUATIONS))


def test_lasting_problems_need_no_further_steps(monkeypatch):
    twins = Twins(monkeypatch)
    twins.run(30, [DOWN, SILENT, NOTICE])
    computed_steps = twins.computed_steps

    twins.run(100, [DOWN, SILENT, NOTICE])

    assert twins.computed_steps == computed_steps


def test_first_look_ends_during_a_steady_state(monkeypatch):
    twins = Twins(monkeypatch)

    twins.run(70, [DOWN, UNREAD])

    assert twins.expected.first_look_began is None
    assert twins.computed_steps < 10


def test_ended_problem_is_forgotten_during_a_steady_state(monkeypatch):
    twins = Twins(monkeypatch)
    twins.run(3, [DOWN])

    twins.run(30, [], seconds=KEEP_SECONDS / 24)

    assert twins.expected.ended == []


def test_problems_get_new_starts_if_the_clock_is_set_during_a_steady_state(monkeypatch):
    twins = Twins(monkeypatch)
    twins.run(30, [SILENT])

    twins.now = twins.now.skewed(3600)
    twins.run(1, [SILENT])

    assert twins.expected.problems[0].since.time == NOW.wall + 10 + 3600
