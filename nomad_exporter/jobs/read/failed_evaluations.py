"""Finds the work that Nomad's scheduler takes up, but fails to do. All is pure.

An evaluation fails in one of three ways:

- It has ended with an error three times, which is the delivery limit. Nomad retries after one to six minutes.
- The leader has rejected several of its plans in a row. Nomad retries every minute, but not for system and sysbatch
  jobs.
- The scheduler does not know its trigger. Nomad does not retry.

A failure is *open* until another evaluation of the same job or run is complete.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from nomad_exporter.jobs.read.endpoints.queue import Completions, FailedEvaluation, Pending
from nomad_exporter.jobs.read.model import JobKey

RECENT_SECONDS = 600.0
"""How long a failure counts if no retry of it is pending."""

BLOCKED_RETRY_SECONDS = 150.0
"""How long a failure with a blocked retry counts. A retry that neither fails nor completes by then waits for room."""

REPEAT_SECONDS = 55.0
"""How far apart two failures must be, so that one busy moment cannot explain both."""

FailuresByJob = Mapping[JobKey, Sequence[FailedEvaluation]]
"""Failures by the key of their job or run."""


def recent_failures(failed: Iterable[FailedEvaluation], pending: Pending, now: float) -> FailuresByJob:
    """Return all failures of the jobs and runs that have failed recently, or that still wait for a retry."""
    by_id = {**pending.retried, **{failure.id: failure for failure in failed}}
    by_job = defaultdict(list)
    for failure in by_id.values():
        by_job[failure.key].append(failure)
    recent = {each.key for each in by_id.values() if each.id in pending.retried or _is_recent(each, now)}
    return {key: by_job[key] for key in recent}


def _is_recent(failure: FailedEvaluation, now: float) -> bool:
    has_blocked_retry = failure.is_plan_rejected and failure.has_retry
    return now - failure.failed < (BLOCKED_RETRY_SECONDS if has_blocked_retry else RECENT_SECONDS)


def open_failures(recent: FailuresByJob, pending: Pending, completions: Completions) -> FailuresByJob:
    """Return the failures that are open. Leave out a single failure that Nomad does not retry."""
    by_job = {}
    for key, failures in recent.items():
        still_open = [failure for failure in failures if _is_open(failure, pending, completions)]
        if any(failure.has_retry for failure in still_open) or keeps_failing(still_open):
            by_job[key] = still_open
    return by_job


def _is_open(failure: FailedEvaluation, pending: Pending, completions: Completions) -> bool:
    if completions.newest.get(failure.key, 0) > failure.failed_index:
        return False
    # In a busy region, the retry of an older failure may be complete without being listed.
    return failure.id in pending.retried or failure.created_index >= completions.known_from


def keeps_failing(failures: Sequence[FailedEvaluation]) -> bool:
    """Return whether the open failures of one job or run show that a later attempt has failed, too."""
    times = [failure.failed for failure in failures]
    span = max(times, default=0.0) - min(times, default=0.0)
    return span >= REPEAT_SECONDS or any(failure.is_delayed_retry for failure in failures)
