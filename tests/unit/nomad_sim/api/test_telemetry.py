"""The telemetry of simulated agents, and the jobs that it shows."""

from dataclasses import replace

import pytest

from nomad_sim.api.routes import NomadApi
from nomad_sim.model.jobs.catalogue import CRASHES, LEAKS, TOO_BIG
from tests.support.clusters import client_setups, elected_cluster, followers, leader, pass_time, server_setups
from tests.support.sim_requests import respond
from tests.support.telemetry import NOT_RECORDED, parse, recorded_labels


@pytest.fixture
def cluster():
    servers = server_setups()
    found = elected_cluster(*servers, *client_setups(1, servers))
    pass_time(found, 30)
    for job in (TOO_BIG, CRASHES):
        found.jobs_of("c1").run(job)
    pass_time(found, 36)
    return found


def samples(cluster, agent):
    return parse(respond(NomadApi(cluster), agent, "GET /v1/metrics?format=prometheus").body.decode())


def values(cluster, agent, name, **labels):
    found = (each for each in samples(cluster, agent) if each.name.endswith(name))
    return [each.value for each in found if labels.items() <= each.labels.items()]


def test_names_and_labels_are_those_of_real_agents(cluster):
    real = recorded_labels()
    served = [each for agent in cluster.world.agents for each in samples(cluster, agent)]

    assert [each for each in served if each.name not in NOT_RECORDED and each.labels.keys() - real[each.name]] == []


def test_only_the_leader_has_the_summary(cluster):
    assert values(cluster, leader(cluster), "summary_queued", job="too-big") == [1]
    assert values(cluster, leader(cluster), "blocked_evals_job_cpu", job="too-big") == [16000]
    assert values(cluster, followers(cluster)[0], "summary_queued") == []


def test_allocation_fails_after_two_restarts(cluster):
    assert values(cluster, "c1", "allocs_restart", task_group="restarted") == [6]
    assert values(cluster, "c1", "allocs_restart", task_group="replaced") == [2]
    assert values(cluster, leader(cluster), "summary_failed", task_group="replaced") == [2]


def test_job_is_there_once(cluster):
    cluster.jobs_of("c1").run(CRASHES)

    assert values(cluster, leader(cluster), "summary_failed", task_group="replaced") == [2]


def test_counters_of_a_purged_job_stay_for_a_minute(cluster):
    cluster.jobs_of("c1").purge(TOO_BIG.key, CRASHES.key)
    pass_time(cluster, 59)
    assert values(cluster, leader(cluster), "", job="crashes") == []
    assert values(cluster, "c1", "allocs_complete") == [1, 1]

    pass_time(cluster, 2)
    assert values(cluster, "c1", "", job="crashes") == []


def test_job_needs_a_leader(cluster):
    cluster.kill(leader(cluster))

    with pytest.raises(LookupError, match="No cluster leader"):
        cluster.jobs_of("c1").run(TOO_BIG)


def test_task_with_a_leak_is_killed_once_a_minute(cluster):
    cluster.jobs_of("c1").run(LEAKS)
    pass_time(cluster, 59)
    assert values(cluster, "c1", "allocs_oom_killed") == []

    pass_time(cluster, 75)
    assert values(cluster, "c1", "allocs_oom_killed", job="leaks") == [2]
    assert values(cluster, "c1", "allocs_restart", job="leaks") == [2]
    assert values(cluster, leader(cluster), "summary_running", job="leaks") == [1]


def test_filter_removes_only_the_metrics_with_its_prefixes(cluster):
    before = {each.name for each in samples(cluster, "c1")}
    cluster.reload("c1", replace(cluster.world.agents["c1"].setup, blocked_metrics=("nomad.client.host.memory",)))
    after = {each.name for each in samples(cluster, "c1")}

    assert before - after == {"nomad_client_host_memory_available", "nomad_client_host_memory_total"}
