"""What ``check drain`` says about the jobs on the client c1."""

from __future__ import annotations

import pytest

from nomad_exporter.drain.report import format_drain_lines
from tests.support.drain_layouts import Cluster
from tests.support.work import work
from tests.unit.drain.forecasts import NO, UNKNOWN, YES, cluster_with, constraint, reasons


def volume(**fields):
    return {"group": {"Volumes": {"v": {"Type": "host", "Source": "data", **fields}}}}


DISTINCT = constraint("", "distinct_hosts", "true")


def test_each_job_has_a_line_and_the_worst_decides():
    cluster = cluster_with(HostVolumes={"data": {}})
    cluster.put("api", "c1", "c2")
    cluster.put("blog", "c1", **volume())
    cluster.put("db", "c1", **constraint("${node.unique.name}", "=", "c1"))
    cluster.put("edge", "c1", "c2", port=443)
    cluster.put("files", "c1", **volume(Type="csi"))
    cluster.put("logs", "c1", "c2", kind="system")
    cluster.put("report", "c1", kind="batch")

    *lines, room, by_hand = format_drain_lines(cluster.ask()).splitlines()

    assert lines == [
        "CRITICAL c1 drain: down: Do not drain: not every service on c1 has a place on another client. Jobs: 1 at risk "
        "of an outage, 1 not judged, 1 at risk of losing allocations, 1 interrupted while moving, 1 delaying the "
        "drain, 1 stopping with the client, 1 moving without a gap. This covers the namespace default.",
        "CRITICAL default/db drain: down: will be down: the other eligible clients are ruled out by the constraint on "
        "${node.unique.name} (1 client).",
        "UNKNOWN default/files drain: not_judged: cannot be judged: the check cannot tell which clients suit it, "
        "because of the CSI volume data.",
        "WARNING default/edge drain: fewer_allocations: will run with fewer allocations: the other eligible clients "
        "are ruled out by the static port 443 (1 client).",
        "OK default/blog drain: interrupted: has a place, but is interrupted while it moves; the data in the host "
        "volume data do not move.",
        "OK default/report drain: delays_drain: is batch work, for which the drain waits; what still runs at the "
        "drain's deadline is killed.",
        "OK default/logs drain: stops_with_client: is a system job, whose allocation stops and does not move.",
        "OK default/api drain: has a place.",
    ]
    assert room.startswith("  Remedy for default/db, default/edge: Add or free ")
    assert by_hand.startswith("  Remedy for default/files: ")


@pytest.mark.parametrize(("clients", "reason"), [(["c1"], NO), (["c1", "c2"], "fewer_allocations")])
def test_certain_loss_is_a_no_that_is_critical_if_a_doubt_may_be_an_outage(clients, reason):
    cluster = cluster_with()
    cluster.put("files", *clients, **volume(Type="csi"))
    cluster.put("web", "c1", "c2", port=443)

    assert cluster.ask().answer.reason == reason


def test_yes_names_its_namespaces_and_never_says_safe():
    cluster = cluster_with()
    cluster.put("api", "c1", "c2")
    cluster.put("other", "c2")[0]["Namespace"] = "shop"

    assert cluster.ask().answer.message == (
        "Every service on c1 has a place on another client. Jobs: 1 moving without a gap. This covers the namespaces "
        "default, shop."
    )


