"""What the predicates of an alert can ask beside its own problem, such as whether the region has a leader.

In the demo, whose incidents take minutes, a context runs faster than real time. The record keeps its real waits.
"""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from nomad_exporter.agents.judge.all_agents import AgentState
from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.jobs.judge.region import JobsGap
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nomad.agent import UNKNOWN_REGION, AgentKey, RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF, AgentSource
from nomad_exporter.problems.finders.agents import find_unreadable_regions
from nomad_exporter.problems.finders.nodes import MAINTENANCE_SECONDS, REBOOT_SECONDS
from nomad_exporter.problems.kinds import MISSING_NODES, Kind
from nomad_exporter.problems.problem import ExportedProblem, PendingAllClear, Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.situation.detection import Detection, find_detection
from nomad_exporter.problems.situation.region_nodes import last_known_nodes
from nomad_exporter.problems.situation.situation import Situation

MAX_HEAD_START = 45.0
"""By how many seconds a rest can shorten the wait of an alert.

With up to 2,000 clients, no rest is longer than this. In a larger fleet, a rest can take minutes, and an alert without
this limit would hardly wait at all.
"""

_SHOWN_BY: Mapping[Kind, AgentSource[Any]] = {Kind.CLIENT_SILENT: HEALTH, Kind.AGENT_NOT_READY: SELF}
"""The source whose poll shows each fault of a client."""

_ByKind = Mapping[tuple[RegionKey, Kind], Sequence[Problem]]

SPEED_VARIABLE = "NOMAD_SIM_ALERT_SPEED"
"""The variable in which the demo passes the speed to its exporter. It is not a public name."""

_USUAL_WAITS = {
    **dict.fromkeys(MISSING_NODES, REBOOT_SECONDS),
    **dict.fromkeys((Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING), MAINTENANCE_SECONDS),
}
"""The waits of kinds that are confirmed by evidence. Most problems of jobs have none, and stay in real time."""


def usual_curl(path: str) -> str:
    """Return the command that gets a path of an exporter with the default settings."""
    return shlex.join(["curl", "-s", f"localhost:9441{path}"])


