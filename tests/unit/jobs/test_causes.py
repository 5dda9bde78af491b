"""From the allocations that Nomad lists to the state and the cause of their job."""

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.read import session
from nomad_exporter.jobs.read.endpoints import allocations as allocations_endpoint
from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import CORE, START, JobServer, allocation, json_reply, recorded_allocations
from tests.support.task_events import crash, event, restart, running_since, task

SIDECAR = {"Hook": "prestart", "Sidecar": True}

WORDY_START = [event("Driver", 0)] * 3
CHECK_FAILS = restart(5, 15, "healthcheck: x")

FAILS_FOR_GOOD = event("Not Restarting", 15, FailsTask=True)
FAILED_TWICE = task("dead", *crash(0, 5), event("Terminated", 15, ExitCode=1), FAILS_FOR_GOOD, failed=True)


@pytest.fixture
def server():
    return JobServer()


def verdict_of(server, job_id="web", **options):
    return judge_job(server.read_job(job_id, **options), server.now.wall)


def recorded(version, name):
    return recorded_allocations(version)[name]


def put_recorded(server, version, name):
    allocations = [{**each, "TaskGroup": "app"} for each in recorded(version, name)]
    newest = max(allocations, key=lambda each: each["CreateIndex"])
    count = {"pending": "Starting"}.get(newest["ClientStatus"], newest["ClientStatus"].title())
    summary = {count: 1, "Queued": int(count == "Complete")}
    server.put("web", summary=summary)
    server.tasks["web"] = [{"Name": "app"}, {"Name": "wait", "Lifecycle": {"Hook": "prestart"}}]
    server.stir("web", *allocations)
    return newest["ModifyTime"] / 10**9


@pytest.mark.parametrize(
    ("version", "name", "state", "cause", "task_name"),
    [
        ("2.0.5", "artifact", "not_running", "artifact", "app"),
        ("2.0.5", "bad-config", "not_running", "invalid_config", "app"),
        ("2.0.5", "check-restart", "not_running", "check_restart", "app"),
        ("2.0.5", "crash-loop", "crash_looping", "exited", "app"),
        ("2.0.5", "disconnected", "disconnected", "node_disconnected", ""),
        ("2.0.5", "driver-failure", "not_running", "driver", "app"),
        ("2.0.5", "exit-code", "not_running", "exited", "app"),
        ("2.0.5", "exit-zero", "not_running", "exited", "app"),
        ("2.0.5", "lost", "not_running", "node_lost", ""),
        ("2.0.5", "oom-exec", "not_running", "out_of_memory", "app"),
        ("2.0.5", "oom-raw-exec", "not_running", "killed", "app"),
        ("2.0.5", "preempted", "unplaceable", "preempted", ""),
        ("2.0.5", "prestart-fails", "not_running", "exited", "migrate"),
        ("2.0.5", "prestart-hangs", "not_starting", "prestart_waiting", "wait"),
        ("2.0.5", "rescheduled", "crash_looping", "exited", "app"),
        ("2.0.5", "sibling-fails", "not_running", "exited", "helper"),
        ("2.0.5", "sidecar-crashes", "crash_looping", "exited", "proxy"),
        ("2.0.5", "signal", "not_running", "killed", "app"),
        ("2.0.5", "template-denied", "not_starting", "template_waiting", "app"),
        ("2.0.5", "template-error", "not_running", "template_error", "app"),
        ("2.0.5", "template-missing", "not_starting", "template_waiting", "app"),
        ("1.4.14", "consul-key-missing", "not_starting", "template_waiting", "app"),
        ("1.4.14", "exit-code", "not_running", "exited", "app"),
        ("1.4.14", "prestart-hangs", "not_starting", "prestart_waiting", "wait"),
        ("1.4.14", "template-missing", "not_starting", "template_waiting", "app"),
    ],
)
def test_real_allocations_give_their_cause_and_none_of_their_text(server, version, name, state, cause, task_name):
    changed = put_recorded(server, version, name)

    verdict = judge_job(server.read_job("web"), changed + 120)

    assert (verdict.state, verdict.cause, verdict.trouble.task) == (state, cause, task_name)
    kept = repr((server.previous, server.previous.memory.answers.facts, verdict))
    events = [
        each for one in recorded(version, name) for state in one["TaskStates"].values() for each in state["Events"]
    ]
    assert not [each for each in events if len(each["DisplayMessage"]) > 10 and each["DisplayMessage"] in kept]
    assert "MADE-UP" not in kept


