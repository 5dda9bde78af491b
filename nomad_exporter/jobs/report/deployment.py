"""The answer of ``check deployment``: whether one version of a job works.

The first rule in ``_RULES`` that applies gives a final answer. If none applies, it is too early to tell.
"""

from __future__ import annotations

from collections.abc import Callable, Container
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.confirmation import is_confirmed
from nomad_exporter.jobs.judge.remedy import JobRemedy, advice_for
from nomad_exporter.jobs.judge.shortage import wanted_groups
from nomad_exporter.jobs.judge.texts import describe_queued, describe_trouble, format_time, join_fragments
from nomad_exporter.jobs.judge.troubles import why_queued
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, JudgedJob
from nomad_exporter.jobs.read.endpoints.allocations import Allocation
from nomad_exporter.jobs.read.endpoints.versions import Version
from nomad_exporter.jobs.read.evidence import why_version_failed
from nomad_exporter.jobs.read.model import DeploymentStatus, JobKind
from nomad_exporter.jobs.read.rollout import Rollout
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.report.doubt import Doubt, explain, with_note
from nomad_exporter.jobs.report.entries import job_report, trouble_details
from nomad_exporter.jobs.report.selection import PlacedJob
from nomad_exporter.jobs.states import REPLACEMENT, JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy, nomad_command
from nomad_exporter.output.reports.report import OK_REASON, CheckState, Report

RESULT_SECONDS = 5.0
"""How long the failure of a batch job must stand. Nomad can call a job dead for a moment before it plans a retry."""

_SLOW_STARTS = frozenset(cause for cause in Cause if cause.row.is_normal_work and not cause.row.is_eviction)
"""The causes of a start that is slow, but has no error. The job's deadlines may allow for it, so the check waits on."""

_NOT_ROLLED_OUT_ADVICE = (
    "Look at the evaluations and the allocations of the job. Its deployment may have failed long ago, the scheduler "
    "may be paused, or the change needed no new run."
)

_TOO_EARLY_ADVICE = "It is too early to tell. Ask again, with a --wait that covers the whole deployment."

_ANOTHER_VERSION_ADVICE = "Submitting the old file unchanged does not change this answer."

