"""Judges the jobs that run once: batch and sysbatch jobs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.texts import describe_disconnected, describe_queued, describe_trouble, join_fragments
from nomad_exporter.jobs.judge.troubles import (
    crash_loops,
    diagnose_loops,
    failed_starts,
    mention_new_version,
    most_telling,
    next_change,
    why_disconnected,
    why_queued,
)
from nomad_exporter.jobs.judge.verdict import Diagnosis, JobVerdict, build_verdict
from nomad_exporter.jobs.read.model import Ending, Job, Outcome
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import RETRY_SEQUEL, JobState


class OutcomeRow(NamedTuple):
    """The state to which an outcome leads, and how the outcome is told."""

    state: JobState
    of_job: str
    """The finding about a batch job."""
    of_run: str
    """What follows ``the run of TIME``."""
    about_job: str = ""
    """What is added to the cause of a batch job."""


OUTCOMES: Mapping[Outcome, OutcomeRow] = {
    Outcome.SUCCESS: OutcomeRow(JobState.SUCCEEDED, "completed", "succeeded"),
    Outcome.FAILURE: OutcomeRow(
        JobState.FAILED, "ended with failed or lost allocations", "failed", "Nomad does not try again"
    ),
    Outcome.INTERRUPTED: OutcomeRow(
        JobState.INTERRUPTED, "ended before its work was done", "was interrupted", "Nomad does not try again"
    ),
    Outcome.UNPLACED: OutcomeRow(JobState.UNPLACEABLE, "ended without an allocation", "got no allocation"),
    Outcome.UNCLEAR: OutcomeRow(
        JobState.ENDED,
        "ended with an unclear result",
        "ended with an unclear result",
        "no allocation was placed, or some failed and others completed",
    ),
}

_NO_MATCH = Trouble(cause=Cause.NO_MATCH, group="")


def judge_batch(job: Job, now: float) -> JobVerdict:
    """Judge a batch job that is not stopped."""
    if job.ending:
        row = OUTCOMES[job.ending.outcome]
        diagnosis = diagnose_ending(job.ending)
        diagnosis = diagnosis.adding(mention_new_version(job, diagnosis.trouble), row.about_job)
        return build_verdict(job, diagnosis, row.of_job)
    running = sum(group.running or 0 for group in job.groups)
    diagnosis = find_hindrance(job) or find_failing_task(job, now) or Diagnosis(JobState.RUNNING, mention_queue(job))
    diagnosis = diagnosis.adding(mention_new_version(job, diagnosis.trouble))
    return build_verdict(job, diagnosis, f"not finished, {running} running", valid_until=next_change(job, now))


def diagnose_ending(ending: Ending) -> Diagnosis:
    """Return the state and the cause to which the ending of a batch job or a run leads."""
    state = OUTCOMES[ending.outcome].state
    if ending.outcome is Outcome.UNPLACED:
        # Unlike queued allocations, this run is over, and Nomad does not place it when a client comes.
        advice = f"{Cause.NO_MATCH.row.advice} Nomad does not repeat the run. {RETRY_SEQUEL}"
        return Diagnosis(state, Cause.NO_MATCH.row.text, _NO_MATCH, advice)
    return Diagnosis(state, describe_trouble(ending.trouble), ending.trouble)


def find_hindrance(job: Job) -> Diagnosis | None:
    """Return what keeps a task group of a batch job, or of the active runs of a job, from getting a client.

    A large batch job queues its allocations and works through them, which is no fault while some of them run.
    """
    idle = [group for group in job.groups if not group.running and not group.starting]
    queued = [group for group in idle if group.queued]
    if queued:
        trouble = why_queued(job, queued)
        explanation = join_fragments(describe_trouble(trouble), describe_queued(job, queued))
        return Diagnosis(JobState.UNPLACEABLE, explanation, trouble)
    disconnected = [group for group in idle if group.disconnected]
    if disconnected:
        return Diagnosis(
            JobState.DISCONNECTED, describe_disconnected(job, disconnected), why_disconnected(disconnected)
        )
    return None


def find_failing_task(job: Job, now: float) -> Diagnosis | None:
    """Return what keeps a task of a batch job, or of an active run, from doing its work."""
    loops = crash_loops(job, now)
    if loops:
        return diagnose_loops(loops)
    # A prestart task or a download may be a part of the work, and take as long as it needs.
    trouble = most_telling(trouble for trouble in failed_starts(job, now) if trouble.is_outside_wait)
    return Diagnosis(JobState.NOT_STARTING, describe_trouble(trouble), trouble) if trouble else None


def mention_queue(job: Job) -> str:
    """Say how many allocations wait for a client. Return an empty text if none waits."""
    queued = sum(group.queued for group in job.groups)
    return f"{format_count(queued, 'allocation')} queued" if queued else ""