@pytest.mark.parametrize(
    ("job", "c2", "reason"),
    [
        ({}, {"SchedulingEligibility": "ineligible"}, NO),
        ({}, {"Status": "down"}, NO),
        ({}, {"Drivers": {"docker": {"Detected": True, "Healthy": False}}}, NO),
        ({}, {"NodeMaxAllocs": 100}, UNKNOWN),
        ({"Datacenters": ["dc*"]}, {}, YES),
        ({"Datacenters": ["dc?", "dc[1]"]}, {}, NO),
        ({"NodePool": "default"}, {"NodePool": "gpu"}, NO),
        ({"NodePool": "all"}, {"NodePool": "gpu"}, YES),
        (volume(), {}, NO),
        (volume(), {"HostVolumes": {"data": {"ReadOnly": True}}}, NO),
        (volume(ReadOnly=True), {"HostVolumes": {"data": {"ReadOnly": True}}}, YES),
        (volume(), {"HostVolumes": {"data": {"ID": "dynamic"}}}, UNKNOWN),
        (volume(PerAlloc=True), {}, UNKNOWN),
        (volume(Sticky=True), {"HostVolumes": {"data": {}}}, UNKNOWN),
        ({"group": {"Networks": [{"Mode": "bridge"}]}}, {}, NO),
        ({"group": {"Networks": [{"Mode": "none"}]}}, {}, YES),
        ({"group": {"Networks": [{"DynamicPorts": [{"HostNetwork": "public"}]}]}}, {}, NO),
        ({"group": {"Networks": [{"DynamicPorts": [{"HostNetwork": "${meta.net}"}]}]}}, {}, UNKNOWN),
        ({"group": {"Networks": [{"ReservedPorts": [{"Value": 80, "IgnoreCollision": True}]}]}}, {}, UNKNOWN),
        ({"port": 8080}, {"reserved_ports": "22, 8000-8100", "addresses": ("10.0.0.1", "::1")}, NO),
        ({"port": 25000}, {"reserved_ports": "20000-24999,25001-32000"}, YES),
        ({"port": 80}, {"reserved_ports": "20000-32000"}, UNKNOWN),
        ({"task": {"Resources": {"Devices": [{}]}}}, {}, UNKNOWN),
        ({"task": {"Resources": {"Cores": 1}}}, {}, UNKNOWN),
        ({"task": {"Secrets": [{"Provider": "aws"}]}}, {}, UNKNOWN),
        ({"task": constraint("${node.class}", "=", "db")}, {}, NO),
        ({"group": constraint("${node.class}", "=", "db")}, {"NodeClass": "db"}, YES),
        (constraint("", "distinct_hosts", "false"), {}, UNKNOWN),
        ({"task": {"Resources": {"Networks": [{"MBits": 10}]}}}, {}, UNKNOWN),
        ({"group": {"Networks": [{"MBits": 10}]}}, {}, YES),
        ({"group": {"Count": 2}}, {}, YES),
        ({"group": {"Count": 2}, "memory": 3000}, {}, UNKNOWN),
        ({"group": {"Count": 0}}, {}, UNKNOWN),
        ({"Stop": True}, {}, UNKNOWN),
        ({"CreateIndex": 9}, {}, UNKNOWN),
        ({"Version": 1}, {}, UNKNOWN),
        ({"TaskGroups": []}, {}, UNKNOWN),
        ({"kind": "future"}, {}, UNKNOWN),
    ],
)
def test_requirement(job, c2, reason):
    cluster = cluster_with(**c2)
    cluster.put("api", "c1", **job)

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("value", "operator", "right", "reason"),
    [
        ("a", "=", "a", YES),
        ("b", "is", "a", NO),
        (None, "=", "", NO),
        ("b", "!=", "a", YES),
        (None, "!=", "a", YES),
        ("a", "not", "a", NO),
        (None, "!=", "", UNKNOWN),
        ("", "is_set", "", YES),
        (None, "is_set", "", NO),
        (None, "is_not_set", "", YES),
        ("SIGHUP, SIGINT", "set_contains", "SIGINT,SIGHUP", YES),
        ("SIGHUP", "set_contains", "SIGINT,SIGHUP", NO),
        ("a,b", "set_contains_any", "b,c", YES),
        ("a", "set_contains_any", "b,c", NO),
        ("v1.10.0+ent", "semver", ">= 1.8.0-dev", YES),
        ("1.7.9", "version", ">= 1.8.0", NO),
        ("1.9.0-beta", "semver", ">= 1.8.0", UNKNOWN),
        ("1.9.0", "version", "~> 1.8", UNKNOWN),
        ("web-12.example", "regexp", r"^(web|db)-[0-9]+\.", YES),
        ("r3", "regexp", "r[12]", NO),
        ("a", "regexp", "(?i)A", UNKNOWN),
        ("a", "regexp", "[[:alpha:]]", UNKNOWN),
        ("a", "regexp", "a)", UNKNOWN),
        ("a" * 80, "regexp", "(a|a)*b", UNKNOWN),
        ("a" * 80, "regexp", ".*" * 20 + "b", UNKNOWN),
        (None, "regexp", "a", NO),
        ("8502", ">", "0", YES),
        ("-1", ">", "0", NO),
        ("1.5", "<=", "1.5", YES),
        ("2", "<", "2", NO),
        ("10", ">=", "9", UNKNOWN),
        ("b", ">", "a", UNKNOWN),
        ("a", "distinct_property", "", YES),
        ("a", "distinct_property", "x", UNKNOWN),
        (None, "distinct_property", "", NO),
        ("c2", "=", "${node.unique.name}", YES),
    ],
)
def test_constraint(value, operator, right, reason):
    cluster = cluster_with(Meta={} if value is None else {"x": value})
    cluster.put("api", "c1", **constraint("${meta.x}", operator, right))

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("addresses", "version", "reason"),
    [
        (["10.0.0.1"], "1.11.3", NO),
        (["10.0.0.1", "::1"], "1.11.3", UNKNOWN),
        (["10.0.0.1", "::1"], "", UNKNOWN),
        (["10.0.0.1", "::1"], "1.7.7", NO),
    ],
)
def test_static_port_may_be_free_on_another_address(addresses, version, reason):
    cluster = cluster_with(addresses=addresses)
    cluster.put("api", "c1", port=80)
    cluster.put("other", "c2", port=80)

    assert cluster.ask(version=version).answer.reason == reason


