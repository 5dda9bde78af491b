"""The events about jobs, and how they follow from two reads of a region.

An event needs a measurement on both sides. A fact that was not read is no change, so each fact is compared with the
last read that had it.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs, find_unknown_checks
from nomad_exporter.jobs.judge.verdict import JobVerdict, JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, Job, JobKey, JobKind
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind

_JOBS = Category("job", is_frequent=True)
_CHECKS = Category("region")


class JobChange:
    """The kinds of events between two reads of a job."""

    ADDED = EventKind("job_added", "job added", phrase="added")
    REMOVED = EventKind("job_removed", "job removed", phrase="removed")
    """The job has left Nomad's list without having been seen as stopped, as after ``nomad job stop -purge``."""
    STOPPED = EventKind("job_stopped", "job stopped", phrase="stopped")
    STARTED = EventKind("job_started", "job started again", phrase="started again")
    SCALED = EventKind("job_scaled", "job scaled", phrase="scaled")

    DOWN = EventKind("job_down", "job down", logging.ERROR, phrase="down")
    DEGRADED = EventKind("job_degraded", "job degraded", logging.WARNING, phrase="degraded")
    FAULTY = EventKind("job_faulty", "job faulty", logging.WARNING, phrase="faulty")
    RECOVERED = EventKind("job_recovered", "job recovered", phrase="recovered")

    DEPLOYMENT_STARTED = EventKind("deployment_started", "deployment started")
    DEPLOYMENT_AWAITS_PROMOTION = EventKind("deployment_awaits_promotion", "deployment waits for promotion")
    DEPLOYMENT_AWAITS_REGION = EventKind("deployment_awaits_region", "deployment waits for another region")
    DEPLOYMENT_PAUSED = EventKind("deployment_paused", "deployment paused")
    DEPLOYMENT_CONTINUES = EventKind("deployment_continues", "deployment continues")
    DEPLOYMENT_FAILED = EventKind("deployment_failed", "deployment failed", logging.WARNING)
    DEPLOYMENT_ROLLED_BACK = EventKind("deployment_rolled_back", "deployment rolled back", logging.WARNING)
    DEPLOYMENT_ENDED = EventKind("deployment_ended", "deployment ended")
    """The deployment has succeeded or was cancelled. Neither kind is read, so they cannot be told apart."""

    CHECKS_UNKNOWN = EventKind(
        "checks_unknown", "service checks cannot be read", logging.WARNING, phrase="cannot be read"
    )
    CHECKS_KNOWN = EventKind("checks_known", "service checks are read again", phrase="are read again")


_PROBLEMS: Mapping[Condition, EventKind] = {
    Condition.DOWN: JobChange.DOWN,
    Condition.DEGRADED: JobChange.DEGRADED,
    Condition.FAULTY: JobChange.FAULTY,
}

_NO_RECOVERY = {state for state in JobState if state.row.is_idle} | {JobState.ENDED}
"""The states that end a problem without showing that the job works."""

_DEPLOYMENT_CHANGES: Mapping[DeploymentStatus, EventKind] = {
    DeploymentStatus.RUNNING: JobChange.DEPLOYMENT_STARTED,
    DeploymentStatus.AWAITING_PROMOTION: JobChange.DEPLOYMENT_AWAITS_PROMOTION,
    DeploymentStatus.WAITING_FOR_REGION: JobChange.DEPLOYMENT_AWAITS_REGION,
    DeploymentStatus.PAUSED: JobChange.DEPLOYMENT_PAUSED,
    DeploymentStatus.FAILED: JobChange.DEPLOYMENT_FAILED,
    DeploymentStatus.ROLLED_BACK: JobChange.DEPLOYMENT_ROLLED_BACK,
}

_UNSUCCESSFUL = frozenset({DeploymentStatus.FAILED, DeploymentStatus.ROLLED_BACK})


class KnownJob(NamedTuple):
    """The reads of a job with which the next read is compared."""

    newest: JudgedJob
    complete: Job | None
    """The newest facts of which none was missing. None if there were none yet."""
    settled: JudgedJob | None
    """The newest verdict that was neither unknown nor about allocations that were just starting."""


class KnownRegion(NamedTuple):
    """The newest read of the jobs of a region, and what is known about each job."""

    newest: JudgedJobs
    jobs: Mapping[JobKey, KnownJob]
    checks_failure: Failure | None = None
    """Why results of service checks could not be read, until all results are known again."""


