"""Failures whose cause the transport knows exactly: a missing token, and the certificate of a discovered agent."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from nomad_exporter.base.clock import now
from nomad_exporter.nomad.agent import Agent, Credentials, Secret, Tls
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import FAILURE_REASONS, Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import SELF
from tests.support.agents import RecordedAgent
from tests.support.transports import CREDENTIALS, ServerContext, fresh_credentials, tls_agent
from tests.support.waiting import PATIENCE

DENYING = "2.0.5/acl/anonymous"
IDENTITY = "eyJhbGciOiJub25lIn0.eyJpYXQiOjF9.c2ln"


def failure_of(agent: Agent) -> Failure:
    with closing(Transport(agent, fresh_credentials(), Network())) as wire:
        failure = SELF.poll(Session(wire.get, now, PATIENCE))
    assert isinstance(failure, Failure)
    return failure


def test_denial_without_a_token_says_how_to_set_one() -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", recorded.address, Credentials()))

    assert str(failure) == "unauthorized: HTTP 403: permission denied, and no token is set"
    assert "--nomad.token-file" in failure_remedy(failure)
    assert failure.proves_life


def test_denial_with_a_token_is_about_that_token() -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", recorded.address, CREDENTIALS))

    assert failure.detail == "HTTP 403: token rejected, or without permission"
    assert failure_remedy(failure) == FAILURE_REASONS[FailureReason.UNAUTHORIZED].remedy


@pytest.mark.parametrize(
    ("situation", "token", "cause", "advice"),
    [
        ("1.10.5/acl/malformed", IDENTITY, "a workload identity, which this server cannot read", "Before Nomad 1.11.1"),
        ("1.10.5/acl/malformed", "no-uuid", "token rejected", "Check that the token exists"),
        (DENYING, IDENTITY, "token rejected", "Check that the token exists"),
    ],
)
def test_version_is_blamed_only_if_a_server_takes_an_identity_for_a_secret_id(
    situation: str, token: str, cause: str, advice: str
) -> None:
    with RecordedAgent(situation) as recorded:
        failure = failure_of(Agent("s1", recorded.address, Credentials(Secret(token))))

    assert failure.reason is FailureReason.UNAUTHORIZED
    assert cause in failure.detail
    assert failure_remedy(failure).startswith(advice)


@pytest.mark.parametrize("name", ["client.global.nomad", "server.east.nomad"])
def test_discovered_agent_needs_a_certificate_with_the_required_name(
    name: str, ca_file: Path, server_context: ServerContext
) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        agent = Agent("a1", address, tls=Tls(ca_file=ca_file, server_name=name), is_discovered=True)
        remedy = failure_remedy(failure_of(agent))

    assert f"a certificate with the name {name}" in remedy
    assert "under agents" in remedy
    assert "--nomad.server-name" not in remedy


def test_listed_agent_may_get_another_server_name(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        failure = failure_of(Agent("a1", address, tls=Tls(ca_file=ca_file)))

    assert "--nomad.server-name" in failure_remedy(failure)


def test_discovered_agent_with_an_unknown_ca_needs_only_the_ca_file(
    other_ca_file: Path, server_context: ServerContext
) -> None:
    tls = Tls(ca_file=other_ca_file, server_name="client.global.nomad")
    with tls_agent(server_context("client.global.nomad")) as address:
        remedy = failure_remedy(failure_of(Agent("a1", address, tls=tls, is_discovered=True)))

    assert "--nomad.ca-file" in remedy
    assert "--nomad.server-name" not in remedy
