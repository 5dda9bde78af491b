"""Gives a job its state. The judgement is pure, and needs no history."""

from __future__ import annotations

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.jobs.judge.checks import with_checks
from nomad_exporter.jobs.judge.runs import judge_batch, judge_parameterized, judge_periodic
from nomad_exporter.jobs.judge.services import judge_service
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, Diagnosis, JobVerdict, build_verdict
from nomad_exporter.jobs.read.check_results import NO_CHECKS, JobChecks
from nomad_exporter.jobs.read.model import Job, JobKind, SilentAllocations
from nomad_exporter.jobs.read.recovery import with_recoveries
from nomad_exporter.jobs.read.silent_nodes import without_allocations
from nomad_exporter.jobs.states import JobState

_NO_PROOF = "the servers may not have noticed a death yet"


def judge_job(job: Job, now: float, checks: JobChecks = NO_CHECKS) -> JobVerdict:
    """Return the verdict about a job at the Unix timestamp ``now``.

    If facts are missing, a fault that the other facts show is still reported, but the job is never ok.
    """
    # A stopped job keeps its counts, its deployment and its schedule, and can have any status.
    if job.is_stopped:
        return build_verdict(job, Diagnosis(JobState.STOPPED), "stopped")
    if job.is_scaled_to_zero:
        return build_verdict(job, Diagnosis(JobState.SCALED_TO_ZERO), "scaled to 0")
    job = with_recoveries(job, checks)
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


def with_silent_clients(verdict: JobVerdict, job: Job, now: float) -> JobVerdict:
    """Return the verdict about a job, or ``ON_SILENT_CLIENT`` if the job is ok only thanks to silent clients."""
    silent = job.silent_allocations
    if silent is None or not verdict.ok:
        return verdict
    if judge_service(without_allocations(job, silent), now).ok:
        return verdict
    diagnosis = Diagnosis(JobState.ON_SILENT_CLIENT, f"{_name_clients(silent)}, and {_NO_PROOF}")
    return build_verdict(job, diagnosis, f"{verdict.finding} according to Nomad", valid_until=verdict.valid_until)


def _name_clients(silent: SilentAllocations) -> str:
    names = printable(format_list(silent.clients))
    if len(silent.clients) == 1:
        clients = f"the client {names}, which does not respond"
    else:
        clients = f"the clients {names}, which do not respond"
    if silent.is_assumed:
        return f"the job's allocations could not be listed, so it may need {clients}"
    return f"the job needs {clients}"
