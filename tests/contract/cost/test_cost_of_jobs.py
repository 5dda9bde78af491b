"""What the jobs of the benchmark cost, counted in requests, bytes and the lines that Python executes."""

from __future__ import annotations

import gc
import json
from collections import Counter
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.app.jobs import REFRESH_INTERVALS, wire_jobs
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.source import read_checks
from nomad_exporter.jobs.conditions import BROKEN
from nomad_exporter.jobs.read.check_results import Provider, RegionChecks
from nomad_exporter.jobs.read.endpoints.placements import placements_request
from nomad_exporter.jobs.read.fact_kinds import SCALE_REFRESHES
from nomad_exporter.jobs.read.model import JobKey, Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.run_lists import RUNS_LIMIT
from nomad_exporter.jobs.read.session import MAX_SINGLE_REQUESTS
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_exporter.regions.metrics import region_sections, render_listing
from nomad_exporter.regions.store import RegionStore
from tests.support.pages import NOW
from tests.support.regions import ANY_SERVER, CONFIG
from tests.support.rendering import exposition
from tests.support.work import work
from tools.bench.job_model import Kind, Task, make_queued_service
from tools.bench.jobs import JobsAPI
from tools.bench.services import ServicesAPI

RECORDED_ALLOCATIONS = Path(__file__).parents[2] / "job_recordings" / "2.0.5-allocations.json"

REGION = RegionKey("default", "global")
INTERVAL = 30.0
CHECKS_INTERVAL = 15.0
TIMEOUT = 10.0

SMALL = 100
LARGE = 1000
MAX_GROWTH = 10.5
"""Maximum ratio of the work for ``LARGE`` and for ``SMALL`` numbers of jobs, which differ by a factor of 10."""

HEADER_BYTES = 220
"""The size of the status line and the headers with which Nomad answers a query."""

MAX_BYTES_AT_REST = 2 * (27_000 - 14_000)
"""A server may send 27 kB in 15 s, of which the polls of the agent need up to 14 kB. Jobs are read every 30 s."""

INDEXES = 4
"""Each read asks for the indexes of jobs, deployments, allocations and evaluations, and reads each changed list."""

LOOPS = 1000
SIZE_WITH_LOOPS = 1300
"""Of so many jobs, just over ``LOOPS`` are services."""

DISPATCHED = 10_000

exporter_work = partial(work, package="nomad_exporter")


class Region:
    """A server with ``size`` jobs, and a store that has read them once.

    ``paths`` and ``bodies`` are those of the newest read.
    """

    def __init__(self, size, version="2.0.5", make_api=JobsAPI):
        self.api = make_api(size, NOW.wall)
        self.options = JobOptions(version=version)
        self.now = NOW
        self.read_began = NOW
        self.seconds_per_request = 0.0
        self.paths = []
        self.bodies = []
        self.restart()
        self.read()

    def restart(self):
        """Forget all earlier reads."""
        self.store = RegionStore(render_listing)
        self.store.configure(
            replace(region_list, clusters=frozenset({REGION.cluster}))
            for region_list in [wire_nodes(CONFIG), *wire_jobs(CONFIG, find_checks=self._find_checks)]
        )

    @property
    def entry(self):
        (entry,) = (entry for entry in self.store.fresh_entries(self.now) if entry.listing.region_list.source is JOBS)
        return entry

    @property
    def verdicts(self):
        return {key: job.verdict for key, job in self.entry.listing.judgement.by_key.items()}

    @property
    def sent_bytes(self):
        """The size of all responses of the newest read, without compression."""
        return sum(HEADER_BYTES + len(body) for body in self.bodies)

    def read(self, changes=0):
        """Let one interval pass in which so many jobs change, and read, judge and render the jobs."""
        for _ in range(changes):
            self.api.change()
        self._read_after(INTERVAL, JOBS, read_jobs, self.options)

    def read_checks(self, provider):
        """Let one interval of checks pass, and read the checks of a provider. The store then judges the jobs again."""
        options = CheckOptions(
            jobs=self.options,
            may_have_acls=False,
            consul=self._send if provider is Provider.CONSUL else None,
            refresh_seconds=CHECKS_INTERVAL * REFRESH_INTERVALS,
        )
        self._read_after(CHECKS_INTERVAL, CHECKS, read_checks, options)

    def _read_after(self, seconds, source, read, options):
        self.read_began += seconds
        self.now = self.read_began
        self.paths = []
        self.bodies = []
        previous = self.store.get(REGION, source)
        answer = read(Session(self._send, lambda: self.now, TIMEOUT), options, previous.answer if previous else None)
        self.store.record(REGION, Reading(source, answer, self.now, 0.0), ANY_SERVER)

    def _find_checks(self, region):
        listing = self.store.get(region, CHECKS)
        return listing.judgement.region if listing else RegionChecks()

    def scrape(self):
        return exposition(region_sections([self.entry.rendered]))

    def _send(self, path, *_, **__):
        self.now += self.seconds_per_request
        self.paths.append(path)
        self.bodies.append(self.api.body(path))
        return Reply(200, self.bodies[-1], {b"x-nomad-index": b"%d" % self.api.index(path)})


