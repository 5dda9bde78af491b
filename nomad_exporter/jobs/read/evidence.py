"""What the allocations of a job show: which of them work, and the trouble of each allocation that does not."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, Wait
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations, Task
from nomad_exporter.jobs.read.endpoints.specification import Specification
from nomad_exporter.jobs.read.endpoints.task_groups import Lifecycle
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, Group, Job
from nomad_exporter.jobs.read.troubles import PLANNING_GRACE, Phase, Trouble

LOOP_FAILURES = 2
"""So many failures of a task, between which it has not run well, are a crash loop."""


_SILENT_WAITS = (Wait.START, Wait.STOP)
"""The waits that the events do not explain. They count only after the job's specification has been read."""

_ERRORS_OF_SECRETS = (TaskError.SECRET_MISSING, TaskError.VAULT_DENIED)

_STATUS_CAUSES: Mapping[str, Cause] = {"lost": Cause.NODE_LOST, "unknown": Cause.NODE_DISCONNECTED}

_IF_KNOWN: Mapping[TaskError | None, TaskError] = {
    None: TaskError.KNOWN_IMAGE_FAILED,
    TaskError.IMAGE_MISSING: TaskError.IMAGE_REMOVED,
}


def needs_specification(allocations: Allocations) -> bool:
    """Return whether only the job's specification can tell if an allocation works. A poststop task is pending, too."""
    running = [allocation for allocation in allocations if allocation.is_live and allocation.status == "running"]
    if any(allocation.is_unhealthy and not allocation.is_canary for allocation in running):
        return True
    several_tasks = (task for allocation in running if len(allocation.tasks) > 1 for task in allocation.tasks)
    return any(task.state == "pending" or _is_looping(task) for task in several_tasks)


def has_silent_wait(allocations: Allocations) -> bool:
    """Return whether an allocation waits for its start or its end, and only the specification can explain that."""
    client_symptoms = (symptom for allocation in allocations for symptom in allocation.client_symptoms)
    return any(symptom.kind in _SILENT_WAITS for symptom in client_symptoms)


def has_failed_pull(allocations: Allocations) -> bool:
    """Return whether a pull has failed, and only the specification can show that the image has run before."""
    tasks = (task for allocation in allocations for task in allocation.tasks if not task.has_known_image)
    return any(task.streak and task.streak.registry is not None for task in tasks)


def client_symptoms_of(allocations: Allocations, specification: Specification | None) -> Iterator[ClientSymptom]:
    """Yield the client symptoms of a job or a run, adjusted for the waits that its specification allows."""
    for allocation in allocations:
        for symptom in allocation.client_symptoms:
            if symptom.kind not in _SILENT_WAITS:
                yield symptom
            elif specification:
                yield _as_specified(symptom, specification)


def _as_specified(wait: ClientSymptom, specification: Specification) -> ClientSymptom:
    if wait.kind is Wait.STOP:
        return replace(wait, time=wait.time + specification.longest_shutdown_delay)
    return wait if wait.group in specification.self_contained else replace(wait, kind=Wait.START_OR_OTHER)


def with_evidence(group: Group, allocations: Sequence[Allocation], specification: Specification | None) -> Group:
    """Return a group with the troubles of its ``allocations``, and with counts that follow their tasks.

    Nomad counts an allocation as running as soon as any task runs. Here it is starting until its main tasks and its
    sidecars run.
    """
    troubles = []
    stalled = 0
    canaries = 0
    recovered = 0
    for allocation in allocations:
        trouble = trouble_of(allocation, specification)
        if trouble:
            troubles.append(trouble)
        if not allocation.is_live or allocation.status != "running":
            continue
        is_stalled = trouble is not None and trouble.phase is Phase.STARTING
        stalled += is_stalled and not allocation.is_canary
        canaries += allocation.is_canary and not is_stalled
        recovered += allocation.is_unhealthy and not allocation.is_canary and not is_stalled
    if specification:
        troubles = [_with_image_of_stable_version(trouble, specification.stable_version) for trouble in troubles]
    if specification and group.name in specification.judged_by_tasks:
        group = replace(group, recovered=recovered)
    if group.placement_reason is PlacementReason.NO_NODES:
        group = replace(group, former_nodes=tuple(each.origin.node_id for each in allocations if not each.is_live))
    running = None if group.running is None else max(0, group.running - stalled)
    starting = group.starting + stalled
    return replace(group, running=running, starting=starting, canaries=canaries, troubles=tuple(troubles))


