"""Steps whose result depends on how long the user waits: the cluster does what their descriptions say."""

from __future__ import annotations

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.expectations import PROMOTION
from nomad_sim.incidents.scenario import Role
from tests.support.clusters import leaders, raft_of
from tests.support.sim_harness import SimHarness, run_with_harness


def is_voter(harness: SimHarness, role: Role) -> bool:
    """Return whether the server in a role is a voter in the configuration of the leader."""
    assert harness.runner.progress
    server = harness.setup(harness.runner.progress.role_map[role].name)
    [leader] = leaders(harness.cluster)
    return raft_of(harness.cluster, leader).log.configuration.is_voter(server.raft_id)


@pytest.mark.parametrize(("pause", "keeps_vote"), [(25.0, True), (60.0, False)])
@pytest.mark.parametrize(
    ("name", "role"), [("server-failed-and-back", Role.FOLLOWER), ("leader-blackholed", Role.LEADER)]
)
def test_server_keeps_its_vote_for_half_a_minute(name: str, role: Role, pause: float, keeps_vote: bool) -> None:
    incident = INCIDENTS[name]
    failure, recovery = incident.steps
    assert "half a minute" in failure.description
    assert "If autopilot has removed" in recovery.description

    async def scenario(harness: SimHarness) -> None:
        await harness.runner.run_step(incident, 1)
        await harness.later(pause)
        await harness.runner.run_step(incident, 2)
        await harness.later(5.0)
        assert is_voter(harness, role) is keeps_vote

        await harness.later(PROMOTION)
        assert is_voter(harness, role)

    run_with_harness(scenario)
