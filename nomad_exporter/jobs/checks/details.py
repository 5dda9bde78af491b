"""``/v1/allocation/ID``: which checks the allocation's version of its job defines, and when the allocation started."""

from __future__ import annotations

import glob
import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.checks.allocations import AllocationList, CheckedAllocation
from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.fields import Name, Nanoseconds, escape, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.task_groups import CheckBlock, GroupBlock, Lifecycle, ServiceBlock
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.jobs.read.troubles import DEFAULT_HEALTHY_DEADLINE
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply

_STARTS = frozenset({"Restart Signaled", "Restarting", "Started"})
"""The events of a start. A restart begins with the signal, after which the task may take long to stop."""

_VARIABLE = re.compile(r"\$\{[^}]*\}")


class ConsulCheck(Struct, frozen=True, kw_only=True, gc=False):
    """A check that a job registers in Consul. Its names are shell patterns, because a client fills in variables."""

    service: str
    name: str
    on_update: str
    period: float
    """The longest time between the ends of two runs, in seconds."""


class GroupDefinition(Struct, frozen=True, kw_only=True, gc=False):
    """What a version of a job says about the checks of a task group."""

    providers: frozenset[Provider] = frozenset()
    """The providers that run a check whose failure counts."""
    consul_checks: tuple[ConsulCheck, ...] = ()
    consul_services: frozenset[str] = frozenset()
    """The patterns of the services in Consul that have a check whose failure counts."""
    longest_consul_period: float = 0.0
    start_seconds: float = DEFAULT_HEALTHY_DEADLINE
    """How long an allocation may take to pass its checks after a start."""
    is_health_by_checks: bool = True
    """False if Nomad can call an allocation healthy before it answers, as with ``health_check = "task_states"``."""
    shutdown_delay: float = 0.0
    """For how many seconds the group's services are out of Consul before any task shows a restart."""
    ending_tasks: frozenset[str] = frozenset()
    """The tasks that are meant to end, such as prestart tasks. Their checks do not count."""


class AllocationDetails(Struct, frozen=True, kw_only=True, gc=False):
    """The details of one allocation, as of its change at the Unix time ``changed``."""

    changed: float
    groups: Mapping[str, GroupDefinition]
    """All task groups of the job, by name."""
    last_start: float
    """The Unix time at which a task last started, or began to restart."""
    is_start_judged: bool
    """Whether Nomad has declared that start to be over, because the checks passed or took too long."""
    is_restarting: bool
    """Whether a main task or a sidecar stops for a restart, or waits for its start."""
    healthy_at: float
    """The Unix time at which Nomad judged the allocation as healthy by its checks. Infinity if it has not."""


Version = tuple[JobKey, int]

_NO_DEFINITION = GroupDefinition()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class KnownDetails:
    """The details that were read of running allocations."""

    by_id: Mapping[str, AllocationDetails] = field(default_factory=dict)
    samples: Mapping[Version, str] = field(default_factory=dict)
    """The ID of the allocation that stands for a version of a job.

    If a job is purged and submitted again, its versions begin at 0 again. So a version's definition is kept only while
    the allocation from which it was read still runs.
    """
    complete_for: AllocationList | None = None
    """The list of allocations for which these details were read, if each version in that list has a sample."""

    def definition_of(self, allocation: CheckedAllocation) -> GroupDefinition | None:
        """Return the definition of an allocation's task group, or None if its version of the job was not read."""
        sample = self.samples.get((allocation.job, allocation.version))
        if sample is None:
            return None
        return self.by_id[sample].groups.get(allocation.group, _NO_DEFINITION)

    def current(self, allocation: CheckedAllocation) -> AllocationDetails | None:
        """Return the details of an allocation, unless the allocation has changed since they were read."""
        details = self.by_id.get(allocation.id)
        return details if details and details.changed == allocation.changed else None


def read_details(
    session: JobSession, allocations: AllocationList, wanted: Iterable[CheckedAllocation], previous: KnownDetails
) -> KnownDetails:
    """Read the details of the ``wanted`` allocations, and of one allocation for each unknown version of a job.

    Return ``previous`` itself if the allocations are the same and nothing is left to read.
    """
    unread = {each.id: each for each in wanted if previous.current(each) is None}
    if previous.complete_for is allocations and not unread:
        return previous
    running = allocations.by_id
    by_id = {id_: details for id_, details in previous.by_id.items() if id_ in running}
    samples = {
        version: id_
        for version, id_ in previous.samples.items()
        if id_ in running and running[id_].version == version[1]
    }
    one_of_each_version = {(each.job, each.version): each for each in running.values()}
    unread.update((each.id, each) for version, each in one_of_each_version.items() if version not in samples)
    for allocation, details in session.get_singles(unread.values(), _request):
        if isinstance(details, Failure):
            session.report(details)
        elif details:
            by_id[allocation.id] = details
            samples.setdefault((allocation.job, allocation.version), allocation.id)
    is_complete = one_of_each_version.keys() <= samples.keys()
    return KnownDetails(by_id=by_id, samples=samples, complete_for=allocations if is_complete else None)


