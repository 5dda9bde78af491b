"""Which services would certainly lack room after the loss of each client. Every doubt counts as room.

A loss differs from a drain: Nomad replaces all allocations of the client at once, whatever a ``migrate`` block says.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from typing import NamedTuple

from nomad_exporter.drain.judge.arithmetic import Demand, Rooms, Span, count_places, find_shortages, may_fit
from nomad_exporter.drain.judge.groups import GroupState, find_groups
from nomad_exporter.drain.judge.requirements import MAX_ALLOCATIONS, Need, need_of, requirements_of
from nomad_exporter.drain.judge.rooms import CPU, DISK, MEMORY, Resource, find_rooms
from nomad_exporter.drain.read.allocations import BATCH_TYPES
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.drain.room.model import LossShortage
from nomad_exporter.jobs.read.endpoints.node import Client
from nomad_exporter.jobs.read.model import JobKey

PRIORITY_GAP = 10
"""A job can preempt the allocations of jobs whose priority is lower by at least this much."""

_UNITS: Mapping[Resource, str] = {MEMORY: "MB of memory", CPU: "MHz of CPU", DISK: "MB of disk space"}
"""The resources that count as room. A job that lacks a static port or another host is pinned."""

_ENDLESS = dict.fromkeys(_UNITS, Span(2**63, 2**63))


class _TightGroup(NamedTuple):
    """A task group that may find no room."""

    job: JobKey
    need: Need
    roomy: frozenset[str]
    """All clients that may take one more allocation."""
    suited: frozenset[str]
    """Some clients that would certainly take an allocation if they had room. The search stops when it has enough."""


def find_loss_shortages(layout: Layout, ephemeral: Container[str], *, may_preempt: bool) -> Iterator[LossShortage]:
    """Yield the shortages after the loss of each client, except the ``ephemeral`` ones, whose room can grow."""
    states = [state for state in find_groups(layout) if state.variants]
    needs = {state: need_of(state) for state in states if _is_replaced(state)}
    preempting = _find_preempting_clients(states) if may_preempt else set()
    temporary = {each.id for each in layout.allocations if each.job_type in BATCH_TYPES}
    temporary |= {each.id for state in states for each in state.allocations if state.is_extra(each)}
    measured = find_rooms(layout, {resource for need in needs.values() for resource in need}, temporary)
    endless = {client: {**room, **_ENDLESS} for client, room in measured.items()}
    rooms = {client: endless[client] if client in ephemeral else room for client, room in measured.items()}

    loads = Counter(each.node_id for state in needs for each in state.allocations)
    on_clients: dict[str, list[tuple[_TightGroup, int]]] = defaultdict(list)
    for state, need in needs.items():
        counts = Counter(each.node_id for each in state.allocations if each.id not in temporary)
        most_rivals = max((loads[client] for client in counts), default=0)
        group = _find_tight_group(state, need, layout.others, rooms, endless, most_rivals)
        for client, count in counts.items():
            if group and client not in ephemeral and client not in preempting:
                on_clients[client].append((group, count))
    for client, groups in on_clients.items():
        yield from _after_loss(client, groups, rooms, endless)


def _is_replaced(state: GroupState) -> bool:
    """Return whether Nomad looks for a new place as soon as a client with an allocation of the task group is lost."""
    is_service = state.newest.type == "service"
    return is_service and not state.has_surplus and all(group.is_replaced_when_lost for _, group in state.variants)


def _find_preempting_clients(states: Sequence[GroupState]) -> set[str]:
    """Return the clients with a service that outranks another job. What that service evicts is room for others, too."""
    lowest = min((version.priority for state in states for version in state.versions), default=0)
    services = (state for state in states if state.newest.type == "service")
    outranking = (
        state for state in services if any(job.priority >= lowest + PRIORITY_GAP for job, _ in state.variants)
    )
    return {allocation.node_id for state in outranking for allocation in state.allocations}


def _find_tight_group(
    state: GroupState,
    need: Need,
    clients: Sequence[Client],
    rooms: Rooms[Resource],
    endless: Rooms[Resource],
    most_rivals: int,
) -> _TightGroup | None:
    """Return a task group with its clients, or None if more clients have room for it than its rivals can fill."""
    of_variants = [
        [each for each in requirements_of(*variant) if each is not MAX_ALLOCATIONS] for variant in state.variants
    ]

    def may_suit(client: Client) -> bool:
        return any(all(each.is_met(client) is not False for each in requirements) for requirements in of_variants)

    def must_suit(client: Client) -> bool:
        return all(each.is_met(client) for requirements in of_variants for each in requirements)

    # Comparing every task group with every client would take most of the time, so both searches stop early.
    enough = most_rivals + 1
    roomy = frozenset(islice((each.id for each in clients if may_fit(need, rooms[each.id]) and may_suit(each)), enough))
    if len(roomy) == enough:
        return None
    suited = islice((each.id for each in clients if may_fit(need, endless[each.id]) and must_suit(each)), enough)
    return _TightGroup(state.job, need, roomy, frozenset(suited))


def _after_loss(
    lost: str, groups: Sequence[tuple[_TightGroup, int]], rooms: Rooms[Resource], endless: Rooms[Resource]
) -> Iterator[LossShortage]:
    """Yield the shortages of single task groups, and then those of task groups that compete for the same room."""
    jobs: dict[Demand[Resource], JobKey] = {}
    for group, count in groups:
        suited = group.suited - {lost}
        # An allocation for which endless room would not help is pinned.
        movable = count_places(Demand(count, group.need, frozenset(), suited), endless)
        demand = Demand(movable, group.need, frozenset(), group.roomy - {lost})
        places = count_places(demand, rooms)
        if places < movable:
            amounts = _describe_need(demand, [rooms[client] for client in suited])
            yield LossShortage(lost, {group.job: movable}, places, amounts)
        if places:
            jobs[replace(demand, count=places)] = group.job

    for resource, rivals in find_shortages(list(jobs), rooms):
        if resource in _UNITS:
            needs: Counter[JobKey] = Counter()
            for rival in rivals:
                needs[jobs[rival]] += rival.count * rival.need[resource].at_least
            clients = frozenset[str]().union(*(rival.possible for rival in rivals))
            free = sum(rooms[client][resource].at_most for client in clients)
            yield LossShortage(lost, dict(needs), free, f"{needs.total()} {_UNITS[resource]}")


def _describe_need(demand: Demand[Resource], rooms: Sequence[Mapping[Resource, Span]]) -> str:
    """Say how much a demand needs of each resource of which one of the ``rooms`` has less."""
    totals = {resource: demand.count * demand.need[resource].at_least for resource in _UNITS if resource in demand.need}
    short = [resource for resource, total in totals.items() if any(room[resource].at_most < total for room in rooms)]
    return " and ".join(f"{totals[resource]} {_UNITS[resource]}" for resource in short)
