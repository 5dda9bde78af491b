"""The runner of incidents: one at a time, steps in order, from a healthy cluster."""

from __future__ import annotations

import asyncio
import html
import socket

import pytest

from nomad_sim.faults import ConflictError, inject, inject_job_fault
from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.expectations import PROMOTION, equals
from nomad_sim.incidents.runner import COMPLETE, UNCONFIRMED, IncidentRunner
from nomad_sim.incidents.scenario import Action, Expectation, Incident, Role, Step
from nomad_sim.layout import new_server_setup
from nomad_sim.model.agents import State
from tests.support.sim_harness import SimHarness, run_with_harness

KILLED = INCIDENTS["leader-killed"]
REPLACED = INCIDENTS["server-replaced"]
FULL_RESTART = INCIDENTS["full-restart"]


def state(harness: SimHarness, role: Role) -> State:
    progress = harness.runner.progress
    assert progress
    return harness.cluster.world.agents[progress.role_map[role].name].state


async def play(harness: SimHarness, incident: Incident, *numbers: int) -> None:
    """Run these steps, and let the time of each step pass."""
    for number in numbers:
        await harness.runner.run_step(incident, number)
        await harness.later(incident.steps[number - 1].duration)


def test_step_applies_faults_and_is_printed() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.runner.run_step(KILLED, 1)

        assert state(harness, Role.LEADER) is State.DEAD
        assert harness.output[0].startswith("leader-killed, step 1 of 3:\nThe leader is killed;")
        assert "\n  kill s" in harness.output[0]

    run_with_harness(scenario)


def test_roles_are_kept_after_an_election() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.runner.run_step(KILLED, 1)
        role_map = harness.runner.progress and harness.runner.progress.role_map
        await harness.later(60.0)
        await play(harness, KILLED, 2, 3)

        assert harness.runner.progress
        assert harness.runner.progress.role_map == role_map
        assert harness.runner.outcome == COMPLETE
        assert state(harness, Role.LEADER) is State.RUNNING

    run_with_harness(scenario)


def test_steps_run_in_order_only() -> None:
    async def scenario(harness: SimHarness) -> None:
        for number in (2, 3):
            with pytest.raises(ConflictError, match=f"leader-killed cannot run step {number} now"):
                await harness.runner.run_step(KILLED, number)
        await harness.runner.run_step(KILLED, 1)
        with pytest.raises(ConflictError, match="leader-killed cannot run step 3 now"):
            await harness.runner.run_step(KILLED, 3)
        with pytest.raises(ConflictError, match="quorum-lost cannot run step 2 now"):
            await harness.runner.run_step(INCIDENTS["quorum-lost"], 2)

    run_with_harness(scenario)


def test_incident_requires_running_agents_and_no_partition() -> None:
    async def scenario(harness: SimHarness) -> None:
        harness.cluster.kill("c1")
        with pytest.raises(ConflictError, match=r"repair the cluster first \(not running: c1\)"):
            await harness.runner.run_step(KILLED, 1)
        harness.cluster.start("c1")
        harness.cluster.partition("c1", ["s1.global"])
        with pytest.raises(ConflictError, match=r"repair the cluster first \(agents are partitioned\)"):
            harness.runner.start(KILLED)
        harness.cluster.heal("c1")
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


def test_incident_requires_initial_setups() -> None:
    async def scenario(harness: SimHarness) -> None:
        await inject(harness.server, "s2.global", "disable-gossip-encryption")
        await harness.later(5.0)
        with pytest.raises(ConflictError, match=r"repair the cluster first \(changed setup: s2\.global\)"):
            await harness.runner.run_step(KILLED, 1)
        await inject(harness.server, "s2.global", "restart")
        await harness.later(5.0)
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


@pytest.mark.parametrize(
    ("fault", "problem"),
    [("overload", "overloaded"), ("fill-disk", "disk full"), ("hang-state-machine", "state machine hung")],
)
def test_incident_requires_servers_that_follow(fault: str, problem: str) -> None:
    async def scenario(harness: SimHarness) -> None:
        await inject(harness.server, "s2.global", fault)
        with pytest.raises(ConflictError, match=rf"repair the cluster first \(s2\.global: {problem}\)"):
            await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


