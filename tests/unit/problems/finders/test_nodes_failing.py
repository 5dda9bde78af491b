"""A ready client is the problem if the allocations of several jobs fail or hang there, and point to that machine."""

from types import SimpleNamespace

import pytest

from nomad_exporter.jobs.judge.clients import LONG_WAIT
from nomad_exporter.jobs.read.client_symptoms import FAILURE_SECONDS, RETRY_SECONDS
from nomad_exporter.nodes.judge.verdict import LOST_DRIVER_SECONDS
from nomad_exporter.nodes.read.node import Driver
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.problems.finders.nodes import GONE_DRIVER_SECONDS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.statuses import next_timelines
from nomad_exporter.web.status.machines import find_machines
from tests.support.job_server import START, allocation
from tests.support.node_lists import REGION, node
from tests.support.stack import Stack, recordings
from tests.support.task_events import event, running_since

BOTH = {"node_failing c1": ["a", "b"]}
WITHOUT_EFFECTS = {"node_failing c1": []}
EXCLUDE = "Make the client ineligible first (nomad node eligibility -disable -region=global id-c1)"


def on_one_client(*names):
    stack = Stack()
    for job_id, name in zip("abcd", names, strict=False):
        stack.add(job_id, name, on="c1")
    return stack


def moved_away(name="disk-full-without-reason"):
    """Return a region in which two jobs have failed on c1, and run on another client by now."""
    stack = Stack()
    for job_id in "ab":
        stack.add(job_id, name, replacing=('"NodeName": "full"', '"NodeName": "c1"'))
    return stack


def start_on_c1(stack, mode="host"):
    seconds = stack.server.now.wall - START
    started = allocation("running", ended=START + int(seconds), TaskStates={"app": running_since(seconds)})
    stack.server.on_clients.append({**started, "AllocatedResources": {"Shared": {"Networks": [{"Mode": mode}]}}})
    stack.server.allocations_index += 1


@pytest.mark.parametrize(
    ("names", "causes"),
    [
        (["disk-full-docker", "disk-full-nomad"], BOTH),
        (["cni-broken", "cni-broken", "bad-entrypoint"], BOTH),
        (["docker-hung-update", "docker-hung-new-job"], BOTH),
        (["docker-hung-bridge", "docker-hung-bridge-after-deadline"], BOTH),
        (["disk-full-docker"], {}),
        (["docker-hung-update"], {}),
        (["bad-entrypoint", "volume-folder-gone", "image-unknown-tag", "disk-full-docker"], {}),
        (["image-slow-pull", "image-slow-pull"], {}),
        (["image-slow-pull", "docker-hung-bridge", "docker-hung-bridge"], {}),
        (["image-registry-hangs", "image-registry-hangs"], {"registry_failing": ["a", "b"]}),
    ],
    ids=[
        "full disk",
        "missing CNI plugin",
        "Docker hangs",
        "Docker hangs under bridge networks",
        "one job fails",
        "one job hangs",
        "own faults",
        "slow pulls",
        "networks wait behind a slow pull",
        "dead registry",
    ],
)
def test_what_blames_the_only_client(names, causes):
    assert on_one_client(*names).causes() == causes


def test_jobs_that_fail_on_different_clients_blame_neither():
    assert Stack().add("a", "disk-full-docker").add("b", "disk-full-nomad").causes() == {}


def test_job_whose_tasks_are_too_many_to_read_shows_no_hang(monkeypatch):
    monkeypatch.setattr("nomad_exporter.jobs.read.endpoints.allocations.DETAILED_LIMIT", 0)

    assert on_one_client("docker-hung-bridge", "docker-hung-bridge").causes() == {}


def test_start_that_may_wait_for_vault_is_no_hang():
    stack = on_one_client("docker-hung-new-job", "docker-hung-new-job")
    stack.server.tasks = {job_id: [{"Name": "app", "Vault": {"Role": "apps"}}] for job_id in "ab"}

    assert stack.causes(LONG_WAIT) == {}


@pytest.mark.parametrize("has_event_for_delay", [False, True], ids=["Nomad 1.4", "later versions"])
def test_task_that_runs_during_its_shutdown_delay_is_no_hang(has_event_for_delay):
    stack = on_one_client("docker-hung-update", "docker-hung-update")
    stack.server.tasks = {job_id: [{"Name": "app", "ShutdownDelay": 600 * 10**9}] for job_id in "ab"}
    for job_id in "ab" if has_event_for_delay else "":
        killed = stack.server.allocations[job_id][0]["TaskStates"]["app"]
        killed.update(State="pending", Events=[*killed["Events"], event("Waiting for shutdown delay", -300)])

    assert stack.causes(300) == {}
    assert stack.causes(60) == BOTH


def test_hang_is_confirmed_after_four_minutes_and_its_jobs_get_the_remedy_of_the_client():
    stack = on_one_client("docker-hung-bridge", "docker-hung-bridge")
    for each in (*stack.server.allocations["a"], *stack.server.allocations["b"]):
        each["CreateTime"] = START * 10**9

    assert stack.causes(LONG_WAIT - 1) == {}
    problems = stack.look(1)

    assert [each.is_confirmed for each in problems] == [True] * 3
    assert all(str(each.remedy).startswith(EXCLUDE) and "docker ps" in str(each.remedy) for each in problems)


