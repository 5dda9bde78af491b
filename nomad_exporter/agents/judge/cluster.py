"""The state of each cluster: its servers, its clients, its voters, and whether it can lose one of them.

A ``ClusterState`` covers the agents that share the labels ``nomad_cluster`` and ``nomad_region``. So a configured
cluster that spans several regions has one state for each region. The servers of one state normally form one Raft group.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.live import may_listen_elsewhere
from nomad_exporter.agents.judge.quorum.lookup import TermLeader
from nomad_exporter.agents.judge.quorum.server import NO_CONFIGURATION, judge_stop, quorum_verdict
from nomad_exporter.agents.judge.quorum.state import QuorumState, VoterHealth
from nomad_exporter.agents.judge.quorum.texts import describe_voters
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.server_health import (
    are_polls_overdue,
    find_lockout_from_all,
    is_healthy,
    is_lost,
    is_unresponsive,
)
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.judge.verdict import Verdict, lockout_verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.output.reports.remedy import Remedy

TOLERANT_VOTERS = 3
"""The smallest number of voters with which a cluster survives the loss of a voter."""

NAME_EACH_SERVER = Remedy("Set another name for each server (name in Nomad's configuration), then restart it.")
"""The remedy if several servers have one name."""

NAME_A_SERVER = Remedy(
    "Stop no server. Name a server as the seed, instead of a client or a load balancer. If you cannot reach any server "
    "from here, run the exporter on a machine that can. If the servers differ in their HTTP port, list them under "
    f"agents in --config.file. {MOVE_THE_SETTINGS}"
)
"""The remedy if discovery has found the servers, but not their HTTP APIs."""

AWAIT_POLLS = Remedy("Wait for the next polls. If this lasts, check that the exporter gets enough CPU time.")
"""The remedy if the polls of all servers are overdue."""


class ClusterStatus(StrEnum):
    """The condition of a cluster. The value is the label ``state`` of ``nomad_cluster_state``."""

    CONFLICTING = "conflicting"
    QUORUM_LOST = "quorum_lost"
    NO_LEADER = "no_leader"
    UNKNOWN = "unknown"
    NO_TOLERANCE = "no_tolerance"
    DEGRADED = "degraded"
    OK = "ok"


CLUSTER_TONES: Mapping[ClusterStatus, Tone] = {
    ClusterStatus.CONFLICTING: Tone.BAD,
    ClusterStatus.QUORUM_LOST: Tone.BAD,
    ClusterStatus.NO_LEADER: Tone.BAD,
    ClusterStatus.UNKNOWN: Tone.UNKNOWN,
    ClusterStatus.NO_TOLERANCE: Tone.WARN,
    ClusterStatus.DEGRADED: Tone.WARN,
    ClusterStatus.OK: Tone.OK,
}

COUNTED_STATES = (AgentState.READY, AgentState.NOT_READY, AgentState.NOT_LIVE)
"""The states by which a cluster counts its agents. An agent in an unknown state counts as not ready."""


AgentCounts = Mapping[AgentState, int]
"""The number of agents by state, zeros included."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterState:
    """The state of one cluster in one region."""

    name: str
    region: str
    is_polled: bool = True
    """Whether there has been a moment at which every agent of the cluster had been polled.

    Only then is the cluster exported. The value stays True when agents are added.
    """
    has_unpolled: bool = False
    """Whether an agent of this cluster, in any region, awaits its first polls now. Discovered clients do not count."""
    is_listed: bool = False
    """Whether the cluster has no discovery, so that the configuration alone decides which servers are monitored."""
    servers: AgentCounts | None = None
    """The number of servers in each state; None if no agent is a server."""
    clients: AgentCounts | None = None
    """The number of clients in each state; None if no agent is a client."""
    has_unknown_roles: bool = False
    """Whether any agent has neither a reported nor a configured role."""
    has_leader: bool = False
    """Whether a server has recently reached its leader."""
    are_polls_overdue: bool = False
    """Whether ``has_leader`` is false only because the exporter has not polled the servers recently."""
    lockout: Failure | None = None
    """Why the exporter can ask no server about the leader, although enough servers for a quorum may run."""
    is_out_of_reach: bool = False
    """Whether gossip calls a server alive, but no server has ever answered at the address that discovery guessed."""
    has_lost_all_answers: bool = False
    """Whether servers have answered, and all of these have stopped responding. A doubt may still keep them live."""
    quorums: tuple[QuorumState, ...] = ()
    """The state of each Raft group. There is normally one group, and none if no Raft configuration is known."""
    agents: tuple[str, ...] = ()
    """The names of the servers."""
    namesakes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The names in gossip that several servers claim, each with the agent names of these servers."""

    @property
    def key(self) -> RegionKey:
        """The cluster's name and region, as a key into the store of regions."""
        return RegionKey(self.name, self.region)

    @property
    def full_name(self) -> str:
        """Name and region, as in ``prod/global``."""
        return self.key.full_name

    @property
    def quorum(self) -> QuorumState | None:
        """The state of the voters; None if it is not known, or if several Raft groups share the labels."""
        if len(self.quorums) != 1:
            return None
        return self.quorums[0]

    @property
    def is_small(self) -> bool:
        """Whether fewer than ``TOLERANT_VOTERS`` voters exist, and no more are expected."""
        quorum = self.quorum
        return quorum is not None and max(quorum.count.total, quorum.expected or 0) < TOLERANT_VOTERS

    @property
    def has_single_server(self) -> bool:
        """Whether the cluster has one server, and is not meant to have more."""
        return self.quorum is not None and self.quorum.has_single_server

    @property
    def are_servers_silent(self) -> bool:
        """Whether servers are monitored, and none responds. A doubt that spares a server its restart does not count."""
        has_no_live_server = self.servers is not None and self.servers[AgentState.NOT_LIVE] == len(self.agents)
        return has_no_live_server or self.has_lost_all_answers

    @property
    def leader(self) -> TermLeader | None:
        """The leader of the newest term; None while no server reaches its leader."""
        if self.quorum is None or not self.has_leader:
            return None
        return self.quorum.elected

    @property
    def known_leader(self) -> str:
        """The leader's name for display; empty unless the quorum state knows a healthy or a hanging leader."""
        quorum = self.quorum
        leader = self.leader
        if quorum and leader and (quorum.leader or quorum.hanging_leader):
            return leader.agent
        return ""

    @property
    def status(self) -> ClusterStatus | None:
        """The condition of the cluster; None if only its clients are monitored."""
        if self.servers is None:
            return ClusterStatus.UNKNOWN if self.has_unknown_roles else None
        if len(self.quorums) > 1:
            return ClusterStatus.CONFLICTING
        if self.are_polls_overdue or self.lockout:
            return ClusterStatus.UNKNOWN
        if self.quorum:
            return _status_of_group(self.quorum, self.has_leader)
        if self.has_leader or self.is_out_of_reach:
            return ClusterStatus.UNKNOWN
        return ClusterStatus.NO_LEADER

    @property
    def has_omitted_servers(self) -> bool:
        """Whether the ``status`` is unknown for no other reason than that the configuration omits some servers."""
        quorum = self.quorum
        if not self.is_listed or quorum is None or self.status is not ClusterStatus.UNKNOWN:
            return False
        is_up_to_date = quorum.is_current and not self.are_polls_overdue and not self.has_unpolled
        return is_up_to_date and bool(quorum.leader) and quorum.has_no_doubt_but_unmonitored

    @property
    def visible_status(self) -> ClusterStatus | None:
        """The status if each server that the configuration omits counts as healthy while gossip calls it alive.

        This decides whether the cluster has a problem. It must never decide whether a server may stop.
        """
        if self.quorum and self.has_omitted_servers:
            return _status_by_lost_voters(self.quorum)
        return self.status

    @property
    def is_as_planned(self) -> bool:
        """Whether the cluster lacks failure tolerance only because it is meant to have just one or two voters."""
        return self.is_small and self.visible_status is ClusterStatus.NO_TOLERANCE

    @property
    def tone(self) -> Tone:
        """How bad the visible status is."""
        status = self.visible_status
        if status is None or self.is_as_planned:
            return Tone.OK
        return CLUSTER_TONES[status]


