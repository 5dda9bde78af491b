"""Old records after routine changes on a real Nomad 1.11.3, each beside the real fault that looks the same.

The client n2 was drained and moved to another node pool. The client n4 was drained, moved to another datacenter, and
lost its host volume. The client n3 got the meta ``role = db``. The ID of each job says what has happened to it.
"""

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from tests.support.job_server import RecordedServer

HOUR = 3600


@pytest.fixture
def server():
    return RecordedServer("1.11.3-routine-changes.json")


def verdict_of(server, job_id, after=0):
    return judge_job(server.read().by_key["default", job_id], server.now.wall + after)


def response_of(server, prefix):
    [response] = [response for path, response in server.responses.items() if path.startswith(prefix)]
    return response


def node_named(server, name):
    nodes = (server.responses.get(f"/v1/node/{node_id}") for node_id in server.eligible_nodes)
    return next(node["body"] for node in nodes if node and node["body"]["Name"] == name)


@pytest.mark.parametrize(
    ("job_id", "state", "cause"),
    [
        ("client-left-pool", "running", None),
        ("full-client-left-pool", "running", None),
        ("failed-in-new-pool", "missing_on_node", "exited"),
        ("only-client-left-pool", "not_running", "no_match"),
        ("client-left-datacenter", "running", None),
        ("client-lost-volume", "missing_on_node", "stopped"),
        ("failed-and-excluded-by-meta", "running", None),
        ("failed-and-allowed-by-meta", "missing_on_node", "exited"),
        ("client-of-group-left-pool", "not_running", "no_match"),
        ("group-with-wrong-constraint", "not_running", "no_match"),
        ("fixed-after-rollback", "running", None),
        ("not-fixed-after-rollback", "rolled_back", None),
        ("stalled-after-rollback", "deployment_stuck", "unknown"),
        ("group-renamed", "running", None),
        ("group-renamed-in-vain", "unplaceable", "constraint"),
        ("group-scaled-to-zero", "running", None),
        ("group-still-queued", "unplaceable", "constraint"),
    ],
)
def test_job_is_judged_by_what_it_wants_now(server, job_id, state, cause):
    verdict = verdict_of(server, job_id, after=HOUR)

    assert (verdict.state, verdict.cause) == (state, cause)


@pytest.mark.parametrize(
    ("job_id", "state"),
    [
        ("failed-on-client-that-left", "running"),
        ("drained-while-deploying", "running"),
        ("failed-also-on-client-that-stayed", "deployment_failed"),
        ("failed-on-drained-client", "deployment_failed"),
    ],
)
def test_failed_deployment_does_not_wait_for_a_client_that_has_left(job_id, state):
    server = RecordedServer("1.11.3-moves-after-failed-deployments.json")

    assert verdict_of(server, job_id).state == state


@pytest.mark.parametrize(
    ("attribute", "operator", "state"),
    [
        ("${node.class}", "=", "running"),
        ("${attr.os.name}", "=", "running"),
        ("${attr.consul.version}", "is_set", "missing_on_node"),
        ("${attr.driver.docker}", "=", "missing_on_node"),
        ("${meta.role}", "not understood", "missing_on_node"),
    ],
)
def test_only_a_choice_of_the_operator_excludes_a_client(server, attribute, operator, state):
    [group] = response_of(server, "/v1/job/failed-and-allowed-by-meta?")["body"]["TaskGroups"]
    group["Tasks"][0]["Constraints"] = [{"LTarget": attribute, "Operand": operator, "RTarget": "1"}]

    assert verdict_of(server, "failed-and-allowed-by-meta").state == state


def test_wrong_constraint_in_the_repair_of_a_failed_group_is_no_change_of_its_client(server):
    for allocation in response_of(server, "/v1/job/group-with-wrong-constraint/allocations")["body"]:
        if allocation["TaskGroup"] == "b":
            allocation.update(DesiredStatus="run", ClientStatus="failed")

    assert verdict_of(server, "group-with-wrong-constraint").state == "not_running"


