"""The tiles of the status page: how many servers, clients and jobs are well, and what the others are."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeVar

from nomad_exporter.agents.judge.tone import Status, Tone
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.kinds import NOT_MONITORED
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.statuses import MachineStatus
from nomad_exporter.problems.traits import Area, ProblemState
from nomad_exporter.web.status.headline import title, title_key
from nomad_exporter.web.status.machines import Machine
from nomad_exporter.web.status.problem_groups import tone_of_worst

S = TypeVar("S", bound=Status)


class Count(NamedTuple):
    """How many machines or jobs have a status."""

    status: Status
    number: int

    def __str__(self) -> str:
        return f"{self.number:,} {self.status.text}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Tile:
    """The state of the servers, the clients or the jobs."""

    area: Area
    tone: Tone | None
    """The tone of the area's worst problem. None if the area has neither a problem nor a member in service."""

    value: str
    """How many members in service are well, as in ``2 of 3``, how many are unknown, or why there is no number."""

    unit: str
    """What follows the numbers, such as ``ready``."""

    others: Sequence[Count]
    """The members in service that are not well."""

    not_counted: Sequence[Count]
    """The members that are not in service."""

    note: str
    """The worst problem that no count shows, such as a lost quorum. Empty if there is none."""


def ranked_counts(numbers: Mapping[S, int]) -> list[Count]:
    """Return the count of each status that occurs, the worst first."""
    counts = [Count(status, number) for status, number in numbers.items() if number]
    return sorted(counts, key=lambda count: count.status.rank)


def build_tiles(
    situation: Situation, problems: Sequence[Problem], machines: Sequence[Machine], jobs: Mapping[JobStatus, int]
) -> list[Tile]:
    """Return the tile of each area. The ``problems`` are sorted, the worst first. ``jobs`` has the numbers of jobs."""
    servers = Counter(machine.status for machine in machines if Role.SERVER in machine.roles)
    clients = Counter(machine.status for machine in machines if Role.CLIENT in machine.roles)
    clients[MachineStatus.READY] += situation.left_out_node_count
    counts = {
        Area.SERVERS: ranked_counts(servers),
        Area.CLIENTS: ranked_counts(clients),
        Area.JOBS: ranked_counts(jobs),
    }
    has_list = {
        Area.SERVERS: False,
        Area.CLIENTS: any(isinstance(nodes, JudgedNodes) for nodes in situation.nodes.values()),
        Area.JOBS: any(entry.last_known for entry in situation.jobs),
    }
    shown = [
        problem for problem in problems if problem.state is not ProblemState.NOTICE or problem.kind in NOT_MONITORED
    ]
    tiles = []
    for area in Area:
        own_problems = [problem for problem in shown if area in problem.areas]
        tiles.append(_build_tile(area, counts[area], own_problems, situation, has_list=has_list[area]))
    return tiles


def _build_tile(
    area: Area, counts: Sequence[Count], problems: Sequence[Problem], situation: Situation, *, has_list: bool
) -> Tile:
    in_service = [count for count in counts if count.status.is_in_service]
    others = [count for count in in_service if count.status.tone is not Tone.OK]
    total = sum(count.number for count in in_service)
    well = total - sum(count.number for count in others)
    unknown = sum(count.number for count in others if count.status.tone is Tone.UNKNOWN)
    broken = total - well - unknown
    tone = tone_of_worst(problems) or _tone_of_members(others, has_well=well > 0)

    if unknown == total:
        value = _explain_lack_of_numbers(tone, counts, has_list=has_list)
        unit = ""
    elif unknown > max(well, broken):
        # "0 of 12 OK" would read as if all were broken.
        value = f"{unknown:,} unknown"
        unit = f"of {total:,}"
    else:
        value = f"{well:,} of {total:,}"
        unit = "OK" if area is Area.JOBS else "ready"
    not_counted = [count for count in counts if not count.status.is_in_service]
    note = _find_note(problems, situation)
    return Tile(area=area, tone=tone, value=value, unit=unit, others=others, not_counted=not_counted, note=note)


def _tone_of_members(others: Sequence[Count], *, has_well: bool) -> Tone | None:
    # A machine with both roles is counted in two tiles, but its problem belongs to only one of them.
    if others and others[0].status.tone:
        return Tone.WARN if others[0].status.is_fault else Tone.UNKNOWN
    return Tone.OK if has_well else None


def _explain_lack_of_numbers(tone: Tone | None, counts: Sequence[Count], *, has_list: bool) -> str:
    if tone:
        return "Unknown"
    if counts:
        return "None active"
    return "None seen" if has_list else "Not monitored"


def _find_note(problems: Sequence[Problem], situation: Situation) -> str:
    uncounted = [problem for problem in problems if not _is_counted(problem)]
    if not uncounted:
        return ""
    alike = [problem for problem in uncounted if title_key(problem) == title_key(uncounted[0])]
    return title(alike, has_several_regions=situation.has_several_regions)


def _is_counted(problem: Problem) -> bool:
    """Return whether the numbers of a tile show a problem."""
    is_about_missing_job = problem.about.job_key is not None and problem.about.job is None
    return bool(problem.name) and not is_about_missing_job and not problem.is_pausing
