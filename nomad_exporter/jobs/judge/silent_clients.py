"""What it means for a job that some of its allocations are on clients that may have died unnoticed."""

from __future__ import annotations

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.jobs.judge.diagnosis import Diagnosis, build_verdict
from nomad_exporter.jobs.judge.services import judge_service
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, SilentAllocations
from nomad_exporter.jobs.read.silent_nodes import without_allocations
from nomad_exporter.jobs.states import JobState

_NO_PROOF = "the servers may not have noticed a death yet"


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
