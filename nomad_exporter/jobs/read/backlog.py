"""Finds the *backlog*: work that waits for Nomad's scheduler in a queue that does not move, or that fails there.

A paused evaluation broker, servers with ``num_schedulers = 0`` and paused workers all look the same. Nomad accepts
jobs and notices failures, but the evaluations stay pending.

An evaluation fails in one of three ways:

- It has ended with an error three times, which is the delivery limit. Nomad retries after one to six minutes.
- The leader has rejected several of its plans in a row. Nomad retries every minute, but not for system and sysbatch
  jobs.
- The scheduler does not know its trigger. Nomad does not retry.

A failure is *open* until another evaluation of the same job or run is complete.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.access import RECHECK_SECONDS
from nomad_exporter.jobs.read.endpoints.queue import (
    COMPLETIONS,
    FAILED,
    PROGRESS,
    Completions,
    FailedEvaluation,
    Pending,
    read_pending,
)
from nomad_exporter.jobs.read.endpoints.scheduler import IS_PAUSED
from nomad_exporter.jobs.read.model import STALL_SECONDS, Backlog, JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.nomad.failures import Failure

T = TypeVar("T")

OVERDUE_SECONDS = 20.0
"""How long work must have waited to be a backlog. A scheduler that keeps up needs less than a second."""

_RUN_SUFFIX = re.compile(r"/(periodic|dispatch)-")

_NOTHING_PENDING = Pending()

RECENT_SECONDS = 600.0
"""How long a failure counts if no retry of it is pending."""

BLOCKED_RETRY_SECONDS = 150.0
"""How long a failure with a blocked retry counts. A retry that neither fails nor completes by then waits for room."""

REPEAT_SECONDS = 55.0
"""How far apart two failures must be, so that one busy moment cannot explain both."""

FailuresByJob = Mapping[JobKey, Sequence[FailedEvaluation]]
"""Failures by the key of their job or run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EvaluationQueue:
    """What is known about the evaluations that wait for the scheduler."""

    backlog: Backlog | None = None
    pending: Pending = _NOTHING_PENDING
    overdue: frozenset[str] = frozenset()
    """The IDs of the evaluations that have been due for ``OVERDUE_SECONDS``."""
    last_progress: float = 0.0
    """The Unix time at which the scheduler last did work that had waited. 0 if unknown, or if nothing is overdue."""
    failed: Sequence[FailedEvaluation] | None = None
    """None if there was no sign of a failure."""
    completions: Completions | None = None
    """None unless an evaluation has failed recently."""
    pause_denied: Instant | None = None
    """When the token was last denied the scheduler's configuration."""


def read_queue(
    session: JobSession,
    namespaces: frozenset[str],
    jobs: Collection[JobKey],
    previous: EvaluationQueue,
    *,
    is_anything_queued: bool,
) -> EvaluationQueue:
    """Return the queue of the region with these ``jobs``. After a failure, report it and return ``previous``."""
    queue = _read_waiting_work(session, namespaces, jobs, previous)
    # The list of failures costs the server another pass over all evaluations, so it is read only after a sign.
    # The delivery limit leaves a pending retry, and rejected plans leave queued allocations.
    if isinstance(queue, EvaluationQueue) and (queue.pending.retried or is_anything_queued or previous.completions):
        queue = _with_failed_work(session, queue, jobs, previous)
    if isinstance(queue, Failure):
        session.report(queue)
        return previous
    return _with_pause(session, queue)


def _read_waiting_work(
    session: JobSession, namespaces: frozenset[str], jobs: Collection[JobKey], previous: EvaluationQueue
) -> EvaluationQueue | Failure:
    pending = read_pending(session, namespaces, previous.pending)
    if isinstance(pending, Failure):
        return pending
    now = session.began.wall
    overdue = frozenset(id_ for id_, evaluation in pending.by_id.items() if now - evaluation.due >= OVERDUE_SECONDS)
    queue = EvaluationQueue(pending=pending, overdue=overdue, pause_denied=previous.pause_denied)
    if not overdue:
        return queue

    last_completion = session.get(PROGRESS)
    if isinstance(last_completion, Failure):
        return last_completion
    last_progress = max(last_completion, previous.last_progress)
    # Nomad works in the order of priority, so the newest completed evaluations need not be those that it did last.
    if not previous.overdue <= pending.by_id.keys():
        last_progress = now
    return replace(queue, last_progress=last_progress, backlog=_backlog(pending, jobs, last_progress, now))


