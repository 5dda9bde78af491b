"""Regions with judged jobs, and questions about them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Response
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.read.model import (
    Deployment,
    DeploymentStatus,
    Group,
    Job,
    JobKey,
    JobKind,
    Jobs,
    PeriodicSchedule,
    Runs,
)
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.job_facts import loop
from tests.support.pages import NOW, first_look, fleet, get, handle


def job_key(name: str) -> JobKey:
    """Return the key for ``NAMESPACE/ID``, or for an ID in the namespace ``default``."""
    namespace, slash, job_id = name.partition("/")
    return JobKey(namespace, job_id) if slash else JobKey("default", name)


def service(name: str, running: int | None = 2, wanted: int = 2, **changed: Any) -> Job:
    """Return a service that was read with ``read-job``. With ``running=None``, its counts were not read."""
    fields = {"status": "running", "has_details": True, "is_read": running is not None, **changed}
    group = Group(name="app", wanted=wanted, running=running)
    return Job(key=job_key(name), kind=JobKind.SERVICE, type="service", groups=(group,), **fields)


def deployed(name: str, status: DeploymentStatus) -> Job:
    """Return a running service with a deployment that has just changed."""
    deployment = Deployment(status=status, version=3, wanted=2, healthy=1, last_change=NOW.wall, progress_deadline=600)
    return service(name, deployment=deployment)


def periodic(name: str, *, is_enabled: bool = True, has_details: bool = True) -> Job:
    """Return a daily job whose last run has just succeeded."""
    runs = Runs(last_launch=NOW.wall, last_success=NOW.wall, last_failure=NOW.wall - 86400, idle_since=NOW.wall)
    return Job(
        key=job_key(name),
        kind=JobKind.PERIODIC,
        type="batch",
        status="running",
        has_details=has_details,
        runs=runs,
        schedule=PeriodicSchedule(crons=("0 0 * * *",), is_enabled=is_enabled) if has_details else None,
    )


def region_of(*jobs: Job, name: str = "default/global", age: float = 2.5, **changed: Any) -> RegionJobs:
    """Return the region ``CLUSTER/REGION`` with these jobs. ``changed`` are further fields of ``Jobs``."""
    by_key = {job.key: job for job in sorted(jobs, key=lambda job: job.key)}
    return RegionJobs(RegionKey(*name.split("/")), judge_jobs((), Jobs(by_key=by_key, **changed), None, NOW.wall), age)


PAYMENTS = service("shop/payments", running=0, status="dead")

_LOOPING = replace(service("web"), groups=(Group(name="app", wanted=2, running=1, troubles=(loop(),)),))

MIXED_REGIONS = (region_of(PAYMENTS, _LOOPING, deployed("frontend", DeploymentStatus.RUNNING), periodic("backup")),)
"""Jobs that cause every key of a report."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _AppStateWithJobs(AppState):
    given: Sequence[RegionJobs]

    def jobs(self, now: Instant) -> list[RegionJobs]:
        return list(self.given)


def app_state_with_jobs(regions: Sequence[RegionJobs], **changed: Any) -> AppState:
    """Return an app state that knows exactly these regions."""
    return _AppStateWithJobs(
        fleet("s1"), Thresholds(), self_metrics=SelfMetrics(), record_of=first_look, given=regions, **changed
    )


def ask_jobs(regions: Sequence[RegionJobs], query: str = "", **changed: Any) -> Response:
    """Return the response of ``/health/jobs``."""
    return handle(app_state_with_jobs(regions, **changed), get(f"/health/jobs?{query}"), NOW)
