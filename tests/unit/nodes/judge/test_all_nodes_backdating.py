"""What a restarted exporter concludes from the histories of nodes."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.simulation.fleet.plan import Action, spot_day
from tests.unit.nodes.judge.fleet import HOUR, MINUTE, Fleet


def fleet_with_early_replacement():
    fleet = Fleet("a")
    fleet.wait(HOUR)
    fleet.join("b")
    fleet.wait(MINUTE)
    fleet.kill("a")
    fleet.wait(HOUR)
    return fleet


def test_node_is_lost_until_the_histories_show_its_replacement():
    fleet = fleet_with_early_replacement()
    fleet.restart_exporter_without_histories()
    assert fleet.missing == {"a"}

    fleet.find_histories()
    assert fleet.missing == set()


def test_time_of_a_loss_is_known_after_a_restart():
    fleet = Fleet("a", "b")
    fleet.kill("a")
    fleet.wait(HOUR)
    fleet.restart_exporter()

    assert (fleet["a"].since, fleet["a"].is_since_exact) == (fleet.now - HOUR, True)
    assert (fleet["b"].since, fleet["b"].is_since_exact) == (fleet.now, False)


def test_node_whose_registration_is_forgotten_does_not_pass_for_new():
    fleet = fleet_with_early_replacement()
    fleet.histories["b"] = replace(fleet.histories["b"], is_complete=False)
    fleet.restart_exporter()

    assert fleet.missing == {"a"}


def test_times_in_the_future_are_ignored():
    fleet = fleet_with_early_replacement()
    fleet.wait(-2 * HOUR)
    fleet.restart_exporter()

    assert fleet.missing == {"a"}
    assert (fleet["a"].since, fleet["a"].is_since_exact) == (fleet.now, False)


def test_history_does_not_date_a_loss_that_the_exporter_has_seen_since():
    fleet = fleet_with_early_replacement()
    fleet.restart_exporter_without_histories()
    outdated = dict(fleet.histories)
    fleet.change("a", status="ready")
    fleet.kill("a")
    fleet.histories = outdated
    fleet.find_histories()

    assert fleet.missing == {"a"}
    assert fleet["a"].since == fleet.now


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(1, 6))
def test_no_node_of_a_spot_fleet_is_lost_for_ten_minutes_although_the_exporter_restarts(seed):
    plan = spot_day(seed, size=18, seconds=12 * HOUR)
    fleet = Fleet(*map(str, range(plan.size)))
    actions = {
        Action.LAUNCH: fleet.join,
        Action.DRAIN: fleet.drain,
        Action.TERMINATE: fleet.kill,
        Action.RESTART_EXPORTER: lambda _: fleet.restart_exporter(),
    }
    start = fleet.now
    missing_since = {}
    for event in plan.events:
        fleet.now = start + event.time
        assert [node for node, since in missing_since.items() if fleet.now - since >= 10 * MINUTE] == []
        actions[event.action](str(event.client))
        missing_since = {node: missing_since.get(node, fleet.now) for node in fleet.missing}

    assert missing_since == {}
