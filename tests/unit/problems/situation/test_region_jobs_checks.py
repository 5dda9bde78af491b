"""How the newest read of service checks reaches the verdicts about jobs, and what happens when it gets old."""

from dataclasses import replace

import pytest

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.app.jobs import wire_jobs
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.problems.situation.region_jobs import region_checks, region_jobs
from nomad_exporter.regions.metrics import region_sections, render_listing
from nomad_exporter.regions.store import RegionStore
from tests.support.answers import REFUSED
from tests.support.check_server import CheckServer
from tests.support.pages import recorded
from tests.support.region_jobs import REGION, service
from tests.support.regions import ANY_SERVER, CONFIG
from tests.support.rendering import exposition
from tests.support.scraping import lines_of

SERVER = Agent("s1", Address("http", "10.0.0.1", 4646))
WEB = service("default/web")


class Stores:
    """The stores of an exporter that has read the job ``web``, of whose two allocations one fails a check."""

    def __init__(self):
        self.nomad = CheckServer()
        self.nomad.run()[0].fail()
        self.agents = Store([SERVER], render_agent)
        for source in (HEALTH, SELF):
            self.agents.record(SERVER, recorded(source, "2.0.5/healthy/s2-leader"))
        self.regions = RegionStore(render_listing)
        wired = wire_jobs(CONFIG, find_checks=lambda key: region_checks(key, self.agents, self.regions, self.nomad.now))
        self.regions.configure(replace(region_list, clusters=None) for region_list in wired)
        self.read_jobs()

    def read_jobs(self):
        self.regions.record(REGION, Reading(JOBS, Jobs(by_key={WEB.key: WEB}), self.nomad.now, 0.0), ANY_SERVER)

    def read_checks(self):
        self.nomad.read(2)
        self.regions.record(REGION, Reading(CHECKS, self.nomad.previous, self.nomad.now, 0.0), ANY_SERVER)

    def known(self):
        return region_jobs(REGION, self.agents, self.regions, self.nomad.now)


@pytest.fixture
def stores():
    return Stores()


def test_jobs_are_judged_again_after_a_read_of_checks_and_keep_their_age(stores):
    assert not stores.known().known.jobs.checks.is_current
    stores.read_checks()
    entry = stores.known()
    assert entry.known.by_key[WEB.key].verdict.state == "checks_failing"
    assert (entry.age, entry.checks_age) == (30.0, 0.0)


def test_fault_in_checks_that_are_read_after_an_outage_is_not_dated_before_it(stores):
    stores.nomad.now += 600
    stores.read_checks()
    stores.regions.configure(stores.regions.region_lists)  # As after each round of discovery.
    stores.read_jobs()

    judged = stores.known().known.by_key[WEB.key]
    assert (judged.verdict.state, judged.since) == ("checks_failing", stores.nomad.now.wall)


def test_metrics(stores):
    stores.read_checks()
    listings = [entry.rendered for entry in stores.regions.fresh_entries(stores.nomad.now)]
    page = exposition(region_sections(listings)).decode()
    region = 'nomad_cluster="default",nomad_region="global"'
    group = f'{region},nomad_namespace="default",nomad_job="web",task_group="app"'
    for line in (
        f"nomad_job_allocations_running{{{group}}} 2",
        f"nomad_job_allocations_failing_checks{{{group}}} 1",
        f"nomad_job_allocations_unknown_checks{{{group}}} 0",
        f'nomad_cluster_checks_monitored{{{region},provider="nomad"}} 1',
    ):
        assert line in lines_of(page)
    assert 'provider="consul"' not in page
    assert "shop" not in page


def test_outdated_results_are_unknown_with_the_failure_of_the_read_and_end_no_fault(stores):
    stores.read_checks()
    stores.nomad.now += 91.0
    stores.agents.record(SERVER, Reading(CHECKS, REFUSED, stores.nomad.now, 0.0))
    stores.read_jobs()
    judged = stores.known().known.by_key[WEB.key]
    assert (judged.verdict.state, judged.checks.unknown, judged.checks.failure) == ("checks_failing", 2, REFUSED)
    assert stores.known().checks_age is None