@pytest.mark.parametrize(
    ("clients", "limit", "reason"),
    [
        (["c1", "c2"], "", "fewer_allocations"),
        (["c1", "c2"], "2", "ok"),
        (["c1", "c1", "c2"], "2", UNKNOWN),
        (["c1", "ineligible"], "", UNKNOWN),
    ],
)
def test_distinct_property_counts_the_other_allocations(clients, limit, reason):
    cluster = cluster_with()
    cluster.add_client("ineligible", SchedulingEligibility="ineligible")
    cluster.put("api", *clients, group=constraint("${node.datacenter}", "distinct_property", limit))

    assert reasons(cluster) == {"api": reason}


def test_distinct_property_of_a_job_with_several_groups_is_not_judged():
    cluster = cluster_with()
    cluster.put("api", "c1", **constraint("${node.datacenter}", "distinct_property"))
    groups = cluster.jobs["default", "api"]["TaskGroups"]
    groups.append({**groups[0], "Name": "worker"})

    assert reasons(cluster) == {"api": UNKNOWN}


def test_allocation_without_health_may_stop_together_with_the_others():
    cluster = cluster_with()
    cluster.put("api", "c1", "c1", group={"Migrate": {"MaxParallel": 2}})[0]["DeploymentStatus"] = None

    assert reasons(cluster) == {"api": "interrupted"}


def test_port_in_the_network_of_a_task_is_taken_too():
    cluster = cluster_with()
    cluster.put("api", "c1", port=80)
    [old] = cluster.put("old", "c2")
    old["AllocatedResources"]["Tasks"]["main"]["Networks"] = [{"IP": "10.0.0.1", "ReservedPorts": [{"Value": 80}]}]

    assert reasons(cluster) == {"api": NO}


@pytest.mark.parametrize(("where", "reason"), [({"group": DISTINCT}, YES), (DISTINCT, NO)])
def test_distinct_hosts_of_a_job_covers_its_other_groups(where, reason):
    cluster = cluster_with()
    cluster.put("api", "c2")[0]["TaskGroup"] = "worker"
    cluster.put("api", "c1", **where)

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("lifecycle", "reason"),
    [
        ({"Hook": "prestart"}, YES),
        ({"Hook": "poststop"}, YES),
        ({"Hook": "prestart", "Sidecar": True}, NO),
        ({"Hook": "poststart"}, UNKNOWN),
    ],
)
def test_only_tasks_that_run_together_add_up(lifecycle, reason):
    cluster = cluster_with()
    [allocation] = cluster.put("api", "c1", memory=3000)
    resources = allocation["AllocatedResources"]
    resources["Tasks"]["side"] = resources["Tasks"]["main"]
    resources["TaskLifecycles"] = {"main": None, "side": lifecycle}

    assert reasons(cluster) == {"api": reason}


def test_old_nomad_counts_a_sidecar_beside_a_poststop_task():
    cluster = cluster_with(memory=600)
    resources = cluster.put("api", "c1", memory=100)[0]["AllocatedResources"]
    for name, memory in (("side", 400), ("cleanup", 300)):
        resources["Tasks"][name] = {"Cpu": {"CpuShares": 1}, "Memory": {"MemoryMB": memory}}
    resources["TaskLifecycles"] = {"side": {"Hook": "prestart", "Sidecar": True}, "cleanup": {"Hook": "poststop"}}

    assert reasons(cluster) == {"api": UNKNOWN}


