"""``/v1/job/ID/versions``: what a job asks of a client, including the constraints that Nomad has added by itself."""

from __future__ import annotations

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.drain.read.allocations import LifecycleBlock, NetworkBlock, PlacedAllocation
from nomad_exporter.jobs.read.endpoints.fields import Name, job_path
from nomad_exporter.jobs.read.endpoints.specification import PeriodicBlock
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint
from nomad_exporter.jobs.read.endpoints.versions import NO_SUCH_JOB
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply


class Volume(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``volume`` block."""

    type: str = ""
    source: Name = ""
    read_only: bool = False
    per_alloc: bool = False
    sticky: bool = False


class _Block(Struct, frozen=True, gc=False):
    """A block of which only the presence matters."""


class _Secret(Struct, frozen=True, gc=False, rename="pascal"):
    provider: Name = ""


class _Resources(Struct, frozen=True, gc=False, rename="pascal"):
    cpu: int = msgspec.field(name="CPU", default=0)
    memory_megabytes: int = msgspec.field(name="MemoryMB", default=0)
    secrets_megabytes: int = msgspec.field(name="SecretsMB", default=0)
    cores: int = 0
    devices: list[_Block] | None = None
    networks: list[NetworkBlock] | None = None


class TaskDemand(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``task`` block."""

    driver: Name
    resources: _Resources
    constraints: list[Constraint] | None = None
    secrets: list[_Secret] | None = None
    lifecycle: LifecycleBlock | None = None
    csi_plugin: _Block | None = msgspec.field(name="CSIPluginConfig", default=None)


class Update(Struct, frozen=True, gc=False, rename="pascal"):
    """An ``update`` block."""

    canary: int = 0
    has_auto_revert: bool = msgspec.field(name="AutoRevert", default=False)


class _Migrate(Struct, frozen=True, gc=False, rename="pascal"):
    max_parallel: int = 0


class _Disk(Struct, frozen=True, gc=False, rename="pascal"):
    sticky: bool = False
    migrate: bool = False
    megabytes: int = msgspec.field(name="SizeMB", default=0)


class _Disconnect(Struct, frozen=True, gc=False, rename="pascal"):
    lost_after: int | None = None
    replace: bool | None = None


class _Reschedule(Struct, frozen=True, gc=False, rename="pascal"):
    attempts: int = 0
    unlimited: bool = True


class GroupDemand(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``group`` block."""

    name: Name
    count: int
    tasks: list[TaskDemand]
    constraints: list[Constraint] | None = None
    volumes: dict[str, Volume] | None = None
    own_networks: list[NetworkBlock] | None = msgspec.field(name="Networks", default=None)
    migrate: _Migrate | None = None
    ephemeral_disk: _Disk = _Disk()
    own_update: Update | None = msgspec.field(name="Update", default=None)
    disconnect: _Disconnect | None = None
    reschedule_policy: _Reschedule | None = None
    max_client_disconnect: int | None = None
    prevent_reschedule_on_lost: bool = False
    """The block ``disconnect`` has replaced these two settings since Nomad 1.8."""

    @property
    def is_replaced_when_lost(self) -> bool:
        """Whether Nomad replaces an allocation as soon as its client has missed its heartbeats."""
        disconnect = self.disconnect or _Disconnect()
        if disconnect.replace is False or self.prevent_reschedule_on_lost:
            return False
        # A lost allocation is always replaced, but a disconnected one only if the policy allows that.
        policy = self.reschedule_policy or _Reschedule()
        return policy.unlimited or policy.attempts > 0 or not (disconnect.lost_after or self.max_client_disconnect)

    @property
    def update(self) -> Update:
        """How the group is updated."""
        return self.own_update or Update()

    @property
    def max_migrations(self) -> int:
        """How many allocations a drain may move at the same time."""
        return self.migrate.max_parallel if self.migrate else 0

    @property
    def has_cores(self) -> bool:
        """Whether a task reserves whole cores."""
        return any(task.resources.cores for task in self.tasks)

    @property
    def networks(self) -> list[NetworkBlock]:
        """The networks of the group and of its tasks."""
        of_tasks = [network for task in self.tasks for network in task.resources.networks or ()]
        return [*(self.own_networks or ()), *of_tasks]


class JobDemand(Struct, frozen=True, gc=False, kw_only=True, rename="pascal"):
    """A version of a job."""

    namespace: Name
    id: Name = msgspec.field(name="ID")
    type: Name
    version: int
    priority: int = 0
    create_index: int = 0
    is_stopped: bool = msgspec.field(name="Stop", default=False)
    is_stable: bool = msgspec.field(name="Stable", default=False)
    datacenters: list[str]
    task_groups: list[GroupDemand]
    node_pool: str | None = None
    """None before Nomad 1.6."""
    constraints: list[Constraint] | None = None
    periodic: PeriodicBlock | None = None

    @property
    def is_on_each_client(self) -> bool:
        """Whether the job gets an allocation on each suitable client, instead of a count of allocations."""
        return self.type in ("system", "sysbatch")

    def group(self, name: str) -> GroupDemand | None:
        """Return the task group with this name, if the version has it."""
        return next((group for group in self.task_groups if group.name == name), None)

    def is_version_of(self, allocation: PlacedAllocation) -> bool:
        """Return whether an allocation of the job has this version. After a purge, the numbers begin again."""
        return allocation.job_version == self.version and allocation.create_index >= self.create_index


class _VersionsBody(Struct, rename="pascal"):
    versions: list[JobDemand]


_BODY = BoundedDecoder(Decoder(_VersionsBody))


def versions_request(namespace: str, job_id: str) -> JobRequest[list[JobDemand]]:
    """Return the request for the versions of a job, the newest first. A job that was purged has no version."""
    path = job_path(namespace, job_id, "/versions")
    return JobRequest(path, _decode, statuses=(200, 404), accepts_gzip=True)


def _decode(reply: Reply) -> list[JobDemand]:
    # The 404 of a proxy must not make the job disappear.
    if reply.status == 404 and reply.body.startswith(NO_SUCH_JOB):
        return []
    return sorted(_BODY.decode(reply.body).versions, key=lambda each: each.version, reverse=True)
