"""The content of the status page: the problems, the clusters, the numbers of jobs, and the agents."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from nomad_exporter.conclusions.problems.kinds import Severity
from nomad_exporter.conclusions.problems.problem import Problem
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.agent_groups import Group, build_groups, heading_of
from nomad_exporter.web.status.headline import headline
from nomad_exporter.web.status.job_counts import describe_jobs
from nomad_exporter.web.status.problem_groups import TONES, ProblemList, arrange
from nomad_exporter.web.status.rows import AgentRow, ClusterRow, cluster_row

MAX_ROWS = 25
"""How many agents of a group get a row. The rest are only counted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """The content of the status page."""

    tone: Tone
    headline: str
    summary: str
    """How many agents are ready."""

    problems: ProblemList
    notices: ProblemList
    clusters: Sequence[ClusterRow]
    jobs: Mapping[RegionKey, str]
    """The numbers of jobs in each region."""

    counts: Mapping[AgentState, int]
    """The numbers of agents by state. The filter by state does not apply."""

    agents: Sequence[Evaluation]
    """The agents in the selected states."""

    groups: Sequence[Group]

    @property
    def total(self) -> int:
        """The number of agents in any state."""
        return sum(self.counts.values())

    @property
    def only_agent(self) -> AgentRow | None:
        """The row of the only agent on the page. None if the page shows no agent or several agents."""
        return self.groups[0].rows[0] if len(self.agents) == 1 else None


def build_overview(
    situation: Situation,
    problems: Sequence[Problem],
    states: Collection[AgentState] = (),
    *,
    has_all_rows: bool = False,
) -> Overview:
    """Build the page about a situation and its ``problems``.

    If ``states`` are given, only agents in these states get a row. ``has_all_rows`` raises the limits of rows.
    """
    faults = [problem for problem in problems if problem.severity is not Severity.NOTICE]
    notices = [problem for problem in problems if problem.severity is Severity.NOTICE]
    has_several_regions = max(len(situation.clusters), len(situation.jobs)) > 1
    as_list = partial(arrange, now=situation.now, has_several_regions=has_several_regions, has_all_rows=has_all_rows)

    counts = Counter(evaluation.state for evaluation in situation.agents)
    summary = _summary(situation, ready=counts[AgentState.READY])
    agents = [evaluation for evaluation in situation.agents if not states or evaluation.state in states]
    clusters = [cluster_row(cluster, situation) for cluster in situation.clusters]
    clusters.sort(key=lambda row: list(Tone).index(row.tone))
    if_fine = _describe_fine(situation, clusters) or summary
    return Overview(
        tone=_tone(situation, faults),
        headline=headline(problems, if_fine, has_several_regions=has_several_regions),
        summary=summary,
        problems=as_list(faults),
        notices=as_list(notices),
        clusters=clusters,
        jobs={entry.region: describe_jobs(entry) for entry in situation.jobs},
        counts={state: counts[state] for state in AgentState},
        agents=agents,
        groups=build_groups(agents, situation, max_rows=None if has_all_rows else MAX_ROWS),
    )


def _tone(situation: Situation, faults: Sequence[Problem]) -> Tone:
    if faults:
        return TONES[faults[0].severity]
    has_measurement = bool(situation.agents_in_service) or any(cluster.status for cluster in situation.clusters)
    return Tone.OK if has_measurement else Tone.UNKNOWN


def _summary(situation: Situation, ready: int) -> str:
    in_service = len(situation.agents_in_service)
    retired = len(situation.agents) - in_service
    summary = f"{ready} of {in_service} agents ready"
    return f"{summary}, not counting {retired} replaced or drained" if retired else summary


def _describe_fine(situation: Situation, clusters: Sequence[ClusterRow]) -> str:
    """Return the headline of a page without problems. It is empty if the page has neither servers nor one agent."""
    with_status = [row for row in clusters if row.status]
    if len(with_status) > 1:
        return f"All {len(with_status)} clusters work"
    if with_status:
        # No colon follows the name, because programs look for the lines "Cluster NAME: STATE" in the text of the page.
        return f"Cluster {with_status[0].name} works"
    if len(situation.agents) == 1:
        [only] = situation.agents
        return f"{only.snapshot.agent.name} is {heading_of(only, situation).text}"
    return ""
