"""The cache of the facts that take one request for each job. A fact is read again when its job changes."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from msgspec import Struct

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.regions.jobs.endpoints.job_list import ListedJob
from nomad_exporter.regions.jobs.model import JobKey
from nomad_exporter.regions.jobs.session import Request, Session, is_denied

T = TypeVar("T")


def _never(_value: Any, _seconds: float) -> bool:
    return False


@dataclass(frozen=True, slots=True, kw_only=True)
class Topic(Generic[T]):
    """A kind of fact about a job, and when such a fact must be read again."""

    request: Callable[[ListedJob], Request[T]]
    revision: Callable[[ListedJob], int]
    """Returns the Raft index in the list of jobs that moves when the fact changes."""
    is_unsettled: Callable[[T, float], bool] = _never
    """Returns whether a value may change without a new revision, given the seconds since its first read."""
    refreshes: int = 0
    """How many of the oldest facts each read requests again, in case they have changed without a new revision."""


class Fact(Struct, Generic[T], frozen=True, gc=False):
    """The answer about one revision of a job."""

    revision: int
    value: T | None
    """None if the request has failed."""
    first_read: Instant
    last_read: Instant


@dataclass(frozen=True, slots=True)
class Facts(Generic[T]):
    """The facts of one topic. No fact is older than the list of jobs."""

    by_job: Mapping[JobKey, Fact[T]]
    denied: frozenset[str] = frozenset()
    """The namespaces in which the request was denied."""
    has_changed: bool = False
    """Whether a value differs from the previous read."""

    def of(self, job: ListedJob) -> T | None:
        """Return the value for a job, or None if it was not read."""
        fact = self.by_job.get(job.key)
        return fact.value if fact else None


NO_FACTS: Facts[Any] = Facts({})


def read_facts(session: Session, topic: Topic[T], jobs: Iterable[ListedJob], previous: Facts[T]) -> Facts[T]:
    """Return the facts about these jobs. Request those that ``previous`` lacks, as far as the session allows."""
    by_key = {job.key: job for job in jobs}
    facts = {
        key: fact
        for key, fact in previous.by_job.items()
        if key in by_key and fact.revision == topic.revision(by_key[key])
    }
    has_changed = len(facts) != len(previous.by_job)
    denied: set[str] = set()
    for key in _keys_to_request(topic, by_key, facts, previous, session.began):
        if not session.can_get_single:
            break
        if key.namespace in denied:
            continue
        outcome = session.get_single(topic.request(by_key[key]))
        if is_denied(outcome):
            denied.add(key.namespace)
            continue
        old = facts.get(key)
        new = _after_request(old, topic.revision(by_key[key]), outcome, session.began)
        facts[key] = new
        has_changed = has_changed or old is None or old.value != new.value
    if denied:
        facts = {key: fact for key, fact in facts.items() if key.namespace not in denied}
    return Facts(facts, frozenset(denied), has_changed or denied != previous.denied)


def _after_request(old: Fact[T] | None, revision: int, outcome: T | Failure, now: Instant) -> Fact[T]:
    """Return the fact after a request. A failure keeps the ``old`` value, which is about the same revision."""
    if old is None:
        return Fact(revision, None if isinstance(outcome, Failure) else outcome, now, now)
    return Fact(revision, old.value if isinstance(outcome, Failure) else outcome, old.first_read, now)


def _keys_to_request(
    topic: Topic[T], jobs: Mapping[JobKey, ListedJob], facts: Mapping[JobKey, Fact[T]], previous: Facts[T], now: Instant
) -> list[JobKey]:
    """Return the jobs whose facts are to be requested, the most urgent first."""

    def urgency(key: JobKey) -> tuple[bool, bool]:
        # Jobs that have changed come before jobs that were never read, and broken jobs before jobs that run.
        is_running = any(summary.running > 0 for summary in jobs[key].summaries.values())
        return key not in previous.by_job, is_running

    def last_read(key: JobKey) -> float:
        return facts[key].last_read.monotonic

    missing = sorted((key for key in jobs if key not in facts), key=urgency)
    failed = []
    unsettled = []
    settled = []
    for key, fact in facts.items():
        if fact.value is None:
            failed.append(key)
        elif topic.is_unsettled(fact.value, now.since(fact.first_read)):
            unsettled.append(key)
        else:
            settled.append(key)
    oldest = heapq.nsmallest(topic.refreshes, settled, key=last_read)
    # A request that has failed comes last, because it may hang again and use up the time of this read.
    return [*missing, *oldest, *sorted(unsettled, key=last_read), *sorted(failed, key=last_read)]