@dataclass(frozen=True)
class Context:
    """A situation, its problems including the implied ones, and the problems whose all-clear is not due."""

    situation: Situation
    problems: Sequence[Problem]
    all_clears: Mapping[ProblemKey, PendingAllClear]
    exported: Sequence[ExportedProblem] = ()
    """The words of the problems, including those that have ended."""

    curl: Callable[[str], str] = usual_curl
    """Returns the command that gets a path of the exporter on its own machine."""

    speed: float = 1.0
    """How much faster than real time the waits of alerts pass. Only the demo changes it."""

    def present(self, region: RegionKey, *kinds: Kind) -> list[Problem]:
        """Return the present problems of a region that have one of these kinds."""
        return [problem for kind in kinds for problem in self._present.get((region, kind), ())]

    def uncleared(self, region: RegionKey, *kinds: Kind) -> list[Problem]:
        """Return the problems of a region whose all-clear is not due, and that have one of these kinds."""
        return [problem for kind in kinds for problem in self._uncleared.get((region, kind), ())]

    def symptom_of(self, problem: Problem) -> Problem | None:
        """Return the worst present problem in the symptom group of an earlier problem."""
        return self._symptoms.get(problem.symptom_group_key)

    def words_of(self, problem: Problem) -> ExportedProblem | None:
        """Return the summary and the remedy of a problem, if it is listed or awaits its all-clear."""
        return self._exported.get(problem.key)

    def head_start(self, problem: Problem) -> float:
        """Return the seconds for which a client's rest may have hidden its problem. The alert waits that much less."""
        source = _SHOWN_BY.get(problem.kind)
        if source is None:
            return 0.0
        snapshot = self.snapshots.get((problem.region.cluster, problem.name))
        return min(snapshot[source].rest, MAX_HEAD_START) if snapshot else 0.0

    def regions_of(self, cluster: str) -> Sequence[RegionKey]:
        """Return the ``regions`` of a cluster."""
        return self._regions_by_cluster.get(cluster, ())

    def servers_of(self, region: RegionKey) -> list[Snapshot]:
        """Return the monitored servers of a region."""
        cluster = self.clusters.get(region)
        return [self.snapshots[region.cluster, name] for name in cluster.agents] if cluster else []

    def leaders_of(self, region: RegionKey) -> set[str]:
        """Return the Raft IDs of the servers that claim to lead. The last claim of a dead leader does not count."""
        answers = [each.server_answer for each in self.servers_of(region) if each.is_leader and each.reaches_leader]
        return {answer.member.id if answer.member else answer.name for answer in answers if answer}

    def nodes_of(self, region: RegionKey) -> JudgedNodes | None:
        """Return the nodes of a region, even if they are out of date."""
        return last_known_nodes(self.situation.nodes.get(region))

    def node_of(self, problem: Problem) -> JudgedNode | None:
        """Return the node of the agent that a problem is about. If it has never answered, only its name can tell."""
        if not problem.about.node_id:
            return self._nodes_by_name.get((problem.region.cluster, problem.name))
        nodes = self.nodes_of(problem.region)
        return nodes.by_id.get(problem.about.node_id) if nodes else None

    def detection_of(self, region: RegionKey) -> Detection:
        """Return which deaths of clients the servers of a region have had the time to notice."""
        return self._detections.get(region) or find_detection((), None)

    def count_clients(self, region: RegionKey) -> int:
        """Return how many clients of a region are polled."""
        cluster = self.clusters.get(region)
        return self.situation.count_clients(cluster) if cluster else self.situation.left_out.get(region, 0)

    def has_leader(self, region: RegionKey) -> bool:
        """Return whether a monitored server of a region reaches its leader."""
        return region in self.clusters and self.clusters[region].has_leader

    def has_ready_agent(self, region: RegionKey) -> bool:
        """Return whether any agent of a region is ready."""
        cluster = self.clusters.get(region)
        # The agents of an unreadable region stay ready until their last answers expire.
        if cluster is None or region in self.unreadable_regions:
            return False
        counts = (cluster.servers, cluster.clients)
        return bool(self.situation.left_out.get(region)) or any(each and each[AgentState.READY] for each in counts)

    def has_answers_from(self, region: RegionKey) -> bool:
        """Return whether any agent of a region has ever answered."""
        return region in self._regions_with_answers

    def can_see_servers(self, region: RegionKey) -> bool:
        """Return whether the exporter would notice if a region had no leader that works."""
        cluster = self.clusters.get(region)
        if cluster is None or cluster.servers is None:
            return False
        is_unread = cluster.quorum is not None and not cluster.quorum.is_current
        if is_unread and any(map(_was_leading_in_vain, self.servers_of(region))):
            return False
        return not (cluster.lockout or cluster.are_polls_overdue or cluster.is_out_of_reach)

    def can_see_nodes(self, region: RegionKey) -> bool:
        """Return whether the list of a region's nodes is up to date."""
        return isinstance(self.situation.nodes.get(region), JudgedNodes)

    def can_see_jobs(self, region: RegionKey) -> bool:
        """Return whether the verdicts about a region's jobs are up to date."""
        return isinstance(self.jobs.get(region), JudgedJobs)

    def can_see_room(self, region: RegionKey) -> bool:
        """Return whether the room in a region was judged or is exempt, and a change of the region would be noticed."""
        room = self.situation.rooms.get(region)
        return room is not None and bool(room.judged_at or room.exemption) and self.can_see_jobs(region)

    @property
    def has_single_agent(self) -> bool:
        """Whether the exporter monitors only one agent, as the exporter on a node does."""
        situation = self.situation
        return len(situation.agents) == 1 and not situation.discoveries and not any(situation.left_out.values())

    @cached_property
    def snapshots(self) -> Mapping[AgentKey, Snapshot]:
        """The servers, and the clients that are worth a look."""
        return {judged_agent.snapshot.agent.key: judged_agent.snapshot for judged_agent in self.situation.agents}

    @cached_property
    def has_unpolled_agents(self) -> bool:
        """Whether any agent awaits its first polls."""
        return not all(snapshot.is_polled for snapshot in self.snapshots.values())

    @cached_property
    def jobs(self) -> Mapping[RegionKey, JudgedJobs | JobsGap]:
        """The verdicts about the jobs of each region, or why there are none."""
        return {entry.region: entry.known for entry in self.situation.jobs}

    @cached_property
    def clusters(self) -> Mapping[RegionKey, ClusterState]:
        """The state of each region."""
        return {cluster.key: cluster for cluster in self.situation.clusters}

    @cached_property
    def discoveries(self) -> Mapping[str, Discovery]:
        """The discoveries by the name of their cluster."""
        return {discovery.cluster: discovery for discovery in self.situation.discoveries}

    @cached_property
    def regions(self) -> Sequence[RegionKey]:
        """The monitored regions. A cluster of which no agent is discovered has the unknown region."""
        undiscovered = self.discoveries.keys() - {region.cluster for region in self.clusters}
        return [*self.clusters, *(RegionKey(cluster, UNKNOWN_REGION) for cluster in sorted(undiscovered))]

    @cached_property
    def unreadable_regions(self) -> frozenset[RegionKey]:
        """The regions whose state is unknown because polls fail."""
        return find_unreadable_regions(self.situation)

    @cached_property
    def uncleared_losses(self) -> frozenset[str]:
        """The IDs of the nodes that were lost or disconnected, and whose all-clear is not due."""
        losses = [loss for region in self.clusters for loss in self.uncleared(region, *MISSING_NODES)]
        return frozenset(loss.about.node.id for loss in losses if loss.about.node)

    @cached_property
    def _detections(self) -> Mapping[RegionKey, Detection]:
        detections = {}
        for region in self.clusters:
            nodes = self.nodes_of(region)
            detections[region] = find_detection(self.servers_of(region), nodes.answer.restored_at if nodes else None)
        return detections

    @cached_property
    def _regions_with_answers(self) -> frozenset[RegionKey]:
        return frozenset(self.situation.region_of(snapshot) for snapshot in self.snapshots.values() if snapshot.roles)

    @cached_property
    def _regions_by_cluster(self) -> Mapping[str, Sequence[RegionKey]]:
        by_cluster = defaultdict(list)
        for region in self.regions:
            by_cluster[region.cluster].append(region)
        return by_cluster

    @cached_property
    def _exported(self) -> Mapping[ProblemKey, ExportedProblem]:
        return {exported.problem.key: exported for exported in self.exported}

    @cached_property
    def _present(self) -> _ByKind:
        return _by_kind(self.problems)

    @cached_property
    def _uncleared(self) -> _ByKind:
        return _by_kind(pending.problem for pending in self.all_clears.values())

    @cached_property
    def _symptoms(self) -> Mapping[SymptomGroupKey, Problem]:
        return {problem.symptom_group_key: problem for problem in reversed(self.problems)}

    @cached_property
    def _nodes_by_name(self) -> Mapping[AgentKey, JudgedNode]:
        by_name = {}
        for region in self.situation.nodes:
            nodes = self.nodes_of(region)
            for judged in nodes.nodes if nodes else ():
                by_name[region.cluster, judged.node.name] = judged
        return by_name


def _by_kind(problems: Iterable[Problem]) -> _ByKind:
    by_kind = defaultdict(list)
    for problem in problems:
        by_kind[problem.region, problem.kind].append(problem)
    return by_kind


def _was_leading_in_vain(server: Snapshot) -> bool:
    """Return whether a server passes ``health``, but was a stalled or hanging leader in its last answer to ``self``."""
    log = server.replication
    return server.reaches_leader and log.is_leader and (log.is_stalled or log.is_hanging)


def speed_up(context: Context, speed: float) -> Context:
    """Return a context in which alerts begin ``speed`` times as fast, and end without waiting for an all-clear."""
    if speed <= 1:
        return context
    problems = [_confirm_early(problem, context.situation.now.wall, speed) for problem in context.problems]
    return replace(context, problems=problems, all_clears={}, speed=speed)


def _confirm_early(problem: Problem, now: float, speed: float) -> Problem:
    wait = _USUAL_WAITS.get(problem.kind, problem.wait)
    if wait is None or problem.since is None or (now - problem.since.time) * speed < wait:
        return problem
    return replace(problem, is_confirmed=True)