def with_outcome(deployment: Deployment, allocations: Allocations, obsolete: int = 0) -> Deployment:
    """Return a deployment with what the ``allocations`` of its job show about its failure.

    ``obsolete`` is the number of further allocations, on clients that the job does not want any more.
    """
    if deployment.status is DeploymentStatus.ROLLED_BACK:
        return replace(deployment, trouble=why_version_failed(deployment.version, allocations))
    if deployment.status is not DeploymentStatus.FAILED:
        return deployment
    live = [allocation for allocation in allocations if allocation.is_live]
    is_all_new = all(each.version == deployment.version and not each.is_canary for each in live)
    # The deployment's own count can miss an allocation that Nomad has placed after the failure.
    judged = sum(allocation.is_healthy or allocation.is_unhealthy for allocation in live)
    wanted = deployment.wanted
    if obsolete:
        # These clients may have left before the deployment counted them, so each other client still counts.
        remaining = sum(not allocation.is_outdated for allocation in allocations)
        wanted = min(wanted, max(wanted - obsolete, remaining))
    if not is_all_new or not 0 < wanted <= judged:
        return deployment
    return replace(deployment, is_rolled_out=True, has_caught_up=not any(each.is_unhealthy for each in live))


def why_version_failed(version: int, allocations: Allocations) -> Trouble | None:
    """Return why the allocations of a ``version`` did not become healthy, or None if none of them shows that."""
    known = (each for allocation in allocations for each in (allocation, allocation.unhealthy_predecessor) if each)
    troubles = [_why_unhealthy(each) for each in known if each.version == version and each.is_unhealthy]
    return max(troubles, key=lambda trouble: (bool(trouble.task), trouble.origin.created), default=None)


def _why_unhealthy(allocation: Allocation) -> Trouble:
    trouble = of_whole_allocation(allocation, Cause.UNHEALTHY)
    for task in allocation.tasks:
        if task.waits_for:
            return _with_template(trouble, task)
    return _with_failures(trouble, allocation, allocation.tasks, {})


def _with_template(trouble: Trouble, task: Task) -> Trouble:
    """Return the trouble of a task whose template waits. Only an attempt that has given up shows why it waits."""
    error = task.streak.error if task.streak and task.streak.error in _ERRORS_OF_SECRETS else None
    return replace(trouble, cause=Cause.TEMPLATE_WAITING, task=task.name, detail=task.waits_for, error=error)


def without_loops(group: Group, loops: Sequence[Trouble]) -> Group:
    """Return a group in which the allocations with these crash ``loops`` count neither as running nor as starting."""
    canaries = [loop for loop in loops if loop.group == group.name and loop.is_canary and loop.is_vital]
    others = [loop for loop in loops if loop.group == group.name and loop.costs_an_allocation]
    if not canaries and not others:
        return group
    running = group.running or 0
    ended = sum(loop.phase is Phase.GONE for loop in others)
    places = running + group.starting + ended if group.wanted is None else max(group.wanted, running)
    # The counts can be newer than the loops, in which an allocation may have been waiting that runs by now.
    steady = min(running - _number_running(others), places - len(others))
    return replace(
        group,
        running=max(0, steady),
        starting=0 if others else group.starting,
        canaries=max(0, group.canaries - _number_running(canaries)),
    )


def without_held_back(group: Group, failed_starts: Sequence[Trouble]) -> Group:
    """Return a group in which nothing is starting, if Nomad holds back all allocations that wait for their start."""
    held_back = sum(trouble.is_held_back for trouble in failed_starts if trouble.group == group.name)
    waiting = sum(trouble.phase is Phase.STARTING for trouble in group.troubles)
    return replace(group, starting=0) if 0 < waiting == held_back else group


def _number_running(loops: Sequence[Trouble]) -> int:
    return sum(loop.phase is Phase.RUNNING for loop in loops)