def test_jobs_of_the_benchmark_are_read_and_judged_as_they_are_meant():
    judged = Region(SMALL).entry.listing.judgement

    assert judged.jobs.failure is None
    assert Counter(job.verdict.state for job in judged.by_key.values()) == {
        JobState.RUNNING: 80,
        JobState.PARTLY_RUNNING: 1,
        JobState.SUCCEEDED: 17,
        JobState.PARAMETERIZED: 2,
    }


def test_looping_allocation_of_the_benchmark_has_the_fields_and_the_size_of_a_real_one():
    (real,) = json.loads(RECORDED_ALLOCATIONS.read_text(encoding="utf-8"))["crash-loop"]
    api = JobsAPI(SMALL, NOW.wall)
    ((namespace, job_id),) = api.crash(1, NOW.wall)

    made_up = json.loads(api.body(f"/v1/job/{job_id}/allocations?namespace={namespace}"))[0]

    assert made_up.keys() == real.keys()
    assert len(json.dumps(made_up)) == pytest.approx(len(json.dumps(real)), rel=0.05)


@pytest.mark.ci
def test_read_at_rest_keeps_the_budget_of_requests_and_bytes():
    region = Region(LARGE)

    region.read()

    assert len(region.bodies) == INDEXES + SCALE_REFRESHES == 22
    assert region.sent_bytes < MAX_BYTES_AT_REST


def test_blocked_evaluations_are_read_again_only_if_an_evaluation_has_changed():
    region = Region(SMALL, make_api=partial(JobsAPI, make=make_queued_service))
    verdicts = region.verdicts

    region.read()
    at_rest = region.paths
    region.api._write("/v1/evaluations")
    region.read()

    assert [any("status=blocked" in path for path in paths) for paths in (at_rest, region.paths)] == [False, True]
    assert region.verdicts == verdicts
    assert {verdict.cause for verdict in verdicts.values()} == {"no_memory"}


@pytest.mark.parametrize("changes", [1, 50])
def test_each_change_costs_one_request_beside_the_four_lists(changes):
    region = Region(SMALL)
    region.read()
    at_rest = len(region.bodies)

    region.read(changes)

    assert len(region.bodies) == at_rest + INDEXES + changes


@pytest.mark.parametrize(("size", "lists"), [(SMALL, 1), (LARGE, 0)])
def test_only_a_small_region_is_asked_where_its_jobs_run_and_only_after_a_change(size, lists):
    region = Region(size)
    region.options = replace(region.options, silent_nodes={})

    region.read(changes=1)
    after_change = region.paths
    region.read()

    placements = f"{placements_request().path}&stale"
    assert [paths.count(placements) for paths in (after_change, region.paths)] == [lists, 0]
    assert bool(region.entry.listing.judgement.jobs.by_node) == bool(lists)


def read_during_crashes(region, number, task=Task.MAIN):
    """Let a task of so many jobs crash, read within the limits, and return the verdicts about these jobs."""
    keys = region.api.crash(number, region.read_began.wall + INTERVAL, task)
    region.read()
    assert len(region.paths) <= 2 * INDEXES + MAX_SINGLE_REQUESTS
    assert region.now.since(region.read_began) < TIMEOUT
    verdicts = region.verdicts
    return [verdicts[JobKey(*key)] for key in keys]


def count_causes(verdicts):
    return Counter((verdict.state, verdict.cause) for verdict in verdicts)


