"""Nomad's own checks: what the answers of clients mean, and which allocations a read asks about."""

import pytest

from nomad_exporter.jobs.checks.nomad import CLIENT_SECONDS, MAX_REQUESTS
from nomad_exporter.jobs.checks.summary import MAX_RESULT_AGE
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.reply import Reply
from tests.support.check_server import INTERVAL, recorded

WITH_ACLS = {"jobs": JobOptions(has_jobs_token=True), "wants_nomad": True, "may_have_acls": True}


@pytest.mark.parametrize(
    ("answer", "failed", "is_passing"),
    [
        ("nomad-2.0.5/passing", set(), True),
        ("nomad-2.0.5/pending", set(), False),
        ("nomad-2.0.5/failing", {("web", "alive")}, False),
        ("nomad-1.4.14/timeout", {("web", "alive"), ("web", "port")}, False),
    ],
)
def test_real_answer(server, answer, failed, is_passing):
    [only] = server.run(count=1)
    server.faults["/v1/client/"] = recorded(answer)
    assert server.counts()[0] == is_passing
    result = server.previous.results["nomad"].by_id[only.id]
    assert {(streak.newest.service, streak.newest.name) for streak in result.streaks} == failed
    assert result.failure is None
    assert "MADE-UP" not in repr(server.previous)


@pytest.mark.parametrize(
    ("reply", "detail"),
    [
        (recorded("nomad-2.0.5/client-dead"), "not connected to the servers"),
        (recorded("nomad-2.0.5/unknown-allocation"), "HTTP 404"),
        (recorded("nomad-2.0.5/client-frozen"), "HTTP 500"),
        (recorded("nomad-2.0.5/forbidden"), "HTTP 403: token rejected, or without permission"),
        (recorded("nomad-2.0.5/none"), "no results for an allocation that has checks"),
        (Reply(200, b'{"a": {"Output": "MADE-UP"}}'), "response is not the expected JSON"),
    ],
)
def test_answer_without_results_is_unknown_and_names_the_client(server, reply, detail):
    server.run(count=1)
    assert server.counts() == (1, 0, 0)
    server.faults["/v1/client/"] = reply
    job = server.read_job(2)
    assert (job.groups[0].passing, job.unknown, job.failure.detail) == (0, 1, f"client c0: {detail}")


def test_unknown_status_does_not_pass(server):
    [only] = server.run(count=1)
    only.fail("surprising")
    assert server.counts(3)[0] == 0


def test_frozen_client_is_asked_once_and_ends_no_fault(server):
    failing, *_ = server.run(count=3, node="cold")
    server.run("api")
    failing.fail()
    server.read(2)
    server.frozen.add("cold")
    before = server.now
    assert server.counts() == (0, 1, 3)
    assert server.now.since(before) == INTERVAL + CLIENT_SECONDS
    assert server.counts(job="api", refresh_seconds=0.0) == (2, 0, 0)
    assert [each.job for each in server.asked()] == ["web", "api", "api"]

    server.frozen.clear()
    assert server.counts(2) == (2, 1, 0)


def test_many_frozen_clients_neither_starve_the_others_nor_overrun_the_timeout(server):
    for number in range(8):
        server.run(count=10, node=f"cold{number}")
        server.frozen.add(f"cold{number}")
    first, _ = server.run("api")
    server.read(3)
    first.fail()
    for _ in range(3):
        before = server.now
        counts = server.counts(job="api")
        assert server.now.since(before) <= INTERVAL + 10.0
    assert counts == (1, 1, 0)

    server.frozen -= {"cold7"}
    assert server.counts(4) == (10, 0, 70)


def test_error_about_one_allocation_does_not_hide_the_others_of_its_client(server):
    first, _ = server.run(node="c1")
    server.faults[f"{first.id}/checks"] = Reply(500, b"rpc error")
    assert server.counts() == (1, 0, 1)


