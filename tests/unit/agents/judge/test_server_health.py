"""Whether the polls of a server prove it healthy or unresponsive."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.server_health import (
    are_polls_overdue,
    find_lockout,
    is_healthy,
    is_lost,
    is_unresponsive,
)
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.nomad.sources import HEALTH, SELF, Source
from tests.support.answers import GATEWAY, HEALTHY, REFUSED, agent, health
from tests.support.fleets import (
    AT,
    DENIED,
    THRESHOLDS,
    after_poll,
    cluster,
    cut_off,
    dead,
    leaderless,
    raft,
    self_answer,
    view_of,
    without,
)


@pytest.mark.parametrize(
    ("snapshot", "healthy"),
    [
        pytest.param(cluster(1)["s1"], True, id="healthy"),
        pytest.param(Snapshot(agent("s1")), False, id="never polled"),
        pytest.param(dead(cluster(1)["s1"]), False, id="dead"),
        pytest.param(leaderless(cluster(1)["s1"]), False, id="leaderless"),
        pytest.param(cut_off(cluster(1)["s1"]), False, id="leader unreachable"),
        pytest.param(after_poll(cluster(1)["s1"], HEALTH, health({Role.CLIENT: HEALTHY})), False, id="now a client"),
        pytest.param(
            after_poll(cluster(1)["s1"], HEALTH, health({Role.SERVER: HEALTHY, Role.CLIENT: Check(False, "no")})),
            True,
            id="its client is unhealthy",
        ),
        pytest.param(after_poll(cluster(1)["s1"], SELF, REFUSED), False, id="self unresponsive"),
        pytest.param(after_poll(cluster(1)["s1"], SELF, GATEWAY), False, id="gateway in place of self"),
        pytest.param(after_poll(cluster(1)["s1"], SELF, DENIED), True, id="self denied"),
    ],
)
def test_healthy_server_has_recently_reached_its_leader(snapshot: Snapshot, healthy: bool) -> None:
    assert is_healthy(snapshot, AT, THRESHOLDS) is healthy


@pytest.mark.parametrize(("failure", "unresponsive"), [(DENIED, False), (REFUSED, True), (GATEWAY, True)])
@pytest.mark.parametrize("source", [HEALTH, SELF], ids=str)
def test_gateway_in_place_of_agent_means_unresponsive(
    source: Source[Any], failure: Failure, unresponsive: bool
) -> None:
    assert view_of(after_poll(cluster(3)["s2"], source, failure)).is_unresponsive is unresponsive


@pytest.mark.parametrize(
    ("interval", "ago", "healthy"), [(5, 10.0, True), (5, 10.1, False), (1, 2.0, True), (1, 2.1, False)]
)
def test_server_is_healthy_for_two_health_intervals(interval: float, ago: float, healthy: bool) -> None:
    blank = without(cluster(1)["s1"], HEALTH)
    snapshot = after_poll(blank, HEALTH, health({Role.SERVER: HEALTHY}), ago)

    assert is_healthy(snapshot, AT, Thresholds(health_interval=interval)) is healthy


SERVER = cluster(3)["s2"]


def discovered(in_gossip: str = "alive", *, is_at_seed: bool = False) -> Snapshot:
    """Return a healthy server that discovery has found, with its status in gossip."""
    registration = Registration(Role.SERVER, "id-2", "s2.global", status=in_gossip)
    found = replace(SERVER.agent, is_discovered=True, is_at_seed=is_at_seed, registration=registration)
    return structs.replace(SERVER, agent=found)


@pytest.mark.parametrize(("is_at_seed", "unresponsive"), [(False, True), (True, False)], ids=["own address", "seed"])
def test_server_is_unresponsive_if_another_answers_unless_at_a_seed(is_at_seed: bool, unresponsive: bool) -> None:
    taken_over = after_poll(discovered(is_at_seed=is_at_seed), SELF, self_answer(3, raft(1, 2, 3)))

    assert is_unresponsive(taken_over) is unresponsive


@pytest.mark.parametrize(
    ("server", "lost"),
    [
        pytest.param(dead(discovered("failed")), True, id="silent and failed"),
        pytest.param(discovered("failed"), False, id="responds"),
        pytest.param(dead(discovered("alive")), False, id="alive in gossip"),
    ],
)
def test_server_is_lost_only_if_polls_and_gossip_agree(server: Snapshot, lost: bool) -> None:
    assert is_lost(server) is lost


def test_lockout_ends_when_the_server_stops_responding() -> None:
    failure = Failure(FailureReason.TLS, "unknown authority")
    locked = after_poll(SERVER, HEALTH, failure, 0.5)

    assert find_lockout(locked) == failure
    assert find_lockout(after_poll(locked, SELF, REFUSED)) is None


def answered(ago: float) -> Snapshot:
    """Return a server that reached its leader at its only poll, so many seconds ago."""
    return after_poll(Snapshot(agent("s1")), HEALTH, health({Role.SERVER: HEALTHY}), ago)


@pytest.mark.parametrize(
    ("servers", "overdue"),
    [
        pytest.param([answered(10.5)], True, id="old answer"),
        pytest.param([answered(10)], False, id="recent answer"),
        pytest.param([answered(30), answered(1)], False, id="one recent answer"),
        pytest.param([after_poll(answered(30), SELF, REFUSED)], False, id="silent since the old answer"),
        pytest.param([answered(30), dead(answered(1))], True, id="silent since the recent answer"),
    ],
)
def test_polls_are_overdue_if_the_responding_servers_have_only_old_answers(
    servers: list[Snapshot], overdue: bool
) -> None:
    assert are_polls_overdue(servers, AT, THRESHOLDS) is overdue
