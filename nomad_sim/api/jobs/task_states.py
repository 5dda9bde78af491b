"""The states and events of tasks as Nomad's JSON."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from nomad_sim import go
from nomad_sim.model.jobs.state import DEAD, Allocation, Event, Happening, Task

Json = dict[str, Any]

SECRET = "hunter2-must-never-leak"  # noqa: S105  # a marker for tests, which protects nothing
"""A value in the ``Env`` of every task and in the event of a template. Only a token with ``read-job`` can see it."""

_EMPTY_EVENT: Json = {
    **dict.fromkeys(("DownloadError", "DriverError", "DriverMessage", "FailedSibling", "GenericSource"), ""),
    **dict.fromkeys(("KillError", "KillReason", "Message", "RestartReason", "SetupError", "TaskSignal"), ""),
    **dict.fromkeys(("TaskSignalReason", "ValidationError", "VaultError"), ""),
    **dict.fromkeys(("DiskLimit", "ExitCode", "KillTimeout", "Signal", "StartDelay"), 0),
    "FailsTask": False,
    "Details": {},
}


def _event(type_: str, message: str, **fields: Any) -> Json:
    return {**_EMPTY_EVENT, "Type": type_, "DisplayMessage": message, **fields}


def _terminated(code: int, signal: int = 0, *, is_out_of_memory: bool = False) -> Json:
    message = f"Exit Code: {code}, Signal: {signal}" if signal else f"Exit Code: {code}"
    details = {"exit_code": str(code), "signal": str(signal), "oom_killed": str(is_out_of_memory).lower()}
    return _event("Terminated", message, ExitCode=code, Signal=signal, Details=details)


def _not_restarting(reason: str) -> Json:
    details = {"restart_reason": reason, "fails_task": "true"}
    return _event("Not Restarting", reason, RestartReason=reason, FailsTask=True, Details=details)


_WITHIN_POLICY = "Restart within policy"

_EVENTS: Mapping[Happening, Json] = {
    Happening.RECEIVED: _event("Received", "Task received by client"),
    Happening.SET_UP: _event("Task Setup", "Building Task Directory"),
    Happening.TEMPLATE_WAITS: _event("Template", f"Missing: nomad.var.block({SECRET}@default.global)"),
    Happening.STARTED: _event("Started", "Task started by client"),
    Happening.FINISHED: _terminated(0),
    Happening.CRASHED: _terminated(1),
    Happening.OUT_OF_MEMORY: _terminated(137, 9, is_out_of_memory=True),
    Happening.INTERRUPTED: _terminated(130, 2),
    Happening.RESTARTING: _event(
        "Restarting", "Task restarting in 5s", RestartReason=_WITHIN_POLICY, Details={"restart_reason": _WITHIN_POLICY}
    ),
    Happening.NO_RESTARTS_ALLOWED: _not_restarting("Policy allows no restarts"),
    Happening.RESTARTS_USED_UP: _not_restarting('Exceeded allowed attempts 2 in interval 30m0s and mode is "fail"'),
    Happening.SIBLING_FAILED: _event("Sibling Task Failed", "Task's sibling failed"),
    Happening.KILLING: _event("Killing", "Sent interrupt. Waiting 5s before force killing"),
    Happening.KILLED: _event("Killed", "Task successfully killed"),
    Happening.UNHEALTHY: _event("Alloc Unhealthy", "Task not running by healthy_deadline"),
}


def task_states(allocation: Allocation) -> Json | None:
    """Return the ``TaskStates`` of an allocation, or None until its client has reported them."""
    return {task.kind.value: _task_state(task) for task in allocation.tasks if task.events} or None


def _task_state(task: Task) -> Json:
    return {
        "State": task.state,
        "Failed": task.has_failed,
        "Restarts": task.restarts,
        "StartedAt": _optional_time(task.started),
        "LastRestart": _optional_time(task.restarted),
        "FinishedAt": _optional_time(task.since if task.state == DEAD else None),
        "Events": [_event_body(event) for event in task.events],
    }


def _event_body(event: Event) -> Json:
    return {**_EVENTS[event.happening], "Time": go.nanoseconds(event.time)}


def _optional_time(time: float | None) -> str | None:
    return None if time is None else go.rfc3339(time)
