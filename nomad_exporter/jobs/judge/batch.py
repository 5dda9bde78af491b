"""Judges the jobs that run once: batch and sysbatch jobs."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.judge.diagnosis import Diagnosis, build_verdict
from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.judge.texts import describe_disconnected, describe_queued
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, Outcome

_OUTCOMES: Mapping[Outcome, tuple[JobState, str, str]] = {
    Outcome.SUCCESS: (JobState.SUCCEEDED, "completed", ""),
    Outcome.FAILURE: (JobState.FAILED, "ended with failed or lost allocations", "Nomad does not try again"),
    Outcome.UNCLEAR: (
        JobState.ENDED,
        "ended with an unclear result",
        "no allocation was placed, or some failed and others completed",
    ),
}
"""The state, the finding and the cause of a job that has ended."""


def judge_batch(job: Job) -> JobVerdict:
    """Judge a batch job that is not stopped."""
    if job.outcome:
        state, finding, cause = _OUTCOMES[job.outcome]
        return build_verdict(job.key, state, finding, cause)
    running = sum(group.running or 0 for group in job.groups)
    diagnosis = find_hindrance(job) or Diagnosis(JobState.RUNNING, mention_queue(job))
    return build_verdict(job.key, diagnosis.state, f"not finished, {running} running", diagnosis.cause)


def find_hindrance(job: Job) -> Diagnosis | None:
    """Return what keeps a task group of a batch job, or of the active runs of a periodic job, from working.

    A large batch job queues its allocations and works through them, which is no fault while some of them run.
    """
    idle = [group for group in job.groups if not group.running and not group.starting]
    queued = [group for group in idle if group.queued]
    if queued:
        return Diagnosis(JobState.UNPLACEABLE, describe_queued(job, queued))
    disconnected = [group for group in idle if group.disconnected]
    if disconnected:
        return Diagnosis(JobState.DISCONNECTED, describe_disconnected(job, disconnected))
    return None


def mention_queue(job: Job) -> str:
    """Say how many allocations wait for a client. Return an empty text if none waits."""
    queued = sum(group.queued for group in job.groups)
    return f"{format_count(queued, 'allocation')} queued" if queued else ""
