"""The work that waits for the scheduler, and the pause that may be its reason."""

from datetime import UTC, datetime

import pytest

from nomad_exporter.jobs.read.access import RECHECK_SECONDS
from nomad_exporter.jobs.read.backlog import OVERDUE_SECONDS
from nomad_exporter.jobs.read.model import EVALUATIONS_LIMIT, Backlog, JobKey
from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import CORE, EVERYTHING, START

WEB = JobKey("default", "web")
OPERATOR = EVERYTHING | {"operator:read"}
ERROR = Reply(500, b"rpc error")


@pytest.fixture(autouse=True)
def web(server):
    server.put("web")


def until(seconds):
    """Return a time after the start as Nomad writes ``WaitUntil``."""
    return datetime.fromtimestamp(START + seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.000000001Z")


def test_work_becomes_a_backlog_by_waiting_and_then_stays_equal(server):
    server.evaluate("web", START)
    assert server.read(after=OVERDUE_SECONDS - 1).backlog is None
    backlog = Backlog(since=START, evaluations=1, jobs=frozenset({WEB}), is_paused=None)
    assert server.read(after=1).backlog == backlog
    assert server.read().backlog == backlog
    assert not server.paths_with("status=pending")


def test_backlog_ends_when_its_work_is_done(server):
    evaluation = server.evaluate("web", START)
    server.read()
    server.complete(evaluation, START + 40)
    assert server.read().backlog is None


def test_first_read_knows_since_when_the_oldest_work_waits(server):
    server.evaluate("web", START - 600)
    server.evaluate("web", START + 29)
    server.evaluate("web", START - 700, WaitUntil=until(100))
    backlog = server.read().backlog
    assert (backlog.since, backlog.evaluations) == (START - 600, 2)


def test_delayed_work_waits_from_the_end_of_its_delay(server):
    server.evaluate("web", START - 600, WaitUntil=until(40))
    assert server.read().backlog is None
    assert server.read().backlog.since == START + 40


@pytest.mark.parametrize(
    "fields",
    [{"Status": "blocked"}, {"Wait": 60 * 10**9}, {"Wait": 10**9, "TriggeredBy": "rolling-update"}, {"CreateTime": 0}],
)
def test_work_that_is_not_known_to_be_due_is_no_backlog(server, fields):
    server.evaluate("web", START - 600, **fields)
    assert server.read().backlog is None
    assert len(server.paths_with("/v1/evaluations")) == 1
    assert not server.paths_with("/v1/operator")


def test_work_stays_due_between_its_deliveries(server):
    server.evaluate("web", START, Wait=20 * 10**9)
    assert server.read().backlog.since == START


def test_long_queue_is_a_backlog_only_from_its_last_progress(server):
    server.complete(server.evaluate("web", START - 600), START + 25)
    server.evaluate("web", START - 500)
    assert server.read().backlog is None
    assert server.read().backlog.since == START + 25


def test_queue_moves_if_overdue_work_is_gone_although_the_newest_evaluations_do_not_show_that(server):
    first = server.evaluate("web", START - 600)
    server.evaluate("web", START - 500)
    server.read()
    server.complete(first, START + 50)
    server.evaluations.remove(first)
    assert server.read().backlog is None


def test_work_that_is_done_at_once_does_not_hide_other_work_that_waits(server):
    server.evaluate("web", START - 600)
    server.complete(server.evaluate("other", START + 28), START + 29)
    assert server.read().backlog.since == START - 600


@pytest.mark.parametrize(
    ("job_id", "owner"),
    [
        ("web/periodic-1800000000", "web"),
        ("web/dispatch-1800000000-0123abcd/periodic-1800000060", "web"),
        ("web/periodic-report", "web/periodic-report"),
        ("purged", "purged"),
    ],
)
def test_work_for_a_run_counts_for_its_job(server, job_id, owner):
    server.put("web/periodic-report")
    server.evaluate(job_id, START)
    assert server.read().backlog.jobs == {JobKey("default", owner)}


def test_only_the_oldest_evaluations_of_a_huge_backlog_are_read(server):
    for number in range(EVALUATIONS_LIMIT + 1):
        server.evaluate("web", START - 5000 + number)
    backlog = server.read().backlog
    assert (backlog.since, backlog.evaluations) == (START - 5000, EVALUATIONS_LIMIT)
    assert len(server.paths_with("/v1/evaluations")) == 2


def test_evaluations_are_not_asked_for_without_read_job(server):
    server.token = {"*": CORE}
    server.evaluate("web", START)
    jobs = server.read()
    assert (jobs.backlog, jobs.failure) == (None, None)
    assert not server.paths_with("/v1/evaluations")


@pytest.mark.parametrize("path", ["/v1/evaluations", "status=complete"])
def test_failed_request_is_reported_and_ends_no_backlog(server, path):
    server.evaluate("web", START)
    backlog = server.read().backlog
    server.faults[path] = ERROR
    jobs = server.read()
    assert (jobs.backlog, jobs.failure.status) == (backlog, 500)


@pytest.mark.parametrize("is_paused", [True, False])
def test_pause_is_read_with_the_agent_token(server, is_paused):
    server.token = {"*": {"operator:read"}}
    server.jobs_token = {"*": EVERYTHING}
    server.is_paused = is_paused
    server.evaluate("web", START)
    assert server.read(has_jobs_token=True).backlog.is_paused is is_paused


def test_denied_pause_is_no_failure_and_is_asked_for_again_only_after_a_while(server):
    server.is_paused = True
    server.evaluate("web", START)
    assert server.read().failure is None
    server.token = {"*": OPERATOR}
    assert server.read().backlog.is_paused is None
    assert server.read(after=RECHECK_SECONDS).backlog.is_paused


def test_failed_request_for_the_pause_costs_only_the_pause(server):
    server.evaluate("web", START)
    server.faults["/v1/operator"] = ERROR
    jobs = server.read()
    assert (jobs.backlog.is_paused, jobs.failure) == (None, None)
