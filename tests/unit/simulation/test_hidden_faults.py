"""A problem does not end because failed polls or a lost capability hide its fault."""

import json
import logging
from dataclasses import replace

import pytest

from nomad_exporter.nomad.sources import SELF
from nomad_sim.api.acl import JOB_COUNTING, JOB_READING, LIST_JOBS, in_namespace
from nomad_sim.job_faults import REPAIR, behave
from nomad_sim.model.jobs.catalogue import WEB
from nomad_sim.model.jobs.specs import Behavior, Key, Restart
from tests.simulation import transport
from tests.simulation.jobs import ClusterWithJobs
from tests.simulation.watched import WatchedCluster, listing, machines
from tests.support.clusters import followers, leader
from tests.support.profiles import share
from tests.support.scraping import parse_page
from tests.support.sim_requests import JOB_READER

pytestmark = [
    pytest.mark.slow,  # Up to half an hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]


@pytest.fixture
def log(caplog):
    """Return a function that lists the values of one field in the log lines with a message."""
    caplog.set_level(logging.INFO)
    return lambda message, field: [each.fields.get(field) for each in caplog.records if each.getMessage() == message]


def due_alerts(page):
    samples = page.samples.get("nomad_alert_due_timestamp_seconds", ())
    return {labels["alert"] for labels, due in samples if due > 0 and "pending" not in labels}


@pytest.mark.parametrize(("is_leader_full", "line"), [(False, "cluster state unknown"), (True, "no leader")])
def test_lost_quorum_does_not_end_while_every_self_fails(log, is_leader_full, line):
    with WatchedCluster(machines(clients=0)) as watched:
        exporter = watched.start_exporter(listing(watched.setups))
        watched.watch(1)
        first, second = followers(watched.cluster)
        full = [second, leader(watched.cluster) if is_leader_full else first]
        for name in full:
            watched.cluster.fill_disk(name)
        watched.watch(2)

        watched.datacenter.failing = {(setup.full_name, SELF.path): "500" for setup in watched.setups}
        watched.watch(4)
        assert "quorum_lost" not in log("problem ended", "kind")
        assert log(line, "message")[-1].startswith("The exporter cannot tell whether the cluster has a quorum.")
        assert "NomadQuorumLost" in due_alerts(parse_page(exporter.get_page("/metrics")))

        watched.datacenter.failing = {}
        for name in full:
            watched.cluster.free_disk(name)
        watched.watch(3)
        assert "quorum_lost" in log("problem ended", "kind")
        assert not due_alerts(parse_page(exporter.get_page("/metrics")))


def fail_once(watched, exporter, name, probe="/health/problems"):
    """Fail one poll of a server's ``self``. Return whether a probe passes in each second after that."""
    passes = []
    watched.datacenter.failing[name, SELF.path] = "500"
    for second in range(1, 46):
        watched.watch(1 / 60)
        passes.append(exporter.get_page(probe) is not None)
        if second == 15:
            watched.datacenter.failing.clear()
    return passes


@pytest.mark.parametrize("monitored", [2, 3])
def test_one_failed_poll_of_a_healthy_server_is_no_problem(log, monitored):
    with WatchedCluster(machines(clients=0)) as watched:
        setups = watched.setups[-monitored:]
        exporter = watched.start_exporter(listing(setups))
        watched.watch(11)

        for setup in setups:
            assert all(fail_once(watched, exporter, setup.full_name))
        assert not log("problem confirmed", "kind")


@pytest.mark.ci
def test_one_failed_poll_does_not_end_the_problem_of_a_missing_voter(log):
    with WatchedCluster(machines(servers=5, clients=0)) as watched:
        gone, other, *_ = followers(watched.cluster)
        watched.cluster.leave(gone)
        exporter = watched.start_exporter(listing(setup for setup in watched.setups if setup.full_name != gone))
        watched.watch(22)

        assert not any(fail_once(watched, exporter, other))
        assert log("problem confirmed", "kind") == ["voters_missing"]
        assert not log("problem ended", "kind")


@pytest.mark.ci
def test_one_failed_poll_in_a_degraded_cluster_is_not_critical():
    probe = "/health/problems?severity=critical"
    with WatchedCluster(machines(servers=5, clients=0)) as watched:
        exporter = watched.start_exporter(listing(watched.setups))
        full, first, second, _ = followers(watched.cluster)
        watched.cluster.fill_disk(full)
        watched.watch(12)
        assert all(fail_once(watched, exporter, first, probe))

        # With two such polls, the majority is in doubt.
        watched.datacenter.failing[second, SELF.path] = "500"
        assert not all(fail_once(watched, exporter, first, probe))


REDUCED_POLICIES = {
    "counts": JOB_COUNTING,
    "list": frozenset({LIST_JOBS}),
    "another namespace": JOB_COUNTING | in_namespace("shop", JOB_READING),
}


@pytest.fixture
def world(tmp_path):
    started = ClusterWithJobs(tmp_path)
    yield started
    started.stop()


def job_problems(exporter):
    problems = json.loads(exporter.get("/health/problems")[1])["problems"]
    return {(each["kind"], each["nomad_job"]) for each in problems if each["nomad_job"] and each["confirmed"]}


def with_hidden_fault(world, policy):
    """Return an exporter that has confirmed a crash loop, which counts do not show, and then lost ``read-job``."""
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.inject("leak-memory")
    world.pass_time(420)
    assert job_problems(exporter) == {("job_down", "web")}
    world.set_policy(JOB_READER, REDUCED_POLICIES[policy])
    return exporter


def assert_web_stays_down(world, exporter, seconds):
    for _ in range(seconds // 10):
        world.pass_time(10)
        assert job_problems(exporter) == {("job_down", "web")}
        assert exporter.get("/health/jobs?job=web")[0] == 503
    assert "NomadJobDown" in due_alerts(exporter.metrics())


@pytest.mark.parametrize("policy", share(REDUCED_POLICIES))
def test_job_stays_down_while_the_token_has_lost_read_job(world, log, policy):
    exporter = with_hidden_fault(world, policy)
    assert_web_stays_down(world, exporter, 180)
    assert "has lost read-job" in exporter.get("/health/problems")[1]

    world.set_policy(JOB_READER, JOB_READING)
    assert_web_stays_down(world, exporter, 60)
    assert exporter.states()["default/web"] == "crash_looping"
    assert "job_down" not in log("problem ended", "kind")

    world.inject(REPAIR)
    world.pass_time(420)
    assert exporter.probe("/health/problems") == (200, "ok")


@pytest.mark.ci
def test_loss_of_read_job_keeps_only_the_faults_of_jobs_that_still_exist(world):
    exporter = with_hidden_fault(world, "another namespace")
    world.pass_time(60)
    assert exporter.states()["default/api"] == "running"

    world.cluster.jobs_of_first_region().purge(WEB.key)
    world.pass_time(60)
    assert exporter.probe("/health/problems") == (200, "ok")


@pytest.mark.ci
def test_hidden_fault_that_was_not_confirmed_raises_no_alert_and_hides_none(world):
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.pass_time(70)
    behave(WEB.key, Behavior.EXITS)(world.cluster.jobs_of_first_region())
    world.pass_time(30)
    assert exporter.states()["default/web"] == "not_running"

    world.set_policy(JOB_READER, REDUCED_POLICIES["another namespace"])
    world.inject(REPAIR)
    world.pass_time(300)
    assert not due_alerts(exporter.metrics())

    world.inject("crash-one")
    seen = set()
    for _ in range(10):  # A read that meets a short-lived replacement begins the wait anew.
        world.pass_time(60)
        seen |= due_alerts(exporter.metrics())
    assert seen == {"NomadJobDegraded"}


TEAMS = [replace(WEB.with_groups(count=1), key=Key(f"team-{number:02}", "app")) for number in range(30)]


def let_teams_behave(world, behavior):
    for spec in TEAMS:
        behave(spec.key, behavior, restart=Restart.FOR_EVER)(world.cluster.jobs_of_first_region())


def teams_that_are_down(exporter):
    problems = json.loads(exporter.get("/health/problems")[1])["problems"]
    return {each["nomad_namespace"] for each in problems if each["kind"] == "job_down" and each["confirmed"]}


@pytest.fixture
def distant_exporter(world, monkeypatch):
    """Return an exporter that has confirmed crash loops in more namespaces than one read has the time to check."""
    monkeypatch.setattr(transport, "LATENCY_SECONDS", 0.14)
    for spec in TEAMS:
        world.cluster.jobs_of_first_region().run(spec)
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.pass_time(180)
    assert exporter.probe("/health/jobs") == (200, "ok")
    let_teams_behave(world, Behavior.LEAKS)
    world.pass_time(600)
    assert len(teams_that_are_down(exporter)) == len(TEAMS)
    return exporter


@pytest.mark.ci
def test_faults_in_many_namespaces_end_with_their_repair(world, distant_exporter):
    let_teams_behave(world, Behavior.WORKS)
    for _ in range(20):
        world.pass_time(30)
        assert "has lost read-job" not in distant_exporter.get("/health/problems")[1]
    assert distant_exporter.probe("/health/problems") == (200, "ok")


@pytest.mark.ci
def test_faults_in_many_namespaces_outlast_the_loss_of_read_job(world, distant_exporter):
    world.set_policy(JOB_READER, REDUCED_POLICIES["another namespace"])
    for _ in range(20):
        world.pass_time(30)
        assert len(teams_that_are_down(distant_exporter)) == len(TEAMS)
        assert "running" not in {distant_exporter.states()[f"{spec.key.namespace}/app"] for spec in TEAMS}
