"""The *claims*: all allocations that Nomad may place during a drain, whether or not the drain is the cause.

A claim is an upper limit. So it can turn a yes into unknown, but never into a no. These are counted:

- The allocations and canaries that a job lacks, if it is on the client, has an evaluation or is being deployed.
- A replacement for each allocation on the client, including batch work, but not system jobs.
- A replacement for each allocation that a deployment may update or roll back, or that has crashed recently.
- One run of a periodic job that launches within ``DRAIN_SECONDS``. Only a token with ``list-jobs`` shows these jobs.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.drain.judge.arithmetic import NOTHING, Demand, Rooms, Span, may_fit, must_fit
from nomad_exporter.drain.judge.groups import GroupState
from nomad_exporter.drain.judge.requirements import Need, requirements_of
from nomad_exporter.drain.judge.rooms import Resource, find_rooms, size_of
from nomad_exporter.drain.read.allocations import BATCH_TYPES, PlacedAllocation
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.jobs.judge.cron import next_launch

DRAIN_SECONDS = 3600.0
"""Nomad's default deadline of a drain. A periodic job whose next launch is later claims nothing."""


class Claim(NamedTuple):
    """Equal allocations of a task group that Nomad may place."""

    state: GroupState
    demand: Demand[Resource]
    is_move: bool = False
    """Whether they replace the allocations on the drained client."""

    @property
    def is_size_known(self) -> bool:
        """Whether the ``demand`` has all that an allocation takes."""
        return not any(group.has_cores for _, group in self.state.variants)


def fits_beside(demand: Demand[Resource], number: int, claims: Sequence[Claim], rooms: Rooms[Resource]) -> bool:
    """Return whether ``number`` allocations of a demand get a place, wherever the ``claims`` are placed."""
    known = [claim.demand for claim in claims if claim.is_size_known]
    unknown = (claim.demand for claim in claims if not claim.is_size_known)
    return must_fit(demand, number, known, rooms, sum(each.count for each in unknown if each.possible & demand.sure))


def find_replaced(state: GroupState, layout: Layout) -> list[PlacedAllocation]:
    """Return the allocations on other clients that Nomad may stop and place again."""
    # If the regular allocations still have the stable version, a rollback only stops the canaries.
    regular = [each for each in state.allocations if not state.is_extra(each)]
    is_at_rest = state.progress.awaits_manual_promotion and not any(map(state.may_update, regular))
    return [
        each
        for each in state.elsewhere
        if (state.may_update(each) and not is_at_rest) or each.is_told_to_move or layout.activity.is_unstable(each)
    ]


def find_claims(needs: Mapping[GroupState, Need], layout: Layout, rooms: Rooms[Resource]) -> Iterator[Claim]:
    """Yield the claims of the task groups that have these ``needs``, on the widest ``rooms``."""
    queued = {evaluation.job for evaluation in layout.activity.evaluations}
    # An allocation and its replacement overlap for a moment. That only delays a move, unless a deployment of the moving
    # job keeps Nomad from trying again.
    can_retry = not any(state.has_one_try for state in needs if state.here and state.newest.type == "service")
    for state, need in needs.items():
        is_growing = _may_grow(state, layout.activity.now, is_queued=state.job in queued)
        replaced = find_replaced(state, layout)
        if not (state.here or replaced or is_growing):
            continue
        clients = _find_clients(state, need, layout, rooms)
        for allocation in replaced:
            if allocation.node_id in clients:
                growth = _growth(need, allocation) if can_retry else need
                yield Claim(state, _demand(1, growth, frozenset([allocation.node_id])))
        if not state.newest.is_on_each_client:
            yield from _claims_on_any_client(state, need, clients, replaced, is_growing=is_growing)
        elif is_growing:
            for client in clients - {each.node_id for each in state.elsewhere}:
                yield Claim(state, _demand(1, need, frozenset([client])))


def _claims_on_any_client(
    state: GroupState, need: Need, clients: frozenset[str], replaced: list[PlacedAllocation], *, is_growing: bool
) -> Iterator[Claim]:
    if state.here:
        yield Claim(state, _demand(len(state.here), need, clients), is_move=True)
    if is_growing and state.missing:
        yield Claim(state, _demand(state.missing, need, clients))
    for allocation in replaced:
        yield Claim(state, _demand(1, need, clients - {allocation.node_id}))


def _demand(count: int, need: Need, clients: frozenset[str]) -> Demand[Resource]:
    return Demand(count, need, sure=frozenset(), possible=clients)


def _may_grow(state: GroupState, now: float, *, is_queued: bool) -> bool:
    """Return whether Nomad may add the allocations that a task group lacks."""
    periodic = state.newest.periodic
    if periodic:
        launch = next_launch(periodic.crons, periodic.time_zone, now)
        return periodic.enabled and (launch is None or launch <= now + DRAIN_SECONDS)
    # Without an evaluation, what a batch job lacks is work that has ended.
    return is_queued or state.newest.type not in BATCH_TYPES


def find_widest_rooms(needs: Mapping[GroupState, Need], layout: Layout) -> Rooms[Resource]:
    """Return the rooms if all allocations end that may end. Work that does not fit now may fit then."""
    ending = {each.id for each in layout.allocations if each.job_type in BATCH_TYPES or each.job in layout.jobs}
    for state in needs:
        if state.newest.type not in BATCH_TYPES and not state.has_surplus:
            lasting = {each.id for each in state.elsewhere if not state.is_extra(each)}
            ending -= lasting - {each.id for each in find_replaced(state, layout)}
    return find_rooms(layout, {resource for need in needs.values() for resource in need}, ending)


def _find_clients(state: GroupState, need: Need, layout: Layout, rooms: Rooms[Resource]) -> frozenset[str]:
    """Return the IDs of the clients that are not ruled out for an allocation."""
    roomy = [client for client in layout.others if may_fit(need, rooms[client.id])]
    found: set[str] = set()
    for variant in state.variants:
        requirements = requirements_of(*variant)
        found.update(client.id for client in roomy if all(each.is_met(client) is not False for each in requirements))
    return frozenset(found)


def _growth(need: Need, replaced: PlacedAllocation) -> Need:
    """Return what a replacement on the same client takes beyond what the ``replaced`` allocation gives back."""
    held = size_of(replaced)
    return {
        resource: Span(0, max(0, amount.at_most - held.get(resource, NOTHING).at_most))
        for resource, amount in need.items()
    }
