"""The work that waits because its evaluations fail."""

import pytest

from nomad_exporter.jobs.read.backlog import BLOCKED_RETRY_SECONDS, RECENT_SECONDS
from nomad_exporter.jobs.read.model import EVALUATIONS_LIMIT
from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import START


@pytest.fixture(autouse=True)
def web(server):
    server.put("web")


def reach_limit(server, evaluation, failed):
    """Let an evaluation reach its delivery limit, and return its retry."""
    fields = {"TriggeredBy": "failed-follow-up", "PreviousEval": evaluation["ID"], "Wait": 360 * 10**9}
    retry = server.evaluate(evaluation["JobID"], failed, **fields)
    evaluation.update(
        Status="failed", NextEval=retry["ID"], ModifyTime=failed * 10**9, ModifyIndex=retry["CreateIndex"]
    )
    return retry


def fail_twice(server):
    return reach_limit(server, reach_limit(server, server.evaluate("web", START - 200), START - 160), START)


def reject(server, failed, retry="blocked", queued=1):
    server.put("web", summary={"Queued": 1})
    server.allocations["web"] = []
    fields = {"Status": "failed", "StatusDescription": "maximum attempts reached (5)", "BlockedEval": retry}
    server.evaluate("web", failed, ModifyTime=failed * 10**9, QueuedAllocations={"app": queued}, **fields)


def test_work_keeps_failing_from_its_failed_retry_until_a_retry_is_complete(server):
    retry = reach_limit(server, server.evaluate("web", START), START + 21)
    assert not server.read().backlog.keeps_failing

    retry = reach_limit(server, retry, START + 120)
    backlog = server.read(after=120).backlog
    assert (backlog.since, backlog.keeps_failing, backlog.are_plans_rejected) == (START, True, False)
    assert server.read(after=RECENT_SECONDS).backlog == backlog
    assert not server.paths_with("status=")

    server.complete(retry, START + 760)
    assert server.read().backlog is None


@pytest.mark.parametrize(("job_id", "has_ended"), [("web", True), ("other", False)])
def test_complete_evaluation_of_the_same_job_ends_the_wait_for_the_retry(server, job_id, has_ended):
    fail_twice(server)
    server.complete(server.evaluate(job_id, START + 10), START + 10)
    assert (server.read().backlog is None) is has_ended


def test_garbage_collection_changes_neither_the_start_nor_the_verdict(server):
    retry = fail_twice(server)
    server.read()
    server.evaluations = [retry]
    server.evaluations_index += 1
    backlog = server.read().backlog
    assert (backlog.since, backlog.keeps_failing) == (START - 200, True)


def test_retry_that_was_collected_before_it_was_read_has_failed_too(server):
    retry = reach_limit(server, server.evaluate("web", START), START + 21)
    server.read()
    server.evaluations = [reach_limit(server, retry, START + 120)]
    assert server.read(after=120).backlog.keeps_failing


def test_failures_of_a_purged_job_do_not_count(server):
    server.put("other")
    fail_twice(server)
    server.purge("web")
    assert server.read().backlog is None


def test_rejected_plans_keep_failing_only_if_they_are_a_minute_apart(server):
    reject(server, START)
    reject(server, START + 1)
    assert not server.read().backlog.keeps_failing
    reject(server, START + 60)
    backlog = server.read().backlog
    assert (backlog.keeps_failing, backlog.are_plans_rejected) == (True, True)
    assert server.read(after=BLOCKED_RETRY_SECONDS).backlog is None


def test_rejected_plan_with_nothing_to_place_does_not_count(server):
    reject(server, START, queued=0)
    reject(server, START)
    server.evaluations[-1]["FailedTGAllocs"] = {"app": {}}
    assert server.read().backlog is None


def test_failure_without_a_retry_counts_only_if_it_is_repeated_and_recent(server):
    reject(server, START, retry="")
    assert server.read().backlog is None
    reject(server, START + 60, retry="")
    assert server.read().backlog.keeps_failing
    assert server.read(after=RECENT_SECONDS).backlog is None


def test_failure_before_the_listed_completions_counts_only_with_a_pending_retry(server):
    reject(server, START - 60)
    reach_limit(server, server.evaluate("web", START), START)
    for _ in range(EVALUATIONS_LIMIT):
        server.complete(server.evaluate("other", START), START)
    assert server.read().backlog.evaluations == 1


def test_other_work_that_waits_joins_the_failures_until_the_queue_stands_still(server):
    fail_twice(server)
    server.evaluate("other", START)
    for is_failing in (True, False):
        backlog = server.read().backlog
        assert backlog.has_failed is is_failing
        assert {key.id for key in backlog.jobs} == {"web", "other"}


@pytest.mark.parametrize("path", ["status=failed", "status=complete"])
def test_failed_request_is_reported_and_ends_nothing(server, path):
    fail_twice(server)
    backlog = server.read().backlog
    server.evaluations_index += 1
    server.faults[path] = Reply(500, b"rpc error")
    jobs = server.read()
    assert (jobs.backlog, jobs.failure.status) == (backlog, 500)
