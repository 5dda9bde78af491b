"""Work that waits for the scheduler, and the jobs that are broken because of that."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import EVALUATIONS_LIMIT, STALL_SECONDS, Backlog
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.finders.scheduler import OLDER_FAULT_SECONDS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Since, fault_of
from tests.support.job_facts import HOUR, KEY, deployment, group, hourly, loop, periodic, runs, service, trouble
from tests.support.pages import NOW
from tests.support.region_jobs import gap, key_of, read
from tests.support.situations import exported_of, problems_of

SINCE = NOW.wall - 100
LONG_AGO = SINCE - OLDER_FAULT_SECONDS - 1

BACKLOG = Backlog(since=SINCE, evaluations=1, jobs=frozenset({KEY}))
FAILING = replace(BACKLOG, has_failed=True, keeps_failing=True)


def stall(ago=0.0, **changed):
    [problem] = problems_of(jobs=[read(backlog=replace(BACKLOG, **changed), ago=ago)])
    return problem


def test_problem_names_some_jobs_and_begins_with_the_wait():
    problem = stall(evaluations=EVALUATIONS_LIMIT, jobs=frozenset(key_of(f"x/{name}") for name in "gfedcba"))

    assert (problem.kind, problem.since) == (Kind.SCHEDULING_STALLED, Since(SINCE))
    effect = "Nomad places and replaces no allocations of x/a, x/b, x/c, x/d, x/e and 2 more."
    assert problem.details == f"evaluations are not processed. {effect}"
    assert problem.message == f"{effect} Waiting evaluations: at least 1000."


@pytest.mark.parametrize(
    ("is_paused", "finding", "command"),
    [
        (
            True,
            " The evaluation broker is paused.",
            "operator scheduler set-config -region=global -pause-eval-broker=false",
        ),
        (False, " The evaluation broker is not paused.", "eval list -region=global '-namespace=*' -status=pending"),
        (None, "", "operator scheduler get-config -region=global"),
    ],
)
def test_pause_is_named_only_if_it_was_read(is_paused, finding, command):
    problem = stall(is_paused=is_paused)

    assert f"shop/pay.{finding} Waiting" in problem.message
    assert problem.details.startswith("the evaluation broker is paused.") == bool(is_paused)
    assert problem.remedy.command == f"nomad {command}"
    assert problem.remedy.is_action == bool(is_paused)


def test_only_a_read_confirms_the_problem():
    assert stall(since=NOW.wall - 20 - STALL_SECONDS, ago=20).is_confirmed
    assert not stall(since=NOW.wall - 20 - STALL_SECONDS, ago=21).is_confirmed


@pytest.mark.parametrize(("ago", "is_confirmed"), [(40, True), (70, False)])
def test_problem_stays_as_last_seen_while_the_read_is_outdated(ago, is_confirmed):
    region = replace(gap(GapReason.OUTDATED), age=ago, outdated=read(backlog=BACKLOG).known)

    [problem] = [each for each in problems_of(jobs=[region]) if each.kind is Kind.SCHEDULING_STALLED]

    assert problem.is_confirmed is is_confirmed
    assert "last seen" in problem.details


def fault_of_job(*regions):
    [problem] = [each for each in problems_of(jobs=regions) if each.about.job]
    return fault_of(problem)


def with_blocking_run(running):
    launched = NOW.wall - 2 * HOUR
    active = runs(launched, active=1, oldest_active=launched)
    return periodic(active, group(running), schedule=hourly(prohibits_overlap=True))


def stuck(*troubles):
    return service(group(2, 2, troubles=troubles), deployment=deployment("running", NOW.wall - HOUR))


JOBS = {
    "never placed": (service(group(0, 2)), "scheduler"),
    "scaled up": (service(group(1, 2)), "scheduler"),
    "not replaced": (service(group(0, 1, troubles=(trouble("exited", began=SINCE),))), "scheduler"),
    "queued without a reason": (service(group(0, 1, queued=1)), "scheduler"),
    "stuck deployment": (stuck(), "scheduler"),
    "run that is not placed": (with_blocking_run(running=0), "scheduler"),
    "down long before": (service(group(0, 1, troubles=(trouble("exited", began=LONG_AGO),))), "job"),
    "crash loop": (service(group(0, 1, troubles=(loop(began=SINCE),))), "job"),
    "no room": (service(group(0, 1, queued=1, placement_reason=PlacementReason.CPU)), "capacity"),
    "unhealthy deployment": (stuck(trouble("unhealthy", began=SINCE)), "job"),
    "run that hangs": (with_blocking_run(running=1), "job"),
}


@pytest.mark.parametrize("name", JOBS)
def test_waiting_job_is_an_effect_if_it_only_lacks_allocations(name):
    job, fault = JOBS[name]

    assert fault_of_job(read(job, backlog=BACKLOG)) == fault


def test_waiting_job_and_its_alert_have_the_remedy_for_the_scheduler():
    job, scheduler = exported_of(jobs=[read(service(group(0, 2)), backlog=BACKLOG)])

    assert job.remedy == scheduler.remedy == job.problem.remedy


def test_job_for_which_no_work_waits_is_no_effect():
    others = replace(BACKLOG, jobs=frozenset({key_of("shop/other")}))
    elsewhere = read(backlog=BACKLOG, region=RegionKey("default", "west"))

    assert fault_of_job(read(service(group(0, 2)), backlog=others), elsewhere) == "job"


@pytest.mark.parametrize(
    ("changed", "cause", "advice"),
    [
        ({}, "evaluations have failed", "errors of the worker"),
        ({"are_plans_rejected": True}, "the leader has rejected the scheduler's plans", "plan for node rejected"),
        ({"is_paused": True}, "the evaluation broker is paused", "who has paused"),
    ],
)
def test_evaluations_that_keep_failing_are_a_problem_with_its_own_words(changed, cause, advice):
    [problem] = problems_of(jobs=[read(backlog=replace(FAILING, **changed))])

    assert problem.is_confirmed
    assert problem.details.startswith(f"{cause}.")
    assert advice in problem.remedy.advice


def test_single_failure_only_explains_a_job_that_lacks_allocations():
    once = replace(FAILING, keeps_failing=False)
    down = read(service(group(0, 2)), backlog=once)

    assert not problems_of(jobs=[read(service(group(2, 2)), backlog=once)])
    assert fault_of_job(down) == "scheduler"
    assert not any(each.is_confirmed for each in problems_of(jobs=[down]) if each.kind is Kind.SCHEDULING_STALLED)
