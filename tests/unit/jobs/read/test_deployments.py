"""Which deployment explains a job, and in which status."""

import copy

import pytest

from nomad_exporter.jobs.read.endpoints.deployments import FAILURE_SECONDS
from tests.support.job_server import START

ROLLING_BACK = "Failed due to progress deadline - rolling back to job version 0"
NOT_ROLLING_BACK = "Failed due to progress deadline - not rolling back to stable job version 0 as current job has same"


@pytest.fixture(autouse=True)
def web(server):
    server.put("web")


@pytest.mark.parametrize(
    ("status", "group", "expected"),
    [
        ("running", {}, "running"),
        ("running", {"DesiredCanaries": 2, "HealthyAllocs": 1}, "running"),
        ("running", {"DesiredCanaries": 2, "HealthyAllocs": 2}, "awaiting_promotion"),
        ("running", {"DesiredCanaries": 2, "HealthyAllocs": 2, "AutoPromote": True}, "running"),
        ("running", {"DesiredCanaries": 2, "HealthyAllocs": 2, "Promoted": True}, "running"),
        ("paused", {}, "paused"),
        ("blocked", {}, "waiting_for_region"),
    ],
)
def test_status(server, status, group, expected):
    server.deploy("web", status, group=group)
    assert server.read_job("web").deployment.status == expected


def test_failed_deployment_ends_with_the_next_version(server):
    server.deploy("web", "failed", StatusDescription=NOT_ROLLING_BACK)
    assert server.read_job("web").deployment.status == "failed"
    server.put("web", JobModifyIndex=server.index + 1)
    assert server.read_job("web").deployment is None


def test_rollback_lasts_until_a_user_changes_the_job(server):
    server.deploy("web", "failed", StatusDescription=ROLLING_BACK)
    server.put("web", JobModifyIndex=server.deployments_index)
    server.deploy("web", "running")
    assert server.read_job("web").deployment.status == "running"
    server.deployments.pop()
    server.deploy("web", "successful")
    assert server.read_job("web").deployment.status == "rolled_back"
    server.put("web", JobModifyIndex=server.index + 1)
    assert server.read_job("web").deployment is None


def test_rollback_that_nomad_collects_early_is_remembered_for_an_hour(server):
    server.deploy("web", "failed", StatusDescription=ROLLING_BACK)
    server.put("web", JobModifyIndex=server.deployments_index)
    server.deploy("web", "running")
    server.read()
    server.deployments.clear()
    server.deployments_index += 1
    assert server.read_job("web", after=FAILURE_SECONDS - 1).deployment.status == "rolled_back"
    assert server.read_job("web").deployment is None


def test_deployment_stays_failed_while_its_rollback_waits_for_promotion(server):
    canary = {"DesiredCanaries": 1, "HealthyAllocs": 1}
    server.deploy("web", "failed", StatusDescription=ROLLING_BACK, JobVersion=2)
    server.put("web", JobModifyIndex=server.deployments_index)
    server.deploy("web", "running", group=canary, JobVersion=3)
    deployment = server.read_job("web").deployment
    assert (deployment.status, deployment.version) == ("failed", 2)
    server.put("web", JobModifyIndex=server.index + 1)
    server.deploy("web", "running", group=canary, JobVersion=4)
    assert server.read_job("web").deployment.status == "awaiting_promotion"


def test_deployment_of_a_purged_job_does_not_count_for_its_namesake(server):
    server.deploy("web", "running")
    server.purge("web")
    server.put("web")
    assert server.read_job("web").deployment is None


def test_last_change_is_the_time_that_nomad_reports(server):
    server.deploy("web", "running", ModifyTime=(START - 900) * 10**9)
    assert server.read_job("web").deployment.last_change == START - 900


def test_last_change_of_a_deployment_without_times_is_when_the_exporter_saw_it(server):
    server.deploy("web", "running")
    assert server.read_job("web").deployment.last_change == START + 30
    server.deployments_index += 1
    assert server.read_job("web").deployment.last_change == START + 30
    server.deployments[0]["ModifyIndex"] += 1
    server.deployments_index += 1
    assert server.read_job("web").deployment.last_change == START + 90


def test_failure_that_nomad_collects_early_is_remembered_although_an_older_failure_is_still_listed(server):
    server.deploy("web", "failed", JobVersion=1)
    server.put("web", JobModifyIndex=server.index + 1)
    server.deploy("web", "failed", JobVersion=2)
    server.read()
    server.deployments.pop()
    server.deployments_index += 1
    assert server.read_job("web").deployment.version == 2


def test_failure_that_a_snapshot_restore_has_undone_is_forgotten(server):
    snapshot = (copy.deepcopy(server.jobs), server.index, server.deployments_index)
    server.put("web", JobModifyIndex=server.index + 1)
    server.deploy("web", "failed", JobVersion=1)
    assert server.read_job("web").deployment.status == "failed"
    server.jobs, server.index, server.deployments_index = snapshot
    server.deployments = []
    assert server.read_job("web").deployment is None


def test_counts_that_have_drifted_below_zero_count_as_zero(server):
    server.deploy("web", "running", group={"DesiredTotal": -1, "HealthyAllocs": -1})
    deployment = server.read_job("web").deployment
    assert (deployment.wanted, deployment.healthy) == (0, 0)


def test_deployment_has_its_id(server):
    server.deploy("web", "paused", ID="d41d8cd9")
    assert server.read_job("web").deployment.id == "d41d8cd9"
