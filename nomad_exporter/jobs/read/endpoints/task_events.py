"""The events of a task, classified: why and how often the task has failed, and what it waits for.

The texts of events can hold secrets, such as the URL of an artifact. This module compares them with fixed prefixes,
``task_errors.py`` with fixed phrases, and nothing that they return contains them.

Nomad keeps the ten newest events of a task, which is enough for two failures. An exit alone proves no failure, because
``nomad job restart`` and a changed template end a task, too. A failure is an event that fails the task for good, or a
restart for which Nomad names the restart policy as the reason.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Annotated, NamedTuple

from msgspec import Meta, Struct
from msgspec.structs import replace

from nomad_exporter.jobs.causes import CONSUL_KEY, CONSUL_SERVICE, Cause
from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.client_symptoms import Wait
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, Nanoseconds, to_seconds
from nomad_exporter.jobs.read.endpoints.task_errors import Classified, classify_error
from nomad_exporter.jobs.read.troubles import Origin

EVENTS_LIMIT = 100
"""The maximum number of events of a task. Nomad keeps ten."""

MIN_RECOVERY = 60.0
"""The seconds for which a task must run at least to end its crash loop."""

STABLE_UPTIME = 300.0
"""If a task of a service or a system job fails after so many seconds of running, earlier failures no longer count."""

REAL_RUN = 30.0
"""A task that exits with 0 after so many seconds has done its work, as a queue worker does. That is no failure."""

LONG_DELAY = 60.0
"""A task that must wait longer than this for its restart is not starting."""


class _Details(Struct, gc=False):
    oom_killed: str = ""
    image: str = ""


class TaskEvent(Struct, gc=False, kw_only=True, rename="pascal"):
    """An event as Nomad sends it. It must not outlive the decoding."""

    type: str
    time: Nanoseconds = 0
    fails_task: bool = False
    exit_code: Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)] = 0
    """On Windows, it can exceed 31 bits."""
    signal: Count = 0
    restart_reason: str = ""
    start_delay: Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)] = 0
    """The nanoseconds until the restart."""
    kill_timeout: Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)] = 0
    """The nanoseconds for which the task may take to end by itself."""
    display_message: str = ""
    details: _Details | None = None


class TaskState(Struct, gc=False, rename="pascal"):
    """A task as Nomad sends it. It must not outlive the decoding."""

    state: Name = ""
    failed: bool = False
    restarts: int = 0
    started_at: Annotated[datetime, Meta(tz=True)] | None = None
    events: Annotated[list[TaskEvent], Meta(max_length=EVENTS_LIMIT)] | None = None

    @property
    def earliest_start(self) -> float:
        """The oldest start that Nomad still knows, or infinity if the task has never started."""
        starts = [to_seconds(event.time) for event in self.events or () if event.type == "Started"]
        # This field outlasts the events. Until the first start, it is null or has the year 1.
        if self.started_at and self.started_at.year > 1:
            starts.append(self.started_at.timestamp())
        return min(starts, default=math.inf)

    @property
    def images(self) -> set[str]:
        """The images that the task has begun to download. An image that the client already had leaves no event."""
        return {event.details.image for event in self.events or () if event.details and event.details.image}


class FailureStreak(Struct, frozen=True, kw_only=True, gc=False):
    """The failures of a task between which it has not run well. The cause is that of the newest failure."""

    cause: Cause
    detail: str
    error: TaskError | None
    registry: int | None
    origin: Origin
    failures: int
    """0 if the task has exited with code 0 after a real run. The streak then only says why the task has ended."""
    first_failure: float
    """When the oldest of these failures happened that Nomad still knows."""
    last_failure: float
    recovery_seconds: float
    """How long the task must run until it has recovered. A slow loop needs longer than a fast one."""


class Past(NamedTuple):
    """What is known about a task besides its events."""

    origin: Origin
    inherited: FailureStreak | None
    """The streak of the same task in the allocation that this allocation has replaced."""
    restarts: int
    """All restarts of the task, including those whose events are gone."""
    is_batch: bool
    """Whether the task belongs to a batch job. Its earlier failures count however long it has run since."""
    waits_since: float | None
    """When the allocation last changed, if the task is pending. Otherwise None."""


class TaskHistory(NamedTuple):
    """What the events of a task show."""

    streak: FailureStreak | None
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
    _Sign("Driver Failure", "rpc error: code = Unknown desc = failed to create image", Cause.IMAGE),
    _Sign("Driver Failure", "failed to create image", Cause.IMAGE),
    _Sign("Driver Failure", "", Cause.DRIVER),
    _Sign("Failed Artifact Download", "", Cause.ARTIFACT),
    _Sign("Killing", "Template", Cause.TEMPLATE_ERROR),
    _Sign("Killing", "Vault", Cause.VAULT),
    _Sign("Setup Failure", "", Cause.SETUP),
    _Sign("Task hook failed", "template:", Cause.TEMPLATE_ERROR),
    _Sign("Task hook failed", "secrets:", Cause.TEMPLATE_ERROR),
    _Sign("Task hook failed", "", Cause.SETUP),
)
"""The first sign that matches names the cause. A sign outranks the task's exit code, which may be only its effect."""

