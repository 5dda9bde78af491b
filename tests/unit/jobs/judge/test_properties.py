"""What holds for the verdict about any job, also for combinations of facts that no table lists."""

from __future__ import annotations

import math
import random

import pytest

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.conditions import BROKEN, Condition
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS
from nomad_exporter.jobs.read.check_results import FailingCheck, GroupChecks, JobChecks, Provider
from nomad_exporter.jobs.read.model import (
    UNSUCCESSFUL,
    DeploymentStatus,
    Ending,
    Group,
    Job,
    JobKey,
    JobKind,
    Outcome,
    PeriodicSchedule,
    Runs,
    SilentAllocations,
)
from nomad_exporter.jobs.read.troubles import Origin, Phase
from nomad_exporter.jobs.states import JobState
from tests.support.job_facts import HOUR, MINUTE, NOON, deployment, trouble

TIMES = (NOON - 48 * HOUR, NOON - HOUR, NOON - MINUTE, NOON + HOUR)
NAMES = ("app", "-x", "a\nb", "{0}%s", "日本\u202e")
RARELY = (0, 0, 0, 0, 1, 2)


def random_trouble(chance: random.Random, group: str):
    pick = chance.choice
    phase = pick(list(Phase))
    return trouble(
        pick(list(Cause)),
        phase,
        group=group,
        task=pick(NAMES),
        is_canary=chance.random() < 0.2,
        last_change=pick(TIMES),
        loop_until=0.0 if phase is Phase.GONE else pick([0.0, 0.0, math.inf, *TIMES]),
    )


def is_looping(group):
    return group.wanted != 0 and any(trouble.loop_until > NOON for trouble in group.troubles)


def random_job(chance: random.Random) -> Job:
    pick = chance.choice
    kind = pick([*JobKind, JobKind.SERVICE, JobKind.SERVICE])
    groups = tuple(
        Group(
            name=name,
            wanted=pick([None, *range(4), *range(4)]) if kind is JobKind.SERVICE else None,
            running=pick([None, *range(4), *range(4)]),
            starting=pick(RARELY),
            queued=pick(RARELY),
            disconnected=pick(RARELY),
            unhealthy=pick(RARELY),
            placement_reason=pick([None, *PlacementReason]),
            canaries=pick(RARELY),
            troubles=tuple(random_trouble(chance, name) for _ in range(pick(RARELY))),
            is_drained=kind is JobKind.SYSTEM and chance.random() < 0.1,
        )
        for name in chance.sample(NAMES, pick([0, 1, 1, 1, 2, 3]))
    )
    launches = {
        name: pick([None, *TIMES]) for name in ("oldest_active", "last_success", "last_failure", "last_unclear")
    }
    schedule = PeriodicSchedule(
        crons=pick([(), ("@daily",), ("*/5 * * * *",), ("nonsense",)]),
        is_enabled=chance.random() < 0.9,
        prohibits_overlap=chance.random() < 0.5,
    )
    ending = Ending(pick(list(Outcome)), pick([None, random_trouble(chance, "app")]))
    failure = ending if ending.outcome in UNSUCCESSFUL else Ending(Outcome.FAILURE)
    silent = SilentAllocations((pick(NAMES),), tuple((group.name, 1) for group in groups))
    return Job(
        key=JobKey("default", pick(NAMES)),
        kind=kind,
        type="any",
        status=pick(["pending", "running", "running", "dead"]),
        is_stopped=chance.random() < 0.05,
        groups=groups,
        is_read=chance.random() < 0.9,
        has_details=chance.random() < 0.8,
        deployment=pick([None, deployment(pick(list(DeploymentStatus)), pick(TIMES))]),
        missing_nodes=pick([None, (), (pick(NAMES),)]) if kind is JobKind.SYSTEM else None,
        ending=pick([None, ending]),
        submitted=pick([0.0, *TIMES]),
        runs=Runs(active=pick([0, 1]), idle_since=pick(TIMES), failure=failure, **launches),
        schedule=pick([None, schedule, schedule]),
        silent_allocations=pick([None, None, None, silent]) if kind in LASTING_KINDS else None,
    )


