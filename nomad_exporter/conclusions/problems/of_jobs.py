"""The problems of jobs: those that need attention or are being deployed, and what is not known about them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.conclusions.problems.kinds import Kind, Severity
from nomad_exporter.conclusions.problems.problem import Problem, Since, as_last_seen
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.jobs.judge.region import GapReason, JobsGap
from nomad_exporter.jobs.judge.states import Condition, JobState
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.model import Capability, Jobs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason, failure_remedy
from nomad_exporter.reports.remedy import Remedy
from nomad_exporter.verdicts.verdict import in_brackets

_FAULTS: Mapping[Condition, Kind] = {
    Condition.DOWN: Kind.JOB_DOWN,
    Condition.STARTING: Kind.JOB_STARTING,
    Condition.DEGRADED: Kind.JOB_DEGRADED,
    Condition.FAULTY: Kind.JOB_FAULTY,
    Condition.UNKNOWN: Kind.JOB_UNREAD,
}

_DEPLOYMENTS: Mapping[JobState, Kind] = {
    JobState.AWAITING_PROMOTION: Kind.DEPLOYMENT_WAITS,
    JobState.DEPLOYMENT_PAUSED: Kind.DEPLOYMENT_WAITS,
    JobState.ROLLED_BACK: Kind.JOB_ROLLED_BACK,
    JobState.DEPLOYING: Kind.JOB_DEPLOYING,
}
"""The states that get a notice although the job is ok."""


class _Loss(NamedTuple):
    """What the lack of a capability hides, and how to grant the capability."""

    severity: Severity
    undetected: str
    advice: str


_LOSSES: Mapping[Capability, _Loss] = {
    Capability.READ_JOB_SCALING: _Loss(
        Severity.UNKNOWN,
        "whether services and system jobs run",
        "To detect that, the token in --nomad.jobs-token-file must have read-job, which includes this capability.",
    ),
    Capability.READ_JOB: _Loss(
        Severity.NOTICE,
        "the causes of faults, crash loops, interrupted runs, deployments, overdue and disabled periodic jobs, "
        "and system jobs that are missing on a node",
        "To detect them, the token in --nomad.jobs-token-file must have read-job.",
    ),
}


def problems_of_jobs(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of the jobs of all regions. The jobs of ``--verdict.critical-jobs`` come first."""
    jobs: list[tuple[RegionKey, JudgedJob]] = []
    for entry in situation.jobs:
        known = entry.known
        if isinstance(known, JudgedJobs):
            yield from _what_is_unread(entry.region, known.jobs)
            jobs += [(entry.region, judged) for judged in known.not_ok]
            yield from _deployments(entry.region, known)
        else:
            yield _gap_problem(entry.region, known)
        if entry.outdated:
            yield from as_last_seen(_fault(entry.region, judged) for judged in entry.outdated.not_ok)

    jobs.sort(key=lambda placed: not placed[1].is_critical)
    for region, judged in jobs:
        yield _fault(region, judged)


def _fault(region: RegionKey, judged: JudgedJob) -> Problem:
    since = Since(judged.since, is_exact=not judged.is_since_first_read)
    return _job_problem(_FAULTS[judged.verdict.condition], region, judged, since)


def _deployments(region: RegionKey, known: JudgedJobs) -> Iterator[Problem]:
    for judged in known.tally.with_deployment:
        kind = _DEPLOYMENTS.get(judged.verdict.state)
        deployment = judged.job.deployment
        if kind and deployment:
            # The job may have been ok for months, so only the deployment has an age that tells something.
            yield _job_problem(kind, region, judged, Since(deployment.last_change, is_exact=False))


def _job_problem(kind: Kind, region: RegionKey, judged: JudgedJob, since: Since) -> Problem:
    message = f"{judged.verdict.summary}."
    if judged.is_critical:
        message += " This is a critical job."
    return Problem(
        kind=kind,
        region=region,
        name=str(judged.job.key),
        since=since,
        message=message,
        remedy=judged.verdict.remedy_in(region.name),
    )


def _gap_problem(region: RegionKey, gap: JobsGap) -> Problem:
    kind = Kind.JOBS_NOT_MONITORED if gap.reason is GapReason.NOT_MONITORED else Kind.JOBS_UNREAD
    message = f"The jobs have no verdicts, because {gap.cause}."
    return Problem(kind=kind, region=region, message=message, remedy=gap.remedy)


def _what_is_unread(region: RegionKey, jobs: Jobs) -> Iterator[Problem]:
    """Yield the failure that has left a gap in the read, and a problem for each capability that the token lacks."""
    failure = jobs.failure
    if failure:
        yield Problem(
            kind=Kind.JOBS_INCOMPLETE,
            region=region,
            message=f"A part of the read has failed{in_brackets(failure)}.",
            remedy=Remedy(failure_remedy(failure)),
            reason=failure.reason,
        )
    # If a token was rejected, a new capability would not help. The problem of that failure has the right remedy.
    is_rejected = failure is not None and failure.reason is FailureReason.UNAUTHORIZED
    for capability, loss in _LOSSES.items():
        namespaces = sorted(name for name, denied in jobs.namespaces.items() if capability in denied)
        if not namespaces:
            continue
        is_everywhere = len(namespaces) == len(jobs.namespaces)
        where = "" if is_everywhere else f" in {name_namespaces(namespaces)}"
        yield Problem(
            kind=Kind.JOBS_INCOMPLETE,
            own_severity=loss.severity,
            region=region,
            message=f"The capability {capability} is missing{where}. Not detected: {loss.undetected}.",
            remedy=None if is_rejected else Remedy(loss.advice),
        )
