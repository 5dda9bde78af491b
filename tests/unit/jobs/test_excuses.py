"""Allocations that look harmless although the job does not work, and the other way round."""

import math
from dataclasses import replace

import pytest

from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.confirmation import is_confirmed
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.read.check_results import GroupChecks, JobChecks, Provider, RegionChecks
from nomad_exporter.jobs.states import REPAIR
from tests.support.job_server import START, JobServer, allocation
from tests.support.task_events import crash, event, running_since, task

BOTH_NODES = {"id-c1": 1, "id-c2": 1}
RUNS = {"app": running_since(0)}


@pytest.fixture
def server():
    return JobServer()


def verdict_of(server, **options):
    return judge_job(server.read_job("web", **options), server.now.wall)


def exit_after(started, ended, code=0, delay=1):
    restarting = event("Restarting", ended, RestartReason="Restart within policy", StartDelay=delay * 10**9)
    return [event("Started", started), event("Terminated", ended, ExitCode=code), restarting]


@pytest.mark.parametrize(
    ("status", "tasks", "name"),
    [
        ("running", {"app": task("dead", event("Started", -99)), "after": running_since(0)}, "after"),
        ("pending", {"app": task("pending", event("Started", -99)), "after": task("pending")}, "app"),
    ],
    ids=["poststop task", "shutdown delay"],
)
def test_replacement_names_the_old_allocation_for_which_it_waits(server, status, tasks, name):
    server.put("web", summary={"Starting": 2})
    old = allocation(status, desired="stop", TaskStates=tasks)
    server.allocations["web"] = [old, allocation("pending", created=2, version=1)]
    assert verdict_of(server, after=119).condition == "starting"

    verdict = verdict_of(server, after=1)

    assert (verdict.state, verdict.condition, verdict.cause) == ("not_starting", "down", "previous_allocation")
    assert verdict.explanation == f"task {name} of the previous allocation on c1 has not ended"
    assert verdict.remedy_in("").command.endswith(old["ID"][:8])


@pytest.mark.parametrize("code", [0, 1])
@pytest.mark.parametrize(("delay", "condition"), [(45, "starting"), (600, "down")])
def test_task_whose_restart_is_postponed_is_not_starting(server, code, delay, condition):
    server.put("web", summary={"Starting": 1})
    server.stir("web", allocation("pending", TaskStates={"app": task("pending", *exit_after(-900, 0, code, delay))}))

    verdict = verdict_of(server)

    assert (verdict.condition, verdict.cause) == (condition, "exited")
    assert ("delays the next start until 2027-01-15 08:10 UTC" in verdict.explanation) == (condition == "down")


@pytest.mark.parametrize(
    ("events", "state"),
    [
        ([*exit_after(-120, -60), *exit_after(-59, 0)], "running"),
        ([*exit_after(-120, -60), *crash(-59, 0)], "running"),
        ([*exit_after(-12, -6), *exit_after(-5, 0)], "crash_looping"),
        ([*exit_after(-200, -160, delay=60), *exit_after(-100, -60, delay=60)], "crash_looping"),
    ],
    ids=["real runs", "a real run and a crash", "exits within seconds", "waits longer than it works"],
)
def test_exit_with_0_is_a_failure_unless_the_task_has_worked(server, events, state):
    server.put("web")
    server.stir("web", allocation("running", TaskStates={"app": running_since(1, *events)}))

    assert verdict_of(server).state == state


@pytest.mark.parametrize(
    ("events", "cause"),
    [
        ([event("Started", 0), event("Task hook failed", 1), event("Terminated", 9, ExitCode=3)], "exited"),
        ([event("Task hook failed", 1)], "setup"),
        ([event("Task hook failed", 1, DisplayMessage="template: failed to read template")], "template_error"),
        ([event("Task hook failed", 1, DisplayMessage='secrets: provider "store" for secret "s"')], "template_error"),
    ],
)
def test_failed_hook_is_the_cause_only_if_it_has_prevented_the_start(server, events, cause):
    server.put("web", summary={"Failed": 1})
    app = task("dead", *events, event("Not Restarting", 9, FailsTask=True), failed=True)
    server.allocations["web"] = [allocation("failed", TaskStates={"app": app})]

    assert verdict_of(server).cause == cause


