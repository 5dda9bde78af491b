"""What the deployment of a service on c1 means for a drain."""

from __future__ import annotations

import pytest

from tests.unit.drain.forecasts import NO, UNKNOWN, YES, cluster_with, constraint, reasons

CANARY = {"Update": {"Canary": 1}}


@pytest.mark.parametrize(
    ("clients", "status", "reason"),
    [
        (["c1", "c2"], "failed", "fewer_allocations"),
        (["c1", "c1"], "failed", "fewer_allocations"),
        (["c1"], "failed", NO),
        (["c1"], "paused", UNKNOWN),
        (["c1"], "running", UNKNOWN),
        (["c1"], "successful", YES),
        (["c2", "c1"], "failed", "ok"),
    ],
)
def test_promoted_canary_on_the_first_client(clients, status, reason):
    cluster = cluster_with()
    cluster.put("api", group={"Count": len(clients)})
    cluster.update("api", *clients, status=status, group=CANARY, progress={"Promoted": True})

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("old", "canaries", "progress", "reason"),
    [("c2", 1, {}, "ok"), ("c1", 1, {}, UNKNOWN), ("c2", 2, {}, UNKNOWN), ("c2", 1, {"AutoPromote": True}, UNKNOWN)],
)
def test_canary_that_waits_for_its_promotion(old, canaries, progress, reason):
    cluster = cluster_with()
    cluster.put("api", old, old)
    cluster.update("api", *["c1"] * canaries, group={"Update": {"Canary": canaries}}, progress=progress)

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("clients", "job", "reason"),
    [
        (["c1", "c2"], {}, "fewer_allocations"),
        (["c1", "c1"], {}, UNKNOWN),
        (["c1"], {}, YES),
        (["c1"], {"memory": 5000}, NO),
        (["c1"], {"group": {"Count": 2}}, UNKNOWN),
    ],
)
def test_blocked_canary_costs_the_replacement_unless_the_only_allocation_moves(clients, job, reason):
    cluster = cluster_with()
    cluster.put("api", *clients, **job)
    cluster.update("api", memory=9000, group=CANARY)

    assert reasons(cluster) == {"api": reason}


def test_advice_for_a_lost_canary_is_not_about_room():
    cluster = cluster_with()
    cluster.put("api", "c2")
    cluster.update("api", "c1", status="paused", group=CANARY)

    [report] = cluster.ask().jobs

    assert "a canary of its paused deployment, which Nomad stops and does not replace" in report.message
    assert "More room does not help" in str(report.remedy)


@pytest.mark.parametrize(
    ("update", "health", "reason"),
    [
        ({}, True, "ok"),
        ({"status": "paused"}, True, "ok"),
        ({}, None, UNKNOWN),
        ({}, False, UNKNOWN),
        ({"status": "failed"}, True, UNKNOWN),
        ({"memory": 3000}, True, "fewer_allocations"),
    ],
)
def test_old_allocation_gets_the_newest_version(update, health, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", group={"Count": 2})
    cluster.update("api", "c2", **update)[0]["DeploymentStatus"] = {"Healthy": health}

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("old", "update", "health", "reason"),
    [
        ({}, {}, None, YES),
        ({}, {}, False, UNKNOWN),
        ({}, {"group": {"Update": {"Canary": 2}}}, True, UNKNOWN),
        ({}, {"memory": 3000}, True, UNKNOWN),
        ({"memory": 4000}, {}, True, UNKNOWN),
        (constraint("${node.unique.name}", "=", "c1"), {}, True, UNKNOWN),
    ],
)
def test_old_allocation_may_get_either_version_while_canaries_wait(old, update, health, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", **old)
    cluster.update("api", "c2", **{"group": CANARY, **update})[0]["DeploymentStatus"] = {"Healthy": health}

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("status", "small", "reason"), [("failed", 500, UNKNOWN), ("failed", 512, YES), ("running", 500, YES)]
)
def test_only_attempt_must_not_collide_with_another_job(status, small, reason):
    cluster = cluster_with()
    cluster.add_client("c3", memory=small)
    cluster.put("api", group={"Count": 1})
    cluster.update("api", "c1", status=status)
    cluster.put("other", "c1")

    assert reasons(cluster) == {"api": reason, "other": YES}


@pytest.mark.parametrize(("status", "reason"), [("running", "interrupted"), ("paused", "ok")])
def test_update_may_stop_the_other_allocation_during_the_move(status, reason):
    cluster = cluster_with()
    cluster.put("api", "c2", group={"Count": 2})
    cluster.update("api", "c1", status=status)

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(("status", "reason"), [("failed", UNKNOWN), ("successful", "ok")])
def test_distinct_property_may_take_a_second_attempt(status, reason):
    cluster = cluster_with()
    cluster.put("api", group={"Count": 2})
    cluster.update("api", "c1", "c1", status=status, **constraint("${node.datacenter}", "distinct_property", "2"))

    assert reasons(cluster) == {"api": reason}


def test_drain_starts_an_update_again_whose_deployment_was_collected():
    cluster = cluster_with()
    cluster.put("api", "c2")[0]["TaskGroup"] = "worker"
    cluster.update("api", "c1")
    cluster.deployments.pop()

    assert reasons(cluster) == {"api": UNKNOWN}


@pytest.mark.parametrize(("position", "reason"), [(0, UNKNOWN), (1, YES)])
def test_disconnected_allocation_neither_moves_nor_serves(position, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", "c2")[position]["ClientStatus"] = "unknown"

    assert reasons(cluster) == {"api": reason}
