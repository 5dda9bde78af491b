"""``check deployment`` without sockets: which version it follows, and when its answer is final."""

from __future__ import annotations

import pytest

from nomad_exporter.jobs.judge.region import OMISSIONS
from nomad_exporter.jobs.read.check_results import Omission
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.output.reports.report import CheckState
from tests.support.clusters import pass_time
from tests.support.job_server import CORE, START, allocation, json_reply
from tests.support.sim_requests import api_of_two_regions
from tests.support.task_events import crash, event, running_since, task
from tests.unit.cli.check.pipeline import HEALTHY, LONG_AGO, UNHEALTHY, Pipeline, looping, running

CANARY = {"DeploymentStatus": {"Healthy": True, "Canary": True}}


def finished(version, exit_code=0):
    events = [event("Started", 0), event("Terminated", 1, ExitCode=exit_code)]
    tasks = {"main": task("dead", *events, failed=exit_code != 0)}
    return allocation("failed" if exit_code else "complete", version=version, created=version + 1, TaskStates=tasks)


@pytest.fixture
def pipeline():
    return Pipeline()


def test_misspelled_job_ends_the_wait_at_once():
    report, seconds = Pipeline(job="apj").wait()

    assert (report.state, report.reason, seconds) == (CheckState.UNKNOWN, "unknown_job", 0)


def test_unchanged_job_is_a_yes_that_shows_its_age(pipeline):
    report, seconds = pipeline.wait()

    assert (report.state, seconds) == (CheckState.OK, 0)
    assert (
        report.message
        == "version 0, submitted at 2027-01-15 07:00 UTC, runs in full in namespace default of region global "
        "(cluster default): 1 of 1 running."
    )


def test_yes_comes_only_after_every_step_of_a_deployment(pipeline):
    waiting = ("CRITICAL", "deploying", False)
    pipeline.server.submit("api")
    assert pipeline.ask() == waiting  # The scheduler has not seen the version, and the old one runs.

    pipeline.server.deploy("api", "running", JobVersion=1)
    pipeline.run(running(1, **HEALTHY))
    assert pipeline.ask() == waiting

    pipeline.server.deployments.clear()
    pipeline.server.deployments_index += 1
    assert pipeline.ask() == ("OK", "ok", True)


def test_progress_is_shown_once_for_each_change(pipeline):
    pipeline.server.submit("api")

    report, seconds = pipeline.wait(20.0)

    assert pipeline.progress == [
        "default/api: version 1 does not run in full yet: 1 of 1 running, counting all versions; another version is "
        "left in 1 allocation."
    ]
    assert (report.state, seconds) == (CheckState.CRITICAL, 19)


@pytest.mark.parametrize("kind", ["service", "system"])
def test_without_a_deployment_the_allocations_must_run_for_ten_seconds(pipeline, kind):
    pipeline.server.submit("api", Type=kind)
    pipeline.run(running(1))

    report, seconds = pipeline.wait()

    assert (report.state, seconds) == (CheckState.OK, 10)


@pytest.mark.parametrize(
    ("eligibility", "is_yes", "ending"),
    [("ineligible", True, "stays on ineligible clients: c2."), ("eligible", False, "is left in 1 allocation.")],
)
def test_system_job_may_keep_its_old_version_on_an_ineligible_client(pipeline, eligibility, is_yes, ending):
    pipeline.server.submit("api", Type="system", summary={"Running": 2})
    pipeline.run(running(0, node="c2", ended=LONG_AGO), running(1, ended=LONG_AGO))
    node = {"ID": "id-c2", "Status": "ready", "SchedulingEligibility": eligibility}
    pipeline.server.faults["/v1/nodes"] = json_reply([node])

    report = pipeline.check.attempt(30.0)

    assert report.ok == is_yes
    assert report.message.endswith(ending)


@pytest.mark.parametrize(("other_version", "reason"), [(3, "ok"), (2, "deployment_stuck")])
def test_repair_of_a_rolled_back_system_job_must_reach_every_client(pipeline, other_version, reason):
    pipeline.server.submit("api", Type="system")
    pipeline.roll_back()
    pipeline.server.submit("api", Type="system", summary={"Running": 3, "Complete": 1})
    pipeline.server.specifications["api"] = {"Version": 3}
    # Nomad 1.11 opens no new deployment, and writes the failed one again.
    pipeline.server.deployments[-1]["ModifyIndex"] = pipeline.server.index + 1
    pipeline.run(running(3), running(3, node="c2"), running(other_version, node="c3"))
    nodes = [{"ID": f"id-c{number}", "Status": "ready", "SchedulingEligibility": "eligible"} for number in (1, 2, 3)]
    pipeline.server.faults["/v1/nodes"] = json_reply(nodes)

    report, _ = pipeline.wait()

    assert (report.reason, pipeline.check.is_final) == (reason, True)