@pytest.mark.slow
@pytest.mark.ci
@pytest.mark.parametrize("task", Task)
def test_jobs_that_break_at_once_have_state_and_cause_after_one_read(task):
    region = Region(SIZE_WITH_LOOPS)

    verdicts = read_during_crashes(region, LOOPS, task)

    assert count_causes(verdicts) == {(JobState.CRASH_LOOPING, Cause.EXITED): LOOPS}


@pytest.mark.slow
@pytest.mark.full
def test_slow_server_gives_states_after_one_read_and_causes_after_four_while_the_jobs_keep_changing():
    region = Region(SIZE_WITH_LOOPS)
    region.seconds_per_request = 0.007  # The time of a read is just enough for one request about each job.

    first, *_, fourth = [read_during_crashes(region, LOOPS) for _ in range(4)]

    assert {verdict.condition for verdict in first} <= BROKEN
    assert count_causes(fourth) == {(JobState.CRASH_LOOPING, Cause.EXITED): LOOPS}


@pytest.mark.ci
def test_server_that_is_too_slow_for_one_request_about_each_job_starves_no_job():
    region = Region(SMALL)
    region.seconds_per_request = 0.15  # The time of a read is enough for 44 requests about single jobs.

    reads = [read_during_crashes(region, 70) for _ in range(8)]

    for verdicts in reads[3:]:
        assert count_causes(verdicts) == {(JobState.CRASH_LOOPING, Cause.EXITED): 70}


@pytest.mark.ci
def test_crash_loops_keep_no_other_job_unread_after_a_start_with_a_slow_server():
    region = Region(SMALL)
    region.seconds_per_request = 0.15
    region.restart()

    for _ in range(6):
        read_during_crashes(region, 70)

    assert JobState.UNREAD not in {verdict.state for verdict in region.verdicts.values()}


@pytest.mark.ci
def test_jobs_that_break_at_once_cause_only_one_scan_of_the_allocations():
    region = Region(SMALL)

    read_during_crashes(region, 70)

    lists = [path for path in region.paths if not path.startswith("/v1/job/")]
    scans = [path for path in lists if "&prefix=" not in path and "&per_page=1" not in path]
    assert [path.partition("?")[0] for path in scans] == ["/v1/jobs", "/v1/allocations"]


def cost_after_dispatches(number, kind, version):
    """Return the requests and the bytes of a read that finds one new run after so many earlier runs."""
    region = Region(SMALL, version)
    now = int(NOW.wall)
    region.api.dispatch(range(now - number, now), kind)
    region.read()
    region.api.dispatch([now], kind)
    region.read()
    assert region.entry.listing.judgement.jobs.failure is None
    return len(region.paths), region.sent_bytes


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "version"), [(Kind.ENDED_BATCH, "2.0.5"), (Kind.ENDED_BATCH, "1.4.14"), (Kind.QUEUED_BATCH, "2.0.5")]
)
def test_ten_thousand_dispatched_runs_cost_no_more_than_fifty(kind, version):
    few_requests, few_bytes = cost_after_dispatches(50, kind, version)

    requests, sent_bytes = cost_after_dispatches(DISPATCHED, kind, version)

    assert requests == few_requests
    assert sent_bytes < 1.01 * few_bytes  # The counts have more digits.


@pytest.mark.ci
@pytest.mark.slow
def test_first_read_of_ten_thousand_dispatched_runs_fetches_only_one_page():
    region = Region(SMALL)
    now = int(NOW.wall)
    region.api.dispatch(range(now - DISPATCHED, now), Kind.ENDED_BATCH)

    region.read()

    assert sum(body.count(b'"JobSummary"') for body in region.bodies if b"/dispatch-" in body) <= RUNS_LIMIT + 1


def test_nothing_is_judged_or_rendered_at_rest():
    region = Region(SMALL)
    before = region.entry

    region.read()

    assert region.entry.listing.judgement.by_key is before.listing.judgement.by_key
    assert region.entry.rendered is before.rendered


def test_change_renders_only_its_job():
    region = Region(SMALL)
    before = region.entry.rendered
    first_scrape = region.scrape()

    region.read(changes=1)

    after = region.entry.rendered
    assert sum(chunks is not before.item_chunks.get(job) for job, chunks in after.item_chunks.items()) == 1
    changed = set(region.scrape().splitlines()) - set(first_scrape.splitlines())
    assert {line.partition(b"{")[0] for line in changed} == {
        b"nomad_job_allocations_running",
        b"nomad_job_allocations_wanted",
    }