def _request(allocation: CheckedAllocation) -> JobRequest[AllocationDetails | None]:
    path = f"/v1/allocation/{escape(allocation.id)}?namespace={escape(allocation.namespace)}"
    return JobRequest(path, partial(_decode, allocation), statuses=(200, 404))


class _Job(Struct, gc=False, rename="pascal"):
    task_groups: list[GroupBlock] | None = None


class _Event(Struct, gc=False, rename="pascal"):
    type: Name = ""
    time: Nanoseconds = 0


class _TaskEvents(Struct, gc=False, rename="pascal"):
    state: Name = ""
    events: list[_Event] | None = None

    @property
    def is_restarting(self) -> bool:
        steps = [event.type for event in self.events or () if event.type in _STARTS]
        return self.state == "pending" or steps[-1:] == ["Restart Signaled"]


class _DeploymentHealth(Struct, gc=False, rename="pascal"):
    healthy: bool | None = None
    timestamp: Annotated[datetime, Meta(tz=True)] | None = None


class _AllocationBody(Struct, gc=False, rename="pascal"):
    job: _Job
    task_states: dict[str, _TaskEvents] | None = None
    deployment_status: _DeploymentHealth | None = None


_BODY = BoundedDecoder(Decoder(_AllocationBody))


def _decode(allocation: CheckedAllocation, reply: Reply) -> AllocationDetails | None:
    if reply.body.startswith(b"alloc not found"):
        return None
    body = _BODY.decode(reply.body)
    groups = {shown(group.name): _definition(group) for group in body.job.task_groups or ()}
    group = groups.get(allocation.group, _NO_DEFINITION)
    states = body.task_states or {}
    events = [event for state in states.values() for event in state.events or ()]
    starts = [to_seconds(event.time) for event in events if event.type in _STARTS]
    last_start = max(starts, default=allocation.origin.created)
    return AllocationDetails(
        changed=allocation.changed,
        groups=groups,
        last_start=last_start,
        is_start_judged=_is_judged_since(last_start, body.deployment_status, group),
        is_restarting=any(state.is_restarting for name, state in states.items() if name not in group.ending_tasks),
        healthy_at=_healthy_at(body.deployment_status, group),
    )


def _healthy_at(status: _DeploymentHealth | None, group: GroupDefinition) -> float:
    if status and status.healthy and status.timestamp and group.is_health_by_checks:
        return status.timestamp.timestamp()
    return math.inf


def _is_judged_since(start: float, status: _DeploymentHealth | None, group: GroupDefinition) -> bool:
    if status is None or status.healthy is None or status.timestamp is None or status.timestamp.timestamp() < start:
        return False
    return not status.healthy or group.is_health_by_checks


def _definition(group: GroupBlock) -> GroupDefinition:
    in_consul = [service for service in group.lasting_services if service.check_provider is Provider.CONSUL]
    consul_checks = [_consul_check(service, check) for service in in_consul for check in service.checks or ()]
    deadline = max((strategy.healthy_deadline for strategy in group.strategies), default=0)
    return GroupDefinition(
        providers=group.check_providers,
        consul_checks=tuple(consul_checks),
        consul_services=frozenset(_as_pattern(service.name) for service in in_consul if service.can_fail),
        longest_consul_period=max((check.period for check in consul_checks), default=0.0),
        start_seconds=to_seconds(deadline) or DEFAULT_HEALTHY_DEADLINE,
        is_health_by_checks=all(strategy.health_check == "checks" for strategy in group.strategies),
        shutdown_delay=to_seconds(group.shutdown_delay or 0),
        ending_tasks=frozenset(task.name for task in group.tasks or () if task.role is not Lifecycle.LASTING),
    )


def _consul_check(service: ServiceBlock, check: CheckBlock) -> ConsulCheck:
    return ConsulCheck(
        service=_as_pattern(service.name),
        name=_as_pattern(check.name),
        on_update=check.on_update,
        period=to_seconds(check.interval + check.timeout),
    )


def _as_pattern(name: str) -> str:
    """Return a shell pattern in which only the variables of a name, such as ``${NOMAD_ALLOC_ID}``, are wildcards."""
    return "*".join(glob.escape(part) for part in _VARIABLE.split(name))
