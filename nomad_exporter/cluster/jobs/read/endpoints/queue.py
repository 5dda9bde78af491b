"""``/v1/evaluations``: the work that waits for Nomad's scheduler, and whether the scheduler does such work."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Annotated, NamedTuple

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.cluster.jobs.read.endpoints.fields import Name, Nanoseconds, job_key, to_seconds
from nomad_exporter.cluster.jobs.read.model import EVALUATIONS_LIMIT, Capability, JobKey
from nomad_exporter.cluster.jobs.read.session import JobRequest, JobSession
from nomad_exporter.cluster.regions.headers import decode_index
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import TooMany

QUEUED_SECONDS = 5.0
"""An evaluation that was completed so long after it was due has stood in a queue."""

_PATH = "/v1/evaluations?namespace=*"

# Nomad looks a prefix up, but goes through all evaluations to find those with a status.
_INDEX = JobRequest(f"{_PATH}&prefix=00000000", decode_index, Capability.READ_JOB)


class PendingEvaluation(NamedTuple):
    """A pending evaluation."""

    key: JobKey
    """The key of its job or its run."""
    due: float
    """The Unix time from which the scheduler should work on it. For a delayed replacement, that is in the future."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Pending:
    """The oldest pending evaluations of a region."""

    by_id: Mapping[str, PendingEvaluation] = field(default_factory=dict)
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
    return session.get(JobRequest(path, partial(_decode_pending, namespaces), Capability.READ_JOB, accepts_gzip=True))


class _EvaluationEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")
    create_time: Nanoseconds = 0
    modify_time: Nanoseconds = 0
    wait: Nanoseconds = 0
    wait_until: Annotated[datetime, msgspec.Meta(tz=True)] | None = None


_BODY = Decoder(list[_EvaluationEntry])


def _dated_entries(reply: Reply) -> list[_EvaluationEntry]:
    """Return the evaluations of which it is known when they are due."""
    entries = _BODY.decode(reply.body)
    if len(entries) > EVALUATIONS_LIMIT:
        raise TooMany(f"more than {EVALUATIONS_LIMIT} evaluations on one page")
    # Each new leader begins the delay ``Wait`` again, which can last six minutes after a failed evaluation.
    return [entry for entry in entries if entry.create_time > 0 and entry.wait == 0]


def _due(entry: _EvaluationEntry) -> float:
    created = to_seconds(entry.create_time)
    if entry.wait_until is None:
        return created
    return max(created, entry.wait_until.timestamp())


def _decode_pending(namespaces: frozenset[str], reply: Reply) -> Pending:
    by_id = {
        entry.id: PendingEvaluation(job_key(entry.namespace, entry.job_id), _due(entry))
        for entry in _dated_entries(reply)
    }
    return Pending(by_id=by_id, index=decode_index(reply), namespaces=namespaces)


def _decode_progress(reply: Reply) -> float:
    # An evaluation that was completed at once proves nothing, because the servers may schedule only some types of jobs.
    queued = [entry for entry in _dated_entries(reply) if to_seconds(entry.modify_time) - _due(entry) >= QUEUED_SECONDS]
    return to_seconds(max((entry.modify_time for entry in queued), default=0))


PROGRESS = JobRequest(
    f"{_PATH}&status=complete&reverse=true&per_page=20", _decode_progress, Capability.READ_JOB, accepts_gzip=True
)
"""The Unix time at which one of the newest evaluations was last completed after it had stood in a queue, or else 0."""
