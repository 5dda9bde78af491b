"""Which part of a cluster is at fault. Problems of a region that share this part belong into one notification."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum, auto

from nomad_exporter.jobs.judge.causes import placement_cause
from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.troubles import Cause
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem


class Fault(StrEnum):
    """The part that is at fault. The value is the label ``nomad_fault``."""

    SERVERS = auto()
    CLIENTS = auto()
    DRIVERS = auto()
    CAPACITY = auto()
    """The clients work, but have no room."""
    SCHEDULER = auto()
    JOB = auto()
    """Nothing shows a fault outside the job."""
    MONITORING = auto()


_OF_KINDS: Mapping[Kind, Fault] = {
    Kind.SERVERS_CONFLICT: Fault.SERVERS,
    Kind.QUORUM_LOST: Fault.SERVERS,
    Kind.LEADER_HANGS: Fault.SERVERS,
    Kind.NO_LEADER: Fault.SERVERS,
    Kind.NO_TOLERANCE: Fault.SERVERS,
    Kind.CLUSTER_DEGRADED: Fault.SERVERS,
    Kind.AGENT_SILENT: Fault.SERVERS,
    Kind.AGENT_NOT_READY: Fault.SERVERS,
    Kind.NODE_LOST: Fault.CLIENTS,
    Kind.NODE_DISCONNECTED: Fault.CLIENTS,
    Kind.CLIENT_SILENT: Fault.CLIENTS,
    Kind.NODE_INELIGIBLE: Fault.CLIENTS,
    Kind.NODE_DRAINING: Fault.CLIENTS,
    Kind.NODE_ID_SHARED: Fault.CLIENTS,
    Kind.DRIVER_UNHEALTHY: Fault.DRIVERS,
    Kind.SCHEDULING_STALLED: Fault.SCHEDULER,
    Kind.CRITICAL_JOB_STOPPED: Fault.JOB,
    Kind.JOB_UNREAD: Fault.MONITORING,
}

_OF_CAUSES: Mapping[Cause | None, Fault] = {
    Cause.NODE_LOST: Fault.CLIENTS,
    Cause.NODE_DISCONNECTED: Fault.CLIENTS,
    Cause.NO_DRIVER: Fault.DRIVERS,
    Cause.NO_CPU: Fault.CAPACITY,
    Cause.NO_MEMORY: Fault.CAPACITY,
    Cause.NO_DISK: Fault.CAPACITY,
    Cause.PREEMPTED: Fault.CAPACITY,
}


def fault_of(problem: Problem) -> Fault:
    """Return the part that is at fault. For an effect, that is the part of its cause."""
    if problem.cause:
        return fault_of(problem.cause)
    if problem.kind is Kind.AGENT_NOT_READY and problem.about.is_only_client:
        return Fault.CLIENTS
    if problem.kind in _OF_KINDS:
        return _OF_KINDS[problem.kind]
    return _of_job(problem.about.job) if problem.about.job else Fault.MONITORING


def _of_job(judged: JudgedJob) -> Fault:
    """Return what the job's own evidence shows. That holds even if the nodes are not monitored."""
    cause = judged.verdict.cause
    if cause is Cause.STOPPED and judged.verdict.state is JobState.UNPLACEABLE:
        # A drain is normal work, so the fault is whatever keeps Nomad from placing the allocations elsewhere.
        cause = next((placement_cause(group) for group in judged.job.groups if group.queued), cause)
    return _OF_CAUSES.get(cause, Fault.JOB)