@pytest.mark.parametrize("has_deployment", [False, True])
@pytest.mark.parametrize(("checks", "is_ok"), [(None, True), ([{"Name": "alive"}], False)])
def test_late_allocation_that_runs_is_ok_unless_it_has_checks_that_nobody_reads(server, has_deployment, checks, is_ok):
    server.put("web", scale={"Healthy": 0, "Unhealthy": 1})
    server.tasks["web"] = [{"Name": "app", "Services": [{"Checks": checks}]}]
    server.allocations["web"] = [allocation("running", TaskStates=RUNS, DeploymentStatus={"Healthy": False})]
    if has_deployment:
        server.deploy("web", "failed", group={"DesiredTotal": 1})

    assert verdict_of(server).ok == is_ok


def test_task_that_has_exited_does_not_run_whatever_its_state_says(server):
    server.put("web")
    app = task("running", event("Started", 0), event("Terminated", 9, ExitCode=1))
    server.stir("web", allocation("running", TaskStates={"app": app}))

    assert verdict_of(server).finding == "0 of 1 running"


@pytest.mark.parametrize(("is_moved", "state"), [(False, "running"), (True, "starting")])
def test_failures_of_a_poststop_task_are_no_loop_of_the_replacement(server, is_moved, state):
    server.put("web", summary={"Failed": 1, state.title(): 1})
    server.tasks["web"] = [{"Name": "app"}, {"Name": "after", "Lifecycle": {"Hook": "poststop"}}]
    failed = {"after": task("dead", *crash(-9, -8), *crash(-7, -6), failed=True)}
    old = allocation("failed", desired="stop", TaskStates=failed, DesiredTransition={"Migrate": is_moved})
    runs = allocation("running", created=2, TaskStates={**RUNS, "after": task("pending")})
    server.allocations["web"] = [old, allocation("pending", created=2) if is_moved else runs]

    assert verdict_of(server).state == state


@pytest.mark.parametrize("status", ["running", "failed"])
def test_system_job_is_drained_even_if_it_stops_slowly_or_badly(server, status):
    server.put("web", Type="system", summary={status.title(): 1}, scale={"Running": 0, "Placed": 0})
    server.allocations["web"] = [allocation(status, desired="stop", DesiredTransition={"Migrate": True})]

    assert verdict_of(server, eligible_nodes={}).state == "drained"


BEFORE_A_START = {
    "pending": {"summary": {"Starting": 1}},
    "stopped": {"summary": {"Complete": 1}, "Stop": True, "Status": "dead"},
    "scaled to 0": {"summary": {}, "wanted": 0},
    "absent": None,
}


def start_web(server, before, provider="nomad", on_update=""):
    """Return the verdicts after the first read in which the job runs. No result of its check has been read."""
    checks = RegionChecks(monitored=frozenset({Provider.NOMAD}))
    server.tasks["web"] = [{"Name": "app", "Services": [{"Provider": provider, "Checks": [{"OnUpdate": on_update}]}]}]
    if BEFORE_A_START[before]:
        server.put("web", **BEFORE_A_START[before])
    server.allocations["web"] = [allocation("pending")] if before == "pending" else []
    judged = judge_jobs((), replace(server.read(), checks=checks), None, server.now.wall)
    server.put("web")
    return judge_jobs((), replace(server.read(), checks=checks), judged, server.now.wall)


@pytest.mark.parametrize("before", BEFORE_A_START)
@pytest.mark.parametrize(
    ("provider", "on_update", "state"),
    [("nomad", "", "starting"), ("nomad", "ignore", "running"), ("consul", "", "running")],
)
def test_first_start_lasts_until_its_monitored_checks_are_read(server, before, provider, on_update, state):
    judged = start_web(server, before, provider, on_update)

    assert judged.by_key["default", "web"].verdict.state == state


def test_new_job_runs_as_soon_as_its_check_passes(server):
    judged = start_web(server, "absent")
    passing = JobChecks((GroupChecks(name="app", allocations=1, passing=1),))
    checks = replace(judged.jobs.checks, by_job={("default", "web"): passing})

    judged = judge_jobs((), replace(judged.jobs, checks=checks), judged, server.now.wall + 1)

    assert judged.by_key["default", "web"].verdict.state == "running"


def test_specification_is_not_read_for_a_job_that_already_runs(server):
    server.put("web")
    server.read()
    assert not server.paths_with("/v1/job/web?")

    server.put("web", wanted=2)
    server.read()

    assert not server.paths_with("/v1/job/web?")


def test_deployment_is_no_excuse_if_only_its_canary_runs(server):
    server.put("web", wanted=3, summary={"Running": 1}, scale={"Running": 0})
    server.deploy("web", "running", group={"DesiredCanaries": 1})
    server.allocations["web"] = [allocation("running", DeploymentStatus={"Canary": True})]

    assert verdict_of(server).condition == "degraded"


