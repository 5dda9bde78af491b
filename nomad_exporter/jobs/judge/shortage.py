"""Compares the running allocations of a service or a system job with those that should run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from nomad_exporter.base.text import format_list
from nomad_exporter.jobs.judge.states import Condition
from nomad_exporter.jobs.judge.texts import name_groups
from nomad_exporter.jobs.read.model import Group, Job, JobKind


@dataclass(frozen=True, slots=True)
class Shortage:
    """What a job lacks. The condition is ``OK`` if it lacks nothing."""

    condition: Condition
    groups: Sequence[Group]
    """The task groups that lack allocations."""
    finding: str

    @property
    def is_being_replaced(self) -> bool:
        """Whether an allocation is starting for each missing allocation of a service."""
        return all(_running(group) + group.starting >= (group.wanted or 0) for group in self.groups)


def has_counts(job: Job) -> bool:
    """Return whether the counts of all task groups of a service or a system job were read."""
    if not job.groups or any(group.running is None for group in job.groups):
        return False
    return job.kind is JobKind.SYSTEM or all(group.wanted is not None for group in job.groups)


def wanted_groups(job: Job) -> list[Group]:
    """Return the task groups that are not scaled to 0."""
    return [group for group in job.groups if group.wanted != 0]


def measure_service(job: Job) -> Shortage:
    """Return what a service lacks. Its counts must have been read."""
    groups = wanted_groups(job)
    short = [group for group in groups if _running(group) < (group.wanted or 0)]
    if not short:
        return Shortage(Condition.OK, (), _count_against_wanted(groups))
    short.sort(key=_running)  # The list in the finding is cut off, so groups that run nowhere come first.
    counts = [_count_against_wanted([group]) + name_groups(job, [group]) for group in short]
    return Shortage(_condition(short), short, format_list(counts))


def measure_system(job: Job) -> Shortage:
    """Return what a system job lacks. It has no wanted count, so only an allocation that Nomad knows can be missing."""
    groups = wanted_groups(job)
    short = [group for group in groups if not group.running or group.queued or group.disconnected]
    nowhere = [group for group in groups if not group.running]
    if nowhere:
        return Shortage(_condition(short), short, f"0 running{name_groups(job, nowhere)}")
    condition = Condition.DEGRADED if short or job.missing_nodes else Condition.OK
    return Shortage(condition, short, f"{sum(map(_running, groups))} running")


def _running(group: Group) -> int:
    return group.running or 0


def _condition(short: Sequence[Group]) -> Condition:
    """Return the condition of a job in which these groups lack allocations."""
    if any(not group.running and not group.starting for group in short):
        return Condition.DOWN
    if any(not group.running for group in short):
        return Condition.STARTING
    return Condition.DEGRADED


def _count_against_wanted(groups: Sequence[Group]) -> str:
    running = sum(map(_running, groups))
    wanted = sum(group.wanted or 0 for group in groups)
    if running > wanted:
        return f"{running} running, {wanted} wanted"
    return f"{running} of {wanted} running"
