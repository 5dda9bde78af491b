"""From the scheduler's reasons and from silent mounts to the cause, the advice and the problem of a job."""

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.job_server import START, allocation
from tests.support.node_lists import node
from tests.support.stack import Stack
from tests.support.task_events import event, task

UNHEALTHY = "CSI plugin ebs is unhealthy on client secret"
MISSING = "CSI plugin ebs is missing from client secret"
CLAIMED = "CSI volume secret has exhausted its available writer claims"
UNSCHEDULABLE = "CSI volume secret is unschedulable or is read-only"

STOPPED = allocation("complete", desired="stop", DesiredTransition={"Migrate": True})


def exhausted(text):
    return {"DimensionExhausted": {text: 1}}


def filtered(*texts):
    """Return a failed placement in which each text applies to more nodes than the text before it."""
    return {"ConstraintFiltered": {text: nodes for nodes, text in enumerate(texts, start=1)}}


def blocked(*placements, allocations=()):
    stack = Stack()
    stack.nodes["c1"] = node("c1")
    for job_id, placement in zip("ab", placements, strict=False):
        stack.server.put(job_id, summary={"Queued": 1})
        stack.server.stir(job_id, *allocations)
        stack.server.evaluate(job_id, START, Status="blocked", FailedTGAllocs={"app": placement})
    return stack


@pytest.mark.parametrize(
    ("placement", "reason", "advice"),
    [
        ({"QuotaExhausted": ["cpu exhausted"]}, "quota", "Raise the quota"),
        ({"DimensionExhausted": {"cpu": 1, "memory": 5}, "ConstraintFiltered": {"secret": 9}}, "memory", "the memory"),
        ({"DimensionExhausted": {"cpu": 1, "memory": 1}}, "cpu", "cpu or cores"),
        ({"DimensionExhausted": {"memory": 1, "cpu": 1}}, "cpu", "cpu or cores"),
        (filtered("other", MISSING, f"{MISSING}2", "missing drivers"), "volume", "Run the plugin"),
        (exhausted("numa-cores"), "cpu", "cpu or cores"),
        (exhausted("max allocation exceeded"), "max_allocs", "node_max_allocs"),
        (exhausted("network: reserved port collision secret=80"), "network", "Free the port"),
        (exhausted("network: dynamic port selection failed"), "network", "max_dynamic_port"),
        (exhausted("network: no addresses available for secret network"), "network", "host_network"),
        (exhausted("network: bandwidth exceeded"), "network", "mbits"),
        (exhausted("devices: no devices match request"), "device", "with the devices"),
        (exhausted("conflicting claims for host volume with single-writer"), "volume", "Find that allocation"),
        (exhausted("something new"), "unknown", "change what the job asks for"),
        (filtered("missing drivers", "distinct_hosts", "computed class ineligible"), "driver", "repair the driver"),
        (filtered("missing compatible host volumes", "${meta.secret} = x"), "volume", "Create the volumes"),
        (filtered('missing host network "secret" for port "http"'), "network", "host_network"),
        (filtered("missing secrets provider"), "feature", "upgrade the client"),
        (filtered(UNHEALTHY, MISSING, "missing drivers"), "volume", "restart the plugin"),
        (filtered(CLAIMED, UNHEALTHY), "volume", "Find that allocation"),
        (filtered("CSI plugin ebs has the maximum number of volumes on client secret"), "volume", "plugin's limit"),
        (filtered("did not meet topology requirement", "missing drivers"), "volume", "its zone"),
        (filtered("distinct_property: ${meta.secret}=a used by 1 allocs"), "constraint", "with a spread"),
        (filtered("${meta.secret} = x"), "constraint", "Correct the constraints"),
        ({"NodesEvaluated": 2}, "unknown", "change what the job asks for"),
    ],
)
def test_failed_placement_gets_a_reason_from_a_closed_list_and_its_advice(placement, reason, advice):
    stack = blocked(placement)

    [problem] = [each for each in stack.look() if each.about.job]

    assert problem.about.job.job.groups[0].placement_reason == reason
    assert advice in problem.remedy.advice
    assert "secret" not in repr(stack.server.previous)


