"""What the allocations of a job show: which of them work, and the trouble of each allocation that does not."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations, Task
from nomad_exporter.jobs.read.endpoints.specification import Lifecycle, Specification
from nomad_exporter.jobs.read.endpoints.task_events import Streak
from nomad_exporter.jobs.read.model import Group
from nomad_exporter.jobs.read.troubles import Cause, Phase, Trouble

LOOP_FAILURES = 2
"""So many failures of a task, between which it has not run well, are a crash loop."""

_STATUS_CAUSES: Mapping[str, Cause] = {"lost": Cause.NODE_LOST, "unknown": Cause.NODE_DISCONNECTED}


def needs_lifecycles(allocations: Allocations) -> bool:
    """Return whether only the job's specification can tell if an allocation works. A poststop task is pending, too."""
    running = (allocation for allocation in allocations if allocation.is_live and allocation.status == "running")
    return any(task.state == "pending" for allocation in running for task in allocation.tasks)


def with_evidence(group: Group, allocations: Sequence[Allocation], specification: Specification | None) -> Group:
    """Return a group with the troubles of its ``allocations``, and with counts that follow their tasks.

    Nomad counts an allocation as running as soon as any task runs. Here it is starting until its main tasks and its
    sidecars run.
    """
    troubles = []
    stalled = 0
    canaries = 0
    for allocation in allocations:
        trouble = trouble_of(allocation, specification)
        if trouble:
            troubles.append(trouble)
        if not allocation.is_live or allocation.status != "running":
            continue
        is_stalled = trouble is not None and trouble.phase is Phase.STARTING
        stalled += is_stalled and not allocation.is_canary
        canaries += allocation.is_canary and not is_stalled
    running = None if group.running is None else max(0, group.running - stalled)
    starting = group.starting + stalled
    return replace(group, running=running, starting=starting, canaries=canaries, troubles=tuple(troubles))


def without_loops(group: Group, loops: Sequence[Trouble]) -> Group:
    """Return a group in which the allocations with these crash ``loops`` count neither as running nor as starting."""
    canaries = [loop for loop in loops if loop.group == group.name and loop.is_canary]
    others = [loop for loop in loops if loop.group == group.name and not loop.is_canary]
    if not canaries and not others:
        return group
    running = group.running or 0
    places = running + group.starting if group.wanted is None else max(group.wanted, running)
    # The counts can be newer than the loops, in which an allocation may have been waiting that runs by now.
    steady = min(running - _number_running(others), places - len(others))
    return replace(
        group,
        running=max(0, steady),
        starting=0 if others else group.starting,
        canaries=max(0, group.canaries - _number_running(canaries)),
    )


def _number_running(loops: Sequence[Trouble]) -> int:
    return sum(loop.phase is Phase.RUNNING for loop in loops)


def trouble_of(allocation: Allocation, specification: Specification | None = None) -> Trouble | None:
    """Return why an allocation does not work or has recently failed, or None if there is nothing to tell."""
    if allocation.is_live:
        return _of_live_allocation(allocation, specification)
    if allocation.status == "failed":
        return _of_failed_allocation(allocation)
    cause = _STATUS_CAUSES.get(allocation.status)
    if allocation.desired_status == "evict":
        cause = Cause.PREEMPTED
    if cause is None and allocation.is_migrated:
        cause = Cause.STOPPED
    if cause is None or allocation.has_finished:
        return None
    return of_whole_allocation(allocation, cause)


def of_whole_allocation(allocation: Allocation, cause: Cause) -> Trouble:
    """Return the trouble of an allocation that is gone for a cause that concerns no single task."""
    return Trouble(
        cause=cause,
        group=allocation.group,
        origin=allocation.origin,
        is_canary=allocation.is_canary,
        began=allocation.changed,
        last_change=allocation.changed,
    )


def _of_failed_allocation(allocation: Allocation) -> Trouble:
    trouble = of_whole_allocation(allocation, Cause.UNKNOWN)
    if allocation.is_replacement_planned and not allocation.is_outdated:
        trouble = replace(trouble, phase=Phase.AWAITING_REPLACEMENT)
    failing = _failing_task(allocation.tasks)
    return _with_failures(trouble, allocation, *failing) if failing else trouble


def _of_live_allocation(allocation: Allocation, specification: Specification | None) -> Trouble | None:
    lifecycles = specification.lifecycles.get(allocation.group, {}) if specification else {}
    is_stalled = allocation.status == "pending" or any(_is_missed(task, lifecycles) for task in allocation.tasks)
    last_step = max((allocation.created, *(task.last_step for task in allocation.tasks)))
    trouble = replace(
        of_whole_allocation(allocation, Cause.UNKNOWN),
        phase=Phase.STARTING if is_stalled else Phase.RUNNING,
        began=allocation.created,
        last_change=last_step,
    )
    for task in allocation.tasks:
        if task.waits_for and is_stalled:
            return replace(trouble, cause=Cause.TEMPLATE_WAITING, task=task.name, detail=task.waits_for)
    # A task that has failed once and runs again has healed.
    suspects = [task for task in allocation.tasks if task.state != "running" or _is_looping(task)]
    failing = _failing_task(suspects)
    if failing:
        return _with_failures(trouble, allocation, *failing)
    if not is_stalled:
        return replace(trouble, cause=Cause.UNHEALTHY) if allocation.is_unhealthy else None
    for task in allocation.tasks:
        if task.state == "running" and lifecycles.get(task.name) is Lifecycle.PRESTART:
            return replace(trouble, cause=Cause.PRESTART_WAITING, task=task.name)
    return trouble


def _is_missed(task: Task, lifecycles: Mapping[str, Lifecycle]) -> bool:
    """Return whether a main task or a sidecar is pending. An unknown task may be a poststop task until it has run."""
    if task.state != "pending":
        return False
    if task.name not in lifecycles:
        return task.last_step > 0
    return lifecycles[task.name] is Lifecycle.LASTING


def _is_looping(task: Task) -> bool:
    return task.streak is not None and task.streak.failures >= LOOP_FAILURES


def _failing_task(tasks: Sequence[Task]) -> tuple[Task, Streak] | None:
    """Return the task that does not run, or else the task with the newest step, among the tasks with failures."""
    failing = [(task, task.streak) for task in tasks if task.streak]
    return max(failing, key=lambda pair: (pair[0].state != "running", pair[0].last_step), default=None)


def _with_failures(trouble: Trouble, allocation: Allocation, task: Task, streak: Streak) -> Trouble:
    loop_until = 0.0
    if _is_looping(task) and trouble.phase is not Phase.GONE:
        loop_until = math.inf
        if task.state == "running":
            # The client's clock dates the start, and may be ahead. The servers' clock dates the change.
            loop_until = min(task.last_step, allocation.changed) + streak.recovery_seconds
    # The first failures may have left the events, but an allocation that never became healthy has failed from birth.
    began = min(streak.first_failure, allocation.created) if allocation.is_unhealthy else streak.first_failure
    return replace(
        trouble,
        cause=streak.cause,
        task=task.name,
        detail=streak.detail,
        origin=streak.origin,
        began=began,
        loop_until=loop_until,
    )
