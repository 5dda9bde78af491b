"""Whether the allocations that must move fit on the other clients, in any order and with any choice of clients.

That a packing exists proves nothing, because Nomad may give the only place of one allocation to another.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Generic, NamedTuple, TypeVar

R = TypeVar("R", bound=Hashable)
"""A resource."""


class Span(NamedTuple):
    """An amount of a resource of which only a lower and an upper limit are known.

    A yes assumes the least room and the largest need. A no assumes the most room and the smallest need.
    """

    at_least: int
    at_most: int


Rooms = Mapping[str, Mapping[R, Span]]
"""What is free on each client, by the client's ID. It has every resource that some demand needs."""


@dataclass(frozen=True, slots=True, eq=False)
class Demand(Generic[R]):
    """Equal allocations that must move."""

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
    rivals = [(demand.need, number - 1)]
    for other in demands:
        if other is not demand and not other.possible.isdisjoint(demand.sure):
            rivals.append((other.need, other.count))
    fillable = 0
    at_risk: set[str] = set()
    for resource, amount in demand.need.items():
        total = sum(need[resource].at_most * count for need, count in rivals if resource in need)
        # If rivals take this much, the client is too full.
        costs = {client: rooms[client][resource].at_least - amount.at_most + 1 for client in demand.sure}
        fillable += sum(spent <= total for spent in accumulate(sorted(costs.values())))
        at_risk.update(client for client, cost in costs.items() if cost <= total)
    filled = min(fillable, len(at_risk), sum(count for _, count in rivals))
    return filled + unknown < len(demand.sure)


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
