"""``/v1/job/ID``: what a service asks of a client, including the constraints that Nomad has added by itself."""

from __future__ import annotations

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.cluster.drain.read.allocations import Network
from nomad_exporter.cluster.jobs.read.endpoints.fields import Name, job_path
from nomad_exporter.cluster.jobs.read.model import Capability
from nomad_exporter.cluster.jobs.read.session import JobRequest


class Constraint(Struct, frozen=True, gc=False):
    """A ``constraint`` block."""

    left: str = msgspec.field(name="LTarget", default="")
    operator: str = msgspec.field(name="Operand", default="")
    right: str = msgspec.field(name="RTarget", default="")


class Volume(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``volume`` block."""

    type: str = ""
    source: Name = ""
    read_only: bool = False
    per_alloc: bool = False
    sticky: bool = False


class _Device(Struct, frozen=True, gc=False):
    """A ``device`` block, of which only the presence matters."""


class _Secret(Struct, frozen=True, gc=False, rename="pascal"):
    provider: Name = ""


class _Resources(Struct, frozen=True, gc=False, rename="pascal"):
    cores: int = 0
    devices: list[_Device] | None = None
    networks: list[Network] | None = None


class Task(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``task`` block."""

    driver: Name
    resources: _Resources
    constraints: list[Constraint] | None = None
    secrets: list[_Secret] | None = None


class _Migrate(Struct, frozen=True, gc=False, rename="pascal"):
    max_parallel: int = 0


class _Disk(Struct, frozen=True, gc=False, rename="pascal"):
    sticky: bool = False
    migrate: bool = False


class Group(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``group`` block."""

    name: Name
    count: int
    tasks: list[Task]
    constraints: list[Constraint] | None = None
    volumes: dict[str, Volume] | None = None
    own_networks: list[Network] | None = msgspec.field(name="Networks", default=None)
    migrate: _Migrate | None = None
    ephemeral_disk: _Disk = _Disk()

    @property
    def networks(self) -> list[Network]:
        """The networks of the group and of its tasks."""
        of_tasks = [network for task in self.tasks for network in task.resources.networks or ()]
        return [*(self.own_networks or ()), *of_tasks]


class Service(Struct, frozen=True, gc=False, rename="pascal"):
    """The newest version of a job of the type ``service``."""

    version: int
    datacenters: list[str]
    task_groups: list[Group]
    node_pool: str | None = None
    """None before Nomad 1.6."""
    constraints: list[Constraint] | None = None


_BODY = Decoder(Service)


def service_request(namespace: str, job_id: str) -> JobRequest[Service]:
    """Return the request for the specification of a service."""
    return JobRequest(job_path(namespace, job_id), lambda reply: _BODY.decode(reply.body), Capability.READ_JOB)
