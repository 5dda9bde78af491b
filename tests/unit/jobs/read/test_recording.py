"""One read of a real Nomad 1.11.3, whose jobs were broken on purpose."""

import pytest

from nomad_exporter.jobs.read.model import JobKey
from tests.support.job_server import read_recording

JOBS, _ = read_recording()


def job(job_id, namespace="default"):
    return JOBS.by_key[JobKey(namespace, job_id)]


def test_every_job_is_read_and_no_run_is_a_job():
    assert len(JOBS.by_key) == 70
    assert JOBS.failure is None
    assert all(job.is_read and job.has_details for job in JOBS.by_key.values())
    assert not any("periodic-1" in key.id for key in JOBS.by_key)
    assert JOBS.namespaces == {"default": frozenset(), "shop": frozenset()}


@pytest.mark.parametrize(
    "job_id", ["-dash", ".", "..", "/lead", "50%2Fx", "a#b", "a+b", "a/../b", 'say"hi"', "x/scale", "заказы-日本語"]
)
def test_job_with_an_odd_id_has_its_own_counts(job_id):
    (group,) = job(job_id).groups
    assert (group.wanted, group.running) == (1, 1)


@pytest.mark.parametrize(
    ("key", "wanted", "running"),
    [(("web",), 3, 2), (("payments", "shop"), 2, 0), (("search",), 0, 0), (("frontend",), 2, 2), (("sys",), None, 3)],
)
def test_counts_are_those_of_the_specification_and_leave_out_canaries(key, wanted, running):
    (group,) = job(*key).groups
    assert (group.wanted, group.running) == (wanted, running)


@pytest.mark.parametrize(
    ("job_id", "status"),
    [
        ("api-crash", "failed"),
        ("api-norevert", "failed"),
        ("api-revert", "rolled_back"),
        ("frontend", "awaiting_promotion"),
        ("stuck-canary", "running"),
    ],
)
def test_deployment(job_id, status):
    assert job(job_id).deployment.status == status


@pytest.mark.parametrize(
    ("job_id", "reason"),
    [
        ("no-constraint", "constraint"),
        ("no-cores", "cpu"),
        ("no-cpu", "cpu"),
        ("no-csi", "volume"),
        ("no-datacenter", "no_nodes"),
        ("no-device", "device"),
        ("no-disk", "disk"),
        ("no-distinct", "constraint"),
        ("no-driver", "driver"),
        ("no-memory", "memory"),
        ("no-port", "network"),
        ("no-volume", "volume"),
        ("periodic-no-memory", "memory"),
        ("system-no-memory", "memory"),
    ],
)
def test_reason_for_a_failed_placement(job_id, reason):
    (group,) = job(job_id).groups
    assert group.placement_reason == reason


@pytest.mark.parametrize(
    ("job_id", "outcome"),
    [
        ("batch-ok", "success"),
        ("batch-retried", "success"),
        ("batch-failed", "failure"),
        ("batch-retried-failed", "failure"),
        ("batch-alloc-stopped", "failure"),
        ("batch-stopped", "unclear"),
        ("batch-no-memory", None),
        ("sysbatch-ok", "success"),
        ("sysbatch-one-failed", "failure"),
        ("sysbatch-no-node", "unplaced"),
    ],
)
def test_outcome_of_a_batch_job(job_id, outcome):
    ending = job(job_id).ending
    assert (ending and ending.outcome) == outcome


def test_system_job_is_missing_where_it_has_failed():
    assert job("log-shipper").missing_nodes == ("c2",)
    assert job("sys").missing_nodes == ()


def test_periodic_jobs():
    assert job("backup").runs.last_failure > job("backup").runs.last_success
    assert not job("cleanup").schedule.is_enabled
    assert job("report").schedule.prohibits_overlap
    assert job("report").runs.active == 1
    assert job("periodic-no-memory").schedule.time_zone == "Europe/Berlin"
    assert job("param-periodic").kind == "parameterized"
