"""``/v1/job/ID``: the specification of a job, of which only a few facts without secrets are decoded."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Annotated

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, Nanoseconds, job_path, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint, GroupBlock, Lifecycle
from nomad_exporter.jobs.read.model import PeriodicSchedule
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

CRONS_LIMIT = 100
"""The maximum number of cron expressions of a job."""


class WantedClients(Struct, frozen=True, gc=False):
    """The clients on which a system job should run. The values of constraints may be private, and are never shown."""

    datacenters: tuple[str, ...]
    node_pool: str | None
    constraints: Mapping[str, tuple[Constraint, ...]]
    """The constraints of the job, a task group and its tasks together, by the name of the task group."""


class Specification(Struct, frozen=True, gc=False):
    """What is kept of a specification."""

    schedule: PeriodicSchedule
    lifecycles: Mapping[str, Mapping[str, Lifecycle]]
    """The lifecycle by the name of the task group and the name of the task."""
    drivers: Mapping[str, tuple[str, ...]]
    """The sorted drivers of the tasks, by the name of the task group."""
    check_providers: Mapping[str, frozenset[Provider]]
    """Who runs the checks whose failure counts, by the name of the task group."""
    judged_by_tasks: frozenset[str] = frozenset()
    """The task groups whose health depends on nothing but their tasks: on no check, and on no operator."""
    self_contained: frozenset[str] = frozenset()
    """The task groups that need neither Vault, nor a CSI volume, nor migrated data in order to start."""
    with_csi_volumes: frozenset[str] = frozenset()
    """The task groups that mount a CSI volume, except those whose start may also wait for migrated data."""
    longest_shutdown_delay: float = 0.0
    """The longest ``shutdown_delay`` of its tasks, in seconds. A task runs for so long after the event ``Killing``."""
    counts: Mapping[str, int] = msgspec.field(default_factory=dict)
    """The count by the name of the task group. Empty if the specification is not known."""
    version: int = 0
    stable_version: int | None = None
    """The job's version, if its deployment has succeeded."""
    stagger: float = 0.0
    """The seconds between two steps in the update of a system job that has no deployment."""
    wanted_clients: WantedClients | None = None
    """None unless the job is a system job."""

    @property
    def is_scaled_to_zero(self) -> bool:
        """Whether every task group has the count 0."""
        return set(self.counts.values()) == {0}


_UNKNOWN_SCHEDULE = PeriodicSchedule(crons=())
_UNKNOWN = Specification(_UNKNOWN_SCHEDULE, {}, {}, {})


class PeriodicBlock(Struct, frozen=True, gc=False, rename="pascal"):
    """A ``periodic`` block."""

    enabled: bool = True
    prohibit_overlap: bool = False
    spec_type: Name = "cron"
    spec: Name = ""
    specs: list[Name] | None = None
    time_zone: Name = ""

    @property
    def crons(self) -> tuple[str, ...]:
        """The cron expressions. Nomad 1.6.2 has added the list Specs, and the single Spec still takes precedence."""
        if self.spec_type != "cron":
            return ()
        return (self.spec,) if self.spec else tuple(self.specs or ())


class _KeptPeriodic(PeriodicBlock, frozen=True):
    """A block whose expressions stay in memory between polls, and therefore have a limit."""

    specs: Annotated[list[Name], msgspec.Meta(max_length=CRONS_LIMIT)] | None = None


class _UpdateBlock(Struct, gc=False, rename="pascal"):
    stagger: Nanoseconds = 0


class _SpecificationBody(Struct, rename="pascal"):
    id: Name = msgspec.field(name="ID", default="")
    version: Count = 0
    stable: bool = False
    type: Name = ""
    datacenters: list[str] | None = None
    node_pool: str | None = None
    constraints: list[Constraint] | None = None
    update: _UpdateBlock | None = None
    periodic: _KeptPeriodic | None = None
    task_groups: list[GroupBlock] | None = None


_BODY = BoundedDecoder(Decoder(_SpecificationBody))


def specification_request(job: ListedJob) -> JobRequest[Specification]:
    """Return the request for the specification of a job or a run."""
    return JobRequest(job_path(job.namespace, job.id), partial(_decode, job.id), statuses=(200, 404))


def _decode(job_id: str, reply: Reply) -> Specification:
    # Nomad takes the end of an ID such as "db/scale" for an endpoint, and then answers about something else.
    is_other_endpoint = "/" in job_id and not reply.body.startswith(b"{")
    if is_other_endpoint or reply.body.startswith(b"job not found"):
        return _UNKNOWN
    body = _BODY.decode(reply.body)
    if body.id != job_id:
        return _UNKNOWN
    groups = {shown(group.name): group for group in body.task_groups or ()}
    shutdown_delays = (task.shutdown_delay for group in groups.values() for task in group.tasks or ())
    return Specification(
        schedule=_schedule(body.periodic),
        lifecycles={name: _lifecycles(group) for name, group in groups.items()},
        drivers={name: _drivers(group) for name, group in groups.items()},
        check_providers={name: group.check_providers for name, group in groups.items()},
        judged_by_tasks=frozenset(name for name, group in groups.items() if _is_judged_by_tasks(group)),
        self_contained=frozenset(name for name, group in groups.items() if not group.needs_other_machines),
        with_csi_volumes=frozenset(
            name for name, group in groups.items() if group.has_csi_volume and not group.migrates_data
        ),
        longest_shutdown_delay=to_seconds(max(shutdown_delays, default=0)),
        counts={name: group.count for name, group in groups.items()},
        version=body.version,
        stable_version=body.version if body.stable else None,
        stagger=to_seconds(body.update.stagger) if body.update else 0.0,
        wanted_clients=_wanted_clients(body, groups) if body.type == "system" else None,
    )


def _wanted_clients(body: _SpecificationBody, groups: Mapping[str, GroupBlock]) -> WantedClients:
    constraints = {}
    for name, group in groups.items():
        of_tasks = [constraint for task in group.tasks or () for constraint in task.constraints or ()]
        constraints[name] = (*(body.constraints or ()), *(group.constraints or ()), *of_tasks)
    return WantedClients(tuple(body.datacenters or ["*"]), body.node_pool, constraints)


def _is_judged_by_tasks(group: GroupBlock) -> bool:
    is_manual = group.update is not None and group.update.health_check == "manual"
    return not is_manual and not group.check_providers


def _lifecycles(group: GroupBlock) -> Mapping[str, Lifecycle]:
    return {shown(task.name): task.role for task in group.tasks or ()}


def _drivers(group: GroupBlock) -> tuple[str, ...]:
    return tuple(sorted({shown(task.driver) for task in group.tasks or () if task.driver}))


def _schedule(periodic: PeriodicBlock | None) -> PeriodicSchedule:
    if periodic is None:
        return _UNKNOWN_SCHEDULE
    return PeriodicSchedule(
        crons=tuple(map(printable, periodic.crons)),
        time_zone=printable(periodic.time_zone) or "UTC",
        is_enabled=periodic.enabled,
        prohibits_overlap=periodic.prohibit_overlap,
    )
