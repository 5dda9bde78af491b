"""What is known about the runs of a periodic job, also after Nomad has collected them."""

import copy

import pytest

from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import CORE, EVERYTHING, START, JobServer, allocation
from tests.support.task_events import event, task
from tests.support.work import work

HOUR = 3600
EARLIER = START - 2 * HOUR
LATER = START - HOUR


def test_runs_count_under_their_parent(server):
    server.put_periodic("backup", launches=3)
    server.put_run("backup", EARLIER, Complete=1)
    server.put_run("backup", LATER, "running", Running=1)
    server.put_run("backup", START, "pending", Queued=2)
    (job,) = server.read().by_key.values()
    runs = job.runs
    assert (runs.active, runs.oldest_active, runs.last_launch, runs.last_success) == (2, LATER, START, EARLIER)
    assert [(group.running, group.queued) for group in job.groups] == [(1, 2)]


def test_failure_outlasts_garbage_collection_and_a_denied_read(server):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", LATER, Failed=1)
    server.read()
    server.purge(run)
    server.token = {}
    server.read()
    server.token = {"*": EVERYTHING}
    runs = server.read_job("backup").runs
    assert (runs.last_failure, runs.last_launch, runs.idle_since) == (LATER, LATER, LATER)


def test_job_that_is_purged_and_registered_between_two_reads_has_no_past(server):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", LATER, Failed=1)
    server.read()
    server.purge(run)
    server.purge("backup")
    server.put_periodic("backup")
    assert server.read_job("backup").runs.last_failure is None


def test_failed_run_that_is_retried_with_success_is_no_failure(server):
    server.put_periodic("backup", launches=1)
    server.put_run("backup", LATER, Failed=1)
    server.read()
    run = server.put_run("backup", LATER, Failed=1, Complete=1)
    server.allocations[run] = [allocation("failed"), allocation("complete", created=2)]
    runs = server.read_job("backup").runs
    assert (runs.last_failure, runs.last_success) == (None, LATER)


def test_job_that_has_never_launched_is_idle_since_it_was_submitted(server):
    server.put_periodic("backup", SubmitTime=EARLIER * 10**9)
    assert server.read_job("backup").runs.idle_since == EARLIER


def test_runs_that_were_collected_before_the_first_read_prove_no_missed_launch(server):
    server.put_periodic("backup", launches=5)
    assert server.read_job("backup").runs.idle_since == START + 30
    server.put("other")
    assert server.read_job("backup").runs.idle_since == START + 30


def test_newest_ended_run_shows_a_missed_launch_at_the_first_read(server):
    server.put_periodic("backup", launches=5)
    server.put_run("backup", EARLIER, Complete=1)
    assert server.read_job("backup").runs.idle_since == EARLIER


def test_old_run_that_hangs_may_have_outlived_newer_runs(server):
    server.put_periodic("backup", launches=5)
    server.put_run("backup", EARLIER, "running", Running=1)
    assert server.read_job("backup").runs.idle_since == START + 30


def test_run_that_came_and_went_between_two_reads_is_no_missed_launch(server):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", EARLIER, Complete=1)
    server.read()
    server.purge(run)
    server.put_periodic("backup", launches=2)
    assert server.read_job("backup").runs.idle_since == START + 60


def test_launches_that_a_long_run_has_suppressed_are_not_missed(server):
    server.put_periodic("report", launches=1, periodic={"ProhibitOverlap": True})
    run = server.put_run("report", EARLIER, Complete=1)
    server.allocations[run] = [allocation("complete", ended=START - 60)]
    assert server.read_job("report").runs.idle_since == START - 60


def test_long_run_whose_end_nobody_saw_has_no_result(server):
    server.put_periodic("report", launches=1, periodic={"ProhibitOverlap": True})
    run = server.put_run("report", EARLIER, "running", Running=1)
    server.read()
    server.purge(run)
    runs = server.read_job("report").runs
    assert (runs.active, runs.last_unclear, runs.idle_since) == (0, EARLIER, START + 60)


def test_job_that_is_reverted_to_an_old_version_is_idle_from_then_on(server):
    server.put_periodic("backup", periodic={"Enabled": False})
    server.read()
    server.put_periodic("backup", JobModifyIndex=server.index + 1)
    job = server.read_job("backup")
    assert job.schedule.is_enabled
    assert job.runs.idle_since == START + 60


def test_schedule_is_not_read_again_for_each_run(server):
    server.put_periodic("backup", periodic={"Spec": "@daily", "TimeZone": "Asia/Tokyo"})
    server.read()
    server.put_periodic("backup", launches=1)
    schedule = server.read_job("backup").schedule
    assert (schedule.crons, schedule.time_zone) == (("@daily",), "Asia/Tokyo")
    assert not server.paths_with("/v1/job/")