@pytest.mark.parametrize(("pending", "reason"), [("main", NO), ("cleanup", "fewer_allocations")])
def test_allocation_whose_main_task_is_down_keeps_no_service_up(pending, reason):
    cluster = cluster_with()
    for allocation in cluster.put("api", "c1", "c2", **DISTINCT):
        resources = allocation["AllocatedResources"]
        resources["Tasks"]["cleanup"] = resources["Tasks"]["main"]
        resources["TaskLifecycles"] = {"cleanup": {"Hook": "poststop"}}
    allocation["TaskStates"] = {pending: {"State": "pending"}}

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize(
    ("job", "health", "remark"),
    [
        ({}, None, "the drain waits until its allocations have started"),
        ({"group": {"Migrate": {"MaxParallel": 0}}}, True, "it moves only at the drain's deadline"),
        ({"group": {"EphemeralDisk": {"Sticky": True}}}, True, "sticky ephemeral disk do not move"),
        ({"kind": "sysbatch"}, None, "for which the drain waits"),
    ],
)
def test_yes_mentions_what_delays_the_drain_or_loses_data(job, health, remark):
    cluster = cluster_with()
    cluster.put("api", "c1", "c2", **job)[1]["DeploymentStatus"] = {"Healthy": health}

    [report] = cluster.ask().jobs

    assert report.ok
    assert remark in report.message


@pytest.mark.parametrize(("namespace", "reason"), [("default", UNKNOWN), ("shop", YES)])
def test_quota_leaves_no_yes_in_its_namespace(namespace, reason):
    cluster = cluster_with()
    cluster.namespaces = [{"Name": namespace, "Quota": "small"}]
    cluster.put("api", "c1")

    assert reasons(cluster) == {"api": reason}


def test_reserved_and_scattered_room_is_no_place():
    cluster = cluster_with()
    cluster.add_client("c3")["ReservedResources"]["Memory"]["MemoryMB"] = 3000
    cluster.put("other", "c2", memory=3000)
    cluster.put("api", "c1", memory=1500)

    assert reasons(cluster) == {"api": NO}


def test_allocation_that_is_stopping_may_still_hold_its_room():
    cluster = cluster_with()
    cluster.put("other", "c2", memory=4000)[0]["DesiredStatus"] = "stop"
    cluster.put("api", "c1")

    assert reasons(cluster) == {"api": UNKNOWN}


@pytest.mark.parametrize(
    ("rival", "expected"),
    [
        ({"memory": 1000}, {"api": YES, "rival": YES}),
        ({"memory": 3000}, {"api": NO, "rival": NO}),
        ({"memory": 3000, "kind": "batch"}, {"api": UNKNOWN, "rival": "delays_drain"}),
        ({"memory": 3000, "kind": "system"}, {"api": UNKNOWN, "rival": "stops_with_client"}),
        ({"memory": 3000, "kind": "system", "NodePool": "gpu"}, {"api": YES, "rival": "stops_with_client"}),
        ({"memory": 1000, "Version": 1}, {"api": YES, "rival": UNKNOWN}),
        ({"task": {"Resources": {"Cores": 1}}}, {"api": UNKNOWN, "rival": UNKNOWN}),
    ],
)
def test_jobs_compete_for_room(rival, expected):
    cluster = cluster_with()
    cluster.put("api", "c1", memory=3000)
    cluster.put("rival", "c1", **rival)

    assert reasons(cluster) == expected


def test_job_that_is_not_understood_can_fill_only_one_client_for_each_allocation():
    cluster = cluster_with()
    cluster.add_client("c3")
    cluster.put("api", "c1")
    cluster.put("rival", "c1", task={"Resources": {"Cores": 1}})

    assert reasons(cluster) == {"api": YES, "rival": UNKNOWN}


@pytest.mark.parametrize(
    ("job", "reason"),
    [
        ({}, "ok"),
        ({"group": {"Count": 3}}, "interrupted"),
        ({"task": {"CSIPluginConfig": {}}}, "interrupted"),
        ({"group": {"Migrate": {"MaxParallel": 2}}}, "interrupted"),
        ({"memory": 3000}, "fewer_allocations"),
    ],
)
def test_two_allocations_on_the_client_move_in_turn(job, reason):
    cluster = cluster_with()
    cluster.put("api", "c1", "c1", **job)

    assert reasons(cluster) == {"api": reason}


@pytest.mark.parametrize("clients", [["c1"], ["c2"]])
def test_another_drain_leaves_no_yes(clients):
    cluster = cluster_with()
    cluster.add_client("c3", Drain=True, SchedulingEligibility="ineligible")
    cluster.put("api", *clients)

    report = cluster.ask()

    assert report.state.name == "UNKNOWN"
    assert "a drain of c3 is under way" in format_drain_lines(report)


@pytest.mark.ci
def test_work_grows_no_faster_than_the_cluster():
    def work_for(clients):
        cluster = Cluster()
        for number in range(clients):
            cluster.add_client(f"c{number}")
            for job in range(5):
                cluster.put(f"job-{number}-{job}", f"c{number}", port=80 + job + number)
        return work(cluster.ask, "nomad_exporter")

    assert work_for(200) < 4.2 * work_for(50)
