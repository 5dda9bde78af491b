"""Statuses: the one word for the state of a machine or a job, and the timelines of the nodes and the jobs.

A machine is an agent, a node, or an agent together with its node. Each status that is a fault has its problem in the
list of problems.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.tone import Status, Tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.conditions import Condition, JobStatus
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKey, JobKind
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nodes.judge.conditions import RUNNING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.fleet_state import Circumstances, FleetState, RegionTimelines, Timelines
from nomad_exporter.problems.situation.region_nodes import failing_node_ids
from nomad_exporter.problems.situation.silent_clients import Silence
from nomad_exporter.problems.situation.stores import Stores
from nomad_exporter.problems.situation.timeline import UNSEEN
from nomad_exporter.regions.lists import RegionSource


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
    if judged.has_stayed_down or judged.mistaken_stop:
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


class _Followed(NamedTuple):
    """A region list whose members have timelines."""

    source: RegionSource[Any, Any]
    members: Callable[[Any], Mapping[Hashable, Any]]
    """Returns the judged members of a judgement. That is the same object for as long as no member changes."""
    find_status: Callable[[Any, Circumstances], Status]


def _of_node(judged: JudgedNode, circumstances: Circumstances) -> Status:
    is_failing = judged.node.id in circumstances.failing_nodes
    return node_status(judged, is_outdated=circumstances.is_outdated, is_failing=is_failing)


def _of_job(judged: JudgedJob, circumstances: Circumstances) -> Status:
    return job_status(judged, is_outdated=circumstances.is_outdated)


_NODES = _Followed(NODES, lambda nodes: nodes.by_id, _of_node)
_JOBS = _Followed(JOBS, lambda jobs: jobs.by_key, _of_job)


def next_timelines(before: RegionTimelines, known: Stores, now: Instant) -> RegionTimelines:
    """Return the timelines of all nodes and jobs at this instant. A region at rest costs nothing for each of them."""
    failing_nodes = failing_node_ids(known.jobs(now), known.nodes(now), now)
    after = {}
    for region in known.store.regions():
        for followed in (_NODES, _JOBS):
            listing = known.regions.get(region, followed.source)
            if listing is None:
                continue
            key = (region, followed.source)
            circumstances = Circumstances(
                not listing.is_fresh(now), failing_nodes if followed is _NODES else frozenset()
            )
            after[key] = _follow(before.get(key), followed.members(listing.judgement), followed, circumstances, now)
    return after


def _follow(
    old: Timelines | None,
    members: Mapping[Hashable, Any],
    followed: _Followed,
    circumstances: Circumstances,
    now: Instant,
) -> Timelines:
    statuses = _statuses(old, members, followed, circumstances)
    if old and statuses is old.statuses:
        return old
    old_timelines = old.by_key if old else {}
    by_key = {key: old_timelines.get(key, UNSEEN).after(each.text, each.tone, now) for key, each in statuses.items()}
    return Timelines(by_key, statuses, members, circumstances)


def node_statuses(
    state: FleetState, region: RegionKey, nodes: JudgedNodes, failing_nodes: frozenset[str]
) -> Mapping[str, MachineStatus]:
    """Return the status of each node of a current list, by its ID. Reuse those of ``state`` if they still hold."""
    circumstances = Circumstances(is_outdated=False, failing_nodes=failing_nodes)
    return _statuses(state.regions.get((region, NODES)), nodes.by_id, _NODES, circumstances)


def job_statuses(state: FleetState, entry: RegionJobs) -> Mapping[JobKey, JobStatus]:
    """Return the status of each job in the newest read of a region. Reuse those of ``state`` if they still hold."""
    jobs = entry.last_known.by_key if entry.last_known else {}
    circumstances = Circumstances(is_outdated=entry.outdated is not None, failing_nodes=frozenset())
    return _statuses(state.regions.get((entry.region, JOBS)), jobs, _JOBS, circumstances)


def _statuses(
    old: Timelines | None, members: Mapping[Any, Any], followed: _Followed, circumstances: Circumstances
) -> Mapping[Any, Any]:
    if old and old.members is members and old.circumstances == circumstances:
        return old.statuses
    return {key: followed.find_status(judged, circumstances) for key, judged in members.items()}
