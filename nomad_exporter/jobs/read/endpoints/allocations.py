"""``/v1/job/ID/allocations``: the allocations that stand for a job now, each with the recent past of its tasks."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import msgspec
from msgspec import Struct
from msgspec.json import Decoder
from msgspec.structs import replace

from nomad_exporter.jobs.errors import CLIENT_ERRORS, TaskError
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, Wait, newest_client_symptoms
from nomad_exporter.jobs.read.endpoints.allocation_lists import AllocationEntry
from nomad_exporter.jobs.read.endpoints.fields import Name, escape, filter_text, job_path, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.task_errors import classify_error
from nomad_exporter.jobs.read.endpoints.task_events import (
    FailureStreak,
    Past,
    TaskState,
    has_exited,
    is_only_received,
    missing_dependency,
    postponed_restart,
    present_wait,
    read_history,
    was_killed,
)
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.jobs.read.troubles import Origin
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

DETAILED_LIMIT = 5000
"""The tasks of a job are read if the job has at most so many live allocations. Tasks are four fifths of the answer."""


class Task(Struct, frozen=True, kw_only=True, gc=False):
    """A task of an allocation."""

    name: str
    state: str
    """Nomad's state: ``pending``, ``running`` or ``dead``."""
    streak: FailureStreak | None = None
    """The recent failures, including those in the allocations that this allocation has replaced."""
    last_step: float = 0.0
    """When the task last started or ended. 0 if it has done neither."""
    waits_for: str = ""
    """The kind of thing for which a template waits."""
    postponed_until: float = 0.0
    """When Nomad will restart the task, if its restart policy makes it wait long. Otherwise 0."""
    has_known_image: bool = False
    """Whether the allocations of the job show that the task's image has run before its last failure."""


class Blocker(NamedTuple):
    """An allocation that was told to stop, and a task that still runs in it."""

    origin: Origin
    task: str


class Allocation(Struct, frozen=True, kw_only=True, gc=False):
    """An allocation that should run, or one that has ended and has not been replaced."""

    origin: Origin
    group: str
    status: str
    """Nomad's ``ClientStatus``."""
    desired_status: str
    version: int = 0
    """The version of the job."""
    create_index: int = 0
    is_outdated: bool
    """Whether the job has allocations of a newer version, other than canaries."""
    is_canary: bool
    """Whether the allocation is the canary of a service, which runs beside the old version."""
    awaits_promotion: bool = False
    """Whether it is the canary of a service or a system job. The counts of ``/scale`` leave out both."""
    is_healthy: bool
    """Whether Nomad has marked the allocation as healthy. This and ``is_unhealthy`` are false until Nomad decides."""
    is_unhealthy: bool
    is_migrated: bool
    """Whether a drain or ``nomad alloc stop`` has told the allocation to leave its node."""
    is_replacement_planned: bool
    has_finished: bool
    """Whether the allocation has completed without being stopped."""
    has_timed_out: bool
    """Whether the allocation was killed at its ``max_run_duration``."""
    error: TaskError | None = None
    """Why the client could not take the allocation at all."""
    changed: float
    tasks: tuple[Task, ...]
    is_rescheduled: bool = False
    """Whether the allocation replaces a failed allocation of the same version."""
    unhealthy_predecessor: Allocation | None = None
    """The newest earlier allocation in the same place that did not become healthy. It can explain a rollback."""
    blocker: Blocker | None = None
    """The earlier allocation in the same place for whose end this allocation waits."""
    unprepared_since: float | None = None
    """When the client could have begun to prepare the tasks. None if it has begun, or must still wait."""
    client_symptoms: tuple[ClientSymptom, ...] = ()
    """The client symptoms of this allocation and of the earlier allocations in the same place."""

    @property
    def is_live(self) -> bool:
        """Whether the allocation runs or starts, and is meant to."""
        return self.desired_status == "run" and self.status in ("pending", "running")


Allocations = tuple[Allocation, ...]