KnownRegions = Mapping[RegionKey, KnownRegion]
"""The regions whose jobs have been read."""


def about_job(region: RegionKey, job: JobKey) -> Entity:
    """Return a job as the entity of an event."""
    fields = (("nomad_namespace", job.namespace), ("nomad_job", job.id))
    return Entity(_JOBS, str(job), fields, region=region)


def namespace_of(entity: Entity) -> str:
    """Return the namespace of an entity that is a job. Return an empty text for any other entity."""
    return dict(entity.fields).get("nomad_namespace", "")


def checks_event(region: RegionKey, failure: Failure | None) -> Event:
    """Return the event of a region in which results of service checks cannot be read, or can be read again."""
    checks = Entity(_CHECKS, "service checks", (), region=region)
    if failure is None:
        return Event(JobChange.CHECKS_KNOWN, checks)
    details = {"detail": failure.detail, "remedy": failure_remedy(failure)}
    return Event(JobChange.CHECKS_UNKNOWN, checks, {"reason": failure.reason}, details=details, summary=failure.detail)


def scaling_event(job: Entity, group: str, old_count: int, new_count: int) -> Event:
    """Return the event of a task group that has a new count."""
    details = {"task_group": group, "from": str(old_count), "to": str(new_count)}
    return Event(JobChange.SCALED, job, details=details, summary=f"group {group} from {old_count} to {new_count}")


def deployment_event(kind: EventKind, job: Entity, deployment: Deployment) -> Event:
    """Return an event of a job's deployment."""
    return Event(kind, job, details={"version": str(deployment.version)}, summary=f"version {deployment.version}")


def condition_event(kind: EventKind, job: Entity, verdict: JobVerdict) -> Event:
    """Return the event of a job whose ``verdict`` has a new condition."""
    details = {"reason": str(verdict.state), "message": verdict.summary}
    return Event(kind, job, details=details, summary=verdict.summary)


def compare_jobs(before: KnownRegions, regions: Iterable[RegionJobs]) -> tuple[KnownRegions, list[Event]]:
    """Return what is known about the jobs of the ``regions``, and what has happened to these jobs since ``before``.

    In the first read of a region or a namespace, no job has an event.
    A region at rest costs nothing for each job.
    """
    after = {}
    events: list[Event] = []
    for entry in regions:
        old = before.get(entry.region)
        if isinstance(entry.known, JudgedJobs):
            new = _next_region(old, entry.known)
            after[entry.region] = new
            events.extend(_checks_events(entry.region, old.checks_failure if old else None, new.checks_failure))
            if old and new.jobs is not old.jobs:
                events.extend(_region_events(entry.region, old, new))
        elif old and entry.known.reason is not GapReason.NOT_MONITORED:
            after[entry.region] = old  # The next successful read shows what has changed in the meantime.
    return after, events


def _next_region(old: KnownRegion | None, judged: JudgedJobs) -> KnownRegion:
    unknown = find_unknown_checks(judged.jobs.checks, judged.tally)
    failure = unknown.failure if unknown else None
    if unknown and old and failure is None:
        failure = old.checks_failure
    if old and old.newest.by_key is judged.by_key:
        return KnownRegion(judged, old.jobs, failure)
    old_jobs = old.jobs if old else {}
    return KnownRegion(judged, {key: _next_job(old_jobs.get(key), job) for key, job in judged.by_key.items()}, failure)


def _checks_events(region: RegionKey, old: Failure | None, new: Failure | None) -> Iterator[Event]:
    """Yield an event if the reads of service checks begin to fail, fail for another reason, or recover."""
    if (old and old.reason) != (new and new.reason):
        yield checks_event(region, new)


def _next_job(old: KnownJob | None, judged: JudgedJob) -> KnownJob:
    if old and old.newest is judged:
        return old
    complete = old.complete if old else None
    if judged.job.is_read:
        complete = judged.job
    settled = old.settled if old else None
    if _is_settled(judged.verdict):
        settled = judged
    return KnownJob(judged, complete, settled)


def _is_settled(verdict: JobVerdict) -> bool:
    # Allocations start in every drain and rolling update, and also between the crashes of a job that is down.
    is_starting = verdict.condition is Condition.STARTING or verdict.state is JobState.REPLACING
    return not is_starting and verdict.condition is not Condition.UNKNOWN


