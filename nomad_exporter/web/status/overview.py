"""The content of the first page: the headline, the tiles, the problems, the clusters, and some jobs and machines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.tone import Tone, worst_tone
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.finders.agents import are_all_agents_dead
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.finders.room import room_of_clients
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.selection import IsSelected, only
from nomad_exporter.problems.situation.situation import Situation, with_roles
from nomad_exporter.problems.situation.statuses import job_statuses
from nomad_exporter.web.status.ended_problems import EndedList, list_ended
from nomad_exporter.web.status.headline import JUST_CHANGED, Headline, headline
from nomad_exporter.web.status.jobs import JobRow, ShownJob, describe_jobs, find_jobs, job_row
from nomad_exporter.web.status.machines import Machine, find_machines
from nomad_exporter.web.status.pauses import shown_problems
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
    ended: EndedList
    clusters: Sequence[ClusterRow]

    job_numbers: Mapping[RegionKey, str]
    """The namespaces of each region in which jobs are seen, and the numbers of its jobs and of their checks."""
    job_count: int
    job_rows: Sequence[JobRow]

    is_filtered: bool
    """Whether only some of the machines of the clusters are selected."""
    agents: Sequence[JudgedAgent]
    """The agents in the selected states."""
    machine_count: int
    machine_rows: Sequence[MachineRow]

    @property
    def has_just_changed(self) -> bool:
        """Whether a row shows a fault that the record of problems does not have yet."""
        return self.headline.main == JUST_CHANGED

    @property
    def only_agent_row(self) -> MachineRow | None:
        """The row of the only agent on the page. None if the page shows no agent or several agents."""
        if len(self.agents) != 1:
            return None
        return next((row for row in self.machine_rows if row.machine.agent), None)


def build_overview(
    situation: Situation,
    recorded: RecordWithAlerts,
    states: Collection[AgentState] = (),
    roles: frozenset[Role] = frozenset(),
    *,
    cluster_names: Collection[str] = (),
    has_all_rows: bool = False,
) -> Overview:
    """Build the page about a situation, with those ``recorded`` problems that concern the situation.

    ``cluster_names`` are the clusters to which the situation is limited, if it is.
    If ``roles`` are given, the other machines and the problems of their agents are left out. If ``states`` are given,
    only machines whose agents are in these states get a row. ``has_all_rows`` lists all machines, and more problems.
    """
    record, alerts = recorded
    machines = find_machines(situation)
    if roles:
        # Join agents and nodes before filtering. Otherwise the node of a removed agent would get a row of its own.
        machines = [machine for machine in machines if _reported_roles(machine) & roles]
        situation = with_roles(situation, roles)
    selected = [machine for machine in machines if not states or (machine.agent and machine.agent.state in states)]
    is_whole = not roles and situation.node_ids is None

    is_on_page = _select_problems(situation, machines, cluster_names, has_roles=bool(roles))
    problems = only(shown_problems(record, situation.jobs), is_on_page)
    if situation.node_ids is not None:
        problems = worst_first([*problems, *room_of_clients(record.problems, situation.node_ids, situation.now)])
    ended = [each for each in record.ended if is_on_page(each.problem)]
    has_several_regions = situation.has_several_regions
    faults, notices = faults_and_notices(
        problems, alerts, situation.now, has_several_regions=has_several_regions, has_all_rows=has_all_rows
    )
    clusters = cluster_rows(situation)
    first_jobs = find_jobs(situation.jobs, situation.fleet_state, MAX_ROWS)
    job_numbers = {
        entry.region: Counter(job_statuses(situation.fleet_state, entry).values()) for entry in situation.jobs
    }
    all_job_numbers = sum(job_numbers.values(), Counter[JobStatus]())
    has_measurement = bool(clusters or situation.agents_in_service)

    tone = tone_of_worst(problems) or (Tone.OK if has_measurement else Tone.UNKNOWN)
    if_fine = _describe_fine(clusters, machines)
    if are_all_agents_dead(situation):
        tone = Tone.BAD
    if not faults.groups and _has_faulty_row(clusters, machines, first_jobs):
        # The rows are newer than the record, usually by up to a second.
        tone = worst_tone([tone, Tone.UNKNOWN]) or tone
        if_fine = JUST_CHANGED
    return Overview(
        tone=tone,
        headline=headline(problems, if_fine, has_several_regions=has_several_regions),
        tiles=build_tiles(situation, problems, machines, all_job_numbers) if is_whole else (),
        problems=faults,
        notices=notices,
        ended=list_ended(ended, situation.now, has_several_regions=has_several_regions, has_all_rows=has_all_rows),
        clusters=clusters,
        job_numbers={entry.region: describe_jobs(entry, job_numbers[entry.region]) for entry in situation.jobs},
        job_count=all_job_numbers.total(),
        job_rows=[job_row(job, situation.fleet_state, situation.now) for job in first_jobs],
        is_filtered=bool(states) or not is_whole,
        agents=[judged for judged in situation.agents if not states or judged.state in states],
        machine_count=len(selected) + situation.left_out_node_count,
        machine_rows=[machine_row(machine, situation) for machine in (selected if has_all_rows else _first(selected))],
    )


def _select_problems(
    situation: Situation, machines: Sequence[Machine], cluster_names: Collection[str], *, has_roles: bool
) -> IsSelected:
    """Return the test for whether a problem belongs on the page about a situation and its ``machines``."""
    is_about_regions = situation.node_ids is None
    if is_about_regions and not has_roles:
        return lambda problem: not cluster_names or problem.region.cluster in cluster_names
    agents = {machine.agent.snapshot.agent.key for machine in machines if machine.agent}
    own_clusters = {cluster for cluster, _ in agents}

    def is_on_page(problem: Problem) -> bool:
        cluster = problem.region.cluster
        if problem.name and not problem.about.node and not problem.about.job_key:
            return (cluster, problem.name) in agents
        if is_about_regions:
            return not cluster_names or cluster in cluster_names
        if problem.about.node:
            return problem.about.node.id in (situation.node_ids or ())
        # The setup of the exporter concerns no area in particular, and so concerns every agent.
        return cluster in own_clusters and (problem.kind is Kind.PROBLEMS_UNKNOWN or not problem.areas)

    return is_on_page


def _has_faulty_row(clusters: Sequence[ClusterRow], machines: Sequence[Machine], jobs: Sequence[ShownJob]) -> bool:
    """Return whether a cluster, a machine or a job is not well. The worst of each list comes first."""
    tones: list[Tone | None] = [row.tone for row in clusters[:1]]
    tones += [machine.status.tone for machine in machines[:1]]
    tones += [job.status.tone for job in jobs[:1]]
    return any(tone not in (Tone.OK, None) for tone in tones)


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
    if any(cluster.has_omitted_servers for cluster in clusters):
        return _describe_machines([machine for machine in machines if machine.agent])
    if len(clusters) > 1:
        return "Both clusters work" if len(clusters) == 2 else f"All {len(clusters)} clusters work"
    if clusters:
        # No colon follows the name, because programs look for the lines "Cluster NAME: STATE" in the text of the page.
        return f"Cluster {clusters[0].name} works"
    return _describe_machines(machines)


def _describe_machines(machines: Sequence[Machine]) -> str:
    if len(machines) == 1:
        return f"{machines[0].name} is {machines[0].status.text}"
    in_service = [machine for machine in machines if machine.status.is_in_service]
    ready = sum(machine.status.tone is Tone.OK for machine in in_service)
    return f"{ready} of {len(in_service)} machines are ready"
