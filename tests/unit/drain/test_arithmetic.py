"""The arithmetic of a drain, compared with every order and every choice that a scheduler can make."""

from __future__ import annotations

from functools import cache

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from nomad_exporter.drain.judge.arithmetic import Demand, Span, count_places, find_shortages, must_fit
from tests.support.profiles import scaled

RESOURCES = ("cpu", "memory")
CLIENTS = ("a", "b", "c")

_rooms = st.tuples(*[st.tuples(st.integers(0, 6), st.integers(0, 6))] * len(CLIENTS))
_groups = st.lists(
    st.tuples(
        st.integers(1, 2), st.tuples(st.integers(0, 3), st.integers(1, 3)), st.frozensets(st.sampled_from(CLIENTS))
    ),
    min_size=1,
    max_size=3,
)


def has_room(free, need):
    return all(available >= amount for available, amount in zip(free, need, strict=True))


def all_results(rooms, groups):
    """Return each tuple of the numbers of placed allocations, by group, with which a scheduler can end."""

    @cache
    def results(rooms, waiting):
        found = set()
        for position, (_, need, suitable) in enumerate(groups):
            for number, client in enumerate(CLIENTS):
                if waiting[position] and client in suitable and has_room(rooms[number], need):
                    left = tuple(available - amount for available, amount in zip(rooms[number], need, strict=True))
                    found |= results(_with(rooms, number, left), _with(waiting, position, waiting[position] - 1))
        return found or {tuple(count - left for (count, _, _), left in zip(groups, waiting, strict=True))}

    return results(rooms, tuple(count for count, _, _ in groups))


def _with(values, position, value):
    return (*values[:position], value, *values[position + 1 :])


def as_demands(rooms, groups, doubtful, error):
    """Return what the check knows: nothing about the ``doubtful`` clients, and amounts only within an ``error``."""
    free = {
        client: {
            resource: Span(amount - error, amount + error) for resource, amount in zip(RESOURCES, room, strict=True)
        }
        for client, room in zip(CLIENTS, rooms, strict=True)
    }
    demands = []
    for count, amounts, suitable in groups:
        pairs = zip(RESOURCES, amounts, strict=True)
        need = {resource: Span(amount - error, amount + error) for resource, amount in pairs if amount}
        sure = {each for each in suitable - doubtful if all(free[each][r].at_least >= need[r].at_most for r in need)}
        possible = {
            each for each in suitable | doubtful if all(free[each][r].at_most >= need[r].at_least for r in need)
        }
        demands.append(Demand(count, need, frozenset(sure), frozenset(possible)))
    return demands, free


@pytest.mark.ci
@settings(max_examples=scaled(1000))
@given(_rooms, _groups, st.frozensets(st.sampled_from(CLIENTS), max_size=1), st.sampled_from([0, 0, 1]))
# A packing exists, but the first group can take the only place of the second.
@example(((3, 3), (3, 3), (0, 0)), [(1, (2, 2), frozenset("ab")), (1, (2, 2), frozenset("a"))], frozenset(), 0)
def test_yes_and_no_hold_for_every_order_and_choice(rooms, groups, doubtful, error):
    results = all_results(rooms, groups)
    demands, free = as_demands(rooms, groups, doubtful, error)

    for position, demand in enumerate(demands):
        placed = {result[position] for result in results}
        assert max(placed) <= count_places(demand, free)
        for number in range(1, demand.count + 1):
            assert min(placed) >= number or not must_fit(demand, number, demands, free)
    first, *others = demands
    for position, demand in enumerate(others, start=1):
        fits_beside_unknown = must_fit(demand, demand.count, others, free, unknown=first.count)
        assert all(result[position] == demand.count for result in results) or not fits_beside_unknown
    for _, users in find_shortages(demands, free):
        for result in results:
            assert any(result[demands.index(demand)] < demand.count for demand in users)


def test_large_rival_fills_only_one_client():
    groups = [(1, (0, memory), frozenset("ab")) for memory in (4, 6, 1)]
    demands, free = as_demands(((6, 6),) * 3, groups, frozenset(), 0)

    assert must_fit(demands[0], 1, demands, free)


def test_rivals_that_can_fill_only_some_clients_leave_a_yes():
    demands, free = as_demands(((4, 4),) * 3, [(2, (0, 2), frozenset(CLIENTS))] * 2, frozenset(), 0)

    assert must_fit(demands[0], 2, demands, free)
