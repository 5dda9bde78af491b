"""The runs of parameterized jobs: only a few are read, however many were dispatched."""

import pytest

from nomad_exporter.jobs.read.run_lists import RUNS_LIMIT
from tests.support.job_server import START


@pytest.fixture
def parent(server):
    server.put("convert", summary={}, Type="batch", ParameterizedJob=True)
    return "convert"


def test_failed_run_counts_under_its_parent_until_a_later_run_succeeds(server, parent):
    server.put_dispatched(parent, START, Failed=1)
    assert server.read_job(parent).runs.is_failing
    assert len(server.previous.by_key) == 1

    server.put_dispatched(parent, START + 1, Complete=1)

    assert not server.read_job(parent).runs.is_failing


def test_job_at_rest_costs_no_request(server, parent):
    server.put_dispatched(parent, START, Complete=1)
    server.read()
    server.read()

    assert not server.paths_with("dispatch")


@pytest.mark.parametrize(("version", "paging"), [("1.8.0", "reverse=true&per_page"), ("1.4.14", "next_token=")])
def test_many_runs_cost_one_page_and_the_allocations_of_the_newest(server, parent, version, paging):
    for second in range(10 * RUNS_LIMIT):
        server.put_dispatched(parent, START + second, Complete=1)
    server.read(version=version)
    server.put_dispatched(parent, START + 1000, Failed=1)

    runs = server.read_job(parent, version=version).runs

    assert (runs.last_success, runs.last_failure) == (START + 10 * RUNS_LIMIT - 1, START + 1000)
    page, allocations = server.paths_with("dispatch-")
    assert paging in page
    assert str(START + 1000) in allocations


def test_newest_run_is_found_although_a_prefix_spoils_the_order_of_the_ids(server, parent):
    for second in range(2 * RUNS_LIMIT):
        server.put_dispatched(parent, START + second, Complete=1, id_prefix="z-")
    server.put_dispatched(parent, START + 1000, Failed=1, id_prefix="a-")

    assert not server.read_job(parent, version="1.8.0").is_read
    assert server.read_job(parent, version="1.8.0").runs.is_failing


def test_run_that_finds_no_client_shows_in_the_groups(server, parent):
    server.put_dispatched(parent, START, "pending", Queued=1)

    job = server.read_job(parent)

    assert (job.runs.active, job.groups[0].queued) == (1, 1)


def test_dispatched_schedule_that_fails_is_not_hidden_by_another(server):
    server.put("sync", summary={}, Type="batch", ParameterizedJob=True, Periodic=True)
    for offset, summary in enumerate([{"Failed": 1}, {"Complete": 1}]):
        copy = server.put_dispatched("sync", START + offset, "running")
        server.put_run(copy, START + 60 + offset, **summary)

    assert server.read_job("sync").runs.last_failure == START + 60
    assert server.read_job("sync").runs.is_failing
