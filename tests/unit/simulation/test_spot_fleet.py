"""The alerts of a fleet of spot machines. ``python -m tools.spot_day`` plays a whole day of a larger fleet."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.simulation.fleet.plan import HOUR, MINUTE, Action, Event, Plan, spot_day
from tests.simulation.fleet.play import POOL, Alert, play
from tests.support.rule_tests import shipped_rules

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

SIZE = 12

NODE_DOWN = Alert("NomadNodeDown", "warning")
MOST_CLIENTS_LOST = Alert("NomadClientsNotReady", "critical")


def test_plan_replaces_every_machine_and_depends_only_on_the_seed() -> None:
    plan = spot_day(1)

    assert plan == spot_day(1) != spot_day(2)
    assert plan.count(Action.LAUNCH) == plan.count(Action.TERMINATE) > plan.count(Action.DRAIN) > plan.size // 6


@pytest.mark.full
def test_fleet_that_replaces_its_machines_notifies_nobody(tmp_path: Path) -> None:
    plan = spot_day(3, size=SIZE, seconds=2 * HOUR)
    outcome = play(plan, shipped_rules(), tmp_path)

    assert outcome.firing == {}
    assert outcome.collected_nodes > 0
    # A restarted exporter cannot know whether a lost client has been missing for long.
    [restart] = (event.time / MINUTE for event in plan.events if event.action is Action.RESTART_EXPORTER)
    refusals = {minute: reason for minute, reason in outcome.probes.items() if reason != "ok"}
    assert all(reason == "unknown" and restart < minute < restart + 5 for minute, reason in refusals.items()), refusals


@pytest.mark.full
def test_loss_of_most_clients_is_critical_until_the_capacity_is_back(tmp_path: Path) -> None:
    loss, half_refill, refill = 5, 18, 32
    events = (
        *(Event(loss * MINUTE, Action.TERMINATE, client) for client in range(9)),
        *(Event(half_refill * MINUTE, Action.LAUNCH, SIZE + number) for number in range(5)),
        *(Event(refill * MINUTE, Action.LAUNCH, SIZE + number) for number in range(5, 9)),
    )
    outcome = play(Plan(SIZE, 42 * MINUTE, events), shipped_rules(), tmp_path)
    critical = outcome.firing[MOST_CLIENTS_LOST].keys()

    assert outcome.firing.keys() == {MOST_CLIENTS_LOST, NODE_DOWN}
    # The servers notice the loss after 20 s, the exporter reads it within a minute, and then waits for three minutes.
    assert set(range(loss + 5, half_refill + 1)) <= critical <= set(range(loss + 4, half_refill + 6))
    assert (outcome.firing[NODE_DOWN][half_refill], outcome.firing[NODE_DOWN][refill]) == (9, 4)
    assert max(max(outcome.firing[alert]) for alert in outcome.firing) <= refill + 6
    assert outcome.collected_nodes == 0


@pytest.mark.full
def test_ephemeral_pool_may_refill_slowly_and_shrink_without_a_drain(tmp_path: Path) -> None:
    events = (
        *(Event(5 * MINUTE, Action.TERMINATE, client) for client in range(9)),
        *(Event(25 * MINUTE, Action.LAUNCH, SIZE + number) for number in range(5)),
    )
    outcome = play(Plan(SIZE, 40 * MINUTE, events), shipped_rules(), tmp_path, ephemeral_pools=[POOL])

    assert outcome.firing == {}
    assert set(outcome.probes.values()) == {"ok"}
