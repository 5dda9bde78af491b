"""Gives a job its state. The judgement is pure, and needs no history."""

from __future__ import annotations

from nomad_exporter.jobs.judge.batch import judge_batch
from nomad_exporter.jobs.judge.diagnosis import build_verdict
from nomad_exporter.jobs.judge.periodic import judge_periodic
from nomad_exporter.jobs.judge.services import judge_service
from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, JobKind


def judge_job(job: Job, now: float) -> JobVerdict:
    """Return the verdict about a job at the Unix timestamp ``now``.

    If facts are missing, a fault that the other facts show is still reported, but the job is never ok.
    """
    # A stopped job keeps its counts, its deployment and its schedule, and can have any status.
    if job.is_stopped:
        return build_verdict(job.key, JobState.STOPPED, "stopped")
    verdict = _judge_by_kind(job, now)
    if verdict.ok and not job.is_read:
        return build_verdict(job.key, JobState.UNREAD, "not read completely", valid_until=verdict.valid_until)
    return verdict


def _judge_by_kind(job: Job, now: float) -> JobVerdict:
    match job.kind:
        case JobKind.SERVICE | JobKind.SYSTEM:
            return judge_service(job, now)
        case JobKind.BATCH:
            return judge_batch(job)
        case JobKind.PERIODIC:
            return judge_periodic(job, now)
        case JobKind.PARAMETERIZED:
            return build_verdict(job.key, JobState.PARAMETERIZED, "parameterized", "its runs are not monitored")
