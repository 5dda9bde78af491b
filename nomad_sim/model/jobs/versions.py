"""New versions of a job, and the progress of their deployments; pure functions.

``index`` is always the index of the write in which the change takes place.
"""

from __future__ import annotations

import math
from dataclasses import replace

from nomad_sim.model.jobs.specs import SERVICE, Spec
from nomad_sim.model.jobs.state import CANCELLED, FAILED, RUNNING, SUCCESSFUL, Allocation, Deployment, Job, Place
from nomad_sim.model.timing import Timing

_NEEDS_PROMOTION = "Deployment is running but requires manual promotion"
_TOO_LATE = "Failed due to progress deadline"


def register(job: Job | None, spec: Spec, now: float, index: int) -> Job:
    """Return a new job, or the next version of ``job``. A version of a service that should run gets a deployment."""
    if job is None:
        job = Job(spec, now, create_index=index, spec_index=index, last_launch=now)
    else:
        reason = "because job is stopped" if spec.is_stopped else "due to newer version of job"
        job = _end_deployment(job, CANCELLED, f"Cancelled {reason}", now)
        job = with_behavior(job, spec)
        job = replace(job, submitted=now, spec_index=index, version=job.version + 1, last_launch=now)
        job = replace(_update_in_place(job, now), vacant_until=_vacant_until_promotion(job))
    if spec.type != SERVICE or spec.is_stopped or not any(group.count for group in spec.groups):
        return job
    deployment = Deployment(job.uuid(f"deployment {index}"), spec, job.version, index, now, now)
    if deployment.needs_promotion:
        deployment = replace(deployment, description=_NEEDS_PROMOTION)
    return replace(job, deployments=(*job.deployments, deployment))


def _update_in_place(job: Job, now: float) -> Job:
    """Give the live allocations of the same release the job's version, and unhealthy ones another chance."""

    def updated(allocation: Allocation) -> Allocation:
        if not allocation.is_live or allocation.is_canary or allocation.release != job.spec.release:
            return allocation
        is_healthy = allocation.is_healthy or None
        return replace(allocation, version=job.version, is_healthy=is_healthy, watched_since=now, changed=now)

    return job if job.spec.is_stopped else replace(job, allocations=tuple(map(updated, job.allocations)))


def _vacant_until_promotion(job: Job) -> dict[Place, float]:
    """Return the places that a new version leaves empty: with a canary, those of old allocations that Nomad gave up."""
    if not job.spec.has_canary:
        return {}
    old = (each for each in job.allocations if each.release != job.spec.release and not each.is_canary)
    failed = (each.place for each in old if each.status == FAILED and not each.is_stopped)
    return {place: math.inf for place in failed if job.vacant_until.get(place) == math.inf}


def with_behavior(job: Job, spec: Spec) -> Job:
    """Return the job with another specification but the same version, as when something that it needs breaks.

    The live allocations of the same release take on the new behavior.
    """

    def updated(allocation: Allocation) -> Allocation:
        if not allocation.is_live or allocation.release != spec.release:
            return allocation
        group = spec.group(allocation.group)
        tasks = tuple(
            replace(task, behavior=group.behavior_in(allocation.slot, task.kind)) for task in allocation.tasks
        )
        return replace(allocation, tasks=tasks, restart=group.restart)

    return replace(job, spec=spec, allocations=tuple(map(updated, job.allocations)))


def promote(job: Job, now: float) -> Job:
    """Return the job with its canaries promoted. Raises LookupError unless they are healthy and await that."""
    deployment = job.deployment
    if deployment is None or deployment.status != RUNNING or not _awaits_promotion(deployment):
        raise LookupError(f"{job.spec.key} has no healthy canary")
    promoted = replace(deployment, is_promoted=True, description="Deployment is running", changed=now, deadline=None)
    allocations = tuple(replace(each, is_canary=False) if each.is_canary else each for each in job.allocations)
    return _with_deployment(replace(job, allocations=allocations, vacant_until={}), promoted)


def watch_deployment(job: Job, now: float, index: int, timing: Timing) -> Job:
    """Return the job after its running deployment has counted the allocations, and has ended if it is time."""
    deployment = job.deployment
    if deployment is None or deployment.status != RUNNING:
        return job
    deployment = _count_allocations(job, deployment, now, timing)
    job = _with_deployment(job, deployment)
    if not deployment.needs_promotion and deployment.healthy >= sum(group.count for group in job.spec.groups):
        job = _end_deployment(job, SUCCESSFUL, "Deployment completed successfully", now)
        return replace(job, stable=(job.version, job.spec))
    # A deployment that has placed nothing has no deadline, and healthy canaries wait for ever.
    if deployment.deadline is None or now < deployment.deadline or _awaits_promotion(deployment):
        return job
    if not job.spec.has_auto_revert or job.stable is None:
        return _end_deployment(job, FAILED, _TOO_LATE, now)
    version, spec = job.stable
    job = _end_deployment(job, FAILED, f"{_TOO_LATE} - rolling back to job version {version}", now)
    return register(job, spec, now, index)


def _awaits_promotion(deployment: Deployment) -> bool:
    return deployment.needs_promotion and deployment.healthy > 0


def _count_allocations(job: Job, deployment: Deployment, now: float, timing: Timing) -> Deployment:
    # Live allocations of the same release are updated in place, so they count although they are older.
    placed = [
        each
        for each in job.allocations
        if each.release == job.spec.release and (each.is_live or (each.version == job.version and not each.is_healthy))
    ]
    verdicts = tuple((each.group, each.is_healthy) for each in placed)
    if verdicts == deployment.verdicts:
        return deployment
    canary_ids = deployment.canary_ids or tuple(each.id for each in placed if each.is_canary)
    counted = replace(deployment, verdicts=verdicts, canary_ids=canary_ids, changed=now)
    has_progressed = deployment.deadline is None or counted.healthy > deployment.healthy
    return replace(counted, deadline=now + timing.progress_deadline) if has_progressed else counted


def _end_deployment(job: Job, status: str, description: str, now: float) -> Job:
    deployment = job.deployment
    if deployment is None or deployment.status != RUNNING:
        return job
    return _with_deployment(job, replace(deployment, status=status, description=description, changed=now))


def _with_deployment(job: Job, newest: Deployment) -> Job:
    return replace(job, deployments=(*job.deployments[:-1], newest))
