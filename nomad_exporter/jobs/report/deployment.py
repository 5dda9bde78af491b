"""The answer of ``check deployment``: whether one version of a job works.

The first rule in ``_RULES`` that applies gives a final answer. If none applies, it is too early to tell.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.jobs.judge.causes import describe_trouble
from nomad_exporter.jobs.judge.patience import is_confirmed
from nomad_exporter.jobs.judge.remedy import JobRemedy, advice_for
from nomad_exporter.jobs.judge.states import Condition, JobState
from nomad_exporter.jobs.judge.texts import format_time, join_fragments
from nomad_exporter.jobs.judge.verdict import IDLE_STATES, LASTING_KINDS, JudgedJob
from nomad_exporter.jobs.read.endpoints.allocations import Allocation
from nomad_exporter.jobs.read.endpoints.versions import Version
from nomad_exporter.jobs.read.evidence import why_version_failed
from nomad_exporter.jobs.read.model import DeploymentStatus, JobKind
from nomad_exporter.jobs.read.rollout import Rollout
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.report.entries import job_report
from nomad_exporter.jobs.report.selection import PlacedJob
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.reports.remedy import NO_REMEDY, Remedy, nomad_command
from nomad_exporter.reports.report import OK_REASON, CheckState, Report

STEADY_SECONDS = 10.0
"""How long an allocation must have run if Nomad does not judge its health. It is Nomad's ``min_healthy_time``."""

RESULT_SECONDS = 5.0
"""How long the failure of a batch job must stand. Nomad can call a job dead for a moment before it plans a retry."""


class DeploymentReason(StrEnum):
    """The reasons that only ``check deployment`` has. Any other reason is the state of the job."""

    SUPERSEDED = "superseded"
    NOT_LAUNCHED = "not_launched"


class DeploymentAnswer(NamedTuple):
    """A report, and whether waiting cannot change it."""

    report: Report
    is_final: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """What one attempt knows about the version that the check follows."""

    region: RegionKey
    followed: Version
    """The version that was the newest when the check began."""
    rollout: Rollout
    judged: JudgedJob
    """The job, judged without the faults of its older versions."""
    read_at: float
    """The Unix time before the job was read, by Nomad's clock."""

    @property
    def deployment_status(self) -> DeploymentStatus | None:
        """The status of the followed version's deployment. None if it has succeeded, or if there is none."""
        deployment = self.judged.job.deployment
        return deployment.status if deployment and deployment.version == self.followed.number else None


class _Finding(NamedTuple):
    state: CheckState
    reason: str
    message: str
    remedy: Remedy = NO_REMEDY
    trouble: Trouble | None = None


def report_deployment(progress: Progress) -> DeploymentAnswer:
    """Return the answer about the followed version. Its labels and details are those of ``check jobs``."""
    final = next(filter(None, (rule(progress) for rule in _RULES)), None)
    finding = final or _not_yet(progress)
    about_job = job_report(PlacedJob(progress.region, progress.judged), with_region=False)
    details = {**about_job.details, "version": progress.followed.number}
    if finding.trouble:
        trouble = finding.trouble
        details.update(cause=trouble.cause, task_group=trouble.group)
        if trouble.task:
            details["task"] = trouble.task
    report = about_job._replace(
        state=finding.state,
        reason=finding.reason,
        message=f"{finding.message}.",
        remedy=finding.remedy,
        details=details,
    )
    return DeploymentAnswer(report, is_final=final is not None)


def _rolled_back(progress: Progress) -> _Finding | None:
    newest = progress.rollout.version
    deployment = progress.judged.job.deployment
    failed = newest.rolled_back_from
    if deployment and deployment.status is DeploymentStatus.ROLLED_BACK:
        failed = deployment.version
    if failed is None or (newest != progress.followed and failed != progress.followed.number):
        return None
    trouble = why_version_failed(failed, progress.rollout.allocations)
    message = join_fragments(f"version {failed} has failed and was rolled back", describe_trouble(trouble))
    remedy = _remedy(progress, JobState.ROLLED_BACK, trouble)
    remedy = replace(remedy, advice=f"{remedy.advice} The answer stays no until the job has another version.")
    return _Finding(CheckState.CRITICAL, JobState.ROLLED_BACK, message, remedy, trouble)