def test_incident_requires_that_no_token_is_revoked() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, INCIDENTS["token-revoked"], 1)
        with pytest.raises(ConflictError, match=r"repair the cluster first \(a token is revoked\)"):
            await harness.runner.run_step(KILLED, 1)
        await harness.runner.run_step(INCIDENTS["token-revoked"], 2)
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario, acl=True)


@pytest.mark.parametrize(
    ("name", "fault"),
    [
        ("service-down", "broken or changed jobs: shop/payments"),
        ("checks-fail", "broken or changed jobs: default/web"),
        ("deployment-fails", "broken or changed jobs: default/api"),
        ("job-does-not-fit", "broken or changed jobs: default/too-big"),
        ("scheduler-paused", "the scheduler is paused"),
        ("client-ineligible", "c1: ineligible"),
    ],
)
def test_incident_requires_the_repair_of_nodes_and_jobs(name: str, fault: str) -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.later(30.0)
        await play(harness, INCIDENTS[name], 1)
        with pytest.raises(ConflictError, match=rf"repair the cluster first \({fault}\)"):
            harness.runner.start(KILLED)
        await harness.runner.run_step(INCIDENTS[name], 2)
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


@pytest.mark.parametrize("fault", ["purge", "dispatch-failing"])
def test_incident_waits_for_the_repair_of_a_job_that_is_gone_or_has_failed(fault: str) -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.later(30.0)
        inject_job_fault(harness.cluster, fault)
        await harness.later(60.0)
        with pytest.raises(ConflictError, match="repair the cluster first"):
            harness.runner.start(KILLED)
        await harness.runner.repair()
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


def test_incident_requires_a_leader() -> None:
    async def scenario(harness: SimHarness) -> None:
        for name in ("s1.global", "s2.global", "s3.global"):
            harness.cluster.kill(name)
            harness.cluster.start(name)
        with pytest.raises(ConflictError, match="no leader; wait for an election"):
            await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


def test_incident_requires_suitable_cluster() -> None:
    async def scenario(harness: SimHarness) -> None:
        with pytest.raises(ConflictError, match=r"token-revoked requires ACLs \(--acl\)"):
            harness.runner.start(INCIDENTS["token-revoked"])

    run_with_harness(scenario)


async def wait_until_complete(harness: SimHarness) -> None:
    while harness.runner.is_running:
        await asyncio.sleep(0)


def test_complete_run_prints_steps_and_end() -> None:
    async def scenario(harness: SimHarness) -> None:
        harness.runner.start(KILLED)

        assert harness.runner.is_running
        await wait_until_complete(harness)
        assert [text.partition(":")[0] for text in harness.output] == [
            "leader-killed, step 1 of 3",
            "leader-killed, step 2 of 3",
            "leader-killed, step 3 of 3",
            "leader-killed is complete.",
        ]
        await harness.later(1.0)
        assert "leader-killed, step 3 of 3, complete:" in (await harness.ask("GET", "/incidents")).text

    run_with_harness(scenario)


def test_step_waits_until_the_previous_step_is_over() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, KILLED, 1)
        await harness.runner.run_step(KILLED, 2)
        await harness.later(20.0)
        refused = await harness.ask("POST", "/incidents/leader-killed/3")
        page = await harness.ask("GET", "/", accept="text/html")

        assert (refused.status, refused.text) == (409, "step 2 is not over yet; wait for up to 40 s\n")
        assert state(harness, Role.LEADER) is State.DEAD
        assert "<button disabled>Next step</button>" in page.text
        assert "This step is not over yet. Wait for up to 40 s." in page.text

        await harness.later(40.0)
        await harness.runner.run_step(KILLED, 3)
        assert not harness.runner.outcome
        await harness.later(KILLED.steps[2].duration)
        assert harness.runner.outcome == COMPLETE

    run_with_harness(scenario, pace=1.0)


