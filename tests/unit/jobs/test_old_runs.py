"""A run keeps the version with which it was launched, so a corrected job does not help a run that already waits."""

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from tests.support.job_server import START, JobServer, allocation
from tests.support.task_events import crash, running_since


@pytest.fixture
def server():
    server = JobServer()
    server.put_periodic("backup")
    return server


def correct(server, job_id="backup"):
    server.index += 1
    server.jobs["default", job_id]["JobModifyIndex"] = server.index


def remedy_of(server, job_id="backup"):
    return judge_job(server.read_job(job_id), server.now.wall).remedy_in("")


def test_remedy_adds_the_stop_of_a_run_that_waits_with_an_older_version(server):
    run = server.put_run("backup", START, "pending", Queued=1)
    before = remedy_of(server)

    correct(server)

    assert remedy_of(server).command == before.command
    assert remedy_of(server).advice == (
        f"{before.advice} A run is stuck with an older version of the job. If the new version corrects the fault, "
        f"stop each such run (nomad job stop -namespace=default {run}). That ends the run's tasks. To make up for "
        "the run, force a launch, or dispatch it again with its payload."
    )


def test_oldest_waiting_run_comes_first(server):
    runs = [server.put_run("backup", START + second, "pending", Queued=1) for second in range(3)]
    correct(server)

    assert [run in str(remedy_of(server)) for run in runs] == [True, False, False]


def test_run_of_the_newest_version_is_not_stopped(server):
    correct(server)
    server.put_run("backup", START, "pending", Queued=1)

    assert "job stop" not in str(remedy_of(server))


def crash_looping_run(server, launched):
    run = server.put_run("backup", launched, "running", Running=1)
    app = running_since(25, *crash(0, 5), *crash(10, 15))
    server.stir(run, allocation("running", ended=START + 25, TaskStates={"app": app}))
    return run


def test_old_run_whose_task_fails_is_stopped_too(server):
    run = crash_looping_run(server, START - 60)
    correct(server)

    assert f"job stop -namespace=default {run})" in str(remedy_of(server))


def test_old_run_that_works_is_not_stopped_for_the_fault_of_a_new_run(server):
    server.put_run("backup", START - 120, "running", Running=1)
    correct(server)
    crash_looping_run(server, START - 60)

    assert "job stop" not in remedy_of(server).advice


def test_name_of_a_dispatched_run_stays_text(server):
    job_id = "{JOB} $x"
    server.put(job_id, summary={}, Type="batch", ParameterizedJob=True)
    run = server.put_dispatched(job_id, START, "pending", Queued=1)
    correct(server, job_id)

    assert f"(nomad job stop -namespace=default '{run}')" in str(remedy_of(server, job_id))