def test_node_is_read_again_only_after_its_next_change(server):
    server.read()
    assert verdict_of(server, "client-left-pool").state == "running"
    assert not [path for path in server.paths if path.startswith("/v1/node/")]

    node = node_named(server, "n2")
    node["NodePool"] = "default"
    server.eligible_nodes = server.eligible_nodes | {node["ID"]: node["ModifyIndex"] + 1}

    assert verdict_of(server, "client-left-pool").state == "missing_on_node"


@pytest.mark.parametrize("status", [403, 404, 500])
def test_job_stays_missing_on_a_node_that_cannot_be_read(server, status):
    server.responses[f"/v1/node/{node_named(server, 'n2')['ID']}"] = {"status": status, "body": "no"}

    assert verdict_of(server, "client-left-pool").state == "missing_on_node"


@pytest.mark.parametrize(
    ("job_id", "state"),
    [
        ("client-left-pool", "missing_on_node"),
        ("not-fixed-after-rollback", "rolled_back"),
        ("group-renamed", "unplaceable"),
        ("stalled-after-rollback", "unread"),
    ],
)
def test_old_record_counts_while_the_specification_cannot_be_read(server, job_id, state):
    response_of(server, f"/v1/job/{job_id}?").update(status=500, body="no")

    assert verdict_of(server, job_id).state == state


def test_update_is_stuck_once_its_next_step_is_overdue(server):
    response_of(server, "/v1/job/stalled-after-rollback?")["body"]["Update"]["Stagger"] = HOUR * 10**9
    early = verdict_of(server, "stalled-after-rollback", after=HOUR)
    assert early.ok

    late = verdict_of(server, "stalled-after-rollback", after=early.valid_until - server.now.wall)

    assert early.valid_until < server.now.wall + HOUR + 120
    assert late.summary == "3 running; the update to version 3 has not reached n1, n3"


@pytest.mark.parametrize(
    ("nodes", "is_collected", "is_stuck"),
    [("eligible", True, True), ("ineligible", False, False), ("unknown", False, True), ("unknown", True, False)],
)
def test_update_is_not_stuck_on_clients_that_nomad_may_skip(server, nodes, is_collected, is_stuck):
    server.eligible_nodes = {"eligible": server.eligible_nodes, "ineligible": {}, "unknown": None}[nodes]
    if is_collected:
        response_of(server, "/v1/deployments?namespace=*&filter")["body"] = []

    verdict = verdict_of(server, "stalled-after-rollback", after=HOUR)

    assert (verdict.state == "deployment_stuck") == is_stuck


@pytest.mark.parametrize(
    ("change", "state"), [({"JobVersion": 3}, "running"), ({"ClientStatus": "failed"}, "deployment_stuck")]
)
def test_stuck_update_ends_with_an_update_in_place_but_not_with_a_crash(server, change, state):
    server.read()
    for allocation in response_of(server, "/v1/job/stalled-after-rollback/allocations")["body"]:
        if allocation["ClientStatus"] == "running" and allocation["JobVersion"] < 3:
            allocation.update(change, ModifyTime=server.now.wall * 10**9)
    response_of(server, "/v1/allocations?")["index"] += 1

    assert verdict_of(server, "stalled-after-rollback", after=HOUR).state == state


def test_jobs_of_a_deleted_namespace_are_gone_until_one_is_submitted_again(server):
    jobs = server.read()
    assert {key.namespace for key in jobs.by_key} == set(jobs.namespaces) == {"default", "kept"}
    assert server.read().by_key == jobs.by_key
    assert not [path for path in server.paths if "namespace=deleted" in path]

    response_of(server, "/v1/namespace/deleted").update(status=200, body={"Name": "deleted"})
    [job] = [job for job in response_of(server, "/v1/jobs?")["body"] if job["Namespace"] == "deleted"]
    job["JobModifyIndex"] += 1000

    assert server.read().by_key["deleted", "failed-in-namespace-deleted"].ending.outcome == "failure"


@pytest.mark.parametrize("status", [403, 404, 500])
def test_error_page_deletes_no_namespace(server, status):
    response_of(server, "/v1/namespace/kept").update(status=status, body="Not found")

    assert server.read().by_key["kept", "failed-in-namespace-kept"].ending.outcome == "failure"
