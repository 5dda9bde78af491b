"""Judges periodic jobs by the results of their runs and by their schedule."""

from __future__ import annotations

import math

from nomad_exporter.regions.jobs.model import Job, JobKey, Runs, Schedule
from nomad_exporter.verdicts.jobs.batch import find_hindrance
from nomad_exporter.verdicts.jobs.cron import next_launch
from nomad_exporter.verdicts.jobs.diagnosis import build_verdict
from nomad_exporter.verdicts.jobs.states import JobState
from nomad_exporter.verdicts.jobs.texts import format_count, format_time, join_causes
from nomad_exporter.verdicts.jobs.verdict import JobVerdict

LAUNCH_GRACE = 120.0
"""The seconds by which a launch may be late. They cover an election, a stale read and clocks that differ."""


def judge_periodic(job: Job, now: float) -> JobVerdict:
    """Judge a periodic job that is not stopped.

    What keeps the job from running now comes before the result of its last run, which the cause then mentions.
    """
    runs = job.runs
    if runs is None:
        return build_verdict(job.key, JobState.UNREAD, "runs not read")
    result_state, result = _last_result(runs)
    if job.schedule and not job.schedule.is_enabled:
        return build_verdict(job.key, JobState.DISABLED, "disabled", result)

    blocking_run = _blocking_run(job.schedule, runs)
    due = _due_time(job.schedule, runs.idle_since if blocking_run is None else blocking_run)
    missed_at = math.inf if due is None else due + LAUNCH_GRACE
    valid_until = missed_at if now < missed_at else math.inf

    hindrance = find_hindrance(job) if runs.active else None
    if hindrance:
        finding = f"{format_count(runs.active, 'run')} waiting"
        cause = join_causes(hindrance.cause, result)
        return build_verdict(job.key, hindrance.state, finding, cause, due=due, valid_until=valid_until)
    if due is None or now < missed_at:
        cause = join_causes(_mention_last_success(runs), _mention_active(runs), _mention_schedule(job.schedule, due))
        return build_verdict(job.key, result_state, result, cause, due=due, valid_until=valid_until)
    if blocking_run is None:
        cause = join_causes(f"a launch was due at {format_time(due)}", result)
        return build_verdict(job.key, JobState.OVERDUE, "overdue", cause, due=due)
    run = JobKey(job.key.namespace, f"{job.key.id}/periodic-{blocking_run:.0f}")
    cause = f"the run of {format_time(blocking_run)} has not ended, and a launch was due at {format_time(due)}"
    if result_state is JobState.FAILED:
        cause = join_causes(cause, result)
    return build_verdict(run, JobState.RUN_HANGS, "blocked by a run", cause, due=due)


def _blocking_run(schedule: Schedule | None, runs: Runs) -> float | None:
    """Return the launch time of the run that must end before Nomad launches another, or None if there is none."""
    if schedule and schedule.prohibits_overlap and runs.active:
        return runs.oldest_active
    return None


def _due_time(schedule: Schedule | None, after: float) -> float | None:
    if schedule is None:
        return None
    return next_launch(schedule.crons, schedule.time_zone, after)


def _is_later(launch: float, other: float | None) -> bool:
    return other is None or launch > other


def _last_result(runs: Runs) -> tuple[JobState, str]:
    """Return the state that the ended runs lead to, and its finding. Only a success ends a failure."""
    if runs.last_failure is not None and _is_later(runs.last_failure, runs.last_success):
        return JobState.FAILED, f"the run of {format_time(runs.last_failure)} failed"
    if runs.last_unclear is not None and _is_later(runs.last_unclear, runs.last_success):
        return JobState.ENDED, f"the run of {format_time(runs.last_unclear)} ended with an unclear result"
    if runs.last_success is not None:
        return JobState.SUCCEEDED, f"the run of {format_time(runs.last_success)} succeeded"
    return JobState.SCHEDULED, "no result of a run is known"


def _mention_last_success(runs: Runs) -> str:
    """Say when the job last succeeded, unless the last result says so already or there is no result."""
    state, _ = _last_result(runs)
    if state in (JobState.SUCCEEDED, JobState.SCHEDULED):
        return ""
    if runs.last_success is None:
        return "no successful run is known"
    return f"the last success was the run of {format_time(runs.last_success)}"


def _mention_active(runs: Runs) -> str:
    return f"{format_count(runs.active, 'run')} active" if runs.active else ""


def _mention_schedule(schedule: Schedule | None, due: float | None) -> str:
    if schedule is None:
        return "the schedule is not monitored"
    if due is None:
        return "the schedule gives no due time, so missed launches are not detected"
    return f"the next launch is due at {format_time(due)}"