def _region_events(region: RegionKey, old: KnownRegion, new: KnownRegion) -> Iterator[Event]:
    # A namespace also appears or vanishes when the token's policy changes. Then nothing has happened to its jobs.
    namespaces = old.newest.jobs.namespaces.keys() & new.newest.jobs.namespaces.keys()
    for key, job in new.jobs.items():
        old_job = old.jobs.get(key)
        if job is old_job or key.namespace not in namespaces:
            continue
        about = about_job(region, key)
        if old_job:
            yield from _job_changes(about, old_job, job)
        else:
            yield from _new_job_changes(about, job)
    for key, job in old.jobs.items():
        if key not in new.jobs and key.namespace in namespaces and _is_lasting(job.newest.job):
            yield Event(JobChange.REMOVED, about_job(region, key))


def _is_lasting(job: Job) -> bool:
    """Return whether a job stays in Nomad's list until somebody removes it. Other jobs are collected as garbage."""
    return not job.is_stopped and job.kind is not JobKind.BATCH


def _new_job_changes(about: Entity, new: KnownJob) -> Iterator[Event]:
    if _is_lasting(new.newest.job):
        yield Event(JobChange.ADDED, about)
    if new.complete:
        yield from _deployment_changes(about, None, new.complete.deployment)
    if new.settled:
        problem = _problem(new.settled.verdict)
        if problem:
            yield condition_event(problem, about, new.settled.verdict)


def _job_changes(about: Entity, old: KnownJob, new: KnownJob) -> Iterator[Event]:
    is_stopped = new.newest.job.is_stopped
    if is_stopped != old.newest.job.is_stopped:
        yield Event(JobChange.STOPPED if is_stopped else JobChange.STARTED, about)
    if is_stopped:
        return
    if old.complete and new.complete:
        yield from _scalings(about, old.complete, new.complete)
        if old.complete.has_details and new.complete.has_details:
            yield from _deployment_changes(about, _current_deployment(old.complete), new.complete.deployment)
    if new.settled and new.settled is not old.settled:
        yield from _condition_changes(about, old, new.settled)


def _scalings(about: Entity, old: Job, new: Job) -> Iterator[Event]:
    old_counts = {group.name: group.wanted for group in old.groups}
    for group in new.groups:
        old_count = old_counts.get(group.name)
        if old_count is not None and group.wanted is not None and group.wanted != old_count:
            yield scaling_event(about, group.name, old_count, group.wanted)


def _current_deployment(job: Job) -> Deployment | None:
    """Return the deployment of a job, unless the job is stopped. A stop ends the deployment."""
    return None if job.is_stopped else job.deployment


def _deployment_changes(about: Entity, old: Deployment | None, new: Deployment | None) -> Iterator[Event]:
    if new is None:
        if old and old.status not in _UNSUCCESSFUL:
            yield deployment_event(JobChange.DEPLOYMENT_ENDED, about, old)
    elif old is None or old.version != new.version:
        yield deployment_event(_DEPLOYMENT_CHANGES[new.status], about, new)
    elif new.status is not old.status:
        is_running = new.status is DeploymentStatus.RUNNING
        kind = JobChange.DEPLOYMENT_CONTINUES if is_running else _DEPLOYMENT_CHANGES[new.status]
        yield deployment_event(kind, about, new)


def _condition_changes(about: Entity, old: KnownJob, new: JudgedJob) -> Iterator[Event]:
    problem = _problem(new.verdict)
    if old.settled is None:
        # A job that was unread may have had its problem for long. A job that was starting has just got it.
        if problem and old.newest.verdict.condition is not Condition.UNKNOWN:
            yield condition_event(problem, about, new.verdict)
        return
    old_problem = _problem(old.settled.verdict)
    if problem is old_problem:
        return
    # Many problems show only with read-job, and would seem to come and go with it. Being down does not depend on it.
    has_same_evidence = old.settled.job.has_details == new.job.has_details
    if not has_same_evidence and JobChange.DOWN not in (problem, old_problem):
        return
    if problem:
        yield condition_event(problem, about, new.verdict)
    elif new.verdict.ok and new.verdict.state not in _NO_RECOVERY:
        yield condition_event(JobChange.RECOVERED, about, new.verdict)


def _problem(verdict: JobVerdict) -> EventKind | None:
    """Return the kind of event with which the problem in a verdict begins, or None if there is no problem to report."""
    if verdict.state is JobState.DEPLOYMENT_FAILED and verdict.condition is Condition.FAULTY:
        return None  # All allocations run, and the deployment has an event of its own.
    return _PROBLEMS.get(verdict.condition)
