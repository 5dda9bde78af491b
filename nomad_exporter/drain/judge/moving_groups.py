"""The task groups of services that must leave the client, each with the clients that could take it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.drain.judge.arithmetic import Demand, Rooms, Span, can_overfill
from nomad_exporter.drain.judge.claims import Claim, find_claims, find_replaced, find_widest_rooms
from nomad_exporter.drain.judge.groups import GroupState, Variant, find_dropped, find_groups
from nomad_exporter.drain.judge.requirements import (
    Need,
    Requirement,
    need_beside_blocked_canary,
    need_of,
    not_understood,
    requirements_of,
)
from nomad_exporter.drain.judge.rooms import Resource, find_rooms
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.drain.read.specifications import GroupDemand
from nomad_exporter.jobs.read.constraints import resolve
from nomad_exporter.jobs.read.endpoints.node import Client
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint


@dataclass(frozen=True, slots=True, kw_only=True)
class MovingGroup:
    """A task group of a service and the clients that could take it."""

    state: GroupState
    demand: Demand[Resource]
    """The allocations for which Nomad will look for a place."""
    obstacles: Counter[str]
    """How many other clients each requirement or resource rules out. Only the first obstacle of a client counts."""
    doubts: Sequence[str]
    """Why some clients are possible, but not sure."""
    steady_here: int
    """How many allocations on the client work, and are not about to be updated."""
    steady_elsewhere: int
    runs_elsewhere: bool
    """Whether the task group keeps working without the client, and without the clients that may be dead."""

    @property
    def group(self) -> GroupDemand:
        """The task group in the newest version of its job."""
        return self.state.variants[0].group

    @property
    def keepers(self) -> set[str]:
        """The IDs of the other clients that have allocations of the task group."""
        return {allocation.node_id for allocation in self.state.elsewhere}


@dataclass(frozen=True, slots=True, kw_only=True)
class Move:
    """The services that a drain would move, the room for them, and the claims on that room."""

    moving_groups: Sequence[MovingGroup]
    """It leaves out the task groups that are being stopped or scaled down."""
    needs: Mapping[GroupState, Need]
    """The needs of all task groups that Nomad may evaluate."""
    claims: Sequence[Claim]
    rooms: Rooms[Resource]
    widest_rooms: Rooms[Resource]
    """The rooms that the claims may find. They have the same lower limits as ``rooms``."""

    def rivals_of(self, moving: MovingGroup) -> list[Claim]:
        """Return the claims that can take room on which a task group counts."""
        others = (claim for claim in self.claims if not (claim.is_move and claim.state is moving.state))
        return [claim for claim in others if not claim.demand.possible.isdisjoint(moving.demand.sure)]

    def may_collide(self, moving: MovingGroup) -> bool:
        """Return whether Nomad may give the same room to a task group and to another job at the same moment.

        The schedulers work in parallel. If two plans overfill a client, Nomad rejects the placements of the second
        plan on that client, but still stops the old allocations.
        """
        job = moving.state.job
        [move] = [claim for claim in self.claims if claim.is_move and claim.state is moving.state]
        for client in move.demand.possible:
            arriving = [claim for claim in self.claims if client in claim.demand.possible]
            own = [claim.demand for claim in arriving if claim.state.job == job]
            foreign = [claim.demand for claim in arriving if claim.state.job != job]
            if foreign and not all(claim.is_size_known for claim in arriving):
                return True
            if can_overfill(own, foreign, self.rooms[client]):
                return True
        return False


def find_move(layout: Layout) -> Move:
    """Return what a drain of the client would move."""
    needs = {state: need_of(state) for state in find_groups(layout) if state.variants}
    leaving = [state for state in needs if state.here and state.newest.type == "service" and not state.has_surplus]
    widest_rooms = find_widest_rooms(needs, layout)
    needs |= {state: need_beside_blocked_canary(state, widest_rooms) for state in needs if state.is_canary_blocked}
    claims = list(find_claims(needs, layout, widest_rooms))
    # A no must not rest on allocations that Nomad is about to take away. An update that is stuck takes none away.
    blocked = {each.job for each in layout.activity.evaluations if each.status == "blocked"}
    placeable = {claim.state for claim in claims if claim.demand.possible}
    advancing = (state for state in placeable if not state.is_halted and state.job not in blocked)
    ending = {allocation.id for state in advancing for allocation in find_replaced(state, layout)}
    rooms = find_rooms(layout, {resource for state in leaving for resource in needs[state]}, ending)
    moving_groups = [examine_group(state, needs[state], layout, rooms) for state in leaving]
    return Move(moving_groups=moving_groups, needs=needs, claims=claims, rooms=rooms, widest_rooms=widest_rooms)


def examine_group(state: GroupState, need: Need, layout: Layout, rooms: Rooms[Resource]) -> MovingGroup:
    """Compare a task group with each of the other clients."""
    of_variants = [list(_requirements(state, variant, layout)) for variant in state.variants]
    obstacles: Counter[str] = Counter()
    doubts: set[str] = set()
    sure = set()
    possible = set()
    for client in layout.others:
        results = [_examine(client, rooms[client.id], requirements, need) for requirements in of_variants]
        own_obstacles = [obstacle for obstacle, _ in results if obstacle]
        if len(own_obstacles) == len(results):
            obstacles[own_obstacles[0]] += 1
            continue
        possible.add(client.id)
        # What rules out only some versions of the job is a doubt.
        own_doubts = [*own_obstacles, *(doubt for _, of_variant in results for doubt in of_variant)]
        doubts.update(own_doubts)
        if not own_doubts:
            sure.add(client.id)
    working = [each for each in state.elsewhere if layout.is_working(each) and not state.is_extra(each)]
    return MovingGroup(
        state=state,
        demand=Demand(len(state.here) - find_dropped(state).number, need, frozenset(sure), frozenset(possible)),
        obstacles=obstacles,
        doubts=sorted(doubts),
        steady_here=sum(layout.is_working(each) and not state.may_update(each) for each in state.here),
        steady_elsewhere=sum(not state.may_update(each) for each in working),
        runs_elsewhere=any(each.node_id not in layout.unproven for each in working),
    )


def _requirements(state: GroupState, variant: Variant, layout: Layout) -> Iterator[Requirement]:
    for requirement in requirements_of(*variant):
        if requirement.distinct_property:
            yield requirement._replace(is_met=_has_free_value(state, layout, requirement.distinct_property))
        else:
            yield requirement
    if state.job.namespace in layout.namespaces_with_quota:
        yield not_understood("the quota of its namespace")


def _examine(
    client: Client, room: Mapping[Resource, Span], requirements: Sequence[Requirement], need: Mapping[Resource, Span]
) -> tuple[str, list[str]]:
    """Return the first obstacle that rules out a client for one allocation, and the doubts about that client.

    If there is an obstacle, the list of doubts is empty. If there is none, the obstacle is an empty text.
    """
    doubts = []
    for requirement in requirements:
        is_met = requirement.is_met(client)
        if is_met is None:
            doubts.append(requirement.subject)
        elif not is_met:
            return requirement.subject, []
    for resource, amount in need.items():
        if room[resource].at_most < amount.at_least:
            return resource.subject, []
        if room[resource].at_least < amount.at_most:
            doubts.append(resource.subject)
    return "", doubts


def _has_free_value(state: GroupState, layout: Layout, constraint: Constraint) -> Callable[[Client], bool | None]:
    """Return a test of whether a client's value of the property allows another allocation of the task group."""
    text = constraint.right or "1"
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        return lambda _client: None
    limit = int(text)
    values = {client.id: resolve(constraint.left, client) for client in layout.others}
    replaced = {each.id for each in find_replaced(state, layout)}
    settled = Counter(
        values[each.node_id] for each in state.elsewhere if each.node_id in values and each.id not in replaced
    )
    # Any other allocation may have, or may get, any value. Nomad also counts those that are disconnected.
    existing = sum(
        each.is_wanted and each.task_group == state.name and each.job == state.job for each in layout.allocations
    )
    unsettled = existing + state.missing - settled.total()

    def is_met(client: Client) -> bool | None:
        value = values[client.id]
        if value is None or settled[value] >= limit:
            return False
        if state.has_one_try and unsettled > 1:
            return None  # If one plan moves several allocations, Nomad can miscount them at the first attempt.
        return True if settled[value] + unsettled <= limit else None

    return is_met