_DEPENDENCIES: Mapping[str, str] = {
    "Missing: nomad.var": "a Nomad variable",
    "Missing: vault": "a Vault secret",
    "Missing: kv": CONSUL_KEY,
    "Missing: health.": CONSUL_SERVICE,
    "Missing: catalog.": CONSUL_SERVICE,
    "Missing:": "a service or a file",
}
"""What a template waits for, by the beginning of its event."""

_FAILURE_WITHOUT_REASON = ["Received", "Task Setup", "Not Restarting"]
"""The events of a task whose client cannot write its own database. Any other failed step leaves an event."""

_WAITS: Mapping[str, Wait] = {"Task Setup": Wait.START, "Driver": Wait.DOWNLOAD}
"""What a pending task waits for, by the type of its last event."""

_GIVING_UP = ("Alloc Unhealthy", "Killing", "Killed")

_ORDERLY_ENDS = ("Leader Task Dead", "Main Tasks Dead")
"""The events after which Nomad kills a task because the work of its allocation is done."""


def read_history(events: Sequence[TaskEvent], past: Past) -> TaskHistory:
    """Return the history of a task."""
    is_whole = not events or events[0].type == "Received"
    # If the first events are gone, the task may have run well since the inherited failures.
    streak = past.inherited if is_whole else None
    has_hidden_restart = not is_whole and past.restarts > sum(event.type == "Restarting" for event in events)
    last_step = 0.0
    for attempt in _attempts(events, past.waits_since):
        last_step = max(last_step, attempt.started or 0.0, attempt.ended or 0.0)
        if attempt.has_failed:
            streak = _after_failure(streak, attempt, past, follows_restart=has_hidden_restart)
        elif streak and attempt.uptime >= streak.recovery_seconds:
            streak = None
        has_hidden_restart = False
    return TaskHistory(streak, last_step)


class _Attempt(NamedTuple):
    """One life of a task, from its preparation to its end."""

    events: Sequence[TaskEvent]
    started: float | None
    ended: float | None = None
    has_failed: bool = False

    @property
    def uptime(self) -> float:
        """The seconds for which the task has run, or 0 if its start or its end is not known."""
        if self.started is None or self.ended is None:
            return 0.0
        return self.ended - self.started


def _attempts(events: Sequence[TaskEvent], waits_since: float | None) -> Iterator[_Attempt]:
    """Divide the events of a task into its attempts. A reboot of the client ends an attempt without any event."""
    own: list[TaskEvent] = []
    started = None
    for event in events:
        time = to_seconds(event.time)
        if event.type == "Started":
            if started is not None:
                yield _Attempt(own, started, time)
                own = []
            started = time
        own.append(event)
        if event.fails_task:
            yield _Attempt(own, started, time, has_failed=True)
            return
        if event.type == "Restarting":
            yield _Attempt(own, started, time, has_failed=bool(event.restart_reason))
            own = []
            started = None
    if started is not None:
        yield _Attempt(own, started, waits_since)


def _after_failure(
    earlier: FailureStreak | None, attempt: _Attempt, past: Past, *, follows_restart: bool
) -> FailureStreak:
    """Return the streak after a failed attempt.

    ``follows_restart`` says that the task was restarted before this attempt, and that Nomad has dropped that event.
    """
    cause, detail, classified = _classify(attempt.events)
    first = FailureStreak(
        cause=cause,
        detail=detail,
        error=classified.error,
        registry=classified.registry,
        origin=past.origin,
        failures=1,
        first_failure=attempt.ended or 0.0,
        last_failure=attempt.ended or 0.0,
        recovery_seconds=MIN_RECOVERY,
    )
    delay = to_seconds(attempt.events[-1].start_delay)
    if (cause, detail) == (Cause.EXITED, "0") and attempt.uptime >= max(REAL_RUN, delay):
        return replace(first, failures=0)
    stable_uptime = math.inf if past.is_batch else STABLE_UPTIME
    # If each attempt has many events, the ten newest events do not always reach back to the previous failure.
    if earlier is None and follows_restart and attempt.started is not None:
        earlier = first
    if earlier is None or not earlier.failures or attempt.uptime >= stable_uptime:
        return first
    return replace(
        first,
        failures=earlier.failures + 1,
        first_failure=earlier.first_failure,
        recovery_seconds=max(earlier.recovery_seconds, min(2 * attempt.uptime, stable_uptime)),
    )