def test_stopped_allocation_that_cannot_be_replaced_is_told_by_its_placement():
    [never_placed] = blocked(exhausted("memory")).look()
    [stopped] = blocked(exhausted("memory"), allocations=[STOPPED]).look()

    assert stopped.about.job.verdict.cause == "stopped"
    assert stopped.remedy == never_placed.remedy
    assert stopped.details == (
        "no suitable client has enough free memory. "
        "0 of 1 running; an allocation on c1 was stopped by a drain or by a user."
    )


def test_advice_mentions_the_former_client_if_that_is_ineligible():
    stack = blocked(exhausted("memory"), allocations=[STOPPED])
    stack.nodes["c1"] = node("c1", eligible=False)

    [problem] = [each for each in stack.look() if each.about.job]

    assert "lower the memory of the job. You can also make the allocation's previous client" in problem.remedy.advice


@pytest.mark.parametrize(
    ("texts", "effects"),
    [
        ([UNHEALTHY, CLAIMED], ["a"]),
        ([MISSING, MISSING], ["a", "b"]),
        ([MISSING, MISSING.replace("ebs", "nfs")], None),
        ([UNSCHEDULABLE, UNSCHEDULABLE], ["a", "b"]),
        ([UNSCHEDULABLE], None),
        ([CLAIMED, CLAIMED], None),
    ],
)
def test_plugin_is_the_cause_if_the_jobs_cannot_be_at_fault(texts, effects):
    assert blocked(*map(filtered, texts)).causes().get("csi_failing") == effects


def test_unhealthy_plugin_is_named_in_one_notification_with_its_jobs():
    stack = blocked(filtered(UNHEALTHY), filtered(UNHEALTHY), allocations=[STOPPED])

    stack.look()
    stack.look(30)

    assert stack.exported(Kind.CSI_FAILING).summary == (
        "Jobs in default/global cannot get their volumes: the CSI plugin ebs was unhealthy at their last attempt. "
        "Jobs that are down because of this: default/a, default/b."
    )
    assert stack.exported(Kind.CSI_FAILING).remedy.command == "nomad plugin status -verbose -region=global ebs"
    assert [(each.fault, each.problem.is_confirmed) for each in stack.record.exported] == [("csi", True)] * 3


def with_volume(*allocations, running=0, **group):
    stack = Stack()
    stack.server.put("db", wanted=running + 1, summary={"Starting": 1, "Running": running})
    stack.server.stir("db", *allocations)
    stack.server.specifications["db"] = {"TaskGroups": [{"Name": "app", "Volumes": {"data": {"Type": "csi"}}, **group}]}
    return stack


def confirmation(stack):
    """Return the seconds until the job's problem is confirmed, and its cause."""
    for seconds in range(30, 900, 30):
        [problem] = stack.look(30)
        if problem.is_confirmed:
            return seconds, problem.about.job.verdict.cause
    return None


@pytest.mark.parametrize("running", [0, 1], ids=["down", "rolling update"])
def test_hanging_mount_is_confirmed_within_four_minutes(running):
    stack = with_volume(allocation("pending"), running=running)
    stack.server.deploy("db", "running")

    assert confirmation(stack) == (210, "volume_waiting")
    assert "seems to wait for a CSI volume" in stack.record.exported[0].summary


def test_wait_for_a_mount_begins_when_the_previous_allocation_has_ended():
    stack = with_volume(STOPPED, allocation("pending", created=2, ended=START - 600))

    assert confirmation(stack) == (210, "volume_waiting")


@pytest.mark.parametrize(
    ("tasks", "group"),
    [
        (None, {"Volumes": {"data": {"Type": "host"}}}),
        (None, {"EphemeralDisk": {"Migrate": True}}),
        ({"app": task("pending", event("Task Setup", 0))}, {}),
    ],
    ids=["host volume", "migrated data", "mounted already"],
)
def test_other_slow_start_is_not_blamed_on_a_volume(tasks, group):
    assert confirmation(with_volume(allocation("pending", TaskStates=tasks), **group)) == (570, "unknown")
