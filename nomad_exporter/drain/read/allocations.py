"""The lists of allocations: what the allocations of a region hold on their clients, and which of their tasks run.

``/v1/node/ID/allocations`` is not used. It answers with an empty list if the token may read only nodes.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.allocation_lists import ALLOCATIONS_PATH
from nomad_exporter.jobs.read.endpoints.deployments import access_request
from nomad_exporter.jobs.read.endpoints.fields import (
    Name,
    Nanoseconds,
    escape,
    filter_text,
    job_key,
    job_path,
    to_seconds,
)
from nomad_exporter.jobs.read.endpoints.node import Cpu, MemoryAmount
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import MIB

BODY_LIMIT = 256 * MIB
"""The maximum size of the list. An allocation with one task has about 1.2 kB."""

ENTRIES_LIMIT = 4_000_000
"""The maximum number of allocations, tasks, ports and other entries in a body of that size."""

BATCH_TYPES = ("batch", "sysbatch")

LASTING_ROLES = ("main", "sidecar")
"""The roles of the tasks that run from the start of the service to its end."""

# An allocation holds its resources until its client has reported its end.
HAS_NOT_ENDED = 'ClientStatus != "complete" and ClientStatus != "failed" and ClientStatus != "lost"'


class Port(Struct, frozen=True, gc=False, rename="pascal"):
    """A port of an allocation, or a ``port`` block of a job."""

    value: int = 0
    host_ip: str = msgspec.field(name="HostIP", default="")
    host_network: str = ""
    ignore_collision: bool = False


class NetworkBlock(Struct, frozen=True, gc=False, rename="pascal"):
    """A network of an allocation, or a ``network`` block of a job."""

    mode: str = ""
    ip: str = msgspec.field(name="IP", default="")
    megabits: int = msgspec.field(name="MBits", default=0)
    reserved_ports: list[Port] | None = None
    dynamic_ports: list[Port] | None = None

    @property
    def ports(self) -> list[Port]:
        """The static and the dynamic ports."""
        return [*(self.reserved_ports or ()), *(self.dynamic_ports or ())]


class LifecycleBlock(Struct, frozen=True, gc=False, rename="pascal"):
    """The ``lifecycle`` block of a task."""

    hook: str = ""
    sidecar: bool = False


def role_of_task(lifecycle: LifecycleBlock | None) -> str:
    """Return ``main``, ``sidecar`` for a sidecar that starts before the main tasks, or else the task's hook."""
    if lifecycle is None or lifecycle.hook not in ("prestart", "poststart", "poststop"):
        return "main"
    return "sidecar" if lifecycle.hook == "prestart" and lifecycle.sidecar else lifecycle.hook


class _TaskResources(Struct, frozen=True, gc=False, rename="pascal"):
    cpu: Cpu
    memory: MemoryAmount
    networks: list[NetworkBlock] | None = None


class _SharedResources(Struct, frozen=True, gc=False, rename="pascal"):
    disk_megabytes: int = msgspec.field(name="DiskMB")
    networks: list[NetworkBlock] | None = None
    ports: list[Port] | None = None


class _Resources(Struct, frozen=True, gc=False, rename="pascal"):
    tasks: dict[str, _TaskResources]
    shared: _SharedResources
    task_lifecycles: dict[str, LifecycleBlock | None] | None = None


class _Health(Struct, frozen=True, gc=False, rename="pascal"):
    healthy: bool | None = None


class _Transition(Struct, frozen=True, gc=False, rename="pascal"):
    migrate: bool | None = None


class _Reschedule(Struct, frozen=True, gc=False, rename="pascal"):
    reschedule_time: Nanoseconds = 0


class _Reschedules(Struct, frozen=True, gc=False, rename="pascal"):
    events: list[_Reschedule] | None = None


class OfJob(Struct, frozen=True, gc=False, kw_only=True, rename="pascal"):
    """Anything that belongs to a job."""

    namespace: Name
    job_id: Name = msgspec.field(name="JobID")

    @property
    def job(self) -> JobKey:
        """The key of its job."""
        return job_key(self.namespace, self.job_id)