def allocations_request(job: ListedJob) -> JobRequest[Allocations]:
    """Return the request for the allocations of a job or a run."""
    path = job_path(job.namespace, job.id, "/allocations")
    if not _has_tasks(job):
        # Only this list can leave out the tasks. It scans the namespace, which few jobs are large enough to need.
        expression = f'JobID == "{filter_text(job.id)}"'
        path = f"/v1/allocations?namespace={escape(job.namespace)}&task_states=false&filter={escape(expression)}"
    return JobRequest(path, partial(_decode, job), accepts_gzip=True)


def _has_tasks(job: ListedJob) -> bool:
    return sum(summary.running + summary.starting for summary in job.summaries.values()) <= DETAILED_LIMIT


class _Transition(Struct, gc=False, rename="pascal"):
    migrate: bool | None = None


class _EntryWithTasks(AllocationEntry, kw_only=True):
    name: str = ""
    desired_status: Name
    client_status: Name
    client_description: str = ""
    desired_transition: _Transition | None = None
    followup_eval_id: str = msgspec.field(name="FollowupEvalID", default="")
    task_states: dict[Name, TaskState] | None = None
    create_index: int = 0

    @property
    def is_unhealthy(self) -> bool:
        return self.is_healthy is False

    @property
    def has_ended(self) -> bool:
        return self.client_status in ("complete", "failed", "lost")

    @property
    def is_untouched(self) -> bool:
        """Whether the client has reported no task yet.

        A client reports the tasks only after the previous allocation has ended and the network is set up.
        """
        return self.client_status == "pending" and not self.task_states

    @property
    def is_unprepared(self) -> bool:
        """Whether the client has not begun to prepare any task.

        Unlike ``is_untouched``, this still holds after the ``healthy_deadline``, when the client reports the tasks.
        """
        states = (self.task_states or {}).values()
        return self.client_status == "pending" and all(is_only_received(state.events or ()) for state in states)

    @property
    def has_timed_out(self) -> bool:
        return self.client_description == "allocation exceeded max_run_duration"


class _TaskVersion(NamedTuple):
    """A task in one version of its job."""

    group: str
    task: str
    version: int


class _Context(NamedTuple):
    """What is known about the job of an allocation."""

    newest_version: int
    is_batch: bool
    has_tasks: bool
    """Whether the tasks were requested. If not, their absence says nothing."""
    images_known_since: Mapping[_TaskVersion, float]
    """When the image of each task first ran, as far as the allocations show."""


_BODY = BoundedDecoder(Decoder(list[_EntryWithTasks]))


def _decode(job: ListedJob, reply: Reply) -> Allocations:
    # The list of a namespace also has the allocations of a purged job with the same ID, whose versions may be higher.
    entries = [entry for entry in _BODY.decode(reply.body) if entry.create_index >= job.create_index]
    entries.sort(key=lambda entry: entry.create_index)
    newest_version = max((entry.job_version for entry in entries if not entry.awaits_promotion), default=0)
    is_on_each_node = job.type in ("system", "sysbatch")
    by_place: dict[tuple[str, str, bool], list[_EntryWithTasks]] = {}
    for entry in entries:
        # A replacement has the name of the allocation that it replaces, such as "web.app[0]". So does a canary.
        slot = entry.node_id if is_on_each_node else entry.name
        by_place.setdefault((entry.task_group, slot, entry.is_canary), []).append(entry)
    context = _Context(
        newest_version,
        is_batch=job.type in ("batch", "sysbatch"),
        has_tasks=_has_tasks(job),
        images_known_since=_images_known_since(entries),
    )
    return tuple(allocation for chain in by_place.values() for allocation in _current(chain, context))


def _images_known_since(entries: Sequence[_EntryWithTasks]) -> Mapping[_TaskVersion, float]:
    """Return the earliest start of each task, or of another task that has downloaded the same image."""
    starts = [
        (_TaskVersion(entry.task_group, shown(name), entry.job_version), state.earliest_start, state.images)
        for entry in entries
        for name, state in (entry.task_states or {}).items()
    ]
    by_image: dict[str, float] = defaultdict(lambda: math.inf)
    for _, start, images in starts:
        for image in images:
            by_image[image] = min(by_image[image], start)
    by_task: dict[_TaskVersion, float] = defaultdict(lambda: math.inf)
    for task, start, images in starts:
        by_task[task] = min(by_task[task], start, *(by_image[image] for image in images))
    return by_task


