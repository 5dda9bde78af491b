"""A read of the room: its requests, its limits, and when it keeps the previous result."""

import pytest

from nomad_exporter.drain.read import layout
from nomad_exporter.drain.room import read
from nomad_exporter.drain.room.model import MAX_CLIENTS, Exemption
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.reply import Reply
from tests.support.job_reports import job_key
from tests.unit.drain.room.regions import DB_IS_SHORT, Region, shortages_of, tight_region


def repaired():
    """Return a region that has got room for db, and the result from before."""
    region = tight_region()
    previous = region.read()
    region.add_client("c3")
    return region, previous


def fail_requests(region, path, reply):
    send = region.send
    region.send = lambda asked, *rest, **options: reply if asked.startswith(path) else send(asked, *rest, **options)


def test_new_result_replaces_the_previous_one():
    region, previous = repaired()

    assert shortages_of(region.read(previous)) == set()


def test_only_requests_about_nodes_lack_the_jobs_token():
    region = tight_region()

    region.read()

    assert {has_jobs_token for _, has_jobs_token in region.requests} == {True, False}
    assert all(has_jobs_token != path.startswith("/v1/node") for path, has_jobs_token in region.requests)


@pytest.mark.parametrize("path", ["/v1/allocations", "/v1/job/db", "/v1/node/", "/v1/nodes", "/v1/deployments"])
@pytest.mark.parametrize("reply", [Reply(403, b"Permission denied"), Reply(500, b"error"), Reply(200, b"<html>")])
def test_failed_read_keeps_the_previous_result_and_is_repeated(path, reply):
    region, previous = repaired()
    nodes = region.list_nodes()
    fail_requests(region, path, reply)

    room = region.read(previous, nodes=nodes)

    assert shortages_of(room) == DB_IS_SHORT
    assert room.failure
    assert room.outdated_at


@pytest.mark.parametrize(("status", "expected"), [(500, DB_IS_SHORT), (404, set())])
def test_only_a_lasting_doubt_about_preemption_leaves_out_a_job(status, expected):
    region = tight_region(Priority=10)
    previous = region.read()
    fail_requests(region, "/v1/operator/", Reply(status, b"error"))

    assert shortages_of(region.read(previous)) == expected


@pytest.mark.parametrize("change", [{"Status": "down"}, {"Drain": True, "SchedulingEligibility": "ineligible"}])
def test_read_that_meets_a_loss_or_a_drain_keeps_the_previous_result(change):
    region, previous = repaired()
    nodes = region.list_nodes()
    region.nodes["id-c2"] |= change

    room = region.read(previous, nodes=nodes)

    assert shortages_of(room) == DB_IS_SHORT
    assert room.outdated_at


def test_read_that_meets_a_new_deployment_keeps_the_previous_result():
    region, previous = repaired()
    region.update("db", "c3", memory=100)

    assert shortages_of(region.read(previous)) == DB_IS_SHORT


def test_only_changed_jobs_are_read_again(monkeypatch):
    indexes = {job_key("db"): 1, job_key("logs"): 2}
    monkeypatch.setattr(read, "specification_indexes", lambda _: indexes)
    region = tight_region()
    previous = region.read()
    indexes[job_key("logs")] = 3

    room = region.read(previous)

    assert [path.split("/")[3] for path, _ in region.requests if path.startswith("/v1/job/")] == ["logs"]
    assert shortages_of(room) == DB_IS_SHORT


def test_failed_read_keeps_the_jobs_that_it_has_read(monkeypatch):
    monkeypatch.setattr(read, "specification_indexes", lambda _: {job_key("db"): 1, job_key("logs"): 2})
    region = tight_region()
    fail_requests(region, "/v1/job/logs", Reply(500, b"error"))

    region.read(region.read())

    assert not any(path.startswith("/v1/job/db") for path, _ in region.requests)


@pytest.mark.parametrize(
    ("clients", "exemption"),
    [(1, Exemption.TOO_SMALL), (2, None), (MAX_CLIENTS, None), (MAX_CLIENTS + 1, Exemption.TOO_LARGE)],
)
def test_exempt_region_gets_no_request_and_no_result(clients, exemption):
    region = Region(*[1000] * clients)

    room = region.read(tight_region().read())

    assert room.exemption is exemption
    assert bool(region.requests) == bool(room.judged_at) == (exemption is None)
    assert not room.shortages


def test_region_with_too_many_jobs_is_refused_before_any_job_is_read(monkeypatch):
    monkeypatch.setattr(layout, "MAX_SINGLE_REQUESTS", 1)
    region = tight_region()

    assert region.read().failure.reason is FailureReason.TOO_LARGE
    assert len(region.requests) == 2
