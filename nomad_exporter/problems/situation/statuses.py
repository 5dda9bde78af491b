"""Statuses: the one word for the state of a machine or a job, by which the status page lists and counts them.

A machine is an agent, a node, or an agent together with its node. Each status that is a fault has its problem in the
list of problems.
"""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.tone import Status, Tone
from nomad_exporter.jobs.conditions import Condition, JobStatus
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.nodes.judge.conditions import RUNNING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.problems.situation.silent_clients import Silence


class MachineStatus(Status):
    """The status of a machine, the worst first."""

    LOST = "lost", Tone.BAD
    DISCONNECTED = "disconnected", Tone.BAD
    NOT_RESPONDING = "not responding", Tone.BAD
    NOT_READY = "not ready", Tone.WARN
    UNHEALTHY_DRIVER = "unhealthy driver", Tone.WARN
    FAILING = "failing", Tone.WARN
    UNREACHABLE = "unreachable", Tone.WARN
    UNKNOWN = "unknown", Tone.UNKNOWN
    DRAINING = "draining", None
    INELIGIBLE = "ineligible", None
    INITIALIZING = "initializing", None
    READY = "ready", Tone.OK
    DRAINED = "drained", None, False
    REPLACED = "replaced", None, False
    VANISHED = "vanished", None, False


# Machines.

_BY_AGENT_STATE: Mapping[AgentState, MachineStatus] = {
    AgentState.NOT_LIVE: MachineStatus.NOT_RESPONDING,
    AgentState.NOT_READY: MachineStatus.NOT_READY,
    AgentState.UNKNOWN: MachineStatus.UNKNOWN,
    AgentState.READY: MachineStatus.READY,
}

_BY_SILENCE: Mapping[Silence | None, MachineStatus] = {
    Silence.UNREACHABLE: MachineStatus.UNREACHABLE,
    Silence.REPLACED: MachineStatus.REPLACED,
    Silence.DRAINED: MachineStatus.DRAINED,
    Silence.VANISHED: MachineStatus.VANISHED,
}

_BY_NODE_CONDITION: Mapping[NodeCondition, MachineStatus] = {
    condition: MachineStatus[condition.name] for condition in NodeCondition
}


def agent_status(judged_agent: JudgedAgent, silence: Silence | None) -> MachineStatus:
    """Return the status of a machine by its agent. ``silence`` is why a client does not respond, if that is known."""
    if judged_agent.first_no is None:
        return MachineStatus.READY
    if silence in _BY_SILENCE:
        return _BY_SILENCE[silence]
    if judged_agent.is_silent:
        return MachineStatus.NOT_RESPONDING
    return _BY_AGENT_STATE[judged_agent.state]


def node_status(judged: JudgedNode, *, is_outdated: bool, is_failing: bool = False) -> MachineStatus:
    """Return the status of a machine by its node. ``is_failing`` says that allocations cannot start on it.

    If the list of nodes is out of date, a fault stays, but a node that was working becomes unknown.
    """
    if judged.condition in RUNNING and judged.unhealthy_drivers:
        return MachineStatus.UNHEALTHY_DRIVER
    if is_failing:
        return MachineStatus.FAILING
    status = _BY_NODE_CONDITION[judged.condition]
    if is_outdated and status.is_in_service and not status.is_fault:
        return MachineStatus.UNKNOWN
    return status


# Jobs.

_BY_JOB_CONDITION: Mapping[Condition, JobStatus] = {
    Condition.DOWN: JobStatus.DOWN,
    Condition.STARTING: JobStatus.STARTING,
    Condition.DEGRADED: JobStatus.DEGRADED,
    Condition.FAULTY: JobStatus.FAULTY,
    Condition.UNKNOWN: JobStatus.UNKNOWN,
}


def job_status(judged: JudgedJob, *, is_outdated: bool) -> JobStatus:
    """Return the status of a job. If the read is out of date, a fault stays, and any other status becomes unknown."""
    status = _status_when_read(judged)
    return JobStatus.UNKNOWN if is_outdated and not status.is_fault else status


def _status_when_read(judged: JudgedJob) -> JobStatus:
    verdict = judged.verdict
    if judged.has_stayed_down or judged.is_stopped_by_mistake:
        return JobStatus.DOWN
    status = verdict.state.row.status
    if status is None:
        return _BY_JOB_CONDITION[verdict.condition]
    runs = judged.job.runs
    if runs is None or status.tone is None:
        return status
    if judged.job.kind is JobKind.PERIODIC:
        return JobStatus.PERIODIC
    return status if runs.last_success or runs.active else JobStatus.WITHOUT_RESULT
