"""The allocations of a made-up job, with the fields and the events of recorded allocations."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

from tools.bench.job_bodies import format_time, random_id
from tools.bench.job_model import NANOSECONDS, Job, Kind, Loop, Task
from tools.bench.nodes import node_id, node_name

Body = dict[str, Any]

_KEPT_EVENTS = 10
_RESTART_DELAY = 15 * NANOSECONDS

_DESCRIPTIONS = {
    "pending": "No tasks have started",
    "running": "Tasks are running",
    "complete": "All tasks have completed",
    "failed": "Failed tasks",
}
_TRANSITIONS = ("ForceReschedule", "Migrate", "MigrateDisablePlacement", "NoShutdownDelay", "Reschedule")

_EMPTY_EVENT: Body = {
    "Details": {},
    "DiskLimit": 0,
    "DisplayMessage": "",
    "DownloadError": "",
    "DriverError": "",
    "DriverMessage": "",
    "ExitCode": 0,
    "FailedSibling": "",
    "FailsTask": False,
    "GenericSource": "",
    "KillError": "",
    "KillReason": "",
    "KillTimeout": 0,
    "Message": "",
    "RestartReason": "",
    "SetupError": "",
    "Signal": 0,
    "StartDelay": 0,
    "TaskSignal": "",
    "TaskSignalReason": "",
    "Time": 0,
    "Type": "",
    "ValidationError": "",
    "VaultError": "",
}


def allocations(job: Job, *, has_tasks: bool) -> Iterator[Body]:
    """Yield the allocations of a job or a run, with or without the states of their tasks."""
    for group in job.groups:
        for position, status in enumerate(_statuses(job)):
            allocation = _allocation(job, group, position, status)
            if has_tasks:
                allocation["TaskStates"] = _task_states(job, position, allocation)
            yield allocation


def _statuses(job: Job) -> Sequence[str]:
    """Return the status of each allocation of a group."""
    if job.is_main_task_looping:
        return ["running" if job.is_between_crashes(position) else "pending" for position in range(job.placed)]
    ended = {Kind.ENDED_BATCH: ["complete"], Kind.DEGRADED_SERVICE: ["failed"]}.get(job.kind, [])
    return ["running"] * job.placed + ended


def _allocation(job: Job, group: str, position: int, status: str) -> Body:
    name = f"{job.id}.{group}[{position}]"
    node = _node((job.create_index + position) % job.nodes)
    started = job.submit_time + position * job.create_index
    health = {"Canary": False, "Healthy": True, "ModifyIndex": job.modify_index + 2, "Timestamp": format_time(started)}
    return {
        "ClientDescription": _DESCRIPTIONS[status],
        "ClientStatus": status,
        "CreateIndex": job.modify_index + 1,
        "CreateTime": job.submit_time,
        "DeploymentStatus": None if job.type == "batch" else health,
        "DesiredDescription": "",
        "DesiredStatus": "run",
        "DesiredTransition": dict.fromkeys(_TRANSITIONS),
        "EvalID": random_id(job.id),
        "FollowupEvalID": random_id(f"after {name}") if status == "failed" else "",
        "ID": random_id(f"{name} {job.version}"),
        "JobID": job.id,
        "JobType": job.type,
        "JobVersion": job.version,
        "ModifyIndex": job.loop.index if job.loop else job.modify_index + 2,
        "ModifyTime": job.loop.last_crash - position * job.create_index if job.loop else started,
        "Name": name,
        "Namespace": job.namespace,
        "NextAllocation": "",
        **node,
        "PreemptedAllocations": None,
        "PreemptedByAllocation": "",
        "RescheduleTracker": None,
        "TaskGroup": group,
        "TaskStates": None,
    }


@cache
def _node(number: int) -> Body:
    return {"NodeID": node_id(number), "NodeName": node_name(number)}


def _task_states(job: Job, position: int, allocation: Body) -> dict[str, Body]:
    states: dict[str, Body] = {}
    if not job.is_main_task_looping:
        ending = _end(allocation["ClientStatus"])
        state = "dead" if ending else "running"
        states[Task.MAIN] = _task_state(state, [*_start(), *ending], job.submit_time + NANOSECONDS)
    if job.loop:
        is_running = job.is_between_crashes(position)
        states[job.loop.task] = _looping_task_state(job.loop, allocation["ModifyTime"], is_running=is_running)
    return states


def _start() -> list[Body]:
    setup = "Building Task Directory"
    return [
        _event("Received", "Task received by client"),
        _event("Task Setup", setup, Details={"message": setup}, Message=setup),
        _started(),
    ]


def _end(status: str) -> list[Body]:
    """Return the last events of a task. A failed task was killed, so that its cause differs from that of a loop."""
    if status == "complete":
        return [_terminated(exit_code=0)]
    if status == "failed":
        reason = "Policy allows no restarts"
        no_restart = _event("Not Restarting", reason, FailsTask=True, RestartReason=reason)
        return [_terminated(exit_code=137, signal=9), no_restart]
    return []


def _looping_task_state(loop: Loop, changed: int, *, is_running: bool) -> Body:
    rng = random.Random(changed)  # noqa: S311  # Made-up data, not a secret.
    events: list[Body] = []
    while len(events) < _KEPT_EVENTS:
        events += [_started(), _terminated(exit_code=1), _restarting(_RESTART_DELAY + rng.randrange(NANOSECONDS))]
    if is_running:
        events.append(_started())
    state = _task_state("running" if is_running else "pending", events[-_KEPT_EVENTS:], changed)
    return {**state, "LastRestart": format_time(changed), "Restarts": loop.crashes}


def _task_state(state: str, events: Sequence[Body], changed: int) -> Body:
    """Return the state of a task, and date its events so that the last event is at the time ``changed``."""
    rng = random.Random(changed)  # noqa: S311  # Made-up data, not a secret.
    time = changed
    for event in reversed(events):
        time -= event["StartDelay"]
        event["Time"] = time
        time -= rng.randrange(NANOSECONDS)
    return {
        "Events": events,
        "Failed": events[-1]["FailsTask"],
        "FinishedAt": format_time(changed) if state == "dead" else None,
        "LastRestart": None,
        "Paused": "",
        "Restarts": 0,
        "StartedAt": format_time(time),
        "State": state,
    }


def _started() -> Body:
    return _event("Started", "Task started by client")


def _terminated(*, exit_code: int, signal: int = 0) -> Body:
    details = {"exit_code": str(exit_code), "signal": str(signal), "oom_killed": "false"}
    return _event("Terminated", f"Exit Code: {exit_code}", Details=details, ExitCode=exit_code, Signal=signal)


def _restarting(delay: int) -> Body:
    reason = "Restart within policy"
    details = {"restart_reason": reason, "start_delay": str(delay)}
    message = f"Task restarting in {delay / NANOSECONDS}s"
    return _event("Restarting", message, Details=details, RestartReason=reason, StartDelay=delay)


def _event(kind: str, message: str, **fields: object) -> Body:
    return {**_EMPTY_EVENT, "DisplayMessage": message, "Type": kind, **fields}
