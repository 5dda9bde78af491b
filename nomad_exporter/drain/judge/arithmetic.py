"""Whether the allocations that must move fit on the other clients, in any order and with any choice of clients.

That a packing exists proves nothing, because Nomad may give the only place of one allocation to another.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Generic, NamedTuple, TypeVar

R = TypeVar("R", bound=Hashable)
"""A resource."""

_MAX_STEPS = 5000
"""After so many steps, the search for a harmful placement gives up, and assumes that there is one."""


class Span(NamedTuple):
    """An amount of a resource of which only a lower and an upper limit are known.

    A yes assumes the least room and the largest need. A no assumes the most room and the smallest need.
    """

    at_least: int
    at_most: int


NOTHING = Span(0, 0)

Rooms = Mapping[str, Mapping[R, Span]]
"""What is free on each client, by the client's ID. It has every resource that some demand needs."""


@dataclass(frozen=True, slots=True, eq=False)
class Demand(Generic[R]):
    """Equal allocations that need a place."""

    count: int
    need: Mapping[R, Span]
    """What one allocation needs."""
    sure: frozenset[str]
    """The clients that would certainly take one allocation now."""
    possible: frozenset[str]
    """The ``sure`` clients, and those that might take one allocation."""


def count_places(demand: Demand[R], rooms: Rooms[R]) -> int:
    """Return how many allocations of a demand can be placed at best, if they are served first."""
    places = 0
    for client in demand.possible:
        room = rooms[client]
        fitting = (room[each].at_most // need.at_least for each, need in demand.need.items() if need.at_least)
        places += min(fitting, default=demand.count)
    return min(places, demand.count)


def must_fit(demand: Demand[R], number: int, demands: Sequence[Demand[R]], rooms: Rooms[R], unknown: int = 0) -> bool:
    """Return whether ``number`` allocations of a demand get a place, however badly all ``demands`` are placed.

    That is so if the allocations that can come earlier are too few, or too small, to fill every sure client.
    ``unknown`` is the number of further allocations whose needs are not known. Each of them may fill one client.
    """
    others = [each for each in demands if each is not demand and not each.possible.isdisjoint(demand.sure)]
    rivals = [replace(demand, count=number - 1), *others]
    if _fits_by_sums(demand, rivals, rooms, unknown):
        return True
    return not unknown and not _may_fill_all(demand, rivals, rooms)


def _fits_by_sums(demand: Demand[R], rivals: Sequence[Demand[R]], rooms: Rooms[R], unknown: int) -> bool:
    """Return whether the sums of what the rivals need already show that a place is left."""
    # What each sure client can lose, and still take one allocation.
    spare = {
        client: {
            resource: rooms[client][resource].at_least - amount.at_most for resource, amount in demand.need.items()
        }
        for client in demand.sure
        if _has_room(demand.need, rooms[client])
    }
    if _count_fillable(list(demand.need), spare, rivals) + unknown < len(spare):
        return True  # With ample room, it does not matter which clients each rival can reach.
    roaming = []
    for rival in rivals:
        shared = rival.possible & spare.keys()
        if len(shared) != 1:
            roaming.append(rival)
            continue
        # A rival that can reach only one sure client does the most harm there.
        [client] = shared
        for resource in demand.need:
            spare[client][resource] -= _total(resource, [rival])
    left = {client: amounts for client, amounts in spare.items() if min(amounts.values(), default=0) >= 0}
    if _count_fillable(list(demand.need), left, roaming) + unknown < len(left):
        return True
    return sum(_outlasts(client, amounts, roaming) for client, amounts in left.items()) > unknown


def _total(resource: R, demands: Sequence[Demand[R]]) -> int:
    return sum(demand.need.get(resource, NOTHING).at_most * demand.count for demand in demands)


def _count_fillable(resources: Sequence[R], spare: Mapping[str, Mapping[R, int]], rivals: Sequence[Demand[R]]) -> int:
    """Return on how many clients at most the rivals can take more than is spare."""
    fillable = 0
    at_risk: set[str] = set()
    for resource in resources:
        total = _total(resource, rivals)
        costs = {client: amounts[resource] + 1 for client, amounts in spare.items()}
        fillable += sum(spent <= total for spent in accumulate(sorted(costs.values())))
        at_risk.update(client for client, cost in costs.items() if cost <= total)
    return min(fillable, len(at_risk), sum(rival.count for rival in rivals))


def _outlasts(client: str, spare: Mapping[R, int], rivals: Sequence[Demand[R]]) -> bool:
    """Return whether a client has room to spare even if it gets every rival that can reach it."""
    arriving = [rival for rival in rivals if client in rival.possible]
    return all(_total(resource, arriving) <= amount for resource, amount in spare.items())


def _may_fill_all(demand: Demand[R], rivals: Sequence[Demand[R]], rooms: Rooms[R]) -> bool:
    """Return whether the rivals can be placed so that no sure client has room for an allocation of the demand.

    Unlike sums, this search knows that an allocation cannot be split, and that it must itself fit on its client.
    """
    steps = 0
    # Each way to fill the clients so far, as the numbers of the allocations of each rival that it leaves over.
    ways = {tuple(rival.count for rival in rivals)}
    for client in sorted(demand.sure):
        unfinished = [(way, 0, rooms[client]) for way in ways]
        ways = set()
        while unfinished:
            counts, first, room = unfinished.pop()
            if not _has_room(demand.need, room):
                ways.add(counts)
                continue
            steps += len(rivals)
            if steps > _MAX_STEPS:
                return True
            for position, rival in enumerate(rivals[first:], first):
                if counts[position] and client in rival.possible and may_fit(rival.need, room):
                    fewer = (*counts[:position], counts[position] - 1, *counts[position + 1 :])
                    unfinished.append((fewer, position, _take(rival.need, room)))
    return bool(ways)


def _has_room(need: Mapping[R, Span], room: Mapping[R, Span]) -> bool:
    """Return whether an allocation certainly fits into a room."""
    return all(room[resource].at_least >= amount.at_most for resource, amount in need.items())


def may_fit(need: Mapping[R, Span], room: Mapping[R, Span]) -> bool:
    """Return whether an allocation fits into a room at best."""
    return all(room[resource].at_most >= amount.at_least for resource, amount in need.items())


def _take(need: Mapping[R, Span], room: Mapping[R, Span]) -> Mapping[R, Span]:
    """Return what an allocation leaves of a room."""
    left = dict(room)
    for resource, amount in need.items():
        left[resource] = Span(room[resource].at_least - amount.at_most, room[resource].at_most - amount.at_least)
    return left


def can_overfill(first: Sequence[Demand[R]], second: Sequence[Demand[R]], room: Mapping[R, Span]) -> bool:
    """Return whether two sets of demands both use a resource of which a client may have too little for all of them."""
    for resource, free in room.items():
        totals = (_total(resource, first), _total(resource, second))
        if all(totals) and sum(totals) > free.at_least:
            return True
    return False


def find_shortages(demands: Sequence[Demand[R]], rooms: Rooms[R]) -> Iterator[tuple[R, list[Demand[R]]]]:
    """Yield each resource of which some demands need more than their clients have, together with these demands."""
    placeable = [demand for demand in demands if demand.possible]
    for clients in dict.fromkeys(demand.possible for demand in placeable):
        confined = [demand for demand in placeable if demand.possible <= clients]
        for resource in dict.fromkeys(resource for demand in confined for resource in demand.need):
            users = [demand for demand in confined if resource in demand.need]
            needed = sum(demand.count * demand.need[resource].at_least for demand in users)
            if needed > sum(rooms[client][resource].at_most for client in clients):
                yield resource, users
