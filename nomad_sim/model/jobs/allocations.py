"""What the clients report about an allocation as time passes; pure functions.

A client counts as working until the servers mark its node as down or disconnected.
"""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model.jobs import tasks
from nomad_sim.model.jobs.specs import BATCH, Behavior, TaskKind
from nomad_sim.model.jobs.state import COMPLETE, DEAD, FAILED, LOST, PENDING, RUNNING, Allocation, Happening, Task
from nomad_sim.model.nodes import READY, Node
from nomad_sim.model.timing import Timing


def advance(allocation: Allocation, job_type: str, node: Node | None, now: float, timing: Timing) -> Allocation:
    """Return a live allocation after its next change, if that is due. After a restore, its node may be gone."""
    if node is None or node.status != READY:
        # No client reports the end of the tasks, so they keep their states.
        return replace(allocation, status=LOST, is_stopped=True, changed=now)
    if _is_drained(allocation, job_type, node):
        return replace(stop(allocation, now), is_migrated=True)
    if now - allocation.created < timing.task_start:
        return allocation
    after = _advance_tasks(allocation, job_type, now, timing)
    if job_type != BATCH and after.is_healthy is None:
        after = _judge_health(after, now, timing)
    return allocation if after == allocation else replace(after, changed=now)


def stop(allocation: Allocation, now: float) -> Allocation:
    """Return the allocation after the servers have stopped it. Nomad calls it complete, like one that has finished."""
    killed = tuple(tasks.kill(task, now) for task in _received_tasks(allocation))
    return replace(allocation, tasks=killed, status=COMPLETE, is_stopped=True, changed=now)


def is_steady(allocation: Allocation) -> bool:
    """Return whether a live allocation stays as it is until something else changes."""
    do_tasks_work = all(task.behavior is Behavior.WORKS and task.state != PENDING for task in allocation.tasks)
    return do_tasks_work and allocation.is_healthy is not None


def _is_drained(allocation: Allocation, job_type: str, node: Node) -> bool:
    if node.last_drain is None or allocation.created > node.last_drain.started:
        return False
    # A drain lets batch jobs finish until its deadline.
    return job_type != BATCH or not node.is_draining


def _received_tasks(allocation: Allocation) -> list[Task]:
    created = allocation.created
    return [task if task.events else tasks.note(task, created, Happening.RECEIVED) for task in allocation.tasks]


def _advance_tasks(allocation: Allocation, job_type: str, now: float, timing: Timing) -> Allocation:
    is_prepared = all(task.state == DEAD for task in allocation.tasks if task.kind is TaskKind.PRESTART)

    def advanced(task: Task) -> Task:
        if task.state == RUNNING:
            is_meant_to_end = job_type == BATCH or task.kind is TaskKind.PRESTART
            return tasks.advance_running(task, allocation.restart, now, timing, is_meant_to_end=is_meant_to_end)
        if task.state == PENDING and (is_prepared or task.kind is not TaskKind.MAIN):
            return tasks.advance_pending(task, now, timing)
        return task

    after = tuple(map(advanced, _received_tasks(allocation)))
    if any(task.has_failed for task in after):
        after = tuple(tasks.kill(task, now, Happening.SIBLING_FAILED) for task in after)
    return replace(allocation, tasks=after, status=_client_status(after))


def _client_status(own_tasks: tuple[Task, ...]) -> str:
    """Return the status of an allocation. It is running as soon as any of its tasks runs."""
    if any(task.has_failed for task in own_tasks):
        return FAILED
    states = {task.state for task in own_tasks}
    return next((state for state in (RUNNING, PENDING) if state in states), COMPLETE)


def _judge_health(allocation: Allocation, now: float, timing: Timing) -> Allocation:
    def is_healthy(task: Task) -> bool:
        has_lasted = task.state == RUNNING and now - task.since >= timing.min_healthy_time
        return has_lasted and task.behavior is not Behavior.FAILS_CHECK

    if all(is_healthy(task) for task in allocation.tasks if task.kind is not TaskKind.PRESTART):
        return replace(allocation, is_healthy=True, judged=now)
    if allocation.status != FAILED and now - allocation.watched_since < timing.healthy_deadline:
        return allocation
    noted = tuple(tasks.note(task, now, Happening.UNHEALTHY) for task in allocation.tasks)
    return replace(allocation, tasks=noted, is_healthy=False, judged=now)