def test_task_that_has_crashed_once_must_recover_before_a_yes(pipeline):
    pipeline.server.submit("api")
    main = {**running_since(0, *crash(-27, -15)), "Restarts": 1}
    pipeline.run(allocation("running", version=1, TaskStates={"main": main}, **HEALTHY))

    report, seconds = pipeline.wait()

    assert (report.state, seconds) == (CheckState.OK, 60)


def test_crash_loop_is_a_no_as_soon_as_it_would_be_notified(pipeline):
    pipeline.server.submit("api", summary={"Starting": 1})
    pipeline.server.deploy("api", "running", JobVersion=1)
    pipeline.run(looping(1))
    pipeline.server.now += 17

    report, seconds = pipeline.wait()

    assert (report.state, report.reason, seconds) == (CheckState.CRITICAL, "crash_looping", 39)
    assert "task main exited with code 1" in report.message
    assert report.remedy.command.startswith("nomad alloc logs -stderr ")


@pytest.mark.ci
def test_crash_loop_of_the_old_version_does_not_count_against_its_repair(pipeline):
    pipeline.server.submit("api", wanted=2, summary={"Starting": 2})
    pipeline.server.deploy("api", "running", JobVersion=1)
    pipeline.run(looping(0, since=-600), allocation("pending", name="app[1]", version=1, created=2))

    report, seconds = pipeline.wait(200.0)

    assert (report.reason, seconds) == ("starting", 199)


def test_failed_deployment_is_a_no_at_once(pipeline):
    pipeline.server.submit("api", summary={"Failed": 1})
    pipeline.server.deploy("api", "failed", JobVersion=1)
    pipeline.run(looping(1, "failed", **UNHEALTHY))

    report, seconds = pipeline.wait()

    assert (report.reason, report.details["cause"], seconds) == ("deployment_failed", "exited", 0)


@pytest.mark.parametrize("moment", ["while waiting", "before the start", "and collected"])
def test_rollback_is_a_no_with_the_cause(pipeline, moment):
    pipeline.server.submit("api")
    if moment == "while waiting":
        pipeline.ask()
    pipeline.roll_back()
    if moment == "and collected":
        pipeline.server.deployments.clear()

    report, seconds = pipeline.wait()

    assert (report.state, report.reason, seconds) == (CheckState.CRITICAL, "rolled_back", 0)
    assert report.message == "version 1 has failed and was rolled back; task main exited with code 1."


def test_version_after_a_rollback_is_judged_by_itself(pipeline):
    pipeline.server.submit("api")
    pipeline.roll_back()
    pipeline.server.submit("api")  # A manual revert is such a version, too.
    pipeline.run(running(3, **HEALTHY))

    assert pipeline.ask() == ("OK", "ok", True)


@pytest.mark.parametrize(("version", "answer"), [(1, ("WARNING", "awaiting_promotion", True)), (0, None)])
def test_only_canaries_of_the_followed_version_end_the_wait(pipeline, version, answer):
    pipeline.server.submit("api")
    pipeline.server.deploy("api", "running", JobVersion=version, group={"DesiredCanaries": 1, "HealthyAllocs": 1})
    pipeline.run(running(0, **HEALTHY), running(1, **CANARY))

    assert pipeline.ask() == (answer or ("CRITICAL", "awaiting_promotion", False))


def test_canaries_do_not_end_the_wait_while_another_group_is_updated(pipeline):
    pipeline.server.submit("api")
    pipeline.server.deploy("api", "running", JobVersion=1, group={"DesiredCanaries": 1, "HealthyAllocs": 1})
    pipeline.run(running(0, **HEALTHY), running(1, **CANARY), allocation("pending", version=1, TaskGroup="worker"))

    assert pipeline.ask() == ("CRITICAL", "awaiting_promotion", False)


@pytest.mark.ci
def test_healthy_canaries_do_not_hide_a_lack_of_room(pipeline):
    pipeline.server.submit("api", summary={"Running": 2, "Queued": 1}, scale={"Running": 1})
    pipeline.server.deploy("api", "running", JobVersion=1, group={"DesiredCanaries": 1, "HealthyAllocs": 1})
    pipeline.server.evaluate("api", START, Status="blocked", FailedTGAllocs={"app": {"DimensionExhausted": {"cpu": 1}}})
    pipeline.run(running(0, TaskGroup="worker"), running(1, **CANARY))

    report, seconds = pipeline.wait()

    assert (report.reason, seconds) == ("unplaceable", 55)


def test_slow_start_without_an_error_is_never_a_final_no(pipeline):
    pipeline.server.submit("api", summary={"Starting": 1})
    pipeline.server.deploy("api", "running", JobVersion=1, group={"ProgressDeadline": 3600 * 10**9})
    pipeline.run(running(0, desired="stop"), allocation("pending", version=1, created=2))
    pipeline.ask()
    pipeline.server.now += 900

    assert pipeline.ask() == ("CRITICAL", "not_starting", False)


