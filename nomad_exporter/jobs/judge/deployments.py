"""The deployment of a job: when it is stuck, and how it is described."""

from __future__ import annotations

import math
from collections.abc import Mapping

from nomad_exporter.jobs.judge.texts import format_time
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, Job, UnfinishedUpdate

DEFAULT_PROGRESS_DEADLINE = 600.0
"""Nomad's default, in seconds. It stands in for a deadline that the job has switched off."""

STUCK_GRACE = 120.0
"""The seconds beyond the progress deadline in which Nomad can still fail the deployment by itself."""

_DESCRIPTIONS: Mapping[DeploymentStatus, str] = {
    DeploymentStatus.RUNNING: "version {version} is being deployed{progress}",
    DeploymentStatus.AWAITING_PROMOTION: "the canaries of version {version} have waited for promotion since {time}",
    DeploymentStatus.PAUSED: "the deployment of version {version} is paused{progress}",
    DeploymentStatus.WAITING_FOR_REGION: "the deployment of version {version} waits for another region",
    DeploymentStatus.FAILED: "the deployment of version {version} has failed{progress}",
    DeploymentStatus.ROLLED_BACK: "the deployment of version {version} has failed and was rolled back",
}
_STUCK = "the deployment of version {version} has been stuck since {time}{progress}"


def progress_expected_by(deployment: Deployment) -> float:
    """Return the time by which a rolling update should have made its next step."""
    return deployment.last_change + (deployment.progress_deadline or DEFAULT_PROGRESS_DEADLINE) + STUCK_GRACE


def is_stuck(deployment: Deployment, now: float) -> bool:
    """Return whether a deployment is running, but has not changed for too long."""
    return deployment.status is DeploymentStatus.RUNNING and now >= progress_expected_by(deployment)


def update_expected_by(update: UnfinishedUpdate | None) -> float:
    """Return the time by which an update without a deployment should have made its next step."""
    if update is None or update.may_be_intended:
        return math.inf
    return update.next_step + STUCK_GRACE


def next_change(job: Job, now: float) -> float:
    """Return the time at which the unchanged deployment or update of a job may be judged differently."""
    deadline = progress_expected_by(job.deployment) if job.deployment else update_expected_by(job.unfinished_update)
    return deadline if now < deadline else math.inf


def describe_deployment(deployment: Deployment, *, is_stuck: bool = False) -> str:
    """Return a fragment such as ``the deployment of version 3 has failed and was rolled back``."""
    template = _STUCK if is_stuck else _DESCRIPTIONS[deployment.status]
    return template.format(
        version=deployment.version,
        progress=_progress(deployment),
        time=format_time(deployment.last_change),
    )


def _progress(deployment: Deployment) -> str:
    if deployment.has_caught_up:
        return ", but all its allocations became healthy later"
    # Nomad also counts allocations that were replaced since, so a deployment that is not complete can reach its total.
    if deployment.healthy >= deployment.wanted:
        return ""
    return f", {deployment.healthy} of {deployment.wanted} new allocations healthy"
