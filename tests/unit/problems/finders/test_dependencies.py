"""Jobs that fail because of the same registry or of Vault have one cause. Jobs with mistakes of their own have none."""

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.stack import Stack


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

    vault = stack.finding(Kind.VAULT_FAILING)
    assert vault.summary == (
        "Jobs in default/global have failed because of Vault: Vault was sealed at their last attempt. "
        "Jobs that are down because of this: default/b, default/a."
    )
    assert vault.remedy.advice.startswith("Unseal Vault")
    assert vault.remedy.command.startswith("nomad alloc status")
    told = {(each.problem.name, each.fault, each.problem.alert_severity) for each in stack.record.findings}
    assert told == {("", "vault", "warning"), ("default/a", "vault", "warning"), ("default/b", "vault", "critical")}
    assert all(each.problem.is_confirmed for each in stack.record.findings)


def test_short_outage_that_confirms_no_job_is_not_confirmed():
    stack = with_jobs("vault-hangs")

    assert {each.name: each.is_confirmed for each in stack.look()} == {"default/a": False, "": False}