def _current(chain: Sequence[_EntryWithTasks], context: _Context) -> Iterator[Allocation]:
    """Yield the live allocations of one place and its last allocation. ``chain`` has the oldest allocation first."""
    last = _last(chain)
    failed_tasks: Mapping[str, FailureStreak] = {}
    previous_version = None
    unhealthy = None
    blocker: Blocker | None = None
    client_symptoms: tuple[ClientSymptom, ...] = ()
    free_since = 0.0
    for entry in chain:
        # A new version may be the fix, so it starts without a past.
        inherited: Mapping[str, FailureStreak] = failed_tasks if entry.job_version == previous_version else {}
        allocation = _allocation(entry, inherited, context)
        own_client_symptoms = list(_failures(allocation, is_last=entry is last))
        if context.has_tasks:
            allocation = replace(allocation, unprepared_since=_unprepared_since(entry, free_since))
            own_client_symptoms += _waits(entry, allocation.unprepared_since)
        if own_client_symptoms:
            client_symptoms = newest_client_symptoms([*client_symptoms, *own_client_symptoms])
        if allocation.is_live or entry is last:
            own_blocker = blocker if entry.is_untouched else None
            yield replace(
                allocation,
                is_rescheduled=bool(inherited),
                unhealthy_predecessor=unhealthy,
                blocker=own_blocker,
                client_symptoms=client_symptoms,
            )
        free_since = max(free_since, allocation.changed if entry.has_ended else math.inf)
        blocker = _as_blocker(allocation) or blocker
        if allocation.is_unhealthy:
            unhealthy = allocation
        previous_version = entry.job_version
        failed_tasks = {}
        # An allocation that was told to leave can still fail in its poststop task.
        if allocation.status == "failed" and not allocation.is_migrated:
            failed_tasks = {task.name: task.streak for task in allocation.tasks if task.streak}


def _failures(allocation: Allocation, *, is_last: bool) -> Iterator[ClientSymptom]:
    """Yield the failures of an allocation whose errors point to its client."""
    origin = allocation.origin
    streaks = [task.streak for task in allocation.tasks if task.streak and task.streak.origin == origin]
    # The client's clock dates a task's failure, and may be ahead.
    failures = [(streak.error, min(streak.last_failure, allocation.changed)) for streak in streaks]
    is_retried = is_last and allocation.status == "failed" and allocation.is_replacement_planned
    for error, time in [*failures, (allocation.error, origin.created)]:
        if error and error in CLIENT_ERRORS:
            yield ClientSymptom(kind=error, group=allocation.group, origin=origin, time=time, is_retried=is_retried)


def _unprepared_since(entry: _EntryWithTasks, free_since: float) -> float | None:
    """Return when the client could have begun to prepare the tasks, or None if it has begun or must still wait.

    ``free_since`` is when the earlier allocations in the same place had all ended.
    """
    if entry.is_unprepared and entry.desired_status == "run" and free_since < math.inf:
        return max(free_since, entry.origin.created)
    return None


def _waits(entry: _EntryWithTasks, unprepared_since: float | None) -> Iterator[ClientSymptom]:
    """Yield what an allocation waits for."""
    if entry.client_status not in ("pending", "running"):
        return
    origin = entry.origin
    waits = list(filter(None, map(present_wait, (entry.task_states or {}).values())))
    if unprepared_since is not None:
        waits.append((Wait.START, unprepared_since))
    for wait, since in waits:
        # The client's clock may be behind. The servers' clock dates the allocation, and the order to stop it.
        earliest = to_seconds(entry.modify_time) if wait is Wait.STOP else origin.created
        yield ClientSymptom(kind=wait, group=shown(entry.task_group), origin=origin, time=max(since, earliest))


