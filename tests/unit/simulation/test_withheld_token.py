"""An exporter whose token clients may not receive raises the alerts of any other exporter, and only one more."""

import pytest

from nomad_sim.api.acl import MANAGEMENT
from tests.simulation.jobs import ClusterWithJobs
from tests.support.sim_requests import JOB_READER, MONITOR

pytestmark = [pytest.mark.ci, pytest.mark.slow, pytest.mark.no_cover]

WIDE_TOKEN = "00000000-0000-4000-8000-0000000000aa"


@pytest.fixture
def world(tmp_path):
    world = ClusterWithJobs(tmp_path)
    world.set_policy(WIDE_TOKEN, MANAGEMENT)
    yield world
    world.stop()


def due_alerts(exporter):
    series = exporter.metrics().samples.get("nomad_alert_due_timestamp_seconds", ())
    return {labels["alert"] for labels, _ in series}


@pytest.mark.parametrize(
    ("dead", "alert"), [(["c1"], "NomadNodeDown"), (["s1.global", "s2.global", "s3.global"], "NomadQuorumLost")]
)
def test_only_the_refusal_is_a_further_alert(world, dead, alert):
    usual = world.start_exporter(MONITOR, JOB_READER)
    wide = world.start_exporter(WIDE_TOKEN, JOB_READER)
    world.pass_time(60)
    for agent in dead:
        world.cluster.kill(agent)
    world.pass_time(11 * 60)

    assert due_alerts(wide) - due_alerts(usual) == {"NomadAgentsRefused"}
    assert alert in due_alerts(wide)


def test_corrected_token_reaches_the_clients_without_a_restart(world):
    exporter = world.start_exporter(WIDE_TOKEN, JOB_READER)
    world.pass_time(60)
    assert exporter.probe("/health/ready?agent=c1") == (200, "ok")

    (exporter.folder / "token").write_text(MONITOR)
    world.pass_time(60)

    assert {labels["agent"] for labels, value in exporter.metrics().samples["nomad_agent_up"] if value} >= {"c1", "c2"}
    assert exporter.probe("/health/problems") == (200, "ok")
