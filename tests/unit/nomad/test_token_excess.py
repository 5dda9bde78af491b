"""A token passes only if Nomad's answers prove that all its rights are harmless. The rules are those of Nomad 1.11."""

import json

import pytest

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.token_excess import JOBS_PATH, LIST_JOBS, MANAGEMENT, find_write, read_excess, read_rights
from nomad_exporter.nomad.token_validity import PATH
from tests.support.answers import REFUSED, FakeClock, FakeTransport

ROLE = "/v1/acl/role/r1?stale"
OWN_POLICY = "/v1/acl/policy/own?stale"
POLICY_OF_ROLE = "/v1/acl/policy/shared?stale"

DENIED = Reply(403, b"Permission denied")
READ = {"Policy": "read"}
OURS = {"Agent": READ, "Node": READ, "Namespaces": None, "ExtraKeysHCL": None, "Raw": 'agent { policy = "read" }'}


def reply(**fields):
    return Reply(200, json.dumps(fields).encode())


def namespace(policy="", capabilities=None, variables=None):
    paths = {"Paths": [{"PathSpec": "*", "Capabilities": variables}]} if variables else None
    return {"Namespaces": [{"Name": "shop", "Policy": policy, "Capabilities": capabilities, "Variables": paths}]}


def session_with(replies):
    """Return a session whose token has our policy twice: as its own, and through a role."""
    usual = {
        PATH: reply(SecretID="one", Type="client", Policies=["own"], Roles=[{"ID": "r1", "Name": "team"}]),
        ROLE: reply(Policies=[{"Name": "shared"}]),
        OWN_POLICY: reply(RulesJSON=OURS),
        POLICY_OF_ROLE: reply(RulesJSON=OURS),
    }
    return Session(FakeTransport(usual | replies).get, FakeClock(), 1.0)


def excess_with(replies):
    return read_excess(Secret("one"), session_with(replies))


@pytest.mark.parametrize(
    "rules",
    [
        OURS,
        {"Operator": {"Policy": "read", "Capabilities": ["license-read", "keyring-read"]}},
        {"NodePools": [{"Name": "*", "Policy": "read", "Capabilities": ["read"]}]},
        {"Plugin": {"Policy": "list"}, "Quota": READ},
        {"HostVolumes": [{"Name": "*", "Policy": "deny", "Capabilities": ["deny"]}]},
        namespace("deny", ["deny"], variables=["deny"]),
    ],
)
def test_harmless_rules_pass(rules):
    assert excess_with({OWN_POLICY: reply(RulesJSON=rules)}) is None


@pytest.mark.parametrize(
    ("rules", "right"),
    [
        (namespace(capabilities=["read-job"]), 'read-job for namespace "shop"'),
        (namespace(capabilities=["deny", "submit-job"]), 'submit-job for namespace "shop"'),
        (namespace("read", ["list-jobs", "read-job"]), 'read for namespace "shop"'),
        (namespace("deny", ["deny"], variables=["list"]), 'list for variables of namespace "shop"'),
        ({**OURS, "Node": {"Policy": "write"}}, "write for node"),
        ({"Operator": {"Policy": "read", "Capabilities": ["snapshot-save"]}}, "snapshot-save for operator"),
        ({"NodePools": [{"Name": "gpu", "Policy": "", "Capabilities": ["delete"]}]}, 'delete for node_pool "gpu"'),
        ({"HostVolumes": [{"Name": "*", "Policy": "read"}]}, 'read for host_volume "*"'),
        pytest.param({"Secrets": READ}, "read for secrets", id="unknown block"),
        pytest.param({"Agent": {"Policy": "read", "Exec": True}}, "True for agent", id="unknown key"),
        pytest.param({"Agent": {"Policy": "a\nb"}}, "a b for agent", id="control character"),
    ],
)
@pytest.mark.parametrize(("path", "policy"), [(OWN_POLICY, "own"), (POLICY_OF_ROLE, "shared")])
def test_any_other_right_is_named_with_its_policy(rules, right, path, policy):
    excess = excess_with({path: reply(RulesJSON=rules)})

    assert excess.finding == f"has the right {right} from the policy {policy}"


def test_management_token_does_not_pass():
    assert excess_with({PATH: reply(SecretID="one", Type="management", Policies=None)}) is MANAGEMENT


def test_policy_that_does_not_exist_gives_no_right():
    assert excess_with({OWN_POLICY: Reply(404, b"ACL policy not found")}) is None


def test_name_of_a_policy_stays_one_part_of_the_path():
    description = reply(SecretID="one", Type="client", Policies=["../a?b"])

    assert excess_with({PATH: description, "/v1/acl/policy/..%2Fa%3Fb?stale": reply(RulesJSON=OURS)}) is None


@pytest.mark.parametrize("path", [PATH, ROLE, OWN_POLICY, POLICY_OF_ROLE])
@pytest.mark.parametrize(
    "outcome",
    [REFUSED, DENIED, Reply(404, b"Not Found"), Reply(500, b"No cluster leader"), Reply(200, b"<html>"), reply()],
)
def test_answer_that_proves_nothing_is_a_failure_that_names_its_path(path, outcome):
    failure = excess_with({path: outcome})

    assert failure.detail.startswith(path.removesuffix("?stale"))


@pytest.mark.parametrize(("outcome", "excess"), [(DENIED, None), (Reply(200, b"[]"), LIST_JOBS)])
def test_workload_identity_must_not_list_jobs(outcome, excess):
    assert read_excess(Secret("e30.e30.signature"), session_with({JOBS_PATH: outcome})) is excess


@pytest.mark.parametrize("outcome", [REFUSED, Reply(200, b"<html>"), Reply(403, b"<html>Forbidden")])
def test_proxy_cannot_let_a_workload_identity_pass(outcome):
    assert isinstance(read_excess(Secret("e30.e30.signature"), session_with({JOBS_PATH: outcome})), Failure)


@pytest.mark.parametrize(
    ("rules", "may_write"),
    [
        (namespace(capabilities=["list-jobs", "read-job"]) | {"Node": READ, "Operator": READ}, False),
        (namespace("read", ["parse-job", "csi-read-volume", "read-job-scaling", "host-volume-read"]), False),
        (namespace(capabilities=["read-job", "submit-job"]), True),
        (namespace(capabilities=["alloc-exec"]), True),
        (namespace(variables=["read", "destroy"]), True),
        ({"Node": {"Policy": "write"}}, True),
    ],
)
def test_jobs_token_may_read_but_not_write(rules, may_write):
    rights = read_rights(session_with({POLICY_OF_ROLE: reply(RulesJSON=rules)}))

    assert (find_write(rights) is not None) is may_write