def _status_of_group(quorum: QuorumState, has_leader: bool) -> ClusterStatus:
    """Return the worst status that applies to a cluster with one Raft group."""
    if quorum.has_lasting_conflict:
        return ClusterStatus.CONFLICTING
    if quorum.is_quorum_lost:
        return ClusterStatus.QUORUM_LOST
    if not has_leader or quorum.has_useless_leader:
        return ClusterStatus.NO_LEADER
    if not quorum.is_current or quorum.voters_by_health[VoterHealth.UNKNOWN] > 0:
        return ClusterStatus.UNKNOWN
    return _status_by_lost_voters(quorum)


def _status_by_lost_voters(quorum: QuorumState) -> ClusterStatus:
    """Return the status of a group that has a leader, given that all voters are healthy except the lost voters."""
    if quorum.count.total - len(quorum.lost) <= quorum.count.quorum_size:
        return ClusterStatus.NO_TOLERANCE
    if quorum.lost:
        return ClusterStatus.DEGRADED
    return ClusterStatus.OK


def cluster_states(
    judged_agents: Sequence[JudgedAgent],
    polled: Container[str],
    now: Instant,
    thresholds: Thresholds,
    fleet: Sequence[Snapshot] = (),
    listed: Container[str] = (),
) -> list[ClusterState]:
    """Return the state of each cluster and region, in the order in which they first occur in ``judged_agents``.

    ``judged_agents`` must include all servers. Agents are counted by state only if they have the verdicts
    ``live`` and ``ready``. An agent that a reload has just added is counted once it has been polled.

    ``polled`` are the names of the clusters whose agents have all been polled at some time.
    ``listed`` are the names of the clusters without discovery.

    If the clients were not judged, pass all agents as ``fleet``. The regions that clients report help to place the
    servers whose region is not known.
    """
    unpolled_agents = [judged.snapshot.agent for judged in judged_agents if not judged.snapshot.is_polled]
    # Discovered clients do not count here. New clients join all the time, and none of them can be a voter.
    unpolled_clusters = {agent.cluster for agent in unpolled_agents if not agent.is_discovered_client}
    if unpolled_agents:
        judged_agents = _without_new_agents(judged_agents)

    sole_regions = _sole_regions(fleet or [judged.snapshot for judged in judged_agents])
    by_region: dict[tuple[str, str], list[JudgedAgent]] = defaultdict(list)
    for judged in judged_agents:
        snapshot = judged.snapshot
        by_region[snapshot.agent.cluster, _region_of(snapshot, sole_regions)].append(judged)

    states = []
    for (name, region), agents in by_region.items():
        state = _build_state(name, region, agents, now, thresholds)
        has_unpolled = name in unpolled_clusters
        states.append(replace(state, is_polled=name in polled, has_unpolled=has_unpolled, is_listed=name in listed))
    return states


