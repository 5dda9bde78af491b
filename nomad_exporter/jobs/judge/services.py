"""Judges the jobs that should run all the time: services and system jobs.

The counts decide the condition. The first rule in ``_RULES`` that applies names the state.

If a drain makes the deployment of a system job fail, the drain is not named as the cause.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from nomad_exporter.base.text import format_count, format_list, printable
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge import deployments
from nomad_exporter.jobs.judge.deployments import (
    describe_deployment,
    is_stuck,
    progress_expected_by,
    update_expected_by,
)
from nomad_exporter.jobs.judge.remedy import JobRemedy, advice_about
from nomad_exporter.jobs.judge.shortage import Shortage, has_counts, measure_shortage, wanted_groups
from nomad_exporter.jobs.judge.texts import (
    describe_disconnected,
    describe_queued,
    describe_trouble,
    join_fragments,
    name_groups,
)
from nomad_exporter.jobs.judge.troubles import (
    crash_loops,
    diagnose_loops,
    failed_starts,
    is_replacement_near,
    mention_new_version,
    mention_restart,
    most_telling,
    next_change,
    troubles_of,
    why_disconnected,
    why_queued,
)
from nomad_exporter.jobs.judge.verdict import Diagnosis, JobVerdict, build_verdict
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, Job, JobKind
from nomad_exporter.jobs.read.troubles import Phase, Trouble
from nomad_exporter.jobs.states import SYSTEM_JOB_SEQUEL, JobState

_HARMLESS_DEPLOYMENTS: Mapping[DeploymentStatus, JobState] = {
    DeploymentStatus.RUNNING: JobState.DEPLOYING,
    DeploymentStatus.WAITING_FOR_REGION: JobState.DEPLOYING,
    DeploymentStatus.AWAITING_PROMOTION: JobState.AWAITING_PROMOTION,
    DeploymentStatus.PAUSED: JobState.DEPLOYMENT_PAUSED,
    DeploymentStatus.ROLLED_BACK: JobState.ROLLED_BACK,
    DeploymentStatus.FAILED: JobState.RUNNING,  # Only a deployment that has caught up gets here.
}

_NOT_MONITORED: Mapping[JobKind, str] = {
    JobKind.SERVICE: "tasks, checks and deployments are not monitored",
    JobKind.SYSTEM: "tasks, checks and failures on single nodes are not monitored",
}
"""What a job that seems to run well may hide from a token without ``read-job``."""

_SYSTEM_JOB_ADVICE = (
    "Nomad does not reschedule system jobs. If allocations have failed, fix the cause and run the job again. "
    "Otherwise, compare the clients with the job's datacenters, node pool, task drivers and any constraints."
)

_STOPPED_ADVICE = (
    "Nomad does not replace a stopped allocation of a system job by itself. Run the job again, or have it evaluated "
    "(nomad job eval JOB)."
)

_STUCK_UPDATE_ADVICE = (
    "No deployment watches this update. If the new version is broken, revert the job. Then have the job evaluated "
    "(nomad job eval JOB), and repeat that until no client has an older version."
)

_PROMOTION_ADVICE = "The canaries run, and can take the place of the missing allocations. Check and promote them."


@dataclass(frozen=True, slots=True)
class _RuleInputs:
    """What the rules decide on."""

    job: Job
    shortage: Shortage
    loops: list[Trouble]
    failed_starts: list[Trouble]
    now: float


def judge_service(job: Job, now: float) -> JobVerdict:
    """Judge a service or a system job that is not stopped."""
    if not has_counts(job):
        return build_verdict(job, Diagnosis(JobState.UNREAD), "allocations not read")
    if not wanted_groups(job):
        if any(group.is_drained for group in job.groups):
            return build_verdict(job, Diagnosis(JobState.DRAINED, "its clients were drained"), "0 running")
        # Nomad calls such a job dead, just like a job that it has given up.
        return build_verdict(job, Diagnosis(JobState.SCALED_TO_ZERO), "scaled to 0")

    loops = crash_loops(job, now)
    starts = failed_starts(job, now)
    inputs = _RuleInputs(job, measure_shortage(job, loops, starts), loops, starts, now)
    diagnosis = _diagnose(inputs)
    # A fault such as a failed deployment cannot be ok, so it has its mildest condition if no allocation is missing.
    condition = inputs.shortage.condition
    verdict = build_verdict(
        job,
        diagnosis.adding(_mention_version(inputs, diagnosis)),
        inputs.shortage.finding,
        condition=condition if condition in diagnosis.state.row.conditions else None,
        deployment_id=job.deployment.id if job.deployment else "",
        valid_until=min(deployments.next_change(job, now), next_change(job, now)),
    )
    if _is_mended_by_promotion(inputs):
        return replace(verdict, next_step=JobRemedy(JobState.AWAITING_PROMOTION, job.key, _PROMOTION_ADVICE))
    return verdict


def _diagnose(inputs: _RuleInputs) -> Diagnosis:
    for rule in _RULES:
        diagnosis = rule(inputs)
        if diagnosis:
            return diagnosis
    return _running(inputs.job)


def _given_up(inputs: _RuleInputs) -> Diagnosis | None:
    job = inputs.job
    is_anything_left = any(group.running or group.starting or group.disconnected for group in job.groups)
    if job.status != "dead" or is_anything_left or is_replacement_near(job, inputs.loops, inputs.now):
        return None
    trouble = most_telling(troubles_of(job, wanted_groups(job)))
    return Diagnosis(JobState.GIVEN_UP, join_fragments(describe_trouble(trouble), "Nomad has given up"), trouble)


def _unplaceable(inputs: _RuleInputs) -> Diagnosis | None:
    job = inputs.job
    # Nomad's count of queued allocations can be stale, so it needs a second sign. Either allocations are missing, or a
    # deployment is trying to place new ones while the old ones still run.
    is_deploying = job.deployment is not None and job.deployment.status is DeploymentStatus.RUNNING
    candidates = wanted_groups(job) if is_deploying else inputs.shortage.groups
    queued = [group for group in candidates if group.queued]
    if not queued:
        return None
    trouble = why_queued(job, queued)
    explanation = join_fragments(describe_trouble(trouble), describe_queued(job, queued), _mention_disconnected(job))
    return Diagnosis(JobState.UNPLACEABLE, explanation, trouble)


def _disconnected(inputs: _RuleInputs) -> Diagnosis | None:
    groups = [group for group in inputs.shortage.groups if group.disconnected]
    if not groups:
        return None
    trouble = why_disconnected(groups)
    return Diagnosis(JobState.DISCONNECTED, describe_trouble(trouble) or _mention_disconnected(inputs.job), trouble)


def _crash_looping(inputs: _RuleInputs) -> Diagnosis | None:
    if not inputs.loops:
        return None
    return diagnose_loops(inputs.loops).adding(_mention_missing_nodes(inputs.job))


def _broken_deployment(inputs: _RuleInputs) -> Diagnosis | None:
    deployment = inputs.job.deployment
    if deployment is None or (deployment.has_caught_up and inputs.shortage.is_being_replaced):
        return None
    if deployment.status is DeploymentStatus.FAILED:
        failed = _with_cause(inputs, JobState.DEPLOYMENT_FAILED, _mention_missing_nodes(inputs.job))
        return _without_blame(deployment, failed)
    if is_stuck(deployment, inputs.now):
        return _with_cause(inputs, JobState.DEPLOYMENT_STUCK, _mention_missing_nodes(inputs.job))
    return None


def _without_blame(deployment: Deployment | None, diagnosis: Diagnosis) -> Diagnosis:
    """Return the diagnosis, with other advice if nothing shows a fault in the version whose deployment has failed."""
    if deployment is None or not deployment.is_only_late or diagnosis.trouble:
        return diagnosis
    return diagnosis._replace(advice=diagnosis.state.row.if_only_late or diagnosis.advice)


def _not_starting(inputs: _RuleInputs) -> Diagnosis | None:
    troubles = inputs.failed_starts
    if inputs.shortage.condition not in RUNS_NOWHERE and _is_rolling_update(inputs):
        # In a rolling update, the job's own deadlines say how long a new allocation may take.
        troubles = [trouble for trouble in troubles if trouble.is_outside_wait]
    trouble = most_telling(troubles)
    if trouble is None:
        return None
    explanation = describe_trouble(trouble) or printable(f"an allocation on {trouble.origin.node_name} does not start")
    return Diagnosis(JobState.NOT_STARTING, explanation, trouble).adding(mention_restart(trouble))


def _unhealthy(inputs: _RuleInputs) -> Diagnosis | None:
    job = inputs.job
    groups = [group for group in wanted_groups(job) if group.unhealthy]
    if job.deployment or not groups:
        return None
    allocations = format_count(sum(group.unhealthy for group in groups), "allocation")
    unhealthy = most_telling(trouble for trouble in troubles_of(job, groups) if trouble.cause is Cause.UNHEALTHY)
    trouble = unhealthy or Trouble(cause=Cause.UNHEALTHY, group=groups[0].name)
    return Diagnosis(JobState.UNHEALTHY, f"{allocations}{name_groups(job, groups)} did not become healthy", trouble)


def _runs_nowhere(inputs: _RuleInputs) -> Diagnosis | None:
    if inputs.shortage.condition is Condition.STARTING:
        return _with_cause(inputs, JobState.STARTING, _mention_starting(inputs.shortage))
    if inputs.shortage.condition is not Condition.DOWN:
        return None
    if inputs.job.kind is JobKind.SERVICE:
        return _with_cause(inputs, JobState.NOT_RUNNING, "no allocation is starting")
    return _system_job_runs_nowhere(inputs)


def _system_job_runs_nowhere(inputs: _RuleInputs) -> Diagnosis:
    job = inputs.job
    # A failure on a node that is still eligible says more than the drain or the loss of another node.
    diagnosis = _missing_on_node(inputs) or _with_cause(inputs, JobState.NOT_RUNNING, "")
    diagnosis = diagnosis._replace(state=JobState.NOT_RUNNING)
    trouble = diagnosis.trouble
    if trouble and trouble.cause.row.is_eviction:
        return diagnosis
    if trouble and advice_about(trouble):
        return diagnosis._replace(advice=f"{advice_about(trouble)} {SYSTEM_JOB_SEQUEL}")
    if job.is_read and job.has_details and not job.has_failures and not job.missing_nodes:
        no_match = Trouble(cause=Cause.NO_MATCH, group=inputs.shortage.groups[0].name)
        return Diagnosis(JobState.NOT_RUNNING, Cause.NO_MATCH.row.text, no_match)
    explanation = diagnosis.explanation or "no client matches the job, or its allocations have failed"
    return Diagnosis(JobState.NOT_RUNNING, explanation, trouble, _SYSTEM_JOB_ADVICE)


def _missing_on_node(inputs: _RuleInputs) -> Diagnosis | None:
    job = inputs.job
    if not job.missing_nodes:
        return None
    troubles = troubles_of(job, job.groups)
    ended = [each for each in troubles if each.phase is Phase.GONE and each.origin.node_name in job.missing_nodes]
    failure = most_telling(trouble for trouble in ended if not trouble.cause.row.is_eviction)
    stop = None if failure else most_telling(trouble for trouble in ended if trouble.cause is Cause.STOPPED)
    trouble = failure or stop
    explanation = join_fragments(_mention_missing_nodes(job), describe_trouble(trouble))
    return Diagnosis(JobState.MISSING_ON_NODE, explanation, trouble, _STOPPED_ADVICE if stop else "")


def _partly_running(inputs: _RuleInputs) -> Diagnosis | None:
    has_only_canaries = any(not group.running for group in inputs.shortage.groups)
    if inputs.shortage.condition is Condition.OK or (_is_rolling_update(inputs) and not has_only_canaries):
        return None
    state = JobState.REPLACING if inputs.shortage.is_being_replaced else JobState.PARTLY_RUNNING
    return _with_cause(
        inputs, state, join_fragments(_mention_starting(inputs.shortage), _mention_canaries(inputs.shortage))
    )


def _stuck_update(inputs: _RuleInputs) -> Diagnosis | None:
    update = inputs.job.unfinished_update
    if update is None or inputs.now < update_expected_by(update):
        return None
    explanation = printable(
        f"the update to version {update.version} has not reached {format_list(update.waiting_nodes)}"
    )
    return Diagnosis(JobState.DEPLOYMENT_STUCK, explanation, advice=_STUCK_UPDATE_ADVICE)


_RULES: tuple[Callable[[_RuleInputs], Diagnosis | None], ...] = (
    _given_up,
    _unplaceable,
    _disconnected,
    _crash_looping,
    _broken_deployment,
    _not_starting,
    _unhealthy,
    _runs_nowhere,
    _missing_on_node,
    _partly_running,
    _stuck_update,
)
"""The faults, with causes before their symptoms."""


def _running(job: Job) -> Diagnosis:
    """Return the state of a job that has no fault."""
    state = _HARMLESS_DEPLOYMENTS[job.deployment.status] if job.deployment else JobState.RUNNING
    not_monitored = "" if job.has_details else _NOT_MONITORED[job.kind]
    trouble = job.deployment.trouble if job.deployment else None
    explanation = join_fragments(_mention_failed_version(job), _mention_disconnected(job), not_monitored)
    return _without_blame(job.deployment, Diagnosis(state, explanation, trouble))


def _with_cause(inputs: _RuleInputs, state: JobState, symptom: str) -> Diagnosis:
    """Return a state with the trouble that best explains it."""
    troubles = troubles_of(inputs.job, inputs.shortage.groups or inputs.job.groups)
    # A canary, or a task that has recovered from its loop, can spoil a deployment, but explains no missing allocation.
    if state not in (JobState.DEPLOYMENT_FAILED, JobState.DEPLOYMENT_STUCK):
        troubles = [trouble for trouble in troubles if trouble.phase is not Phase.RUNNING and not trouble.is_canary]
    if state in (JobState.STARTING, JobState.REPLACING):
        troubles = [trouble for trouble in troubles if trouble.phase is Phase.STARTING]
    trouble = most_telling(troubles)
    return Diagnosis(state, join_fragments(symptom, describe_trouble(trouble)), trouble)


def _is_mended_by_promotion(inputs: _RuleInputs) -> bool:
    """Return whether healthy canaries wait to replace the allocations that are missing."""
    deployment = inputs.job.deployment
    if deployment is None or deployment.status is not DeploymentStatus.AWAITING_PROMOTION:
        return False
    groups = inputs.shortage.groups
    return bool(groups) and all(group.canaries and not group.running for group in groups)


def _is_rolling_update(inputs: _RuleInputs) -> bool:
    """Return whether the deployment explains why allocations are missing.

    A deployment that waits for somebody replaces nothing, and can wait for days. A rollback stays the job's deployment
    long after it is complete, so it explains only allocations that start soon after it.
    """
    deployment = inputs.job.deployment
    if deployment is None:
        return False
    if deployment.status is DeploymentStatus.ROLLED_BACK:
        return inputs.shortage.is_being_replaced and inputs.now < progress_expected_by(deployment)
    return deployment.status is DeploymentStatus.RUNNING


def _mention_version(inputs: _RuleInputs, diagnosis: Diagnosis) -> str:
    """Describe the deployment of the job, or else a new version that came shortly before the fault."""
    deployment = inputs.job.deployment
    trouble = diagnosis.trouble
    if deployment is None:
        return mention_new_version(inputs.job, trouble)
    # Nomad also opens a deployment to replace an evicted allocation. That deployment is not to blame.
    is_evicted = diagnosis.state is JobState.UNPLACEABLE and trouble is not None and trouble.cause.row.is_eviction
    if is_evicted and deployment.status is DeploymentStatus.RUNNING:
        return ""
    return describe_deployment(deployment, is_stuck=is_stuck(deployment, inputs.now))


def _mention_failed_version(job: Job) -> str:
    if job.deployment is None:
        return ""
    cause = describe_trouble(job.deployment.trouble)
    return f"in version {job.deployment.version}, {cause}" if cause else ""


def _mention_starting(shortage: Shortage) -> str:
    starting = sum(group.starting for group in shortage.groups)
    return f"{starting} starting or restarting" if starting else ""


def _mention_canaries(shortage: Shortage) -> str:
    canaries = sum(group.canaries for group in shortage.groups)
    if not canaries:
        return ""
    return "1 canary runs" if canaries == 1 else f"{canaries} canaries run"


def _mention_disconnected(job: Job) -> str:
    groups = [group for group in wanted_groups(job) if group.disconnected]
    return describe_disconnected(job, groups) if groups else ""


def _mention_missing_nodes(job: Job) -> str:
    if not job.missing_nodes:
        return ""
    return printable(f"missing on {format_list(job.missing_nodes)}")
