"""Causes: which problem is the effect of which. Two faults at the same time are not yet cause and effect.

The problems of registries, Vault and CSI plugins are found here too, because only the errors of jobs show them.
A missing new image, a missing secret and a request that Vault denies stay faults of each job. So does the failure of a
shared database, because Nomad does not know that dependency.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.quorum.evidence import NO_RESPONSE_YET
from nomad_exporter.agents.judge.reasons import LEADERLESS_REASONS, VerdictReason
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.jobs.causes import Cause, FaultyPart, PlacementReason
from nomad_exporter.jobs.errors import (
    CLIENT_ERRORS,
    REGISTRY_ERRORS,
    VAULT_ERRORS,
    TaskError,
    describe_error,
    retry_advice,
)
from nomad_exporter.jobs.read.client_symptoms import SEVERAL_JOBS
from nomad_exporter.jobs.read.model import Backlog
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import LOCKED_OUT, FailureReason
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy
from nomad_exporter.problems.finders.scheduler import is_held_up, last_backlog
from nomad_exporter.problems.kinds import MISSING_NODES, OUTAGES, SHORT_OF_SERVERS, Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, Problem, ProblemKey
from nomad_exporter.problems.situation.cut_off_clients import CUT_OFF_REASONS
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import ProblemState

NOTICE_SECONDS = 120.0
"""How long after the loss of an allocation the list of nodes may first show the loss of its node."""

_UNREADABLE_KINDS = (Kind.AGENT_UNKNOWN, Kind.AGENT_NOT_READY)
_UNREADABLE_REASONS = (*LOCKED_OUT, FailureReason.TIMEOUT)

MAX_REASONS = 6
"""The maximum number of errors that a problem names. Each CSI plugin counts as one."""

_KINDS: Mapping[TaskError, Kind] = {
    **dict.fromkeys(VAULT_ERRORS, Kind.VAULT_FAILING),
    **dict.fromkeys(REGISTRY_ERRORS, Kind.REGISTRY_FAILING),
    TaskError.CSI_PLUGIN_UNHEALTHY: Kind.CSI_FAILING,
    TaskError.CSI_PLUGIN_MISSING: Kind.CSI_FAILING,
    TaskError.VOLUME_UNSCHEDULABLE: Kind.CSI_FAILING,
}

_PROVEN_BY_ONE_JOB = frozenset({*VAULT_ERRORS, TaskError.CSI_PLUGIN_UNHEALTHY})


@dataclass(frozen=True)
class _ProblemIndex:
    """The situation, and its problems."""

    situation: Situation
    problems: Sequence[Problem]

    @cached_property
    def by_name(self) -> Mapping[tuple[Kind, RegionKey, str], Problem]:
        """The problems by their kind, region and name."""
        return {(each.kind, each.region, each.name): each for each in self.problems}

    @cached_property
    def by_node(self) -> Mapping[tuple[Kind, str], Problem]:
        """The problems of nodes, by their kind and the node's ID."""
        return {(each.kind, each.about.node.id): each for each in self.problems if each.about.node}

    @cached_property
    def by_driver(self) -> Mapping[tuple[RegionKey, str], Problem]:
        """The first problem of each unhealthy driver, by the region and the driver's name."""
        return {(each.region, each.about.driver): each for each in reversed(self.problems) if each.about.driver}

    @cached_property
    def backlogs(self) -> Mapping[RegionKey, Backlog | None]:
        """The work that waits for the scheduler of each region."""
        return {entry.region: last_backlog(entry) for entry in self.situation.jobs}

    def find(self, kinds: Iterable[Kind], region: RegionKey, name: str = "") -> Problem | None:
        """Return the problem of a region, an agent or a node that has the first of these kinds."""
        candidates = (self.by_name.get((kind, region, name)) for kind in kinds)
        return next(filter(None, candidates), None)

    def cluster_of(self, problem: Problem) -> ClusterState:
        """Return the cluster that a problem of a cluster is about."""
        return next(cluster for cluster in self.situation.clusters if cluster.key == problem.region)


_REASONS_WITHOUT_LEADER = (*LEADERLESS_REASONS, VerdictReason.SERVERS_UNREACHABLE)
"""The reasons for which every agent is not ready while its region has no leader."""


