"""The requests with which a reader finds the allocations that have checks, and gets the results."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

import pytest

from nomad_sim.api.acl import JOB_COUNTING, JOB_READING, Acl, in_namespace
from nomad_sim.api.jobs.task_states import SECRET
from nomad_sim.api.routes import NomadApi
from nomad_sim.faults import inject_job_fault
from nomad_sim.model.jobs.catalogue import API, CART, WEB
from nomad_sim.model.jobs.specs import Spec
from nomad_sim.model.jobs.state import Allocation
from nomad_sim.versions import VERSIONS
from tests.support.clusters import pass_time
from tests.support.sim_requests import JOB_READER, body_of, respond, status_and_text, wait_for_response, with_jobs

SERVER = "s1.global"


@pytest.fixture
def api() -> NomadApi:
    return NomadApi(with_jobs())


def get(api: NomadApi, target: str) -> Any:
    response = respond(api, SERVER, f"GET {target}")
    assert response.status == 200, response.body
    return body_of(response)


def newest(api: NomadApi, spec: Spec) -> Allocation:
    return api.cluster.jobs_of(SERVER).job(spec.key).allocations[-1]


def path_of(allocation: Allocation) -> str:
    return f"/v1/client/allocation/{allocation.id}/checks"


def results(api: NomadApi, spec: Spec) -> list[Any]:
    return list(get(api, path_of(newest(api, spec))).values())


def listing(provider: str) -> str:
    test = f's.Checks is not empty and s.Provider == "{provider}"'
    services = f"(any g.Services as s {{ {test} }}) or (any g.Tasks as t {{ any t.Services as s {{ {test} }} }})"
    expression = f'Job.Type != "batch" and (any Job.TaskGroups as g {{ {services} }})'
    return f"/v1/allocations?namespace=*&task_states=false&filter={quote(expression)}"


def test_filter_sees_the_services_of_the_job(api: NomadApi) -> None:
    assert sorted(each["JobID"] for each in get(api, listing("nomad"))) == ["api"] * 2 + ["web"] * 3
    assert len(get(api, listing("nomad") + "&per_page=1")) == 1
    assert get(api, listing("consul")) == []


def test_filter_does_not_see_the_fields_that_only_the_list_has(api: NomadApi) -> None:
    assert respond(api, SERVER, f"GET /v1/allocations?filter={quote('JobType == service')}").status == 400


def test_restart_of_a_task_does_not_move_the_time_of_the_verdict(api: NomadApi) -> None:
    target = f"/v1/allocation/{newest(api, WEB).id}"
    before = get(api, target)
    inject_job_fault(api.cluster, "leak-memory")
    pass_time(api.cluster, 70.0)
    after = get(api, target)

    assert after["ModifyTime"] > before["ModifyTime"]
    assert after["DeploymentStatus"]["Timestamp"] == before["DeploymentStatus"]["Timestamp"]


def test_checks_of_a_new_allocation_are_pending_and_then_pass(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "deploy")
    assert [each["Status"] for each in results(api, API)] == ["pending"]

    pass_time(api.cluster, 3.0)
    assert [each["Status"] for each in results(api, API)] == ["success"]


def test_failing_checks_run_again_and_again_and_only_the_client_knows(api: NomadApi) -> None:
    before = get(api, listing("nomad"))
    inject_job_fault(api.cluster, "fail-checks")
    earlier, _ = results(api, WEB)
    pass_time(api.cluster, 5.0)
    alive, warm = results(api, WEB)

    assert (alive["Status"], alive["Mode"], warm["Mode"]) == ("failure", "healthiness", "readiness")
    assert alive["Timestamp"] == earlier["Timestamp"] + 5
    assert SECRET in alive["Output"]
    assert get(api, listing("nomad")) == before


@pytest.mark.parametrize(
    ("faults", "failing"),
    [(["fail-one-check"], 1), (["fail-one-check", "fail-checks"], 3), (["fail-checks", "repair"], 0)],
)
def test_fault_decides_how_many_allocations_fail(api: NomadApi, faults: list[str], failing: int) -> None:
    for fault in faults:
        inject_job_fault(api.cluster, fault)

    allocations = api.cluster.jobs_of(SERVER).job(WEB.key).live
    statuses = [{result["Status"] for result in get(api, path_of(each)).values()} for each in allocations]
    assert statuses == [{"success"}] * (3 - failing) + [{"failure"}] * failing


def test_check_is_refused_while_the_main_task_does_not_run(api: NomadApi) -> None:
    inject_job_fault(api.cluster, "hang-prestart")
    pass_time(api.cluster, 10.0)

    (alive,) = results(api, API)
    assert alive["Status"] == "failure"
    assert alive["Output"].endswith("connection refused")


def test_allocation_that_has_no_checks_or_has_ended_gives_null(api: NomadApi) -> None:
    ended = newest(api, WEB)
    api.cluster.jobs_of(SERVER).run(WEB.with_groups(count=0))

    assert get(api, path_of(ended)) is None
    assert get(api, path_of(newest(api, CART))) is None


@pytest.mark.parametrize(
    ("fault", "expected", "seconds"), [("kill", (404, "No path to node"), 0), ("pause", (500, "EOF"), 18)]
)
def test_client_that_does_not_answer_gives_an_error(api: NomadApi, fault: str, expected: Any, seconds: int) -> None:
    allocation = newest(api, WEB)
    getattr(api.cluster, fault)(allocation.node_name)

    response, waited = wait_for_response(api, SERVER, f"GET {path_of(allocation)}")

    assert status_and_text(response) == expected
    assert waited == pytest.approx(seconds, abs=0.2)


@pytest.mark.parametrize("target", ["/v1/client/allocation/{}/checks?namespace=*", "/v1/allocation/{}?namespace=*"])
@pytest.mark.parametrize(
    ("capabilities", "status"), [(JOB_READING, 200), (JOB_COUNTING, 403), (in_namespace("shop", JOB_READING), 403)]
)
def test_token_needs_read_job_in_the_namespace_of_the_allocation(target: str, capabilities: Any, status: int) -> None:
    api = NomadApi(with_jobs(has_acl=True), Acl({JOB_READER: capabilities}))

    assert respond(api, SERVER, f"GET {target.format(newest(api, WEB).id)}", JOB_READER).status == status


def test_old_nomad_runs_no_checks() -> None:
    api = NomadApi(with_jobs(VERSIONS["1.2"]))

    assert get(api, "/v1/job/web")["TaskGroups"][0]["Services"] is None
    assert respond(api, SERVER, f"GET {path_of(newest(api, WEB))}").status == 404
