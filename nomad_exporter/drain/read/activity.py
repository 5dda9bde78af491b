"""What goes on in a region: the signs that Nomad will place allocations even without a drain.

Nomad places allocations only in an evaluation of their job. Such an evaluation either exists already, or will come
from a deployment, from an allocation that fails, or from the schedule of a periodic job.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.drain.read.allocations import BODY_LIMIT, ENTRIES_LIMIT, HAS_NOT_ENDED, OfJob, PlacedAllocation
from nomad_exporter.drain.read.deployments import DEPLOYMENTS, DeploymentEntry
from nomad_exporter.jobs.read.endpoints.allocation_lists import read_filtered
from nomad_exporter.jobs.read.endpoints.fields import Name, Nanoseconds, escape, to_seconds
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply, decode_date

CRASH_SECONDS = 600.0
"""For so long after a crash, an allocation is expected to crash again."""


class Evaluation(OfJob, frozen=True, kw_only=True):
    """An evaluation that is pending or blocked. That of a delayed replacement is pending until it is due."""

    status: str
    type: str = ""
    create_time: Nanoseconds = 0
    wait: Nanoseconds = 0
    wait_until: Annotated[datetime, msgspec.Meta(tz=True)] | None = None

    @property
    def is_return(self) -> bool:
        """Whether the evaluation waits for its turn to place a service, or to repeat batch work that has failed."""
        is_delayed = self.due > to_seconds(self.create_time)
        return self.status == "pending" and (self.type == "service" or (self.type == "batch" and is_delayed))

    @property
    def due(self) -> float:
        """The Unix time from which the scheduler should work on a pending evaluation."""
        earliest = to_seconds(self.create_time + self.wait)
        return max(earliest, self.wait_until.timestamp()) if self.wait_until else earliest


@dataclass(frozen=True, slots=True, kw_only=True)
class Activity:
    """What goes on in a region."""

    now: float
    """The Unix time, by the server's clock."""
    evaluations: Sequence[Evaluation]
    deployments: Mapping[JobKey, Sequence[DeploymentEntry]]
    """The deployments of each job, the newest first."""
    restarts: Mapping[str, float]
    """The Unix time at which a task was last restarted after a failure, by the ID of its allocation."""
    periodic: Sequence[OfJob]

    @property
    def returning(self) -> set[JobKey]:
        """The jobs that Nomad is about to place again."""
        return {each.job for each in self.evaluations if each.is_return}

    def is_unstable(self, allocation: PlacedAllocation) -> bool:
        """Return whether an allocation, or the allocation that it replaces, has crashed lately."""
        crashes = [*allocation.reschedule_times]
        if allocation.id in self.restarts:
            crashes.append(self.restarts[allocation.id])
        return any(self.now - crash < CRASH_SECONDS for crash in crashes)

    def busy_jobs(self, allocations: Sequence[PlacedAllocation]) -> Iterator[OfJob]:
        """Yield the jobs that have an evaluation, an active deployment or one of the unstable ``allocations``."""
        yield from self.evaluations
        yield from (newest for newest, *_ in self.deployments.values() if newest.is_active)
        yield from filter(self.is_unstable, allocations)


def read_activity(session: JobSession) -> Activity | Failure:
    """Read what goes on. If the token lacks ``list-jobs``, no periodic job is found."""
    queue = session.get(_EVALUATIONS)
    if isinstance(queue, Failure):
        return queue
    evaluations, date = queue
    deployments = session.get(DEPLOYMENTS)
    if isinstance(deployments, Failure):
        return deployments
    restarts = read_filtered(session, _restarts_request(_HAS_RESTARTED), fallback=_restarts_request(HAS_NOT_ENDED))
    if isinstance(restarts, Failure):
        return restarts
    periodic = session.get(_PERIODIC_JOBS)
    if isinstance(periodic, Failure):
        if not periodic.is_denied_by_nomad:
            return periodic
        periodic = []
    now = date or session.began.wall
    return Activity(now=now, evaluations=evaluations, deployments=deployments, restarts=restarts, periodic=periodic)


_IS_OPEN = 'Status == "pending" or Status == "blocked"'
_EVALUATIONS_BODY = BoundedDecoder(Decoder(list[Evaluation]))
_EVALUATIONS = JobRequest(
    f"/v1/evaluations?namespace=*&filter={escape(_IS_OPEN)}",
    lambda reply: (_EVALUATIONS_BODY.decode(reply.body), decode_date(reply)),
    accepts_gzip=True,
)


class _Event(Struct, gc=False, rename="pascal"):
    type: str = ""
    time: Nanoseconds = 0
    restart_reason: str = ""
    """Empty for a restart by a user, or for a changed template."""


class _TaskState(Struct, gc=False, rename="pascal"):
    events: list[_Event] | None = None


class _Restarted(Struct, gc=False, rename="pascal"):
    id: Name = msgspec.field(name="ID", default="")
    task_states: dict[str, _TaskState] | None = None


_HAS_RESTARTED = f"{HAS_NOT_ENDED} and (any TaskStates as _, t {{ t.Restarts != 0 }})"
_RESTARTS_BODY = BoundedDecoder(Decoder(list[_Restarted]), ENTRIES_LIMIT)


def _restarts_request(expression: str) -> JobRequest[Mapping[str, float]]:
    path = f"/v1/allocations?namespace=*&filter={escape(expression)}"
    return JobRequest(path, _decode_restarts, body_limit=BODY_LIMIT, accepts_gzip=True)


def _decode_restarts(reply: Reply) -> Mapping[str, float]:
    restarts = {}
    for entry in _RESTARTS_BODY.decode(reply.body):
        events = (event for task in (entry.task_states or {}).values() for event in task.events or ())
        times = [event.time for event in events if event.type == "Restarting" and event.restart_reason]
        if times:
            restarts[entry.id] = to_seconds(max(times))
    return restarts


class _ListedJob(Struct, gc=False, rename="pascal"):
    namespace: Name
    id: Name = msgspec.field(name="ID")
    is_periodic: bool = msgspec.field(name="Periodic", default=False)


_JOBS_BODY = BoundedDecoder(Decoder(list[_ListedJob]))


def _decode_periodic(reply: Reply) -> list[OfJob]:
    return [OfJob(namespace=job.namespace, job_id=job.id) for job in _JOBS_BODY.decode(reply.body) if job.is_periodic]


# A filter cannot test the block Periodic, which most jobs lack.
_MAY_BE_PERIODIC = 'Status == "running" and Type != "service"'
_PERIODIC_JOBS = JobRequest(
    f"/v1/jobs?namespace=*&filter={escape(_MAY_BE_PERIODIC)}", _decode_periodic, accepts_gzip=True
)
