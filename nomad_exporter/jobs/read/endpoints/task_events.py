"""The events of a task, classified: why and how often the task has failed, and what it waits for.

The texts of events can hold secrets, such as the URL of an artifact. This module compares them with fixed prefixes,
and nothing that it returns contains them.

Nomad keeps the ten newest events of a task, which is enough for two failures. An exit alone proves no failure, because
``nomad job restart`` and a changed template end a task, too. A failure is an event that fails the task for good, or a
restart for which Nomad names the restart policy as the reason.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from nomad_exporter.jobs.read.endpoints.fields import Count, Nanoseconds, to_seconds
from nomad_exporter.jobs.read.troubles import Cause, Origin

MIN_RECOVERY = 60.0
"""The seconds for which a task must run at least to end its crash loop."""

STABLE_UPTIME = 300.0
"""A failure after so many seconds of running has nothing to do with earlier failures."""


class _Details(Struct, gc=False):
    oom_killed: str = ""


class Event(Struct, gc=False, kw_only=True, rename="pascal"):
    """An event as Nomad sends it. It must not outlive the decoding."""

    type: str
    time: Nanoseconds = 0
    fails_task: bool = False
    exit_code: Count = 0
    signal: Count = 0
    restart_reason: str = ""
    display_message: str = ""
    details: _Details | None = None


class Streak(Struct, frozen=True, kw_only=True, gc=False):
    """The failures of a task between which it has not run well. The cause is that of the newest failure."""

    cause: Cause
    detail: str
    origin: Origin
    failures: int
    first_failure: float
    longest_uptime: float
    """The longest time for which the task has run between two of these failures, or before the first."""

    @property
    def recovery_seconds(self) -> float:
        """How long the task must run until it has recovered. A slow loop needs longer than a fast one."""
        return min(max(MIN_RECOVERY, 2 * self.longest_uptime), STABLE_UPTIME)


class History(NamedTuple):
    """What the events of a task show."""

    streak: Streak | None
    last_step: float
    """When the task last started or ended. 0 if it has done neither."""


class _Sign(NamedTuple):
    """An event that names a cause, if its text has this beginning."""

    type: str
    beginning: str
    cause: Cause


_SIGNS = (
    _Sign("Restart Signaled", "healthcheck:", Cause.CHECK_RESTART),
    _Sign("Failed Validation", "", Cause.INVALID_CONFIG),
    _Sign("Driver Failure", "Failed to pull", Cause.IMAGE),
    _Sign("Driver Failure", "Failed to find docker auth", Cause.IMAGE),
    _Sign("Driver Failure", "", Cause.DRIVER),
    _Sign("Failed Artifact Download", "", Cause.ARTIFACT),
    _Sign("Killing", "Template", Cause.TEMPLATE_ERROR),
    _Sign("Killing", "Vault", Cause.VAULT),
    _Sign("Setup Failure", "", Cause.SETUP),
    _Sign("Task hook failed", "", Cause.SETUP),
)
"""The first sign that matches wins. All come before the exit of the task, which they can bring about."""

_DEPENDENCIES: Mapping[str, str] = {
    "Missing: nomad.var": "a Nomad variable",
    "Missing: vault": "a Vault secret",
    "Missing: kv": "a Consul key",
    "Missing:": "a service or a file",
}
"""What a template waits for, by the beginning of its event."""

_ORDERLY_ENDS = ("Leader Task Dead", "Main Tasks Dead")
"""The events after which Nomad kills a task because the work of its allocation is done."""


def read_history(events: Sequence[Event], origin: Origin, inherited: Streak | None) -> History:
    """Return the history of a task. ``inherited`` is the streak of the same task in the allocation before."""
    # If the first events are gone, the task may have run well since the inherited failures.
    streak = inherited if not events or events[0].type == "Received" else None
    last_step = 0.0
    attempt: list[Event] = []
    for event in events:
        attempt.append(event)
        if event.type == "Started":
            last_step = to_seconds(event.time)
        if event.type != "Restarting" and not event.fails_task:
            continue
        last_step = to_seconds(event.time)
        if event.fails_task or event.restart_reason:
            streak = _after_failure(streak, attempt, origin)
        elif streak and _uptime(attempt) >= streak.recovery_seconds:
            streak = None
        if event.fails_task:
            break
        attempt = []
    return History(streak, last_step)


def _after_failure(earlier: Streak | None, attempt: Sequence[Event], origin: Origin) -> Streak:
    cause, detail = _classify(attempt)
    uptime = _uptime(attempt)
    if uptime >= STABLE_UPTIME:
        earlier = None
        uptime = 0.0
    return Streak(
        cause=cause,
        detail=detail,
        origin=origin,
        failures=earlier.failures + 1 if earlier else 1,
        first_failure=earlier.first_failure if earlier else to_seconds(attempt[-1].time),
        longest_uptime=max(uptime, earlier.longest_uptime if earlier else 0.0),
    )


def _uptime(attempt: Sequence[Event]) -> float:
    """Return the seconds from the start of an attempt to its last event, or 0 if no start is known."""
    starts = [event.time for event in attempt if event.type == "Started"]
    return to_seconds(attempt[-1].time - starts[-1]) if starts else 0.0


def _classify(attempt: Sequence[Event]) -> tuple[Cause, str]:
    """Return why an attempt has failed, and its exit code or signal if that is the cause."""
    for sign in _SIGNS:
        if any(_shows(event, sign) for event in attempt):
            return sign.cause, ""
    for event in reversed(attempt):
        if event.type != "Terminated":
            continue
        if event.details and event.details.oom_killed == "true":
            return Cause.OUT_OF_MEMORY, ""
        if event.signal:
            return Cause.KILLED, str(event.signal)
        return Cause.EXITED, str(event.exit_code)
    return Cause.UNKNOWN, ""


def _shows(event: Event, sign: _Sign) -> bool:
    return event.type == sign.type and (event.restart_reason or event.display_message).startswith(sign.beginning)


def missing_dependency(events: Sequence[Event]) -> str:
    """Return the kind of thing for which a template of a pending task waits, or an empty text."""
    # A deployment that gives up on the allocation adds an event, and the task goes on waiting.
    own_events = [event for event in events if event.type != "Alloc Unhealthy"]
    if not own_events or own_events[-1].type != "Template":
        return ""
    text = own_events[-1].display_message
    return next((kind for beginning, kind in _DEPENDENCIES.items() if text.startswith(beginning)), "")


def has_finished(events_by_task: Sequence[Sequence[Event]]) -> bool:
    """Return whether the tasks of an allocation have ended by themselves, and not because Nomad has stopped them."""
    types_by_task = [{event.type for event in events} for events in events_by_task]
    was_killed = any("Killing" in types and types.isdisjoint(_ORDERLY_ENDS) for types in types_by_task)
    return not was_killed and any("Terminated" in types for types in types_by_task)
