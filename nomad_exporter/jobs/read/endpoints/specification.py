"""``/v1/job/ID``: the specification of a job, of which only a few facts without secrets are decoded."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from functools import partial
from typing import Annotated

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, job_path, shown
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Capability, Schedule
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply

CRONS_LIMIT = 100
"""The maximum number of cron expressions of a job."""

DEFAULT_HEALTHY_DEADLINE = 300.0
"""The seconds that Nomad gives an allocation to become healthy, unless the job sets a ``healthy_deadline``."""


class Lifecycle(Enum):
    """When a task is meant to run."""

    LASTING = auto()
    """A main task or a sidecar, without which the allocation does not work."""
    PRESTART = auto()
    """It must end before the main tasks start."""
    LATER = auto()
    """It runs once, after the main tasks have started or ended."""


class Specification(Struct, frozen=True, gc=False):
    """What is kept of a specification."""

    schedule: Schedule
    lifecycles: Mapping[str, Mapping[str, Lifecycle]]
    """The lifecycle by the name of the task group and the name of the task."""
    drivers: Mapping[str, tuple[str, ...]]
    """The sorted drivers of the tasks, by the name of the task group."""
    check_providers: Mapping[str, frozenset[Provider]]
    """Who runs the checks whose failure counts, by the name of the task group."""
    judged_by_tasks: frozenset[str] = frozenset()
    """The task groups whose health depends on nothing but their tasks: on no check, and on no operator."""
    is_scaled_to_zero: bool = False


_UNKNOWN_SCHEDULE = Schedule(crons=())
_UNKNOWN = Specification(_UNKNOWN_SCHEDULE, {}, {}, {})


class _Periodic(Struct, rename="pascal"):
    enabled: bool = True
    prohibit_overlap: bool = False
    spec_type: Name = "cron"
    spec: Name = ""
    specs: Annotated[list[Name], msgspec.Meta(max_length=CRONS_LIMIT)] | None = None
    time_zone: Name = ""


class _Hook(Struct, rename="pascal"):
    hook: Name = ""
    sidecar: bool = False


class _Check(Struct, rename="pascal"):
    on_update: Name = ""


class _CheckedService(Struct, rename="pascal"):
    provider: Name = ""
    checks: list[_Check] | None = None


class _Update(Struct, rename="pascal"):
    health_check: Name = ""


class _Task(Struct, rename="pascal"):
    name: Name = ""
    driver: Name = ""
    lifecycle: _Hook | None = None
    services: list[_CheckedService] | None = None


class _Group(Struct, rename="pascal"):
    name: Name = ""
    count: Count = 1
    tasks: list[_Task] | None = None
    services: list[_CheckedService] | None = None
    update: _Update | None = None


class _SpecificationBody(Struct, rename="pascal"):
    id: Name = msgspec.field(name="ID", default="")
    periodic: _Periodic | None = None
    task_groups: list[_Group] | None = None


_BODY = Decoder(_SpecificationBody)


def specification_request(job: ListedJob) -> JobRequest[Specification]:
    """Return the request for the specification of a job or a run."""
    return JobRequest(
        job_path(job.namespace, job.id), partial(_decode, job.id), Capability.READ_JOB, statuses=(200, 404)
    )


def _decode(job_id: str, reply: Reply) -> Specification:
    # Nomad takes the end of an ID such as "db/scale" for an endpoint, and then answers about something else.
    is_other_endpoint = "/" in job_id and not reply.body.startswith(b"{")
    if is_other_endpoint or reply.body.startswith(b"job not found"):
        return _UNKNOWN
    body = _BODY.decode(reply.body)
    if body.id != job_id:
        return _UNKNOWN
    groups = {shown(group.name): group for group in body.task_groups or ()}
    return Specification(
        schedule=_schedule(body.periodic),
        lifecycles={name: _lifecycles(group) for name, group in groups.items()},
        drivers={name: _drivers(group) for name, group in groups.items()},
        check_providers={name: _check_providers(group) for name, group in groups.items()},
        judged_by_tasks=frozenset(name for name, group in groups.items() if _is_judged_by_tasks(group)),
        is_scaled_to_zero={group.count for group in groups.values()} == {0},
    )


def _is_judged_by_tasks(group: _Group) -> bool:
    is_manual = group.update is not None and group.update.health_check == "manual"
    return not is_manual and not _check_providers(group)


def _check_providers(group: _Group) -> frozenset[Provider]:
    lasting = [task for task in group.tasks or () if _lifecycle(task.lifecycle) is Lifecycle.LASTING]
    services = [*(group.services or ()), *(service for task in lasting for service in task.services or ())]
    checked = [each for each in services if any(check.on_update != "ignore" for check in each.checks or ())]
    return frozenset(Provider.NOMAD if each.provider == Provider.NOMAD else Provider.CONSUL for each in checked)


def _lifecycles(group: _Group) -> Mapping[str, Lifecycle]:
    return {shown(task.name): _lifecycle(task.lifecycle) for task in group.tasks or ()}


def _drivers(group: _Group) -> tuple[str, ...]:
    return tuple(sorted({shown(task.driver) for task in group.tasks or () if task.driver}))


def _lifecycle(hook: _Hook | None) -> Lifecycle:
    if hook is None or (hook.sidecar and hook.hook != "poststop"):
        return Lifecycle.LASTING
    return Lifecycle.PRESTART if hook.hook == "prestart" else Lifecycle.LATER


def _schedule(periodic: _Periodic | None) -> Schedule:
    if periodic is None:
        return _UNKNOWN_SCHEDULE
    return Schedule(
        crons=_crons(periodic),
        time_zone=printable(periodic.time_zone) or "UTC",
        is_enabled=periodic.enabled,
        prohibits_overlap=periodic.prohibit_overlap,
    )


def _crons(periodic: _Periodic) -> tuple[str, ...]:
    if periodic.spec_type != "cron":
        return ()
    # Nomad 1.6.2 has added the list Specs. The single Spec still takes precedence.
    expressions = periodic.specs or []
    if periodic.spec:
        expressions = [periodic.spec]
    return tuple(printable(expression) for expression in expressions)
