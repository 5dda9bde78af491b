"""Judging all jobs after each read: what is reused, since when a condition lasts, and what that costs."""

from __future__ import annotations

import pytest

from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.read.model import Capability, JobKey, Jobs, Obstacle
from tests.support.job_facts import HOUR, KEY, NOON, group, periodic, runs, service
from tests.support.work import work


def read(*jobs, **changed):
    return Jobs(by_key={job.key: job for job in jobs}, **changed)


def named(job_id, running=2, namespace="shop"):
    return service(group(running, 2), key=JobKey(namespace, job_id))


def judge_in_turn(*reads):
    """Judge one read every 30 seconds from noon on, and return the last judgement."""
    judged = None
    for number, jobs in enumerate(reads):
        judged = judge_jobs((), jobs, judged, NOON + 30 * number)
    return judged


def test_postponed_check_of_access_does_not_join_two_short_faults():
    down = service(group(0, 2), has_details=True)
    well = service(group(2, 2), has_details=True, is_access_check_postponed=True)

    in_doubt = judge_in_turn(read(down), read(well)).by_key[KEY]
    again = judge_in_turn(read(down), read(well), read(down)).by_key[KEY]

    assert (in_doubt.verdict.condition, in_doubt.last_seen.job) == (Condition.UNKNOWN, down)
    assert (again.since, again.last_seen) == (NOON + 60, None)


def test_worst_jobs_come_first_and_every_condition_is_counted():
    judged = judge_in_turn(read(named("a", 1), named("b"), named("c", None), named("d", 0), named("e", 0)))

    assert [each.job.key.id for each in judged.not_ok] == ["d", "e", "a", "c"]
    assert judged.counts == {"down": 2, "starting": 0, "degraded": 1, "faulty": 0, "unknown": 1, "ok": 1}


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (read(named("a"), memory=1), None),
        (Jobs(obstacle=Obstacle.PERMISSION), Jobs(obstacle=Obstacle.PERMISSION)),
    ],
)
def test_read_without_a_change_keeps_the_judgement(first, second):
    before = judge_in_turn(first)

    assert judge_jobs((), second or Jobs(by_key=first.by_key, memory=2), before, NOON + 30) is before
    assert before.jobs.memory is None


def test_new_denial_shows_although_no_job_has_changed():
    first = read(named("a"))
    denied = {"shop": frozenset({Capability.READ_JOB})}

    assert judge_in_turn(first, Jobs(by_key=first.by_key, namespaces=denied)).jobs.namespaces == denied


def test_only_changed_jobs_are_new_objects_and_a_purged_job_is_gone():
    same = named("same")
    before = judge_in_turn(read(same, named("equal"), named("changed"), named("purged")))
    after = judge_jobs((), read(same, named("equal"), named("changed", 1)), before, NOON + 30)

    is_reused = {key.id: each is before.by_key[key] for key, each in after.by_key.items()}
    assert is_reused == {"same": True, "equal": True, "changed": False}


@pytest.mark.parametrize(
    ("running", "since", "is_since_first_read"),
    [
        ([1, 2, 1], NOON, True),
        ([3, 1, 2], NOON + 30, False),
        ([3, 1, 0], NOON + 60, False),
        ([None, 0], NOON + 30, True),
    ],
)
def test_since_is_the_first_read_in_the_condition(running, since, is_since_first_read):
    judged = judge_in_turn(*(read(service(group(number, 3))) for number in running)).by_key[KEY]

    assert (judged.since, judged.is_since_first_read) == (since, is_since_first_read)


@pytest.mark.parametrize(("obstacle", "may_be_older"), [(None, False), (Obstacle.PERMISSION, True)])
def test_job_that_appears_is_new_unless_an_obstacle_hid_it(obstacle, may_be_older):
    judged = judge_in_turn(Jobs(obstacle=obstacle), read(named("pay", 0)))

    assert judged.by_key[KEY].is_since_first_read is may_be_older


def test_unchanged_job_becomes_overdue_and_recovers_when_the_clock_is_corrected():
    jobs = read(periodic(runs()))
    late = judge_jobs((), jobs, judge_in_turn(jobs), NOON + 2 * HOUR)
    corrected = judge_jobs((), jobs, late, NOON + 60)

    assert late.by_key[KEY].verdict.state == "overdue"
    assert corrected.by_key[KEY].verdict.condition is Condition.OK


def test_critical_jobs_follow_the_patterns_also_after_a_reload():
    jobs = read(named("pay", 0), named("Pay"), named("pay", namespace="test"))
    before = judge_jobs(("shop/p*", "other/*"), jobs, None, NOON)
    after = judge_jobs(("*/Pay",), jobs, before, NOON + 30)

    assert [str(key) for key, each in before.by_key.items() if each.is_critical] == ["shop/pay"]
    assert [str(key) for key, each in after.by_key.items() if each.is_critical] == ["shop/Pay"]
    assert after.by_key[KEY].since == NOON


def test_work_at_rest_does_not_grow_with_the_jobs():
    def work_at_rest(number):
        jobs = read(*(named(str(index)) for index in range(number)))
        before = judge_in_turn(jobs)
        return work(lambda: judge_jobs((), Jobs(by_key=jobs.by_key), before, NOON + 30), "nomad_exporter")

    assert work_at_rest(500) == work_at_rest(5)