@pytest.fixture(scope="module")
def judged():
    chance = random.Random(1)  # noqa: S311 - the cases must be the same in every run
    jobs = [random_job(chance) for _ in range(4000)]
    return [(job, judge_job(job, NOON)) for job in jobs]


def random_checks(chance: random.Random, job: Job) -> JobChecks:
    pick = chance.choice
    oldest = FailingCheck(
        provider=pick(list(Provider)), service=pick(NAMES), name=pick(NAMES), origin=Origin(), began=0
    )
    groups = []
    for group in job.groups if job.kind in LASTING_KINDS else ():
        failing = pick([0, 1, 2])
        counts = {"failing": failing, "warning": pick([0, failing]), "unknown": pick(RARELY)}
        groups.append(GroupChecks(name=group.name, allocations=2, oldest_failure=oldest if failing else None, **counts))
    return JobChecks(tuple(groups))


@pytest.fixture(scope="module")
def with_checks(judged):
    """Return the same jobs in the same order, judged with the results of service checks."""
    chance = random.Random(1)  # noqa: S311 - the cases must be the same in every run
    return [(job, judge_job(job, NOON, random_checks(chance, job))) for job, _ in judged]


@pytest.fixture(scope="module")
def called_ok(judged):
    return [job for job, verdict in judged if verdict.ok and not job.is_stopped]


@pytest.mark.ci
def test_cases_reach_every_state(judged, with_checks):
    assert {verdict.state for _, verdict in judged + with_checks} == set(JobState)


@pytest.mark.ci
def test_checks_never_make_a_job_better(judged, with_checks):
    for (job, without), (_, verdict) in zip(judged, with_checks, strict=True):
        assert verdict.condition.rank <= without.condition.rank, job


def test_job_is_never_ok_while_a_wanted_group_runs_nowhere(called_ok):
    for job in called_ok:
        if job.kind in (JobKind.SERVICE, JobKind.SYSTEM):
            assert job.groups, job
            assert all(
                group.running or group.canaries or group.wanted == 0 or group.is_drained for group in job.groups
            ), job


def test_service_is_never_ok_while_a_task_loops(called_ok):
    assert not [job for job in called_ok if job.kind is JobKind.SERVICE and any(map(is_looping, job.groups))]


def test_exactly_the_broken_jobs_have_a_cause(judged, with_checks):
    for job, verdict in judged + with_checks:
        assert (verdict.cause is not None) == (verdict.condition in BROKEN), job


def test_only_a_rolling_update_excuses_missing_allocations(called_ok):
    for job in called_ok:
        short = [group for group in job.groups if group.wanted and group.running < group.wanted]
        if short:
            assert job.deployment.status in (DeploymentStatus.RUNNING, DeploymentStatus.ROLLED_BACK), job
            assert not any(group.queued or group.disconnected for group in short), job


def test_job_that_lacks_facts_is_never_ok(called_ok):
    assert all(job.is_read for job in called_ok)


def test_job_is_down_only_if_a_group_loops_or_has_nothing_running_or_starting(judged):
    for job, verdict in judged:
        if verdict.condition is Condition.DOWN:
            empty = [group for group in job.groups if group.wanted != 0 and group.running == group.starting == 0]
            assert empty or any(map(is_looping, job.groups)), job


def test_condition_is_one_that_the_table_of_states_lists(judged, with_checks):
    for job, verdict in judged + with_checks:
        assert verdict.condition in verdict.state.row.conditions, job


def test_every_fault_has_a_command_and_every_text_is_one_line(judged, with_checks):
    for job, verdict in judged + with_checks:
        assert verdict.ok or verdict.remedy_in("global").command.startswith("nomad "), job
        assert verdict.finding, job
        assert (verdict.summary + str(verdict.remedy_in("global"))).isprintable(), job


@pytest.mark.ci
def test_verdict_stays_the_same_until_it_expires(judged):
    for job, verdict in judged:
        assert verdict.valid_until > NOON, job
        assert judge_job(job, min(verdict.valid_until - 1, NOON + 10_000 * HOUR)) == verdict, job