class _Failure(NamedTuple):
    """Why an attempt has failed."""

    cause: Cause
    detail: str = ""
    """The exit code or the signal, if that is the cause."""
    classified: Classified = Classified()


def _classify(attempt: Sequence[TaskEvent]) -> _Failure:
    # A task that runs survives the failure of a hook, such as a template's change_script.
    if any(event.type in ("Started", "Terminated") for event in attempt):
        attempt = [event for event in attempt if event.type != "Task hook failed" or event.fails_task]
    for sign in _SIGNS:
        for event in attempt:
            if _shows(event, sign):
                return _Failure(sign.cause, classified=classify_error(event.display_message))
    for event in reversed(attempt):
        if event.type != "Terminated":
            continue
        if event.details and event.details.oom_killed == "true":
            return _Failure(Cause.OUT_OF_MEMORY)
        if event.signal:
            return _Failure(Cause.KILLED, str(event.signal))
        return _Failure(Cause.EXITED, str(event.exit_code))
    if [event.type for event in attempt] == _FAILURE_WITHOUT_REASON:
        return _Failure(Cause.SETUP, classified=Classified(TaskError.STATE_NOT_SAVED))
    return _Failure(Cause.UNKNOWN)


def _shows(event: TaskEvent, sign: _Sign) -> bool:
    return event.type == sign.type and (event.restart_reason or event.display_message).startswith(sign.beginning)


def missing_dependency(events: Sequence[TaskEvent]) -> str:
    """Return the kind of thing for which a template waits or has waited to the end, or an empty text."""
    # A deployment that gives up on the allocation adds events, and the task waits until it is killed.
    own_events = [event for event in events if event.type not in _GIVING_UP or event.fails_task]
    if not own_events or own_events[-1].type != "Template":
        return ""
    text = own_events[-1].display_message
    return next((kind for beginning, kind in _DEPENDENCIES.items() if text.startswith(beginning)), "")


def _without_giving_up(events: Sequence[TaskEvent]) -> list[TaskEvent]:
    return [event for event in events if event.type not in _GIVING_UP]


def postponed_restart(events: Sequence[TaskEvent]) -> float:
    """Return when Nomad will restart a pending task, if it waits longer than ``LONG_DELAY``. Otherwise return 0."""
    own_events = _without_giving_up(events)
    if not own_events or to_seconds(own_events[-1].start_delay) <= LONG_DELAY:
        return 0.0
    return to_seconds(own_events[-1].time + own_events[-1].start_delay)


def present_wait(task: TaskState) -> tuple[Wait, float] | None:
    """Return what a task waits for, and when that wait began according to the client's clock."""
    events = task.events or []
    types = [event.type for event in events]
    is_killed = task.state == "running" and types[-1:] == ["Killing"]
    # During its shutdown_delay, a task is pending.
    is_killed_later = task.state == "pending" and types[-2:] == ["Killing", "Waiting for shutdown delay"]
    if is_killed or is_killed_later:
        killing = events[-1] if is_killed else events[-2]
        return Wait.STOP, to_seconds(killing.time + killing.kill_timeout)
    own_events = _without_giving_up(events)
    if task.state != "pending" or not own_events or own_events[-1].type not in _WAITS:
        return None
    return _WAITS[own_events[-1].type], to_seconds(own_events[-1].time)


def is_only_received(events: Sequence[TaskEvent]) -> bool:
    """Return whether the client has made no step toward the start of a task."""
    return all(event.type == "Received" for event in _without_giving_up(events))


def first_start(events: Sequence[TaskEvent]) -> float:
    """Return when a task first started, or 0 if it has not started or Nomad has dropped its first events."""
    if not events or events[0].type != "Received":
        return 0.0
    return next((to_seconds(event.time) for event in events if event.type == "Started"), 0.0)


def was_killed(events: Sequence[TaskEvent]) -> bool:
    """Return whether Nomad has killed a task whose work was not done."""
    types = [event.type for event in events]
    if "Killing" not in types or not set(types).isdisjoint(_ORDERLY_ENDS):
        return False
    # Nomad also kills a task that has already ended, when it cleans up the allocation.
    return not has_exited(events[: types.index("Killing")])


def has_exited(events: Sequence[TaskEvent]) -> bool:
    """Return whether a task has ended, and Nomad has not begun to restart it."""
    steps = [event.type for event in events if event.type in ("Started", "Terminated", "Restarting")]
    return steps[-1:] == ["Terminated"]
