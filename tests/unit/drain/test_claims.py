"""Other work that may take the room of a service on c1. The Unix time is 0."""

from __future__ import annotations

import pytest

from tests.unit.drain.forecasts import NO, UNKNOWN, YES, cluster_with, constraint, reasons

MINUTE = 60 * 10**9


@pytest.fixture
def cluster():
    """Return a cluster in which only c2 can take the service, and then has 1,096 MB to spare."""
    cluster = cluster_with()
    cluster.add_client("c3", memory=2500)
    cluster.put("api", "c1", memory=3000)
    return cluster


def reason_of(cluster):
    return reasons(cluster)["api"]


def restarted(minutes_ago, reason="Restart within policy"):
    event = {"Type": "Restarting", "RestartReason": reason, "Time": -minutes_ago * MINUTE}
    return {"TaskStates": {"main": {"Events": [event]}}}


@pytest.mark.parametrize(
    ("job", "reason"),
    [
        ({}, UNKNOWN),
        ({"kind": "batch"}, UNKNOWN),
        ({"kind": "system"}, UNKNOWN),
        ({"memory": 1096}, YES),
        ({"memory": 1096, "group": {"Count": 2}}, UNKNOWN),
        ({"memory": 5000}, YES),
        ({"NodePool": "gpu"}, YES),
        ({"Stop": True}, YES),
    ],
)
def test_job_with_an_evaluation_claims_what_it_lacks(cluster, job, reason):
    cluster.put("other", **{"memory": 1097, "group": {"Count": 1}, **job})
    cluster.evaluate("other")

    assert reason_of(cluster) == reason


def test_answer_names_the_rival_and_not_a_job_that_nomad_has_given_up(cluster):
    cluster.put("crashed", memory=2000, group={"Count": 1})
    cluster.put("dead", memory=2000, group={"Count": 1})
    cluster.evaluate("crashed", "pending", WaitUntil="1970-01-01T00:30:00Z")

    [report] = cluster.ask().jobs

    assert report.message == "cannot be judged: its room may be taken by new allocations of default/crashed."


@pytest.mark.parametrize(
    ("only_place", "memory", "expected"),
    [
        ("c1", 1000, {"api": YES, "crashed": NO}),
        ("c2", 2000, {"api": YES, "crashed": UNKNOWN}),
        ("c2", 1000, {"api": YES}),
        ("c2", 5000, {"api": YES}),
        ("c3", 2000, {"api": YES}),
    ],
)
def test_crashed_service_must_keep_the_place_that_it_has(cluster, only_place, memory, expected):
    cluster.add_client("c4")
    cluster.put("crashed", memory=memory, group={"Count": 1}, **constraint("${node.unique.name}", "=", only_place))
    cluster.evaluate("crashed", "pending")

    assert reasons(cluster) == expected


