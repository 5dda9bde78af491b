"""Which part of a cluster is at fault. Problems of a region that share this part belong into one notification."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.cluster.jobs.judge.verdict import JudgedJob
from nomad_exporter.cluster.jobs.read.troubles import Cause
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import FaultyPart

_OF_CAUSES: Mapping[Cause, FaultyPart] = {
    Cause.NODE_LOST: FaultyPart.CLIENTS,
    Cause.NODE_DISCONNECTED: FaultyPart.CLIENTS,
    Cause.NO_DRIVER: FaultyPart.DRIVERS,
    Cause.NO_CPU: FaultyPart.CAPACITY,
    Cause.NO_MEMORY: FaultyPart.CAPACITY,
    Cause.NO_DISK: FaultyPart.CAPACITY,
    Cause.MAX_ALLOCS: FaultyPart.CAPACITY,
    Cause.PREEMPTED: FaultyPart.CAPACITY,
}
"""The causes of broken jobs that lie outside the job."""


def fault_of(problem: Problem) -> FaultyPart:
    """Return the part that is at fault. For an effect, that is the part of its cause."""
    if problem.cause:
        return fault_of(problem.cause)
    usual = problem.kind.value.fault
    if usual is FaultyPart.SERVERS and problem.about.is_only_client:
        return FaultyPart.CLIENTS
    if usual is FaultyPart.JOB and problem.about.job:
        return _of_job(problem.about.job)
    return usual


def _of_job(judged: JudgedJob) -> FaultyPart:
    """Return what the job's own evidence shows. That holds even if the nodes are not monitored."""
    trouble = judged.verdict.trouble
    return _OF_CAUSES.get(trouble.to_repair.cause, FaultyPart.JOB) if trouble else FaultyPart.JOB
