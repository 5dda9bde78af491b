"""What the allocations show about batch jobs and system jobs."""

import pytest

from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import BEFORE_ALL_JOBS, CORE, allocation, json_reply


def put_mixed_batch(server):
    server.put("import", Type="batch", Status="dead", summary={"Failed": 1, "Complete": 1})


def put_system(server, *allocations):
    server.put("logs", Type="system", summary={"Running": 1, "Failed": 1})
    server.allocations["logs"] = list(allocations)


@pytest.mark.parametrize(
    ("allocations", "outcome"),
    [
        ([allocation("complete", created=2), allocation("failed")], "success"),
        ([allocation("failed"), allocation("complete", name="app[1]")], "failure"),
        ([allocation("complete"), allocation("lost", version=1)], "failure"),
        ([allocation("failed", name="app[1]"), allocation("complete", version=1)], "success"),
        ([allocation("failed"), allocation("complete", created=2, desired="stop")], "interrupted"),
        ([], "unclear"),
    ],
)
def test_last_attempts_decide_a_batch_job_with_mixed_results(server, allocations, outcome):
    put_mixed_batch(server)
    server.allocations["import"] = allocations
    assert server.read_job("import").ending.outcome == outcome
    server.read()
    assert not server.paths_with("/import/allocations")


def test_mixed_results_are_unclear_without_read_job(server):
    put_mixed_batch(server)
    server.token = {"*": CORE}
    job = server.read_job("import")
    assert (job.ending.outcome, job.is_read) == ("unclear", True)


def test_group_that_has_only_failed_decides_without_read_job(server):
    job = server.put("import", Type="batch", Status="dead", summary={"Complete": 1})
    job["JobSummary"]["Summary"]["index"] = {"Failed": 2}
    server.token = {"*": CORE}
    assert server.read_job("import").ending.outcome == "failure"


def test_job_is_unread_if_its_allocations_cannot_be_read(server):
    put_mixed_batch(server)
    put_system(server)
    server.faults["/allocations"] = Reply(500, b"rpc error")
    assert [job.is_read for job in server.read().by_key.values()] == [False, False]


@pytest.mark.parametrize(
    ("allocations", "missing"),
    [
        ([allocation("failed"), allocation("running", node="c2")], ("c1",)),
        ([allocation("running", created=2), allocation("failed")], ()),
        ([allocation("failed", desired="stop")], ()),
        ([allocation("failed"), allocation("running", node="c2", version=1)], ()),
        ([allocation("running")], ()),
    ],
)
def test_system_job_is_missing_only_where_its_newest_allocation_has_failed(server, allocations, missing):
    put_system(server, *allocations)
    assert server.read_job("logs").missing_nodes == missing


def test_system_job_is_not_missing_on_a_node_that_was_drained_or_removed(server):
    put_system(server, allocation("failed"))
    assert server.read_job("logs", eligible_nodes={"id-c1": 1}).missing_nodes == ("c1",)
    assert server.read_job("logs", eligible_nodes={}).missing_nodes == ()


def test_failures_in_the_summary_prove_no_missing_node(server):
    put_system(server, allocation("failed"))
    server.token = {"*": CORE}
    assert server.read_job("logs").missing_nodes is None


@pytest.mark.parametrize(("count", "wanted"), [(1, None), (0, 0)])
def test_system_job_has_a_wanted_count_only_if_it_is_scaled_to_zero(server, count, wanted):
    server.put("logs", Type="system", wanted=count)
    assert server.read_job("logs").groups[0].wanted == wanted


@pytest.mark.parametrize(
    ("running", "windows_summary", "groups"),
    [(1, {}, ["app"]), (1, {"Failed": 1}, ["app", "windows"]), (0, {}, ["app", "windows"])],
)
def test_running_system_job_may_have_a_group_that_no_client_has_ever_matched(server, running, windows_summary, groups):
    server.token = {"*": CORE}
    server.put("logs", Type="system")["JobSummary"]["Summary"]["windows"] = windows_summary
    counts = {"app": {"Desired": 1, "Running": running}, "windows": {"Desired": 1, "Running": 0}}
    server.faults["/scale"] = json_reply({"TaskGroups": counts})
    assert [group.name for group in server.read_job("logs").groups] == groups


def test_allocations_of_a_purged_namesake_neither_hide_nor_show_a_missing_node(server):
    put_system(server, allocation("failed", node="c2", version=5, created=BEFORE_ALL_JOBS), allocation("failed"))
    assert server.read_job("logs").missing_nodes == ("c1",)
