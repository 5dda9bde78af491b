"""What the results of service checks make of a job, its problem, its metrics, the probe and the status page."""

import dataclasses

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.events import compare_jobs
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.region import OMISSIONS
from nomad_exporter.jobs.read.check_results import (
    FailingCheck,
    GroupChecks,
    JobChecks,
    Omission,
    Provider,
    RegionChecks,
)
from nomad_exporter.jobs.read.model import SilentAllocations
from nomad_exporter.jobs.report.answer import report_jobs
from nomad_exporter.jobs.report.output import jobs_to_dict
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_exporter.output.reports.report import CheckState
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.web.status.jobs import describe_jobs
from tests.support.answers import REFUSED
from tests.support.job_facts import KEY, NOON, batch, deployment, group, service, system, trouble
from tests.support.region_jobs import read
from tests.support.region_jobs import service as other_service
from tests.support.situations import exported_of, overview_of, problems_of

RUNS = service(group(2, 2))
DEPLOYING = service(group(2, 2), deployment=deployment("running"))


def checks(failing=0, allocations=2, *, provider="nomad", check="alive", failure=None, **counts):
    """Return the checks of the group ``app``, whose other allocations pass."""
    origin = trouble("exited").origin
    oldest = FailingCheck(provider=Provider(provider), service="till", name=check, origin=origin, began=NOON)
    passing = max(0, allocations - failing - counts.get("unknown", 0) - counts.get("starting", 0))
    fields = {"allocations": allocations, "passing": passing, "failing": failing, **counts}
    return JobChecks((GroupChecks(name="app", oldest_failure=oldest if failing else None, **fields),), failure)


def region_with(job_checks, *others, after=None, **fields):
    return read(RUNS, *others, after=after, checks=RegionChecks(by_job={KEY: job_checks}, **fields))


NO_ROOM = {"queued": 1, "placement_reason": PlacementReason.MEMORY}

LATE = group(2, 2, unhealthy=1)
ROLLED_OUT = structs.replace(deployment("failed"), is_rolled_out=True)

VERDICTS = {
    "all are starting": (RUNS, checks(starting=2), "starting", "starting"),
    "all are starting in a deployment": (DEPLOYING, checks(starting=2), "starting", "starting"),
    "one is starting in a rolling update": (DEPLOYING, checks(starting=1), "deploying", "ok"),
    "one is starting and one has just stopped": (RUNS, checks(0, 1, starting=1), "starting", "starting"),
    "one is starting beside a version without checks": (DEPLOYING, checks(0, 1, starting=1), "deploying", "ok"),
    "one is starting and one fails": (RUNS, checks(1, starting=1), "checks_failing", "down"),
    "one is starting and one warns": (RUNS, checks(1, warning=1, starting=1), "checks_failing", "degraded"),
    "one is starting and one has no room": (
        service(group(1, 2, **NO_ROOM)),
        checks(0, 1, starting=1),
        "unplaceable",
        "starting",
    ),
    "one was late and passes": (service(LATE), checks(recovered=1), "running", "ok"),
    "one was late and is unknown": (service(LATE), checks(unknown=1), "unhealthy", "faulty"),
    "one was late for its deployment": (service(LATE, deployment=ROLLED_OUT), checks(recovered=1), "running", "ok"),
    "one was late, and the deployment has stopped halfway": (
        service(LATE, deployment=deployment("failed")),
        checks(recovered=1),
        "deployment_failed",
        "faulty",
    ),
    "all pass": (RUNS, checks(), "running", "ok"),
    "all fail": (RUNS, checks(2), "checks_failing", "down"),
    "one fails": (RUNS, checks(1), "checks_failing", "degraded"),
    "all fail in a system job": (system(group(2)), checks(2), "checks_failing", "down"),
    "all warn": (RUNS, checks(2, warning=2), "checks_failing", "degraded"),
    "all are unknown": (RUNS, checks(unknown=2), "running", "ok"),
    "all were failing when last seen": (RUNS, checks(2, unknown=2), "checks_failing", "down"),
    "only the new version has checks": (RUNS, checks(1, allocations=1), "checks_failing", "degraded"),
    "one group of two fails": (service(group(2, 2), group(2, 2, "db")), checks(2), "checks_failing", "down"),
    "the only one that runs fails": (service(group(1, 2, **NO_ROOM)), checks(1, 1), "checks_failing", "down"),
    "one is missing and one fails": (service(group(2, 3, **NO_ROOM)), checks(1), "unplaceable", "degraded"),
    "a failed deployment explains it": (
        service(group(2, 2), deployment=deployment("failed")),
        checks(2),
        "deployment_failed",
        "down",
    ),
    "a deployment has placed a bad allocation": (DEPLOYING, checks(1, was_healthy=False), "deploying", "ok"),
    "a deployment has placed only bad ones": (DEPLOYING, checks(2, was_healthy=False), "checks_failing", "down"),
    "an old allocation fails during a deployment": (DEPLOYING, checks(1), "checks_failing", "degraded"),
    "the allocations have ended since": (service(group(0, 2, starting=2)), checks(2), "starting", "starting"),
    "the job was stopped since": (service(group(2, 2), is_stopped=True), checks(2), "stopped", "ok"),
    "the job was scaled to 0 since": (service(group(2, 0)), checks(2), "scaled_to_zero", "ok"),
}