@pytest.mark.parametrize(("fresh", "state"), [({}, "drained"), (BOTH_NODES, "not_running"), (None, "unread")])
def test_nodes_are_read_at_once_if_a_system_job_is_either_drained_or_down(server, fresh, state):
    server.put("web", Type="system", summary={"Complete": 1})
    server.allocations["web"] = [allocation("complete", desired="stop", DesiredTransition={"Migrate": True})]

    assert verdict_of(server, eligible_nodes=BOTH_NODES, nodes_age=31, read_eligible_nodes=lambda: fresh).state == state


def test_restart_does_not_bring_back_a_failed_deployment_that_has_caught_up(server):
    server.put("web", summary={"Starting": 1})
    server.deploy("web", "failed", group={"DesiredTotal": 1})
    server.allocations["web"] = [allocation("pending", DeploymentStatus={"Healthy": True})]

    assert verdict_of(server).state == "starting"


def test_second_deployment_of_a_version_takes_the_place_of_its_collected_failure(server):
    server.put("web")
    for status in ("failed", "running", "successful"):
        server.deployments.clear()
        server.deploy("web", status)
        server.read()

    assert server.read_job("web").deployment is None


@pytest.mark.parametrize(("eligible", "state"), [(BOTH_NODES, "missing_on_node"), ({"id-c1": 1}, "running")])
def test_stopped_system_allocation_is_missing_once_newer_nodes_show_no_drain(server, eligible, state):
    server.put("web", Type="system", summary={"Running": 1, "Complete": 1})
    stopped = allocation("complete", node="c2", desired="stop", DesiredTransition={"Migrate": True})
    server.allocations["web"] = [allocation("running"), stopped]
    assert verdict_of(server, after=0, nodes_age=math.inf).state == "unread"
    assert verdict_of(server, eligible_nodes=BOTH_NODES, nodes_age=31).state == "running"

    verdict = verdict_of(server, eligible_nodes=eligible)

    assert verdict.state == state
    assert verdict.ok or "nomad job eval" in verdict.next_step.advice


@pytest.mark.parametrize("others", [0, 2])
def test_canary_of_a_system_job_runs_and_leaves_nothing_unplaced(server, others):
    counts = {"Running": others, "Placed": others, "Healthy": others}
    server.put("web", Type="system", summary={"Running": 1 + others, "Queued": others}, scale=counts)
    server.deploy("web", "running", group={"DesiredCanaries": 1, "HealthyAllocs": 1}, ModifyTime=START * 10**9)
    canary = allocation("running", version=1, JobType="system", DeploymentStatus={"Canary": True, "Healthy": True})
    server.allocations["web"] = [canary, *(allocation("running", node=f"old{number}") for number in range(others))]

    verdict = verdict_of(server)

    assert (verdict.state, verdict.finding) == ("awaiting_promotion", f"{1 + others} running")


@pytest.mark.parametrize("kind", [{"Periodic": True}, {"ParameterizedJob": True}, {"Status": "dead"}], ids=str)
@pytest.mark.parametrize("count", [0, 1])
def test_job_of_the_type_batch_can_be_scaled_to_zero(server, kind, count):
    server.put("web", Type="batch", wanted=count, summary={}, JobModifyIndex=99, **kind)

    assert (verdict_of(server).state == "scaled_to_zero") == (count == 0)


@pytest.mark.parametrize(
    ("description", "unhealthy", "is_blamed"),
    [
        pytest.param("Failed due to progress deadline", 0, False, id="outage of the servers"),
        pytest.param("Failed due to progress deadline", 1, True, id="unhealthy allocation"),
        pytest.param("Deployment marked as failed", 0, True, id="failed by hand"),
    ],
)
def test_version_is_not_blamed_for_a_missed_deadline_alone(server, description, unhealthy, is_blamed):
    server.put("web")
    server.deploy("web", "failed", group={"UnhealthyAllocs": unhealthy}, StatusDescription=description)
    [judged] = judge_jobs((), server.read(), None, server.now.wall).not_ok

    assert judged.verdict.state == "deployment_failed"
    assert ("fixed version" in judged.verdict.next_step.advice) is is_blamed
    assert is_confirmed(judged, server.now.wall + 60) is is_blamed
    assert is_confirmed(judged, server.now.wall + REPAIR)
