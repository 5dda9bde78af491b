"""The age at which connections are replaced: about a minute, unless that would take too much CPU time."""

from __future__ import annotations

import pytest

from nomad_exporter.nomad.client.ages import MAX_SHARE, MIN_AGE, Ages

NAMES = [f"c{number}" for number in range(1000)]


class Owner:
    """An agent to which connections are kept."""


def ages_of(agents: int, cost: float) -> tuple[Ages, list[Owner]]:
    """Return the ages of the connections to some agents, each of which costs some seconds."""
    ages, owners = Ages(), [Owner() for _ in range(agents)]
    for owner in owners:
        ages.add(owner)
        ages.record(cost)
    return ages, owners


def test_connections_live_for_about_a_minute_and_end_apart() -> None:
    ages, _ = ages_of(10, 0.001)
    found = [ages.find(name) for name in NAMES]

    assert 0.75 * MIN_AGE <= min(found) < 0.8 * MIN_AGE
    assert 1.2 * MIN_AGE < max(found) <= 1.25 * MIN_AGE
    assert len(set(found)) == len(NAMES)


@pytest.mark.parametrize("cost", [0.001, 0.01])
def test_connections_of_a_large_fleet_take_a_limited_share(cost: float) -> None:
    ages, owners = ages_of(5000, cost)
    mean = sum(map(ages.find, NAMES)) / len(NAMES)

    assert len(owners) * cost / mean == pytest.approx(MAX_SHARE, rel=0.1)


def test_agents_that_were_removed_do_not_count() -> None:
    ages, owners = ages_of(5000, 0.01)
    del owners[10:]

    assert ages.find("c1") <= 1.25 * MIN_AGE
