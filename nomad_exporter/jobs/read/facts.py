"""The cache of the facts that take one request for each job. A fact is read again when its job changes.

An answer is dropped as soon as the list shows that its job has changed. So if the new counts of a job cannot be read,
the job has the state ``unread`` instead of outdated counts. A ``FactKind`` can keep such an answer aside, for the
conclusions that an old answer still supports.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar

from msgspec import Struct

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.nomad.failures import Failure

T = TypeVar("T")

MAX_UNSETTLED = 500
"""How many unsettled facts one read requests again. The limit leaves requests for the facts that have failed."""


def _never(_job: ListedJob, _value: Any, _seconds: float) -> bool:
    return False


@dataclass(frozen=True, slots=True, kw_only=True)
class FactKind(Generic[T]):
    """A kind of fact about a job, and when such a fact must be read again."""

    request: Callable[[ListedJob], JobRequest[T]]
    revision: Callable[[ListedJob], Hashable]
    """Returns what changes when the fact changes, such as a Raft index. It may fall, as after a snapshot restore."""
    is_unsettled: Callable[[ListedJob, T, float], bool] = _never
    """Returns whether a value may change without a new revision, given the seconds since its first read.

    Once the answer is no, it stands until the value is read again.
    """
    refreshes: int = 0
    """How many of the oldest facts each read requests again, in case they have changed without a new revision."""
    keeps_outdated: bool = False
    """Whether the answer about an earlier revision stays known until the new answer has been read."""


class Fact(Struct, Generic[T], frozen=True, gc=False):
    """The answer about one revision of a job."""

    revision: Hashable
    value: T | None
    """None if the request has failed."""
    first_read: Instant
    last_read: Instant
    is_settled: bool = False
    """Whether the value was already settled at its last read. That spares a look at each job in each read."""


@dataclass(frozen=True, slots=True)
class Facts(Generic[T]):
    """The facts of one kind. No fact is older than the list of jobs."""

    by_job: Mapping[JobKey, Fact[T]]
    denied: frozenset[str] = frozenset()
    """The namespaces in which the request was denied."""
    has_changed: bool = False
    """Whether a value differs from the previous read."""
    requested: frozenset[JobKey] = frozenset()
    """The jobs about which this read has sent a request."""
    outdated: Mapping[JobKey, Fact[T]] = field(default_factory=dict)
    """The last answers about the jobs that had no current value when this read began."""

    def of(self, job: ListedJob) -> T | None:
        """Return the value for a job, or None if it was not read."""
        fact = self.by_job.get(job.key)
        return fact.value if fact else None

    def last_known(self, job: ListedJob) -> T | None:
        """Return the value for a job, or else the value for an earlier revision if such values are kept."""
        value = self.of(job)
        if value is None and job.key in self.outdated:
            return self.outdated[job.key].value
        return value


NO_FACTS: Facts[Any] = Facts({})


def read_missing_facts(
    session: JobSession, kind: FactKind[T], jobs: Sequence[ListedJob], previous: Facts[T]
) -> Facts[T]:
    """Return the facts about these jobs. Request those that ``previous`` lacks, as far as the session allows."""
    kept = {}
    outdated = {}
    missing = []
    for job in jobs:
        fact = previous.by_job.get(job.key)
        if fact is not None and fact.revision == kind.revision(job):
            kept[job.key] = fact
            if fact.value is not None:
                continue
        else:
            missing.append(job)
        last_answer = fact if fact is not None and fact.value is not None else previous.outdated.get(job.key)
        if kind.keeps_outdated and last_answer is not None:
            outdated[job.key] = last_answer

    def urgency(job: ListedJob) -> tuple[bool, bool, float]:
        is_running = any(summary.running > 0 for summary in job.summaries.values())
        if not kind.keeps_outdated:
            # Jobs that have changed come before jobs that were never read, and broken jobs before jobs that run.
            return job.key not in previous.by_job, is_running, 0.0
        # A job in a crash loop changes all the time, so the oldest answer must come first.
        old = outdated.get(job.key)
        return old is not None, is_running and old is None, old.last_read.monotonic if old else -math.inf

    known = Facts(kept, has_changed=len(kept) != len(previous.by_job), outdated=outdated)
    return _request(session, kind, sorted(missing, key=urgency), known)


def refresh_facts(session: JobSession, kind: FactKind[T], jobs: Sequence[ListedJob], facts: Facts[T]) -> Facts[T]:
    """Request again the oldest facts, the unsettled facts and those that have failed, as far as the session allows."""

    def last_read(job: ListedJob) -> float:
        return facts.by_job[job.key].last_read.monotonic

    failed = []
    unsettled = []
    settled = []
    for job in jobs:
        fact = facts.by_job.get(job.key)
        if fact is None or job.key in facts.requested:
            continue
        if fact.value is None:
            failed.append(job)
        elif fact.is_settled or not kind.is_unsettled(job, fact.value, session.began.since(fact.first_read)):
            settled.append(job)
        else:
            unsettled.append(job)
    oldest = heapq.nsmallest(kind.refreshes, settled, key=last_read)
    oldest_unsettled = heapq.nsmallest(MAX_UNSETTLED, unsettled, key=last_read)
    # A request that has failed comes last, because it may hang again and use up the time of this read.
    in_order = [*oldest, *oldest_unsettled, *sorted(failed, key=last_read)]
    return _request(session, kind, in_order, facts)


def _request(session: JobSession, kind: FactKind[T], jobs: Sequence[ListedJob], known: Facts[T]) -> Facts[T]:
    """Return the ``known`` facts, updated with the answers about as many of the ``jobs`` as the session allows."""
    if not jobs:
        return known
    facts = dict(known.by_job)
    denied = set(known.denied)
    requested = set(known.requested)
    has_changed = known.has_changed
    not_denied = (job for job in jobs if job.key.namespace not in denied)
    for job, outcome in session.get_singles(not_denied, kind.request):
        requested.add(job.key)
        if is_denied(outcome):
            denied.add(job.key.namespace)
            continue
        old = facts.get(job.key)
        new = _after_request(kind, job, old, outcome, session.began)
        facts[job.key] = new
        has_changed = has_changed or old is None or old.value != new.value
    allowed = facts
    if denied:
        allowed = {key: fact for key, fact in facts.items() if key.namespace not in denied}
    outdated = {key: fact for key, fact in known.outdated.items() if key.namespace not in denied}
    has_changed = has_changed or len(allowed) != len(facts)
    return Facts(allowed, frozenset(denied), has_changed, frozenset(requested), outdated)


def _after_request(
    kind: FactKind[T], job: ListedJob, old: Fact[T] | None, outcome: T | Failure, now: Instant
) -> Fact[T]:
    """Return the fact after a request. A failure keeps the ``old`` value, which is about the same revision."""
    revision = kind.revision(job)
    first_read = old.first_read if old else now
    if isinstance(outcome, Failure):
        return Fact(revision, old.value if old else None, first_read, now)
    is_settled = not kind.is_unsettled(job, outcome, now.since(first_read))
    return Fact(revision, outcome, first_read, now, is_settled)