def test_new_list_shares_its_unchanged_jobs_and_runs_with_the_old_list():
    region = Region(SMALL)
    before = region.entry.listing.answer.memory.answers.job_list

    region.read(changes=3)

    after = region.entry.listing.answer.memory.answers.job_list
    assert sum(job is not before.jobs[key] for key, job in after.jobs.items()) == 3
    assert [runs[0] is before.runs[key][0] for key, runs in after.runs.items()] == [True] * 10


@pytest.mark.ci
def test_scrape_does_no_work_for_each_job():
    region = Region(LARGE)
    region.scrape()

    assert exporter_work(region.scrape) < LARGE


def work_of_reads(size):
    """Return the work of each kind of read."""
    region = Region(size)
    return {
        "first": exporter_work(partial(Region, size)),
        "at rest": exporter_work(region.read),
        "a tenth has changed": exporter_work(partial(region.read, size // 10)),
    }


@pytest.mark.ci
@pytest.mark.slow
def test_work_grows_no_faster_than_the_number_of_jobs():
    Region(SMALL)  # The first read imports modules.
    small = work_of_reads(SMALL)
    large = work_of_reads(LARGE)

    growth = {name: large[name] / small[name] for name in small}

    assert {name: ratio for name, ratio in growth.items() if ratio > MAX_GROWTH} == {}


@pytest.mark.ci
def test_reads_and_scrapes_leave_no_cycles_and_keep_no_earlier_read():
    region = Region(SMALL)
    region.scrape()
    gc.collect()
    gc.disable()
    try:
        reads_before = count_reads_in_memory()
        for _ in range(3):
            region.read(changes=10)
            region.scrape()
        reads_after = count_reads_in_memory()
        garbage = gc.collect()
    finally:
        gc.enable()

    assert garbage == 0
    assert reads_after == reads_before


def count_reads_in_memory():
    return sum(type(each) is Jobs for each in gc.get_objects())


# Service checks


def region_with_checks(allocations, provider):
    """Return a region in which so many allocations pass their checks. Only its jobs have been read."""
    return Region(allocations, make_api=lambda size, _now: ServicesAPI(size, provider, lambda: NOW))


def unknown_allocations(region):
    return region.entry.listing.judgement.tally.unknown_checks


@pytest.mark.slow
@pytest.mark.ci
def test_ten_thousand_allocations_are_asked_about_in_turn_with_500_requests_in_a_read():
    region = region_with_checks(10_000, Provider.NOMAD)
    asked = set()

    for _ in range(3):
        region.read_checks(Provider.NOMAD)
        forwarded = [path for path in region.paths if path.startswith("/v1/client/")]
        assert len(forwarded) == 500
        asked.update(forwarded)

    assert len(asked) == 1500
    assert unknown_allocations(region) == 10_000 - 1500


@pytest.mark.ci
def test_consul_costs_one_request_in_a_read_beside_the_index_of_allocations():
    region = region_with_checks(LARGE, Provider.CONSUL)
    region.read_checks(Provider.CONSUL)

    region.read_checks(Provider.CONSUL)

    assert [path.partition("?")[0] for path in region.paths] == ["/v1/allocations", "/v1/health/state/any"]
    assert region.bodies[0] == b"[]"
    assert unknown_allocations(region) == 0


@pytest.mark.ci
@pytest.mark.parametrize(("provider", "max_work"), [(Provider.NOMAD, 10), (Provider.CONSUL, 65)])
def test_allocation_that_keeps_passing_adds_little_work_to_a_read(provider, max_work):
    def work_at_rest(allocations):
        region = region_with_checks(allocations, provider)
        for _ in range(5):  # The sixth read asks 500 clients, or gets Consul's short list.
            region.read_checks(provider)
        assert unknown_allocations(region) == 0
        return exporter_work(partial(region.read_checks, provider))

    assert work_at_rest(2 * LARGE) - work_at_rest(LARGE) < max_work * LARGE


@pytest.mark.parametrize("provider", Provider)
def test_no_job_is_judged_or_rendered_while_all_checks_keep_passing(provider):
    region = region_with_checks(SMALL, provider)
    region.read_checks(provider)
    before = region.entry
    assert unknown_allocations(region) == 0

    for _ in range(2):  # Clients are asked in every second read.
        region.read_checks(provider)

    assert region.entry.listing.judgement.by_key is before.listing.judgement.by_key
    assert region.entry.rendered is before.rendered
