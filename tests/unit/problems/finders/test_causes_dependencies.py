"""Jobs that fail because of the same registry or of Vault have one cause. Jobs with mistakes of their own have none."""

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.job_server import START, allocation
from tests.support.stack import Stack
from tests.support.task_events import event, running_since, task


def with_jobs(*names, **options):
    stack = Stack(**options)
    for job_id, name in zip("abcd", names, strict=False):
        stack.add(job_id, name)
    return stack


@pytest.mark.parametrize(
    ("names", "causes"),
    [
        (["image-registry-down"] * 2, {"registry_failing": ["a", "b"]}),
        (["image-wrong-password"] * 2, {"registry_failing": ["a", "b"]}),
        (["image-registry-down"], {}),
        (["image-registry-down", "image-unknown-registry"], {}),
        (["image-unknown-tag"] * 2, {}),
        (["vault-sealed-new"], {"vault_failing": ["a"]}),
        (["vault-sealed-running", "vault-hangs", "vault-no-role"], {"vault_failing": ["a", "b"]}),
        (["vault-no-role"] * 2 + ["vault-denied"] * 2, {}),
        (["database-dependent-crashes"] * 3, {}),
        (
            ["image-registry-down", "image-registry-down", "image-unknown-tag", "vault-sealed-new"],
            {"registry_failing": ["a", "b"], "vault_failing": ["d"]},
        ),
    ],
    ids=[
        "dead registry",
        "expired login",
        "one job may have a typo in its port",
        "two registries",
        "two typos",
        "sealed Vault",
        "Vault restarts",
        "roles and secrets",
        "database",
        "three faults at once",
    ],
)
def test_what_jobs_share(names, causes):
    assert with_jobs(*names).causes() == causes


def test_shared_fault_is_confirmed_with_its_first_job_and_names_the_reason_and_the_jobs():
    stack = with_jobs("vault-sealed-new", "vault-hangs", critical=("default/b",))
    stack.add("b", "vault-sealed-running")

    stack.look()

    vault = stack.exported(Kind.VAULT_FAILING)
    assert vault.summary == (
        "Jobs in default/global have failed because of Vault: Vault was sealed at their last attempt. "
        "Jobs that are down because of this: default/b, default/a."
    )
    assert vault.remedy.advice.startswith("Unseal Vault")
    assert vault.problem.remedy.advice.endswith("(nomad job eval -force-reschedule JOB).")
    assert vault.remedy.command == "nomad job status -region=global -namespace=default a"
    assert vault.problem.remedy.command.startswith("nomad alloc status")
    told = {(each.problem.name, each.fault, each.problem.severity) for each in stack.record.exported}
    assert told == {("", "vault", "warning"), ("default/a", "vault", "warning"), ("default/b", "vault", "critical")}
    assert all(each.problem.is_confirmed for each in stack.record.exported)


def test_short_outage_that_confirms_no_job_is_not_confirmed():
    stack = with_jobs("vault-hangs")

    assert {each.name: each.is_confirmed for each in stack.look()} == {"default/a": False, "": False}


SHARED = {"registry_failing": ["a", "b"]}
DENIED = "error from registry: denied"


def pull(tag):
    return event("Driver", -60, Details={"image": f"r.example.com/app:{tag}"})


def ran(*events):
    state = {**task("dead", *events), "StartedAt": "2027-01-01T00:00:00Z"}
    return allocation("complete", desired="stop", TaskStates={"app": state})


def cannot_pull(tag, *, version=0, text=DENIED):
    failure = event("Driver Failure", -50, DisplayMessage=f"Failed to pull `r.example.com/app:{tag}`: {text}")
    state = task("dead", pull(tag), failure, event("Not Restarting", -50, FailsTask=True), failed=True)
    state["StartedAt"] = "0001-01-01T00:00:00Z"
    return allocation("failed", created=2, version=version, TaskStates={"app": state})


def pushed_late():
    failure = event("Driver Failure", -50, DisplayMessage=f"Failed to pull `r.example.com/app:1`: {DENIED}")
    attempt = [pull("1"), failure, event("Restarting", -50, RestartReason="Restart within policy")]
    return allocation("running", TaskStates={"app": running_since(-10, *attempt, *attempt)})


PULLS = {
    "same version has run": ([ran(), cannot_pull("1")], {}, SHARED),
    "new version has the same image": ([ran(pull("1")), cannot_pull("1", version=1)], {}, SHARED),
    "old allocations are collected": ([cannot_pull("1")], {"Stable": True}, SHARED),
    "registry has lost the images": ([ran(), cannot_pull("1", text="manifest unknown")], {}, SHARED),
    "images have run only after the failures": ([pushed_late()], {"Stable": True}, {}),
    "typos in new jobs": ([cannot_pull("typo")], {}, {}),
    "typos in new versions": ([ran(pull("1")), cannot_pull("typo", version=1)], {}, {}),
    "other architecture": ([ran(), cannot_pull("1", text="no matching manifest for linux/arm64")], {}, {}),
    "Docker is down": ([ran(), cannot_pull("1", text="Cannot connect to the Docker daemon")], {}, {}),
    "Docker hangs": ([ran(), cannot_pull("1", text='Post "http://docker.sock/": context deadline exceeded')], {}, {}),
}


@pytest.mark.parametrize(("allocations", "specification", "causes"), PULLS.values(), ids=PULLS)
def test_doubtful_error_points_to_the_registry_if_the_images_have_run_before(allocations, specification, causes):
    stack = Stack()
    for job_id in "ab":
        stack.server.put(job_id, summary={"Failed": 1})
        stack.server.stir(job_id, *allocations)
        stack.server.specifications[job_id] = specification

    assert stack.causes() == causes
    assert [each.verdict.cause for each in stack.judged_jobs.not_ok] == ["image", "image"]
    assert "example.com" not in repr(stack.server.previous.memory.answers.facts)


@pytest.mark.parametrize(("submitted", "causes"), [(START - 7200, SHARED), (START - 1800, {})])
def test_image_of_a_periodic_job_has_run_before_if_its_newest_version_has_succeeded(submitted, causes):
    stack = Stack()
    server = stack.server
    for job_id in "ab":
        server.put_periodic(job_id, launches=2, JobModifyIndex=999, SubmitTime=submitted * 10**9)
        server.allocations[server.put_run(job_id, START - 3600, Complete=1)] = [allocation("complete")]
        server.allocations[server.put_run(job_id, START, Failed=1)] = [cannot_pull("1")]

    assert stack.causes() == causes
