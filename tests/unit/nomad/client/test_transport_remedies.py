"""Failures that point to a common mistake, and so have a remedy of their own."""

from __future__ import annotations

import ssl
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest
import trustme

from nomad_exporter.base.clock import now
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret, Tls
from nomad_exporter.nomad.client.classification import diagnose
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.consul_failures import consul_failure
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.mistakes import Mistake
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import SELF
from tests.support.agents import RecordedAgent
from tests.support.transports import CREDENTIALS, ServerContext, fresh_credentials, https, tls_agent
from tests.support.waiting import PATIENCE

DENYING = "2.0.5/acl/anonymous"
IDENTITY = "eyJhbGciOiJub25lIn0.eyJpYXQiOjF9.c2ln"


def failure_of(agent: Agent) -> Failure:
    with closing(Transport(agent, fresh_credentials(), Network())) as transport:
        failure = SELF.poll(Session(transport.get, now, PATIENCE))
    assert isinstance(failure, Failure)
    return failure


def assert_mistake(failure: Failure, mistake: Mistake) -> None:
    """Assert that a failure has the remedy of a mistake, and the words by which the manual lists that mistake."""
    assert failure_remedy(failure) == mistake.remedy
    assert mistake.value.message in failure.detail


def test_missing_token_file_is_named_without_its_path(tmp_path: Path) -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", recorded.address, Credentials(token_file=tmp_path / "maybe-the-secret")))

    assert failure == Failure(FailureReason.CREDENTIALS, "cannot find the token file: No such file or directory")
    assert_mistake(failure, Mistake.NO_TOKEN_FILE)


def test_agent_without_tls_needs_http() -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", https(recorded.address), tls=Tls(skip_verify=True)))

    assert_mistake(failure, Mistake.NEEDS_HTTP)


def test_missing_ca_and_wrong_ca_have_different_remedies(other_ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context()) as address:
        assert_mistake(failure_of(Agent("s1", address)), Mistake.NO_CA)
        assert_mistake(failure_of(Agent("s1", address, tls=Tls(ca_file=other_ca_file))), Mistake.WRONG_CA)


def test_certificate_from_the_future_blames_the_clock(ca: trustme.CA, ca_file: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert("127.0.0.1", not_before=datetime(2200, 1, 1, tzinfo=UTC)).configure_cert(context)
    with tls_agent(context) as address:
        failure = failure_of(Agent("s1", address, tls=Tls(ca_file=ca_file)))

    assert_mistake(failure, Mistake.WRONG_CLOCK)
    assert consul_failure(failure).remedy == Mistake.WRONG_CLOCK.remedy


@pytest.mark.parametrize(
    ("port", "is_discovered", "has_replied", "mistake"),
    [
        (4647, False, False, Mistake.RPC_PORT),
        (4648, False, False, Mistake.GOSSIP_PORT),
        (4646, False, False, None),
        pytest.param(4647, False, True, None, id="HTTP has worked there"),
        pytest.param(4647, True, False, None, id="the agent advertises the port"),
    ],
)
def test_port_is_blamed_only_if_nothing_shows_that_it_is_right(
    port: int, is_discovered: bool, has_replied: bool, mistake: Mistake | None
) -> None:
    agent = Agent("s1", Address("http", "127.0.0.1", port), is_discovered=is_discovered)

    assert diagnose(Failure(FailureReason.RESET, "closed"), agent, has_replied=has_replied).mistake is mistake


@pytest.mark.parametrize(("port", "advice"), [(4646, "needs the proxy in HTTP_PROXY"), (4647, "Use the port of")])
def test_ignored_proxy_is_blamed_unless_the_port_looks_wrong(port: int, advice: str) -> None:
    agent = Agent("s1", Address("http", "127.0.0.1", port), proxy_variable="HTTP_PROXY")

    assert advice in failure_remedy(diagnose(Failure(FailureReason.REFUSED, "refused"), agent, has_replied=False))


def test_bad_client_certificate_is_a_missing_one_if_none_is_set() -> None:
    rejected = Failure(FailureReason.TLS, "rejected", mistake=Mistake.WRONG_CLIENT_CERTIFICATE)
    agent = Agent("s1", Address("https", "127.0.0.1", 4646))

    assert diagnose(rejected, agent, has_replied=False).mistake is Mistake.NO_CLIENT_CERTIFICATE


def test_denial_without_a_token_says_how_to_set_one() -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", recorded.address, Credentials()))

    assert str(failure) == "unauthorized: HTTP 403: permission denied, and no token is set"
    assert_mistake(failure, Mistake.NO_TOKEN)
    assert failure.proves_life


def test_denial_with_a_token_is_about_that_token() -> None:
    with RecordedAgent(DENYING) as recorded:
        failure = failure_of(Agent("s1", recorded.address, CREDENTIALS))

    assert failure.detail == "HTTP 403: token rejected, or without permission"
    assert failure_remedy(failure) == Mistake.TOKEN_REJECTED.remedy


@pytest.mark.parametrize(
    ("situation", "token", "cause", "advice"),
    [
        ("1.10.5/acl/malformed", IDENTITY, "a workload identity, which this server cannot read", "Before Nomad 1.11.1"),
        ("1.10.5/acl/malformed", "no-uuid", "token rejected", "Check that this cluster knows the token"),
        (DENYING, IDENTITY, "token rejected", "Check that this cluster knows the token"),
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


def test_listed_agent_may_get_another_server_name(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        failure = failure_of(Agent("a1", address, tls=Tls(ca_file=ca_file)))

    assert_mistake(failure, Mistake.WRONG_NAME)


def test_discovered_agent_with_an_unknown_ca_needs_only_the_ca_file(
    other_ca_file: Path, server_context: ServerContext
) -> None:
    tls = Tls(ca_file=other_ca_file, server_name="client.global.nomad")
    with tls_agent(server_context("client.global.nomad")) as address:
        remedy = failure_remedy(failure_of(Agent("a1", address, tls=tls, is_discovered=True)))

    assert "--nomad.ca-file" in remedy
    assert "--nomad.server-name" not in remedy
