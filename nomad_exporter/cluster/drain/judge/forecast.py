"""What a drain would do to each job on the client."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.cluster.drain.judge.arithmetic import Demand, count_places, find_shortages, must_fit
from nomad_exporter.cluster.drain.judge.moving_groups import Leaving, Move, MovingGroup, find_move
from nomad_exporter.cluster.drain.judge.rooms import Resource
from nomad_exporter.cluster.drain.read.layout import Layout
from nomad_exporter.cluster.jobs.judge.texts import join_fragments
from nomad_exporter.cluster.jobs.read.endpoints.fields import shown
from nomad_exporter.cluster.jobs.read.model import JobKey
from nomad_exporter.output.reports.report import OK_REASON


class Outcome(StrEnum):
    """What a drain does to a job, the worst first. The value is the ``reason`` of a report."""

    DOWN = "down"
    NOT_JUDGED = "not_judged"
    FEWER_ALLOCATIONS = "fewer_allocations"
    INTERRUPTED = "interrupted"
    DELAYS_DRAIN = "delays_drain"
    STOPS_WITH_CLIENT = "stops_with_client"
    HAS_PLACE = OK_REASON

    @property
    def rank(self) -> int:
        """The position among all outcomes. The worst outcome has the rank 0."""
        return list(Outcome).index(self)


class Forecast(NamedTuple):
    """What a drain does to a job, or to one of its task groups."""

    job: JobKey
    outcome: Outcome
    explanation: str
    """A fragment, such as ``will be down: no other client is eligible``."""


_BATCH = "is batch work, for which the drain waits; what still runs at the drain's deadline is killed"
_SYSTEM = "is a system job, whose allocation stops and does not move"


def forecast_drain(layout: Layout) -> list[Forecast]:
    """Return a forecast for each job that has an allocation on the client, the worst first."""
    move = find_move(layout)
    unrest = find_unrest(layout)
    shortages = _shortages_by_demand(move)
    of_groups = [_not_judged(leaving, why) for leaving, why in move.unclear]
    of_groups += [_judge(moving, move, unrest, shortages.get(moving.demand, "")) for moving in move.moving_groups]
    forecasts = [*_worst_of_each_job(of_groups), *_other_than_services(layout)]
    return sorted(forecasts, key=lambda forecast: (forecast.outcome.rank, forecast.job))


def find_unrest(layout: Layout) -> str:
    """Say why allocations are already about to move, or return an empty text. While they move, there is no yes."""
    if layout.draining:
        return f"a drain of {format_list(layout.draining)} is under way"
    if layout.drained.status == "disconnected":
        return f"{layout.drained.name} is disconnected"
    return ""


def _shortages_by_demand(move: Move) -> Mapping[Demand[Resource], str]:
    """Say for each task group that competes for too little of a resource what it competes for, and with whom."""
    jobs = {moving.demand: str(moving.leaving.job) for moving in move.moving_groups}
    shortages = {}
    for resource, demands in find_shortages(list(jobs), move.rooms):
        names = format_list(list(dict.fromkeys(jobs[demand] for demand in demands)))
        text = f"because of {resource.subject}, the other clients cannot take all allocations of {names}"
        shortages.update(dict.fromkeys(demands, text))
    return shortages


def _judge(moving: MovingGroup, move: Move, unrest: str, shortage: str) -> Forecast:
    leaving = moving.leaving
    demand = moving.demand
    unknown = sum(len(each.here) for each, _ in move.unclear)

    def has_place(number: int) -> bool:
        return not unrest and must_fit(demand, number, move.demands, move.rooms, unknown)

    places = count_places(demand, move.rooms)
    if places < demand.count:
        why = _describe_lack(moving, places)
        if leaving.runs_elsewhere or has_place(1):
            return _about(leaving, Outcome.FEWER_ALLOCATIONS, f"will run with fewer allocations: {why}")
        return _about(leaving, Outcome.DOWN, f"{'may' if places else 'will'} be down: {why}")
    is_complete = len(leaving.here) + len(leaving.elsewhere) == moving.group.count
    if is_complete and has_place(demand.count):
        return _with_place(moving)
    if shortage:
        if leaving.runs_elsewhere or has_place(1):
            return _about(leaving, Outcome.FEWER_ALLOCATIONS, f"may run with fewer allocations: {shortage}")
        return _about(leaving, Outcome.DOWN, f"may be down: {shortage}")
    if not is_complete:
        return _not_judged(leaving, "it does not have as many allocations as its count")
    return _not_judged(leaving, unrest or _describe_doubt(moving, move))


def _not_judged(leaving: Leaving, why: str) -> Forecast:
    return _about(leaving, Outcome.NOT_JUDGED, f"cannot be judged: {why}")


def _with_place(moving: MovingGroup) -> Forecast:
    leaving = moving.leaving
    # A drain stops max_parallel allocations before it starts their replacements.
    at_once = moving.group.migrate.max_parallel if moving.group.migrate else 0
    remarks = list(_remarks(moving, at_once))
    if leaving.runs_elsewhere or 0 < at_once < leaving.working_here:
        return _about(leaving, Outcome.HAS_PLACE, join_fragments("has a place", *remarks))
    explanation = join_fragments("has a place, but is interrupted while it moves", *remarks)
    return _about(leaving, Outcome.INTERRUPTED, explanation)


def _remarks(moving: MovingGroup, at_once: int) -> Iterator[str]:
    """Yield what else the operator must know about a task group that has a place."""
    group = moving.group
    judged = sum(allocation.has_health for allocation in (*moving.leaving.here, *moving.leaving.elsewhere))
    if at_once == 0:
        yield "it moves only at the drain's deadline, because its migrate block has max_parallel = 0"
    elif judged <= group.count - at_once:
        yield "the drain waits until its allocations have started, or until the deadline"
    volumes = sorted({volume.source for volume in (group.volumes or {}).values()})
    if volumes:
        yield f"the data in the host volume {format_list(volumes)} do not move"
    if group.ephemeral_disk.sticky and not group.ephemeral_disk.migrate:
        yield "the data on its sticky ephemeral disk do not move"


def _describe_lack(moving: MovingGroup, places: int) -> str:
    obstacles = [f"{subject} ({format_count(number, 'client')})" for subject, number in moving.obstacles.most_common()]
    if places:
        lack = f"the other clients can take at most {places} of the {moving.demand.count} allocations that must move"
        return f"{lack}; clients are ruled out by {format_list(obstacles)}" if obstacles else lack
    if obstacles:
        return f"the other eligible clients are ruled out by {format_list(obstacles)}"
    return "no other client is eligible"


def _describe_doubt(moving: MovingGroup, move: Move) -> str:
    if moving.doubts:
        return f"the check cannot tell which clients suit it, because of {format_list(moving.doubts)}"
    if move.unclear:
        jobs = list(dict.fromkeys(str(leaving.job) for leaving, _ in move.unclear))
        return f"it is not known how much room {format_list(jobs)} will take"
    return "room is tight, so its place depends on the order in which Nomad moves the allocations"


def _about(leaving: Leaving, outcome: Outcome, explanation: str) -> Forecast:
    if len(leaving.service.task_groups) > 1:
        explanation = f"group {shown(leaving.name)} {explanation}"
    return Forecast(leaving.job, outcome, explanation)


def _worst_of_each_job(of_groups: Sequence[Forecast]) -> Iterator[Forecast]:
    """Yield one forecast for each job. It has the worst outcome, and the explanations of all its task groups."""
    by_job: dict[JobKey, list[Forecast]] = defaultdict(list)
    for forecast in sorted(of_groups, key=lambda forecast: forecast.outcome.rank):
        by_job[forecast.job].append(forecast)
    for forecasts in by_job.values():
        yield forecasts[0]._replace(explanation=join_fragments(*(forecast.explanation for forecast in forecasts)))


def _other_than_services(layout: Layout) -> Iterator[Forecast]:
    for job, job_type in {allocation.job: allocation.job_type for allocation in layout.on_drained}.items():
        if job_type in ("batch", "sysbatch"):
            yield Forecast(job, Outcome.DELAYS_DRAIN, _BATCH)
        elif job_type == "system":
            yield Forecast(job, Outcome.STOPS_WITH_CLIENT, _SYSTEM)
        elif job_type != "service":
            yield Forecast(job, Outcome.NOT_JUDGED, "cannot be judged: its type of job is not known")
