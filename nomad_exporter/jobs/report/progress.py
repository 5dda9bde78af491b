"""How far the version that ``check deployment`` follows has got, and the fragments that say so."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass, replace

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.jobs.judge.shortage import wanted_groups
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.endpoints.allocations import Allocation
from nomad_exporter.jobs.read.endpoints.versions import Version
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.jobs.read.rollout import Rollout
from nomad_exporter.nomad.agent import RegionKey

STEADY_SECONDS = 10.0
"""How long an allocation must have run if Nomad does not judge its health. It is Nomad's ``min_healthy_time``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DeploymentProgress:
    """What one attempt knows about the version that the check follows."""

    region: RegionKey
    followed: Version
    """The version that was the newest when the check began."""
    rollout: Rollout
    judged: JudgedJob
    """The job, judged without the faults of its older versions."""
    read_at: float
    """The Unix time before the job was read, by Nomad's clock."""

    @property
    def deployment_status(self) -> DeploymentStatus | None:
        """The status of the followed version's deployment. None if it has succeeded, or if there is none."""
        deployment = self.judged.job.deployment
        return deployment.status if deployment and deployment.version == self.followed.number else None


def count_running(progress: DeploymentProgress) -> str:
    """Return how many allocations run. After "does not work", a bare "2 of 2 running" would seem a contradiction."""
    finding = progress.judged.verdict.finding
    return f"{finding}, counting all versions" if progress.rollout.old else finding


def summarize(progress: DeploymentProgress) -> str:
    """Return the verdict about the job as a fragment."""
    return replace(progress.judged.verdict, finding=count_running(progress)).summary


def what_is_missing(progress: DeploymentProgress, except_groups: Container[str] = ()) -> str:
    """Say what the allocations of a job lack for a yes. Return an empty text if they lack nothing.

    The counts of the job include all versions, and Nomad may not have begun the deployment yet.
    """
    old = [allocation for allocation in progress.rollout.old if allocation.group not in except_groups]
    if old:
        return f"another version is left in {format_count(len(old), 'allocation')}"
    live = [each for each in progress.rollout.new if each.is_live and each.group not in except_groups]
    groups = [group for group in wanted_groups(progress.judged.job) if group.name not in except_groups]
    is_short = any((group.running or 0) < (group.wanted or 1) for group in groups)
    if is_short or len(live) < sum(group.wanted or 1 for group in groups):
        return "not all allocations run"
    unproven = sum(not _is_proven(allocation, progress.read_at) for allocation in live)
    if unproven:
        return f"waiting for {format_count(unproven, 'allocation')} to run for long enough"
    return ""


def _is_proven(allocation: Allocation, read_at: float) -> bool:
    """Return whether an allocation runs, and either Nomad has found it healthy, or it has run for long enough."""
    if allocation.status != "running":
        return False
    # Nomad keeps calling an allocation healthy even if a task crashes just after its min_healthy_time.
    for task in allocation.tasks:
        started = min(task.last_step, allocation.changed)  # The client's clock may be ahead.
        if task.streak and read_at - started < task.streak.recovery_seconds:
            return False
    return allocation.is_healthy or read_at - allocation.changed >= STEADY_SECONDS


def mention_left_behind(rollout: Rollout) -> str:
    """Name the ineligible clients on which a system job keeps an older version, if there are any."""
    names = [allocation.origin.node_name for allocation in rollout.left_behind]
    return f"an older version stays on ineligible clients: {format_list(sorted(set(names)))}" if names else ""