def test_passing_checks_are_asked_about_in_every_second_read_unless_their_job_is_urgent(server):
    server.run("quiet", 1)
    server.run("critical", 1)
    [changed] = server.run("changed", 1)
    failing, _ = server.run("failing")
    failing.fail()
    server.read()
    changed.changed = server.now.wall
    options = {"is_critical": lambda key: key.id == "critical"}
    server.read(**options)
    assert [each.job for each in server.asked()] == ["failing", "failing", "critical", "changed"]
    server.read(**options)
    assert server.asked()[-1].job == "quiet"


@pytest.mark.ci
def test_each_of_1000_allocations_has_its_turn_within_a_minute_however_many_are_urgent(server):
    for each in server.run("failing", 600):
        each.fail()
    server.run("quiet", 400)
    server.read(4)
    asked = set()
    for _ in range(4):
        server.read()
        assert len(server.asked()) <= MAX_REQUESTS
        asked.update(each.id for each in server.asked())
    assert len(asked) == 1000


@pytest.mark.ci
def test_result_that_has_waited_too_long_for_its_turn_is_unknown(server):
    server.run(count=MAX_REQUESTS + 1)
    assert server.counts(2) == (MAX_REQUESTS + 1, 0, 0)
    oldest = server.read().oldest
    assert server.now.since(oldest) == INTERVAL
    server.now += MAX_RESULT_AGE
    job = server.read_job()
    assert (job.unknown, job.failure.reason) == (1, FailureReason.TOO_LARGE)


@pytest.mark.parametrize(
    ("wants_nomad", "may_have_acls", "tokens"),
    [
        (None, True, []),
        (False, False, []),
        (None, False, [False]),
        (True, False, [False]),
        (True, True, [Secret("jobs")]),
    ],
)
def test_jobs_token_is_passed_on_only_if_the_user_has_switched_checks_on(server, wants_nomad, may_have_acls, tokens):
    server.run(count=1)
    summed = server.read(jobs=JobOptions(has_jobs_token=True), wants_nomad=wants_nomad, may_have_acls=may_have_acls)
    assert tokens_passed_on(server) == tokens
    assert summed.region.is_token_passed_on == any(tokens)


def tokens_passed_on(server):
    return [with_jobs_token for path, with_jobs_token in server.requests if "/v1/client/" in path]


def test_jobs_token_that_may_write_is_not_passed_on_even_if_it_has_passed_before(server):
    server.run(count=1)
    server.read(**WITH_ACLS)
    server.capabilities.append("submit-job")

    job = server.read_job(2, **WITH_ACLS)

    assert tokens_passed_on(server) == []
    assert job.unknown == 1
    assert job.failure.detail == 'the jobs token has the right submit-job for namespace "*" from the policy jobs'

    server.capabilities.remove("submit-job")

    assert server.read_job(**WITH_ACLS).unknown == 0


def test_jobs_token_that_cannot_be_tested_is_not_passed_on(server):
    server.run(count=1)
    server.faults["/v1/acl/"] = Reply(403, b"Forbidden")

    assert server.read_job(**WITH_ACLS).failure.detail.startswith("cannot test the jobs token")
    assert tokens_passed_on(server) == []


def test_jobs_token_that_has_passed_serves_while_a_new_one_cannot_be_tested(server):
    server.run(count=1)
    server.read(**WITH_ACLS)
    server.jobs_token = "renewed"
    server.faults["/v1/acl/policy/"] = Reply(403, b"Forbidden")

    server.read(2, **WITH_ACLS)

    assert tokens_passed_on(server) == [Secret("jobs")]


def test_checks_are_unknown_with_acls_and_without_a_jobs_token(server):
    server.run(count=2)
    job = server.read_job(wants_nomad=True, may_have_acls=True)
    assert server.paths_with("/v1/client/") == []
    assert (job.unknown, job.failure.detail) == (2, "the request would have no jobs token")
