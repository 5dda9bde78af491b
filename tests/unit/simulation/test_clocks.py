"""An exporter with a wrong clock reports what an exporter with the right clock reports."""

from email.utils import formatdate

import pytest

from tests.simulation import transport
from tests.simulation.jobs import ClusterWithJobs
from tests.support.answers import START
from tests.support.sim_requests import JOB_READER

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,  # Two exporters for six minutes of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

HOURS = 3 * 3600

INCIDENTS = {
    "jobs": (lambda world: world.inject("crash-loop", "deploy-canary", "miss-launches"), "periodic_job_overdue"),
    "checks": (lambda world: world.inject("fail-checks"), "job_down"),
    "scheduler": (lambda world: world.inject("pause-scheduler", "deploy"), "scheduling_stalled"),
    "nodes": (lambda world: [world.cluster.kill(name) for name in ("c1", "c2")], "node_lost"),
}


@pytest.fixture
def world(tmp_path):
    started = ClusterWithJobs(tmp_path, start=START.wall)
    yield started
    started.stop()


def problems(exporter):
    """Return the true start of each problem, by the values of its labels."""
    samples = exporter.metrics().samples.get("nomad_problem_start_timestamp_seconds", ())
    return {tuple(labels.values()): start - exporter.clock.ahead for labels, start in samples}


@pytest.mark.parametrize("name", INCIDENTS)
def test_clock_that_is_ahead_behind_or_stepped_changes_no_problem(world, name):
    begin, kind = INCIDENTS[name]
    right = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
    wrong = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True, clock_ahead=HOURS)
    world.pass_time(60)
    begin(world)

    for seconds in (HOURS, HOURS, HOURS, -HOURS, -HOURS, -HOURS) * 2:
        wrong.clock.ahead = seconds
        world.pass_time(25)
        assert problems(wrong) == pytest.approx(problems(right), abs=1)
    assert any({kind, "true"} <= set(labels) for labels in problems(right))


@pytest.mark.parametrize("seconds", [HOURS, -HOURS])
def test_step_of_nomads_clock_keeps_the_start_of_problems(world, seconds, monkeypatch, caplog):
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.pass_time(60)
    world.inject("crash-all")
    world.cluster.kill("c2")
    world.pass_time(100)

    def starts():
        samples = exporter.metrics().samples["nomad_problem_start_timestamp_seconds"]
        return [start for labels, start in samples if labels["kind"] == "node_lost" or "payments" in labels.values()]

    before = starts()
    monkeypatch.setattr(transport, "formatdate", lambda now, usegmt: formatdate(now + seconds, usegmt=usegmt))
    world.pass_time(45)

    assert len(before) == 2
    assert starts() == before
    assert "clocks differ" in caplog.text
