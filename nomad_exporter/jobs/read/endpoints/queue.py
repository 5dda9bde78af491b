"""``/v1/evaluations``: the work that waits for Nomad's scheduler, and whether the scheduler does such work."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Annotated, NamedTuple, TypeVar

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Name, Nanoseconds, job_key, to_seconds
from nomad_exporter.jobs.read.model import EVALUATIONS_LIMIT, JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.bounded import BoundedDecoder, TooMany
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

T = TypeVar("T")

QUEUED_SECONDS = 5.0
"""An evaluation that was completed so long after it was due has stood in a queue."""

FAILURES_LIMIT = 200
"""How many failed evaluations are read, beginning with the newest."""

_DELAYED_RETRY = "failed-follow-up"
"""The trigger of the evaluation with which Nomad retries one that has reached its delivery limit."""

_REDELIVERY_SECONDS = 20.0
"""Nomad's longest pause between two deliveries of an evaluation."""

_PATH = "/v1/evaluations?namespace=*"

# Nomad looks a prefix up, but goes through all evaluations to find those with a status.
_INDEX = JobRequest(f"{_PATH}&prefix=00000000", decode_index)


class PendingEvaluation(NamedTuple):
    """A pending evaluation."""

    key: JobKey
    """The key of its job or its run."""
    due: float
    """The Unix time from which the scheduler should work on it. For a delayed replacement, that is in the future."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedEvaluation:
    """A failed evaluation, with the Unix times and the Raft indexes of its creation and of its failure."""

    id: str
    key: JobKey
    """The key of its job or its run."""
    created: float
    created_index: int
    failed: float
    failed_index: int
    has_retry: bool
    is_plan_rejected: bool = False
    is_delayed_retry: bool = False
    """Whether it was itself the retry of an evaluation that had failed at least a minute earlier."""


class Completions(NamedTuple):
    """What the newest complete evaluations of a region say."""

    newest: Mapping[JobKey, int]
    """The Raft index at which an evaluation of a job or a run was last completed."""
    known_from: int
    """Evaluations that were created before this Raft index are left out."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Pending:
    """The oldest pending evaluations of a region."""

    by_id: Mapping[str, PendingEvaluation] = field(default_factory=dict)
    retried: Mapping[str, FailedEvaluation] = field(default_factory=dict)
    """The failed evaluations whose retries are pending, by their IDs. A retry outlasts garbage collection."""
    index: int | None = None
    namespaces: frozenset[str] = frozenset()
    """The namespaces in which the token was known to have ``read-job`` when the list was read."""


def read_pending(session: JobSession, namespaces: frozenset[str], previous: Pending) -> Pending | Failure:
    """Return the pending evaluations. Return ``previous`` if the index shows that no evaluation has changed."""
    if previous.index is not None and namespaces == previous.namespaces:
        index = session.get(_INDEX)
        if isinstance(index, Failure):
            return index
        if index == previous.index:
            return previous
    path = f"{_PATH}&status=pending&per_page={EVALUATIONS_LIMIT}"
    return session.get(JobRequest(path, partial(_decode_pending, namespaces), accepts_gzip=True))


class _EvaluationEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")
    triggered_by: str = ""
    status_description: str = ""
    previous_eval: Name = ""
    next_eval: Name = ""
    blocked_eval: Name = ""
    queued_allocations: dict[str, int] | None = None
    unplaceable: dict[str, msgspec.Raw] | None = msgspec.field(name="FailedTGAllocs", default=None)
    create_index: int = 0
    modify_index: int = 0
    create_time: Nanoseconds = 0
    modify_time: Nanoseconds = 0
    wait: Nanoseconds = 0
    wait_until: Annotated[datetime, msgspec.Meta(tz=True)] | None = None


_BODY = BoundedDecoder(Decoder(list[_EvaluationEntry]))


def _entries(reply: Reply) -> list[_EvaluationEntry]:
    entries = _BODY.decode(reply.body)
    if len(entries) > EVALUATIONS_LIMIT:
        raise TooMany(f"more than {EVALUATIONS_LIMIT} evaluations on one page")
    return entries


def _dated(entries: Sequence[_EvaluationEntry]) -> list[_EvaluationEntry]:
    """Return the evaluations of which it is known when they are due."""
    # Each new leader begins the delay ``Wait`` again, which can last six minutes after a failed evaluation.
    return [entry for entry in entries if entry.create_time > 0 and (entry.wait == 0 or _is_redelivered(entry))]