def test_failure_stays_if_the_failed_run_is_stopped(server):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", LATER, Failed=1)
    server.read()
    server.put(run, summary={"Failed": 1}, Type="batch", Status="dead", ParentID="backup", Stop=True)
    assert server.read_job("backup").runs.last_failure == LATER


@pytest.mark.parametrize(
    ("last_attempt", "results"), [("failed", (LATER, None, None)), ("complete", (None, LATER, None))]
)
def test_result_of_a_mixed_run_stays_if_its_allocations_can_no_longer_be_read(server, last_attempt, results):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", LATER, Failed=1, Complete=1)
    server.allocations[run] = [allocation(last_attempt)]
    server.read()
    server.token = {"*": CORE}
    runs = server.read_job("backup").runs
    assert (runs.last_failure, runs.last_success, runs.last_unclear) == results


def test_work_grows_in_proportion_if_each_run_has_a_group_of_its_own():
    def work_for(number):
        server = JobServer()
        server.put_periodic("backup")
        for launch in range(number):
            run = server.put_run("backup", launch, "running")
            server.jobs["default", run]["JobSummary"]["Summary"] = {f"group-{launch}": {"Running": 1}}
        return work(server.read, package="nomad_exporter")

    assert work_for(200) < 11 * work_for(20)


def killed_allocation():
    killed = task("dead", event("Started", 0), event("Killing", 5), event("Terminated", 5))
    return allocation("complete", desired="stop", DesiredTransition={"Migrate": True}, TaskStates={"app": killed})


def test_run_that_a_drain_has_killed_is_no_success(server):
    server.put_periodic("backup", launches=2)
    server.put_run("backup", EARLIER, Complete=1)
    server.allocations[server.put_run("backup", LATER, Complete=1)] = [killed_allocation()]
    runs = server.read_job("backup").runs
    assert (runs.last_success, runs.last_failure) == (EARLIER, LATER)
    assert (runs.failure.outcome, runs.failure.trouble.cause) == ("interrupted", "stopped")


def test_run_that_had_finished_before_nomad_stopped_it_is_a_success(server):
    server.put_periodic("backup", launches=1)
    finished = {**killed_allocation(), "TaskStates": {"app": task("dead", event("Started", 0), event("Terminated", 5))}}
    server.allocations[server.put_run("backup", LATER, Complete=1)] = [finished]
    assert server.read_job("backup").runs.last_success == LATER


def test_completed_run_ends_no_failure_until_its_allocations_are_read(server):
    server.put_periodic("backup", launches=2)
    server.put_run("backup", EARLIER, Failed=1)
    server.put_run("backup", LATER, Complete=1)
    server.faults[f"{LATER}/allocations"] = Reply(500, b"rpc error")
    assert server.read_job("backup").runs.is_failing


def test_last_success_is_found_behind_many_failures(server):
    server.put_periodic("backup", launches=11)
    server.put_run("backup", EARLIER, Complete=1)
    for minute in range(10):
        server.put_run("backup", LATER + 60 * minute, Failed=1)
    assert server.read_job("backup").runs.last_success == EARLIER
    assert len(server.paths_with("periodic-")) == 2


def test_failure_that_a_snapshot_restore_has_undone_is_forgotten(server):
    server.put_periodic("backup")
    snapshot = (copy.deepcopy(server.jobs), server.index)
    server.put_periodic("backup", launches=1)
    server.put_run("backup", LATER, Failed=1)
    assert server.read_job("backup").runs.is_failing
    server.jobs, server.index = snapshot
    assert not server.read_job("backup").runs.is_failing


def test_restore_is_noticed_although_a_new_run_has_raised_the_index_again(server):
    server.put_periodic("backup")
    snapshot = copy.deepcopy(server.jobs)
    server.put_run("backup", LATER, Failed=1)
    server.put_periodic("backup", launches=1)
    server.read()
    server.jobs = snapshot
    server.put_run("backup", START, "running", Running=1)
    server.put_periodic("backup", launches=1)
    assert not server.read_job("backup").runs.is_failing


def test_restore_is_noticed_although_an_older_run_has_ended_again(server):
    server.put_run("backup", EARLIER, Complete=1)
    undone = server.put_run("backup", LATER, Failed=1)
    server.put_periodic("backup", launches=2)
    server.read()
    server.purge(undone)
    server.put_periodic("backup", launches=1)
    assert not server.read_job("backup").runs.is_failing


def test_failure_outlasts_garbage_collection_and_a_recount(server):
    run = server.put_run("backup", LATER, Failed=1)
    server.put_periodic("backup", launches=1)
    server.read()
    server.purge(run)
    server.put_periodic("backup", launches=0)
    assert server.read_job("backup").runs.is_failing


def test_count_of_launches_that_was_reconciled_proves_no_missed_launch(server):
    server.put_periodic("backup")
    server.put_periodic("backup", launches=0)
    assert server.read_job("backup").runs.idle_since == START + 30
