"""The sentences of a report on jobs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from nomad_exporter.base.text import format_list, list_known
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.check_gaps import OMISSIONS
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.jobs.report.entries import gap_report, job_name
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.jobs.report.survey import Aspect, Survey

_ASPECTS: Mapping[Aspect, str] = {
    Aspect.ALLOCATIONS: "crash loops and interrupted runs",
    Aspect.DEPLOYMENTS: "deployments",
    Aspect.SCHEDULES: "whether periodic jobs launch on time",
    Aspect.SERVICE_CHECKS: "service checks",
    Aspect.SYSTEM_JOB_NODES: "whether system jobs are missing on a node",
}

_DEPLOYMENTS: Mapping[DeploymentStatus, str] = {
    DeploymentStatus.RUNNING: "in progress",
    DeploymentStatus.AWAITING_PROMOTION: "waits for promotion",
    DeploymentStatus.PAUSED: "paused",
    DeploymentStatus.WAITING_FOR_REGION: "waits for another region",
    DeploymentStatus.FAILED: "failed",
    DeploymentStatus.ROLLED_BACK: "rolled back",
}


def describe_counts(survey: Survey, selection: JobSelection) -> Iterator[str]:
    """Yield the sentences about the selected jobs that have a verdict, if a question is about several jobs."""
    if not survey.read:
        return
    place = describe_regions(survey)
    if selection.namespace:
        place = f"namespace {selection.namespace} of {place}"
    if not survey.total:
        yield f"No job is seen in {place}."
        return
    active = survey.total - survey.idle
    yield f"{survey.counts[Condition.OK] - survey.idle} of {active} jobs ok in {place}."
    yield from _describe_not_ok(survey)
    if survey.idle:
        yield f"Not counted: {survey.idle} stopped, scaled to 0, drained or disabled."
    yield from _describe_deployments(survey)


def _describe_not_ok(survey: Survey) -> Iterator[str]:
    unknown = survey.counts[Condition.UNKNOWN]
    broken = survey.total - survey.counts[Condition.OK] - unknown
    names = [
        f"{job_name(placed, with_region=survey.has_several_regions)} ({_in_brief(placed.judged.verdict)})"
        for placed in survey.not_ok[:broken]
    ]
    if names:
        yield f"Not ok: {format_list(names, omitted=broken - len(names))}."
    if unknown:
        yield f"Unknown: {unknown}."


def _in_brief(verdict: JobVerdict) -> str:
    # A finding alone can sound harmless, such as "2 of 2 running" after a failed deployment.
    if verdict.cause in (None, Cause.UNKNOWN):
        return f"{verdict.state}: {verdict.finding}"
    return f"{verdict.state}: {verdict.finding}; cause: {verdict.cause}"


def _describe_deployments(survey: Survey) -> Iterator[str]:
    names = []
    for placed in survey.with_deployment:
        deployment = placed.judged.job.deployment
        if deployment:
            name = job_name(placed, with_region=survey.has_several_regions)
            names.append(f"{name} ({_DEPLOYMENTS[deployment.status]})")
    if names:
        yield f"Deployments: {format_list(names, omitted=survey.deployments - len(names))}."


def describe_limits(survey: Survey, selection: JobSelection) -> Iterator[str]:
    """Yield the sentences about what the answer does not cover."""
    if survey.gaps:
        yield gap_report(*survey.gaps[0]).message
    if len(survey.gaps) > 1:
        others = [f"{region.place} ({gap.reason})" for region, gap in survey.gaps[1:]]
        yield f"Also without an answer: {format_list(others)}."
    if survey.without_read_job and selection.job:
        # The verdict of a job that seems to run well already says what is not monitored.
        yield "Facts that need the capability read-job were not read."
    elif survey.without_read_job:
        aspects = ", ".join(_ASPECTS[aspect] for aspect in survey.without_read_job)
        yield f"Not checked, because that needs the capability read-job: {aspects}."
    for omission in survey.omissions:
        yield OMISSIONS[omission].message


def describe_regions(survey: Survey) -> str:
    """Return the regions that were read, as in ``cluster default``. The name alone would look like a namespace."""
    noun = "cluster" if len(survey.read) == 1 else "clusters"
    return f"{noun} {format_list([region.place for region in survey.read])}"


def describe_namespaces(survey: Survey) -> str:
    """Return the sentence about the namespaces that the token shows."""
    return f"Namespaces seen: {list_known(survey.namespaces) or 'none'}."