STEADY_SECONDS = 10.0
"""How long an allocation must have run if Nomad does not judge its health. It is Nomad's ``min_healthy_time``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DeploymentProgress:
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


class DeploymentReason(StrEnum):
    """The reasons that only ``check deployment`` has. Any other reason is the state of the job."""

    SUPERSEDED = "superseded"
    NOT_LAUNCHED = "not_launched"
    NOT_ROLLED_OUT = "not_rolled_out"


class DeploymentAnswer(NamedTuple):
    """A report, and whether waiting cannot change it."""

    report: Report
    is_final: bool = False


class _Conclusion(NamedTuple):
    state: CheckState
    reason: str
    message: str
    remedy: Remedy = NO_REMEDY
    trouble: Trouble | None = None


def report_deployment(progress: DeploymentProgress) -> DeploymentAnswer:
    """Return the answer about the followed version. Its labels and details are those of ``check jobs``."""
    final = next(filter(None, (rule(progress) for rule in _RULES)), None)
    conclusion = final or _not_yet(progress)
    about_job = job_report(PlacedJob(progress.region, progress.judged), with_region=False)
    details = {**about_job.details, "version": progress.followed.number}
    if conclusion.trouble:
        details.update(trouble_details(conclusion.trouble))
    report = about_job._replace(
        state=conclusion.state,
        reason=conclusion.reason,
        message=f"{conclusion.message}.",
        remedy=conclusion.remedy,
        details=details,
    )
    return DeploymentAnswer(report, is_final=final is not None)


def clients_relied_on(answer: DeploymentAnswer, progress: DeploymentProgress) -> set[str]:
    """Return the IDs of the nodes that must live for an answer to be true. Only a yes and healthy canaries need any."""
    is_good_news = answer.report.ok or (answer.is_final and answer.report.reason is JobState.AWAITING_PROMOTION)
    if not is_good_news or progress.judged.job.kind not in LASTING_KINDS:
        return set()
    return {allocation.origin.node_id for allocation in progress.rollout.new if allocation.is_live}


def with_doubt(answer: DeploymentAnswer, progress: DeploymentProgress, doubt: Doubt) -> DeploymentAnswer:
    """Return the answer that is left after the ``doubt`` about the clients that it relies on."""
    if not doubt.unproven:
        return answer._replace(report=with_note(answer.report, doubt))
    report = answer.report._replace(
        state=CheckState.UNKNOWN,
        message=f"version {progress.followed.number} needs clients that may be dead.",
        details={**answer.report.details, "state": JobState.ON_SILENT_CLIENT, "condition": Condition.UNKNOWN},
    )
    return DeploymentAnswer(explain(doubt.blame(report), doubt))


def _rolled_back(progress: DeploymentProgress) -> _Conclusion | None:
    newest = progress.rollout.version
    deployment = progress.judged.job.deployment
    failed = newest.rolled_back_from
    if deployment and deployment.status is DeploymentStatus.ROLLED_BACK:
        failed = deployment.version
    # The check follows either the version that has failed, or, if it started later, the version that Nomad restored.
    concerns_followed = failed == progress.followed.number or newest == progress.followed
    if failed is None or not concerns_followed:
        return None
    trouble = why_version_failed(failed, progress.rollout.allocations)
    message = join_fragments(f"version {failed} has failed and was rolled back", describe_trouble(trouble))
    remedy = _remedy(progress, JobState.ROLLED_BACK, trouble)
    remedy = replace(remedy, advice=f"{remedy.advice} {_ANOTHER_VERSION_ADVICE}")
    return _Conclusion(CheckState.CRITICAL, JobState.ROLLED_BACK, message, remedy, trouble)


def _superseded(progress: DeploymentProgress) -> _Conclusion | None:
    newest = progress.rollout.version
    if newest == progress.followed:
        return None
    event = "was stopped" if progress.judged.job.is_stopped else f"was replaced by version {newest.number}"
    message = f"version {progress.followed.number} {event} before it was seen to work"
    advice = "Find out who has changed the job. To follow its newest version, ask again."
    remedy = Remedy(advice, _command(progress, "job history"))
    return _Conclusion(CheckState.CRITICAL, DeploymentReason.SUPERSEDED, message, remedy)


def _idle(progress: DeploymentProgress) -> _Conclusion | None:
    verdict = progress.judged.verdict
    if not verdict.state.row.is_idle or verdict.state is JobState.DISABLED:
        return None
    message = f"version {progress.followed.number} runs nothing: {verdict.summary}"
    remedy = Remedy("If that is intended, leave out this check.", _command(progress, "job status"))
    return _Conclusion(CheckState.CRITICAL, verdict.state, message, remedy)


def _not_launched(progress: DeploymentProgress) -> _Conclusion | None:
    kind = progress.judged.job.kind
    if kind not in (JobKind.PERIODIC, JobKind.PARAMETERIZED):
        return None
    message = f"version {progress.followed.number} is registered, but a {kind} job runs nothing until it is launched"
    remedy = Remedy("Leave out this check for such a job. After a run has ended, check jobs shows whether it failed.")
    return _Conclusion(CheckState.UNKNOWN, DeploymentReason.NOT_LAUNCHED, message, remedy)


def _works(progress: DeploymentProgress) -> _Conclusion | None:
    judged = progress.judged
    place = f"namespace {judged.job.key.namespace} of region {progress.region.name} (cluster {progress.region.cluster})"
    if judged.job.kind in LASTING_KINDS:
        if judged.verdict.state is not JobState.RUNNING or _what_is_missing(progress):
            return None
        left_behind = _mention_left_behind(progress.rollout)
        result = f"runs in full in {place}: {join_fragments(judged.verdict.summary, left_behind)}"
    else:
        # Until the scheduler has seen a new version, the result is that of the version before.
        if judged.verdict.state is not JobState.SUCCEEDED or not progress.rollout.new:
            return None
        result = f"has succeeded in {place}"
    followed = progress.followed
    message = f"version {followed.number}, submitted at {format_time(followed.submitted)}, {result}"
    return _Conclusion(CheckState.OK, OK_REASON, message)


def _failed_deployment(progress: DeploymentProgress) -> _Conclusion | None:
    verdict = progress.judged.verdict
    if progress.deployment_status is not DeploymentStatus.FAILED or verdict.state is JobState.RUNNING:
        return None
    number = progress.followed.number
    trouble = why_version_failed(number, progress.rollout.allocations)
    message = join_fragments(f"the deployment of version {number} has failed", describe_trouble(trouble))
    remedy = _remedy(progress, JobState.DEPLOYMENT_FAILED, trouble)
    message = join_fragments(message, _count_running(progress))
    return _Conclusion(CheckState.CRITICAL, JobState.DEPLOYMENT_FAILED, message, remedy, trouble)


def _awaiting_promotion(progress: DeploymentProgress) -> _Conclusion | None:
    if progress.deployment_status is not DeploymentStatus.AWAITING_PROMOTION:
        return None
    if progress.judged.verdict.state is JobState.CRASH_LOOPING:
        return None  # Nomad keeps calling a canary healthy that has begun to crash.
    # The task groups without canaries are updated meanwhile, and must not be broken.
    with_canaries = {each.group for each in progress.rollout.new if each.awaits_promotion}
    if _what_is_missing(progress, except_groups=with_canaries):
        return None
    message = f"the canaries of version {progress.followed.number} are healthy, and wait for promotion"
    remedy = _remedy(progress, JobState.AWAITING_PROMOTION, None)
    return _Conclusion(CheckState.WARNING, JobState.AWAITING_PROMOTION, message, remedy)


def _confirmed_fault(progress: DeploymentProgress) -> _Conclusion | None:
    verdict = progress.judged.verdict
    if verdict.state in (JobState.STARTING, JobState.NOT_STARTING) and verdict.cause in _SLOW_STARTS:
        return None
    if not is_confirmed(progress.judged, progress.read_at) and not _has_failed_for_good(progress):
        return None
    message = f"version {progress.followed.number} does not work: {summarize(progress)}"
    return _Conclusion(
        CheckState.CRITICAL, verdict.state, message, verdict.remedy_in(progress.region.name) or NO_REMEDY
    )


def _has_failed_for_good(progress: DeploymentProgress) -> bool:
    """Return whether a batch job has failed in the followed version, and Nomad has planned no retry."""
    new = progress.rollout.new
    if progress.judged.verdict.state is not JobState.FAILED or not new:
        return False
    is_retried = any(allocation.is_replacement_planned for allocation in new)
    return not is_retried and progress.read_at - progress.judged.state_since >= RESULT_SECONDS


def _not_rolled_out(progress: DeploymentProgress) -> _Conclusion | None:
    """Return a no if the job seems well only because of its older version, and Nomad does nothing about that."""
    judged = progress.judged
    if judged.verdict.state not in (JobState.RUNNING, JobState.AWAITING_PROMOTION, JobState.SUCCEEDED):
        return None
    is_recent = progress.read_at - progress.followed.submitted < REPLACEMENT
    if is_recent or progress.read_at - judged.state_since < RESULT_SECONDS:
        return None
    number = progress.followed.number
    queued = [group for group in judged.job.groups if group.placement_reason]
    if queued and progress.rollout.old:
        trouble = why_queued(judged.job, queued)
        message = f"version {number} does not work: {_count_running(progress)}; {describe_queued(judged.job, queued)}"
        remedy = _remedy(progress, JobState.UNPLACEABLE, trouble)
        return _Conclusion(CheckState.CRITICAL, JobState.UNPLACEABLE, message, remedy, trouble)
    if any(allocation.is_live or allocation.has_finished for allocation in progress.rollout.new):
        return None
    message = f"Nomad runs no allocation of version {number}, and is not deploying it"
    remedy = Remedy(_NOT_ROLLED_OUT_ADVICE, _command(progress, "job status -evals"))
    return _Conclusion(CheckState.CRITICAL, DeploymentReason.NOT_ROLLED_OUT, message, remedy)


def _unclear_result(progress: DeploymentProgress) -> _Conclusion | None:
    verdict = progress.judged.verdict
    if verdict.state is not JobState.ENDED or not progress.rollout.new:
        return None
    message = f"version {progress.followed.number} has {verdict.summary}"
    remedy = Remedy("Look at the allocations of the job.", _command(progress, "job status"))
    return _Conclusion(CheckState.UNKNOWN, verdict.state, message, remedy)


_RULES: tuple[Callable[[DeploymentProgress], _Conclusion | None], ...] = (
    _rolled_back,
    _superseded,
    _idle,
    _not_launched,
    _works,
    _failed_deployment,
    _awaiting_promotion,
    _confirmed_fault,
    _not_rolled_out,
    _unclear_result,
)


def _not_yet(progress: DeploymentProgress) -> _Conclusion:
    """Return the answer while the version neither works nor has failed for certain."""
    judged = progress.judged
    verdict = judged.verdict
    is_lasting = judged.job.kind in LASTING_KINDS
    goal = "does not run in full yet" if is_lasting else "has not succeeded yet"
    missing = _what_is_missing(progress) if is_lasting and verdict.state is JobState.RUNNING else ""
    message = f"version {progress.followed.number} {goal}: {join_fragments(summarize(progress), missing)}"
    remedy = verdict.remedy_in(progress.region.name)
    if remedy is None:
        remedy = Remedy(_TOO_EARLY_ADVICE, _command(progress, "job status"))
        return _Conclusion(CheckState.CRITICAL, JobState.DEPLOYING, message, remedy)
    state = CheckState.UNKNOWN if verdict.condition is Condition.UNKNOWN else CheckState.CRITICAL
    return _Conclusion(state, verdict.state, message, remedy)


def _remedy(progress: DeploymentProgress, state: JobState, trouble: Trouble | None) -> Remedy:
    remedy = JobRemedy(state, progress.judged.job.key, advice_for(state, trouble), trouble=trouble)
    return remedy.in_region(progress.region.name)


def _command(progress: DeploymentProgress, subcommand: str) -> str:
    key = progress.judged.job.key
    return nomad_command(subcommand, key.id, region=progress.region.name, options={"namespace": key.namespace})


def _count_running(progress: DeploymentProgress) -> str:
    """Return how many allocations run. After "does not work", a bare "2 of 2 running" would seem a contradiction."""
    finding = progress.judged.verdict.finding
    return f"{finding}, counting all versions" if progress.rollout.old else finding


def summarize(progress: DeploymentProgress) -> str:
    """Return the verdict about the job as a fragment."""
    return replace(progress.judged.verdict, finding=_count_running(progress)).summary


def _what_is_missing(progress: DeploymentProgress, except_groups: Container[str] = ()) -> str:
    """Say what the allocations of a job lack for a yes. Return an empty text if they lack nothing.

    The counts of the job include all versions, and Nomad may not have begun the deployment yet.
    """
    old = [allocation for allocation in progress.rollout.old if allocation.group not in except_groups]
    if old:
        return f"another version is left in {format_count(len(old), 'allocation')}"
    live = [each for each in progress.rollout.new if each.is_live and each.group not in except_groups]
    groups = [group for group in wanted_groups(progress.judged.job) if group.name not in except_groups]
    is_short = any((group.running or 0) < (group.wanted or 1) for group in groups)
    if is_short or len(live) < sum(group.wanted or 1 for group in groups):
        return "not all allocations run"
    unproven = sum(not _is_proven(allocation, progress.read_at) for allocation in live)
    if unproven:
        return f"waiting for {format_count(unproven, 'allocation')} to run for long enough"
    return ""


def _is_proven(allocation: Allocation, read_at: float) -> bool:
    """Return whether an allocation runs, and either Nomad has found it healthy, or it has run for long enough."""
    if allocation.status != "running":
        return False
    # Nomad keeps calling an allocation healthy even if a task crashes just after its min_healthy_time.
    for task in allocation.tasks:
        started = min(task.last_step, allocation.changed)  # The client's clock may be ahead.
        if task.streak and read_at - started < task.streak.recovery_seconds:
            return False
    return allocation.is_healthy or read_at - allocation.changed >= STEADY_SECONDS


def _mention_left_behind(rollout: Rollout) -> str:
    """Name the ineligible clients on which a system job keeps an older version, if there are any."""
    names = [allocation.origin.node_name for allocation in rollout.left_behind]
    return f"an older version stays on ineligible clients: {format_list(sorted(set(names)))}" if names else ""
