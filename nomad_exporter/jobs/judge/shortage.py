"""Compares the running allocations of a service or a system job with those that should run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from nomad_exporter.base.text import format_list
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.texts import name_groups
from nomad_exporter.jobs.read.evidence import without_held_back, without_loops
from nomad_exporter.jobs.read.model import Group, Job, JobKind
from nomad_exporter.jobs.read.troubles import Trouble


@dataclass(frozen=True, slots=True)
class Shortage:
    """What a job lacks. The condition is ``OK`` if it lacks nothing."""

    condition: Condition
    groups: Sequence[Group]
    """The task groups that lack allocations."""
    finding: str

    @property
    def is_being_replaced(self) -> bool:
        """Whether an allocation is starting for each missing allocation."""
        return all(_running(group) + group.starting >= (group.wanted or 0) for group in self.groups)


def has_counts(job: Job) -> bool:
    """Return whether the counts of all task groups of a service or a system job were read."""
    if not job.groups or any(group.running is None for group in job.groups):
        return False
    return job.kind is JobKind.SYSTEM or all(group.wanted is not None for group in job.groups)


def wanted_groups(job: Job) -> list[Group]:
    """Return the task groups that are neither scaled to 0 nor drained."""
    return [group for group in job.groups if group.wanted != 0 and not group.is_drained]


def measure_shortage(job: Job, loops: Sequence[Trouble], failed_starts: Sequence[Trouble]) -> Shortage:
    """Return what a job lacks. Its counts must have been read.

    An allocation with one of the ``loops`` counts neither as running nor as starting, so the result does not alternate.
    """
    groups = [without_held_back(without_loops(group, loops), failed_starts) for group in wanted_groups(job)]
    verb = "running steadily" if any(loop.costs_an_allocation for loop in loops) else "running"
    if job.kind is JobKind.SERVICE:
        return _of_service(job, groups, verb)
    # A system job starts on every new client. Only its allocations can tell such a start from a loop.
    troubled = {trouble.group for trouble in (*loops, *failed_starts) if trouble.costs_an_allocation}
    if not job.has_details:
        troubled = {group.name for group in groups if group.starting}
    return _of_system_job(job, groups, troubled, verb)


def _of_service(job: Job, groups: Sequence[Group], verb: str) -> Shortage:
    short = [group for group in groups if _running(group) < (group.wanted or 0)]
    if not short:
        return Shortage(Condition.OK, (), _count_against_wanted(groups, verb))
    short.sort(key=_running)  # The list in the finding is cut off, so groups that run nowhere come first.
    counts = [_count_against_wanted([group], verb) + name_groups(job, [group]) for group in short]
    return Shortage(_condition(short), short, format_list(counts))


def _of_system_job(job: Job, groups: Sequence[Group], troubled: set[str], verb: str) -> Shortage:
    """Return what a system job lacks. It has no wanted count, so only an allocation that Nomad knows can be missing."""
    short = [group for group in groups if _lacks_a_node(group) or group.name in troubled]
    nowhere = [group for group in groups if not group.running]
    if nowhere:
        return Shortage(_condition(short), short, f"0 {verb}{name_groups(job, nowhere)}")
    condition = Condition.DEGRADED if short or job.missing_nodes else Condition.OK
    return Shortage(condition, short, f"{sum(map(_running, groups))} {verb}")


def _lacks_a_node(group: Group) -> bool:
    return not group.running or bool(group.queued or group.disconnected)


def _running(group: Group) -> int:
    return group.running or 0


def _condition(short: Sequence[Group]) -> Condition:
    """Return the condition of a job in which these groups lack allocations."""
    nowhere = [group for group in short if not group.running and not group.canaries]
    if any(not group.starting for group in nowhere):
        return Condition.DOWN
    return Condition.STARTING if nowhere else Condition.DEGRADED


def _count_against_wanted(groups: Sequence[Group], verb: str) -> str:
    running = sum(map(_running, groups))
    wanted = sum(group.wanted or 0 for group in groups)
    if running > wanted:
        return f"{running} {verb}, {wanted} wanted"
    return f"{running} of {wanted} {verb}"