def test_wait_for_a_volume_is_never_a_final_no(pipeline):
    group = {"Name": "app", "Count": 1, "Volumes": {"data": {"Type": "csi"}}}
    pipeline.server.faults["/v1/job/api?"] = json_reply({"ID": "api", "Version": 1, "TaskGroups": [group]})
    pipeline.server.submit("api", summary={"Starting": 1})
    pipeline.run(allocation("pending", version=1, created=2))
    for _ in range(3):
        pipeline.server.now += 300
        report = pipeline.check.attempt(30.0)

    assert (report.details["cause"], pipeline.check.is_final) == ("volume_waiting", False)


@pytest.mark.ci
@pytest.mark.parametrize(("queued", "reason"), [(0, "not_rolled_out"), (1, "unplaceable")])
def test_version_that_nomad_does_not_deploy_is_a_no_after_a_minute(pipeline, queued, reason):
    pipeline.server.submit("api", summary={"Running": 1, "Queued": queued})
    pipeline.server.evaluate("api", START, Status="blocked", FailedTGAllocs={"app": {"DimensionExhausted": {"cpu": 1}}})

    report, seconds = pipeline.wait()

    assert (report.reason, seconds) == (reason, 55)


@pytest.mark.parametrize(("fields", "event"), [({}, "replaced by version 2"), ({"Stop": True}, "stopped")])
def test_newer_version_is_no_yes_for_the_followed_version(pipeline, fields, event):
    pipeline.server.submit("api")
    pipeline.ask()
    pipeline.server.submit("api", **fields)
    pipeline.run(running(2, **HEALTHY))

    report, seconds = pipeline.wait()

    assert (report.state, report.reason, seconds) == (CheckState.CRITICAL, "superseded", 0)
    assert report.message == f"version 1 was {event} before it was seen to work."


@pytest.mark.parametrize(
    ("fields", "answer"),
    [
        ({"Stop": True}, ("CRITICAL", "stopped", True)),
        ({"wanted": 0}, ("CRITICAL", "scaled_to_zero", True)),
        ({"Type": "batch", "Periodic": True, "summary": {}}, ("UNKNOWN", "not_launched", True)),
        ({"Type": "batch", "ParameterizedJob": True, "summary": {}}, ("UNKNOWN", "not_launched", True)),
    ],
)
def test_version_that_runs_nothing_is_no_yes(pipeline, fields, answer):
    pipeline.server.submit("api", **fields)
    pipeline.server.tasks["api"] = []

    assert pipeline.ask() == answer


@pytest.mark.ci
@pytest.mark.parametrize(
    ("summary", "allocations", "answer"),
    [
        ({"Complete": 1}, [finished(1)], ("OK", "ok", 0)),
        ({"Complete": 1}, [finished(0)], ("CRITICAL", "not_rolled_out", 55)),
        ({"Failed": 1}, [finished(1, exit_code=3)], ("CRITICAL", "failed", 5)),
        ({"Complete": 1, "Failed": 1}, [finished(0, exit_code=3), finished(1)], ("OK", "ok", 0)),
    ],
)
def test_batch_job_must_succeed_in_the_followed_version(pipeline, summary, allocations, answer):
    pipeline.server.submit("api", Type="batch", Status="dead", summary=summary)
    pipeline.run(*allocations)

    report, seconds = pipeline.wait(100.0)

    assert (report.state.name, report.reason, seconds) == answer


def test_token_without_read_job_is_no_yes(pipeline):
    pipeline.server.token = {"*": CORE}

    report = pipeline.check.attempt(30.0)

    assert (report.state, report.name, report.reason) == (CheckState.UNKNOWN, "default/api", "unread")
    assert "--nomad.jobs-token-file" in report.remedy.advice


def test_service_checks_that_cannot_be_read_are_no_yes():
    pipeline = Pipeline(reads_checks=True)
    pipeline.server.faults["Services"] = Reply(500, b"rpc error")

    assert pipeline.ask() == ("UNKNOWN", "checks_unknown", False)


def test_yes_says_which_service_checks_are_not_monitored(pipeline):
    assert "not monitored" not in pipeline.check.attempt(30.0).message

    pipeline.server.faults["Services"] = json_reply([allocation("running")])
    report = pipeline.check.attempt(30.0)

    assert report.ok
    assert OMISSIONS[Omission.SWITCHED_OFF].message in report.message


def test_failed_request_does_not_end_the_wait_or_change_the_version(pipeline):
    pipeline.server.submit("api")
    pipeline.ask()
    pipeline.server.submit("api")
    pipeline.server.faults["/versions"] = Reply(500, b"No cluster leader")
    assert pipeline.ask() == ("UNKNOWN", "unread", False)

    pipeline.server.faults.clear()
    assert pipeline.ask() == ("CRITICAL", "superseded", True)


def test_job_in_two_namespaces_is_refused_at_once(pipeline):
    pipeline.server.put("api", namespace="shop")

    assert pipeline.ask() == ("UNKNOWN", "ambiguous_job", True)


def test_job_in_two_regions_needs_a_region():
    api = api_of_two_regions()
    pass_time(api.cluster, 5.0)
    pipeline = Pipeline(api, agents=api.cluster.world.agents)
    assert pipeline.ask() == ("UNKNOWN", "ambiguous_job", True)
