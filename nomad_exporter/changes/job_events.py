"""Events about jobs: what happened to a job between two reads, as typed values."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Deployment, JobKey
from nomad_exporter.nomad.agent import RegionKey


class JobChange(StrEnum):
    """A kind of change of a job. The value is the field ``event`` of the log line."""

    ADDED = "job_added"
    REMOVED = "job_removed"
    """The job has left Nomad's list without having been seen as stopped, as after ``nomad job stop -purge``."""
    STOPPED = "job_stopped"
    STARTED = "job_started"
    """A stopped job was started again."""
    SCALED = "job_scaled"

    DOWN = "job_down"
    DEGRADED = "job_degraded"
    FAULTY = "job_faulty"
    RECOVERED = "job_recovered"

    DEPLOYMENT_STARTED = "deployment_started"
    DEPLOYMENT_AWAITS_PROMOTION = "deployment_awaits_promotion"
    DEPLOYMENT_AWAITS_REGION = "deployment_awaits_region"
    DEPLOYMENT_PAUSED = "deployment_paused"
    DEPLOYMENT_CONTINUES = "deployment_continues"
    DEPLOYMENT_FAILED = "deployment_failed"
    DEPLOYMENT_ROLLED_BACK = "deployment_rolled_back"
    DEPLOYMENT_ENDED = "deployment_ended"
    """The deployment has succeeded or was cancelled. Neither kind is read, so they cannot be told apart."""


@dataclass(frozen=True, slots=True)
class Scaling:
    """The previous and the new count of a task group."""

    group: str
    old_count: int
    new_count: int


JobDetail = Scaling | Deployment | JobVerdict | None
"""What a change is about: the scaled group, the deployment, or the verdict about a job whose condition changed."""


@dataclass(frozen=True, slots=True)
class JobEvent:
    """Something happened to a job."""

    region: RegionKey
    job: JobKey
    change: JobChange
    detail: JobDetail = None


@dataclass(frozen=True, slots=True)
class CombinedJobEvent:
    """The same kind of change happened to several jobs of a region between two reads."""

    region: RegionKey
    change: JobChange
    count: int
    names: tuple[str, ...]
    """The names of the first jobs, followed by "…" if there are more."""


AnyJobEvent = JobEvent | CombinedJobEvent
"""An event about one job or about several jobs."""