CLIENT_UP = Step("The client is up.", (), (Expectation((Role.CLIENT,), samples=(equals("nomad_agent_up"),)),))
WATCHED = Incident("watched", "A test.", (CLIENT_UP, CLIENT_UP))


def runner_with_exporter(harness: SimHarness, up: int) -> IncidentRunner:
    """Return a runner at Nomad's own pace, whose exporter always shows this value of ``nomad_agent_up``."""

    async def fetch(_: str) -> str:
        return f'nomad_agent_up{{agent="c1"}} {up}\n'

    return IncidentRunner(harness.server, harness.api, 1.0, harness.output.append, fetch)


def test_step_is_over_as_soon_as_all_checks_are_ticked() -> None:
    async def scenario(harness: SimHarness) -> None:
        runner = runner_with_exporter(harness, up=1)
        for number in (1, 2):
            await runner.run_step(WATCHED, number)
            while runner.seconds_to_wait:
                await asyncio.sleep(0)

        assert runner.outcome == COMPLETE

    run_with_harness(scenario)


def test_check_that_never_ticks_delays_the_next_step_and_prevents_completion() -> None:
    async def scenario(harness: SimHarness) -> None:
        runner = runner_with_exporter(harness, up=0)
        for number in (1, 2):
            await runner.run_step(WATCHED, number)
            await harness.later(CLIENT_UP.duration)
            assert runner.seconds_to_wait
            await harness.later(runner.seconds_to_wait)

        assert runner.outcome == UNCONFIRMED

    run_with_harness(scenario)


def test_incident_waits_until_all_servers_are_voters() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, KILLED, 1, 2)
        await harness.runner.repair()
        await harness.later(1.0)
        with pytest.raises(ConflictError, match=r"not a voter yet: s\d\.global; wait for autopilot"):
            await harness.runner.run_step(KILLED, 1)
        await harness.later(PROMOTION)
        await harness.runner.run_step(KILLED, 1)

    run_with_harness(scenario)


def test_only_one_incident_runs_until_it_is_stopped() -> None:
    async def scenario(harness: SimHarness) -> None:
        runner = IncidentRunner(harness.server, harness.api, 1.0, harness.output.append)
        runner.start(KILLED, after=60.0)
        for number in (1, 2):
            with pytest.raises(ConflictError, match="leader-killed is running"):
                await runner.run_step(INCIDENTS["quorum-lost"], number)
        with pytest.raises(ConflictError, match="leader-killed is running"):
            runner.start(KILLED)
        await runner.stop()

        assert not runner.is_running
        assert not harness.output

    run_with_harness(scenario)


def test_only_one_step_runs_at_a_time() -> None:
    async def scenario(harness: SimHarness) -> None:
        first = asyncio.create_task(harness.runner.run_step(KILLED, 1))
        await asyncio.sleep(0)
        with pytest.raises(ConflictError, match="a step is running"):
            await harness.runner.run_step(KILLED, 1)
        await first

    run_with_harness(scenario)


def test_refused_action_stops_run() -> None:
    invalid = Incident("wrong", "A test.", (Step("A running client starts.", (Action("start", (Role.CLIENT,)),)),))

    async def scenario(harness: SimHarness) -> None:
        harness.runner.start(invalid)
        await wait_until_complete(harness)

        notice = (
            'wrong stopped: step 1 was refused at "start c1" (c1 is running). '
            "Repair everything, and start the incident again."
        )
        assert harness.output == [notice]
        page = await harness.ask("GET", "/", accept="text/html")
        assert "wrong, stopped</h2>" in page.text
        assert notice in html.unescape(page.text)
        assert "A running client starts." not in page.text

    run_with_harness(scenario)


def test_step_with_a_refused_action_is_not_done() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, FULL_RESTART, 1)
        client = harness.setup("c1")
        with socket.create_server((client.host, client.http)):
            refused = await harness.ask("POST", "/incidents/full-restart/2")
        progress = (await harness.ask("GET", "/incidents")).text

        assert refused.status == 409
        assert 'step 2 was refused at "start s' in refused.text
        assert "full-restart, step 1 of 2, stopped:" in progress
        assert FULL_RESTART.steps[1].description not in progress
        assert progress.endswith(refused.text)

    run_with_harness(scenario)


