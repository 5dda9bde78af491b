"""What all lists of allocations share: the fields of an entry, and the way in which a filtered list is read."""

from __future__ import annotations

from typing import TypeVar

import msgspec
from msgspec import Struct

from nomad_exporter.jobs.read.endpoints.fields import Count, Name, Nanoseconds, shown, to_seconds
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.jobs.read.troubles import Origin
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.regions.headers import decode_index

T = TypeVar("T")

ALLOCATIONS_PATH = "/v1/allocations?namespace=*&task_states=false"

_INDEX = JobRequest(f"{ALLOCATIONS_PATH}&prefix=00000000", decode_index)


def read_if_changed(
    session: JobSession, known_index: int | None, request: JobRequest[T], *, fallback: JobRequest[T]
) -> T | Failure | None:
    """Return what ``read_filtered`` does, or None if no allocation has changed since the Raft index ``known_index``."""
    if known_index is not None:
        index = read_index(session)
        if isinstance(index, Failure):
            return index
        if index == known_index:
            return None
    return read_filtered(session, request, fallback=fallback)


def read_index(session: JobSession) -> int | Failure | None:
    """Return the Raft index of the newest change of any allocation, or None if the server names no index."""
    return session.get(_INDEX)


def read_filtered(session: JobSession, request: JobRequest[T], *, fallback: JobRequest[T]) -> T | Failure:
    """Return a filtered list, for which the server scans all allocations of the region.

    Before 1.4.14, 1.5.10 and 1.6.3, Nomad rejects a filter that has ``any``. The ``fallback`` is sent in that case.
    """
    outcome = session.get(request)
    if isinstance(outcome, Failure) and outcome.reason is FailureReason.STATUS and outcome.status == 400:
        return session.get(fallback)
    return outcome


class _DeploymentStatus(Struct, gc=False, rename="pascal"):
    canary: bool = False
    healthy: bool | None = None


class AllocationEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    """An entry in a list of allocations. Each endpoint adds the further fields that it needs in a subclass."""

    id: Name = msgspec.field(name="ID", default="")
    task_group: Name = ""
    node_id: Name = msgspec.field(name="NodeID", default="")
    node_name: Name = ""
    deployment_status: _DeploymentStatus | None = None
    job_type: Name = ""
    job_version: Count = 0
    create_time: Nanoseconds = 0
    modify_time: Nanoseconds = 0

    @property
    def awaits_promotion(self) -> bool:
        return self.deployment_status is not None and self.deployment_status.canary

    @property
    def is_canary(self) -> bool:
        """Whether the allocation runs beside the old version. The canary of a system job replaces it instead."""
        return self.awaits_promotion and self.job_type != "system"

    @property
    def is_healthy(self) -> bool | None:
        """Whether Nomad has marked the allocation as healthy, or None if Nomad has not decided."""
        return self.deployment_status.healthy if self.deployment_status else None

    @property
    def origin(self) -> Origin:
        return Origin(
            allocation_id=self.id,
            created=to_seconds(self.create_time),
            node_id=self.node_id,
            node_name=shown(self.node_name or self.node_id[:8]),
        )