@pytest.mark.parametrize(
    "name", ["web", "crash-heals", "crash-heals-by-reschedule", "alloc-restart", "template-changes"]
)
def test_real_allocations_that_work_have_no_trouble(server, name):
    put_recorded(server, "2.0.5", name)

    assert server.read_job("web").groups[0].troubles == ()


@pytest.mark.parametrize(("name", "state"), [("run-drained", "interrupted"), ("batch-ends-its-sidecar", "succeeded")])
def test_real_batch_job_succeeds_only_if_its_work_has_ended_by_itself(server, name, state):
    server.put("import", Type="batch", Status="dead", summary={"Complete": 1})
    server.allocations["import"] = recorded("2.0.5", name)

    assert verdict_of(server, "import").state == state


@pytest.mark.parametrize(
    ("app", "state"),
    [
        (running_since(25, *crash(0, 10)), "running"),
        (running_since(25, *crash(0, 5), *crash(10, 15)), "crash_looping"),
        (running_since(25, *crash(-3000, -2000), *crash(-1985, 10)), "running"),
        (running_since(-31, *crash(-60, -55), *crash(-50, -45)), "running"),
        (running_since(-49, *crash(-170, -130), *crash(-110, -70)), "crash_looping"),
        (running_since(25, *restart(0, 5, "User requested"), *restart(10, 15, "User requested")), "running"),
        (running_since(25, *restart(0, 5, "Template with change_mode restart"), *crash(10, 15)), "running"),
        (running_since(25, *restart(0, 5, "healthcheck: x"), *restart(10, 15, "healthcheck: x")), "crash_looping"),
        (running_since(-40, *crash(-160, -70), *crash(-55, -54)), "running"),
        (running_since(25, *crash(-9000, -8999), *crash(-8980, -8979), event("Started", -8960)), "running"),
        ({**running_since(25, *WORDY_START, *CHECK_FAILS, *WORDY_START), "Restarts": 2}, "crash_looping"),
        ({**running_since(25, *WORDY_START, *CHECK_FAILS, *WORDY_START), "Restarts": 1}, "running"),
    ],
    ids=[
        "one crash",
        "two crashes",
        "two crashes far apart",
        "has run for a minute",
        "slow loop",
        "restarts by a user",
        "restart by a template",
        "restarts by a check",
        "long run before a fast loop",
        "reboot long after a loop",
        "loop with many events",
        "one failure with many events",
    ],
)
def test_running_task_loops_if_it_has_failed_twice_and_not_run_well_since(server, app, state):
    server.put("web")
    server.stir("web", allocation("running", ended=START + 25, TaskStates={"app": app}))

    assert verdict_of(server).state == state


def test_loop_ends_by_time_although_nothing_changes_in_nomad(server):
    server.put("web")
    app = running_since(25, *crash(0, 5), *crash(10, 15))
    server.stir("web", allocation("running", ended=START + 25, TaskStates={"app": app}))

    assert [verdict_of(server).state for _ in range(3)] == ["crash_looping", "crash_looping", "running"]


def test_clock_of_a_client_that_is_ahead_does_not_prolong_a_loop(server):
    server.put("web")
    app = running_since(3625, *crash(3600, 3605), *crash(3610, 3615))
    server.stir("web", allocation("running", ended=START + 25, TaskStates={"app": app}))

    assert verdict_of(server, after=90).state == "running"


@pytest.mark.parametrize(("version", "state"), [(0, "crash_looping"), (1, "running")])
def test_replacement_inherits_the_loop_unless_it_is_a_new_version(server, version, state):
    replacement = allocation("running", created=2, version=version, ended=START + 25)
    server.put("web", summary={"Running": 1, "Failed": 1})
    server.allocations["web"] = [
        allocation("failed", desired="stop", TaskStates={"app": FAILED_TWICE}),
        {**replacement, "TaskStates": {"app": running_since(25)}},
    ]

    verdict = verdict_of(server)

    assert verdict.state == state
    assert verdict.ok or verdict.trouble.origin.allocation_id == "00000001-c1"


@pytest.mark.parametrize(
    ("lifecycle", "other", "state"),
    [
        (SIDECAR, task("pending", *crash(0, 5), *crash(20, 25)), "crash_looping"),
        (SIDECAR, task("pending", *crash(0, 5)), "starting"),
        ({"Hook": "poststop"}, task("pending"), "running"),
        ({"Hook": "prestart"}, task("dead", event("Started", 0), event("Terminated", 1)), "running"),
    ],
)
def test_allocation_works_only_if_its_main_tasks_and_sidecars_run(server, lifecycle, other, state):
    server.put("web")
    server.tasks["web"] = [{"Name": "app"}, {"Name": "other", "Lifecycle": lifecycle}]
    assert verdict_of(server, after=1).state == "running"

    server.stir("web", allocation("running", TaskStates={"app": running_since(0), "other": other}))

    assert verdict_of(server).state == state


