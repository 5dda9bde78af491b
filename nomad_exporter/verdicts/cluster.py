"""The state of each cluster: its servers, its clients, its voters, and whether it can lose one of them.

A cluster is what shares the labels ``nomad_cluster`` and ``nomad_region``.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.live import may_listen_elsewhere
from nomad_exporter.verdicts.quorum.leader import Leader
from nomad_exporter.verdicts.quorum.messages import describe_voters
from nomad_exporter.verdicts.quorum.server import NO_CONFIGURATION, find_problem, quorum_verdict
from nomad_exporter.verdicts.quorum.state import QuorumState, VoterHealth
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.server_health import is_healthy, is_lost
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import Verdict

TOLERANT_VOTERS = 3
"""The number of voters with which a cluster can lose one of them."""

NAME_EACH_SERVER = "Set another name for each server (name in Nomad's configuration), then restart it."
"""The remedy if several servers have one name."""

LIST_THE_SERVERS = (
    "Stop no server. Name a server as the seed, so that discovery learns the port of its HTTP API. If the servers "
    "differ in that port, list them under agents in --config.file."
)
"""The remedy if discovery has found the servers, but not their HTTP APIs."""


class ClusterStatus(StrEnum):
    """The condition of a cluster: the label ``state`` of ``nomad_cluster_state``."""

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
"""The states by which a cluster counts its agents; an agent in an unknown state counts as not ready."""


AgentCounts = Mapping[AgentState, int]
"""The number of agents by state, zeros included."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterState:
    """The state of one cluster."""

    name: str
    region: str
    is_polled: bool = True
    """Whether each agent was polled at some time. Only then is the cluster exported."""
    has_unpolled: bool = False
    """Whether an agent with the same name of the cluster has not been polled yet."""
    servers: AgentCounts | None = None
    """None if no agent is a server."""
    clients: AgentCounts | None = None
    """None if no agent is a client."""
    has_unknown_roles: bool = False
    """Whether the role of an agent is neither reported nor configured."""
    has_leader: bool = False
    """Whether a server has recently reached its leader."""
    is_out_of_reach: bool = False
    """Whether gossip calls a server alive, but no server has ever answered at the address that discovery guessed."""
    quorums: tuple[QuorumState, ...] = ()
    """The states of the groups of servers that share voters: normally one, none if no Raft configuration is known."""
    agents: tuple[str, ...] = ()
    """The names of the servers."""
    namesakes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The names in gossip that several servers claim, each with these servers."""

    @property
    def key(self) -> RegionKey:
        """The labels of the cluster, under which the store of regions has its listings."""
        return RegionKey(self.name, self.region)

    @property
    def full_name(self) -> str:
        """Name and region, as in ``prod/global``."""
        return f"{self.name}/{self.region}"

    @property
    def quorum(self) -> QuorumState | None:
        """The state of the voters; None if it is not known, or if several groups of servers share the labels."""
        return self.quorums[0] if len(self.quorums) == 1 else None

    @property
    def is_small(self) -> bool:
        """Whether fewer than ``TOLERANT_VOTERS`` voters exist, and no more are expected."""
        quorum = self.quorum
        return quorum is not None and max(quorum.count.total, quorum.expected or 0) < TOLERANT_VOTERS

    @property
    def leader(self) -> Leader | None:
        """The leader of the newest term; None while no server reaches its leader."""
        return self.quorum.elected if self.quorum and self.has_leader else None

    @property
    def known_leader(self) -> str:
        """The name of the leader for people; empty if the verdict ``quorum`` knows neither a healthy nor a hung one."""
        is_known = self.quorum and (self.quorum.leader or self.quorum.hanging_leader)
        return self.leader.agent if self.leader and is_known else ""

    @property
    def status(self) -> ClusterStatus | None:
        """The first status that applies; None for a cluster of which only clients are monitored."""
        if self.servers is None:
            return ClusterStatus.UNKNOWN if self.has_unknown_roles else None
        if len(self.quorums) > 1:
            return ClusterStatus.CONFLICTING
        quorum = self.quorum
        if quorum is None:
            return ClusterStatus.UNKNOWN if self.has_leader or self.is_out_of_reach else ClusterStatus.NO_LEADER
        applies = {
            ClusterStatus.CONFLICTING: quorum.has_lasting_conflict,
            ClusterStatus.QUORUM_LOST: quorum.is_quorum_lost,
            # A leader whose state machine hangs answers, but the cluster takes no writes.
            ClusterStatus.NO_LEADER: not self.has_leader or quorum.hanging_leader is not None,
            ClusterStatus.UNKNOWN: not quorum.is_current or quorum.voters_by_health[VoterHealth.UNKNOWN] > 0,
            ClusterStatus.NO_TOLERANCE: (quorum.failure_tolerance or 0) <= 0,
            ClusterStatus.DEGRADED: bool(quorum.lost),
        }
        return next((status for status in applies if applies[status]), ClusterStatus.OK)

    @property
    def is_as_planned(self) -> bool:
        """Whether the cluster lacks failure tolerance only because it was planned with too few voters."""
        return self.is_small and self.status is ClusterStatus.NO_TOLERANCE

    @property
    def tone(self) -> Tone:
        """How bad the status is."""
        status = self.status
        return CLUSTER_TONES[status] if status and not self.is_as_planned else Tone.OK


def cluster_states(
    evaluations: Sequence[Evaluation],
    polled: Container[str],
    now: Instant,
    thresholds: Thresholds,
    fleet: Sequence[Snapshot] = (),
) -> list[ClusterState]:
    """Return the state of each cluster, in the order of its first agent, given the evaluations of all its agents.

    ``polled`` are the names of the clusters of which every agent was polled at some time. An agent that a reload has
    just added counts once it has been polled. The numbers of agents by state need the verdicts ``live`` and ``ready``.
    ``fleet`` are all agents, if clients were not evaluated: the region that they report counts.
    """
    new = [each.snapshot.agent for each in evaluations if not each.snapshot.is_polled]
    # Discovered clients arrive all the time, and the servers vouch for their role.
    unpolled = {agent.cluster for agent in new if not (agent.is_discovered and agent.is_client)}
    countable = _countable(evaluations) if new else evaluations  # Nearly always, all have been polled.
    only_regions = _only_regions(fleet or [each.snapshot for each in countable])
    members: dict[tuple[str, str], list[Evaluation]] = defaultdict(list)
    for evaluation in countable:
        members[evaluation.snapshot.agent.cluster, _region(evaluation.snapshot, only_regions)].append(evaluation)
    return [
        replace(_build(name, region, agents, now, thresholds), is_polled=name in polled, has_unpolled=name in unpolled)
        for (name, region), agents in members.items()
    ]


def _countable(evaluations: Sequence[Evaluation]) -> list[Evaluation]:
    """Return the evaluations of polled agents, and of all agents of a cluster of which none has been polled."""
    polled = {each.snapshot.agent.cluster for each in evaluations if each.snapshot.is_polled}
    return [each for each in evaluations if each.snapshot.is_polled or each.snapshot.agent.cluster not in polled]


def _only_regions(snapshots: Iterable[Snapshot]) -> Mapping[str, str]:
    """Return the region of each cluster name of which exactly one region is known."""
    regions: dict[str, set[str]] = defaultdict(set)
    for snapshot in snapshots:
        if snapshot.known_region:
            regions[snapshot.agent.cluster].add(snapshot.known_region)
    return {name: next(iter(known)) for name, known in regions.items() if len(known) == 1}


def _region(snapshot: Snapshot, only_regions: Mapping[str, str]) -> str:
    if snapshot.known_region:
        return snapshot.known_region
    # If the role is not known either, the agent may be all that is known of another region.
    return only_regions.get(snapshot.agent.cluster, UNKNOWN_REGION) if snapshot.known_roles else UNKNOWN_REGION


def _build(name: str, region: str, agents: Sequence[Evaluation], now: Instant, thresholds: Thresholds) -> ClusterState:
    roles = [each.snapshot.known_roles for each in agents]
    servers, clients = (
        [each for each, own in zip(agents, roles, strict=True) if role in own] for role in (Role.SERVER, Role.CLIENT)
    )
    # The last answer of a lost server may describe a cluster that has since been rebuilt.
    present = [each for each in servers if not (each.snapshot.agent.is_discovered and is_lost(each.snapshot))]
    quorums = _distinct_quorums(present) or _distinct_quorums(servers)
    return ClusterState(
        name=name,
        region=region,
        servers=_count(servers),
        clients=_count(clients),
        has_unknown_roles=not all(roles),
        has_leader=any(is_healthy(each.snapshot, now, thresholds) for each in servers),
        is_out_of_reach=_is_out_of_reach([each.snapshot for each in servers]),
        quorums=quorums,
        agents=tuple(each.snapshot.agent.name for each in servers),
        namesakes=_find_namesakes(each.snapshot for each in servers),
    )


def _distinct_quorums(servers: Iterable[Evaluation]) -> tuple[QuorumState, ...]:
    states = [server.quorum_state for server in servers if server.quorum_state]
    return tuple({state.agents: state for state in states}.values())


def _is_out_of_reach(servers: Sequence[Snapshot]) -> bool:
    return not any(server.roles for server in servers) and any(map(may_listen_elsewhere, servers))


def _find_namesakes(servers: Iterable[Snapshot]) -> Mapping[str, tuple[str, ...]]:
    claims: dict[str, dict[str, str]] = defaultdict(dict)
    for snapshot in servers:
        answer = snapshot.server_answer
        if answer and answer.member:
            claims[answer.member.name][answer.member.id] = snapshot.agent.name
    return {name: tuple(agents.values()) for name, agents in claims.items() if len(agents) > 1}


def _count(agents: Sequence[Evaluation]) -> AgentCounts | None:
    tally = Counter(each.state for each in agents if Question.LIVE in each.verdicts)
    tally[AgentState.NOT_READY] += tally[AgentState.UNKNOWN]
    return {state: tally[state] for state in COUNTED_STATES} if agents else None


def cluster_verdict(cluster: ClusterState) -> Verdict:
    """Return whether the cluster can lose any one of its healthy voters."""
    # An agent that a reload has added may belong to this cluster or to another region, and may be down.
    if cluster.has_unpolled:
        return quorum_verdict(VerdictReason.STARTING, "Not every agent of the cluster has been polled yet.")
    if len(cluster.quorums) > 1:
        message = f"The servers do not belong to one cluster: {format_list(cluster.agents)}."
        return quorum_verdict(VerdictReason.CONFLICTING_VIEWS, message)
    if cluster.quorum:
        states, effect = (cluster.quorum, *cluster.quorum.others), "losing one more would lose quorum"
        problems = (find_problem(each, effect, is_healthy_voter=True, may_be_healthy_voter=True) for each in states)
        safe = quorum_verdict(VerdictReason.OK, f"Any one voter can be lost: {describe_voters(cluster.quorum)}")
        return next(filter(None, problems), safe)
    if cluster.is_out_of_reach:
        names = format_list(cluster.agents)
        message = f"Gossip reports no failure, but no server answers at its discovered address: {names}."
        return quorum_verdict(VerdictReason.UNKNOWN, message, LIST_THE_SERVERS)
    if cluster.servers and not cluster.has_leader and cluster.namesakes:
        name, agents = next(iter(cluster.namesakes.items()))
        message = f"The servers {format_list(agents)} share the name {name}, so gossip refuses all but one of them."
        return quorum_verdict(VerdictReason.NO_LEADER, message, NAME_EACH_SERVER)
    if cluster.servers and not cluster.has_leader:
        return quorum_verdict(VerdictReason.NO_LEADER, "No server reaches a leader, and the voters are not known.")
    return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
