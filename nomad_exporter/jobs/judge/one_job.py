"""Gives a job its state. The judgement is pure, and needs no history."""

from __future__ import annotations

from nomad_exporter.jobs.judge.batch import judge_batch
from nomad_exporter.jobs.judge.checks import with_checks
from nomad_exporter.jobs.judge.diagnosis import Diagnosis, build_verdict
from nomad_exporter.jobs.judge.periodic import judge_periodic
from nomad_exporter.jobs.judge.runs import judge_parameterized
from nomad_exporter.jobs.judge.services import judge_service
from nomad_exporter.jobs.judge.silent_clients import with_silent_clients
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, JobVerdict
from nomad_exporter.jobs.read.check_results import NO_CHECKS, JobChecks
from nomad_exporter.jobs.read.marks import without_old_marks
from nomad_exporter.jobs.read.model import Job, JobKind
from nomad_exporter.jobs.states import JobState


def judge_job(job: Job, now: float, checks: JobChecks = NO_CHECKS) -> JobVerdict:
    """Return the verdict about a job at the Unix timestamp ``now``.

    If facts are missing, a fault that the other facts show is still reported, but the job is never ok.
    """
    # A stopped job keeps its counts, its deployment and its schedule, and can have any status.
    if job.is_stopped:
        return build_verdict(job, Diagnosis(JobState.STOPPED), "stopped")
    if job.is_scaled_to_zero:
        return build_verdict(job, Diagnosis(JobState.SCALED_TO_ZERO), "scaled to 0")
    job = without_old_marks(job, checks)
    verdict = with_checks(_judge_by_kind(job, now), job, checks)
    verdict = with_silent_clients(verdict, job, now)
    return verdict if job.is_read else in_doubt(job, verdict)


def in_doubt(job: Job, verdict: JobVerdict) -> JobVerdict:
    """Return the verdict about a job whose facts are incomplete. A fault stays, and anything else is unread."""
    if not verdict.ok:
        return verdict
    return build_verdict(job, Diagnosis(JobState.UNREAD), "not read completely", valid_until=verdict.valid_until)


def _judge_by_kind(job: Job, now: float) -> JobVerdict:
    if job.kind in LASTING_KINDS:
        return judge_service(job, now)
    if job.kind is JobKind.BATCH:
        return judge_batch(job, now)
    if job.runs is None:
        return build_verdict(job, Diagnosis(JobState.UNREAD), "runs not read")
    if job.kind is JobKind.PERIODIC:
        return judge_periodic(job, job.runs, now)
    return judge_parameterized(job, job.runs, now)