def _backlog(pending: Pending, jobs: Collection[JobKey], last_progress: float, now: float) -> Backlog | None:
    due = [evaluation for evaluation in pending.by_id.values() if evaluation.due <= now]
    oldest = min(evaluation.due for evaluation in due)
    since = max(oldest, last_progress)
    if now - since < OVERDUE_SECONDS:
        return None
    owners = frozenset(_owner(evaluation.key, jobs) for evaluation in due)
    return Backlog(since=since, evaluations=len(due), jobs=owners)


def _with_failed_work(
    session: JobSession, queue: EvaluationQueue, jobs: Collection[JobKey], previous: EvaluationQueue
) -> EvaluationQueue | Failure:
    is_unchanged = queue.pending is previous.pending
    failed = _get_unless_known(session, FAILED, previous.failed if is_unchanged else None)
    if isinstance(failed, Failure):
        return failed
    now = session.began.wall
    # If a failed retry is collected before it is read, only the retries of two reads show that there were two failures.
    recent = recent_failures([*previous.pending.retried.values(), *failed], queue.pending, now)
    of_known_jobs = {key: failures for key, failures in recent.items() if _owner(key, jobs) in jobs}
    if not of_known_jobs:
        return replace(queue, failed=failed)

    completions = _get_unless_known(session, COMPLETIONS, previous.completions if is_unchanged else None)
    if isinstance(completions, Failure):
        return completions
    queue = replace(queue, failed=failed, completions=completions)
    still_open = _open_failures(of_known_jobs, queue.pending, completions)
    if not still_open:
        return queue
    failing = _failing_backlog(still_open, queue, jobs)
    # An evaluation is also pending while its deliveries fail, so only a long wait shows that the queue stands still.
    if queue.backlog and now - queue.backlog.since >= STALL_SECONDS:
        return replace(queue, backlog=replace(queue.backlog, jobs=queue.backlog.jobs | failing.jobs))
    return replace(queue, backlog=_continued(failing, previous.backlog))


def _get_unless_known(session: JobSession, request: JobRequest[T], known: T | None) -> T | Failure:
    if known is None:
        return session.get(request)
    return known


def _failing_backlog(by_job: FailuresByJob, queue: EvaluationQueue, jobs: Collection[JobKey]) -> Backlog:
    failures = [failure for of_job in by_job.values() for failure in of_job]
    overdue = [queue.pending.by_id[id_].key for id_ in queue.overdue]
    return Backlog(
        since=min(failure.created for failure in failures),
        evaluations=len(failures),
        jobs=frozenset(_owner(key, jobs) for key in (*by_job, *overdue)),
        has_failed=True,
        keeps_failing=any(map(keeps_failing, by_job.values())),
        are_plans_rejected=all(failure.is_plan_rejected for failure in failures),
    )


def _continued(backlog: Backlog, before: Backlog | None) -> Backlog:
    """Return a backlog with what was known ``before``, because Nomad collects failed evaluations as garbage."""
    if before is None or not before.has_failed or before.jobs.isdisjoint(backlog.jobs):
        return backlog
    since = min(backlog.since, before.since)
    return replace(backlog, since=since, keeps_failing=backlog.keeps_failing or before.keeps_failing)


def _owner(key: JobKey, jobs: Collection[JobKey]) -> JobKey:
    """Return the key of the job that has launched a run. Return the key of a job as it is."""
    for suffix in _RUN_SUFFIX.finditer(key.id):
        parent = JobKey(key.namespace, key.id[: suffix.start()])
        if parent in jobs and key not in jobs:
            return parent
    return key


def _with_pause(session: JobSession, queue: EvaluationQueue) -> EvaluationQueue:
    """Return the queue with whether the broker is paused, if there is a backlog and the token may read that."""
    if queue.backlog is None:
        return queue
    if queue.pause_denied and session.began.since(queue.pause_denied) < RECHECK_SECONDS:
        return queue
    is_paused = session.get_with_agent_token(IS_PAUSED)
    if is_denied(is_paused):
        return replace(queue, pause_denied=session.began)
    if isinstance(is_paused, Failure):
        return queue  # The backlog is known without its reason, so the read has no gap.
    return replace(queue, backlog=replace(queue.backlog, is_paused=is_paused))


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


def _open_failures(recent: FailuresByJob, pending: Pending, completions: Completions) -> FailuresByJob:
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
