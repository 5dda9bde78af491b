"""The task groups in the specification of a job, which both ``/v1/job/ID`` and ``/v1/allocation/ID`` contain."""

from __future__ import annotations

from enum import Enum, StrEnum, auto

import msgspec
from msgspec import Struct

from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, Nanoseconds


class Lifecycle(Enum):
    """When a task is meant to run."""

    LASTING = auto()
    """A main task or a sidecar, without which the allocation does not work."""
    PRESTART = auto()
    """It must end before the main tasks start."""
    LATER = auto()
    """It runs once, after the main tasks have started or ended."""


class OnUpdate(StrEnum):
    """Which results of a check Nomad accepts as healthy."""

    REQUIRE_HEALTHY = "require_healthy"
    IGNORE_WARNINGS = "ignore_warnings"
    IGNORE = "ignore"


class Constraint(Struct, frozen=True, gc=False):
    """A ``constraint`` block."""

    left: str = msgspec.field(name="LTarget", default="")
    operator: str = msgspec.field(name="Operand", default="")
    right: str = msgspec.field(name="RTarget", default="")


class CheckBlock(Struct, gc=False, rename="pascal"):
    """A ``check`` block of a service."""

    name: Name = ""
    on_update: Name = ""
    interval: Nanoseconds = 0
    timeout: Nanoseconds = 0


class ServiceBlock(Struct, gc=False, rename="pascal"):
    """A ``service`` block of a task group or of a task."""

    name: Name = ""
    provider: Name = ""
    checks: list[CheckBlock] | None = None

    @property
    def check_provider(self) -> Provider:
        """Who runs the checks. A job from before Nomad 1.3 names no provider, and uses Consul."""
        return Provider.NOMAD if self.provider == Provider.NOMAD else Provider.CONSUL

    @property
    def can_fail(self) -> bool:
        """Whether the service has a check whose failure counts."""
        return any(check.on_update != OnUpdate.IGNORE for check in self.checks or ())


class _LifecycleBlock(Struct, gc=False, rename="pascal"):
    hook: Name = ""
    sidecar: bool = False


class _VaultBlock(Struct, gc=False):
    """A ``vault`` block, of which only the presence matters."""


class TaskBlock(Struct, gc=False, rename="pascal"):
    """A ``task`` block."""

    name: Name = ""
    driver: Name = ""
    lifecycle: _LifecycleBlock | None = None
    vault: _VaultBlock | None = None
    shutdown_delay: Nanoseconds = 0
    constraints: list[Constraint] | None = None
    services: list[ServiceBlock] | None = None

    @property
    def role(self) -> Lifecycle:
        """When the task is meant to run. Nomad accepts ``sidecar = true`` for a poststop task, and ignores it."""
        block = self.lifecycle
        if block is None or (block.sidecar and block.hook != "poststop"):
            return Lifecycle.LASTING
        return Lifecycle.PRESTART if block.hook == "prestart" else Lifecycle.LATER


class StrategyBlock(Struct, gc=False, rename="pascal"):
    """An ``update`` or a ``migrate`` block."""

    health_check: Name = "checks"
    healthy_deadline: Nanoseconds = 0


class _VolumeBlock(Struct, gc=False, rename="pascal"):
    type: Name = ""


class _DiskBlock(Struct, gc=False, rename="pascal"):
    migrate: bool = False


class GroupBlock(Struct, gc=False, rename="pascal"):
    """A ``group`` block."""

    name: Name = ""
    count: Count = 1
    constraints: list[Constraint] | None = None
    tasks: list[TaskBlock] | None = None
    services: list[ServiceBlock] | None = None
    update: StrategyBlock | None = None
    migrate: StrategyBlock | None = None
    shutdown_delay: Nanoseconds | None = None
    volumes: dict[Name, _VolumeBlock] | None = None
    ephemeral_disk: _DiskBlock | None = None

    @property
    def has_csi_volume(self) -> bool:
        return any(volume.type == "csi" for volume in (self.volumes or {}).values())

    @property
    def migrates_data(self) -> bool:
        return self.ephemeral_disk is not None and self.ephemeral_disk.migrate

    @property
    def needs_other_machines(self) -> bool:
        """Whether an allocation can wait without any event for Vault, for a CSI volume, or for its migrated data."""
        return self.has_csi_volume or self.migrates_data or any(task.vault is not None for task in self.tasks or ())

    @property
    def strategies(self) -> list[StrategyBlock]:
        """How Nomad judges the start of an allocation: by ``update`` in a deployment, and otherwise by ``migrate``."""
        return [strategy for strategy in (self.update, self.migrate) if strategy]

    @property
    def lasting_services(self) -> list[ServiceBlock]:
        """The services of the group itself, of its main tasks and of its sidecars."""
        services = list(self.services or ())
        for task in self.tasks or ():
            if task.role is Lifecycle.LASTING:
                services += task.services or ()
        return services

    @property
    def check_providers(self) -> frozenset[Provider]:
        """Who runs the checks whose failure counts."""
        return frozenset(service.check_provider for service in self.lasting_services if service.can_fail)
