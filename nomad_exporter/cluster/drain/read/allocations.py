"""``/v1/allocations`` with resources: what the allocations of a region hold on their clients.

``/v1/node/ID/allocations`` is not used. It answers with an empty list if the token may read only nodes.
"""

from __future__ import annotations

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.cluster.drain.read.nodes import Cpu, Memory
from nomad_exporter.cluster.jobs.read.endpoints.allocation_lists import ALLOCATIONS_PATH
from nomad_exporter.cluster.jobs.read.endpoints.deployments import access_request
from nomad_exporter.cluster.jobs.read.endpoints.fields import Name, escape, job_key
from nomad_exporter.cluster.jobs.read.model import Capability, JobKey
from nomad_exporter.cluster.jobs.read.session import JobRequest
from nomad_exporter.nomad.sizes import MIB

BODY_LIMIT = 256 * MIB
"""The maximum size of the list. An allocation with one task has about 1.2 kB."""

LASTING_ROLES = ("main", "sidecar")
"""The roles of the tasks that run from the start of the service to its end."""

# An allocation holds its resources until its client has reported its end.
_HAS_NOT_ENDED = 'ClientStatus != "complete" and ClientStatus != "failed" and ClientStatus != "lost"'


class Port(Struct, frozen=True, gc=False, rename="pascal"):
    """A port of an allocation, or a ``port`` block of a job."""

    value: int = 0
    host_ip: str = msgspec.field(name="HostIP", default="")
    host_network: str = ""
    ignore_collision: bool = False


class Network(Struct, frozen=True, gc=False, rename="pascal"):
    """A network of an allocation, or a ``network`` block of a job."""

    mode: str = ""
    ip: str = msgspec.field(name="IP", default="")
    reserved_ports: list[Port] | None = None
    dynamic_ports: list[Port] | None = None

    @property
    def ports(self) -> list[Port]:
        """The static and the dynamic ports."""
        return [*(self.reserved_ports or ()), *(self.dynamic_ports or ())]


class _Lifecycle(Struct, frozen=True, gc=False, rename="pascal"):
    hook: str = ""
    sidecar: bool = False


class _TaskResources(Struct, frozen=True, gc=False, rename="pascal"):
    cpu: Cpu
    memory: Memory
    networks: list[Network] | None = None


class _SharedResources(Struct, frozen=True, gc=False, rename="pascal"):
    disk_megabytes: int = msgspec.field(name="DiskMB")
    networks: list[Network] | None = None
    ports: list[Port] | None = None


class _Resources(Struct, frozen=True, gc=False, rename="pascal"):
    tasks: dict[str, _TaskResources]
    shared: _SharedResources
    task_lifecycles: dict[str, _Lifecycle | None] | None = None


class _Health(Struct, frozen=True, gc=False, rename="pascal"):
    healthy: bool | None = None


class Allocation(Struct, frozen=True, gc=False, kw_only=True, rename="pascal"):
    """An allocation that has not ended."""

    id: Name = msgspec.field(name="ID", default="")
    node_id: Name = msgspec.field(name="NodeID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")
    job_type: Name
    job_version: int
    task_group: Name
    desired_status: Name
    client_status: Name
    resources: _Resources = msgspec.field(name="AllocatedResources")
    deployment_status: _Health | None = None

    @property
    def job(self) -> JobKey:
        """The key of its job."""
        return job_key(self.namespace, self.job_id)

    @property
    def is_wanted(self) -> bool:
        """Whether the allocation is meant to stay. Otherwise it is stopping."""
        return self.desired_status == "run"

    @property
    def has_health(self) -> bool:
        """Whether Nomad has decided if the allocation is healthy."""
        return self.deployment_status is not None and self.deployment_status.healthy is not None

    def role_of(self, task: str) -> str:
        """Return ``main``, ``sidecar`` for a sidecar that starts before the main tasks, or else the task's hook."""
        lifecycle = (self.resources.task_lifecycles or {}).get(task)
        if lifecycle is None or lifecycle.hook not in ("prestart", "poststart", "poststop"):
            return "main"
        return "sidecar" if lifecycle.hook == "prestart" and lifecycle.sidecar else lifecycle.hook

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


_BODY = Decoder(list[Allocation])

ALLOCATIONS = JobRequest(
    f"{ALLOCATIONS_PATH}&resources=true&filter={escape(_HAS_NOT_ENDED)}",
    lambda reply: _BODY.decode(reply.body),
    Capability.READ_JOB,
    body_limit=BODY_LIMIT,
    accepts_gzip=True,
)

ACCESS_TO_ALL_NAMESPACES = access_request("nomad-exporter-no-such-namespace")
"""A request that is denied unless the token has ``read-job`` through a rule for all namespaces.

The list of allocations silently leaves out the namespaces that the token may not read, and with them the room that
their allocations hold. A rule that denies a single namespace goes unnoticed, so an answer names what it covers.
"""
