"""When a read of checks must assume that the cluster has ACLs."""

import pytest

from nomad_exporter.jobs.checks.options import may_have_acls
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.models import Role
from tests.support.answers import self_answer


@pytest.mark.parametrize(
    ("role", "token", "scheme", "expected"),
    [
        (Role.SERVER, Secret("token"), "http", False),
        (Role.CLIENT, None, "http", False),
        (Role.CLIENT, Secret("token"), "http", True),
        (Role.CLIENT, Secret("identity"), "unix", False),
    ],
)
def test_client_without_acls_may_have_servers_with_acls(role, token, scheme, expected):
    agent = Agent("a1", Address(scheme, "a1", 4646), Credentials(token))
    assert may_have_acls(agent, self_answer(role, acl_enabled=False)) is expected