def _is_redelivered(entry: _EvaluationEntry) -> bool:
    """Return whether ``Wait`` is only the pause after a failed delivery. Followers do not show that pause."""
    has_own_delay = entry.triggered_by in (_DELAYED_RETRY, "rolling-update")
    return not has_own_delay and to_seconds(entry.wait) <= _REDELIVERY_SECONDS


def _due(entry: _EvaluationEntry) -> float:
    created = to_seconds(entry.create_time)
    if entry.wait_until is None:
        return created
    return max(created, entry.wait_until.timestamp())


def _decode_pending(namespaces: frozenset[str], reply: Reply) -> Pending:
    entries = _entries(reply)
    by_id = {
        entry.id: PendingEvaluation(job_key(entry.namespace, entry.job_id), _due(entry)) for entry in _dated(entries)
    }
    retried = {entry.previous_eval: _failure_before(entry) for entry in entries if entry.triggered_by == _DELAYED_RETRY}
    return Pending(by_id=by_id, retried=retried, index=decode_index(reply), namespaces=namespaces)


def _failure_before(retry: _EvaluationEntry) -> FailedEvaluation:
    """Return what a retry says about its failed evaluation. Nomad writes both in one Raft entry."""
    return FailedEvaluation(
        id=retry.previous_eval,
        key=job_key(retry.namespace, retry.job_id),
        created=to_seconds(retry.create_time),
        created_index=retry.create_index,
        failed=to_seconds(retry.create_time),
        failed_index=retry.create_index,
        has_retry=True,
    )


def _decode_failed(reply: Reply) -> Sequence[FailedEvaluation]:
    return [
        FailedEvaluation(
            id=entry.id,
            key=job_key(entry.namespace, entry.job_id),
            created=to_seconds(entry.create_time or entry.modify_time),
            created_index=entry.create_index,
            failed=to_seconds(entry.modify_time),
            failed_index=entry.modify_index,
            has_retry=bool(entry.next_eval or entry.blocked_eval),
            is_plan_rejected=_is_plan_rejected(entry),
            is_delayed_retry=entry.triggered_by == _DELAYED_RETRY,
        )
        for entry in _entries(reply)
        if not _is_harmless(entry)
    ]


def _is_plan_rejected(entry: _EvaluationEntry) -> bool:
    return entry.status_description.startswith("maximum attempts reached")


def _is_harmless(entry: _EvaluationEntry) -> bool:
    """Return whether an evaluation has failed over plans that had nothing to place."""
    queued = {group for group, count in (entry.queued_allocations or {}).items() if count}
    # After a crash on an ineligible client, a healthy leader rejects such plans until the replacement is due.
    return _is_plan_rejected(entry) and queued.issubset(entry.unplaceable or ())


def _decode_completions(reply: Reply) -> Completions:
    entries = sorted(_entries(reply), key=lambda entry: entry.modify_index)
    newest = {job_key(entry.namespace, entry.job_id): entry.modify_index for entry in entries}
    if len(entries) < EVALUATIONS_LIMIT:
        return Completions(newest, known_from=0)
    return Completions(newest, known_from=min(entry.create_index for entry in entries))


def _decode_progress(reply: Reply) -> float:
    entries = _dated(_entries(reply))
    # An evaluation that was completed at once proves nothing, because the servers may schedule only some types of jobs.
    queued = [entry for entry in entries if to_seconds(entry.modify_time) - _due(entry) >= QUEUED_SECONDS]
    return to_seconds(max((entry.modify_time for entry in queued), default=0))


def _newest(status: str, count: int, decode: Callable[[Reply], T]) -> JobRequest[T]:
    path = f"{_PATH}&status={status}&reverse=true&per_page={count}"
    return JobRequest(path, decode, accepts_gzip=True)


FAILED = _newest("failed", FAILURES_LIMIT, _decode_failed)

COMPLETIONS = _newest("complete", EVALUATIONS_LIMIT, _decode_completions)

PROGRESS = _newest("complete", 20, _decode_progress)
"""The Unix time at which one of the newest evaluations was last completed after it had stood in a queue, or else 0."""
