"""The content of the status page: the clusters, the jobs, and the agents grouped by state and problem."""

from __future__ import annotations

from collections.abc import Collection, Container, Hashable, Iterable, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.changes.fleet_state import FleetState
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import describe_gaps, find_gap
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.nodes.verdict import JudgedNodes
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.jobs import NO_JOBS, JobsOverview
from nomad_exporter.web.status.rows import AgentRow, ClusterRow, Explanation, agent_row, cluster_row, find_problems
from nomad_exporter.web.status.strips import agent_strip, cluster_strip

MAX_ROWS = 25
"""How many agents of a group get a row. The rest are only counted."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The filters of the page. An agent must match one value of each filter. An empty filter matches every agent."""

    clusters: frozenset[str] = frozenset()
    roles: frozenset[Role] = frozenset()
    states: frozenset[AgentState] = frozenset()

    def has_cluster(self, name: str) -> bool:
        """Return whether a cluster name is selected."""
        return not self.clusters or name in self.clusters

    def has_state(self, state: AgentState) -> bool:
        """Return whether a state is selected."""
        return not self.states or state in self.states

    def includes(self, snapshot: Snapshot) -> bool:
        """Return whether the cluster and a role of an agent are selected. The state is not considered."""
        if not self.has_cluster(snapshot.agent.cluster):
            return False
        return not self.roles or not self.roles.isdisjoint(snapshot.known_roles)


@dataclass(frozen=True, slots=True)
class Group:
    """Agents with the same state, whose first problems have the same reason and remedy."""

    state: AgentState
    problem: Explanation | None
    """The first problem of the first agent. None if the agents have no problem."""
    total: int
    """The number of agents in the group."""
    rows: tuple[AgentRow, ...]
    """The rows of the first agents. There may be fewer rows than ``total``."""

    @property
    def tone(self) -> Tone:
        """The tone of the group, which selects its colour and its symbol."""
        return self.state.tone


@dataclass(frozen=True, slots=True)
class Overview:
    """The content of the status page."""

    counts: Mapping[AgentState, int]
    """The numbers of agents by state, in the selected clusters and roles. The filter by state does not apply."""
    clusters: tuple[ClusterRow, ...]
    groups: tuple[Group, ...]
    notes: tuple[str, ...] = ()
    """Sentences about the failures of discovery, and about the agents that discovery has refused."""
    gap: str = ""
    """A sentence that names the clusters whose agents are not discovered. Empty if there are none."""
    jobs: JobsOverview = NO_JOBS

    @property
    def total(self) -> int:
        """The number of agents in the selected clusters and roles."""
        return sum(self.counts.values())

    @property
    def tone(self) -> Tone:
        """The tone of the page: the worst tone among the agents, the discovery, the jobs and the clusters."""
        cluster_tones = [row.tone for row in self.clusters]
        return min(self._agents_tone, self._discovery_tone, self.jobs.tone, *cluster_tones, key=_rank)

    @property
    def _discovery_tone(self) -> Tone:
        if self.gap:
            return Tone.UNKNOWN
        return Tone.WARN if self.notes else Tone.OK

    @property
    def _agents_tone(self) -> Tone:
        """The tone of the worst agent. Dead agents are only a warning, unless all agents are dead."""
        worst = self._worst_state
        if worst is None:
            has_status = any(row.status for row in self.clusters)
            return Tone.OK if has_status else Tone.UNKNOWN
        if worst.tone is Tone.BAD and self.counts[AgentState.NOT_LIVE] < self.total:
            return Tone.WARN
        return worst.tone

    @property
    def _worst_state(self) -> AgentState | None:
        """The worst state of any agent. None if there is no agent."""
        return next((state for state in AgentState if self.counts[state]), None)

    @property
    def has_outage(self) -> bool:
        """Whether a cluster does not work."""
        return any(row.tone is Tone.BAD for row in self.clusters)

    @property
    def headline(self) -> str:
        """The title of the page: what is known about clusters and agents, followed by what is known about jobs.

        An outage of a cluster stands alone. The headline has no reassurance unless all monitored jobs are fine.
        """
        if self.has_outage:
            return self._clusters_problem
        about_jobs = self.jobs.problem or self.jobs.doubt
        fleet_problem = self._clusters_problem or self._agents_problem
        if not about_jobs:
            clauses = [self._fleet_headline]
        elif fleet_problem:
            clauses = [fleet_problem, about_jobs]
        else:
            clauses = [self.jobs.problem or _capitalize(self.jobs.doubt)]
        if self.jobs.unmonitored:
            clauses.append(self.jobs.unmonitored)
        return "; ".join(clauses)

    @property
    def _clusters_problem(self) -> str:
        """The problem of the worst cluster, or else the clusters that are not discovered. Empty if all are fine."""
        with_problem = [row for row in self.clusters if row.status and row.tone is not Tone.OK]
        if len(with_problem) > 1:
            return f"{with_problem[0].headline}; {len(with_problem) - 1} more with problems"
        if with_problem:
            return with_problem[0].headline
        return self.gap

    @property
    def _fleet_headline(self) -> str:
        """The problem of the worst cluster, or what is known about the agents."""
        if self._clusters_problem:
            return self._clusters_problem
        with_status = [row for row in self.clusters if row.status]
        about_agents = self._agents_headline
        if not with_status:
            return about_agents or self.summary
        about_clusters = with_status[0].headline
        if len(with_status) > 1:
            about_clusters = f"All {len(with_status)} clusters work"
        if about_agents:
            return f"{about_clusters}, but {about_agents}"
        if self.notes:
            return f"{about_clusters}, but some agents may be unmonitored"
        return about_clusters

    @property
    def _agents_headline(self) -> str:
        """The state of a single agent, or how many of several agents are in the worst state. Empty if all are ready."""
        only_agent = self.only_agent
        if only_agent and self.total == 1:
            return f"{only_agent.name} is {self.groups[0].state.text}"
        return self._agents_problem

    @property
    def _agents_problem(self) -> str:
        """How many agents are in the worst state. Empty if all are ready."""
        worst = self._worst_state
        if worst is None or worst is AgentState.READY:
            return ""
        if self.counts[worst] == 1:
            return f"1 agent is {worst.text}"
        return f"{self.counts[worst]} agents are {worst.text}"

    @property
    def summary(self) -> str:
        """How many agents are ready."""
        return f"{self.counts[AgentState.READY]} of {self.total} agents ready"

    @property
    def duration(self) -> str:
        """How long the problem of the worst cluster has lasted. Empty if no cluster has a problem."""
        if not self.clusters or self.clusters[0].tone is Tone.OK:
            return ""
        return self.clusters[0].strip.duration

    @property
    def only_agent(self) -> AgentRow | None:
        """The row of the only agent on the page. None if the page shows no agent or several agents."""
        rows = [row for group in self.groups for row in group.rows]
        return rows[0] if len(rows) == 1 else None