def _superseded(progress: Progress) -> _Finding | None:
    newest = progress.rollout.version
    if newest == progress.followed:
        return None
    event = "was stopped" if progress.judged.job.is_stopped else f"was replaced by version {newest.number}"
    message = f"version {progress.followed.number} {event} before it was seen to work"
    advice = "Find out who has changed the job. To follow its newest version, ask again."
    remedy = Remedy(advice, _command(progress, "job history"))
    return _Finding(CheckState.CRITICAL, DeploymentReason.SUPERSEDED, message, remedy)


def _idle(progress: Progress) -> _Finding | None:
    verdict = progress.judged.verdict
    if verdict.state not in IDLE_STATES or verdict.state is JobState.DISABLED:
        return None
    message = f"version {progress.followed.number} runs nothing: {verdict.summary}"
    remedy = Remedy("If that is intended, leave out this check.", _command(progress, "job status"))
    return _Finding(CheckState.CRITICAL, verdict.state, message, remedy)


def _not_launched(progress: Progress) -> _Finding | None:
    kind = progress.judged.job.kind
    if kind not in (JobKind.PERIODIC, JobKind.PARAMETERIZED):
        return None
    message = f"version {progress.followed.number} is registered, but a {kind} job runs nothing until it is launched"
    remedy = Remedy("Leave out this check for such a job. After a run has ended, check jobs shows whether it failed.")
    return _Finding(CheckState.UNKNOWN, DeploymentReason.NOT_LAUNCHED, message, remedy)


def _works(progress: Progress) -> _Finding | None:
    judged = progress.judged
    if judged.job.kind in LASTING_KINDS:
        if judged.verdict.state is not JobState.RUNNING or _what_is_missing(progress):
            return None
        result = f"runs in full: {join_fragments(judged.verdict.summary, _mention_left_behind(progress.rollout))}"
    else:
        # Until the scheduler has seen a new version, the result is that of the version before.
        if judged.verdict.state is not JobState.SUCCEEDED or not progress.rollout.new:
            return None
        result = "has succeeded"
    followed = progress.followed
    message = f"version {followed.number}, submitted at {format_time(followed.submitted)}, {result}"
    return _Finding(CheckState.OK, OK_REASON, message)


def _mention_left_behind(rollout: Rollout) -> str:
    names = [allocation.origin.node_name for allocation in rollout.left_behind]
    return f"an older version stays on ineligible clients: {format_list(sorted(set(names)))}" if names else ""


def _failed_deployment(progress: Progress) -> _Finding | None:
    verdict = progress.judged.verdict
    if progress.deployment_status is not DeploymentStatus.FAILED or verdict.state is JobState.RUNNING:
        return None
    number = progress.followed.number
    trouble = why_version_failed(number, progress.rollout.allocations)
    message = join_fragments(f"the deployment of version {number} has failed", describe_trouble(trouble))
    remedy = _remedy(progress, JobState.DEPLOYMENT_FAILED, trouble)
    message = join_fragments(message, verdict.finding)
    return _Finding(CheckState.CRITICAL, JobState.DEPLOYMENT_FAILED, message, remedy, trouble)


def _awaiting_promotion(progress: Progress) -> _Finding | None:
    if progress.deployment_status is not DeploymentStatus.AWAITING_PROMOTION:
        return None
    if progress.judged.verdict.state is JobState.CRASH_LOOPING:
        return None  # Nomad keeps calling a canary healthy that has begun to crash.
    message = f"the canaries of version {progress.followed.number} are healthy, and wait for promotion"
    remedy = _remedy(progress, JobState.AWAITING_PROMOTION, None)
    return _Finding(CheckState.WARNING, JobState.AWAITING_PROMOTION, message, remedy)


