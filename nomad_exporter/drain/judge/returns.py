"""The jobs that Nomad is about to place again, as after a crash, and whose place a drain may take away."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.drain.judge.arithmetic import Demand, count_places, find_shortages
from nomad_exporter.drain.judge.claims import fits_beside
from nomad_exporter.drain.judge.groups import GroupState
from nomad_exporter.drain.judge.moving_groups import Move, examine_group
from nomad_exporter.drain.judge.rooms import Resource, find_rooms
from nomad_exporter.drain.read.layout import Layout


class EndangeredReturn(NamedTuple):
    """A waiting task group whose place a drain may take away."""

    state: GroupState
    is_certain: bool
    """Whether it is a service for which only the drained client has a place."""
    is_crowded_out: bool
    """Whether the room that it has now cannot take both it and the allocations that move."""


def find_endangered_returns(layout: Layout, move: Move) -> Iterator[EndangeredReturn]:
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
