"""Hand-made jobs of whole regions, as the status page and the event log receive them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, Group, Job, JobKey, JobKind, Jobs, Runs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.pages import NOW, first_look, recorded, store_of

REGION = RegionKey("default", "global")


def key_of(name: str) -> JobKey:
    namespace, _, job_id = name.partition("/")
    return JobKey(namespace, job_id)


def service(name: str = "shop/web", running: int = 2, wanted: int = 2, starting: int = 0, **fields: Any) -> Job:
    """Return a service with one group, read with all capabilities."""
    group = Group(name="app", wanted=wanted, running=running, starting=starting)
    defaults: dict[str, Any] = {"status": "running", "has_details": True, "groups": (group,)}
    return Job(key=key_of(name), kind=JobKind.SERVICE, type="service", **defaults | fields)


def given_up(name: str = "shop/payments") -> Job:
    return service(name, running=0, status="dead")


def unread(name: str = "shop/web", **fields: Any) -> Job:
    return service(name, groups=(Group(name="app"),), is_read=False, **fields)


def deploying(status: DeploymentStatus = DeploymentStatus.RUNNING, version: int = 1, **fields: Any) -> Job:
    """Return a service whose deployment last changed a minute before ``NOW``."""
    deployment = Deployment(
        status=status, version=version, wanted=2, healthy=1, last_change=NOW.wall - 60, progress_deadline=600
    )
    return service(deployment=deployment, **fields)


def periodic(name: str = "shop/backup", **results: Any) -> Job:
    runs = Runs(idle_since=NOW.wall, **results)
    return Job(key=key_of(name), kind=JobKind.PERIODIC, type="batch", status="running", runs=runs)


def batch(name: str = "shop/import", **fields: Any) -> Job:
    return Job(key=key_of(name), kind=JobKind.BATCH, type="batch", status="dead", **fields)


def read(
    *jobs: Job,
    after: RegionJobs | None = None,
    ago: float = 0.0,
    region: RegionKey = REGION,
    critical: tuple[str, ...] = (),
    muted: tuple[str, ...] = (),
    **fields: Any,
) -> RegionJobs:
    """Return a region in which a read found these jobs, ``ago`` seconds before ``NOW`` and ``after`` another read."""
    by_key = {job.key: job for job in sorted(jobs, key=lambda job: job.key)}
    fields.setdefault("namespaces", {key.namespace: frozenset() for key in by_key})
    previous = after.known if after and isinstance(after.known, JudgedJobs) else None
    judged = judge_jobs(critical, Jobs(by_key=by_key, **fields), previous, NOW.wall - ago, muted=muted)
    return RegionJobs(region, judged, ago)


def gap(reason: GapReason, region: RegionKey = REGION) -> RegionJobs:
    return RegionJobs(region, JobsGap(reason, "the cause", Remedy("The remedy.")))


@dataclass(frozen=True, slots=True, kw_only=True)
class AppStateWithJobs(AppState):
    """An app state whose jobs are given, and not read."""

    given: Sequence[RegionJobs]

    def jobs(self, now: Instant) -> list[RegionJobs]:
        return list(self.given)


def app_state_with(*regions: RegionJobs, **fields: Any) -> AppState:
    """Return an app state with one ready client, and with the jobs of these regions."""
    store = store_of(*(recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)))
    return AppStateWithJobs(
        store, Thresholds(), self_metrics=SelfMetrics(), record_of=first_look, given=regions, **fields
    )
