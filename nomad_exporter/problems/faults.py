"""Which part of a cluster is at fault. Problems of a region that share this part belong into one notification."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.cluster.jobs.judge.verdict import JudgedJob
from nomad_exporter.cluster.jobs.read.troubles import Cause
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import Fault

_OF_CAUSES: Mapping[Cause, Fault] = {
    Cause.NODE_LOST: Fault.CLIENTS,
    Cause.NODE_DISCONNECTED: Fault.CLIENTS,
    Cause.NO_DRIVER: Fault.DRIVERS,
    Cause.NO_CPU: Fault.CAPACITY,
    Cause.NO_MEMORY: Fault.CAPACITY,
    Cause.NO_DISK: Fault.CAPACITY,
    Cause.MAX_ALLOCS: Fault.CAPACITY,
    Cause.PREEMPTED: Fault.CAPACITY,
}
"""The causes of broken jobs that lie outside the job."""


def fault_of(problem: Problem) -> Fault:
    """Return the part that is at fault. For an effect, that is the part of its cause."""
    if problem.cause:
        return fault_of(problem.cause)
    usual = problem.kind.value.fault
    if usual is Fault.SERVERS and problem.about.is_only_client:
        return Fault.CLIENTS
    if usual is Fault.JOB and problem.about.job:
        return _of_job(problem.about.job)
    return usual


def _of_job(judged: JudgedJob) -> Fault:
    """Return what the job's own evidence shows. That holds even if the nodes are not monitored."""
    trouble = judged.verdict.trouble
    return _OF_CAUSES.get(trouble.to_repair.cause, Fault.JOB) if trouble else Fault.JOB