def test_run_that_is_refused_after_its_delay_is_shown_as_stopped() -> None:
    async def scenario(harness: SimHarness) -> None:
        harness.runner.start(KILLED)
        harness.cluster.kill("c1")
        await wait_until_complete(harness)

        assert "leader-killed, stopped:" in (await harness.ask("GET", "/incidents")).text

    run_with_harness(scenario)


@pytest.mark.parametrize(
    ("name", "path", "change"),
    [
        ("full-restart", "/c1/start", "start c1"),
        ("leader-killed", "/c1/pause", "pause c1"),
        ("service-down", "/jobs/repair", "jobs/repair"),
    ],
)
def test_change_by_hand_stops_incident_until_the_repair(name: str, path: str, change: str) -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.later(30.0)
        await play(harness, INCIDENTS[name], 1)
        await harness.ask("POST", path)
        refused = await harness.ask("POST", f"/incidents/{name}/2")
        page = await harness.ask("GET", "/", accept="text/html")

        assert refused.status == 409
        assert refused.text.startswith(f'{name} stopped: "{change}" was done by hand, so the steps no longer describe')
        assert ", stopped</h2>" in page.text
        assert "Next step" not in page.text

        await harness.runner.repair()
        await harness.later(60.0)
        await harness.runner.run_step(INCIDENTS[name], 1)

    run_with_harness(scenario)


def test_change_by_hand_stops_complete_run() -> None:
    async def scenario(harness: SimHarness) -> None:
        harness.runner.start(KILLED)
        while not harness.runner.progress:
            await asyncio.sleep(0)
        await harness.ask("POST", "/c1/kill")

        assert not harness.runner.is_running
        assert harness.output[-1].startswith("leader-killed stopped: ")

    run_with_harness(scenario, pace=1.0)


def test_refused_or_late_change_by_hand_stops_nothing() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, FULL_RESTART, 1)
        assert (await harness.ask("POST", "/c1/resume")).status == 409
        await play(harness, FULL_RESTART, 2)
        assert (await harness.ask("POST", "/c1/kill")).status == 200

        assert "full-restart, step 2 of 2, complete:" in (await harness.ask("GET", "/incidents")).text

    run_with_harness(scenario)


def test_new_server_joins_by_api_call() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, REPLACED, 1, 2, 3, 4)
        progress = harness.runner.progress
        assert progress
        new_server, leader = progress.role_map[Role.NEW_SERVER].name, progress.role_map[Role.LEADER].name

        assert new_server == "s4.global"
        assert not harness.cluster.world.agents[new_server].setup.retry_join
        assert new_server in harness.cluster.world.server(leader).gossip.members
        assert new_server in harness.runner.agents
        assert progress.role_map[Role.FOLLOWER].name not in harness.runner.agents

    run_with_harness(scenario)


def test_closed_output_does_not_stop_run() -> None:
    def closed_output(_: str) -> None:
        raise BrokenPipeError

    async def scenario(harness: SimHarness) -> None:
        runner = IncidentRunner(harness.server, harness.api, 1.0, closed_output)
        await runner.run_step(KILLED, 1)

        assert runner.progress
        assert runner.progress.position == "leader-killed, step 1 of 3"

    run_with_harness(scenario)


def test_new_server_is_refused_if_port_is_in_use() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, REPLACED, 1, 2, 3)
        setup = new_server_setup(harness.server.setups, "global")
        with (
            socket.create_server((setup.host, setup.http)),
            pytest.raises(ConflictError, match="Address already in use"),
        ):
            await harness.runner.run_step(REPLACED, 4)

        assert setup.full_name not in harness.runner.agents

    run_with_harness(scenario)


def test_cluster_faults_are_applied_once() -> None:
    async def scenario(harness: SimHarness) -> None:
        await play(harness, INCIDENTS["token-revoked"], 1)
        assert harness.api.acl.revoked
        await harness.runner.run_step(INCIDENTS["token-revoked"], 2)
        assert not harness.api.acl.revoked

    run_with_harness(scenario, acl=True)