@pytest.mark.parametrize("name", VERDICTS)
def test_state_and_condition(name):
    job, job_checks, state, condition = VERDICTS[name]
    verdict = judge_job(job, NOON, job_checks)
    assert (verdict.state, verdict.condition) == (state, condition)


@pytest.mark.parametrize(
    ("job_checks", "ending"),
    [
        (checks(), "the checks of 2 allocations pass"),
        (checks(unknown=1), "the checks of 1 allocation are unknown"),
        (checks(1), "a service check fails in 1 of 2 allocations (check alive of service till)"),
        (checks(1, warning=1), "a service check warns in 1 of 2 allocations (check alive of service till)"),
        (
            checks(2, check='service: "till" check'),
            "a service check fails in 2 of 2 allocations (unnamed check of service till)",
        ),
    ],
)
def test_message(job_checks, ending):
    assert judge_job(RUNS, NOON, job_checks).summary == f"2 of 2 running; {ending}"


@pytest.mark.parametrize(("provider", "command"), [("nomad", "alloc checks"), ("consul", "alloc status")])
def test_cause_and_command_depend_on_the_provider(provider, command):
    verdict = judge_job(RUNS, NOON, checks(1, provider=provider))
    assert verdict.cause == f"{provider}_check"
    assert verdict.remedy_in("eu").command == f"nomad {command} -region=eu -namespace=shop 0a1b2c3d"


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_problem_names_the_check_but_its_labels_do_not(is_confirmed):
    [finding] = exported_of(jobs=[region_with(checks(2, is_confirmed=is_confirmed))])
    assert (finding.problem.kind, finding.fault, finding.problem.is_confirmed) == (Kind.JOB_DOWN, "job", is_confirmed)
    assert "(check alive of service till)" in finding.problem.message
    assert "a service check fails in 2 of 2 allocations" in finding.summary
    assert not {"alive", "till"} & set(f"{finding.summary} {finding.remedy}".replace(")", " ").split())


def test_failing_check_does_not_confirm_a_worse_fault_of_another_group():
    job = service(group(2, 2), group(0, 1, "db"))
    [finding] = exported_of(jobs=[read(job, checks=RegionChecks(by_job={KEY: checks(1, is_confirmed=True)}))])
    assert (finding.problem.kind, finding.problem.is_confirmed) == (Kind.JOB_DOWN, False)


@pytest.mark.parametrize(("seconds", "is_confirmed"), [(240, False), (270, True)])
def test_job_that_recovers_one_allocation_at_a_time_is_not_yet_confirmed_as_degraded(seconds, is_confirmed):
    half = RegionChecks(by_job={KEY: checks(1, is_confirmed=True)})
    down = read(RUNS, ago=600, checks=RegionChecks(by_job={KEY: checks(2, is_confirmed=True)}))
    recovering = read(RUNS, ago=seconds, after=down, checks=half)
    [finding] = exported_of(jobs=[read(RUNS, after=recovering, checks=half)])
    assert (finding.problem.kind, finding.problem.is_confirmed) == (Kind.JOB_DEGRADED, is_confirmed)


def test_restart_of_the_last_good_allocation_is_not_at_once_a_confirmed_outage():
    [finding] = exported_of(jobs=[region_with(checks(1, starting=1, is_confirmed=True))])
    assert (finding.problem.kind, finding.problem.is_confirmed) == (Kind.JOB_DOWN, False)


@pytest.mark.parametrize(("seconds", "kinds"), [(30, [Kind.JOB_DOWN]), (60, [])])
def test_outage_lasts_for_a_while_if_running_allocations_have_no_results(seconds, kinds):
    down = read(RUNS, ago=120, checks=RegionChecks(by_job={KEY: checks(2, is_confirmed=True)}))
    waits = read(service(group(0, 2, starting=2)), ago=90, after=down)
    runs = read(RUNS, ago=seconds, after=waits)
    assert [finding.problem.kind for finding in exported_of(jobs=[read(RUNS, after=runs)])] == kinds