@pytest.mark.parametrize(("memory", "reason"), [(1096, "ok"), (1097, NO), (5000, "ok")])
def test_room_that_cannot_take_both_a_crashed_job_and_a_move_is_a_no(memory, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", memory=3000)
    cluster.put("crashed", memory=memory, group={"Count": 1})
    cluster.evaluate("crashed", "pending")

    assert cluster.ask().answer.reason == reason


@pytest.mark.parametrize(("memory", "reason"), [(2048, YES), (2049, NO)])
def test_job_that_moves_needs_room_for_its_own_crashed_allocation(memory, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", memory=memory, group={"Count": 2})
    cluster.evaluate("api", "pending")

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(("memory", "reason"), [(4096, UNKNOWN), (4097, YES)])
def test_canary_that_fits_nowhere_claims_no_room(cluster, memory, reason):
    cluster.put("other", "c3")
    cluster.update("other", memory=memory, group={"Update": {"Canary": 1}})

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(("old_version", "reason"), [(0, YES), (-1, UNKNOWN)])
def test_rollback_before_the_promotion_only_stops_the_canary(cluster, old_version, reason):
    cluster.put("other", "c3", memory=1200)[0]["JobVersion"] = old_version
    cluster.update("other", "c3", memory=1200, group={"Update": {"Canary": 1, "AutoRevert": True}})

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(("eligibility", "is_judged"), [("eligible", True), ("ineligible", False)])
def test_crash_on_an_ineligible_client_can_hold_up_the_other_allocations(eligibility, is_judged):
    cluster = cluster_with()
    cluster.nodes["id-c1"]["SchedulingEligibility"] = eligibility
    cluster.put("api", "c1", "c1", group={"Count": 3})
    cluster.crashed_on_drained = [{"Namespace": "default", "JobID": "api"}]
    cluster.evaluate("api", "pending")

    assert (reason_of(cluster) != UNKNOWN) == is_judged


@pytest.mark.parametrize(
    ("kind", "wait", "reason"), [("service", 0, NO), ("batch", MINUTE, UNKNOWN), ("batch", 0, "ok")]
)
def test_empty_client_may_be_the_only_place_of_a_crashed_job(kind, wait, reason):
    cluster = cluster_with(memory=100)
    cluster.put("crashed", kind=kind, group={"Count": 1})
    cluster.evaluate("crashed", "pending", Type=kind, Wait=wait)

    answer = cluster.ask().answer

    assert answer.reason == reason
    assert ("but a drain may harm other work" in answer.message) != answer.ok


@pytest.mark.parametrize(
    ("memory", "was_here", "reason"), [(100, False, UNKNOWN), (4096, False, "ok"), (4096, True, UNKNOWN)]
)
def test_job_that_is_not_understood_needs_only_room_if_it_crashed_elsewhere(memory, was_here, reason):
    cluster = cluster_with(memory=memory)
    cluster.crashed_on_drained = [{"Namespace": "default", "JobID": "crashed"}] if was_here else []
    cluster.put("crashed", group={"Count": 1, "Volumes": {"v": {"Type": "csi"}}})
    cluster.evaluate("crashed", "pending")

    assert cluster.ask().answer.reason == reason


@pytest.mark.parametrize(("has_auto_promote", "reason"), [(False, YES), (True, UNKNOWN)])
def test_only_an_automatic_promotion_is_expected(cluster, has_auto_promote, reason):
    cluster.put("other", "c3")
    cluster.update(
        "other", "c3", memory=2000, group={"Update": {"Canary": 1}}, progress={"AutoPromote": has_auto_promote}
    )

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(("kind", "reason"), [("service", YES), ("batch", UNKNOWN)])
def test_blocked_job_may_fit_when_batch_work_ends(cluster, kind, reason):
    cluster.put("tenant", "c2", memory=1000, kind=kind)
    cluster.put("other", memory=4000, group={"Count": 1})
    cluster.evaluate("other")

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(
    ("allocation", "reason"),
    [
        (restarted(1), UNKNOWN),
        (restarted(11), YES),
        (restarted(1, reason=""), YES),
        ({"RescheduleTracker": {"Events": [{"RescheduleTime": -MINUTE}]}}, UNKNOWN),
    ],
)
def test_allocation_that_crashes_may_come_to_another_client(cluster, allocation, reason):
    cluster.put("other", "c3", memory=2000)[0].update(allocation)

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(
    ("status", "migrate", "reason"), [("ready", None, YES), ("down", None, UNKNOWN), ("ready", True, UNKNOWN)]
)
def test_allocation_that_the_next_evaluation_replaces(cluster, status, migrate, reason):
    cluster.put("other", "c3", memory=2000)[0]["DesiredTransition"] = {"Migrate": migrate}
    cluster.nodes["id-c3"]["Status"] = status
    cluster.evaluate("other", "pending")

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(
    ("client", "before", "update", "reason"),
    [
        ("c2", 1000, {"memory": 1096}, YES),
        ("c2", 1000, {"memory": 1097}, UNKNOWN),
        ("c2", 1000, {"memory": 1000, "group": {"Update": {"Canary": 1}}}, UNKNOWN),
        ("c3", 1000, {"memory": 2000}, UNKNOWN),
        ("c3", 1000, {"memory": 2000, "status": "paused"}, YES),
        ("c3", 1000, {"memory": 2000, "status": "failed"}, YES),
        ("c2", 2000, {"memory": 100}, UNKNOWN),
        ("c2", 2000, {"memory": 100, "status": "paused"}, NO),
        ("c2", 2000, {"memory": 100, "group": {"Update": {"Canary": 1}}}, NO),
        ("c2", 2000, {"memory": 5000}, NO),
    ],
)
def test_update_of_another_job(cluster, client, before, update, reason):
    cluster.put("other", client, memory=before)
    cluster.update("other", **update)

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(("has_auto_revert", "reason"), [(False, YES), (True, UNKNOWN)])
def test_rollback_may_need_more_than_the_update(cluster, has_auto_revert, reason):
    cluster.put("other", memory=2000, group={"Count": 1})
    cluster.update("other", "c2", memory=100, group={"Update": {"AutoRevert": has_auto_revert}})

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(
    ("periodic", "reason"),
    [
        ({"Spec": "30 0 * * *"}, UNKNOWN),
        ({"Specs": ["0 3 * * *"]}, YES),
        ({"Spec": "0 3 * * *", "TimeZone": "Local"}, UNKNOWN),
        ({"Spec": "30 0 * * *", "Enabled": False}, YES),
    ],
)
def test_periodic_job_claims_a_run_that_may_launch_soon(cluster, periodic, reason):
    cluster.put("other", memory=2000, kind="batch", group={"Count": 1}, Periodic=periodic)

    assert reason_of(cluster) == reason


@pytest.mark.parametrize(
    ("status", "fields", "reason"),
    [
        ("pending", {}, UNKNOWN),
        ("pending", {"WaitUntil": "1970-01-01T00:00:00Z"}, YES),
        ("pending", {"Wait": 5 * MINUTE}, YES),
        ("blocked", {}, YES),
    ],
)
def test_overdue_evaluation_leaves_no_yes(cluster, status, fields, reason):
    cluster.evaluate("purged", status, CreateTime=-2 * MINUTE, **fields)

    assert reason_of(cluster) == reason
