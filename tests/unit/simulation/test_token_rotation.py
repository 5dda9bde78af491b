"""The line in the log for which the rotation of a token waits."""

import logging

import pytest

from nomad_sim.api.acl import JOB_READING, MANAGEMENT, MONITORING
from tests.simulation.jobs import ClusterWithJobs
from tests.support.sim_requests import JOB_READER, MONITOR, UNKNOWN_TOKEN

pytestmark = [pytest.mark.slow, pytest.mark.no_cover]

NEW_TOKEN = "00000000-0000-4000-8000-0000000000aa"
DOCUMENTED_SECONDS = 120


@pytest.fixture
def cluster(tmp_path, caplog):
    caplog.set_level(logging.INFO)
    cluster = ClusterWithJobs(tmp_path)
    yield cluster
    cluster.stop()


@pytest.fixture
def exporter(cluster):
    exporter = cluster.start_exporter(MONITOR, JOB_READER)
    cluster.pass_time(DOCUMENTED_SECONDS)
    return exporter


def kinds_in_use(records):
    return [record.fields["kind"] for record in records if record.message == "token is in use"]


@pytest.mark.usefixtures("exporter")
def test_each_token_has_one_line_at_the_start(caplog):
    assert sorted(kinds_in_use(caplog.get_records("setup"))) == ["agent", "jobs"]


@pytest.mark.parametrize(
    ("file", "kind", "old_token", "rights"),
    [("token", "agent", MONITOR, MONITORING), ("jobs-token", "jobs", JOB_READER, JOB_READING)],
)
def test_no_agent_receives_the_old_token_after_the_line(cluster, exporter, caplog, file, kind, old_token, rights):
    cluster.set_policy(NEW_TOKEN, rights)
    (exporter.folder / file).write_text(NEW_TOKEN)
    for _ in range(DOCUMENTED_SECONDS):
        cluster.pass_time(1)
        if kinds_in_use(caplog.records):
            break
    answers_before = len(exporter.answers)
    cluster.pass_time(DOCUMENTED_SECONDS)

    assert kinds_in_use(caplog.records) == [kind]
    assert [answer for answer in exporter.answers[answers_before:] if answer.token == old_token] == []


@pytest.mark.parametrize(
    ("file", "token"), [("token", UNKNOWN_TOKEN), ("token", NEW_TOKEN), ("jobs-token", UNKNOWN_TOKEN)]
)
def test_token_that_nomad_rejects_or_that_clients_do_not_get_has_no_line(cluster, exporter, caplog, file, token):
    cluster.set_policy(NEW_TOKEN, MANAGEMENT)
    (exporter.folder / file).write_text(token)
    cluster.pass_time(DOCUMENTED_SECONDS)

    assert kinds_in_use(caplog.records) == []


def test_cluster_without_acls_has_no_line(tmp_path, caplog):
    caplog.set_level(logging.INFO)
    cluster = ClusterWithJobs(tmp_path, has_acl=False)
    cluster.start_exporter(MONITOR, JOB_READER)
    cluster.pass_time(DOCUMENTED_SECONDS)
    cluster.stop()

    assert "agents found" in caplog.messages
    assert kinds_in_use(caplog.records) == []