def _without_new_agents(judged_agents: Sequence[JudgedAgent]) -> list[JudgedAgent]:
    """Leave out the agents that have not been polled yet, unless no agent of their cluster has been polled."""
    polled_clusters = {judged.snapshot.agent.cluster for judged in judged_agents if judged.snapshot.is_polled}
    return [
        judged
        for judged in judged_agents
        if judged.snapshot.is_polled or judged.snapshot.agent.cluster not in polled_clusters
    ]


def _sole_regions(snapshots: Iterable[Snapshot]) -> Mapping[str, str]:
    """Return the region of each cluster that has exactly one known region, by the name of the cluster."""
    regions_by_cluster: dict[str, set[str]] = defaultdict(set)
    for snapshot in snapshots:
        if snapshot.known_region:
            regions_by_cluster[snapshot.agent.cluster].add(snapshot.known_region)
    return {cluster: regions.pop() for cluster, regions in regions_by_cluster.items() if len(regions) == 1}


def _region_of(snapshot: Snapshot, sole_regions: Mapping[str, str]) -> str:
    """Return the region in which an agent is counted."""
    if snapshot.known_region:
        return snapshot.known_region
    if not snapshot.known_roles:
        # Nothing is known about this agent, so it may be the only monitored agent of another region.
        return UNKNOWN_REGION
    return sole_regions.get(snapshot.agent.cluster, UNKNOWN_REGION)


def _build_state(
    name: str, region: str, agents: Sequence[JudgedAgent], now: Instant, thresholds: Thresholds
) -> ClusterState:
    servers = []
    clients = []
    has_unknown_roles = False
    for agent in agents:
        roles = agent.snapshot.known_roles
        if Role.SERVER in roles:
            servers.append(agent)
        if Role.CLIENT in roles:
            clients.append(agent)
        if not roles:
            has_unknown_roles = True

    # The last answer of a lost server may describe a cluster that has since been rebuilt. So use the lost servers only
    # if no other server has a quorum state.
    present_servers = [server for server in servers if not _is_discovered_and_lost(server.snapshot)]
    quorums = _distinct_quorums(present_servers) or _distinct_quorums(servers)
    snapshots = [server.snapshot for server in servers]
    is_quorum_lost = any(quorum.is_quorum_lost for quorum in quorums)
    return ClusterState(
        name=name,
        region=region,
        servers=_count_by_state(servers),
        clients=_count_by_state(clients),
        has_unknown_roles=has_unknown_roles,
        has_leader=any(is_healthy(snapshot, now, thresholds) for snapshot in snapshots),
        are_polls_overdue=are_polls_overdue(snapshots, now, thresholds),
        lockout=None if is_quorum_lost else find_lockout_from_all(snapshots),
        is_out_of_reach=_is_out_of_reach(snapshots),
        has_lost_all_answers=_has_lost_all_answers(snapshots, now, thresholds),
        quorums=quorums,
        agents=tuple(snapshot.agent.name for snapshot in snapshots),
        namesakes=_find_namesakes(snapshots),
    )


