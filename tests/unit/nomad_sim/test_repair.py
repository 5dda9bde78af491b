"""The request that repairs everything. tests/unit/simulation/test_repair.py has the exporter's view of the result."""

from __future__ import annotations

import socket

from nomad_sim.incidents.catalogue import INCIDENTS
from tests.support.sim_harness import SimHarness, run_with_harness


def test_repair_ends_the_incident_and_restarts_no_healthy_agent() -> None:
    async def scenario(harness: SimHarness) -> None:
        before = dict(harness.runner.agents)
        harness.runner.start(INCIDENTS["quorum-lost"], after=3600)

        assert (await harness.ask("POST", "/repair")).status == 200
        assert not harness.runner.is_running
        assert all(agent.started == before[name].started for name, agent in harness.runner.agents.items())

    run_with_harness(scenario)


def test_server_that_is_leaving_stays() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.ask("POST", "/s2/leave")
        await harness.ask("POST", "/repair")
        await harness.later(30)

        assert harness.runner.agents["s2.global"].is_running

    run_with_harness(scenario)


def test_port_in_use_is_reported_and_the_rest_is_repaired() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.ask("POST", "/s1/kill")
        await harness.ask("POST", "/c1/kill")
        setup = harness.setup("s1.global")
        with socket.create_server((setup.host, setup.http)):
            reply = await harness.ask("POST", "/repair")

        assert reply.status == 409
        assert harness.runner.agents["c1"].is_running

    run_with_harness(scenario)


def test_region_without_clients_gets_no_jobs() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.ask("POST", "/repair")

        assert not harness.cluster.jobs_of_first_region().store.by_key

    run_with_harness(scenario, clients=0)