def test_job_with_a_unstable_allocation_is_asked_for_only_when_it_changes(server):
    server.put("web")
    server.stir("web", allocation("running", TaskStates={"app": running_since(25, *crash(0, 10))}))
    server.read()
    server.read()
    assert server.paths_with("allocations") == ["/v1/allocations?namespace=*&task_states=false&prefix=00000000&stale"]

    server.allocations_index += 1
    server.read()

    assert len(server.paths_with("/v1/allocations")) == 2
    assert not server.paths_with("/web/allocations")


def test_job_is_not_ok_while_the_unstable_allocations_cannot_be_read(server):
    server.put("web")
    server.faults["/v1/allocations"] = Reply(500, b"rpc error")

    assert verdict_of(server).state == "unread"
    assert server.previous.failure.status == 500


def test_nomad_that_rejects_the_filter_lists_all_live_allocations(server):
    server.put("web")
    server.stir("web", allocation("running", TaskStates={"app": running_since(25, *crash(0, 5), *crash(10, 15))}))
    server.faults["any%20TaskStates"] = Reply(400, b"failed to read filter expression")

    assert verdict_of(server).state == "crash_looping"
    assert server.previous.failure is None


def test_loop_lasts_while_the_next_answer_has_to_wait(server, monkeypatch):
    looping = allocation("pending", TaskStates={"app": task("pending", *crash(0, 5), *crash(20, 25))})
    server.put("web", summary={"Starting": 1})
    server.allocations["web"] = [looping]
    server.read()
    server.put("web")
    monkeypatch.setattr(session, "MAX_SINGLE_REQUESTS", 1)
    server.stir("web", looping)

    verdict = verdict_of(server)

    assert not server.paths_with("/web/allocations")
    assert (verdict.state, verdict.condition) == ("crash_looping", "down")


def test_tasks_of_a_huge_job_are_not_read(server, monkeypatch):
    monkeypatch.setattr(allocations_endpoint, "DETAILED_LIMIT", 1)
    server.put("logs", Type="system", summary={"Running": 2, "Failed": 1})
    server.allocations["logs"] = [allocation("failed")]

    assert verdict_of(server, "logs").state == "missing_on_node"
    assert not server.paths_with("/logs/allocations")


def test_promotion_is_seen_although_it_moves_no_index(server):
    for number in range(100):
        server.put(f"other-{number}")
    server.put("web", scale={"Running": 0, "Placed": 0, "Healthy": 0})
    server.deploy("web", "running")
    server.allocations["web"] = [allocation("running", DeploymentStatus={"Canary": True})]
    assert server.read_job("web").groups[0].canaries == 1

    server.scales["default", "web"].update(Running=1, Placed=1, Healthy=1)
    server.allocations["web"] = [allocation("running")]

    (group,) = server.read_job("web").groups
    assert (group.running, group.canaries) == (1, 0)


@pytest.mark.parametrize(("eligible", "state"), [({}, "drained"), ({"id-c1": 1}, "not_running")])
def test_system_job_is_drained_until_its_client_is_eligible_again(server, eligible, state):
    server.put("logs", Type="system", summary={"Complete": 1})
    stopped = task("dead", event("Started", 0), event("Killing", 5), event("Terminated", 5))
    migrated = {"DesiredTransition": {"Migrate": True}, "TaskStates": {"app": stopped}}
    server.allocations["logs"] = [allocation("complete", desired="stop", **migrated)]

    assert verdict_of(server, "logs", eligible_nodes=eligible).state == state


def put_disconnected(server, *others):
    """Add a system job that runs on c1, and whose summary counts a disconnected allocation."""
    server.put("logs", Type="system", summary={"Running": 1, "Unknown": 1})
    server.allocations["logs"] = [allocation("running"), *others]


