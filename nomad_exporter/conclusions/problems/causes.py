"""Causes: which problem is the effect of which. Two faults at the same time are not yet cause and effect."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.conclusions.problems.kinds import Kind
from nomad_exporter.conclusions.problems.problem import Problem
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.reasons import VerdictReason


class _Suspects(NamedTuple):
    """The situation, and its problems by their kind, region and name."""

    situation: Situation
    problems: Mapping[tuple[Kind, RegionKey, str], Problem]

    def find(self, kinds: Iterable[Kind], region: RegionKey, name: str = "") -> Problem | None:
        """Return the problem of a region, an agent or a node that has the first of these kinds."""
        candidates = (self.problems.get((kind, region, name)) for kind in kinds)
        return next(filter(None, candidates), None)

    def cluster_of(self, problem: Problem) -> ClusterState:
        """Return the cluster that a problem of a cluster is about."""
        return next(cluster for cluster in self.situation.clusters if cluster.key == problem.region)


_OUTAGES = (Kind.QUORUM_LOST, Kind.LEADER_HANGS, Kind.NO_LEADER)

_REASONS_WITHOUT_LEADER = (
    VerdictReason.NO_LEADER,
    VerdictReason.LEADER_UNREACHABLE,
    VerdictReason.LEADER_CONTACT_LOST,
    VerdictReason.SERVERS_UNREACHABLE,
)
"""The reasons for which every agent is not ready while its region has no leader."""


def connect_causes(problems: Sequence[Problem], situation: Situation) -> list[Problem]:
    """Return the problems in the same order, each with its cause if there is evidence for one."""
    connected = list(problems)
    for effects, find_cause in _RULES:
        suspects = _Suspects(situation, {(each.kind, each.region, each.name): each for each in connected})
        for position, problem in enumerate(connected):
            if problem.kind in effects:
                connected[position] = replace(problem, cause=find_cause(problem, suspects))
    return connected


def _broken_server(problem: Problem, suspects: _Suspects) -> Problem | None:
    """Return the problem of the first server without whose fault the cluster would be better off."""
    for name in sorted(_missed_servers(problem.kind, suspects.cluster_of(problem))):
        fault = suspects.find([Kind.AGENT_SILENT, Kind.AGENT_NOT_READY], problem.region, name)
        if fault and fault.reason not in _REASONS_WITHOUT_LEADER:
            return fault
    return None


def _missed_servers(kind: Kind, cluster: ClusterState) -> list[str]:
    quorum = cluster.quorum
    if quorum is None:
        return []
    if kind in (Kind.NO_LEADER, Kind.LEADER_HANGS):
        return [quorum.elected.agent] if quorum.elected else []
    lost_voters = [quorum.names[voter] for voter in quorum.lost]
    if kind is Kind.QUORUM_LOST:
        # A stalled leader proves the loss, too, but does not show which voters fail to acknowledge its entries.
        are_enough_left = quorum.count.total - len(lost_voters) >= quorum.count.quorum_size
        return [] if are_enough_left else lost_voters
    return lost_voters or list(quorum.absent)


def _missing_leader(problem: Problem, suspects: _Suspects) -> Problem | None:
    """Return the outage of a region in which no server reaches a leader, so that no nodes or jobs can be read."""
    if problem.kind is Kind.AGENT_NOT_READY and problem.reason not in _REASONS_WITHOUT_LEADER:
        return None
    outage = suspects.find(_OUTAGES, problem.region)
    if outage is None or suspects.cluster_of(outage).has_leader:
        return None
    return outage


def _missing_node(problem: Problem, suspects: _Suspects) -> Problem | None:
    """Return the problem of the node that has the ID of a client."""
    client = suspects.situation.silent_clients.get((problem.region.cluster, problem.name))
    if client is None:
        return None
    return suspects.find([Kind.NODE_LOST, Kind.NODE_DISCONNECTED], client.region, client.judged.node.name)


_RULES: Sequence[tuple[frozenset[Kind], Callable[[Problem, _Suspects], Problem | None]]] = (
    (frozenset({*_OUTAGES, Kind.NO_TOLERANCE, Kind.CLUSTER_DEGRADED}), _broken_server),
    (frozenset({Kind.AGENT_NOT_READY, Kind.NODES_UNREAD, Kind.JOBS_UNREAD}), _missing_leader),
    (frozenset({Kind.CLIENT_SILENT}), _missing_node),
)
"""Kinds of effects, and what finds their cause. A kind gets its own cause before a later rule makes it a cause."""
