"""The results of service checks as values, added up for each task group. ``jobs/checks/`` reads them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, StrEnum, auto

from msgspec import Struct, structs

from nomad_exporter.jobs.read.troubles import Origin
from nomad_exporter.nomad.failures import Failure


class Provider(StrEnum):
    """Who runs a check. The value is the label ``provider``."""

    NOMAD = "nomad"
    CONSUL = "consul"


class Omission(Enum):
    """Why the checks of a provider are not monitored."""

    ACLS = auto()
    """Clients would receive the jobs token, and the user has not agreed to that."""
    SWITCHED_OFF = auto()
    NO_CONSUL = auto()
    OTHER_CONSUL = auto()
    """Consul knows allocations of Nomad, but none of this region."""


class FailingCheck(Struct, frozen=True, kw_only=True, gc=False):
    """A check that keeps failing in one allocation. Its names can contain an allocation's ID, and are no labels."""

    provider: Provider
    service: str
    name: str
    origin: Origin
    began: float
    """The Unix time at which the exporter first saw the check fail."""


class GroupChecks(Struct, frozen=True, kw_only=True, gc=False):
    """How many running allocations of a task group have which result. Canaries of services do not count."""

    name: str
    allocations: int
    is_defined: bool = True
    """Whether the group's definition has been read. Until then, it is not known whether the group has checks."""
    passing: int = 0
    starting: int = 0
    """The allocations that start or restart, and do not pass their checks yet."""
    failing: int = 0
    """An allocation that was failing when it was last seen counts here, even while it is ``unknown``."""
    warning: int = 0
    """The ``failing`` allocations that have only Consul's status ``warning``, with which they still get requests."""
    unknown: int = 0
    recovered: int = 0
    """The allocations that Nomad has marked as unhealthy, but whose checks were seen passing since."""
    oldest_failure: FailingCheck | None = None
    was_healthy: bool = True
    """Whether one of the ``failing`` allocations was once judged as healthy, or has ``recovered``."""
    is_confirmed: bool = False
    """Whether a check has failed for long enough to notify somebody."""

    def with_starting(self, number: int) -> GroupChecks:
        """Return the results with so many more allocations that are starting."""
        return structs.replace(self, allocations=self.allocations + number, starting=self.starting + number)


class JobChecks(Struct, frozen=True, gc=False):
    """The task groups of a job that have monitored checks."""

    groups: tuple[GroupChecks, ...] = ()
    failure: Failure | None = None
    """Why results are unknown. None if none are unknown, or if the exporter only needs more reads."""

    @property
    def unknown(self) -> int:
        """The number of allocations whose results are unknown."""
        return sum(group.unknown for group in self.groups)


NO_CHECKS = JobChecks()


@dataclass(frozen=True, slots=True, kw_only=True)
class RegionChecks:
    """The checks of all jobs of a region. The value has no age, so it stays equal while no result changes."""

    by_job: Mapping[tuple[str, str], JobChecks] = field(default_factory=dict)
    """The jobs that have monitored checks, by their ``JobKey``."""
    monitored: frozenset[Provider] = frozenset()
    """The providers whose checks are read."""
    omissions: Mapping[Provider, Omission] = field(default_factory=dict)
    """The providers whose checks are not monitored, although jobs have such checks or may have them."""
    is_current: bool = True
    """False if there is no recent list of the allocations that have checks. Then any job may have a failing check."""
    failure: Failure | None = None
    """Why there is no such list. None if there is a list, or if no read has failed."""
    is_token_passed_on: bool = False
    """Whether clients receive the jobs token, because ACLs are on and Nomad's own checks are read."""


def as_outdated(checks: RegionChecks, failure: Failure | None) -> RegionChecks:
    """Return what is left of results that are no longer read. All are unknown, but a fault stays a fault."""
    by_job = {
        key: JobChecks(
            tuple(structs.replace(group, passing=0, starting=0, unknown=group.allocations) for group in job.groups),
            failure,
        )
        for key, job in checks.by_job.items()
    }
    return replace(checks, by_job=by_job, is_current=False, failure=failure)
