"""The log line of each event about jobs: its message, its level and its fields."""

from __future__ import annotations

import logging
from collections.abc import Mapping

from nomad_exporter.agents.events import LineKind
from nomad_exporter.changes.job_events import AnyJobEvent, CombinedJobEvent, JobChange, JobDetail, Scaling
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Deployment

JOB_LINES: Mapping[JobChange, LineKind] = {
    JobChange.ADDED: LineKind("job added"),
    JobChange.REMOVED: LineKind("job removed"),
    JobChange.STOPPED: LineKind("job stopped"),
    JobChange.STARTED: LineKind("job started again"),
    JobChange.SCALED: LineKind("job scaled"),
    JobChange.DOWN: LineKind("job down", logging.ERROR),
    JobChange.DEGRADED: LineKind("job degraded", logging.WARNING),
    JobChange.FAULTY: LineKind("job faulty", logging.WARNING),
    JobChange.RECOVERED: LineKind("job recovered"),
    JobChange.DEPLOYMENT_STARTED: LineKind("deployment started"),
    JobChange.DEPLOYMENT_AWAITS_PROMOTION: LineKind("deployment waits for promotion"),
    JobChange.DEPLOYMENT_AWAITS_REGION: LineKind("deployment waits for another region"),
    JobChange.DEPLOYMENT_PAUSED: LineKind("deployment paused"),
    JobChange.DEPLOYMENT_CONTINUES: LineKind("deployment continues"),
    JobChange.DEPLOYMENT_FAILED: LineKind("deployment failed", logging.WARNING),
    JobChange.DEPLOYMENT_ROLLED_BACK: LineKind("deployment rolled back", logging.WARNING),
    JobChange.DEPLOYMENT_ENDED: LineKind("deployment ended"),
}
"""The message and the level with which each change of a job is logged."""


def job_fields(event: AnyJobEvent) -> dict[str, str]:
    """Return the fields of an event's log line, in the order in which they are written."""
    fields = {"event": str(event.change)}
    if isinstance(event, CombinedJobEvent):
        fields |= {"jobs": str(event.count), "names": ",".join(event.names)}
    else:
        fields |= {"nomad_namespace": event.job.namespace, "nomad_job": event.job.id}
        fields |= _detail_fields(event.detail)
    return fields | {"nomad_cluster": event.region.cluster, "nomad_region": event.region.name}


def _detail_fields(detail: JobDetail) -> dict[str, str]:
    match detail:
        case Scaling():
            return {"task_group": detail.group, "from": str(detail.old_count), "to": str(detail.new_count)}
        case Deployment():
            return {"version": str(detail.version)}
        case JobVerdict():
            return {"reason": str(detail.state), "message": detail.summary}
        case None:
            return {}
