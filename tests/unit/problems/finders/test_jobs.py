"""The problems of jobs."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import Capability, DeploymentStatus, Ending, Outcome
from nomad_exporter.jobs.read.troubles import Phase
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Since
from tests.support import job_facts
from tests.support.pages import NOW
from tests.support.region_jobs import batch, deploying, gap, given_up, periodic, read, service, unread
from tests.support.situations import problems_of, situation_of


def test_worst_jobs_of_all_regions_come_first_and_critical_jobs_first_among_equals():
    east = read(batch("a/failed", ending=Ending(Outcome.FAILURE)), service("a/degraded", 1), given_up("a/down"))
    west_jobs = (given_up("z/vital"), service("z/starting", 0, starting=1))
    west = read(*west_jobs, region=RegionKey("default", "west"), critical=("z/vital",))

    problems = problems_of(jobs=[east, west])

    assert [problem.name for problem in problems] == ["z/vital", "a/down", "z/starting", "a/degraded", "a/failed"]
    assert problems[0].message == f"{problems[1].message} This is a critical job."


CANARY_LOOP = job_facts.group(2, 2, troubles=(job_facts.loop(is_canary=True),))
FAILED_TASK = job_facts.group(1, 2, troubles=(job_facts.trouble("exited", Phase.GONE),))


@pytest.mark.parametrize(
    ("job", "kind"),
    [
        (deploying(groups=(CANARY_LOOP,)), Kind.DEPLOYMENT_FAILING),
        (deploying(DeploymentStatus.FAILED), Kind.DEPLOYMENT_FAILING),
        (deploying(DeploymentStatus.FAILED, running=1), Kind.DEPLOYMENT_FAILING),
        (deploying(DeploymentStatus.FAILED, groups=(FAILED_TASK,)), Kind.JOB_DEGRADED),
        (deploying(DeploymentStatus.FAILED, running=0), Kind.JOB_DOWN),
        (job_facts.batch(job_facts.group(0, queued=1)), Kind.JOB_UNPLACEABLE),
        (job_facts.batch(job_facts.group(0, starting=1, troubles=(job_facts.loop(),))), Kind.JOB_FAULTY),
        (batch(ending=Ending(Outcome.INTERRUPTED)), Kind.BATCH_JOB_FAILED),
        (periodic(last_failure=NOW.wall), Kind.PERIODIC_JOB_FAILED),
        (job_facts.periodic(job_facts.runs(idle_since=NOW.wall - 86400)), Kind.PERIODIC_JOB_OVERDUE),
    ],
)
def test_kind_follows_the_fault_and_not_its_newest_symptom(job, kind):
    assert [problem.kind for problem in problems_of(jobs=[read(job)])] == [kind]


def test_start_at_the_first_read_is_not_exact():
    [problem] = problems_of(jobs=[read(given_up(), ago=250)])

    assert problem.since == Since(NOW.wall - 250, is_exact=False)


def test_failed_starts_do_not_reset_the_start_of_an_outage():
    down = read(service(running=0), after=read(service(), ago=900), ago=250)
    starting = read(service(running=0, starting=2), after=down, ago=60)
    down_again = read(service(running=0), after=starting, ago=30)

    for region in (down, starting, down_again):
        [problem] = problems_of(jobs=[region])
        assert problem.since == Since(NOW.wall - 250, is_exact=True)


def test_deployments_are_notices_and_those_that_wait_come_first():
    statuses = (DeploymentStatus.AWAITING_PROMOTION, DeploymentStatus.ROLLED_BACK, DeploymentStatus.RUNNING)
    jobs = [deploying(status, name=f"shop/{3 - index}") for index, status in enumerate(statuses)]

    problems = problems_of(jobs=[read(*jobs)])

    assert [problem.message for problem in problems] == [f"{judge_job(job, NOW.wall).summary}." for job in jobs]
    assert {(problem.state, problem.since.time) for problem in problems} == {("notice", NOW.wall - 60)}


def test_missing_capabilities_are_named_with_their_namespaces_and_effects():
    namespaces = {
        "lab": frozenset({Capability.READ_JOB, Capability.READ_JOB_SCALING}),
        "shop": frozenset({Capability.READ_JOB}),
    }

    scaling, job, details = problems_of(
        jobs=[read(unread("lab/db"), service(has_details=False), namespaces=namespaces)]
    )

    assert scaling.message.startswith("The capability read-job-scaling is missing in the namespace lab. Not detected: ")
    assert details.message.startswith("The capability read-job is missing. Not detected: the causes")
    assert "--nomad.jobs-token-file must have read-job" in details.remedy.advice
    assert (scaling.state, job.state, details.state) == ("unknown", "unknown", "notice")
    assert job.name == "lab/db"


def test_rejected_token_has_the_only_remedy():
    rejected = Failure(FailureReason.UNAUTHORIZED, "the jobs token is rejected", remedy="Replace the token.")
    region = read(service(), failure=rejected, namespaces={"shop": frozenset({Capability.READ_JOB})})

    failure, capability = problems_of(jobs=[region])

    assert rejected.detail in failure.message
    assert (failure.remedy.advice, capability.remedy) == (rejected.remedy, None)


@pytest.mark.parametrize("reason", GapReason)
def test_gap_has_its_cause_and_its_remedy(reason):
    [problem] = problems_of(jobs=[gap(reason)])

    assert (problem.message, problem.remedy.advice) == ("The jobs have no verdicts, because the cause.", "The remedy.")


@pytest.mark.parametrize(("is_expected", "kind"), [(False, Kind.JOBS_NOT_MONITORED), (True, Kind.JOBS_UNREAD)])
def test_token_that_may_not_list_jobs_is_a_fault_if_jobs_are_expected(is_expected, kind):
    [problem] = problems_of(jobs=[replace(gap(GapReason.NOT_MONITORED), is_expected=is_expected)])

    assert problem.kind is kind


def test_fault_outlasts_the_read_that_showed_it():
    last = read(given_up(), unread(), deploying(name="shop/api"))

    down, unknown = problems_of(jobs=[replace(gap(GapReason.OUTDATED), outdated=last.known)])

    assert (down.name, down.state, unknown.kind) == ("shop/payments", "critical", Kind.JOBS_UNREAD)
    assert down.message.endswith(" This was last seen in a read that is out of date.")


def test_unchanged_job_keeps_its_confirmed_problem_until_its_read_is_out_of_date():
    entry = read(given_up("a/down"))
    situation = replace(situation_of(jobs=[entry]), now=NOW + 60)
    [confirmed] = find_problems(situation)
    out_of_date = replace(situation, jobs=[replace(gap(GapReason.OUTDATED), outdated=entry.known)])

    last_seen = find_problems(out_of_date, earlier=[confirmed])

    assert find_problems(situation, earlier=[confirmed])[0] is confirmed
    assert last_seen == find_problems(out_of_date)
    assert find_problems(situation, earlier=last_seen) == [confirmed]


def test_purged_critical_job_keeps_its_meta():
    region = read(service(meta=(("team", "shop"),)), service("shop/other"), critical=("shop/web",))
    for job in (service("shop/other"), service("shop/third")):
        region = read(job, after=region, critical=("shop/web",))

    [missing] = problems_of(jobs=[read(region=RegionKey("default", "east"), critical=("shop/web",)), region])

    assert (missing.kind, missing.about.meta_labels) == (Kind.CRITICAL_JOB_STOPPED, {"meta_team": "shop"})
