"""Finds the update of a system job that has not reached all clients, and that no deployment watches.

Before Nomad 1.11, a system job has no deployments, and Nomad updates some clients after each ``stagger``. Nomad 1.11
opens no deployment after a failed one. It then updates ``max_parallel`` clients in each evaluation, and plans no
further evaluation.
"""

from __future__ import annotations

from nomad_exporter.jobs.read.details import RegionDetails
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.specification import Specification
from nomad_exporter.jobs.read.model import UnfinishedUpdate
from nomad_exporter.jobs.read.options import EligibleNodes


def unfinished_update(
    job: ListedJob,
    allocations: Allocations,
    specification: Specification | None,
    details: RegionDetails,
    eligible: EligibleNodes | None,
) -> UnfinishedUpdate | None:
    """Return the update of a system job for which eligible clients still wait, if there is one."""
    if specification is None:
        return None
    follows_failure = job.key in details.deployments.failures
    older = [allocation for allocation in allocations if allocation.version < specification.version]
    waiting = [each for each in older if each.is_live or (follows_failure and _has_failed_since(each, job.submitted))]
    if eligible is not None:
        waiting = [allocation for allocation in waiting if allocation.origin.node_id in eligible]
    if not waiting:
        return None
    # In each step of an update, Nomad creates an allocation, or stops one on a client that the job has given up.
    steps = [each.changed if each.desired_status == "stop" else each.origin.created for each in allocations]
    return UnfinishedUpdate(
        version=specification.version,
        waiting_nodes=tuple(sorted({allocation.origin.node_name for allocation in waiting})),
        next_step=max(job.submitted, *steps) + specification.stagger,
        may_be_intended=eligible is None and not follows_failure,
    )


def _has_failed_since(allocation: Allocation, time: float) -> bool:
    return allocation.status == "failed" and allocation.desired_status == "run" and allocation.changed >= time
