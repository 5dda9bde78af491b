"""The rows of machines and of clusters on the status page, as values."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.quorum.texts import describe_visible_voters
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.statuses import MachineStatus
from nomad_exporter.problems.situation.timeline import UNSEEN, Timeline
from nomad_exporter.web.status.machines import Machine
from nomad_exporter.web.status.strips import CLUSTER_LABELS, MACHINE_LABELS, Strip, build_strip
from nomad_exporter.web.status.words import Moment, moment

_CLUSTER_TEXTS: Mapping[ClusterStatus, str] = {
    ClusterStatus.CONFLICTING: "servers disagree",
    ClusterStatus.QUORUM_LOST: "no quorum",
    ClusterStatus.NO_LEADER: "no leader",
    ClusterStatus.UNKNOWN: "unknown",
    ClusterStatus.NO_TOLERANCE: "cannot lose a server",
    ClusterStatus.DEGRADED: "degraded",
    ClusterStatus.OK: "works",
}


@dataclass(frozen=True, slots=True)
class FailedPoll:
    """A failed poll of a source, and when it ended."""

    source: str
    reason: str
    message: str
    ended: Moment


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineRow:
    """The row of a machine."""

    machine: Machine
    strip: Strip
    role: str
    """The roles in words. For the leader, "leader" takes the place of "server"."""
    version: str
    place: str
    """The datacenter, the node pool unless it is the default pool, and the class, as far as they are known."""
    quorum: Verdict | None
    """Whether the machine is safe to stop. None if no quorum depends on it."""
    is_only_server: bool
    """Whether the machine is the single server of its cluster, so that it is never safe to stop."""
    last_failure: FailedPoll | None
    """The newest failed poll, however old it is."""

    @property
    def is_silent(self) -> bool:
        """Whether the agent does not respond."""
        return self.machine.agent is not None and self.machine.agent.is_silent

    @property
    def must_keep_running(self) -> bool:
        """Whether the server runs and may not stop. A silent server runs only if the other servers say so."""
        agent = self.machine.agent
        if agent is None or self.quorum is None or self.quorum.ok:
            return False
        return not self.is_silent or any(verdict.finding for verdict in agent.verdicts.values())

    @property
    def is_spare_server(self) -> bool:
        """Whether the cluster can spare this server. A dead server may be restarted, but must not look like a spare."""
        may_stop = self.quorum is not None and self.quorum.ok
        return may_stop and Role.SERVER in self.machine.roles and not self.is_silent

    @property
    def safe_to_stop_text(self) -> str:
        """The answer to "Safe to stop" if it is yes. A plain yes would make a dead server look like a spare one."""
        return "already not responding" if self.is_silent else "yes"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRow:
    """The row of a cluster in which a server is monitored."""

    region: RegionKey
    status: ClusterStatus
    text: str
    """The status in words."""
    message: str
    """What was measured, in a sentence."""
    has_omitted_servers: bool
    tone: Tone
    strip: Strip
    leader: str
    voters: str
    nodes: Sequence[str]
    """The numbers of nodes by condition, such as ``4 ready``, or else why there are none. Empty without a server."""

    @property
    def name(self) -> str:
        """The name of the cluster, with its region."""
        return self.region.place


def cluster_rows(situation: Situation) -> list[ClusterRow]:
    """Return the rows of the clusters that have a status, the worst first."""
    rows = [_cluster_row(cluster, cluster.status, situation) for cluster in situation.clusters if cluster.status]
    return sorted(rows, key=lambda row: list(Tone).index(row.tone))


def _cluster_row(cluster: ClusterState, status: ClusterStatus, situation: Situation) -> ClusterRow:
    nodes = situation.nodes.get(cluster.key)
    text = _CLUSTER_TEXTS[cluster.visible_status or status]
    message = cluster_verdict(cluster).message
    if cluster.is_as_planned and cluster.has_single_server:
        text = "works with one server"
        message = "The cluster works with one server, and has no other server that could take over."
    if cluster.quorum and cluster.has_omitted_servers:
        message = describe_visible_voters(cluster.quorum)
        if cluster.tone is Tone.OK:
            text = "has a leader"
    return ClusterRow(
        region=cluster.key,
        status=status,
        text=text,
        message=message,
        has_omitted_servers=cluster.has_omitted_servers,
        tone=cluster.tone,
        strip=build_strip([situation.timeline_of_cluster(cluster)], CLUSTER_LABELS, situation.now),
        leader=cluster.known_leader,
        voters=_voters(cluster),
        nodes=_count_nodes(nodes) if nodes else (),
    )


def _voters(cluster: ClusterState) -> str:
    """Return the numbers of voters. Name the dead servers that are not among them, or the numbers would seem wrong."""
    quorum = cluster.quorum
    if quorum is None:
        return ""
    numbers = f"{quorum.count.healthy} of {quorum.count.total} healthy, {quorum.count.quorum_size} needed"
    if cluster.has_omitted_servers:
        numbers = f"{len(quorum.unmonitored)} of {quorum.count.total} not monitored"
        if quorum.lost:
            numbers += f", {len(quorum.lost)} lost"
    return f"{numbers}; not a voter: {format_list(quorum.absent)}" if quorum.absent else numbers


def _count_nodes(nodes: JudgedNodes | NodesGap) -> list[str]:
    if isinstance(nodes, NodesGap):
        return ["unknown" if nodes.is_monitored else "not monitored"]
    return [f"{number} {condition}" for condition, number in nodes.counts.items() if number] or ["none"]


def machine_row(machine: Machine, situation: Situation) -> MachineRow:
    """Return the row of a machine."""
    agent = machine.agent
    answer = agent.snapshot[SELF].answer if agent else None
    node = machine.node.judged.node if machine.node else None
    quorum = agent.verdicts[Question.QUORUM] if agent else None
    quorum_state = agent.quorum_state if agent else None
    versions = [each.version for each in (answer, node) if each]
    return MachineRow(
        machine=machine,
        strip=build_strip(_timelines(machine, situation), MACHINE_LABELS, situation.now),
        role=_describe_roles(machine, situation),
        version=next(filter(None, versions), ""),
        place=_describe_place(node, answer),
        quorum=None if quorum is None or quorum.reason is VerdictReason.NOT_A_VOTER else quorum,
        is_only_server=quorum_state is not None and quorum_state.has_single_server,
        last_failure=_last_failure(agent.snapshot, situation.now) if agent else None,
    )


def _describe_place(node: Node | None, answer: AgentSelf | None) -> str:
    if node is None:
        return answer.datacenter if answer else ""
    pool = f"pool {node.pool}" if node.pool not in ("", "default") else ""
    node_class = f"class {node.node_class}" if node.node_class else ""
    return ", ".join(filter(None, (node.datacenter, pool, node_class)))


def _describe_roles(machine: Machine, situation: Situation) -> str:
    if machine.agent is None:
        return "client"
    snapshot = machine.agent.snapshot
    roles = ", ".join(sorted(snapshot.known_roles, reverse=True)) or "role unknown"
    return roles.replace("server", "leader") if snapshot.agent.key in situation.leaders else roles


def _timelines(machine: Machine, situation: Situation) -> list[Timeline]:
    """Return the timelines of the agent and of the node. The first is that of the machine's present status."""
    of_agent = situation.timeline_of_agent(machine.agent) if machine.agent else None
    if machine.node is None:
        return [of_agent or UNSEEN]
    status = machine.node.status
    of_node = situation.fleet_state.timeline_of(machine.node.region, NODES, machine.node.judged.node.id)
    of_node = of_node.after(status.text, status.tone, situation.now)
    if of_agent is None or not machine.status.is_in_service:
        return [of_node]

    # While the list of nodes was out of date, the agent's own answers still showed its state.
    of_node = of_node.with_tone_replaced(Tone.UNKNOWN, None)
    if machine.status is MachineStatus.UNREACHABLE:
        of_agent = of_agent.with_tone_replaced(Tone.BAD, Tone.WARN)  # The heartbeats prove that it has not died.
    is_status_of_node = machine.status is status and status is not MachineStatus.READY
    return [of_node, of_agent] if is_status_of_node else [of_agent, of_node]


def _last_failure(snapshot: Snapshot, now: Instant) -> FailedPoll | None:
    """Return the newest failed poll of any source, or None if no poll has failed."""
    newest = None
    newest_ended = -math.inf
    for state in snapshot.states.values():
        if state.last_failure is None:
            continue
        failure, ended = state.last_failure
        if ended.monotonic > newest_ended:
            newest = FailedPoll(state.source.name, str(failure.reason), failure.detail, moment(ended, now))
            newest_ended = ended.monotonic
    return newest
