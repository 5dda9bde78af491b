"""The lookup of servers: what autopilot says about each voter, and which name a voter has."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.models import Autopilot, AutopilotServer, Role
from tests.support.answers import agent
from tests.support.fleets import WITH_AUTOPILOT, autopilot, cluster, dead, judge_fleet, rpc, safe, with_autopilot


@pytest.mark.parametrize(
    ("third", "monitor", "safe_servers"),
    [
        pytest.param(AutopilotServer("id-3", healthy=False, voter=True), [1, 2], set(), id="unhealthy, not polled"),
        pytest.param(AutopilotServer("id-3", healthy=False, voter=True), [1, 2, 3], {"s3"}, id="unhealthy, polled"),
        pytest.param(AutopilotServer("id-3", healthy=True, voter=False), [1, 2], set(), id="no vote, not polled"),
        pytest.param(
            AutopilotServer("id-3", healthy=True, voter=False), [1, 2, 3], {"s1", "s2", "s3"}, id="no vote, polled"
        ),
    ],
)
def test_autopilot_vouches_only_for_a_healthy_voter_and_overrules_polls_only_if_it_is_unhealthy(
    third: AutopilotServer, monitor: list[int], safe_servers: set[str]
) -> None:
    answer = Autopilot(third.healthy, servers=(*autopilot(1, 2).servers, third))
    fleet = with_autopilot(cluster(3, monitor=monitor), answer)

    assert safe(fleet, WITH_AUTOPILOT) == safe_servers


def test_server_that_is_monitored_twice_has_the_name_under_which_it_has_answered() -> None:
    registration = Registration(Role.SERVER, "id-3", "s3.global", status="alive", rpc_address=rpc(3))
    twin = Snapshot(replace(agent("twin"), is_discovered=True, registration=registration))

    state = judge_fleet({**cluster(3), "twin": dead(twin)})["s1"].quorum_state

    assert state
    assert sorted(state.names.values()) == ["s1", "s2", "s3"]