@pytest.mark.parametrize(
    ("on_edge", "expected_nodes", "state"),
    [
        ([allocation("unknown", node="edge")], {"id-c1", "id-edge"}, "disconnected"),
        ([allocation("unknown", node="edge")], None, "disconnected"),
        ([allocation("unknown", node="edge")], {"id-c1"}, "running"),
        ([allocation("unknown", node="edge"), allocation("unknown", node="c2")], {"id-c1", "id-c2"}, "disconnected"),
        ([allocation("unknown", node="edge", desired="stop")], {"id-c1", "id-edge"}, "running"),
        ([], {"id-c1"}, "running"),
    ],
    ids=["expected", "nodes unknown", "purged", "one of two purged", "stopped", "only in the summary"],
)
def test_system_job_lacks_only_a_disconnected_allocation_that_may_return(server, on_edge, expected_nodes, state):
    put_disconnected(server, *on_edge)
    server.read(expected_nodes={"id-c1", "id-c2", "id-edge"})

    assert verdict_of(server, "logs", expected_nodes=expected_nodes).state == state


def test_system_job_stays_disconnected_while_its_allocations_cannot_be_read(server):
    put_disconnected(server)
    server.token = {"*": CORE}

    assert verdict_of(server, "logs", expected_nodes={"id-c1"}).state == "disconnected"


def test_outdated_allocations_do_not_hide_a_newly_disconnected_one(server):
    server.put("logs", Type="system", summary={"Running": 2, "Complete": 1})
    server.allocations["logs"] = [allocation("running"), allocation("running", node="edge")]
    server.read()
    put_disconnected(server, allocation("unknown", node="edge"))
    server.faults["/logs/allocations"] = Reply(500, b"rpc error")

    assert server.read_job("logs").groups[0].disconnected == 1


def test_service_keeps_the_cause_of_an_allocation_on_a_purged_node(server):
    server.put("web", summary={"Unknown": 1})
    server.allocations["web"] = [allocation("unknown", node="edge")]

    assert verdict_of(server, expected_nodes={"id-c1"}).trouble.origin.node_name == "edge"


def test_system_job_whose_only_client_was_purged_is_down(server):
    server.put("logs", Type="system", summary={"Unknown": 1})
    server.allocations["logs"] = [allocation("unknown", node="edge")]

    assert verdict_of(server, "logs", expected_nodes={"id-c1"}).condition == "down"


def test_system_job_that_has_failed_on_one_node_is_not_drained_with_another(server):
    server.put("logs", Type="system", summary={"Complete": 1, "Failed": 1})
    exited = task("dead", event("Terminated", 0, ExitCode=1), event("Not Restarting", 0, FailsTask=True), failed=True)
    stopped = task("dead", event("Started", 0), event("Killing", 5), event("Terminated", 5))
    migrated = {"DesiredTransition": {"Migrate": True}, "TaskStates": {"app": stopped}}
    server.allocations["logs"] = [
        allocation("failed", node="c2", TaskStates={"app": exited}),
        allocation("complete", desired="stop", ended=START + 5, **migrated),
    ]

    verdict = verdict_of(server, "logs")

    assert (verdict.state, verdict.cause) == ("not_running", "exited")


def test_system_job_is_neither_down_nor_drained_while_the_list_of_nodes_is_older_than_its_end(server):
    server.put("logs", Type="system", summary={"Complete": 1})
    server.allocations["logs"] = [allocation("complete", desired="stop", DesiredTransition={"Migrate": True})]

    assert verdict_of(server, "logs", eligible_nodes={"id-c1": 1}, nodes_age=31).state == "unread"
    assert verdict_of(server, "logs", eligible_nodes={}).state == "drained"


@pytest.mark.parametrize(
    ("allocations", "state"),
    [
        ([allocation("complete", desired="stop", TaskGroup="office", DesiredTransition={"Migrate": True})], "running"),
        ([allocation("complete", desired="stop", TaskGroup="office")], "not_running"),
        ([], "running"),
    ],
    ids=["drained", "stopped by a new version", "collected"],
)
def test_group_of_a_system_job_may_run_nowhere_after_a_drain(server, allocations, state):
    server.put("logs", Type="system")["JobSummary"]["Summary"]["office"] = {"Complete": 1}
    counts = {"app": {"Desired": 1, "Running": 1}, "office": {"Desired": 1, "Running": 0}}
    server.faults["/scale"] = json_reply({"TaskGroups": counts})
    server.allocations["logs"] = allocations

    assert verdict_of(server, "logs").state == state


def test_loop_outlasts_the_moment_in_which_nomad_plans_the_replacement(server):
    server.put("web", summary={"Failed": 1}, Status="dead")
    server.allocations["web"] = [allocation("failed", ended=START + 15, TaskStates={"app": FAILED_TWICE})]

    assert [verdict_of(server).state for _ in range(2)] == ["crash_looping", "given_up"]


