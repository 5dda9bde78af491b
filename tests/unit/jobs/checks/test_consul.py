"""Consul's checks. Counts are the passing, failing and unknown allocations."""

import json

import pytest

from nomad_exporter.jobs.checks.consul import MAX_NAMED
from nomad_exporter.jobs.read.check_results import Omission
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.reply import Reply
from tests.support.answers import REFUSED
from tests.support.check_server import Running, check, consul_check, recorded

SHORT_LIST = "serfHealth"


@pytest.fixture(params=[0, MAX_NAMED], ids=["long list", "short list"])
def web(server, request):
    """Two allocations whose checks were seen passing, in a small or a large region."""
    server.run("other", request.param, "consul")
    allocations = server.run(provider="consul")
    assert server.counts() == (2, 0, 0)
    return allocations


@pytest.mark.parametrize(("answer", "counts"), [("any", (2, 1, 0)), ("any-dead-agent", (0, 0, 3))])
def test_real_list(server, answer, counts):
    server.run(count=3, provider="consul", service="shop-${NAME}")
    body = recorded(f"consul-1.7.3/{answer}").body
    real_ids = [b"7cddb26c-83c9-ce35-2c2b-e1eecbbea84a", b"be618198-c1d5-20d5-d1bb-12ceb16705c7"]
    for real_id, own in zip([*real_ids, b"2ff61270-ef3d-5119-f9cc-0270bbef1213"], server.allocations, strict=True):
        body = body.replace(real_id, own.id.encode())
    server.faults["consul"] = Reply(200, body)
    assert server.counts(3) == counts
    assert "MADE-UP" not in repr(server.previous)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("outcome", "reason"),
    [
        (recorded("consul-1.7.3/critical-token-missing"), FailureReason.UNAUTHORIZED),
        (recorded("consul-1.7.3/critical-token-unknown"), FailureReason.UNAUTHORIZED),
        (REFUSED, FailureReason.REFUSED),
        (Reply(200, b"[]", {b"x-consul-knownleader": b"false"}), FailureReason.STATUS),
        (Reply(200, b"<html>"), FailureReason.DECODE),
    ],
)
def test_consul_that_shows_nothing_makes_its_checks_unknown_at_once_and_ends_no_fault(server, web, outcome, reason):
    server.run("api")
    web[0].fail()
    server.read(2)
    server.faults["consul"] = outcome
    job = server.read_job()
    assert (job.groups[0].passing, job.groups[0].failing, job.unknown) == (0, 1, 2)
    assert job.failure.reason is reason
    assert "onsul" in job.failure.remedy
    assert server.counts(job="api") == (2, 0, 0)

    del server.faults["consul"]
    assert server.counts() == (1, 1, 0)


def test_token_that_loses_only_the_services_does_not_see_health(server, web):
    server.consul_hides = ["_nomad-task-"]
    group = server.read_group()
    assert (group.passing, group.starting) == (0, len(web))
    assert server.counts(2) == (0, 0, len(web))


def test_token_that_still_sees_a_failing_service_does_not_see_the_health_of_the_others(server, web):
    web[0].fail()
    server.read(2)
    server.consul_hides = [each.id for each in server.allocations if each is not web[0]]
    group = server.read_group()
    assert (group.passing, group.failing) == (0, 1)


def test_passing_checks_that_vanish_stop_passing_within_a_minute_and_then_are_unknown(server, web):
    server.consul_hides = [web[1].id]
    assert server.read_group(4).passing == 1
    assert server.counts(2) == (1, 0, 1)


@pytest.mark.parametrize(
    ("headers", "reason"), [({}, "decode"), ({b"x-consul-results-filtered-by-acls": b"true"}, "unauthorized")]
)
def test_absent_checks_are_blamed_on_the_token_only_if_consul_says_so(server, headers, reason):
    [only] = server.run(count=1, provider="consul")
    agent = consul_check(only, "serfHealth", "passing", is_of_agent=True)
    server.faults["consul"] = Reply(200, json.dumps([agent]).encode(), headers)
    assert server.read_job().failure.reason == reason


def test_services_may_be_absent_for_the_shutdown_delay_of_their_group(server):
    [only] = server.run(count=1, provider="consul", shutdown_delay=60)
    server.read()
    server.consul_hides = [only.id]
    assert {server.read_group().starting for _ in range(6)} == {1}
    assert server.counts() == (0, 0, 1)


@pytest.mark.parametrize(("event", "state"), [("Restart Signaled", "running"), ("Restarting", "pending")])
def test_services_may_be_absent_for_as_long_as_their_task_restarts(server, event, state):
    [only] = server.run(count=1, provider="consul")
    server.read()
    only.task_state = state
    only.add_event(event, server.now)
    server.consul_hides = [only.id]
    assert {server.read_group().starting for _ in range(30)} == {1}


@pytest.mark.parametrize(("status", "counts"), [("critical", (1, 0, 1)), ("warning", (2, 0, 0))])
def test_no_service_passes_on_a_node_with_a_critical_check(server, web, status, counts):
    server.consul_checks.append(consul_check(web[1], "disk", status, is_of_agent=True))
    assert server.counts() == counts


