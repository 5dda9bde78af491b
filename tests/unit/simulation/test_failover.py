"""Jobs after an election or with a long grace, while Nomad lists the allocations of a dead client as running."""

import json
from dataclasses import replace

import pytest

from nomad_sim.faults import inject_job_fault
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.jobs.catalogue import LOG_SHIPPER
from tests.simulation.exporter import respond
from tests.simulation.jobs import COUNTS_TOKEN, DB, ClusterWithJobs
from tests.simulation.machines import address_of
from tests.simulation.watched import WatchedCluster, discovering, listing, machines
from tests.support.clusters import followers, leader
from tests.support.scraping import parse_page

pytestmark = [
    pytest.mark.slow,  # Up to half an hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

SILENT = "on_silent_client"


def start_db(watched):
    """Run a job with one allocation, and return the agent that has the allocation."""
    jobs = watched.cluster.jobs_of_first_region()
    jobs.run(DB)
    watched.watch(1)
    [allocation] = jobs.job(DB.key).live
    return next(setup for setup in watched.setups if setup.id == allocation.node_id)


def states(exporter):
    series = parse_page(exporter.get_page("/metrics")).samples.get("nomad_job_state", ())
    return {labels["nomad_job"]: labels["state"] for labels, _ in series}


def states_of_db(watched, exporter, minutes):
    """Let time pass, and return each state that the job has at a full second."""
    seen = set()
    for _ in range(round(minutes * 60)):
        watched.watch(1 / 60)
        seen.add(json.loads(respond(exporter.process, exporter.clock, "/health/jobs?job=db").body)["reason"])
    return seen


def elect_another_leader(watched):
    former = leader(watched.cluster)
    watched.cluster.kill(former)
    watched.watch(0.25)
    watched.cluster.start(former)


def test_job_on_a_client_that_dies_with_the_leader_is_unknown_until_nomad_notices():
    with WatchedCluster() as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(7)
        watched.cluster.kill(client.full_name)
        elect_another_leader(watched)
        watched.watch(0.5)

        assert states_of_db(watched, exporter, 4) == {SILENT}
        assert states(exporter)[LOG_SHIPPER.key.id] == "running"
        watched.watch(2)
        assert states(exporter)["db"] == "running"
        assert watched.cluster.jobs_of_first_region().job(DB.key).live[0].node_id != client.id


@pytest.mark.ci
@pytest.mark.parametrize("is_listed", [False, True])
@pytest.mark.parametrize("is_server", [False, True])
@pytest.mark.parametrize("die", [Cluster.kill, Cluster.pause])
def test_exporter_that_starts_after_the_election_never_calls_the_job_ok(die, is_server, is_listed):
    setups = machines(clients=0, client=True) if is_server else machines()
    with WatchedCluster(setups) as watched:
        client = start_db(watched)
        seed = next(setup for setup in setups if setup.server and setup.id != client.id)
        die(watched.cluster, client.full_name)
        former = leader(watched.cluster)
        if former != client.full_name:
            watched.cluster.kill(former)
            watched.cluster.start(former)
        watched.watch(1)
        config = discovering(address=f"http://{address_of(seed)}")
        if is_listed:
            config = {**listing(setups), "poll": {"jobs": True}}
            for agent in config["agents"]:
                agent["name"] = f"not-called-{agent['name']}"
        exporter = watched.start_exporter(config)

        assert states_of_db(watched, exporter, 2) - {"unread"} == {SILENT}


@pytest.mark.ci
def test_election_with_healthy_clients_changes_no_state():
    with WatchedCluster() as watched:
        start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        elect_another_leader(watched)

        assert states_of_db(watched, exporter, 3) == {"ok"}


@pytest.mark.ci
def test_client_behind_a_firewall_is_doubted_only_until_it_has_proven_its_heartbeats():
    with WatchedCluster() as watched:
        client = start_db(watched)
        watched.cluster.block_http(client.full_name)
        exporter = watched.start_exporter()
        watched.watch(1)
        assert states_of_db(watched, exporter, 4.5) == {SILENT}

        watched.watch(1.5)
        elect_another_leader(watched)
        assert states_of_db(watched, exporter, 3) == {"ok"}
        assert status_of(exporter, client) == ("client_unreachable", False)  # The new leader would not notice a death.


@pytest.mark.ci
def test_client_that_falls_silent_under_an_old_leader_changes_no_state_even_if_a_follower_restarts():
    with WatchedCluster() as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(7)
        watched.cluster.block_http(client.full_name)
        watched.cluster.kill(followers(watched.cluster)[0])

        assert states_of_db(watched, exporter, 3) == {"ok"}


@pytest.mark.ci
def test_restored_snapshot_voids_the_proof_of_heartbeats_for_six_minutes():
    with WatchedCluster() as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        watched.cluster.block_http(client.full_name)
        watched.watch(7)
        assert states(exporter)["db"] == "running"

        world = watched.cluster.world
        restored = {key: replace(node, modify_index=1) for key, node in world.nodes[client.region].items()}
        world.put_nodes(client.region, restored)
        watched.watch(0.75)
        assert states_of_db(watched, exporter, 5) == {SILENT}
        assert status_of(exporter, client) == ("client_silent", False)
        watched.watch(1.5)
        assert states(exporter)["db"] == "running"


def slow_machines(*names, **settings):
    """Return the usual machines, of which the named servers have these settings."""
    return [replace(setup, **settings) if setup.name in names else setup for setup in machines()]


def status_of(exporter, client):
    """Return the kind of a client's problem, and whether its texts claim that the client runs."""
    problems = json.loads(respond(exporter.process, exporter.clock, "/health/problems").body)["problems"]
    [problem] = [each for each in problems if each["kind"].startswith("client_") and client.name in each["title"]]
    return problem["kind"], "sends heartbeats" in problem["message"] or "Do not restart" in problem["remedy"]


@pytest.mark.ci
@pytest.mark.parametrize("is_restarted", [False, True])
def test_client_that_dies_under_an_old_leader_with_a_long_grace_never_counts_as_running(is_restarted):
    with WatchedCluster(slow_machines("s1", "s2", "s3", heartbeat_grace=900.0)) as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(7)
        watched.cluster.kill(client.full_name)
        if is_restarted:
            exporter.start()
        watched.watch(1)

        assert states_of_db(watched, exporter, 13.5) == {SILENT}
        assert status_of(exporter, client) == ("client_silent", False)
        assert states(exporter)[LOG_SHIPPER.key.id] == "running"
        watched.watch(2)
        assert states(exporter)["db"] == "running"
        assert watched.cluster.jobs_of_first_region().job(DB.key).live[0].node_id != client.id


@pytest.mark.ci
def test_long_failover_counts_only_from_the_election():
    with WatchedCluster(slow_machines("s1", "s2", "s3", failover_heartbeat_ttl=600.0)) as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        watched.cluster.block_http(client.full_name)
        watched.watch(1)

        assert states_of_db(watched, exporter, 8.5) == {SILENT}
        watched.watch(1.5)
        assert states(exporter)["db"] == "running"
        assert status_of(exporter, client) == ("client_unreachable", True)


@pytest.mark.ci
def test_grace_of_a_leader_that_no_longer_answers_still_counts():
    with WatchedCluster() as watched:
        name = leader(watched.cluster)
        agents = watched.cluster.world.agents
        agents[name] = agents[name]._replace(setup=replace(agents[name].setup, heartbeat_grace=3600.0))
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        watched.cluster.block_http(name)
        watched.cluster.kill(client.full_name)
        watched.watch(20)

        assert states(exporter)["db"] == SILENT


@pytest.mark.ci
def test_shorter_grace_does_not_turn_the_time_under_the_long_grace_into_proof():
    with WatchedCluster(slow_machines("s1", heartbeat_grace=3600.0)) as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        watched.cluster.block_http(client.full_name)
        watched.watch(8)
        servers = [setup for setup in watched.setups if setup.server]
        for setup in servers:
            watched.cluster.kill(setup.full_name)
        for setup in servers:
            watched.cluster.start(setup.full_name, replace(setup, heartbeat_grace=0.0))
        watched.watch(1)

        assert states_of_db(watched, exporter, 4.5) == {SILENT}
        watched.watch(2)
        assert states(exporter)["db"] == "running"


@pytest.mark.ci
def test_client_that_has_outlasted_a_long_grace_is_unreachable_but_may_have_died_since():
    with WatchedCluster(slow_machines("s1", heartbeat_grace=600.0)) as watched:
        client = start_db(watched)
        exporter = watched.start_exporter()
        watched.watch(1)
        watched.cluster.block_http(client.full_name)
        watched.watch(12.5)

        assert states(exporter)["db"] == "running"
        assert status_of(exporter, client) == ("client_unreachable", False)


@pytest.mark.ci
def test_crash_loop_that_began_in_an_outage_is_confirmed_a_minute_after_the_first_read():
    with WatchedCluster(machines(servers=1, clients=2)) as watched:
        exporter = watched.start_exporter()
        watched.watch(1)
        exporter.cut_off = set(watched.cluster.world.agents)
        inject_job_fault(watched.cluster, "crash-sidecar")
        watched.watch(5)
        exporter.cut_off = set()
        for _ in range(60):
            if states(exporter):
                break
            watched.watch(1 / 60)

        def is_confirmed():
            problems = json.loads(respond(exporter.process, exporter.clock, "/health/problems").body)["problems"]
            return next(problem["confirmed"] for problem in problems if problem["nomad_job"] == "cart")

        watched.watch(0.75)
        assert not is_confirmed()
        watched.watch(1)
        assert is_confirmed()


@pytest.mark.ci
def test_client_that_is_already_down_leaves_no_job_in_doubt_for_a_token_without_read_job(tmp_path):
    world = ClusterWithJobs(tmp_path)
    world.pass_time()
    world.cluster.kill("c2")
    world.pass_time(120)
    exporter = world.start_exporter(token=COUNTS_TOKEN)
    world.pass_time(60)
    found = exporter.states()
    world.stop()

    assert found["default/web"] == "running"
    assert SILENT not in found.values()