class PlacedAllocation(OfJob, frozen=True, kw_only=True):
    """An allocation that has not ended."""

    id: Name = msgspec.field(name="ID", default="")
    node_id: Name = msgspec.field(name="NodeID")
    job_type: Name
    job_version: int
    task_group: Name
    desired_status: Name
    client_status: Name
    resources: _Resources = msgspec.field(name="AllocatedResources")
    deployment_status: _Health | None = None
    desired_transition: _Transition = _Transition()
    reschedule_tracker: _Reschedules | None = None
    create_index: int = 0

    @property
    def is_wanted(self) -> bool:
        """Whether the allocation is meant to stay. Otherwise it is stopping."""
        return self.desired_status == "run"

    @property
    def is_unknown(self) -> bool:
        """Whether Nomad waits for the allocation's client to reconnect."""
        return self.client_status == "unknown"

    @property
    def is_told_to_move(self) -> bool:
        """Whether the next evaluation will replace the allocation, as after ``nomad alloc stop``."""
        return bool(self.desired_transition.migrate)

    @property
    def is_healthy(self) -> bool | None:
        """Whether Nomad has marked the allocation as healthy, or None if Nomad has not decided."""
        return self.deployment_status.healthy if self.deployment_status else None

    @property
    def reschedule_times(self) -> list[float]:
        """The Unix times at which Nomad has replaced the failed predecessors of the allocation."""
        events = self.reschedule_tracker.events if self.reschedule_tracker else None
        return [to_seconds(event.reschedule_time) for event in events or ()]

    def role_of(self, task: str) -> str:
        """Return the ``role_of_task`` for the task with this name."""
        return role_of_task((self.resources.task_lifecycles or {}).get(task))

    @property
    def ports(self) -> list[tuple[str, int]]:
        """The address and the number of each port that the allocation holds."""
        shared = self.resources.shared
        if shared.ports:
            return [(port.host_ip, port.value) for port in shared.ports]
        # Old jobs define their ports in their tasks.
        holders: list[_SharedResources | _TaskResources] = [shared, *self.resources.tasks.values()]
        networks = (network for holder in holders for network in holder.networks or ())
        return [(network.ip, port.value) for network in networks for port in network.ports]


_BODY = BoundedDecoder(Decoder(list[PlacedAllocation]), ENTRIES_LIMIT)

ALLOCATIONS = JobRequest(
    f"{ALLOCATIONS_PATH}&resources=true&filter={escape(HAS_NOT_ENDED)}",
    lambda reply: _BODY.decode(reply.body),
    body_limit=BODY_LIMIT,
    accepts_gzip=True,
)

_CRASHED_BODY = BoundedDecoder(Decoder(list[OfJob]))


def crashed_jobs_request(node_id: str) -> JobRequest[frozenset[JobKey]]:
    """Return the request for the jobs with an allocation that has failed on a client, and has not been replaced."""
    expression = f'NodeID == "{filter_text(node_id)}" and ClientStatus == "failed" and DesiredStatus == "run"'
    return JobRequest(
        f"{ALLOCATIONS_PATH}&filter={escape(expression)}",
        lambda reply: frozenset(each.job for each in _CRASHED_BODY.decode(reply.body)),
        accepts_gzip=True,
    )


ACCESS_TO_ALL_NAMESPACES = access_request("nomad-exporter-no-such-namespace")
"""A request that is denied unless the token has ``read-job`` through a rule for all namespaces.

The list of allocations silently leaves out the namespaces that the token may not read, and with them the room that
their allocations hold. A rule that denies a single namespace goes unnoticed, so an answer names what it covers.
"""


IdleTasks = Mapping[str, frozenset[str]]
"""The names of the tasks that do not run, by the ID of their allocation."""


class _TaskState(Struct, gc=False, rename="pascal"):
    state: str


class _TasksEntry(Struct, gc=False, rename="pascal"):
    id: str = msgspec.field(name="ID")
    task_states: dict[str, _TaskState] | None = None


_TASKS_BODY = BoundedDecoder(Decoder(list[_TasksEntry]))


def idle_tasks_request(namespace: str, job_id: str) -> JobRequest[IdleTasks]:
    """Return the request for the tasks of a job that do not run.

    Nomad calls an allocation running as soon as any task runs, even if that is only a sidecar or a prestart task.
    """
    return JobRequest(job_path(namespace, job_id, "/allocations"), _decode, accepts_gzip=True)


def _decode(reply: Reply) -> IdleTasks:
    return {
        entry.id: frozenset(name for name, task in (entry.task_states or {}).items() if task.state != "running")
        for entry in _TASKS_BODY.decode(reply.body)
    }