def _is_discovered_and_lost(server: Snapshot) -> bool:
    return server.agent.is_discovered and is_lost(server)


def _distinct_quorums(servers: Iterable[JudgedAgent]) -> tuple[QuorumState, ...]:
    """Return one quorum state for each Raft group of these servers."""
    states = [server.quorum_state for server in servers if server.quorum_state]
    # The servers of one group have the same set of agents in their states, so that set identifies the group.
    states_by_agents = {state.agents: state for state in states}
    return tuple(states_by_agents.values())


def _is_out_of_reach(servers: Sequence[Snapshot]) -> bool:
    has_any_answered = any(server.roles for server in servers)  # Only an answer fills in the roles.
    return not has_any_answered and any(may_listen_elsewhere(server) for server in servers)


def _has_lost_all_answers(servers: Sequence[Snapshot], now: Instant, thresholds: Thresholds) -> bool:
    once_heard = [server for server in servers if server.roles]
    if not once_heard:
        return False
    return all(is_unresponsive(each) and each[HEALTH].age(now) > thresholds.stall_timeout for each in once_heard)


def _find_namesakes(servers: Iterable[Snapshot]) -> Mapping[str, tuple[str, ...]]:
    """Return the names in gossip that servers with different IDs claim, each with the agent names of these servers."""
    claims: dict[str, dict[str, str]] = defaultdict(dict)  # The agent name by gossip name and ID.
    for snapshot in servers:
        answer = snapshot.server_answer
        if answer and answer.member:
            claims[answer.member.name][answer.member.id] = snapshot.agent.name
    return {name: tuple(agents_by_id.values()) for name, agents_by_id in claims.items() if len(agents_by_id) > 1}


def _count_by_state(agents: Sequence[JudgedAgent]) -> AgentCounts | None:
    if not agents:
        return None
    tally = Counter(agent.state for agent in agents if Question.LIVE in agent.verdicts)
    tally[AgentState.NOT_READY] += tally[AgentState.UNKNOWN]
    return {state: tally[state] for state in COUNTED_STATES}


def cluster_verdict(cluster: ClusterState) -> Verdict:
    """Return whether the cluster can lose any one of its healthy voters."""
    # An agent that a reload has added may belong to this region or to another region, and may be down.
    if cluster.has_unpolled:
        return quorum_verdict(VerdictReason.STARTING, "Not every agent of the cluster has been polled yet.")
    if len(cluster.quorums) > 1:
        message = f"The servers do not belong to one cluster: {format_list(cluster.agents)}."
        return quorum_verdict(VerdictReason.CONFLICTING_VIEWS, message)
    if cluster.are_polls_overdue:
        message = "The exporter has not polled the servers recently."
        return quorum_verdict(VerdictReason.UNKNOWN, message, AWAIT_POLLS)
    if cluster.lockout:
        return lockout_verdict(cluster.lockout)
    if cluster.quorum is None:
        return _verdict_without_voters(cluster)
    effect = "losing one more would lose quorum"
    for state in (cluster.quorum, *cluster.quorum.alternatives):
        no = judge_stop(state, effect, is_healthy_voter=True, may_be_healthy_voter=True)
        if no:
            return no
    return quorum_verdict(VerdictReason.OK, f"Any one voter can be lost: {describe_voters(cluster.quorum)}")


def _verdict_without_voters(cluster: ClusterState) -> Verdict:
    """Return the verdict about a cluster whose Raft configuration is not known. The answer is always no."""
    if cluster.is_out_of_reach:
        names = format_list(cluster.agents)
        message = f"Gossip reports no failure, but no server answers at its discovered address: {names}."
        return quorum_verdict(VerdictReason.UNKNOWN, message, NAME_A_SERVER)
    if cluster.has_leader or not cluster.servers:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    if cluster.namesakes:
        name, agents = next(iter(cluster.namesakes.items()))
        message = f"The servers {format_list(agents)} share the name {name}, so gossip refuses all but one of them."
        return quorum_verdict(VerdictReason.NO_LEADER, message, NAME_EACH_SERVER)
    return quorum_verdict(VerdictReason.NO_LEADER, "No server reaches a leader, and the voters are not known.")
