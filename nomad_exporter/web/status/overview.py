"""What the status page shows: clusters, and agents by state and problem, the worst first."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.changes.fleet_state import FleetState
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import describe_gaps, find_gap
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.rows import AgentRow, ClusterRow, Explanation, agent_row, cluster_row, find_problems
from nomad_exporter.web.status.strips import agent_strip, cluster_strip

MAX_ROWS = 25
"""How many agents of a group are listed; the others are counted."""


@dataclass(frozen=True, slots=True)
class Selection:
    """Which agents the page lists: those of any of these clusters, roles and states; empty for all."""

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
        """Return whether cluster and role of an agent are selected."""
        return self.has_cluster(snapshot.agent.cluster) and (not self.roles or bool(self.roles & snapshot.known_roles))


@dataclass(frozen=True, slots=True)
class Group:
    """The agents of one state whose first problem has the same reason and remedy, if they have a problem."""

    state: AgentState
    problem: Explanation | None
    total: int
    """The number of these agents."""
    rows: tuple[AgentRow, ...]
    """The rows of the first of them."""

    @property
    def tone(self) -> Tone:
        """The colour of the group."""
        return self.state.tone


@dataclass(frozen=True, slots=True)
class Overview:
    """The content of the status page; ``counts`` are the numbers of agents by state, whichever are selected."""

    counts: Mapping[AgentState, int]
    clusters: tuple[ClusterRow, ...]
    groups: tuple[Group, ...]
    notes: tuple[str, ...] = ()
    """What fails in discovery, and whom it refuses."""
    gap: str = ""
    """Which cluster is not discovered; empty if all are."""

    @property
    def total(self) -> int:
        """The number of agents of the selected clusters and roles."""
        return sum(self.counts.values())

    @property
    def tone(self) -> Tone:
        """The colour of the page: that of the worst cluster; single agents are a warning, unless none is live."""
        discovery = Tone.UNKNOWN if self.gap else Tone.WARN if self.notes else Tone.OK
        return min((self._agents_tone, discovery, *(row.tone for row in self.clusters)), key=list(Tone).index)

    @property
    def _agents_tone(self) -> Tone:
        without_agents = Tone.OK if any(row.status for row in self.clusters) else Tone.UNKNOWN
        worst = next((state.tone for state in AgentState if self.counts[state]), without_agents)
        is_some_live = self.counts[AgentState.NOT_LIVE] < self.total
        return Tone.WARN if worst is Tone.BAD and is_some_live else worst

    @property
    def headline(self) -> str:
        """The news of the worst cluster, else of the agents."""
        monitored = [row for row in self.clusters if row.news]
        problems = [row for row in monitored if row.tone is not Tone.OK]
        if self.gap and not problems:
            return self.gap
        if not monitored:
            return self._agents_news or self.summary
        if len(problems) > 1:
            return f"{problems[0].news}; {len(problems) - 1} more with problems"
        works = monitored[0].news if len(monitored) == 1 else f"All {len(monitored)} clusters work"
        news = self._agents_news or ("some agents may be unmonitored" if self.notes else "")
        return problems[0].news if problems else ", but ".join(filter(None, (works, news)))

    @property
    def _agents_news(self) -> str:
        """The worst state with the number of its agents, or the name of the only one; empty if all are ready."""
        only = self.only_agent
        if only and self.total == 1:
            return f"{only.name} is {self.groups[0].state.text}"
        worst = next((state for state in AgentState if self.counts[state]), AgentState.READY)
        number = self.counts[worst]
        are = "agent is" if number == 1 else "agents are"
        return "" if worst is AgentState.READY else f"{number} {are} {worst.text}"

    @property
    def summary(self) -> str:
        """How many agents are ready."""
        return f"{self.counts[AgentState.READY]} of {self.total} agents ready"

    @property
    def duration(self) -> str:
        """How long the problem of the headline has lasted; empty if there is none, or if it is that of an agent."""
        worst = self.clusters[0] if self.clusters else None
        return worst.strip.duration if worst and worst.tone is not Tone.OK else ""

    @property
    def only_agent(self) -> AgentRow | None:
        """The listed agent if there is exactly one."""
        rows = [row for group in self.groups for row in group.rows]
        return rows[0] if len(rows) == 1 else None


def build_overview(
    evaluations: Iterable[Evaluation],
    clusters: Collection[ClusterState],
    selection: Selection,
    known: FleetState,
    now: Instant,
    *,
    has_all: bool = False,
    has_clusters: bool = True,
    discoveries: Collection[Discovery] = (),
) -> Overview:
    """Build the content of the page from the ``clusters`` of the agents, and the timelines in ``known``.

    With ``has_all``, every selected agent is listed; with ``has_clusters``, every selected cluster.
    """
    agents = [(each.state, each) for each in evaluations if selection.includes(each.snapshot)]
    counts = Counter(state for state, _ in agents)
    chosen = [(state, each) for state, each in agents if selection.has_state(state)]
    shown = [cluster for cluster in clusters if has_clusters and selection.has_cluster(cluster.name)]
    rows = [cluster_row(cluster, cluster_strip(cluster, known, now)) for cluster in shown]
    leaders = {(cluster.name, cluster.known_leader) for cluster in clusters}

    def build_row(state: AgentState, evaluation: Evaluation, problems: _Problems) -> AgentRow:
        strip = agent_strip(evaluation.snapshot, state, known, now)
        return agent_row(evaluation, problems, strip, now, is_leader=evaluation.snapshot.agent.key in leaders)

    missing = [each.cluster for each in discoveries if find_gap(Question.READY, [each])]
    return Overview(
        counts={state: counts[state] for state in AgentState},
        clusters=tuple(sorted(rows, key=lambda row: list(Tone).index(row.tone))),
        groups=tuple(_groups(chosen, build_row, None if has_all else MAX_ROWS)),
        notes=tuple(note for each in discoveries for note in describe_gaps(each)),
        gap=f"{format_list(missing)}: agents not discovered" if missing else "",
    )


_Problems = tuple[Explanation, ...]
_BuildRow = Callable[[AgentState, Evaluation, _Problems], AgentRow]


def _groups(agents: Iterable[tuple[AgentState, Evaluation]], build_row: _BuildRow, limit: int | None) -> list[Group]:
    """Return the groups of agents, the worst first, and servers before clients; ``limit`` is that of their rows."""
    members: dict[tuple[AgentState, str, str], list[tuple[Evaluation, _Problems]]] = {}
    for state, evaluation in sorted(agents, key=lambda each: Role.SERVER not in each[1].snapshot.known_roles):
        problems = find_problems(evaluation)
        first = (problems[0].reason, problems[0].remedy) if problems else ("", "")
        members.setdefault((state, *first), []).append((evaluation, problems))
    groups = [
        Group(
            state,
            problem=each[0][1][0] if each[0][1] else None,
            total=len(each),
            rows=tuple(build_row(state, evaluation, problems) for evaluation, problems in each[:limit]),
        )
        for (state, *_), each in members.items()
    ]
    return sorted(groups, key=lambda group: (list(AgentState).index(group.state), group.problem is None))
