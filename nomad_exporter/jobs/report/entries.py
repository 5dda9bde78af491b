"""The entries of a report on jobs. Each is a ``Report`` on one job, or on a region whose jobs have no verdicts."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.region import GapReason, JobsGap
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, JudgedJob
from nomad_exporter.jobs.read.check_results import GroupChecks
from nomad_exporter.jobs.read.model import Deployment, Group, JobKey
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.report.selection import PlacedJob
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy
from nomad_exporter.output.reports.report import OK_REASON, CheckState, Report

MAX_ENTRIES = 20
"""The maximum length of each list in a report."""

_IF_INTENDED = "If that is intended, ask about the namespace or about all jobs instead of this job."
_IDLE_REMEDY = Remedy(f"{_IF_INTENDED} Otherwise, submit the job again as it should run.")
_DRAINED_REMEDY = Remedy(f"{_IF_INTENDED} Otherwise, make its clients eligible again.")

_GAPS: Mapping[GapReason, str] = {
    GapReason.NOT_MONITORED: "The jobs of {region} are not monitored: {cause}.",
    GapReason.UNREAD: "The jobs of {region} have not been fully read: {cause}.",
    GapReason.OUTDATED: "The jobs of {region} are outdated: {cause}.",
    GapReason.CHECKS_UNKNOWN: "In {region}, {cause}.",
}


class SelectionReason(StrEnum):
    """Why a selection has no answer, although the jobs were read. The value is the ``reason`` of a report."""

    UNKNOWN_JOB = "unknown_job"
    UNKNOWN_NAMESPACE = "unknown_namespace"
    UNKNOWN_REGION = "unknown_region"
    AMBIGUOUS_JOB = "ambiguous_job"


def region_labels(region: RegionKey) -> Mapping[str, str]:
    """Return the JSON keys that identify a region."""
    return {"nomad_cluster": region.cluster, "nomad_region": region.name}


def job_name(placed: PlacedJob, *, with_region: bool) -> str:
    """Return the name of a job for people, such as ``shop/web`` or ``shop/web in default/global``."""
    name = printable(str(placed.judged.job.key))
    if with_region:
        return f"{name} in {placed.region.place}"
    return name


def job_labels(placed: PlacedJob) -> Mapping[str, str]:
    """Return the JSON keys that identify a job. They are the labels of the job's metrics."""
    return key_labels(placed.region, placed.judged.job.key)


def key_labels(region: RegionKey, key: JobKey) -> Mapping[str, str]:
    """Return the ``job_labels`` of a job of which only the key is known."""
    return {**region_labels(region), "nomad_namespace": key.namespace, "nomad_job": key.id}


def gap_report(region: RegionKey, gap: JobsGap) -> Report:
    """Return the report on a region whose jobs have no verdicts, or have service checks with unknown results."""
    return Report(
        name=region.full_name,
        state=CheckState.UNKNOWN,
        reason=gap.reason,
        message=_GAPS[gap.reason].format(region=region.place, cause=gap.cause),
        remedy=gap.remedy,
        labels=region_labels(region),
    )


def job_report(placed: PlacedJob, *, with_region: bool) -> Report:
    """Return the report on one job. A job that was stopped, scaled to 0, drained or disabled is a no.

    ``with_region`` adds the region to the job's name.
    """
    verdict = placed.judged.verdict
    state = _check_state(placed.judged)
    reason: str = verdict.state
    remedy = verdict.remedy_in(placed.region.name) or NO_REMEDY
    if state is CheckState.OK:
        reason = OK_REASON
    elif verdict.state is JobState.DRAINED:
        remedy = _DRAINED_REMEDY
    elif verdict.state.row.is_idle:
        remedy = _IDLE_REMEDY
    name = job_name(placed, with_region=False)
    return Report(
        name=f"{name} in {placed.region.full_name}" if with_region else name,  # Scripts read this name.
        state=state,
        reason=reason,
        message=f"{verdict.summary}.",
        remedy=remedy,
        labels=job_labels(placed),
        details=_job_details(placed.judged),
        is_message_fragment=True,
    )


def _check_state(judged: JudgedJob) -> CheckState:
    verdict = judged.verdict
    if verdict.condition is Condition.UNKNOWN:
        return CheckState.UNKNOWN
    if verdict.ok and not verdict.state.row.is_idle:
        return CheckState.OK
    return CheckState.CRITICAL


def _job_details(judged: JudgedJob) -> Mapping[str, Any]:
    """Return the values behind the verdict about a job, without the values that are not known."""
    job = judged.job
    details: dict[str, Any] = {"kind": job.kind, "state": judged.verdict.state, "condition": judged.verdict.condition}
    trouble = judged.verdict.trouble
    if trouble:
        details.update(trouble_details(trouble))
    if job.kind in LASTING_KINDS:
        checks = {group.name: group for group in judged.checks.groups}
        details["groups"] = [_group_details(group, checks.get(group.name)) for group in job.groups[:MAX_ENTRIES]]
    if job.deployment:
        details["deployment"] = deployment_details(job.deployment)
    if job.runs:
        details["last_success"] = job.runs.last_success
        details["last_failure"] = job.runs.last_failure
    details["due"] = judged.verdict.due
    return _known(details)


def _group_details(group: Group, checks: GroupChecks | None) -> Mapping[str, Any]:
    return _known(
        {
            "task_group": group.name,
            "wanted": group.wanted,
            "running": group.running,
            "starting": group.starting,
            "queued": group.queued,
            "failing_checks": checks.failing if checks else None,
            "unknown_checks": checks.unknown if checks else None,
        }
    )


def trouble_details(trouble: Trouble) -> Mapping[str, Any]:
    """Return the JSON keys for the cause of a fault, and for its task group and task if they are known."""
    return _known({"cause": trouble.cause, "task_group": trouble.group or None, "task": trouble.task or None})


def deployment_details(deployment: Deployment) -> Mapping[str, Any]:
    """Return a deployment as a JSON object."""
    return {
        "status": deployment.status,
        "version": deployment.version,
        "wanted": deployment.wanted,
        "healthy": deployment.healthy,
    }


def _known(values: Mapping[str, Any]) -> Mapping[str, Any]:
    return {key: value for key, value in values.items() if value is not None}