def trouble_of(allocation: Allocation, specification: Specification | None = None) -> Trouble | None:
    """Return why an allocation does not work or has recently failed, or None if there is nothing to tell."""
    if allocation.is_live:
        return _of_live_allocation(allocation, specification)
    if allocation.status == "failed":
        return _of_failed_allocation(allocation)
    if allocation.has_finished:
        return None
    cause = _why_stopped(allocation)
    if cause:
        return of_whole_allocation(allocation, cause)
    if not allocation.is_unhealthy or allocation.is_outdated:
        return None
    # A failed deployment has stopped this allocation.
    unhealthy = of_whole_allocation(allocation, Cause.UNHEALTHY)
    return _with_failures(unhealthy, allocation, list(filter(_is_looping, allocation.tasks)), {})


def _why_stopped(allocation: Allocation) -> Cause | None:
    if allocation.desired_status == "evict":
        return Cause.PREEMPTED
    if allocation.has_timed_out:
        return Cause.TIMED_OUT
    return _STATUS_CAUSES.get(allocation.status, Cause.STOPPED if allocation.is_migrated else None)


def of_whole_allocation(allocation: Allocation, cause: Cause) -> Trouble:
    """Return the trouble of an allocation that is gone for a cause that concerns no single task."""
    return Trouble(
        cause=cause,
        group=allocation.group,
        origin=allocation.origin,
        version=allocation.version,
        is_canary=allocation.is_canary,
        began=allocation.changed,
        last_change=allocation.changed,
    )


def _of_failed_allocation(allocation: Allocation) -> Trouble:
    trouble = of_whole_allocation(allocation, Cause.UNKNOWN)
    if allocation.is_replacement_planned and not allocation.is_outdated:
        trouble = replace(trouble, phase=Phase.AWAITING_REPLACEMENT)
    trouble = _with_failures(trouble, allocation, allocation.tasks, {})
    if allocation.error:
        # The tasks have no events, so their failures are those of earlier allocations.
        return replace(trouble, cause=Cause.SETUP, task="", detail="", error=allocation.error, origin=allocation.origin)
    return trouble


def _of_live_allocation(allocation: Allocation, specification: Specification | None) -> Trouble | None:
    lifecycles = specification.lifecycles.get(allocation.group, {}) if specification else {}
    is_stalled = allocation.status == "pending" or any(_is_missed(task, lifecycles) for task in allocation.tasks)
    last_step = max((allocation.origin.created, *(task.last_step for task in allocation.tasks)))
    trouble = replace(
        of_whole_allocation(allocation, Cause.UNKNOWN),
        phase=Phase.STARTING if is_stalled else Phase.RUNNING,
        began=allocation.origin.created,
        last_change=last_step,
    )
    if blocker := allocation.blocker:
        return replace(trouble, cause=Cause.PREVIOUS_ALLOCATION, task=blocker.task, origin=blocker.origin)
    if since := _waits_for_volume_since(allocation, specification):
        return replace(trouble, cause=Cause.VOLUME_WAITING, last_change=since)
    for task in allocation.tasks:
        if task.waits_for and is_stalled:
            return _with_template(trouble, task)
    candidates = [task for task in allocation.tasks if task.streak and not _has_healed(task, allocation)]
    if not is_stalled:
        # A poststop task can inherit failures, and then has no chance to recover from them.
        candidates = [task for task in candidates if task.state != "pending" or task.last_step]
    if candidates:
        return _with_failures(trouble, allocation, candidates, lifecycles)
    if allocation.is_unhealthy:
        trouble = replace(trouble, cause=Cause.UNHEALTHY)
    elif not is_stalled:
        return None
    for task in allocation.tasks:
        if task.state == "running" and lifecycles.get(task.name) is Lifecycle.PRESTART:
            return replace(trouble, cause=Cause.PRESTART_WAITING, task=task.name)
    return trouble


def _waits_for_volume_since(allocation: Allocation, specification: Specification | None) -> float | None:
    """Return since when an allocation seems to wait for a mount, which is the last step before its tasks."""
    if specification is None or allocation.group not in specification.with_csi_volumes:
        return None
    # Each replacement in a crash loop mounts the volume again, which must not interrupt that loop.
    return None if any(map(_is_looping, allocation.tasks)) else allocation.unprepared_since


def _is_missed(task: Task, lifecycles: Mapping[str, Lifecycle]) -> bool:
    """Return whether a main task or a sidecar is pending. An unknown task may be a poststop task until it has run."""
    if task.state != "pending":
        return False
    if task.name not in lifecycles:
        return task.last_step > 0
    return lifecycles[task.name] is Lifecycle.LASTING


