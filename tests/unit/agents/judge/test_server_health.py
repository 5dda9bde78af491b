"""Whether the polls of a server prove it healthy or unresponsive."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.agents.judge.server_health import is_healthy
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.nomad.sources import HEALTH, SELF, Source
from tests.support.answers import GATEWAY, HEALTHY, REFUSED, agent, health
from tests.support.fleets import (
    AT,
    THRESHOLDS,
    after_poll,
    cluster,
    cut_off,
    dead,
    leaderless,
    view_of,
    without,
)

DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403")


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
