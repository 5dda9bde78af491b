"""The content of the first page: the headline, the tiles, the problems, the clusters, and some jobs and machines."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.evaluate import AgentState, Evaluation
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.find import find_problems
from nomad_exporter.situation.situation import Situation, with_roles
from nomad_exporter.web.status.headline import Headline, headline
from nomad_exporter.web.status.job_counts import describe_jobs
from nomad_exporter.web.status.jobs import JobRow, find_jobs, job_row
from nomad_exporter.web.status.machines import Machine, find_machines
from nomad_exporter.web.status.problem_groups import ProblemList, faults_and_notices, tone_of_worst
from nomad_exporter.web.status.rows import ClusterRow, MachineRow, cluster_rows, machine_row
from nomad_exporter.web.status.tiles import Tile, build_tiles

MAX_ROWS = 15
"""How many jobs get a row, and how many clients. Every server has a row."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """The content of the first page."""

    tone: Tone
    headline: Headline
    tiles: Sequence[Tile]
    """Empty if the page is about only some of the machines."""

    problems: ProblemList
    notices: ProblemList
    clusters: Sequence[ClusterRow]

    job_numbers: Mapping[RegionKey, str]
    """The namespaces of each region in which jobs are seen, and the numbers of its jobs and of their checks."""
    job_count: int
    job_rows: Sequence[JobRow]

    is_filtered: bool
    """Whether only some of the machines of the clusters are selected."""
    agents: Sequence[Evaluation]
    """The agents in the selected states."""
    machine_count: int
    machine_rows: Sequence[MachineRow]

    @property
    def only_agent_row(self) -> MachineRow | None:
        """The row of the only agent on the page. None if the page shows no agent or several agents."""
        if len(self.agents) != 1:
            return None
        return next((row for row in self.machine_rows if row.machine.agent), None)


def build_overview(
    situation: Situation,
    states: Collection[AgentState] = (),
    roles: frozenset[Role] = frozenset(),
    *,
    has_all_rows: bool = False,
) -> Overview:
    """Build the page about a situation.

    If ``roles`` are given, the other machines and the problems of their agents are left out. If ``states`` are given,
    only machines whose agents are in these states get a row. ``has_all_rows`` lists all machines, and more problems.
    """
    machines = find_machines(situation)
    if roles:
        # Join agents and nodes before filtering. Otherwise the node of a removed agent would get a row of its own.
        machines = [machine for machine in machines if _reported_roles(machine) & roles]
        situation = with_roles(situation, roles)
    selected = [machine for machine in machines if not states or (machine.agent and machine.agent.state in states)]
    is_whole = not roles and situation.node_ids is None

    problems = find_problems(situation)
    faults, notices = faults_and_notices(problems, situation, has_all_rows=has_all_rows)
    clusters = cluster_rows(situation)
    jobs = find_jobs(situation.jobs)
    has_measurement = bool(clusters or situation.agents_in_service)
    return Overview(
        tone=tone_of_worst(problems) or (Tone.OK if has_measurement else Tone.UNKNOWN),
        headline=headline(
            problems, _describe_fine(clusters, machines), has_several_regions=situation.has_several_regions
        ),
        tiles=build_tiles(situation, problems, machines, jobs) if is_whole else (),
        problems=faults,
        notices=notices,
        clusters=clusters,
        job_numbers={entry.region: describe_jobs(entry) for entry in situation.jobs},
        job_count=len(jobs),
        job_rows=[job_row(job, situation.fleet_state, situation.now) for job in jobs[:MAX_ROWS]],
        is_filtered=bool(states) or not is_whole,
        agents=[evaluation for evaluation in situation.agents if not states or evaluation.state in states],
        machine_count=len(selected),
        machine_rows=[machine_row(machine, situation) for machine in (selected if has_all_rows else _first(selected))],
    )


def _reported_roles(machine: Machine) -> frozenset[Role]:
    return machine.agent.snapshot.known_roles if machine.agent else machine.roles


def _first(machines: Sequence[Machine]) -> list[Machine]:
    """Return all servers and the first ``MAX_ROWS`` other machines, in the same order."""
    first = []
    clients = 0
    for machine in machines:
        is_server = Role.SERVER in machine.roles
        clients += not is_server
        if is_server or clients <= MAX_ROWS:
            first.append(machine)
    return first


def _describe_fine(clusters: Sequence[ClusterRow], machines: Sequence[Machine]) -> str:
    """Return the headline of a page without problems."""
    if len(clusters) > 1:
        return "Both clusters work" if len(clusters) == 2 else f"All {len(clusters)} clusters work"
    if clusters:
        # No colon follows the name, because programs look for the lines "Cluster NAME: STATE" in the text of the page.
        return f"Cluster {clusters[0].name} works"
    if len(machines) == 1:
        return f"{machines[0].name} is {machines[0].status.text}"
    in_service = [machine for machine in machines if machine.status.is_in_service]
    ready = sum(machine.status.tone is Tone.OK for machine in in_service)
    return f"{ready} of {len(in_service)} machines are ready"