def test_planned_replacement_counts_for_a_moment_although_the_list_still_calls_the_job_dead(server):
    server.put("web", summary={"Failed": 1}, Status="dead")
    planned = allocation("failed", ended=START + 15, FollowupEvalID="planned", TaskStates={"app": FAILED_TWICE})
    server.allocations["web"] = [planned]

    assert [verdict_of(server).state for _ in range(2)] == ["crash_looping", "given_up"]


def test_replacement_that_is_planned_after_the_read_is_found_by_the_status_of_the_job(server):
    job = server.put("web", summary={"Failed": 1}, Status="dead")
    server.allocations["web"] = [allocation("failed", ended=START + 15, TaskStates={"app": FAILED_TWICE})]
    server.read()
    server.allocations["web"][0]["FollowupEvalID"] = "planned"
    job["Status"] = "pending"
    server.index += 1

    assert verdict_of(server, after=300).state == "crash_looping"


def test_loop_of_the_old_version_lasts_beside_a_canary(server):
    server.put("web", summary={"Failed": 1, "Running": 1}, scale={"Running": 0})
    server.allocations["web"] = [
        allocation("failed", ended=START - 600, FollowupEvalID="planned", TaskStates={"app": FAILED_TWICE}),
        allocation("running", created=2, version=1, DeploymentStatus={"Canary": True}),
    ]

    verdict = verdict_of(server)

    assert (verdict.state, verdict.condition) == ("crash_looping", "degraded")


@pytest.mark.parametrize(
    ("events", "cause"), [([event("Started", 0)], "unhealthy"), ([*crash(0, 5), *crash(10, 15)], "exited")]
)
def test_failed_deployment_has_the_cause_of_the_canary_that_it_has_stopped(server, events, cause):
    server.put("web", summary={"Running": 1, "Complete": 1})
    server.deploy("web", "failed")
    canary = {"DeploymentStatus": {"Canary": True, "Healthy": False}, "version": 1, "created": 2}
    tasks = {"app": task("dead", *events, event("Killing", 20))}
    server.allocations["web"] = [
        allocation("running"),
        allocation("complete", desired="stop", TaskStates=tasks, **canary),
    ]

    verdict = verdict_of(server)

    assert (verdict.state, verdict.cause) == ("deployment_failed", cause)


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.parametrize(
    ("events", "cause"),
    [
        (crash(0, 5), "task app exited with code 1"),
        ([event("Started", 0)], "an allocation on c1 was not healthy in time"),
        (
            [event("Template", 0, DisplayMessage="Missing: vault")],
            "task app on c1 waits for a Vault secret",
        ),
    ],
)
def test_rollback_keeps_the_cause_of_the_failed_version(server, is_canary, events, cause):
    server.put("web", summary={"Running": 1, "Complete": 1})
    reverted = {"StatusDescription": "Failed - rolling back to job version 0", "JobSpecModifyIndex": 0}
    server.deploy("web", "failed", JobVersion=1, **reverted)
    unhealthy = {"DeploymentStatus": {"Canary": is_canary, "Healthy": False}, "version": 1}
    tasks = {"app": task("dead", *events, event("Killing", 20))}
    server.allocations["web"] = [
        allocation("complete", desired="stop", TaskStates=tasks, **unhealthy),
        allocation("running", created=2, version=2),
    ]

    verdict = verdict_of(server)

    assert verdict.state == "rolled_back"
    assert verdict.explanation.startswith(f"in version 1, {cause};")
    assert verdict.remedy_in("global").command.startswith("nomad alloc ")


@pytest.mark.parametrize(
    ("version", "healthy", "status", "state"),
    [
        (1, 1, {"Healthy": True}, "running"),
        (1, 0, {"Healthy": True}, "running"),
        (0, 1, {"Healthy": True}, "deployment_failed"),
        (1, 0, {}, "deployment_failed"),
        (1, 1, {"Healthy": False}, "deployment_failed"),
        (1, 1, {"Healthy": True, "Canary": True}, "deployment_failed"),
    ],
)
def test_failed_deployment_is_over_only_if_its_version_runs_in_full(server, version, healthy, status, state):
    server.put("web", summary={"Running": 1})
    server.deploy("web", "failed", JobVersion=1, group={"DesiredTotal": 1, "HealthyAllocs": healthy})
    server.allocations["web"] = [allocation("running", version=version, DeploymentStatus=status)]

    assert verdict_of(server).state == state


