"""The commands in the remedies for jobs have all their arguments, and the advice is short."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.causes import CONSUL_KEY, Cause
from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.remedy import advice_for, retry_for
from nomad_exporter.jobs.read.model import Ending, JobKey, Outcome
from nomad_exporter.jobs.read.troubles import Origin, Phase, Trouble
from nomad_exporter.jobs.states import JobState, Retry
from nomad_exporter.nomad.agent import UNKNOWN_REGION
from tests.support.job_facts import HOUR, NOON, batch, deployment, group, parameterized, periodic, runs, service, system
from tests.support.job_reports import PAYMENTS, ask_jobs, region_of
from tests.support.job_server import JobServer
from tests.support.sentences import BEFORE_COMMAND

SYSBATCH = replace(batch(), type="sysbatch")
FINITE_JOBS = (batch(), SYSBATCH, periodic(runs()), parameterized())

FORCE = "retry the job (nomad job eval -force-reschedule JOB). If nothing starts, see the runbook."
EVALUATE = "have the job evaluated (nomad job eval JOB)."
REDEPLOY = "resubmit with a changed meta value, which replaces all allocations."
RESUBMIT = "resubmit with a changed meta value, which also repeats successful work."


def with_deployment(status):
    return service(group(2, 2), deployment=replace(deployment(status), id="d41d8cd9"))


def test_paused_deployment_is_named_by_its_id():
    assert str(judge_job(with_deployment("paused"), NOON).remedy_in(UNKNOWN_REGION)) == (
        "Resume the deployment (nomad deployment resume -namespace=shop d41d8cd9), or end it (nomad deployment fail "
        f"-namespace=shop d41d8cd9). {BEFORE_COMMAND}nomad job status -namespace=shop pay"
    )


def test_every_command_for_a_stuck_deployment_has_the_region():
    assert str(judge_job(with_deployment("running"), NOON + HOUR).remedy_in("east")) == (
        "Find out what the deployment waits for. If it cannot succeed, end it (nomad deployment fail -region=east "
        f"-namespace=shop d41d8cd9). {BEFORE_COMMAND}nomad job status -region=east -namespace=shop pay"
    )


def test_names_stay_text():
    verdict = judge_job(service(group(0, 2), key=JobKey("shop", "-{fail} $x")), NOON)

    assert verdict.remedy_in("a b").command == "nomad job status '-region=a b' -namespace=shop -- '-{fail} $x'"
    assert "-force-reschedule '-region=a b' -namespace=shop -- '-{fail} $x')" in str(verdict.remedy_in("a b"))


def test_name_is_not_taken_for_the_placeholder_of_the_job():
    job = replace(with_deployment("paused"), key=JobKey("JOBS", "pay"))

    assert "(nomad deployment resume -namespace=JOBS d41d8cd9)" in str(judge_job(job, NOON).remedy_in(""))


@pytest.mark.parametrize(("other", "query"), [("prod/west", ""), ("prod/west", "region=east"), ("lab/east", "")])
def test_command_of_a_report_names_the_region(other, query):
    regions = [region_of(PAYMENTS, name="prod/east"), region_of(name=other)]

    remedy = json.loads(ask_jobs(regions, query).body)["remedy"]

    assert remedy.endswith("nomad job status -region=east -namespace=shop payments")


@pytest.mark.parametrize(
    ("job", "state", "step"),
    [
        (service(), JobState.GIVEN_UP, f"After the repair, you must {FORCE}"),
        (service(), JobState.NOT_RUNNING, f"After the repair, {FORCE}"),
        (service(), JobState.PARTLY_RUNNING, f"After the repair, {FORCE}"),
        (with_deployment("failed"), JobState.GIVEN_UP, f"After the repair, you must {REDEPLOY}"),
        (service(), JobState.DEPLOYMENT_FAILED, f"Then submit a fixed version, revert the job, or {REDEPLOY}"),
        (system(), JobState.GIVEN_UP, f"After the repair, you must {EVALUATE}"),
        (system(), JobState.MISSING_ON_NODE, f"After the repair, {EVALUATE} Nomad does not reschedule system jobs."),
        (batch(), JobState.FAILED, f"After the repair, {FORCE}"),
        (batch(), JobState.INTERRUPTED, f"If the work is still needed, you must {RESUBMIT}"),
        (SYSBATCH, JobState.FAILED, f"After the repair, {RESUBMIT}"),
        (periodic(runs()), JobState.FAILED, "After the repair, launch a whole new run (nomad job periodic force JOB)."),
        (
            parameterized(),
            JobState.FAILED,
            "After the repair, repeat the whole run with the same inputs (nomad job dispatch).",
        ),
    ],
)
def test_advice_about_a_failed_task_is_to_read_its_logs_and_to_retry_as_the_job_needs(job, state, step):
    trouble = Trouble(cause=Cause.EXITED, group="web", last_failure=NOON)

    assert advice_for(state, trouble, retry_for(job, state)) == f"Read the task's stderr and stdout. {step}"


def test_sysbatch_job_that_matched_no_client_needs_only_an_evaluation():
    verdict = judge_job(replace(SYSBATCH, ending=Ending(Outcome.UNPLACED)), NOON)

    assert verdict.next_step.advice.endswith(f"Nomad does not repeat the run. After the repair, {EVALUATE}")


def test_allocation_that_nomad_still_restarts_needs_no_retry():
    trouble = Trouble(cause=Cause.EXITED, group="web", last_failure=NOON, phase=Phase.STARTING)

    assert advice_for(JobState.PARTLY_RUNNING, trouble) == "Read the task's stderr and stdout."


@pytest.mark.parametrize(
    ("job", "ending"),
    [
        (batch(), "(nomad job eval -force-reschedule JOB)."),
        (with_deployment("failed"), REDEPLOY),
        (SYSBATCH, "before running tasks fail, too."),
        (periodic(runs()), "before running tasks fail, too."),
    ],
)
def test_retry_after_an_outage_does_not_double_active_work(job, ending):
    trouble = Trouble(cause=Cause.VAULT, group="web", error=TaskError.VAULT_SEALED)

    assert advice_for(JobState.CRASH_LOOPING, trouble, retry_for(job, JobState.CRASH_LOOPING)).endswith(ending)


@pytest.mark.parametrize(
    ("state", "error", "steps"),
    [
        (JobState.CRASH_LOOPING, TaskError.IMAGE_MISSING, ["revert the job"]),
        (JobState.CRASH_LOOPING, TaskError.LOGIN_REFUSED, ["retry each service"]),
        (JobState.CRASH_LOOPING, TaskError.CONSUL_UNREACHABLE, ["retry each service"]),
        (JobState.CRASH_LOOPING, TaskError.DISK_FULL, []),
        (JobState.NOT_RUNNING, TaskError.REGISTRY_UNREACHABLE, ["retry each service"]),
        (JobState.GIVEN_UP, TaskError.REGISTRY_UNREACHABLE, ["retry the job"]),
    ],
)
def test_at_most_one_step_follows_the_repair(state, error, steps):
    advice = advice_for(state, Trouble(cause=Cause.IMAGE, group="web", error=error))

    assert [step for step in ("revert the job", "retry each service", "retry the job") if step in advice] == steps


@pytest.mark.parametrize(("cause", "needs_run"), [(Cause.EXITED, True), (Cause.NODE_LOST, False)])
def test_collected_allocation_needs_another_run_unless_it_was_evicted(cause, needs_run):
    trouble = Trouble(cause=cause, group="web", origin=Origin(created=NOON))

    assert ("launch another run" in advice_for(JobState.FAILED, trouble)) is needs_run


def test_advice_of_every_state_with_every_cause_fits_on_a_phone():
    causes = [Trouble(cause=cause, group="web") for cause in Cause]
    causes.append(Trouble(cause=Cause.TEMPLATE_WAITING, group="web", detail=CONSUL_KEY))
    errors = [Trouble(cause=Cause.SETUP, group="web", error=error) for error in TaskError]
    cases = [(state, retry) for state in JobState for retry in Retry if state is not JobState.INTERRUPTED]
    cases += [(JobState.INTERRUPTED, retry_for(job, JobState.INTERRUPTED)) for job in FINITE_JOBS]

    texts = {advice_for(state, trouble, retry) for state, retry in cases for trouble in (None, *causes, *errors)}

    assert [text for text in texts if len(text.split()) > 40] == []


def test_job_with_a_dispatched_schedule_is_not_dispatched_again():
    server = JobServer()
    server.put("report", Type="batch", summary={}, Periodic=True, ParameterizedJob=True)

    assert retry_for(server.read_job("report"), JobState.FAILED) is Retry.LAUNCH_DISPATCHED
