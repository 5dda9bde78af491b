"""When the series of a problem that has ended leaves the metric."""

from dataclasses import replace

import pytest

from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record.exported import cause_label
from tests.unit.problems.record.recording import STEP, UNREAD, Recording, of_job, problem

LOST = problem(Kind.NODE_LOST, "c1", is_confirmed=True)
DOWN = of_job(Kind.JOB_DOWN, is_confirmed=True)
MAY_BE_DOWN = replace(DOWN, is_confirmed=False)
STRANDED = replace(MAY_BE_DOWN, cause=LOST)


def exported(recording):
    return {(each.problem.kind.label, cause_label(each.problem)) for each in recording.record.exported}


def test_series_stays_for_90_seconds_and_says_that_its_problem_has_ended():
    recording = Recording().run(60, DOWN).run(90)

    [ended] = recording.record.exported
    assert (ended.summary, ended.remedy) == ("Ended: job shop/web is down.", None)
    assert exported(recording) == {("job_down", "ended")}
    assert exported(recording.run(STEP)) == set()


@pytest.mark.parametrize("recovery", [MAY_BE_DOWN, of_job(Kind.JOB_DEGRADED, is_confirmed=False)])
def test_cause_leaves_together_with_an_effect_that_recovers_later(recovery):
    recording = Recording().run(60, LOST, STRANDED).run(115, recovery).run(90)

    assert exported(recording) == {("node_lost", "ended"), ("job_down", "ended")}
    assert exported(recording.run(STEP)) == set()


def test_effect_that_stays_broken_becomes_a_confirmed_problem_of_its_own():
    recording = Recording().run(60, LOST, STRANDED).run(125, MAY_BE_DOWN)

    [ended] = recording.record.exported
    assert (ended.problem.kind, ended.problem.is_confirmed, ended.problem.cause) == (Kind.JOB_DOWN, True, None)


def test_parts_that_are_repaired_in_turn_leave_together():
    first, second, third = (replace(LOST, name=name) for name in ("c1", "c2", "c3"))
    recording = Recording().run(60, first, second, third).run(60, second, third).run(120, third)

    assert len(recording.record.exported) == 3
    assert len(recording.run(STEP, third).record.exported) == 1


def test_steady_repairs_keep_no_series_for_longer_than_five_minutes():
    recording = Recording()
    for number in range(7):
        recording.run(60, replace(LOST, name=f"c{number}"))

    assert {each.problem.name for each in recording.record.exported} == {"c4", "c5", "c6"}


def test_own_fault_of_a_job_does_not_wait_for_another_job():
    other = replace(DOWN, name="shop/other")

    assert exported(Recording().run(60, DOWN, other).run(95, other)) == {("job_down", "")}


def test_lost_quorum_does_not_wait_for_the_last_server():
    fragile = problem(Kind.NO_TOLERANCE, "")
    recording = Recording().run(60, problem(Kind.QUORUM_LOST, "")).run(90, fragile)

    assert ("quorum_lost", "ended") in exported(recording)
    assert exported(recording.run(STEP, fragile)) == {("no_tolerance", "")}


def test_confirmed_symptom_replaces_the_earlier_one_at_once():
    recording = Recording().run(60, of_job(Kind.JOB_DEGRADED, is_confirmed=True)).run(STEP, DOWN)

    assert exported(recording) == {("job_down", "")}


@pytest.mark.parametrize("blindness", [UNREAD, of_job(Kind.JOB_UNREAD)])
def test_job_that_cannot_be_seen_is_not_called_ended(blindness):
    assert ("job_down", "ended") not in exported(Recording().run(60, DOWN).run(STEP, blindness))


@pytest.mark.parametrize(
    "untold", [MAY_BE_DOWN, replace(UNREAD, is_confirmed=True), replace(DOWN, about=DOWN.about._replace(is_muted=True))]
)
def test_unconfirmed_blind_or_muted_problem_leaves_at_once(untold):
    assert exported(Recording().run(60, untold).run(STEP)) == set()


def test_fault_from_before_a_restart_stays_although_it_is_not_confirmed_again():
    assert exported(Recording(MAY_BE_DOWN).run(90)) == {("job_down", "ended")}


def test_effect_stays_through_the_pauses_of_its_recurring_cause_and_leaves_with_it():
    recording = Recording().repeat(2, 60, 80, LOST, STRANDED).run(80)

    assert exported(recording) == {("node_lost", ""), ("job_down", "ended")}
    assert exported(recording.run(STEP)) == set()


def test_periodic_job_that_fails_at_every_other_run_stays_one_problem():
    recording = Recording().repeat(3, 180, 180, of_job(Kind.PERIODIC_JOB_FAILED, is_confirmed=True))

    assert exported(recording) == {("periodic_job_failed", "")}
