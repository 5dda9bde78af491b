"""What a drain would do to each job on the client, and to the jobs that Nomad is about to place again."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.drain.judge.arithmetic import Demand, count_places, find_shortages
from nomad_exporter.drain.judge.claims import fits_beside
from nomad_exporter.drain.judge.groups import GroupState, find_dropped, find_hazard
from nomad_exporter.drain.judge.moving_groups import Move, MovingGroup, examine_group, find_move
from nomad_exporter.drain.judge.rooms import Resource, find_rooms
from nomad_exporter.drain.read.allocations import BATCH_TYPES
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.jobs.judge.texts import join_fragments
from nomad_exporter.jobs.read.endpoints.fields import shown
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.output.reports.report import OK_REASON


class DrainOutcome(StrEnum):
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
        return list(DrainOutcome).index(self)


class Forecast(NamedTuple):
    """What a drain does to a job, or to one of its task groups."""

    job: JobKey
    outcome: DrainOutcome
    explanation: str
    """A fragment, such as ``will be down: no other client is eligible``."""
    is_caused_by_deployment: bool = False
    """Whether the job loses an allocation however much room there is."""
    is_sure_to_run: bool = False
    """For ``NOT_JUDGED``: whether the worst that can happen is a loss of some allocations."""

    @property
    def rank(self) -> tuple[int, bool]:
        """The key that sorts the worst forecast first. A possible loss of allocations comes after a certain loss."""
        worst = DrainOutcome.FEWER_ALLOCATIONS if self.is_sure_to_run else self.outcome
        return worst.rank, self.is_sure_to_run


STALL_SECONDS = 60.0
"""If an evaluation of a service has been due for longer, the scheduler may not get to the replacements either."""

_SHRINKING = "cannot be judged: it is being stopped, or has more allocations than its count"
_ENDANGERED = "cannot be judged: it waits for a new allocation, as after a crash, and the drain may take its place away"
_COLLISION = "another job may get the same room at the same moment, and its deployment keeps Nomad from trying again"
_STRANDED = "it waits for a new allocation, as after a crash, and only this client has a place for it"
_CROWDED = "it waits for a new allocation, as after a crash, and there is no room for both it and the jobs that move"
_BATCH = "is batch work, for which the drain waits; what still runs at the drain's deadline is killed"
_SYSTEM = "is a system job, whose allocation stops and does not move"


class EndangeredReturn(NamedTuple):
    """A waiting task group whose place a drain may take away."""

    state: GroupState
    is_certain: bool
    """Whether it is a service for which only the drained client has a place."""
    is_crowded_out: bool
    """Whether the room that it has now cannot take both it and the allocations that move."""


def forecast_drain(layout: Layout) -> list[Forecast]:
    """Return a forecast for each job on the client, and for each job whose return is at risk, the worst first."""
    move = find_move(layout)
    unrest = find_unrest(layout) or _find_stall(layout)
    shortages = _shortages_by_demand(move)
    known = {(moving.state.job, moving.state.name) for moving in move.moving_groups}
    shrinking = {each.job for each in layout.leaving if (each.job, each.task_group) not in known}
    of_groups = [Forecast(job, DrainOutcome.NOT_JUDGED, _SHRINKING) for job in shrinking]
    for moving in move.moving_groups:
        own_unrest = unrest or _find_jam(moving.state, layout)
        of_groups.append(_judge(moving, move, own_unrest, shortages.get(moving.demand, ""), layout.unproven))
    of_groups += [_judge_return(each, layout) for each in _find_endangered_returns(layout, move)]
    forecasts = _worst_of_each_job([*of_groups, *_other_than_services(layout)])
    return sorted(forecasts, key=lambda forecast: (forecast.rank, forecast.job))


def find_unrest(layout: Layout) -> str:
    """Say why allocations are already about to move, or return an empty text. While they move, there is no yes."""
    if layout.draining:
        return f"a drain of {format_list(layout.draining)} is under way"
    if layout.drained.status == "disconnected":
        return f"{layout.drained.name} is disconnected"
    return ""


def _find_stall(layout: Layout) -> str:
    """Say what shows that the scheduler does not work, or return an empty text."""
    for each in layout.activity.evaluations:
        if each.type == "service" and each.status == "pending" and layout.activity.now - each.due > STALL_SECONDS:
            return f"the scheduler may be stalled, because an evaluation of {each.job} is overdue"
    return ""


def _find_jam(state: GroupState, layout: Layout) -> str:
    """Say why Nomad may stop the allocations of a task group late and all at once, or return an empty text."""
    # Each plan also notes the delayed replacement in the failed allocation, which an ineligible client rejects.
    has_crashed = state.job in layout.crashed_on_drained and state.job in layout.activity.returning
    if has_crashed and not layout.drained.eligible:
        return "it has crashed on this ineligible client, which can hold up its move until Nomad reschedules it"
    return ""


def _shortages_by_demand(move: Move) -> Mapping[Demand[Resource], str]:
    """Say for each task group that competes for too little of a resource what it competes for, and with whom."""
    jobs = {moving.demand: str(moving.state.job) for moving in move.moving_groups if moving.demand.count}
    shortages = {}
    for resource, demands in find_shortages(list(jobs), move.rooms):
        names = format_list(list(dict.fromkeys(jobs[demand] for demand in demands)))
        text = f"because of {resource.subject}, the other clients cannot take all allocations of {names}"
        shortages.update(dict.fromkeys(demands, text))
    return shortages


def _judge(moving: MovingGroup, move: Move, unrest: str, shortage: str, unproven: Mapping[str, str]) -> Forecast:
    demand = moving.demand
    hazard = unrest or find_hazard(moving.state)
    if not hazard and moving.state.has_one_try and move.may_collide(moving):
        hazard = _COLLISION
    # Nomad may pick any suitable client. If that client is dead, the old allocation stops, and no new one starts.
    hazard = hazard or _name_unproven("it may move to", demand.possible, unproven)
    unproven_keepers = _name_unproven("it also runs on", moving.keepers, unproven)
    rivals = move.rivals_of(moving)
    places = count_places(demand, move.rooms)

    def has_place(number: int) -> bool:
        return not hazard and fits_beside(demand, number, rivals, move.widest_rooms)

    def loss(verb: str, why: str) -> Forecast:
        if moving.runs_elsewhere or (places and has_place(1)):
            return _about(moving.state, DrainOutcome.FEWER_ALLOCATIONS, f"{verb} run with fewer allocations: {why}")
        verb = "may" if places or unproven_keepers else verb
        return _about(moving.state, DrainOutcome.DOWN, join_fragments(f"{verb} be down: {why}", unproven_keepers))

    dropped = find_dropped(moving.state)
    if dropped.number:
        return loss("will", dropped.cause)._replace(is_caused_by_deployment=moving.state.is_halted)
    if places < demand.count:
        return loss("will", _describe_lack(moving, places))
    if has_place(demand.count) and not unproven_keepers:
        return _with_place(moving)
    if shortage:
        return loss("may", shortage)
    doubt = hazard or unproven_keepers or _describe_doubt(moving, move)
    unknown = _about(moving.state, DrainOutcome.NOT_JUDGED, f"cannot be judged: {doubt}")
    # Another drain, or an update that starts again, can also stop the allocations on the other clients.
    is_left_alone = not unrest and (moving.state.deployment is not None or not moving.state.is_job_outdated)
    return unknown._replace(is_sure_to_run=is_left_alone and (moving.runs_elsewhere or has_place(1)))


def _name_unproven(opening: str, node_ids: Iterable[str], unproven: Mapping[str, str]) -> str:
    """Name those of the clients that may be dead, or return an empty text."""
    names = sorted(unproven[node_id] for node_id in node_ids if node_id in unproven)
    return f"{opening} {format_list(names)}, which may be dead" if names else ""


def _judge_return(endangered: EndangeredReturn, layout: Layout) -> Forecast:
    state = endangered.state
    elsewhere = [each for each in state.elsewhere if each.node_id not in layout.unproven]
    is_down = state.newest.type == "service" and not any(map(layout.is_working, elsewhere))
    if not endangered.is_certain and not endangered.is_crowded_out:
        return _about(state, DrainOutcome.NOT_JUDGED, _ENDANGERED)._replace(is_sure_to_run=not is_down)
    verb, why = ("will", _STRANDED) if endangered.is_certain else ("may", _CROWDED)
    if is_down:
        return _about(state, DrainOutcome.DOWN, f"{verb} {'be' if state.here else 'stay'} down: {why}")
    return _about(state, DrainOutcome.FEWER_ALLOCATIONS, f"{verb} run with fewer allocations: {why}")


def _with_place(moving: MovingGroup) -> Forecast:
    remarks = list(_remarks(moving))
    if moving.steady_elsewhere or _count_first_stops(moving) < moving.steady_here:
        return _about(moving.state, DrainOutcome.HAS_PLACE, join_fragments("has a place", *remarks))
    explanation = join_fragments("has a place, but is interrupted while it moves", *remarks)
    return _about(moving.state, DrainOutcome.INTERRUPTED, explanation)


def _count_first_stops(moving: MovingGroup) -> int:
    """Return how many allocations a drain stops at most before their replacements start."""
    state = moving.state
    is_plugin = any(task.csi_plugin for group in state.newest.task_groups for task in group.tasks)
    if is_plugin or _must_wait(moving):
        return len(state.here)  # They stop together at the end of the drain.
    return len(state.allocations) - moving.group.count + moving.group.max_migrations


def _must_wait(moving: MovingGroup) -> bool:
    """Return whether too few allocations have started for a drain to stop one. Canaries and unhealthy ones count."""
    started = sum(allocation.is_healthy is not None for allocation in moving.state.allocations)
    return started <= moving.group.count - moving.group.max_migrations


def _remarks(moving: MovingGroup) -> Iterator[str]:
    """Yield what else the operator must know about a task group that has a place."""
    group = moving.group
    if group.max_migrations == 0:
        yield "it moves only at the drain's deadline, because its migrate block has max_parallel = 0"
    elif _must_wait(moving):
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
    rivals = move.rivals_of(moving)
    certain = [claim for claim in rivals if claim.is_move and claim.is_size_known]
    if fits_beside(moving.demand, moving.demand.count, certain, move.widest_rooms):
        jobs = sorted({str(claim.state.job) for claim in rivals if claim not in certain})
        return f"its room may be taken by new allocations of {format_list(jobs)}"
    if moving.doubts:
        return f"the check cannot tell which clients suit it, because of {format_list(moving.doubts)}"
    return "room is tight, so its place depends on the order in which Nomad moves the allocations"


def _about(state: GroupState, outcome: DrainOutcome, explanation: str) -> Forecast:
    if len(state.newest.task_groups) > 1:
        explanation = f"group {shown(state.name)} {explanation}"
    return Forecast(state.job, outcome, explanation)


def _worst_of_each_job(of_groups: Sequence[Forecast]) -> Iterator[Forecast]:
    """Yield one forecast for each job. It has the worst outcome, and the explanations of all its task groups."""
    by_job: dict[JobKey, list[Forecast]] = defaultdict(list)
    for forecast in sorted(of_groups, key=lambda forecast: forecast.rank):
        by_job[forecast.job].append(forecast)
    for forecasts in by_job.values():
        yield forecasts[0]._replace(explanation=join_fragments(*(forecast.explanation for forecast in forecasts)))


def _other_than_services(layout: Layout) -> Iterator[Forecast]:
    for job, job_type in {allocation.job: allocation.job_type for allocation in layout.on_drained}.items():
        if job_type in BATCH_TYPES:
            yield Forecast(job, DrainOutcome.DELAYS_DRAIN, _BATCH)
        elif job_type == "system":
            yield Forecast(job, DrainOutcome.STOPS_WITH_CLIENT, _SYSTEM)
        elif job_type != "service":
            yield Forecast(job, DrainOutcome.NOT_JUDGED, "cannot be judged: its type of job is not known")


def _find_endangered_returns(layout: Layout, move: Move) -> Iterator[EndangeredReturn]:
    """Yield the waiting task groups that have a place now, and may have none after the drain."""
    returning = layout.activity.returning
    needs = {state: need for state, need in move.needs.items() if state.job in returning and state.missing}
    if not needs:
        return
    undrained = replace(layout, others=[*layout.others, layout.itself]) if layout.itself else layout
    rooms = find_rooms(undrained, {resource for need in needs.values() for resource in need}, ending=())
    moving = {each.state for each in move.moving_groups}
    drained = {layout.drained.id}
    affected = drained.union(*(claim.demand.possible for claim in move.claims if claim.is_move))
    for state, need in needs.items():
        now = examine_group(state, need, undrained, rooms).demand
        # Nomad has placed the job on the client where it crashed, which settles the doubts about that client.
        proven = now.possible & drained if state.job in layout.crashed_on_drained else frozenset()
        rivals = [claim for claim in move.claims if claim.state is not state or (claim.is_move and state in moving)]
        # The doubtful clients are taken as all unsuitable, and then as all suitable. If doubt alone were enough, one
        # crashing job with a CSI volume would stand in the way of every drain in the region.
        for clients in dict.fromkeys([now.sure | proven, now.possible]):
            number = count_places(Demand(state.missing, need, clients, clients), rooms)
            left = clients.difference(drained, layout.unproven)
            afterwards = Demand(number, need, left, left)
            if clients & affected and not fits_beside(afterwards, number, rivals, move.widest_rooms):
                will_return = state.newest.type == "service" and state.deployment is None
                is_certain = will_return and now.sure == now.possible == drained
                elsewhere = Demand(1, need, now.sure - drained, now.possible - drained)
                is_crowded_out = bool(now.sure) and state.deployment is None and _has_shortage(elsewhere, move)
                # If a task group moves, its own forecast already says that its place is in doubt.
                if is_crowded_out or state not in moving:
                    yield EndangeredReturn(state, is_certain=is_certain, is_crowded_out=is_crowded_out)
                break


def _has_shortage(returning: Demand[Resource], move: Move) -> bool:
    demands = [returning, *(moving.demand for moving in move.moving_groups)]
    return any(returning in users for _, users in find_shortages(demands, move.widest_rooms))