@pytest.mark.parametrize(("is_defined", "state"), [(True, "starting"), (False, "running")])
def test_unknown_results_that_vanish_are_no_yes_if_the_group_has_checks(is_defined, state):
    after = read(RUNS, after=region_with(checks(unknown=2, is_defined=is_defined)))
    assert after.known.by_key[KEY].verdict.state == state


def test_results_that_vanish_with_a_silent_client_are_awaited_only_when_the_client_is_back():
    on_silent_client = service(group(2, 2), silent_allocations=SilentAllocations(("c2",), (("app", 2),)))
    silent = read(on_silent_client, after=region_with(checks(unknown=2)))

    assert silent.known.by_key[KEY].verdict.state == "on_silent_client"
    assert read(RUNS, after=silent).known.by_key[KEY].verdict.state == "starting"


def test_new_results_change_the_verdict_of_an_unchanged_job_and_no_other():
    before = region_with(checks(), other_service())
    after = region_with(checks(2), before.known.by_key["shop", "web"].job, after=before)
    assert after.known.by_key[KEY].verdict.condition == "down"
    assert after.known.by_key["shop", "web"] is before.known.by_key["shop", "web"]


def ask(region, **selected):
    return report_jobs([region], select_jobs(**selected))


def test_unknown_results_are_no_yes_for_their_job_and_leave_other_jobs_alone():
    region = region_with(checks(unknown=2, failure=REFUSED), other_service())
    for answer in (ask(region).answer, ask(region, job="pay").answer):
        assert (answer.state, answer.reason) == (CheckState.UNKNOWN, "checks_unknown")
        assert f"the checks of 2 allocations cannot be read ({REFUSED})" in answer.message
    assert ask(region, job="web").state is CheckState.OK
    [problem] = problems_of(jobs=[region])
    assert (problem.kind, problem.reason) == (Kind.CHECKS_UNKNOWN, REFUSED.reason)
    assert problem.message.endswith("Affected: shop/pay.")
    assert overview_of(jobs=[region]).tone is Tone.UNKNOWN


def test_log_tells_once_that_results_cannot_be_read_and_once_that_all_are_known_again():
    known = {}
    logged = []
    for job_checks in [*[checks(unknown=2, failure=REFUSED)] * 2, checks(unknown=1), checks(), checks(unknown=1)]:
        known, events = compare_jobs(known, [region_with(job_checks)])
        logged.append([(event.kind.name, event.fields.get("reason")) for event in events])
    assert logged == [[("checks_unknown", "refused")], [], [], [("checks_known", None)], []]


def test_failing_job_is_a_no_although_other_results_are_unknown():
    report = jobs_to_dict(ask(region_with(checks(1, unknown=1, failure=REFUSED)), job="pay"))
    assert report["reason"] == "checks_failing"
    [details] = report["details"]["groups"]
    assert (details["running"], details["failing_checks"], details["unknown_checks"]) == (2, 1, 1)


def test_without_a_read_of_checks_only_jobs_that_cannot_have_checks_get_a_yes():
    unread = RegionChecks(is_current=False)
    assert ask(read(RUNS, checks=unread)).answer.reason == "checks_unknown"
    assert ask(read(batch(group(1)), checks=unread)).state is CheckState.OK


@pytest.mark.parametrize("omission", Omission)
def test_checks_that_are_not_monitored_are_a_yes_that_says_so(omission):
    region = read(RUNS, checks=RegionChecks(omissions={Provider.NOMAD: omission}))
    report = ask(region, job="pay")
    assert report.state is CheckState.OK
    assert report.answer.message.endswith(OMISSIONS[omission].message)
    assert jobs_to_dict(report)["details"]["not_checked"] == ["service_checks"]
    overview = overview_of(jobs=[region])
    assert (overview.tone, str(overview.headline)) == (
        Tone.OK,
        "Cluster default/global works; not all service checks are monitored",
    )


def test_status_page_says_who_gets_the_token_before_and_after_it_is_switched_on():
    [notice] = problems_of(jobs=[read(RUNS, checks=RegionChecks(omissions={Provider.NOMAD: Omission.ACLS}))])
    assert "Clients then receive the jobs token" in notice.remedy.advice
    region = dataclasses.replace(region_with(checks(1, 4, unknown=1), is_token_passed_on=True), checks_age=28.0)
    assert describe_jobs(region, {}).endswith(
        ". Service checks of 4 allocations: 1 failing, 1 unknown, 2 passing; the oldest result is 28s old; "
        "clients receive the jobs token"
    )
    assert jobs_to_dict(ask(region))["ages"]["checks"] == 28.0
