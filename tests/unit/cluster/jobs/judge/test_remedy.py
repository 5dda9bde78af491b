"""The commands in the remedies for jobs have all their arguments, and the advice is short."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from nomad_exporter.cluster.jobs.judge.one_job import judge_job
from nomad_exporter.cluster.jobs.judge.remedy import advice_for
from nomad_exporter.cluster.jobs.judge.states import JobState
from nomad_exporter.cluster.jobs.read.model import JobKey
from nomad_exporter.cluster.jobs.read.troubles import Cause, Origin, TaskError, Trouble
from nomad_exporter.nomad.agent import UNKNOWN_REGION
from tests.support.job_facts import HOUR, NOON, deployment, group, service
from tests.support.job_reports import PAYMENTS, ask_jobs, region_of
from tests.support.sentences import BEFORE_COMMAND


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


@pytest.mark.parametrize(("other", "query"), [("prod/west", ""), ("prod/west", "region=east"), ("lab/east", "")])
def test_command_of_a_report_names_the_region(other, query):
    regions = [region_of(PAYMENTS, name="prod/east"), region_of(name=other)]

    remedy = json.loads(ask_jobs(regions, query).body)["remedy"]

    assert remedy.endswith("nomad job status -region=east -namespace=shop payments")


def test_advice_about_a_failed_task_is_only_to_read_its_logs():
    trouble = Trouble(cause=Cause.EXITED, group="web", last_failure=NOON)

    assert advice_for(JobState.FAILED, trouble) == "Read the task's stderr and stdout."


@pytest.mark.parametrize(
    ("state", "error", "steps"),
    [
        (JobState.CRASH_LOOPING, TaskError.IMAGE_MISSING, ["revert the job"]),
        (JobState.CRASH_LOOPING, TaskError.LOGIN_REFUSED, ["-force-reschedule"]),
        (JobState.CRASH_LOOPING, TaskError.DISK_FULL, []),
        (JobState.NOT_RUNNING, TaskError.REGISTRY_UNREACHABLE, ["-force-reschedule"]),
        (JobState.GIVEN_UP, TaskError.REGISTRY_UNREACHABLE, ["run the job again"]),
    ],
)
def test_at_most_one_step_follows_the_repair(state, error, steps):
    advice = advice_for(state, Trouble(cause=Cause.IMAGE, group="web", error=error))

    assert [step for step in ("revert the job", "-force-reschedule", "run the job again") if step in advice] == steps


@pytest.mark.parametrize(("cause", "needs_run"), [(Cause.EXITED, True), (Cause.NODE_LOST, False)])
def test_collected_allocation_needs_another_run_unless_it_was_evicted(cause, needs_run):
    trouble = Trouble(cause=cause, group="web", origin=Origin(created=NOON))

    assert ("launch another run" in advice_for(JobState.FAILED, trouble)) is needs_run


def test_advice_of_every_state_with_every_cause_fits_on_a_phone():
    causes = [Trouble(cause=cause, group="web") for cause in Cause]
    errors = [Trouble(cause=Cause.SETUP, group="web", error=error) for error in TaskError]

    texts = {advice_for(state, trouble) for state in JobState for trouble in (None, *causes, *errors)}

    assert [text for text in texts if len(text.split()) > 40] == []