@pytest.mark.parametrize(
    ("lifecycle", "unknown"),
    [(None, 1), ({"Sidecar": True}, 1), ({"Hook": "prestart"}, 0), ({"Hook": "poststop", "Sidecar": True}, 0)],
)
def test_allocation_passes_only_if_all_its_lasting_services_are_listed(server, lifecycle, unknown):
    hidden = {"Lifecycle": lifecycle, "Services": [{"Name": "admin", "Checks": [check()]}]}
    server.run(count=1, provider="consul", other_tasks=[hidden])
    assert server.counts(2) == (1 - unknown, 0, unknown)


@pytest.mark.ci
def test_failing_check_that_vanishes_has_not_recovered(server, web):
    web[1].fail()
    server.read(2)
    web[1].healthy = None
    web[1].changed = server.now.wall
    server.consul_hides = [web[1].id]
    assert {server.counts() for _ in range(19)} == {(1, 1, 0)}
    assert server.counts() == (1, 1, 1)


@pytest.mark.parametrize("has_left", [False, True])
def test_checks_of_a_dead_agent_are_unknown(server, web, has_left):
    server.consul_checks.append(consul_check(web[1], "serfHealth", is_of_agent=True))
    server.consul_hides = [f"consul-{web[1].node}"] if has_left else []
    # Without any entry of the agent, only the short list leaves the exporter knowing which agent is meant.
    is_agent_known = not has_left or len(server.allocations) > MAX_NAMED
    job = server.read_job(1 if is_agent_known else 3)
    assert (job.groups[0].passing, job.unknown) == (1, 1)
    is_dead = f"the Consul agent consul-{web[1].node} is not alive"
    assert job.failure.detail == (is_dead if is_agent_known else "Consul does not list the checks of some allocations")


@pytest.mark.parametrize(("check_id", "is_of_agent"), [("_node_maintenance", True), ("_service_maintenance:x", False)])
def test_maintenance_is_no_fault_even_if_the_service_is_down(server, web, check_id, is_of_agent):
    server.consul_checks.append(consul_check(web[1], check_id, is_of_agent=is_of_agent))
    web[1].fail()
    assert server.counts(4) == (1, 0, 0)


@pytest.mark.parametrize(
    ("on_update", "status", "failing", "warning"),
    [
        (["require_healthy"], "warning", 1, 1),
        (["ignore_warnings"], "warning", 0, 0),
        (["ignore_warnings"], "critical", 1, 0),
        (["ignore", "require_healthy"], "critical", 1, 0),
    ],
)
def test_on_update_decides_which_status_counts(server, on_update, status, failing, warning):
    checks = [check("[a]live", each) for each in on_update]
    [only] = server.run(count=1, provider="consul", checks=checks, service="shop-${NOMAD_ALLOC_INDEX}")
    only.fail(status, "[a]live")
    group = server.read_group(3)
    assert (group.failing, group.warning) == (failing, warning)


@pytest.mark.parametrize(("status", "starting"), [("critical", 1), ("warning", 0)])
def test_new_allocation_that_only_warns_already_serves(server, status, starting):
    server.start("consul").fail(status)
    group = server.read_group(3)
    assert (group.starting, group.failing) == (starting, 0)


def test_check_that_the_job_does_not_define_counts(server, web):
    server.consul_checks.append(consul_check(web[0], "Connect Sidecar Listening"))
    assert server.read_group(3).oldest_failure.name == "Connect Sidecar Listening"


def test_alias_check_of_a_sidecar_does_not_count(server, web):
    server.consul_checks.append({**consul_check(web[0], "Connect Sidecar Aliasing shop"), "Type": "alias"})
    assert server.counts(3) == (2, 0, 0)


def test_new_allocation_is_seen_at_once_and_is_not_missed_before(server, web):
    new = server.start("consul")
    server.consul_hides = [new.id]
    assert server.counts() == (len(web), 0, 0)
    server.consul_hides = []
    new.recover()
    assert server.counts() == (3, 0, 0)


def test_large_region_gets_the_long_list_once_a_minute_and_for_many_new_allocations(server):
    def is_long_list_read():
        server.read()
        [path] = server.paths_with("/v1/health/")
        return SHORT_LIST not in path

    server.run(count=MAX_NAMED + 1, provider="consul")
    assert [is_long_list_read() for _ in range(5)] == [True, False, False, False, True]
    server.run("api", MAX_NAMED + 1, "consul")
    assert [is_long_list_read(), is_long_list_read()] == [True, False]


def test_consul_that_knows_only_other_allocations_is_not_the_consul_of_the_region(server):
    [own] = server.run(count=1, provider="consul")
    server.consul_hides = [own.id]
    server.consul_checks.append(consul_check(Running("f" * 36, "other", "consul", "far"), "alive"))
    region = server.read(2).region
    assert (region.omissions, region.by_job) == ({"consul": Omission.OTHER_CONSUL}, {})
