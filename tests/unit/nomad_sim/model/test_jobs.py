"""The scheduler of the model: what becomes of jobs when nodes come and go, and under each fault."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_sim.faults import ConflictError, inject_job_fault
from nomad_sim.job_faults import JOB_FAULTS, REPAIR
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.jobs.catalogue import API, BACKUP, CART, LOG_SHIPPER, MIGRATE, PAYMENTS, STANDARD, TRANSCODE, WEB
from nomad_sim.model.jobs.specs import Behavior, Spec
from nomad_sim.model.jobs.state import Job
from nomad_sim.model.jobs.store import JobStore
from tests.support.clusters import calm_cluster, copied, pass_time
from tests.support.sim_requests import with_jobs


@pytest.fixture
def cluster() -> Cluster:
    return with_jobs()


def store(cluster: Cluster) -> JobStore:
    return cluster.jobs_of("c1").store


def job(cluster: Cluster, spec: Spec) -> Job:
    return store(cluster).by_key[spec.key]


def healthy(cluster: Cluster, spec: Spec) -> int:
    return sum(each.is_healthy is True for each in job(cluster, spec).live)


def node_ids(cluster: Cluster, spec: Spec) -> list[str]:
    return sorted(each.node_id for each in job(cluster, spec).live)


def run_results(cluster: Cluster) -> list[str]:
    return [each.status for run in store(cluster).runs_of(BACKUP.key) for each in run.allocations]


def inject(cluster: Cluster, fault: str, seconds: float = 0.0) -> None:
    inject_job_fault(cluster, fault)
    pass_time(cluster, seconds)


def assert_healthy(cluster: Cluster) -> None:
    assert [job(cluster, spec).spec for spec in STANDARD] == list(STANDARD)
    assert [healthy(cluster, spec) for spec in (WEB, API, PAYMENTS, CART, LOG_SHIPPER)] == [3, 2, 2, 2, 2]
    assert all(len(each.live) <= 3 and not each.queued for each in store(cluster).by_key.values())
    assert all(each.deployment.status == "successful" for each in store(cluster).by_key.values() if each.deployment)


def test_jobs_are_healthy_without_a_fault(cluster: Cluster) -> None:
    pass_time(cluster, 90.0)

    assert_healthy(cluster)
    assert run_results(cluster) == ["complete", "complete"]


def test_region_without_clients_has_no_jobs() -> None:
    cluster = calm_cluster(servers=1)
    pass_time(cluster, 5.0)

    assert cluster.jobs_of("s1.global").store.by_key == {}


def test_jobs_at_rest_move_no_index(cluster: Cluster) -> None:
    before = store(cluster)
    pass_time(cluster, 15.0)

    assert store(cluster) is before


def test_allocations_of_a_dead_client_move_and_its_system_job_returns(cluster: Cluster) -> None:
    cluster.kill("c1")
    pass_time(cluster, 60.0)
    assert node_ids(cluster, WEB) == ["id-global-c2"] * 3
    assert node_ids(cluster, LOG_SHIPPER) == ["id-global-c2"]
    assert job(cluster, LOG_SHIPPER).summary["app", "lost"] == 1

    cluster.start("c1")
    pass_time(cluster, 20.0)
    assert_healthy(cluster)


def test_services_wait_in_the_queue_while_no_client_is_left(cluster: Cluster) -> None:
    for name in ("c1", "c2"):
        cluster.kill(name)
    pass_time(cluster, 60.0)
    assert (job(cluster, WEB).status, job(cluster, WEB).queued) == ("pending", ("app",) * 3)
    assert (job(cluster, LOG_SHIPPER).status, job(cluster, LOG_SHIPPER).queued) == ("running", ())

    for name in ("c1", "c2"):
        cluster.start(name)
    pass_time(cluster, 20.0)
    assert_healthy(cluster)


def test_drain_moves_allocations_without_a_failure(cluster: Cluster) -> None:
    cluster.drain("c1")
    pass_time(cluster, 15.0)

    assert node_ids(cluster, WEB) == ["id-global-c2"] * 3
    assert {each.status for each in job(cluster, WEB).allocations} <= {"running", "complete"}


def test_nothing_is_scheduled_without_a_leader(cluster: Cluster) -> None:
    before = store(cluster)
    cluster.kill("s1.global")
    pass_time(cluster, 90.0)

    assert store(cluster) is before
    with pytest.raises(ConflictError, match="No cluster leader"):
        inject(cluster, "stop")


def test_failed_allocation_is_replaced_later_and_fails_again(cluster: Cluster) -> None:
    inject(cluster, "crash-one", 20.0)
    assert job(cluster, WEB).summary == {("app", "running"): 2, ("app", "failed"): 1}

    pass_time(cluster, 20.0)
    assert job(cluster, WEB).summary == {("app", "running"): 2, ("app", "failed"): 2}


def test_system_job_tries_again_only_when_any_node_changes(cluster: Cluster) -> None:
    inject(cluster, "fail-on-node", 40.0)
    assert job(cluster, LOG_SHIPPER).summary["app", "failed"] == 1

    cluster.set_eligibility("c1", eligible=False)
    pass_time(cluster, 5.0)
    assert [each.is_stopped for each in job(cluster, LOG_SHIPPER).allocations if each.status == "failed"] == [False] * 2


def test_fault_of_one_allocation_needs_an_allocation(cluster: Cluster) -> None:
    cluster.jobs_of("c1").run(replace(WEB, is_stopped=True))

    with pytest.raises(ConflictError, match="default/web runs nowhere"):
        inject(cluster, "crash-one")


def test_rolling_update_replaces_one_allocation_at_a_time(cluster: Cluster) -> None:
    inject(cluster, "deploy", 5.0)
    assert [each.release for each in job(cluster, API).live] == [1, 2]

    pass_time(cluster, 25.0)
    assert [each.release for each in job(cluster, API).live] == [2, 2]
    assert job(cluster, API).deployment.status == "successful"


def test_automatic_revert_hides_the_failure_behind_a_successful_deployment(cluster: Cluster) -> None:
    inject(cluster, "deploy-and-revert", 80.0)
    _, failed, revert = job(cluster, API).deployments

    assert failed.description == "Failed due to progress deadline - rolling back to job version 0"
    assert (failed.status, revert.status, healthy(cluster, API)) == ("failed", "successful", 2)


def test_deployment_that_places_nothing_runs_for_ever(cluster: Cluster) -> None:
    inject(cluster, "deploy-too-big", 90.0)
    api = job(cluster, API)

    assert (api.deployment.status, api.deployment.deadline) == ("running", None)
    assert api.summary == {("app", "running"): 2, ("app", "queued"): 1}


def test_canary_waits_for_its_promotion(cluster: Cluster) -> None:
    inject(cluster, "deploy-canary")
    with pytest.raises(ConflictError, match="no healthy canary"):
        inject(cluster, "promote")

    pass_time(cluster, 90.0)
    assert (job(cluster, API).deployment.status, healthy(cluster, API)) == ("running", 3)

    inject(cluster, "promote", 20.0)
    assert [each.release for each in job(cluster, API).live] == [2, 2]
    assert job(cluster, API).deployment.status == "successful"


def test_canary_of_a_failed_deployment_is_stopped(cluster: Cluster) -> None:
    cluster.jobs_of("c1").run(replace(API.with_groups(behavior=Behavior.FAILS_CHECK), release=2, has_canary=True))
    pass_time(cluster, 65.0)
    canary = job(cluster, API).allocations[-1]

    assert (canary.is_canary, canary.is_healthy, canary.status, canary.is_stopped) == (True, False, "complete", True)
    assert (job(cluster, API).deployment.status, healthy(cluster, API)) == ("failed", 2)


@pytest.mark.parametrize(
    ("fault", "results"),
    [("fail-runs", ["failed", "failed"]), ("hang-run", ["running"]), ("miss-launches", []), ("disable-schedule", [])],
)
def test_runs_of_two_minutes(cluster: Cluster, fault: str, results: list[str]) -> None:
    inject(cluster, fault, 90.0)

    assert run_results(cluster) == results
    assert job(cluster, BACKUP).status == "running"


def test_failing_task_does_not_enable_a_disabled_schedule(cluster: Cluster) -> None:
    inject(cluster, "disable-schedule")
    inject(cluster, "fail-runs", 30.0)

    assert run_results(cluster) == []


def test_garbage_collection_erases_evidence_but_no_counts(cluster: Cluster) -> None:
    for fault in ("crash-all", "fail-on-node", "fail-runs", "stop"):
        inject(cluster, fault)
    pass_time(cluster, 30.0)
    inject(cluster, "collect-garbage", 5.0)
    payments = job(cluster, PAYMENTS)

    assert (payments.status, payments.allocations, payments.deployments) == ("dead", (), ())
    assert payments.summary == {("app", "failed"): 2}
    assert [each.status for each in job(cluster, LOG_SHIPPER).allocations] == ["running"]
    assert (run_results(cluster), job(cluster, BACKUP).runs["dead"]) == ([], 1)
    assert not {CART.key, MIGRATE.key} & store(cluster).by_key.keys()


def test_garbage_collection_keeps_an_allocation_until_it_is_replaced(cluster: Cluster) -> None:
    inject(cluster, "crash-one", 40.0)
    inject(cluster, "collect-garbage")

    assert [each.status for each in job(cluster, WEB).allocations] == ["running", "running", "failed"]
    assert job(cluster, WEB).summary["app", "failed"] == 2


def test_only_old_garbage_is_collected_by_itself(cluster: Cluster) -> None:
    cluster.world.timing = replace(cluster.world.timing, gc_threshold=100.0)
    cluster.advance(310.0)

    assert [run.spec.key.id for run in store(cluster).runs_of(BACKUP.key)] == [
        "backup/periodic-240",
        "backup/periodic-300",
    ]


def test_paused_scheduler_places_nothing_until_it_is_resumed(cluster: Cluster) -> None:
    inject(cluster, "pause-scheduler", 0.0)
    inject(cluster, "deploy", 100.0)
    assert {each.version for each in job(cluster, API).live} == {0}
    assert [each.spec.key.id for each in store(cluster).by_key.values() if each.waits_since] == [
        "api",
        "backup/periodic-60",
    ]

    inject(cluster, "resume-scheduler", 40.0)
    assert {each.version for each in job(cluster, API).live} == {1}
    assert not any(each.waits_since for each in store(cluster).by_key.values())


@pytest.mark.parametrize("fault", sorted(JOB_FAULTS.keys() - {"promote", "restore-snapshot", REPAIR}))
def test_repair_ends_the_fault(cluster: Cluster, fault: str) -> None:
    inject(cluster, fault, 65.0)
    inject(cluster, REPAIR, 40.0 if "deploy" in fault else 85.0)

    assert_healthy(cluster)
    assert run_results(cluster)[-1] == "complete"
    assert all(run.summary == {("app", "complete"): 1} for run in store(cluster).runs_of(TRANSCODE.key)[-1:])


def test_scheduler_draws_no_random_numbers_and_writes_no_raft_entries(cluster: Cluster) -> None:
    busy = copied(cluster)
    inject(busy, "crash-one", 60.0)
    inject(cluster, "collect-garbage", 60.0)

    assert busy.world.rng.getstate() == cluster.world.rng.getstate()
    assert busy.world.agents == cluster.world.agents
