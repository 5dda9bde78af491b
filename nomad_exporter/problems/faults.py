"""Which part of a cluster is at fault. Problems of a region that share this part belong into one notification."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.troubles import Cause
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
    Cause.EXITED: FaultyPart.JOB,
    Cause.KILLED: FaultyPart.JOB,
    Cause.OUT_OF_MEMORY: FaultyPart.JOB,
    Cause.CHECK_RESTART: FaultyPart.JOB,
    Cause.UNHEALTHY: FaultyPart.JOB,
    Cause.NOMAD_CHECK: FaultyPart.JOB,
    Cause.CONSUL_CHECK: FaultyPart.JOB,
    Cause.DRIVER: FaultyPart.JOB,
    Cause.IMAGE: FaultyPart.JOB,
    Cause.ARTIFACT: FaultyPart.JOB,
    Cause.INVALID_CONFIG: FaultyPart.JOB,
    Cause.SETUP: FaultyPart.JOB,
    Cause.VAULT: FaultyPart.JOB,
    Cause.TEMPLATE_ERROR: FaultyPart.JOB,
    Cause.TEMPLATE_WAITING: FaultyPart.JOB,
    Cause.PRESTART_WAITING: FaultyPart.JOB,
    Cause.VOLUME_WAITING: FaultyPart.JOB,
    Cause.PREVIOUS_ALLOCATION: FaultyPart.JOB,
    Cause.TIMED_OUT: FaultyPart.JOB,
    Cause.STOPPED: FaultyPart.JOB,
    Cause.NO_NETWORK: FaultyPart.JOB,
    Cause.NO_DEVICE: FaultyPart.JOB,
    Cause.NO_QUOTA: FaultyPart.JOB,
    Cause.NO_VOLUME: FaultyPart.JOB,
    Cause.NO_FEATURE: FaultyPart.JOB,
    Cause.CONSTRAINT: FaultyPart.JOB,
    Cause.NO_NODES: FaultyPart.JOB,
    Cause.NO_MATCH: FaultyPart.JOB,
    Cause.BLOCKING_RUN: FaultyPart.JOB,
    Cause.UNKNOWN: FaultyPart.JOB,
}
"""The part at fault for every cause of a broken job. With ``JOB``, each job gets a notification of its own."""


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
    return _OF_CAUSES[trouble.to_repair.cause] if trouble else FaultyPart.JOB
