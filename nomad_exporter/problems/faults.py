"""Which part of a cluster is at fault. Problems of a region that share this part belong into one notification."""

from __future__ import annotations

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.problems.problem import Problem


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
    return trouble.to_repair.cause.row.fault if trouble else FaultyPart.JOB
