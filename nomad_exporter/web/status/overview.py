"""The content of the status page: the clusters, the nodes, the jobs, and the agents grouped by state and problem."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.conclusions.fleet_state import FleetState
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import describe_gaps, find_gap
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.agent_groups import Group, SelectedAgent, build_groups
from nomad_exporter.web.status.jobs import NO_JOBS, JobsOverview
from nomad_exporter.web.status.nodes import NO_NODES, NodesOverview
from nomad_exporter.web.status.rows import AgentRow, ClusterRow, cluster_row, find_problems
from nomad_exporter.web.status.silent_clients import RETIRED, Silence, Silences, is_silent
from nomad_exporter.web.status.strips import cluster_strip
from nomad_exporter.web.status.token_warnings import TokenWarning, find_token_warnings

MAX_ROWS = 25
"""How many agents of a group get a row. The rest are only counted."""

MAX_NODE_CLAUSES = 2
"""How many kinds of faults of nodes the headline names. The table of nodes has all of them."""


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
    nodes: NodesOverview = NO_NODES
    silences: Counter[tuple[AgentState, Silence]] = field(default_factory=Counter)
    """How many of the agents in ``counts`` are clients that do not respond for a reason that their nodes show."""
    token_warnings: tuple[TokenWarning, ...] = ()
    """These change neither the tone nor the headline, which say whether the clusters work."""

    @property
    def total(self) -> int:
        """The number of agents in the selected clusters and roles."""
        return sum(self.counts.values())

    @property
    def tone(self) -> Tone:
        """The tone of the page: the worst tone among the agents, discovery, nodes, jobs and clusters."""
        cluster_tones = [row.tone for row in self.clusters]
        return min(self._agents_tone, self._discovery_tone, self.nodes.tone, self.jobs.tone, *cluster_tones, key=_rank)

    @property
    def _discovery_tone(self) -> Tone:
        if self.gap:
            return Tone.UNKNOWN
        return Tone.WARN if self.notes else Tone.OK

    @property
    def _agents_tone(self) -> Tone:
        """The tone of the worst agent that is not retired. Dead agents are only a warning, unless all are dead."""
        counts = self._counts_without(RETIRED)
        worst = _worst_state(counts)
        if worst is None:
            has_status = any(row.status for row in self.clusters)
            return Tone.OK if has_status else Tone.UNKNOWN
        dead = counts[AgentState.NOT_LIVE] - self.silences[AgentState.NOT_LIVE, Silence.UNREACHABLE]
        if worst.tone is Tone.BAD and dead < sum(counts.values()):
            return Tone.WARN
        return worst.tone

    def _counts_without(self, silences: Collection[Silence]) -> Mapping[AgentState, int]:
        """Return the numbers of agents by state, without the clients that are silent for one of these reasons."""
        return {
            state: number - sum(self.silences[state, silence] for silence in silences)
            for state, number in self.counts.items()
        }

    def _count_silent(self, silences: Collection[Silence]) -> int:
        return sum(self.silences[state, silence] for state in AgentState for silence in silences)

    @property
    def has_outage(self) -> bool:
        """Whether a cluster does not work."""
        return any(row.tone is Tone.BAD for row in self.clusters)

    @property
    def headline(self) -> str:
        """The title of the page: what is known about clusters, then about nodes and agents, then about jobs.

        An outage of a cluster stands alone. The headline does not say that a cluster works unless most of its nodes
        and all monitored jobs are fine.
        """
        if self.has_outage:
            return self._clusters_problem
        about_jobs = self.jobs.problem or self.jobs.doubt
        if self._clusters_problem:
            clauses = [self._clusters_problem, *self._nodes_problems, about_jobs]
        elif not about_jobs and not self.nodes.has_outage:
            clauses = [self._fleet_headline]
        elif self._machines_problem:
            clauses = [_capitalize(self._machines_problem), about_jobs]
        else:
            clauses = [self.jobs.problem or _capitalize(self.jobs.doubt)]
        return _join(*clauses, self.nodes.unmonitored, self.jobs.unmonitored)

    @property
    def _clusters_problem(self) -> str:
        """The problem of the worst cluster, or else the clusters that are not discovered. Empty if all are fine."""
        with_problem = [row for row in self.clusters if row.status and row.tone is not Tone.OK]
        if len(with_problem) > 1:
            others = format_count(len(with_problem) - 1, "more cluster")
            return f"{with_problem[0].headline}; {others} with problems"
        if with_problem:
            return with_problem[0].headline
        return self.gap

    @property
    def _fleet_headline(self) -> str:
        """What is known about clusters without problems, and about their nodes and agents."""
        with_status = [row for row in self.clusters if row.status]
        about_machines = self._machines_problem
        only_agent = self.only_agent
        if only_agent and self.total == 1:
            about_agent = f"{only_agent.name} is {self.groups[0].text}"
            if not with_status:
                return _join(about_agent, *self._nodes_problems)
            if self._agents_problem:
                about_machines = _join(*self._nodes_problems, about_agent)
        if not with_status:
            return _capitalize(about_machines) or self.summary
        about_clusters = with_status[0].headline
        if len(with_status) > 1:
            about_clusters = f"All {len(with_status)} clusters work"
        if about_machines:
            return f"{about_clusters}, but {about_machines}"
        if self.notes:
            return f"{about_clusters}, but some agents may be unmonitored"
        return about_clusters

    @property
    def _machines_problem(self) -> str:
        """What is wrong with nodes and agents. It never begins with a name, and is empty if nothing is wrong."""
        return _join(*self._nodes_problems, self._agents_problem, self._unreachable_problem)

    @property
    def _nodes_problems(self) -> Sequence[str]:
        """The worst faults of nodes, followed by a clause about the regions whose nodes are not known."""
        return [*self.nodes.problems[:MAX_NODE_CLAUSES], self.nodes.doubt]

    @property
    def _agents_problem(self) -> str:
        """How many agents are in the worst state, apart from those whose nodes explain it. Empty if all are ready."""
        counts = self._counts_without(tuple(Silence))
        worst = _worst_state(counts)
        if worst is None or worst is AgentState.READY:
            return ""
        if counts[worst] == 1:
            return f"1 agent is {worst.text}"
        return f"{counts[worst]} agents are {worst.text}"

    @property
    def _unreachable_problem(self) -> str:
        """How many clients send heartbeats, but do not respond to polls. Empty if there are none."""
        number = self._count_silent([Silence.UNREACHABLE])
        return f"the exporter cannot reach {format_count(number, 'client')}" if number else ""

    @property
    def summary(self) -> str:
        """How many agents are ready."""
        retired = self._count_silent(RETIRED)
        summary = f"{self.counts[AgentState.READY]} of {self.total - retired} agents ready"
        return f"{summary}, not counting {retired} replaced or drained" if retired else summary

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
    evaluations: Sequence[Evaluation],
    clusters: Collection[ClusterState],
    selection: Selection,
    fleet_state: FleetState,
    now: Instant,
    *,
    has_all_rows: bool = False,
    has_cluster_rows: bool = True,
    discoveries: Collection[Discovery] = (),
    nodes: NodesOverview = NO_NODES,
    silences: Silences = MappingProxyType({}),
    jobs: JobsOverview = NO_JOBS,
) -> Overview:
    """Build the content of the page from the ``evaluations`` of agents and from the states of their ``clusters``.

    ``fleet_state`` provides the timelines. ``has_all_rows`` lifts the limit of ``MAX_ROWS`` agents in a group.
    Without ``has_cluster_rows``, the page has no table of clusters.
    """
    counts = dict.fromkeys(AgentState, 0)
    silence_counts: Counter[tuple[AgentState, Silence]] = Counter()
    selected = []
    for evaluation in evaluations:
        if not selection.includes(evaluation.snapshot):
            continue
        state = evaluation.state
        counts[state] += 1
        silence = silences.get(evaluation.snapshot.agent.key)
        if silence:
            silence_counts[state, silence] += 1
        if selection.has_state(state):
            selected.append(SelectedAgent(evaluation, state, find_problems(evaluation), silence))
    leaders = {(cluster.name, cluster.known_leader) for cluster in clusters}
    groups = build_groups(selected, leaders, fleet_state, now, max_rows=None if has_all_rows else MAX_ROWS)

    shown_clusters = [cluster for cluster in clusters if has_cluster_rows and selection.has_cluster(cluster.name)]
    snapshots = (evaluation.snapshot for evaluation in evaluations)
    in_selected_clusters = (snapshot for snapshot in snapshots if selection.has_cluster(snapshot.agent.cluster))
    return Overview(
        counts=counts,
        clusters=_cluster_rows(shown_clusters, evaluations, nodes, fleet_state, now),
        groups=groups,
        notes=tuple(note for discovery in discoveries for note in describe_gaps(discovery)),
        gap=_describe_undiscovered(discoveries),
        jobs=jobs,
        nodes=nodes,
        silences=silence_counts,
        token_warnings=find_token_warnings(in_selected_clusters),
    )


def _cluster_rows(
    clusters: Iterable[ClusterState],
    evaluations: Iterable[Evaluation],
    nodes: NodesOverview,
    fleet_state: FleetState,
    now: Instant,
) -> tuple[ClusterRow, ...]:
    """Return the row of each cluster, the worst first."""
    servers = [evaluation for evaluation in evaluations if Role.SERVER in evaluation.snapshot.known_roles]
    silent = {server.snapshot.agent.key for server in servers if is_silent(server)}
    rows = []
    for cluster in clusters:
        silent_servers = sorted(name for name in cluster.agents if (cluster.name, name) in silent)
        strip = cluster_strip(cluster, fleet_state, now)
        rows.append(cluster_row(cluster, strip, silent_servers, nodes.by_region.get(cluster.key)))
    return tuple(sorted(rows, key=lambda row: _rank(row.tone)))


def _worst_state(counts: Mapping[AgentState, int]) -> AgentState | None:
    """Return the worst state of any agent, or None if there is no agent."""
    return next((state for state in AgentState if counts[state]), None)


def _join(*clauses: str) -> str:
    return "; ".join(clause for clause in clauses if clause)


def _rank(tone: Tone) -> int:
    """Return a sort key that puts the worst tone first."""
    return list(Tone).index(tone)


def _capitalize(clause: str) -> str:
    return clause[:1].upper() + clause[1:]


def _describe_undiscovered(discoveries: Iterable[Discovery]) -> str:
    names = [discovery.cluster for discovery in discoveries if find_gap(Question.READY, [discovery])]
    if not names:
        return ""
    return f"The agents of {format_list(names)} are not discovered"
