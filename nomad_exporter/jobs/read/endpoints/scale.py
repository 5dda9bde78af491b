"""``/v1/job/ID/scale``: the wanted and the running allocations of each task group."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import ExactCount, Name, job_path
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply


class GroupScale(Struct, frozen=True, gc=False, rename="pascal"):
    """The live allocations of a task group, without canaries. Unlike a summary, these counts cannot drift."""

    desired: ExactCount
    running: ExactCount
    placed: ExactCount = 0
    healthy: ExactCount = 0
    unhealthy: ExactCount = 0


class Scale(Struct, frozen=True, gc=False):
    """The counts of a job."""

    groups: Mapping[str, GroupScale]
    is_purged: bool = False
    """Whether the job was purged after the list of jobs was read."""

    @property
    def is_health_undecided(self) -> bool:
        """Whether an allocation is neither healthy nor unhealthy yet."""
        return any(group.placed > group.healthy + group.unhealthy for group in self.groups.values())

    @property
    def running_groups(self) -> set[str]:
        """The names of the task groups that have a running allocation."""
        return {name for name, group in self.groups.items() if group.running}

    @property
    def has_outage(self) -> bool:
        """Whether a task group should run, and runs nowhere."""
        return any(group.desired and not group.running for group in self.groups.values())

    @property
    def has_deficit(self) -> bool:
        """Whether a task group runs fewer allocations than its count, or has an unhealthy allocation."""
        return any(group.running < group.desired or group.unhealthy for group in self.groups.values())


class _ScaleBody(Struct, rename="pascal"):
    task_groups: dict[Name, GroupScale]


_BODY = BoundedDecoder(Decoder(_ScaleBody))


def scale_request(job: ListedJob) -> JobRequest[Scale]:
    """Return the request for the counts of a job."""
    path = job_path(job.namespace, job.id, "/scale")
    return JobRequest(path, _decode, statuses=(200, 404))


def _decode(reply: Reply) -> Scale:
    # A proxy that cannot route the job's ID may return 404, too. That must not make the job disappear.
    if reply.status == 404 and reply.body.startswith(b"job not found"):
        return Scale({}, is_purged=True)
    return Scale(_BODY.decode(reply.body).task_groups)
