"""The requests about jobs: their shapes, indexes, parameters and capabilities."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from typing import Any
from urllib.parse import quote

import pytest

from nomad_sim.api.acl import JOB_COUNTING, JOB_READING, MONITORING, READ_JOB, Acl, in_namespace
from nomad_sim.api.jobs.task_states import SECRET
from nomad_sim.api.routes import NomadApi
from nomad_sim.faults import inject_job_fault
from nomad_sim.model.jobs.catalogue import API, CART, PAYMENTS, TOO_BIG, WEB
from nomad_sim.model.jobs.specs import Behavior, Key, Restart, TaskKind
from nomad_sim.versions import VERSIONS
from tests.support.clusters import pass_time
from tests.support.job_server import RECORDING
from tests.support.sim_requests import MONITOR, body_of, respond, with_jobs

SERVER = "s1.global"


@pytest.fixture
def api() -> NomadApi:
    return NomadApi(with_jobs())


def get(api: NomadApi, target: str, token: str = "") -> Any:
    response = respond(api, SERVER, f"GET {target}", token)
    assert response.status == 200, response.body
    return body_of(response)


def index(api: NomadApi, table: str) -> int:
    return int(respond(api, SERVER, f"GET /v1/{table}?namespace=*&per_page=1").headers["X-Nomad-Index"])


def stub(api: NomadApi, job_id: str, query: str = "") -> Any:
    return next(each for each in get(api, f"/v1/jobs?namespace=*{query}") if each["ID"] == job_id)


def ids(found: Any, field: str = "ID") -> list[str]:
    return [each[field] for each in found]


# Shapes.

USER_KEYED = {"Summary", "TaskGroups", "FailedTGAllocs", "TaskStates", "NodesAvailable", "DimensionExhausted", "Env"}
"""Objects whose keys are names and no fields."""


def shape(value: Any, path: str = "") -> Iterator[tuple[str, type]]:
    """Yield the path and the type of each value. The items of a list have the path of the list."""
    yield path, type(value)
    if isinstance(value, dict):
        is_user_keyed = path.rpartition(".")[2] in USER_KEYED
        for key, inner in value.items():
            yield from shape(inner, f"{path}.{'*' if is_user_keyed else key}")
    if isinstance(value, list):
        for item in value:
            yield from shape(item, path)


def recorded(pattern: str) -> list[Any]:
    responses = json.loads(RECORDING.read_text(encoding="utf-8"))["responses"]
    bodies = [response["body"] for path, response in responses.items() if re.match(pattern, path)]
    return [item for body in bodies for item in (body if isinstance(body, list) else [body])]


@pytest.mark.parametrize(
    ("target", "pattern", "is_complete"),
    [
        ("/v1/jobs?namespace=*", r"/v1/jobs\?", True),
        ("/v1/job/api/scale", r"/v1/job/.*/scale\?", True),
        ("/v1/deployments?namespace=*", r"/v1/deployments\?", True),
        ("/v1/evaluations?namespace=*&status=blocked", r"/v1/evaluations\?", True),
        ("/v1/allocations?namespace=*", r"/v1/(job/.*/)?allocations\?", True),
        ("/v1/job/backup", r"/v1/job/[^/]*\?", False),
    ],
)
def test_shape_is_that_of_real_nomad(api: NomadApi, target: str, pattern: str, is_complete: bool) -> None:
    for fault in ("deploy-canary", "fail-on-node", "fail-runs"):
        inject_job_fault(api.cluster, fault)
    api.cluster.jobs_of(SERVER).run(TOO_BIG)
    pass_time(api.cluster, 30.0)
    body, real = get(api, target), recorded(pattern)
    served = body if isinstance(body, list) else [body]
    real_shape = set(shape(real))
    real_paths = {path for path, _ in real_shape}
    # The recording has no job with meta.
    served_shape = {(path, kind) for path, kind in shape(served) if not path.startswith(".Meta")}

    assert served
    assert {path for path, _ in served_shape} - real_paths == set()
    assert {(path, kind) for path, kind in served_shape - real_shape if kind is not type(None)} == set()
    if is_complete:
        assert set.intersection(*map(set, real)) - set.intersection(*map(set, served)) == set()


# Indexes.


def test_scaling_moves_the_index_of_the_version(api: NomadApi) -> None:
    before, list_index = stub(api, "cart"), index(api, "jobs")
    inject_job_fault(api.cluster, "scale-to-zero")

    assert stub(api, "cart")["JobModifyIndex"] == index(api, "jobs") > list_index >= before["JobModifyIndex"]


def test_failure_moves_the_index_of_the_summary_and_not_of_the_version(api: NomadApi) -> None:
    before, deployments_index = stub(api, "payments"), index(api, "deployments")
    inject_job_fault(api.cluster, "crash-all")
    after = stub(api, "payments")

    assert after["JobSummary"]["ModifyIndex"] == index(api, "jobs") > before["JobSummary"]["ModifyIndex"]
    assert (after["JobModifyIndex"], index(api, "deployments")) == (before["JobModifyIndex"], deployments_index)
    assert get(api, "/v1/job/payments/scale?namespace=shop")["JobModifyIndex"] == after["ModifyIndex"]
    assert after["ModifyIndex"] > after["JobModifyIndex"]


def test_becoming_healthy_moves_the_index_of_deployments_and_not_of_jobs(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "deploy-canary")
    pass_time(api.cluster, 3.0)
    jobs_index, deployments_index = index(api, "jobs"), index(api, "deployments")
    pass_time(api.cluster, 12.0)

    assert index(api, "jobs") == jobs_index
    assert index(api, "deployments") > deployments_index


def test_purge_moves_the_index_of_jobs(api: NomadApi) -> None:
    before = index(api, "jobs")
    inject_job_fault(api.cluster, "purge")

    assert index(api, "jobs") > before
    assert "cart" not in ids(get(api, "/v1/jobs?namespace=shop"))


def test_run_moves_the_summary_of_its_parent(api: NomadApi) -> None:
    before = stub(api, "backup")["JobSummary"]
    pass_time(api.cluster, 30.0)
    after = stub(api, "backup")["JobSummary"]

    assert after["Children"] == {"Pending": 0, "Running": 0, "Dead": 1}
    assert after["ModifyIndex"] > before["ModifyIndex"]
    assert stub(api, "backup/periodic-60")["ParentID"] == "backup"


def test_crashing_sidecar_moves_only_the_index_of_allocations(api: NomadApi) -> None:
    jobs_index, allocations_index = index(api, "jobs"), index(api, "allocations")
    inject_job_fault(api.cluster, "crash-sidecar")
    pass_time(api.cluster, 10.0)

    assert index(api, "jobs") == jobs_index
    assert index(api, "allocations") > allocations_index


def test_promotion_of_a_canary_beside_a_failed_allocation_moves_no_index_of_jobs(api: NomadApi) -> None:
    jobs = api.cluster.jobs_of(SERVER)
    single = PAYMENTS.with_groups(count=1)
    jobs.run(single.with_groups(behavior=Behavior.EXITS))
    jobs.run(replace(single, release=2, has_canary=True))
    pass_time(api.cluster, 15.0)
    before = index(api, "jobs")
    assert get(api, "/v1/job/payments/scale?namespace=shop")["TaskGroups"]["app"]["Running"] == 0

    jobs.promote(PAYMENTS.key)

    assert get(api, "/v1/job/payments/scale?namespace=shop")["TaskGroups"]["app"]["Running"] == 1
    assert index(api, "jobs") == before


def test_restore_lowers_the_indexes_and_no_later_write_repeats_one(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "save-snapshot")
    saved = index(api, "jobs")
    inject_job_fault(api.cluster, "stop")
    highest = index(api, "jobs")

    inject_job_fault(api.cluster, "restore-snapshot")
    assert (index(api, "jobs"), stub(api, "cart")["Stop"]) == (saved, False)

    inject_job_fault(api.cluster, "scale-to-zero")
    assert index(api, "jobs") > highest > saved


def test_recount_forgets_what_was_collected(api: NomadApi) -> None:
    for fault in ("crash-all", "collect-garbage"):
        inject_job_fault(api.cluster, fault)
    before = index(api, "jobs")
    inject_job_fault(api.cluster, "recount")

    assert stub(api, "payments")["JobSummary"]["Summary"]["app"]["Failed"] == 0
    assert stub(api, "transcode")["JobSummary"]["Children"]["Dead"] == 0
    assert stub(api, "web")["JobSummary"]["ModifyIndex"] == index(api, "jobs") > before


# Tasks.

STARTS = "Received, Task Setup, Started"


def tasks_of(allocation: Any) -> dict[str, tuple[str, str]]:
    """Return the state of each task, and the types of its events."""
    states = allocation["TaskStates"].items()
    return {name: (task["State"], ", ".join(ids(task["Events"], "Type"))) for name, task in states}


@pytest.mark.parametrize(
    ("fault", "job", "status", "tasks"),
    [
        ("crash-all", "payments", "failed", {"main": ("dead", f"{STARTS}, Terminated, Not Restarting")}),
        ("leak-memory", "web", "running", {"main": ("running", STARTS)}),
        (
            "miss-variable",
            "cart",
            "running",
            {"proxy": ("running", STARTS), "main": ("pending", "Received, Task Setup, Template")},
        ),
        ("hang-prestart", "api", "running", {"prepare": ("running", STARTS), "main": ("pending", "Received")}),
        (
            "crash-sidecar",
            "cart",
            "running",
            {"proxy": ("pending", f"{STARTS}, Terminated, Restarting"), "main": ("running", STARTS)},
        ),
    ],
)
def test_tasks_show_the_fault(api: NomadApi, fault: str, job: str, status: str, tasks: Any) -> None:
    inject_job_fault(api.cluster, fault)
    pass_time(api.cluster, 4.0)
    newest = get(api, f'/v1/allocations?namespace=*&filter=JobID == "{job}"')[-1]

    assert (newest["ClientStatus"], tasks_of(newest)) == (status, tasks)


def successions(allocations: Any) -> set[tuple[Any, Any]]:
    """Return all pairs of events that follow each other in a task, each event without its time and its texts."""

    def essence(event: Any) -> tuple[Any, ...]:
        is_out_of_memory = event["Details"].get("oom_killed")
        return event["Type"], event["FailsTask"], bool(event["RestartReason"]), event["Signal"], is_out_of_memory

    tasks = [task for allocation in allocations for task in (allocation["TaskStates"] or {}).values()]
    # The verdict about the health comes from a timer of its own, so it can follow any event.
    histories = [[essence(event) for event in task["Events"] if event["Type"] != "Alloc Unhealthy"] for task in tasks]
    return {pair for history in histories for pair in pairwise(history)}


def test_events_follow_each_other_as_in_real_nomad(api: NomadApi) -> None:
    real = json.loads(RECORDING.with_name("2.0.5-allocations.json").read_text(encoding="utf-8"))
    jobs = api.cluster.jobs_of(SERVER)
    jobs.change_behavior(
        CART.with_groups(behavior=Behavior.EXITS, only_in_task=TaskKind.SIDECAR, restart=Restart.TWICE)
    )
    jobs.run(replace(API.with_groups(behavior=Behavior.WAITS_FOR_TEMPLATE), release=2))
    for fault in ("leak-memory", "crash-all", "scale-to-zero"):
        pass_time(api.cluster, 25.0)
        inject_job_fault(api.cluster, fault)
    pass_time(api.cluster, 10.0)
    served = successions(get(api, "/v1/allocations?namespace=*"))

    assert len(served) >= 12
    assert served - successions(each for allocations in real.values() for each in allocations) == set()


def test_task_keeps_ten_events_and_its_allocation_awaits_a_replacement(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "crash-loop")
    pass_time(api.cluster, 20.0)
    failed = get(api, "/v1/job/web/allocations")[0]
    task = failed["TaskStates"]["main"]
    attempts = ["Started", "Terminated", "Restarting"] * 2 + ["Started", "Terminated", "Not Restarting"]

    assert ids(task["Events"], "Type") == ["Task Setup", *attempts]
    assert (task["Restarts"], task["Failed"], task["Events"][-1]["FailsTask"]) == (2, True, True)
    assert (failed["ClientStatus"], failed["DesiredStatus"]) == ("failed", "run")
    assert failed["FollowupEvalID"]


def test_run_that_a_drain_kills_is_complete_and_is_not_replaced(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "dispatch-hanging")
    api.cluster.drain("c1")
    pass_time(api.cluster, 10.0)
    run = get(api, "/v1/jobs?prefix=transcode/")[-1]
    [killed] = get(api, f"/v1/job/{run['ID']}/allocations")

    assert (run["Status"], killed["ClientStatus"], killed["DesiredStatus"]) == ("dead", "complete", "stop")
    assert killed["DesiredTransition"]["Migrate"]
    assert tasks_of(killed) == {"main": ("dead", f"{STARTS}, Killing, Terminated, Killed")}


# Contents and parameters.


def test_filter_sees_the_tasks_that_the_list_leaves_out(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "crash-sidecar")
    found = get(api, "/v1/allocations?namespace=*&task_states=false&filter=any TaskStates as _, t { t.Restarts != 0 }")

    assert [(each["JobID"], each["TaskStates"]) for each in found] == [("cart", None)] * 2


@pytest.mark.parametrize(("series", "step"), [("2.0", -1), ("1.6", 1)])
def test_dispatched_runs_are_listed_by_time(series: str, step: int) -> None:
    api = NomadApi(with_jobs(VERSIONS[series]))
    for _ in range(2):
        inject_job_fault(api.cluster, "dispatch")
    target = "/v1/jobs?prefix=transcode/dispatch-"
    runs = get(api, target)

    assert ids(runs, "CreateIndex") == sorted(ids(runs, "CreateIndex"))
    assert ids(runs, "ParameterizedJob") == [False] * 3
    assert get(api, f"{target}&reverse=true&per_page=2") == runs[::step][:2]


def test_page_begins_at_its_token_although_that_job_is_gone(api: NomadApi) -> None:
    assert ids(get(api, "/v1/jobs?namespace=shop&next_token=shop.gone")) == ["migrate", "payments"]


def test_summary_counts_a_canary_and_scale_does_not(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "deploy-canary")
    pass_time(api.cluster, 3.0)

    assert stub(api, "api")["JobSummary"]["Summary"]["app"]["Running"] == 3
    assert get(api, "/v1/job/api/scale")["TaskGroups"]["app"]["Running"] == 2


def test_stopped_job_keeps_its_count_and_system_job_wants_one(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "stop")
    cart = get(api, "/v1/job/cart/scale?namespace=shop")["TaskGroups"]["app"]
    system = get(api, "/v1/job/log-shipper/scale")["TaskGroups"]["app"]

    assert [(each["Desired"], each["Running"]) for each in (cart, system)] == [(2, 0), (1, 2)]


def test_filter_sees_a_field_that_the_list_lacks(api: NomadApi) -> None:
    everything = ids(get(api, "/v1/jobs?namespace=*"))
    filtered = ids(get(api, "/v1/jobs?namespace=*&filter=Dispatched == false"))

    assert [each.partition("-")[0] for each in set(everything) - set(filtered)] == ["transcode/dispatch"]
    assert respond(api, SERVER, "GET /v1/jobs?filter=Colour == red").status == 400


def test_pages_follow_each_other(api: NomadApi) -> None:
    first = respond(api, SERVER, "GET /v1/jobs?namespace=shop&per_page=2")
    token = first.headers["X-Nomad-Nexttoken"]
    last = respond(api, SERVER, f"GET /v1/jobs?namespace=shop&per_page=2&next_token={token}")

    assert (ids(body_of(first)), ids(body_of(last))) == (["cart", "migrate"], ["payments"])
    assert "X-Nomad-Nexttoken" not in last.headers


def test_prefix_and_status_select(api: NomadApi) -> None:
    api.cluster.jobs_of(SERVER).run(TOO_BIG)
    [blocked] = get(api, "/v1/evaluations?namespace=*&status=blocked")

    assert (blocked["JobID"], blocked["FailedTGAllocs"]["main"]["DimensionExhausted"]) == ("too-big", {"cpu": 2})
    assert get(api, "/v1/evaluations?status=complete") == []
    assert get(api, "/v1/deployments?prefix=00000000") == []


def test_new_job_has_only_a_pending_evaluation_while_the_scheduler_is_paused(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "pause-scheduler")
    before = index(api, "evaluations")
    api.cluster.jobs_of(SERVER).run(TOO_BIG)

    assert get(api, "/v1/operator/scheduler/configuration")["SchedulerConfig"]["PauseEvalBroker"] is True
    assert [(each["JobID"], each["Status"]) for each in get(api, "/v1/evaluations")] == [("too-big", "pending")]
    assert index(api, "evaluations") > before
    assert stub(api, "too-big")["Status"] == "pending"
    assert "too-big" not in ids(get(api, "/v1/deployments"), "JobID")


def test_id_may_have_any_characters(api: NomadApi) -> None:
    job_id = 'a/b?c%"日本'
    api.cluster.jobs_of(SERVER).run(replace(WEB, key=Key("default", job_id)))
    escaped = "".join(f"\\x{byte:02x}" for byte in job_id.encode())

    assert get(api, f"/v1/job/{quote(job_id, safe='')}/scale")["JobID"] == job_id
    assert ids(get(api, f'/v1/allocations?filter=JobID == "{escaped}"'), "JobID") == [job_id] * 3


def test_client_forwards_and_fails_without_a_server(api: NomadApi) -> None:
    assert body_of(respond(api, "c1", "GET /v1/jobs?stale")) == get(api, "/v1/jobs")

    api.cluster.kill(SERVER)
    assert respond(api, "c1", "GET /v1/jobs?stale").status == 500


def test_older_version_calls_a_deployed_job_dead_until_it_plans_the_replacement() -> None:
    api = NomadApi(with_jobs(VERSIONS["1.6"]))
    api.cluster.jobs_of(SERVER).run(replace(WEB.with_groups(behavior=Behavior.EXITS), key=Key("default", "new")))
    seen = []
    for _ in range(5):
        pass_time(api.cluster, 1.0)
        seen.append((stub(api, "new")["Status"], stub(api, "new")["JobSummary"]["ModifyIndex"]))
    failure = next(each for each in seen if each[0] != "running")

    assert (failure[0], seen[-1]) == ("dead", ("pending", failure[1]))


# Capabilities.

LIST = "/v1/jobs?namespace=*"
SCALE = "/v1/job/web/scale"
DETAILS = (
    "/v1/job/web",
    "/v1/job/web/allocations",
    "/v1/deployments",
    "/v1/allocations",
    "/v1/evaluations",
)


def api_with_token(capabilities: frozenset[str]) -> NomadApi:
    return NomadApi(with_jobs(has_acl=True), Acl({MONITOR: capabilities}))


@pytest.mark.parametrize("agent", [SERVER, "c1"])
@pytest.mark.parametrize(
    ("capabilities", "allowed"),
    [
        (MONITORING, ()),
        (JOB_COUNTING, (LIST, SCALE)),
        (frozenset({READ_JOB}), (SCALE, *DETAILS)),
        (JOB_READING, (LIST, SCALE, *DETAILS)),
        (in_namespace("shop", JOB_READING), (LIST,)),
    ],
)
def test_capabilities_open_requests(agent: str, capabilities: frozenset[str], allowed: tuple[str, ...]) -> None:
    api = api_with_token(capabilities)
    targets = (LIST, SCALE, *DETAILS)

    statuses = {target: respond(api, agent, f"GET {target}", MONITOR).status for target in targets}

    assert statuses == {target: 200 if target in allowed else 403 for target in targets}


@pytest.mark.parametrize("table", ["jobs", "deployments", "allocations"])
def test_token_for_one_namespace_silently_gets_a_shorter_list(table: str) -> None:
    api = api_with_token(in_namespace("shop", JOB_READING))

    assert set(ids(get(api, f"/v1/{table}?namespace=*", MONITOR), "Namespace")) == {"shop"}


def test_only_the_specification_has_the_secret(api: NomadApi) -> None:
    targets = (f"{LIST}&meta=true", SCALE, *DETAILS)

    assert [target for target in targets if SECRET in json.dumps(get(api, target))] == ["/v1/job/web"]
