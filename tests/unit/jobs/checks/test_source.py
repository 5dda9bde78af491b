"""A whole read of checks: its requests to the server, and what it says about providers that are not monitored."""

import pytest

from nomad_exporter.jobs.checks.allocations import RESCAN_SECONDS
from nomad_exporter.jobs.checks.source import USAGE_SECONDS
from nomad_exporter.jobs.read.check_results import Omission, RegionChecks, as_outdated
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nomad.reply import Reply
from tests.support.answers import REFUSED
from tests.support.check_server import check
from tests.support.job_server import DENIED

NOTHING_ON = {"may_have_acls": True, "consul": None}


def test_read_at_rest_asks_the_server_only_for_the_index(server):
    server.run()
    server.read()
    assert len(server.paths_with("/v1/allocation/")) == 1
    server.read()
    assert [path for path, _ in server.requests] == server.paths_with("&prefix=")


def test_each_version_of_a_job_has_its_own_checks(server):
    server.run(count=1, checks=[check(on_update="ignore")])
    server.run(count=1, version=1)
    group = server.read_group()
    assert (group.allocations, group.passing, group.unknown) == (2, 1, 0)


def test_purged_job_does_not_lend_its_checks_to_a_new_job_of_the_same_version(server):
    [old] = server.run(count=1, checks=[check(on_update="ignore")])
    server.read()
    old.is_listed = False
    server.run(count=1)
    assert server.counts() == (1, 0, 0)


@pytest.mark.parametrize("reply", [Reply(500, b"rpc error"), DENIED])
def test_allocations_whose_job_cannot_be_read_are_unknown_and_keep_their_fault(server, reply):
    first, second = server.run()
    first.fail()
    server.read(2)
    first.version = second.version = 1
    server.faults["/v1/allocation/"] = reply
    job = server.read_job()
    assert (job.groups[0].failing, job.unknown) == (1, 2)
    assert job.failure.detail.startswith(f"HTTP {reply.status}")


def test_nomad_without_any_in_filters_lists_all_running_allocations(server):
    server.run()
    server.faults["TaskGroups"] = Reply(400, b"failed to read filter expression")
    assert server.counts() == (2, 0, 0)


def test_region_without_checks_is_not_scanned_again(server):
    server.read(consul=None)
    server.run(checks=[])
    server.now += USAGE_SECONDS
    server.read(consul=None)
    assert server.scans() == []
    server.read(consul=None)
    assert [path for path, _ in server.requests] == server.paths_with("&prefix=")


def test_first_check_of_a_region_is_read_at_once(server, provider):
    server.read()
    server.run("api", checks=[])
    server.read()
    server.run(provider=provider)
    assert server.counts() == (2, 0, 0)


@pytest.mark.parametrize("reply", [Reply(400, b"failed to read filter expression"), DENIED])
def test_allocations_are_scanned_if_the_jobs_cannot_tell(server, reply):
    server.read()
    server.faults["/v1/jobs"] = reply
    server.run()
    assert server.counts() == (2, 0, 0)


@pytest.mark.parametrize("fields", [{"status": "pending"}, {"canary": True}])
def test_allocation_of_an_older_version_with_checks_counts_as_soon_as_it_serves(server, fields):
    [old] = server.run(count=1, is_outdated=True, **fields)
    assert server.read().region.by_job == {}
    old.status = "running"
    old.canary = False
    assert server.counts() == (1, 0, 0)


def test_version_that_had_checks_only_between_two_reads_is_found_by_a_later_scan(server):
    server.read()
    server.run(is_outdated=True)
    server.read()
    server.now += RESCAN_SECONDS
    assert server.counts() == (2, 0, 0)


def test_only_the_selected_jobs_are_read(server):
    server.run()
    server.run("api")
    server.read(jobs=JobOptions(only_id="api"))
    assert {each.job for each in server.asked()} == {"api"}


def test_read_fails_without_the_list_and_the_old_results_become_unknown(server):
    first, _ = server.run()
    first.fail()
    last_known = server.read(2).region
    server.faults["/v1/allocations"] = REFUSED
    assert server.read() == REFUSED
    [job] = as_outdated(last_known, REFUSED).by_job.values()
    assert (job.groups[0].passing, job.groups[0].failing, job.unknown, job.failure) == (0, 1, 2, REFUSED)


@pytest.mark.parametrize(
    ("used", "options", "omissions"),
    [
        ([], NOTHING_ON, {}),
        (["nomad"], NOTHING_ON, {"nomad": Omission.ACLS}),
        (["consul"], NOTHING_ON, {"consul": Omission.NO_CONSUL}),
        (["nomad", "consul"], {"wants_nomad": False}, {"nomad": Omission.SWITCHED_OFF}),
    ],
)
def test_provider_is_called_not_monitored_only_if_a_job_uses_it(server, used, options, omissions):
    for provider in used:
        server.run(provider, provider=provider)
    assert server.read(**options).region.omissions == omissions


def test_unmonitored_providers_cost_two_requests_a_minute(server):
    server.read(**NOTHING_ON)
    assert len(server.requests) == 2
    server.run()
    assert server.read(**NOTHING_ON).region.omissions == {}
    assert server.requests == []
    server.now += USAGE_SECONDS
    assert server.read(**NOTHING_ON).region.omissions == {"nomad": Omission.ACLS}


@pytest.mark.parametrize(("reply", "omissions"), [(Reply(400, b"no filter"), 2), (DENIED, 0)])
def test_provider_counts_as_used_if_the_server_cannot_tell_unless_read_job_is_missing(server, reply, omissions):
    server.faults["/v1/allocations"] = reply
    assert len(server.read(**NOTHING_ON).region.omissions) == omissions


def test_missing_permission_is_a_failure_only_if_the_user_has_asked_for_checks(server):
    server.faults["/v1/allocations"] = DENIED
    assert server.read(consul=None).region == RegionChecks()
    assert server.read(consul=None, wants_nomad=True).reason == server.read().reason == "unauthorized"


def test_old_nomad_is_not_asked(server):
    server.read(jobs=JobOptions(version="1.3.16"))
    assert server.requests == []