def _is_looping(task: Task) -> bool:
    return task.streak is not None and task.streak.failures >= LOOP_FAILURES


def _has_healed(task: Task, allocation: Allocation) -> bool:
    """Return whether a task runs after a single failure, or had run well when the allocation last changed."""
    return task.state == "running" and _loop_until(task, allocation) <= allocation.changed


def _loop_until(task: Task, allocation: Allocation) -> float:
    """Return until when a task is crash-looping, provided that its allocation lives on or is replaced."""
    if task.streak is None or not _is_looping(task):
        return 0.0
    if task.state != "running":
        return math.inf
    # The client's clock dates the start, and may be ahead. The servers' clock dates the change.
    return min(task.last_step, allocation.changed) + task.streak.recovery_seconds


def _with_failures(
    trouble: Trouble, allocation: Allocation, tasks: Sequence[Task], lifecycles: Mapping[str, Lifecycle]
) -> Trouble:
    """Return the trouble with the cause of one of these tasks. Return it unchanged if none of them has failed."""

    def is_vital(task: Task) -> bool:
        return lifecycles.get(task.name) is not Lifecycle.LATER

    def rank(task: Task) -> tuple[bool, bool, bool, str]:
        # A check restarts all tasks of its group, so the choice must not depend on which task has moved last.
        return not _is_looping(task), not is_vital(task), task.name.startswith("connect-"), task.name

    task = min((task for task in tasks if task.streak), key=rank, default=None)
    if task is None or task.streak is None:
        return trouble
    loop_until = max(_loop_until(task, allocation) for task in tasks)
    if trouble.phase is Phase.GONE:
        may_be_replaced = allocation.desired_status == "run" and not allocation.is_outdated
        loop_until = min(loop_until, allocation.changed + PLANNING_GRACE) if may_be_replaced else 0.0
    last_failure = max(each.streak.last_failure for each in tasks if each.streak)
    began = task.streak.first_failure
    if allocation.is_unhealthy:
        # Nomad may have dropped the first failures. An allocation that never became healthy has failed from its start.
        began = min(began, allocation.origin.created)
    failure = replace(
        trouble,
        cause=task.streak.cause,
        task=task.name,
        detail=task.streak.detail,
        error=task.streak.error,
        registry=task.streak.registry,
        origin=task.streak.origin,
        is_vital=is_vital(task),
        is_rescheduled=allocation.is_rescheduled,
        began=began,
        last_failure=min(last_failure, allocation.changed),  # The client's clock may be ahead.
        loop_until=loop_until,
        postponed_until=task.postponed_until if trouble.phase is Phase.STARTING and is_vital(task) else 0.0,
    )
    return _with_known_image(failure) if task.has_known_image else failure


def _with_known_image(trouble: Trouble) -> Trouble:
    """Return a trouble with the error that it has if its image is known. Only a failed pull changes.

    A *known* image is one that the job has run before its pull failed. Some registries answer a wrong name just as they
    answer an expired login. A known image cannot have a wrong name.
    """
    if trouble.registry is None or trouble.error not in _IF_KNOWN:
        return trouble
    return replace(trouble, error=_IF_KNOWN[trouble.error])


def _with_image_of_stable_version(trouble: Trouble, stable_version: int | None) -> Trouble:
    """Return a trouble whose image counts as known, if its version has been deployed with success.

    Unlike old allocations, that sign outlasts garbage collection. But if the task runs by now, the deployment may have
    succeeded only after the failure.
    """
    is_known = trouble.version == stable_version and trouble.phase is not Phase.RUNNING
    return _with_known_image(trouble) if is_known else trouble


def with_images_of_earlier_runs(job: Job) -> Job:
    """Return a periodic job whose images count as known, if a run of its newest version has succeeded."""
    runs = job.runs
    if runs is None or runs.last_success is None or runs.last_success < job.submitted:
        return job
    if runs.oldest_active is not None and runs.oldest_active < runs.last_success:
        return job  # That run may have failed before the image was pushed.
    if runs.failure.trouble:
        failure = replace(runs.failure, trouble=_with_known_image(runs.failure.trouble))
        runs = replace(runs, failure=failure)
    groups = tuple(replace(group, troubles=tuple(map(_with_known_image, group.troubles))) for group in job.groups)
    return replace(job, groups=groups, runs=runs)
