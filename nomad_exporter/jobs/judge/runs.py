"""Judges the work that ends: batch and sysbatch jobs, and the schedules and runs of periodic and parameterized jobs."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.cron import next_launch
from nomad_exporter.jobs.judge.texts import (
    describe_disconnected,
    describe_queued,
    describe_trouble,
    format_time,
    join_fragments,
)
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
from nomad_exporter.jobs.read.model import Ending, Job, JobKey, Outcome, Runs
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import LAUNCH_GRACE, RETRY_SEQUEL, JobState

_BLOCKING_RUN = Trouble(cause=Cause.BLOCKING_RUN, group="")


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


def judge_parameterized(job: Job, runs: Runs, now: float) -> JobVerdict:
    """Judge a parameterized job that is not stopped."""
    verdict = judge_active_runs(job, runs, now)
    if verdict is None and runs.is_failing:
        verdict = judge_last_result(job, runs)
    if verdict is None:
        # Only a few of the active runs are read, so the number of their queued allocations would say nothing.
        diagnosis = Diagnosis(JobState.PARAMETERIZED, describe_last_result(runs)).adding(_mention_active(runs))
        verdict = build_verdict(job, diagnosis, "parameterized")
    return replace(verdict, valid_until=next_change(job, now))


def judge_active_runs(job: Job, runs: Runs, now: float) -> JobVerdict | None:
    """Return the verdict about a job whose active runs cannot work, or None if nothing hinders them.

    The caller must set the time until which the verdict is valid.
    """
    if not runs.active:
        return None
    finding = f"{format_count(runs.active, 'run')} waiting"
    diagnosis = _find_hindrance(job)
    # A job whose runs fail one after another must not alternate between the failure and the loop of its next run.
    if diagnosis is None and not runs.is_failing:
        finding = _mention_active(runs)
        diagnosis = _find_failing_task(job, now)
    if diagnosis is None:
        return None
    diagnosis = diagnosis.adding(mention_new_version(job, diagnosis.trouble), mention_failure(runs))
    return build_verdict(job, diagnosis._replace(old_run=_find_hindered_old_run(job, now)), finding)


def _find_hindered_old_run(job: Job, now: float) -> str:
    """Return the ID of the oldest run that cannot work and lacks the newest version. Empty if there is none."""
    for run in job.old_runs:
        if _find_hindrance(run) or _find_failing_task(run, now):
            return run.key.id
    return ""


def judge_last_result(job: Job, runs: Runs, about_schedule: str = "") -> JobVerdict:
    """Return the verdict to which the ended runs lead."""
    result = _last_result(runs)
    diagnosis = _diagnose_ending(result[1]) if result else Diagnosis(JobState.SCHEDULED)
    diagnosis = diagnosis.adding(
        mention_new_version(job, diagnosis.trouble),
        _mention_last_success(runs),
        _mention_active(runs),
        _mention_queue(job),
        about_schedule,
    )
    return build_verdict(job, diagnosis, describe_last_result(runs))


def describe_last_result(runs: Runs) -> str:
    """Return a fragment such as ``the run of 2026-03-29 01:30 UTC failed``."""
    result = _last_result(runs)
    if result is None:
        return "no result of a run is known"
    launch, ending = result
    return f"the run of {format_time(launch)} {OUTCOMES[ending.outcome].of_run}"


def mention_failure(runs: Runs) -> str:
    """Say which run was unsuccessful. Return an empty text if a later run has succeeded."""
    return describe_last_result(runs) if runs.is_failing else ""


def _last_result(runs: Runs) -> tuple[float, Ending] | None:
    """Return the launch and the ending of the run that decides the state. Only a success ends a failure."""
    if runs.last_failure is not None and runs.is_failing:
        return runs.last_failure, runs.failure
    if runs.last_unclear is not None and runs.last_unclear > (runs.last_success or -math.inf):
        return runs.last_unclear, Ending(Outcome.UNCLEAR)
    if runs.last_success is not None:
        return runs.last_success, Ending(Outcome.SUCCESS)
    return None


def _mention_last_success(runs: Runs) -> str:
    """Say when the job last succeeded, unless the last result says so already or there is no result."""
    result = _last_result(runs)
    if result is None or result[1].outcome is Outcome.SUCCESS:
        return ""
    if runs.last_success is None:
        return "no successful run is known"
    return f"the last success was the run of {format_time(runs.last_success)}"


def _mention_active(runs: Runs) -> str:
    return f"{format_count(runs.active, 'run')} active" if runs.active else ""


def judge_periodic(job: Job, runs: Runs, now: float) -> JobVerdict:
    """Judge a periodic job that is not stopped.

    What keeps the job from running now comes before the result of its last run, and the verdict mentions a failure.
    """
    if job.schedule and not job.schedule.is_enabled:
        return build_verdict(job, Diagnosis(JobState.DISABLED, describe_last_result(runs)), "disabled")

    due = _due_time(job, runs)
    missed_at = math.inf if due is None else due + LAUNCH_GRACE
    verdict = judge_active_runs(job, runs, now)
    if verdict is None and due is not None and now >= missed_at:
        verdict = _judge_missed_launch(job, runs, due)
    if verdict is None:
        verdict = judge_last_result(job, runs, _mention_schedule(job, due))
    valid_until = min(next_change(job, now), missed_at if now < missed_at else math.inf)
    return replace(verdict, due=due, valid_until=valid_until)


def _judge_missed_launch(job: Job, runs: Runs, due: float) -> JobVerdict:
    missed = join_fragments(f"a launch was due at {format_time(due)}", mention_failure(runs))
    blocking_run = _blocking_run(job, runs)
    if blocking_run is None:
        return build_verdict(job, Diagnosis(JobState.OVERDUE, missed), "overdue")
    explanation = f"the run of {format_time(blocking_run)} has not ended, and {missed}"
    run = JobKey(job.key.namespace, f"{job.key.id}/periodic-{blocking_run:.0f}")
    return build_verdict(job, Diagnosis(JobState.RUN_HANGS, explanation, _BLOCKING_RUN), "blocked by a run", run=run)


def _blocking_run(job: Job, runs: Runs) -> float | None:
    """Return the launch time of the run that must end before Nomad launches another, or None if there is none."""
    if job.schedule and job.schedule.prohibits_overlap and runs.active:
        return runs.oldest_active
    return None


def _due_time(job: Job, runs: Runs) -> float | None:
    """Return the first launch that has not happened, or None if that is not known."""
    # Until the end of the last run is read, a launch that this run has blocked would look overdue.
    if job.schedule is None or not job.is_read:
        return None
    blocking_run = _blocking_run(job, runs)
    after = runs.idle_since if blocking_run is None else blocking_run
    return next_launch(job.schedule.crons, job.schedule.time_zone, after)


def _mention_schedule(job: Job, due: float | None) -> str:
    if not job.is_read:
        return ""
    if job.schedule is None:
        return "the schedule is not monitored"
    if due is None:
        return "the schedule gives no due time, so missed launches are not detected"
    return f"the next launch is due at {format_time(due)}"


def judge_batch(job: Job, now: float) -> JobVerdict:
    """Judge a batch job that is not stopped."""
    if job.ending:
        row = OUTCOMES[job.ending.outcome]
        diagnosis = _diagnose_ending(job.ending)
        diagnosis = diagnosis.adding(mention_new_version(job, diagnosis.trouble), row.about_job)
        return build_verdict(job, diagnosis, row.of_job)
    running = sum(group.running or 0 for group in job.groups)
    diagnosis = _find_hindrance(job) or _find_failing_task(job, now) or Diagnosis(JobState.RUNNING, _mention_queue(job))
    diagnosis = diagnosis.adding(mention_new_version(job, diagnosis.trouble))
    return build_verdict(job, diagnosis, f"not finished, {running} running", valid_until=next_change(job, now))


def _diagnose_ending(ending: Ending) -> Diagnosis:
    """Return the state and the cause to which the ending of a batch job or a run leads."""
    state = OUTCOMES[ending.outcome].state
    if ending.outcome is Outcome.UNPLACED:
        # Unlike queued allocations, this run is over, and Nomad does not place it when a client comes.
        advice = f"{Cause.NO_MATCH.row.advice} Nomad does not repeat the run. {RETRY_SEQUEL}"
        return Diagnosis(state, Cause.NO_MATCH.row.text, _NO_MATCH, advice)
    return Diagnosis(state, describe_trouble(ending.trouble), ending.trouble)


def _find_hindrance(job: Job) -> Diagnosis | None:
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


def _find_failing_task(job: Job, now: float) -> Diagnosis | None:
    """Return what keeps a task of a batch job, or of an active run, from doing its work."""
    loops = crash_loops(job, now)
    if loops:
        return diagnose_loops(loops)
    # A prestart task or a download may be a part of the work, and take as long as it needs.
    trouble = most_telling(trouble for trouble in failed_starts(job, now) if trouble.is_outside_wait)
    return Diagnosis(JobState.NOT_STARTING, describe_trouble(trouble), trouble) if trouble else None


def _mention_queue(job: Job) -> str:
    """Say how many allocations wait for a client. Return an empty text if none waits."""
    queued = sum(group.queued for group in job.groups)
    return f"{format_count(queued, 'allocation')} queued" if queued else ""
