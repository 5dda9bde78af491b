"""The age at which connections are replaced: one minute or ten, unless that would take too much CPU time."""

from __future__ import annotations

import pytest

from nomad_exporter.base.certificates import Certificate
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.client.network import MAX_HANDSHAKE_SHARE, MIN_AGE, Ages
from nomad_exporter.nomad.models import Role

ADDRESS = Address("https", "10.0.0.1", 4646)
AGENTS = [Agent(f"c{number}", ADDRESS) for number in range(1000)]
HOUR = 3600.0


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
    found = [ages.find(agent, ()) for agent in AGENTS]

    assert 0.75 * MIN_AGE <= min(found) < 0.8 * MIN_AGE
    assert 1.2 * MIN_AGE < max(found) <= 1.25 * MIN_AGE
    assert len(set(found)) == len(AGENTS)


@pytest.mark.parametrize("cost", [0.001, 0.01])
def test_connections_of_a_large_fleet_take_a_limited_share(cost: float) -> None:
    ages, owners = ages_of(5000, cost)
    mean = sum(ages.find(agent, ()) for agent in AGENTS) / len(AGENTS)

    assert len(owners) * cost / mean == pytest.approx(MAX_HANDSHAKE_SHARE, rel=0.1)


def test_agents_that_were_removed_do_not_count() -> None:
    ages, owners = ages_of(5000, 0.01)
    del owners[10:]

    assert ages.find(AGENTS[1], ()) <= 1.25 * MIN_AGE


@pytest.mark.parametrize(
    ("role", "is_discovered", "lifetimes", "minutes"),
    [
        pytest.param(Role.CLIENT, True, [], 10, id="discovered client without TLS"),
        pytest.param(Role.CLIENT, True, [24 * HOUR, 900 * HOUR], 10, id="discovered client"),
        pytest.param(Role.CLIENT, True, [HOUR, 900 * HOUR], 1, id="its timely renewal would seem overdue"),
        pytest.param(Role.CLIENT, False, [900 * HOUR], 1, id="listed client"),
        pytest.param(Role.SERVER, True, [900 * HOUR], 1, id="server"),
    ],
)
def test_only_a_discovered_client_keeps_its_connection_for_longer(role, is_discovered, lifetimes, minutes) -> None:
    agent = Agent("a", ADDRESS, roles=frozenset({role}), is_discovered=is_discovered)
    chain = tuple(Certificate("a", issued=0.0, expires=lifetime) for lifetime in lifetimes)

    assert Ages().find(agent, chain) == pytest.approx(60 * minutes, rel=0.25)