def test_task_that_waits_after_a_reboot_is_only_starting(server):
    app = task("pending", *crash(-9000, -8999), *crash(-8980, -8979), event("Started", -8960))
    server.put("web", summary={"Starting": 1})
    server.allocations["web"] = [allocation("pending", CreateTime=0, TaskStates={"app": app})]

    assert verdict_of(server).state == "starting"


def test_looping_poststart_task_costs_no_allocation(server):
    server.put("web")
    server.tasks["web"] = [{"Name": "app"}, {"Name": "notify", "Lifecycle": {"Hook": "poststart"}}]
    tasks = {"app": running_since(0), "notify": running_since(25, *crash(0, 5), *crash(10, 15))}
    server.stir("web", allocation("running", ended=START + 25, TaskStates=tasks))

    verdict = verdict_of(server)

    assert (verdict.state, verdict.condition, verdict.trouble.task) == ("crash_looping", "faulty", "notify")


@pytest.mark.parametrize(
    "proxy",
    [
        task("pending", *crash(0, 26)),
        running_since(26, *crash(0, 5), *crash(10, 15)),
        task("pending", *crash(0, 5), *crash(10, 15)),
    ],
)
def test_loop_stays_that_of_the_main_task_whatever_its_proxy_does(server, proxy):
    server.put("web")
    tasks = {"web": running_since(25, *crash(0, 5), *crash(10, 15)), "connect-proxy-web": proxy}
    server.stir("web", allocation("running", ended=START + 26, TaskStates=tasks))

    verdict = verdict_of(server)

    assert (verdict.state, verdict.trouble.task) == ("crash_looping", "web")


def test_batch_task_loops_however_long_each_attempt_takes(server):
    server.put("import", Type="batch")
    app = running_since(-400, *crash(-2400, -1410), *crash(-1400, -410))
    server.stir("import", allocation("running", ended=START - 400, TaskStates={"app": app}))

    assert verdict_of(server, "import").state == "crash_looping"


def test_exit_code_of_windows_is_told(server):
    app = task("dead", event("Terminated", 15, ExitCode=0xC0000005), FAILS_FOR_GOOD, failed=True)
    server.put("web", summary={"Failed": 1})
    server.allocations["web"] = [allocation("failed", TaskStates={"app": app})]

    assert "exited with code 3221225477" in verdict_of(server).summary


def completed(*types, **fields):
    return allocation("complete", TaskStates={"app": task("dead", *(event(kind, 0) for kind in types))}, **fields)


@pytest.mark.parametrize(
    ("allocations", "state", "cause"),
    [
        ([completed("Started", "Killing", "Terminated")], "interrupted", "stopped"),
        ([completed(ClientDescription="allocation exceeded max_run_duration")], "interrupted", "timed_out"),
        ([completed("Started", "Terminated", "Killing")], "succeeded", None),
        (
            [completed("Started", "Terminated"), completed("Started", "Killing", created=2, desired="stop")],
            "succeeded",
            None,
        ),
    ],
    ids=["killed by its client", "timed out", "cleaned up after its end", "reconnected"],
)
def test_completed_allocation_is_a_success_only_if_it_was_not_killed(server, allocations, state, cause):
    server.put("import", Type="batch", Status="dead", summary={"Complete": len(allocations)})
    server.allocations["import"] = allocations

    verdict = verdict_of(server, "import")

    assert (verdict.state, verdict.cause) == (state, cause)


def test_collected_run_keeps_its_cause_and_loses_its_command(server):
    server.put_periodic("backup", launches=1)
    run = server.put_run("backup", START, Failed=1)
    server.allocations[run] = [allocation("failed", TaskStates={"app": FAILED_TWICE})]
    assert verdict_of(server, "backup").remedy_in("").command.startswith("nomad alloc logs")

    server.purge(run)

    verdict = verdict_of(server, "backup")
    assert "task app exited with code 1" in verdict.summary
    assert verdict.remedy_in("").command.startswith("nomad job status")


@pytest.mark.parametrize(("dispatched", "state"), [(1, "failed"), (20, "parameterized")])
def test_failure_of_a_dispatched_run_is_not_ended_by_a_run_beside_it(server, dispatched, state):
    server.put("convert", summary={}, Type="batch", ParameterizedJob=True)
    run = server.put_dispatched("convert", START, Failed=1)
    server.allocations[run] = [allocation("failed", TaskStates={"app": FAILED_TWICE})]
    server.put_dispatched("convert", START + dispatched, Complete=1)

    assert verdict_of(server, "convert").state == state