def _as_blocker(allocation: Allocation) -> Blocker | None:
    if allocation.desired_status == "run" or allocation.status not in ("pending", "running"):
        return None
    # During its shutdown_delay, a task is pending, like a poststop task that has not had its turn.
    task = next((task for task in allocation.tasks if task.state != "dead" and task.last_step), None)
    return Blocker(allocation.origin, task.name) if task else None


def _last(chain: Sequence[_EntryWithTasks]) -> _EntryWithTasks:
    """Return the newest allocation of a place, unless Nomad has stopped it because an older one has reconnected."""
    newest = chain[-1]
    if newest.desired_status == "run":
        return newest
    kept = [entry for entry in chain if entry.desired_status == "run" and entry.job_version == newest.job_version]
    return next((entry for entry in kept if entry.client_status in ("running", "complete")), newest)


def _allocation(entry: _EntryWithTasks, inherited: Mapping[str, FailureStreak], context: _Context) -> Allocation:
    origin = entry.origin
    states = {shown(name): state for name, state in (entry.task_states or {}).items()}
    if not states and entry.client_status == "pending":
        states = dict.fromkeys(inherited, TaskState("pending"))  # The client has not reported yet.
    changed = to_seconds(entry.modify_time)
    tasks = []
    for name, state in sorted(states.items(), key=lambda item: item[0]):
        waits_since = changed if state.state == "pending" else None
        past = Past(origin, inherited.get(name), state.restarts, context.is_batch, waits_since)
        tasks.append(_task(name, state, past, entry, context))
    return Allocation(
        origin=origin,
        group=shown(entry.task_group),
        status=entry.client_status,
        desired_status=entry.desired_status,
        version=entry.job_version,
        create_index=entry.create_index,
        is_outdated=entry.job_version < context.newest_version,
        is_canary=entry.is_canary,
        awaits_promotion=entry.awaits_promotion,
        is_healthy=entry.is_healthy is True,
        is_unhealthy=entry.is_unhealthy,
        is_migrated=entry.desired_transition is not None and bool(entry.desired_transition.migrate),
        is_replacement_planned=entry.desired_status == "run" and bool(entry.followup_eval_id),
        has_finished=_has_finished(entry),
        has_timed_out=entry.has_timed_out,
        error=classify_error(entry.client_description).error if entry.client_status == "failed" else None,
        changed=changed,
        tasks=tuple(tasks),
    )


def _has_finished(entry: _EntryWithTasks) -> bool:
    if entry.client_status != "complete" or entry.has_timed_out:
        return False
    events_by_task = [state.events or () for state in (entry.task_states or {}).values()]
    if any(map(was_killed, events_by_task)):
        return False
    has_terminated = any(event.type == "Terminated" for events in events_by_task for event in events)
    return has_terminated or entry.desired_status == "run"


def _task(name: str, state: TaskState, past: Past, entry: _EntryWithTasks, context: _Context) -> Task:
    events = state.events or ()
    streak, last_step = read_history(events, past)
    # Such a task has finished its work, or was killed together with the task that has failed.
    has_ended_well = state.state == "dead" and not state.failed
    # But a failed deployment also stops the canaries that keep crashing.
    is_stopped_canary = entry.client_status == "complete" and entry.is_unhealthy
    if has_ended_well and not is_stopped_canary:
        streak = None
    waits_for = missing_dependency(events) if state.state == "pending" or is_stopped_canary else ""
    # Nomad can call a task running for a whole shutdown_delay after its exit.
    is_gone = state.state == "running" and has_exited(events)
    known_since = context.images_known_since.get(_TaskVersion(entry.task_group, name, entry.job_version), math.inf)
    return Task(
        name=name,
        state="pending" if is_gone else state.state,
        streak=streak,
        last_step=last_step,
        waits_for=waits_for,
        postponed_until=postponed_restart(events),
        has_known_image=streak is not None and known_since < streak.last_failure,
    )
