"""The events about jobs: their kinds, and what their log lines and rows say."""

from __future__ import annotations

import logging

from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Deployment, JobKey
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
