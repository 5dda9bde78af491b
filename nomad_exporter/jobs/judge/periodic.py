"""Judges periodic jobs by the results of their runs and by their schedule."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.judge.batch import find_hindrance, mention_queue
from nomad_exporter.jobs.judge.cron import next_launch
from nomad_exporter.jobs.judge.diagnosis import build_verdict
from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.judge.texts import format_time, join_causes
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, JobKey, Runs

LAUNCH_GRACE = 120.0
"""The seconds by which a launch may be late. They cover an election, a stale read and clocks that differ."""


class _Result(NamedTuple):
    state: JobState
    text: str


def judge_periodic(job: Job, now: float) -> JobVerdict:
    """Judge a periodic job that is not stopped.

    What keeps the job from running now comes before the result of its last run, and the cause mentions a failure.
    """
    runs = job.runs
    if runs is None:
        return build_verdict(job.key, JobState.UNREAD, "runs not read")
    if job.schedule and not job.schedule.is_enabled:
        return build_verdict(job.key, JobState.DISABLED, "disabled", _last_result(runs).text)

    due = _due_time(job, runs)
    missed_at = math.inf if due is None else due + LAUNCH_GRACE
    hindrance = find_hindrance(job) if runs.active else None
    if hindrance:
        cause = join_causes(hindrance.cause, _mention_failure(runs))
        verdict = build_verdict(job.key, hindrance.state, f"{format_count(runs.active, 'run')} waiting", cause)
    elif due is not None and now >= missed_at:
        verdict = _judge_missed_launch(job, runs, due)
    else:
        result = _last_result(runs)
        cause = join_causes(_mention_last_success(runs), _mention_active(job, runs), _mention_schedule(job, due))
        verdict = build_verdict(job.key, result.state, result.text, cause)
    return replace(verdict, due=due, valid_until=missed_at if now < missed_at else math.inf)


def _judge_missed_launch(job: Job, runs: Runs, due: float) -> JobVerdict:
    missed = f"a launch was due at {format_time(due)}"
    blocking_run = _blocking_run(job, runs)
    if blocking_run is None:
        return build_verdict(job.key, JobState.OVERDUE, "overdue", join_causes(missed, _mention_failure(runs)))
    cause = f"the run of {format_time(blocking_run)} has not ended, and {missed}"
    run = JobKey(job.key.namespace, f"{job.key.id}/periodic-{blocking_run:.0f}")
    return build_verdict(run, JobState.RUN_HANGS, "blocked by a run", join_causes(cause, _mention_failure(runs)))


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


def _is_later(launch: float, other: float | None) -> bool:
    return other is None or launch > other


def _last_result(runs: Runs) -> _Result:
    """Return the state that the ended runs lead to, and a fragment about them. Only a success ends a failure."""
    if runs.last_failure is not None and _is_later(runs.last_failure, runs.last_success):
        return _Result(JobState.FAILED, f"the run of {format_time(runs.last_failure)} failed")
    if runs.last_unclear is not None and _is_later(runs.last_unclear, runs.last_success):
        return _Result(JobState.ENDED, f"the run of {format_time(runs.last_unclear)} ended with an unclear result")
    if runs.last_success is not None:
        return _Result(JobState.SUCCEEDED, f"the run of {format_time(runs.last_success)} succeeded")
    return _Result(JobState.SCHEDULED, "no result of a run is known")


def _mention_failure(runs: Runs) -> str:
    result = _last_result(runs)
    return result.text if result.state is JobState.FAILED else ""


def _mention_last_success(runs: Runs) -> str:
    """Say when the job last succeeded, unless the last result says so already or there is no result."""
    if _last_result(runs).state in (JobState.SUCCEEDED, JobState.SCHEDULED):
        return ""
    if runs.last_success is None:
        return "no successful run is known"
    return f"the last success was the run of {format_time(runs.last_success)}"


def _mention_active(job: Job, runs: Runs) -> str:
    if not runs.active:
        return ""
    return join_causes(f"{format_count(runs.active, 'run')} active", mention_queue(job))


def _mention_schedule(job: Job, due: float | None) -> str:
    if not job.is_read:
        return ""
    if job.schedule is None:
        return "the schedule is not monitored"
    if due is None:
        return "the schedule gives no due time, so missed launches are not detected"
    return f"the next launch is due at {format_time(due)}"
