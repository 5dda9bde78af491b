"""The life of one task on its client: starts, exits, the restart policy, and the events of all that; pure functions."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model.jobs.specs import Behavior, Restart
from nomad_sim.model.jobs.state import DEAD, PENDING, RUNNING, Event, Happening, Task
from nomad_sim.model.timing import Timing

MAX_EVENTS = 10
"""Nomad keeps so many events of a task."""


def note(task: Task, now: float, *happenings: Happening) -> Task:
    """Return the task with further events, and without those for which there is no more room."""
    events = (*task.events, *(Event(happening, now) for happening in happenings))
    return replace(task, events=events[-MAX_EVENTS:])


def advance_pending(task: Task, now: float, timing: Timing) -> Task:
    """Return a pending task after its start, if that is due. No other task must hold it back."""
    if task.restarts:
        return _start(task, now) if now - task.since >= timing.restart_delay else task
    if task.events[-1].happening is Happening.RECEIVED:
        task = note(task, now, Happening.SET_UP)
    if task.behavior is not Behavior.WAITS_FOR_TEMPLATE:
        return _start(task, now)
    is_reported = any(event.happening is Happening.TEMPLATE_WAITS for event in task.events)
    return task if is_reported else note(task, now, Happening.TEMPLATE_WAITS)


def advance_running(task: Task, policy: Restart, now: float, timing: Timing, *, is_meant_to_end: bool) -> Task:
    """Return a running task after its exit, if that is due."""
    uptime = now - task.since
    if task.behavior is Behavior.EXITS:
        return _restart_or_fail(note(task, now, Happening.CRASHED), policy, now)
    if task.behavior is Behavior.LEAKS and uptime >= timing.time_to_fill_memory:
        killed = replace(note(task, now, Happening.OUT_OF_MEMORY), memory_kills=task.memory_kills + 1)
        return _restart_or_fail(killed, policy, now)
    if is_meant_to_end and task.behavior is Behavior.WORKS and uptime >= timing.batch_duration:
        return replace(note(task, now, Happening.FINISHED), state=DEAD, since=now)
    return task


def kill(task: Task, now: float, *reasons: Happening) -> Task:
    """Return the task after its client has killed it. The events begin with the ``reasons``."""
    if task.state == DEAD:
        return task
    task = note(task, now, *reasons, Happening.KILLING)
    if task.state == RUNNING:
        task = note(task, now, Happening.INTERRUPTED, Happening.KILLED)
    return replace(task, state=DEAD, since=now)


def _start(task: Task, now: float) -> Task:
    return replace(note(task, now, Happening.STARTED), state=RUNNING, since=now, started=now)


def _restart_or_fail(task: Task, policy: Restart, now: float) -> Task:
    if task.restarts < policy.value:
        restarting = note(task, now, Happening.RESTARTING)
        return replace(restarting, state=PENDING, since=now, restarts=task.restarts + 1, restarted=now)
    refusal = Happening.NO_RESTARTS_ALLOWED if policy is Restart.NEVER else Happening.RESTARTS_USED_UP
    return replace(note(task, now, refusal), state=DEAD, since=now, has_failed=True)
