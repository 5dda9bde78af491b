"""Judges the jobs that should run all the time: services and system jobs.

The counts decide the condition. The first rule in ``_RULES`` that applies names the state.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from nomad_exporter.base.text import format_count, format_list, printable
from nomad_exporter.jobs.judge.deployments import describe_deployment, is_stuck, next_change, progress_expected_by
from nomad_exporter.jobs.judge.diagnosis import Diagnosis, build_verdict
from nomad_exporter.jobs.judge.shortage import Shortage, has_counts, measure_service, measure_system, wanted_groups
from nomad_exporter.jobs.judge.states import JOB_STATES, Condition, JobState
from nomad_exporter.jobs.judge.texts import describe_disconnected, describe_queued, join_causes, name_groups
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import DeploymentStatus, Job, JobKind

_HARMLESS_DEPLOYMENTS: Mapping[DeploymentStatus, JobState] = {
    DeploymentStatus.RUNNING: JobState.DEPLOYING,
    DeploymentStatus.WAITING_FOR_REGION: JobState.DEPLOYING,
    DeploymentStatus.AWAITING_PROMOTION: JobState.AWAITING_PROMOTION,
    DeploymentStatus.PAUSED: JobState.DEPLOYMENT_PAUSED,
    DeploymentStatus.ROLLED_BACK: JobState.ROLLED_BACK,
}

_NOT_MONITORED: Mapping[JobKind, str] = {
    JobKind.SERVICE: "deployments are not monitored",
    JobKind.SYSTEM: "failures on single nodes are not monitored",
}
"""What a job that seems to run well may hide from a token without ``read-job``."""

_SYSTEM_JOB_ADVICE = (
    "Nomad does not reschedule system jobs. If allocations have failed, fix the cause and run the job again. "
    "Otherwise, compare the job's datacenters, node pool and constraints with the clients."
)


@dataclass(frozen=True, slots=True)
class _Case:
    """What the rules decide on."""

    job: Job
    shortage: Shortage
    now: float


def judge_service(job: Job, now: float) -> JobVerdict:
    """Judge a service or a system job that is not stopped."""
    if not has_counts(job):
        return build_verdict(job.key, JobState.UNREAD, "allocations not read")
    # Nomad calls such a job dead, just like a job that it has given up.
    if not wanted_groups(job):
        return build_verdict(job.key, JobState.SCALED_TO_ZERO, "scaled to 0")

    shortage = measure_system(job) if job.kind is JobKind.SYSTEM else measure_service(job)
    state, cause, advice = _diagnose(_Case(job, shortage, now))
    if job.deployment:
        cause = join_causes(cause, describe_deployment(job.deployment, is_stuck=is_stuck(job.deployment, now)))
    # A fault such as a failed deployment cannot be ok, so it has its mildest condition if no allocation is missing.
    condition = shortage.condition if shortage.condition in JOB_STATES[state].conditions else None
    return build_verdict(
        job.key,
        state,
        shortage.finding,
        cause,
        condition=condition,
        advice=advice,
        deployment_id=job.deployment.id if job.deployment else "",
        valid_until=next_change(job.deployment, now),
    )


def _diagnose(case: _Case) -> Diagnosis:
    for rule in _RULES:
        diagnosis = rule(case)
        if diagnosis:
            return diagnosis
    return _running(case.job)


def _given_up(case: _Case) -> Diagnosis | None:
    job = case.job
    is_anything_left = any(group.running or group.starting or group.disconnected for group in job.groups)
    if job.status != "dead" or is_anything_left:
        return None
    return Diagnosis(JobState.GIVEN_UP, "Nomad has given up")


def _unplaceable(case: _Case) -> Diagnosis | None:
    job = case.job
    # Nomad's count of queued allocations can be stale, so it needs a second sign. Either allocations are missing, or a
    # deployment is trying to place new ones while the old ones still run.
    is_deploying = job.deployment is not None and job.deployment.status is DeploymentStatus.RUNNING
    suspects = wanted_groups(job) if is_deploying else case.shortage.groups
    queued = [group for group in suspects if group.queued]
    if not queued:
        return None
    return Diagnosis(JobState.UNPLACEABLE, join_causes(describe_queued(job, queued), _mention_disconnected(job)))


def _disconnected(case: _Case) -> Diagnosis | None:
    if not any(group.disconnected for group in case.shortage.groups):
        return None
    return Diagnosis(JobState.DISCONNECTED, _mention_disconnected(case.job))


def _broken_deployment(case: _Case) -> Diagnosis | None:
    deployment = case.job.deployment
    if deployment is None:
        return None
    if deployment.status is DeploymentStatus.FAILED:
        return Diagnosis(JobState.DEPLOYMENT_FAILED, _mention_missing_nodes(case.job))
    if is_stuck(deployment, case.now):
        return Diagnosis(JobState.DEPLOYMENT_STUCK, _mention_missing_nodes(case.job))
    return None


def _unhealthy(case: _Case) -> Diagnosis | None:
    job = case.job
    groups = [group for group in wanted_groups(job) if group.unhealthy]
    if job.deployment or not groups:
        return None
    allocations = format_count(sum(group.unhealthy for group in groups), "allocation")
    return Diagnosis(JobState.UNHEALTHY, f"{allocations}{name_groups(job, groups)} did not become healthy")


def _runs_nowhere(case: _Case) -> Diagnosis | None:
    if case.shortage.condition is Condition.STARTING:
        return Diagnosis(JobState.STARTING, _mention_starting(case.shortage))
    if case.shortage.condition is not Condition.DOWN:
        return None
    if case.job.kind is JobKind.SERVICE:
        return Diagnosis(JobState.NOT_RUNNING, "no allocation is starting")
    cause = _mention_missing_nodes(case.job) or "no client matches the job, or its allocations have failed"
    return Diagnosis(JobState.NOT_RUNNING, cause, _SYSTEM_JOB_ADVICE)


def _missing_on_node(case: _Case) -> Diagnosis | None:
    if not case.job.missing_nodes:
        return None
    return Diagnosis(JobState.MISSING_ON_NODE, _mention_missing_nodes(case.job))


def _partly_running(case: _Case) -> Diagnosis | None:
    if case.shortage.condition is Condition.OK or _is_rolling_update(case):
        return None
    state = JobState.REPLACING if case.shortage.is_being_replaced else JobState.PARTLY_RUNNING
    return Diagnosis(state, _mention_starting(case.shortage))


_RULES: tuple[Callable[[_Case], Diagnosis | None], ...] = (
    _given_up,
    _unplaceable,
    _disconnected,
    _broken_deployment,
    _unhealthy,
    _runs_nowhere,
    _missing_on_node,
    _partly_running,
)
"""The faults, with causes before their symptoms."""


def _running(job: Job) -> Diagnosis:
    """Return the state of a job that has no fault."""
    state = _HARMLESS_DEPLOYMENTS[job.deployment.status] if job.deployment else JobState.RUNNING
    not_monitored = "" if job.has_details else _NOT_MONITORED[job.kind]
    return Diagnosis(state, join_causes(_mention_disconnected(job), not_monitored))


def _is_rolling_update(case: _Case) -> bool:
    """Return whether the deployment explains why allocations are missing.

    A deployment that waits for somebody replaces nothing, and can wait for days. A rollback stays the job's deployment
    long after it is complete, so it explains only allocations that start soon after it.
    """
    deployment = case.job.deployment
    if deployment is None:
        return False
    if deployment.status is DeploymentStatus.ROLLED_BACK:
        return case.shortage.is_being_replaced and case.now < progress_expected_by(deployment)
    return deployment.status is DeploymentStatus.RUNNING


def _mention_starting(shortage: Shortage) -> str:
    starting = sum(group.starting for group in shortage.groups)
    return f"{starting} starting or restarting" if starting else ""


def _mention_disconnected(job: Job) -> str:
    groups = [group for group in wanted_groups(job) if group.disconnected]
    return describe_disconnected(job, groups) if groups else ""


def _mention_missing_nodes(job: Job) -> str:
    if not job.missing_nodes:
        return ""
    return printable(f"failed and missing on {format_list(job.missing_nodes)}")