def test_client_is_named_with_its_disk_although_the_jobs_have_recovered_elsewhere():
    stack = moved_away()
    stack.add("c", "disk-full-docker", on="c1")

    stack.look()
    stack.look(Kind.NODE_FAILING.value.wait)

    client = stack.exported(Kind.NODE_FAILING)
    assert (client.problem.is_confirmed, client.fault) == (True, "clients")
    assert client.summary == (
        "Client c1 cannot start allocations in default/global: the client's disk was full. Nomad calls the client "
        "ready, but allocations of default/a, default/b, default/c have had this fault there. "
        "Jobs that are down because of this: default/c."
    )
    assert str(client.remedy).startswith(EXCLUDE)
    assert client.remedy.command.startswith("nomad node status")
    assert {each.name: each.status.text for each in find_machines(stack.situation)} == {
        "c1": "failing",
        "good": "ready",
    }


def test_timeline_of_a_client_shows_its_fault_although_the_list_of_nodes_stays_the_same():
    stack = moved_away()
    timelines = {}
    states = []
    for seconds in (0, FAILURE_SECONDS):
        stack.look(seconds)
        listing = SimpleNamespace(judgement=stack.judged_nodes, is_fresh=lambda _: True)
        known = SimpleNamespace(
            store=SimpleNamespace(regions=lambda: [REGION]),
            regions=SimpleNamespace(get=lambda _, source, listing=listing: listing if source is NODES else None),
            jobs=lambda _: stack.situation.jobs,
            nodes=lambda _: stack.situation.nodes,
        )
        timelines = next_timelines(timelines, known, stack.situation.now)
        states.append(timelines[REGION, NODES].by_key["id-c1"].state)

    assert states == ["failing", "ready"]


def test_job_that_nomad_may_still_move_is_not_confirmed_with_the_client():
    stack = moved_away()
    stack.look()
    stack.look(Kind.NODE_FAILING.value.wait)
    stack.add("c", "disk-full-nomad", on="c1", part=slice(-1, None))

    assert [(each.name, each.is_confirmed, bool(each.cause)) for each in stack.look()] == [
        ("default/c", False, True),
        ("c1", True, False),
    ]


def test_problem_ends_when_an_allocation_starts_there():
    stack = moved_away()
    assert stack.causes() == WITHOUT_EFFECTS

    start_on_c1(stack)

    assert stack.causes(30) == {}


def test_only_a_bridge_network_shows_that_the_cni_plugins_work_again():
    stack = on_one_client("cni-broken", "cni-broken")

    start_on_c1(stack)
    assert stack.causes(30) == BOTH
    start_on_c1(stack, "bridge")
    assert stack.causes(30) == {}


def test_problem_ends_when_the_client_is_made_ineligible_and_old_failures_do_not_bring_it_back():
    stack = moved_away()
    stack.look()

    stack.nodes["c1"] = node("c1", eligible=False)
    assert stack.causes(30) == {"node_ineligible c1": []}
    stack.nodes["c1"] = node("c1")
    assert stack.causes(30) == {}


@pytest.mark.parametrize(
    ("stack", "seconds"),
    [(moved_away, FAILURE_SECONDS), (lambda: on_one_client("cni-broken", "cni-broken"), RETRY_SECONDS)],
    ids=["jobs run elsewhere", "jobs wait for their next attempt"],
)
def test_problem_ends_after_the_stated_time(stack, seconds):
    stack = stack()

    assert "node_failing c1" in stack.causes(seconds - 150)
    assert stack.causes(150) == {}


def test_starts_are_read_only_for_a_suspected_client_and_only_after_a_change():
    def requests_for_starts(stack):
        stack.look(30)
        return len(stack.server.paths_with("NodeID"))

    suspected = moved_away()

    assert [requests_for_starts(suspected), requests_for_starts(suspected)] == [1, 0]
    assert requests_for_starts(on_one_client("disk-full-docker", "bad-entrypoint")) == 0


HEALTHY = (Driver("docker", True),)
GONE = {"driver_unhealthy c1": []}


def after_reboot_without_docker(*names, before=HEALTHY):
    assert not recordings()["docker-absent-service"]["drivers"]["docker"]["Detected"]
    stack = on_one_client(*names)
    for fields in ({"drivers": before}, {"drivers": before, "status": "down"}, {}):
        stack.nodes["c1"] = node("c1", **fields)
        stack.look(30)
    return stack


def test_driver_that_has_gone_is_confirmed_soon_and_forgotten_after_a_day():
    stack = after_reboot_without_docker()

    assert [each.is_confirmed for each in stack.look(GONE_DRIVER_SECONDS - 1)] == [False]
    [problem] = stack.look(1)
    assert (problem.is_confirmed, problem.details) == (True, "docker, which Nomad no longer detects.")
    assert str(problem.remedy).startswith(EXCLUDE)
    assert stack.causes(LOST_DRIVER_SECONDS - GONE_DRIVER_SECONDS - 1) == GONE
    assert stack.causes(1) == {}


def test_driver_is_missed_only_while_the_client_is_eligible_and_lacks_it():
    stack = after_reboot_without_docker()

    for fields, causes in [({"eligible": False}, {"node_ineligible c1": []}), ({}, GONE), ({"drivers": HEALTHY}, {})]:
        stack.nodes["c1"] = node("c1", **fields)
        assert stack.causes(30) == causes


def test_driver_that_was_never_healthy_is_not_missed():
    assert after_reboot_without_docker(before=(Driver("docker", False),)).causes() == {}


def test_gone_driver_explains_a_job_whose_evaluation_is_from_the_reboot():
    assert after_reboot_without_docker("docker-absent-service").causes() == {"driver_unhealthy c1": ["a"]}


def test_client_that_is_out_of_open_files_is_failing():
    stack = Stack()
    for job_id in "ab":
        stack.add(job_id, "disk-full-nomad", on="c1", replacing=("no space left on device", "too many open files"))

    assert stack.causes() == BOTH
    assert "LimitNOFILE" in stack.exported(Kind.NODE_FAILING).remedy.advice
