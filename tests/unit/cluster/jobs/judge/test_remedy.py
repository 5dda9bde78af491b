"""The commands in the remedies for jobs have all their arguments, and the advice says why a log may be gone."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from nomad_exporter.cluster.jobs.judge.one_job import judge_job
from nomad_exporter.cluster.jobs.judge.remedy import advice_for
from nomad_exporter.cluster.jobs.judge.states import JobState
from nomad_exporter.cluster.jobs.read.model import JobKey
from nomad_exporter.cluster.jobs.read.troubles import Cause, Trouble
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


@pytest.mark.parametrize("state", [JobState.FAILED, JobState.CRASH_LOOPING, JobState.UNHEALTHY])
@pytest.mark.parametrize(
    "trouble", [None, Trouble(cause=Cause.EXITED, group="web", last_failure=NOON)], ids=["no cause", "exit"]
)
def test_advice_to_read_a_log_says_once_why_it_may_be_gone(state, trouble):
    assert advice_for(state, trouble).count("if the client's disk is over 80% full") == 1