def _confirmed_fault(progress: Progress) -> _Finding | None:
    verdict = progress.judged.verdict
    if not is_confirmed(progress.judged, progress.read_at) and not _has_failed_for_good(progress):
        return None
    message = f"version {progress.followed.number} does not work: {verdict.summary}"
    return _Finding(CheckState.CRITICAL, verdict.state, message, verdict.remedy_in(progress.region.name) or NO_REMEDY)


def _has_failed_for_good(progress: Progress) -> bool:
    """Return whether a batch job has failed in the followed version, and Nomad has planned no retry."""
    new = progress.rollout.new
    if progress.judged.verdict.state is not JobState.FAILED or not new:
        return False
    is_retried = any(allocation.is_replacement_planned for allocation in new)
    return not is_retried and progress.read_at - progress.judged.state_since >= RESULT_SECONDS


def _unclear_result(progress: Progress) -> _Finding | None:
    verdict = progress.judged.verdict
    if verdict.state is not JobState.ENDED or not progress.rollout.new:
        return None
    message = f"version {progress.followed.number} has {verdict.summary}"
    remedy = Remedy("Look at the allocations of the job.", _command(progress, "job status"))
    return _Finding(CheckState.UNKNOWN, verdict.state, message, remedy)


_RULES: tuple[Callable[[Progress], _Finding | None], ...] = (
    _rolled_back,
    _superseded,
    _idle,
    _not_launched,
    _works,
    _failed_deployment,
    _awaiting_promotion,
    _confirmed_fault,
    _unclear_result,
)


def _not_yet(progress: Progress) -> _Finding:
    """Return the answer while the version neither works nor has failed for certain."""
    judged = progress.judged
    verdict = judged.verdict
    is_lasting = judged.job.kind in LASTING_KINDS
    goal = "does not run in full yet" if is_lasting else "has not succeeded yet"
    missing = _what_is_missing(progress) if is_lasting and verdict.state is JobState.RUNNING else ""
    message = f"version {progress.followed.number} {goal}: {join_fragments(verdict.summary, missing)}"
    remedy = verdict.remedy_in(progress.region.name)
    if remedy is None:
        remedy = Remedy("Add --wait, or wait longer.", _command(progress, "job status"))
        return _Finding(CheckState.CRITICAL, JobState.DEPLOYING, message, remedy)
    state = CheckState.UNKNOWN if verdict.condition is Condition.UNKNOWN else CheckState.CRITICAL
    return _Finding(state, verdict.state, message, remedy)


def _what_is_missing(progress: Progress) -> str:
    """Say what the allocations of a running job lack for a yes. Return an empty text if they lack nothing.

    The counts of the job include all versions, and Nomad may not have begun the deployment yet.
    """
    old = progress.rollout.old
    if old:
        return f"another version is left in {format_count(len(old), 'allocation')}"
    live = [allocation for allocation in progress.rollout.new if allocation.is_live]
    wanted = sum(group.wanted or 0 for group in progress.judged.job.groups)
    if len(live) < max(1, wanted):
        return "not all allocations are placed"
    unproven = sum(not _is_proven(allocation, progress.read_at) for allocation in live)
    if unproven:
        return f"the first {STEADY_SECONDS:.0f} seconds of {format_count(unproven, 'allocation')} are not over"
    return ""


def _is_proven(allocation: Allocation, read_at: float) -> bool:
    """Return whether an allocation runs, and either Nomad has found it healthy, or it has run for long enough."""
    if allocation.status != "running":
        return False
    return allocation.is_healthy or read_at - allocation.changed >= STEADY_SECONDS


def _remedy(progress: Progress, state: JobState, trouble: Trouble | None) -> Remedy:
    remedy = JobRemedy(state, progress.judged.job.key, advice_for(state, trouble), trouble=trouble)
    return remedy.in_region(progress.region.name)


def _command(progress: Progress, subcommand: str) -> str:
    key = progress.judged.job.key
    return nomad_command(subcommand, key.id, region=progress.region.name, options={"namespace": key.namespace})
