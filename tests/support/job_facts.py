"""Hand-made facts about jobs of each kind. Unless a test says otherwise, they were read with ``read-job``."""

from __future__ import annotations

import math

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.read.model import (
    Deployment,
    DeploymentStatus,
    Group,
    Job,
    JobKey,
    JobKind,
    PeriodicSchedule,
    Runs,
)
from nomad_exporter.jobs.read.troubles import Origin, Phase, Trouble

NOON = 1_798_286_400.0
"""2026-12-26 12:00 UTC."""

MINUTE = 60.0
HOUR = 3600.0
KEY = JobKey("shop", "pay")


def group(running, wanted=None, name="app", **counts):
    return Group(name=name, running=running, wanted=wanted, **counts)


def trouble(cause, phase=Phase.GONE, **changed):
    """Return a trouble of the task ``web`` that began at noon, on the client ``c1``."""
    origin = Origin(allocation_id="0a1b2c3d-0000", created=NOON, node_id="9f8e7d6c-0000", node_name="c1")
    fields = {"group": "app", "task": "web", "origin": origin, "began": NOON, "last_change": NOON, **changed}
    return Trouble(cause=Cause(cause), phase=phase, **fields)


def loop(phase=Phase.STARTING, **changed):
    """Return the crash loop of a task that exits with code 1."""
    return trouble("exited", phase, **{"detail": "1", "last_failure": NOON, "loop_until": math.inf, **changed})


def _job(kind, scheduler, groups, changed):
    fields = {"key": KEY, "status": "running", "has_details": True, **changed}
    return Job(kind=kind, type=scheduler, groups=groups, **fields)


def service(*groups, **changed):
    return _job(JobKind.SERVICE, "service", groups, changed)


def system(*groups, **changed):
    return _job(JobKind.SYSTEM, "system", groups, changed)


def batch(*groups, **changed):
    return _job(JobKind.BATCH, "batch", groups, changed)


def parameterized(*groups, **changed):
    return _job(JobKind.PARAMETERIZED, "batch", groups, {"runs": runs(), **changed})


def periodic(runs, *groups, **changed):
    """Return a job that is launched at every full hour."""
    return _job(JobKind.PERIODIC, "batch", groups, {"runs": runs, "schedule": hourly(), **changed})


def hourly(**changed):
    return PeriodicSchedule(crons=("@hourly",), **changed)


def runs(idle_since=NOON, **launches):
    return Runs(idle_since=idle_since, **launches)


def deployment(status, last_change=NOON, progress_deadline=10 * MINUTE):
    """Return the deployment of version 3, with 1 of 2 allocations healthy."""
    return Deployment(
        status=DeploymentStatus(status),
        version=3,
        wanted=2,
        healthy=1,
        last_change=last_change,
        progress_deadline=progress_deadline,
    )