def build_overview(
    evaluations: Iterable[Evaluation],
    clusters: Collection[ClusterState],
    selection: Selection,
    fleet_state: FleetState,
    now: Instant,
    *,
    has_all_rows: bool = False,
    has_cluster_rows: bool = True,
    discoveries: Collection[Discovery] = (),
    nodes: Mapping[RegionKey, JudgedNodes] = MappingProxyType({}),
    jobs: JobsOverview = NO_JOBS,
) -> Overview:
    """Build the content of the page from the ``evaluations`` of agents and from the states of their ``clusters``.

    ``fleet_state`` provides the timelines. ``has_all_rows`` lifts the limit of ``MAX_ROWS`` agents in a group.
    Without ``has_cluster_rows``, the page has no table of clusters. ``nodes`` has the nodes of each region.
    """
    counts = dict.fromkeys(AgentState, 0)
    selected = []
    for evaluation in evaluations:
        if not selection.includes(evaluation.snapshot):
            continue
        state = evaluation.state
        counts[state] += 1
        if selection.has_state(state):
            selected.append(_SelectedAgent(evaluation, state, find_problems(evaluation)))

    leaders = {(cluster.name, cluster.known_leader) for cluster in clusters}
    max_rows = None if has_all_rows else MAX_ROWS
    groups = []
    for members in _group_agents(selected):
        rows = tuple(_agent_row(agent, leaders, fleet_state, now) for agent in members[:max_rows])
        groups.append(Group(members[0].state, members[0].first_problem, total=len(members), rows=rows))
    groups.sort(key=_group_rank)

    cluster_rows = []
    for cluster in clusters:
        if has_cluster_rows and selection.has_cluster(cluster.name):
            cluster_rows.append(cluster_row(cluster, nodes.get(cluster.key), cluster_strip(cluster, fleet_state, now)))
    cluster_rows.sort(key=lambda row: _rank(row.tone))

    return Overview(
        counts=counts,
        clusters=tuple(cluster_rows),
        groups=tuple(groups),
        notes=tuple(note for discovery in discoveries for note in describe_gaps(discovery)),
        gap=_describe_undiscovered(discoveries),
        jobs=jobs,
    )


class _SelectedAgent(NamedTuple):
    """An agent that matches all filters."""

    evaluation: Evaluation
    state: AgentState
    problems: tuple[Explanation, ...]

    @property
    def is_server(self) -> bool:
        return Role.SERVER in self.evaluation.snapshot.known_roles

    @property
    def first_problem(self) -> Explanation | None:
        return self.problems[0] if self.problems else None


def _group_agents(agents: Iterable[_SelectedAgent]) -> Iterable[list[_SelectedAgent]]:
    """Return the members of each group, with servers before clients."""
    groups: dict[Hashable, list[_SelectedAgent]] = {}
    servers_first = sorted(agents, key=lambda agent: not agent.is_server)
    for agent in servers_first:
        problem = agent.first_problem
        key: Hashable = agent.state
        if problem:
            key = (agent.state, problem.reason, problem.remedy)
        groups.setdefault(key, []).append(agent)
    return groups.values()


def _agent_row(agent: _SelectedAgent, leaders: Container[AgentKey], fleet_state: FleetState, now: Instant) -> AgentRow:
    snapshot = agent.evaluation.snapshot
    strip = agent_strip(snapshot, agent.state, fleet_state, now)
    return agent_row(agent.evaluation, agent.problems, strip, now, is_leader=snapshot.agent.key in leaders)


def _group_rank(group: Group) -> tuple[int, bool]:
    """Return a sort key that puts the worst state first, and within a state the groups that have a problem."""
    return list(AgentState).index(group.state), group.problem is None


def _rank(tone: Tone) -> int:
    """Return a sort key that puts the worst tone first."""
    return list(Tone).index(tone)


def _capitalize(clause: str) -> str:
    return clause[:1].upper() + clause[1:]


def _describe_undiscovered(discoveries: Iterable[Discovery]) -> str:
    names = [discovery.cluster for discovery in discoveries if find_gap(Question.READY, [discovery])]
    if not names:
        return ""
    return f"{format_list(names)}: agents not discovered"