def connect_causes(problems: Sequence[Problem], situation: Situation) -> list[Problem]:
    """Return the problems in the same order, each with its cause if there is evidence for one."""
    connected = list(problems)
    kinds = {problem.kind for problem in problems}
    for effects, causes, find_cause in _RULES:
        if kinds.isdisjoint(effects) or kinds.isdisjoint(causes):
            continue
        index = _ProblemIndex(situation, tuple(connected))
        for position, problem in enumerate(connected):
            cause = find_cause(problem, index) if problem.kind in effects and not problem.cause else None
            if cause:
                remedy = cause.remedy if find_cause in _WITH_REMEDY_OF_CAUSE else problem.remedy
                connected[position] = replace(problem, cause=cause, remedy=remedy)
    return connected


def _broken_server(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the first server without whose fault the cluster would be better off."""
    unknown_region = RegionKey(problem.region.cluster, UNKNOWN_REGION)
    for name in sorted(_missed_servers(problem.kind, index.cluster_of(problem))):
        fault = index.find([Kind.AGENT_SILENT, Kind.AGENT_NOT_READY], problem.region, name)
        # A listed server that has never answered has not told its region.
        fault = fault or index.find([Kind.AGENT_SILENT], unknown_region, name)
        if fault and (problem.kind not in OUTAGES or _explains_outage(fault, problem)):
            return fault
    return None


def _explains_outage(fault: Problem, outage: Problem) -> bool:
    """Return whether the fault of a server that the cluster misses can be the cause of an outage."""
    if fault.reason in _REASONS_WITHOUT_LEADER:
        return False  # A server that only lacks a leader is an effect of the outage.
    if fault.about.member and outage.kind is not Kind.NO_LEADER:
        return True
    # If the cluster has long worked while this server was silent, the exporter may just have a wrong address for it.
    # As a cause, the server's confirmed problem would make the outage page at once.
    return not _is_much_older(fault, outage)


def _is_much_older(problem: Problem, outage: Problem) -> bool:
    if problem.since is None or outage.since is None:
        return False
    return problem.since.time < outage.since.time - NOTICE_SECONDS


def _missed_servers(kind: Kind, cluster: ClusterState) -> list[str]:
    quorum = cluster.quorum
    if quorum is None:
        return []
    lost_voters = [quorum.names[voter] for voter in quorum.lost]
    silent = {voter for voter, doubt in quorum.unknown.items() if doubt == NO_RESPONSE_YET}
    if kind in (Kind.NO_LEADER, Kind.LEADER_HANGS):
        away = [quorum.names[voter] for voter in silent | quorum.lost.keys()]
        # Gossip needs up to a minute to report these voters as failed. Only then is the quorum called lost.
        if silent and quorum.count.total - len(away) < quorum.count.quorum_size:
            return away
        return [quorum.elected.agent] if quorum.elected else []
    if kind is Kind.QUORUM_LOST:
        # A stalled leader proves the loss, too, but does not show which voters fail to acknowledge its entries.
        are_enough_left = quorum.count.total - len(lost_voters) >= quorum.count.quorum_size
        return [] if are_enough_left else lost_voters
    doubtful = [quorum.names[voter] for voter in (quorum.unhealthy | silent | quorum.unreachable) - quorum.lost.keys()]
    if kind is Kind.CLUSTER_UNKNOWN:
        return doubtful
    non_voters = [name for name in cluster.agents if name not in quorum.names.values()]
    unhealthy_voters = [quorum.names[voter] for voter in quorum.unhealthy]
    return lost_voters or unhealthy_voters or list(quorum.absent) or doubtful or non_voters


def _unnamed_servers(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the servers that a region lacks, if discovery cannot tell which they are."""
    missing = index.find([Kind.VOTERS_MISSING], problem.region)
    return missing if missing and missing.reason is VerdictReason.NOT_DISCOVERED else None


def _unseen_server(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the first agent that may be a server, if no server has ever reported its cluster."""
    if any(cluster.key == problem.region and cluster.quorums for cluster in index.situation.clusters):
        return None
    for each in index.problems:
        is_unseen = each.kind in (Kind.AGENT_SILENT, Kind.AGENT_UNKNOWN) and not each.about.is_only_client
        if is_unseen and each.region == problem.region:
            return each
    return None


def _unreadable_server(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the first server that runs, but whose answers the exporter does not get.

    One such server makes its cluster unknown. Nodes and jobs can still be read, unless all servers have the problem.
    """
    servers = [name for each in index.situation.clusters if each.key == problem.region for name in each.agents]
    faults = [index.find(_UNREADABLE_KINDS, problem.region, name) for name in sorted(servers)]
    unreadable = [fault for fault in faults if fault and fault.reason in _UNREADABLE_REASONS]
    if problem.kind is not Kind.CLUSTER_UNKNOWN and len(unreadable) < len(servers):
        return None
    return next(iter(unreadable), None)


def _lockout_of_discovery(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the first server that locks the exporter out for the same reason as discovery fails."""
    cluster = problem.region.cluster
    failures = [each.failure for each in index.situation.discoveries if each.cluster == cluster]
    reasons = LOCKED_OUT.intersection(failure.reason for failure in failures if failure)
    for each in index.problems:
        is_of_server = each.kind in _UNREADABLE_KINDS and not each.about.is_only_client
        if is_of_server and each.region.cluster == cluster and each.reason in reasons:
            return each
    return None


def _failed_discovery(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of a discovery that has found no agent from which the jobs could be read."""
    cluster = problem.region.cluster
    if any(discovery.cluster == cluster and any(discovery.agents) for discovery in index.situation.discoveries):
        return None
    if any(state.name == cluster for state in index.situation.clusters):
        return None
    return index.find([Kind.NOT_DISCOVERED], RegionKey(cluster, UNKNOWN_REGION))


def _missing_leader(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the outage of a region in which no server reaches a leader, so that no nodes or jobs can be read."""
    if problem.kind is Kind.AGENT_NOT_READY and problem.reason not in _REASONS_WITHOUT_LEADER:
        return None
    outage = index.find(OUTAGES, problem.region)
    if outage is None or index.cluster_of(outage).has_leader:
        return None
    return outage


def _blocked_leader(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of a leader that nobody reaches, for the machines that have lost their contact since."""
    outage = index.find([Kind.LEADER_HANGS], problem.region)
    if outage is None or outage.reason is not VerdictReason.LEADER_UNREACHABLE:
        return None
    if problem.kind is Kind.AGENT_NOT_READY and problem.reason not in _REASONS_WITHOUT_LEADER:
        return None
    if index.find([Kind.CLIENT_SILENT, Kind.AGENT_SILENT], problem.region, problem.name):
        return None  # A closed port of the leader does not make a machine silent.
    is_older = outage.since and outage.since.is_exact and _is_much_older(problem, outage)
    return None if is_older else outage


def _lost_only_server(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the outage of a cluster whose only server is lost, so that discovery has no server to ask."""
    cluster = problem.region.cluster
    states = [state for state in index.situation.clusters if state.name == cluster]
    if len(states) != 1 or not states[0].has_single_server:
        return None
    failures = [each.failure for each in index.situation.discoveries if each.cluster == cluster]
    if any(failure is None or failure.is_own for failure in failures):
        return None  # A wrong token or a second seed that fails is a fault of its own.
    return index.find([Kind.QUORUM_LOST], states[0].key)


def _missing_node(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the node that has the ID of a client, even if the list of nodes is out of date."""
    nodes = (index.by_node.get((kind, problem.about.node_id)) for kind in MISSING_NODES)
    return next((node for node in nodes if node and node.region.cluster == problem.region.cluster), None)


def _node_of_cut_off_client(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the node whose client is not ready because it reaches no server."""
    return _missing_node(problem, index) if problem.reason in CUT_OFF_REASONS else None


def _cut_off_node_of_allocation(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the node with which an allocation was lost, if the node's client still runs."""
    node = _node_of_lost_allocation(problem, index)
    return node if node and node.reason in CUT_OFF_REASONS else None


def _node_of_lost_allocation(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the node with which an allocation of a job was lost or disconnected."""
    trouble = problem.about.job.verdict.trouble if problem.about.job else None
    if trouble is None or trouble.cause not in (Cause.NODE_LOST, Cause.NODE_DISCONNECTED):
        return None
    began = trouble.began - index.situation.node_skews.get(problem.region, 0)
    for kind in MISSING_NODES:
        node = index.by_node.get((kind, trouble.origin.node_id))
        # A batch job stays failed after its node is back. It says nothing about a later absence of that node.
        if node and node.since and (not node.since.is_exact or node.since.time <= began + NOTICE_SECONDS):
            return node
    return None


def _unhealthy_driver(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of a driver that cannot start the tasks of a job, or without which the job finds no client."""
    judged = problem.about.job
    trouble = judged.verdict.trouble if judged else None
    if judged is None or trouble is None:
        return None
    if trouble.cause in (Cause.DRIVER, Cause.IMAGE):
        return index.by_node.get((Kind.DRIVER_UNHEALTHY, trouble.origin.node_id))
    queued = [group for group in judged.job.groups if group.placement_reason is PlacementReason.DRIVER]
    candidates = (index.by_driver.get((problem.region, driver)) for group in queued for driver in group.drivers)
    return next(filter(None, candidates), None)


def _driver_of_returned_client(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the driver on the client that a job has left. Nomad may not have looked at it since."""
    groups = problem.about.job.job.groups if problem.about.job else ()
    node_ids = (node_id for group in groups for node_id in group.former_nodes)
    drivers = filter(None, (index.by_node.get((Kind.DRIVER_UNHEALTHY, node_id)) for node_id in node_ids))
    return next((driver for driver in drivers if driver.about.node and driver.about.node.eligible), None)


def _failing_client(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the client on which an allocation of a job has met that client's fault."""
    client = index.by_node.get((Kind.NODE_FAILING, problem.arose_on))
    trouble = problem.about.job.trouble if problem.about.job else None
    if client is None or trouble is None or problem.about.job_key not in client.about.affected_jobs:
        return None
    is_other_fault = trouble.last_failure > 0 and trouble.error not in CLIENT_ERRORS
    return None if is_other_fault else client


def _stalled_scheduler(problem: Problem, index: _ProblemIndex) -> Problem | None:
    """Return the problem of the scheduler for which a job waits, if that job has no other fault."""
    judged = problem.about.job
    backlog = index.backlogs.get(problem.region)
    if judged is None or backlog is None or not is_held_up(judged, backlog):
        return None
    return index.find([Kind.SCHEDULING_STALLED], problem.region)


_BROKEN_JOBS = frozenset(
    kind
    for kind in Kind
    if kind.value.fault is FaultyPart.JOB
    and kind.value.state is not ProblemState.NOTICE
    and kind not in (Kind.CRITICAL_JOB_STOPPED, Kind.PERIODIC_JOB_OVERDUE)
)
"""The kinds in which the allocations of a job can show a fault outside the job."""

_WITH_REMEDY_OF_CAUSE = (
    _blocked_leader,
    _unseen_server,
    _unreadable_server,
    _failed_discovery,
    _lost_only_server,
    _cut_off_node_of_allocation,
    _failing_client,
    _driver_of_returned_client,
    _stalled_scheduler,
)
"""The rules whose effects have advice that would lead away from the cause, such as to raise a deadline."""


class _Rule(NamedTuple):
    """Kinds of effects, the kinds that their cause can have, and what finds that cause."""

    effects: Collection[Kind]
    causes: Collection[Kind]
    find_cause: Callable[[Problem, _ProblemIndex], Problem | None]


_RULES = (
    _Rule(
        (*OUTAGES, *SHORT_OF_SERVERS, Kind.CLUSTER_UNKNOWN),
        [Kind.AGENT_SILENT, Kind.AGENT_NOT_READY],
        _broken_server,
    ),
    _Rule([Kind.NO_TOLERANCE], [Kind.VOTERS_MISSING], _unnamed_servers),
    _Rule([Kind.AGENT_NOT_READY, Kind.NODES_UNREAD, Kind.JOBS_UNREAD], OUTAGES, _missing_leader),
    _Rule([Kind.AGENT_NOT_READY, *MISSING_NODES], [Kind.LEADER_HANGS], _blocked_leader),
    _Rule([Kind.CLUSTER_UNKNOWN, Kind.NODES_UNREAD], [Kind.AGENT_SILENT, Kind.AGENT_UNKNOWN], _unseen_server),
    _Rule([Kind.CLUSTER_UNKNOWN, Kind.NODES_UNREAD, Kind.JOBS_UNREAD], _UNREADABLE_KINDS, _unreadable_server),
    _Rule([Kind.JOBS_UNREAD], [Kind.NOT_DISCOVERED], _failed_discovery),
    _Rule([Kind.DISCOVERY_FAILING], [Kind.QUORUM_LOST], _lost_only_server),
    _Rule([Kind.DISCOVERY_FAILING], _UNREADABLE_KINDS, _lockout_of_discovery),
    _Rule([Kind.CLIENT_SILENT], MISSING_NODES, _missing_node),
    _Rule([Kind.AGENT_NOT_READY], MISSING_NODES, _node_of_cut_off_client),
    _Rule(_BROKEN_JOBS, MISSING_NODES, _cut_off_node_of_allocation),
    _Rule(_BROKEN_JOBS, MISSING_NODES, _node_of_lost_allocation),
    _Rule(_BROKEN_JOBS | {Kind.JOB_ROLLED_BACK}, [Kind.NODE_FAILING], _failing_client),
    _Rule(_BROKEN_JOBS, [Kind.DRIVER_UNHEALTHY], _unhealthy_driver),
    _Rule(_BROKEN_JOBS, [Kind.DRIVER_UNHEALTHY], _driver_of_returned_client),
    _Rule(_BROKEN_JOBS | {Kind.PERIODIC_JOB_OVERDUE}, [Kind.SCHEDULING_STALLED], _stalled_scheduler),
)
"""The order matters: the rules that find the cause of a kind come before the rules that use that kind as a cause."""


class _AffectedJob(NamedTuple):
    """The problem of a job, and the error of a dependency with which the job has failed."""

    problem: Problem
    trouble: Trouble
    error: TaskError

    @property
    def dependency(self) -> tuple[RegionKey, Kind, int | None, str]:
        """What tells one dependency from another. One outage can have several errors."""
        return self.problem.region, _KINDS[self.error], self.trouble.registry, self.trouble.detail


def with_dependencies(problems: Sequence[Problem]) -> list[Problem]:
    """Return the ``problems``, together with a problem for each dependency because of which jobs have failed.

    A region gets at most one problem of each kind, which becomes the cause of these jobs' problems.
    That problem lasts as long as its effects, because only the next attempt of a job can show a repair.
    """
    affected_jobs = list(_find_affected_jobs(problems))
    if not affected_jobs:
        return list(problems)
    jobs_by_dependency = Counter(affected.dependency for affected in affected_jobs)
    by_fault: dict[tuple[RegionKey, Kind], list[_AffectedJob]] = defaultdict(list)
    for affected in affected_jobs:
        if affected.error in _PROVEN_BY_ONE_JOB or jobs_by_dependency[affected.dependency] >= SEVERAL_JOBS:
            by_fault[affected.problem.region, _KINDS[affected.error]].append(affected)

    faults = []
    cause_by_effect: dict[ProblemKey, Problem] = {}
    for (region, kind), own in by_fault.items():
        fault = _problem(region, kind, own)
        faults.append(fault)
        cause_by_effect |= {affected.problem.key: fault for affected in own}
    return [*faults, *(_with_cause(problem, cause_by_effect.get(problem.key)) for problem in problems)]


def _with_cause(problem: Problem, cause: Problem | None) -> Problem:
    return replace(problem, cause=cause) if cause else problem


def _find_affected_jobs(problems: Sequence[Problem]) -> Iterator[_AffectedJob]:
    for problem in problems:
        judged = problem.about.job
        trouble = judged.trouble.to_repair if judged and judged.trouble else None
        if trouble is None or trouble.error is None or trouble.error not in _KINDS:
            continue
        is_of_docker_itself = trouble.error in REGISTRY_ERRORS and trouble.registry is None
        if not is_of_docker_itself:
            yield _AffectedJob(problem, trouble, trouble.error)


def _problem(region: RegionKey, kind: Kind, affected_jobs: Sequence[_AffectedJob]) -> Problem:
    clauses = {describe_error(affected.error, affected.trouble.detail) for affected in affected_jobs}
    reasons = printable(", or ".join(sorted(clauses)[:MAX_REASONS]))
    names = sorted(truncate(affected.problem.name, MAX_NAME_LENGTH) for affected in affected_jobs)
    # Vault is first unreachable and then sealed when it restarts, so the newest error has the right advice.
    newest = max(affected_jobs, key=lambda affected: affected.trouble.last_failure)
    example = min(
        (affected.problem for affected in affected_jobs if affected.error is newest.error), key=lambda each: each.name
    )
    of_example = example.remedy or NO_REMEDY
    advice = f"{newest.error.row.advice} {retry_advice(newest.error)}".rstrip()
    return Problem(
        kind=kind,
        region=region,
        message=f"At the last attempt of {format_list(names)}, {reasons}.",
        details=f"{reasons} at their last attempt.",
        remedy=Remedy(advice, of_example.command, stable_command=of_example.stable_command),
        is_confirmed=False,  # A confirmed effect confirms it.
        is_excused=all(affected.problem.is_excused for affected in affected_jobs),
    )
