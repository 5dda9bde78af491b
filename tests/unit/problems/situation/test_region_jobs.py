"""Why a region has no verdicts about its jobs."""

from dataclasses import replace

import pytest

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.jobs.judge.region import SWITCHED_OFF
from nomad_exporter.jobs.read.model import Jobs, Obstacle
from nomad_exporter.jobs.read.session import OBSTACLES
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nomad.agent import Address, Agent, RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.pages import NOW, app_state_of, failed, recorded
from tests.support.regions import ANY_SERVER, region_store

SERVER = Agent("s1", Address("http", "10.0.0.1", 4646))
REGION = RegionKey("default", "global")
MAX_AGE = 90.0


@pytest.fixture
def app_state():
    """Return the app state of one healthy server, whose jobs are to be read."""
    store = Store([SERVER], render_agent)
    for source in (HEALTH, SELF):
        store.record(SERVER, recorded(source, "2.0.5/healthy/s2-leader"))
    return app_state_of(store, regions=region_store(has_jobs=True, clusters=frozenset({"default"}), max_age=MAX_AGE))


def read(app_state, jobs):
    app_state.regions.record(REGION, Reading(JOBS, jobs, NOW, 0.0), ANY_SERVER)


def gap(app_state, seconds=0.0):
    (region,) = app_state.jobs(NOW + seconds)
    return region.known.reason, region.known.cause


def test_verdicts_are_shown_until_they_are_outdated(app_state):
    assert gap(app_state) == ("unread", "the first read has not ended")
    jobs = Jobs()
    read(app_state, jobs)
    (region,) = app_state.jobs(NOW + MAX_AGE)
    assert region.known.jobs.by_key is jobs.by_key
    assert region.age == MAX_AGE
    assert gap(app_state, MAX_AGE + 1) == ("outdated", "the next read has not ended")
    assert app_state.jobs(NOW + MAX_AGE + 1)[0].outdated is region.known


def test_gap_names_the_failure_of_the_read(app_state):
    app_state.store.record(SERVER, Reading(JOBS, Failure(FailureReason.TOO_LARGE, "more than 20000 jobs"), NOW, 0.0))
    assert gap(app_state) == ("unread", "the read has failed (too_large: more than 20000 jobs)")


def test_gap_says_if_no_server_can_be_asked(app_state):
    read(app_state, Jobs())
    app_state.store.record(SERVER, failed(HEALTH))
    assert gap(app_state, MAX_AGE + 1) == ("outdated", "no monitored server is known to reach a leader")


def test_missing_capability_is_named_whether_or_not_it_is_a_failure(app_state):
    expected = ("not_monitored", OBSTACLES[Obstacle.PERMISSION].detail)
    app_state.store.record(SERVER, Reading(JOBS, OBSTACLES[Obstacle.PERMISSION], NOW, 0.0))
    assert gap(app_state) == expected
    read(app_state, Jobs(obstacle=Obstacle.PERMISSION))
    assert gap(app_state) == expected


def test_cluster_without_a_known_server_and_without_jobs_is_not_left_out(app_state):
    app_state.store.replace([SERVER, Agent("c1", Address("http", "10.0.1.1", 4646), cluster="lab")])
    _, lab = replace(app_state, are_jobs_switched_off=True).jobs(NOW)
    assert (lab.region, lab.known.cause) == (RegionKey("lab", "unknown"), SWITCHED_OFF.cause)
