"""Finds the *backlog*: work that waits for Nomad's scheduler in a queue that does not move.

A paused evaluation broker, servers with ``num_schedulers = 0`` and paused workers all look the same. Nomad accepts
jobs and notices failures, but the evaluations stay pending.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass, replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.jobs.read.access import RECHECK_SECONDS
from nomad_exporter.cluster.jobs.read.endpoints.queue import PROGRESS, Pending, read_pending
from nomad_exporter.cluster.jobs.read.endpoints.scheduler import IS_PAUSED
from nomad_exporter.cluster.jobs.read.model import Backlog, JobKey
from nomad_exporter.cluster.jobs.read.session import JobSession, is_denied
from nomad_exporter.nomad.failures import Failure

OVERDUE_SECONDS = 20.0
"""How long work must have waited to be a backlog. A scheduler that keeps up needs less than a second."""

_RUN_SUFFIX = re.compile(r"/(periodic|dispatch)-")

_NOTHING_PENDING = Pending()


@dataclass(frozen=True, slots=True, kw_only=True)
class Queue:
    """What is known about the evaluations that wait for the scheduler."""

    backlog: Backlog | None = None
    pending: Pending = _NOTHING_PENDING
    overdue: frozenset[str] = frozenset()
    """The IDs of the evaluations that have been due for ``OVERDUE_SECONDS``."""
    last_progress: float = 0.0
    """The Unix time at which the scheduler last did work that had waited. 0 if unknown, or if nothing is overdue."""
    pause_denied: Instant | None = None
    """When the token was last denied the scheduler's configuration."""


def read_queue(session: JobSession, namespaces: frozenset[str], jobs: Collection[JobKey], previous: Queue) -> Queue:
    """Return the queue of the region with these ``jobs``. After a failure, report it and return ``previous``."""
    queue = _read_waiting_work(session, namespaces, jobs, previous)
    if isinstance(queue, Failure):
        session.report(queue)
        return previous
    return _with_pause(session, queue)


def _read_waiting_work(
    session: JobSession, namespaces: frozenset[str], jobs: Collection[JobKey], previous: Queue
) -> Queue | Failure:
    pending = read_pending(session, namespaces, previous.pending)
    if isinstance(pending, Failure):
        return pending
    now = session.began.wall
    overdue = frozenset(id_ for id_, evaluation in pending.by_id.items() if now - evaluation.due >= OVERDUE_SECONDS)
    queue = Queue(pending=pending, overdue=overdue, pause_denied=previous.pause_denied)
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


def _owner(key: JobKey, jobs: Collection[JobKey]) -> JobKey:
    """Return the key of the job that has launched a run. Return the key of a job as it is."""
    for suffix in _RUN_SUFFIX.finditer(key.id):
        parent = JobKey(key.namespace, key.id[: suffix.start()])
        if parent in jobs and key not in jobs:
            return parent
    return key


def _with_pause(session: JobSession, queue: Queue) -> Queue:
    """Return the queue with whether the broker is paused, if there is a backlog and the token may read that."""
    if queue.backlog is None:
        return queue
    if queue.pause_denied and session.began.since(queue.pause_denied) < RECHECK_SECONDS:
        return queue
    is_paused = session.get_with_usual_token(IS_PAUSED)
    if is_denied(is_paused):
        return replace(queue, pause_denied=session.began)
    if isinstance(is_paused, Failure):
        return queue  # The backlog is known without its reason, so the read has no gap.
    return replace(queue, backlog=replace(queue.backlog, is_paused=is_paused))
