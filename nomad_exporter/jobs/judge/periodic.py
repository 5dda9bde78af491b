"""Judges periodic jobs by their runs and by their schedule."""

from __future__ import annotations

import math
from dataclasses import replace

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.cron import next_launch
from nomad_exporter.jobs.judge.diagnosis import Diagnosis, build_verdict
from nomad_exporter.jobs.judge.runs import (
    describe_last_result,
    judge_active_runs,
    judge_last_result,
    mention_failure,
)
from nomad_exporter.jobs.judge.texts import format_time, join_fragments
from nomad_exporter.jobs.judge.troubles import next_change
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, JobKey, Runs
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import JobState

LAUNCH_GRACE = 120.0
"""The seconds by which a launch may be late. They cover an election, a stale read and clocks that differ."""

_BLOCKING_RUN = Trouble(cause=Cause.BLOCKING_RUN, group="")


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
