"""Nomad judges the health of an allocation only once. What the allocation has done since outranks that mark."""

from __future__ import annotations

from msgspec.structs import replace

from nomad_exporter.jobs.read.check_results import JobChecks
from nomad_exporter.jobs.read.model import Job


def with_recoveries(job: Job, checks: JobChecks) -> Job:
    """Return a job in which the allocations that have recovered are not unhealthy, and do not fail its deployment."""
    if not any(group.unhealthy for group in job.groups):
        return job
    by_checks = {group.name: group.recovered for group in checks.groups}
    groups = []
    for group in job.groups:
        recovered = by_checks.get(group.name, group.recovered)
        groups.append(replace(group, unhealthy=max(0, group.unhealthy - recovered)))
    deployment = job.deployment
    if deployment and deployment.is_rolled_out and not any(group.unhealthy for group in groups):
        deployment = replace(deployment, has_caught_up=True)
    return replace(job, groups=tuple(groups), deployment=deployment)
