"""Polls through an HTTP proxy. A proxy that does not work proves nothing about the agent."""

from __future__ import annotations

import contextlib
import errno
import socket
import threading
from pathlib import Path

import pytest

from nomad_exporter.base.clock import now
from nomad_exporter.nomad.agent import Address, Agent, Proxy, Secret, Tls
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import SELF
from tests.support.agents import RecordedAgent, free_port, scripted, sending
from tests.support.answers import recorded
from tests.support.proxy import running_proxy
from tests.support.transports import ServerContext, fresh_credentials
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.slow  # Real sockets.

SERVER = "2.0.5/healthy/s1-follower"
ANSWER = SELF.read(recorded(SERVER))
PASSWORD = "Basic dXNlcjpwYXNzd29yZA=="


def poll(address: Address, proxy: Proxy, tls: Tls = Tls(), seconds: float = PATIENCE) -> AgentSelf | Failure:  # noqa: B008  # Frozen.
    with contextlib.closing(
        Transport(Agent("s1", address, tls=tls, proxy=proxy), fresh_credentials(), Network())
    ) as transport:
        return SELF.poll(Session(transport.get, now, seconds))


def test_proxy_forwards_requests_to_agent_without_tls() -> None:
    with RecordedAgent(SERVER) as agent, running_proxy() as proxy:
        assert poll(agent.address, Proxy(proxy.address)) == ANSWER

    assert proxy.requests == [f"GET {agent.url}{SELF.path} HTTP/1.1"]


def test_proxy_tunnels_to_agent_with_tls(ca_file: Path, server_context: ServerContext) -> None:
    with RecordedAgent(SERVER, server_context()) as agent, running_proxy() as proxy:
        assert poll(agent.address, Proxy(proxy.address), Tls(ca_file=ca_file)) == ANSWER

    assert [request.split()[:2] for request in proxy.requests] == [["CONNECT", agent.address.host_port]]


@pytest.mark.parametrize("is_tls", [False, True], ids=["http", "https"])
def test_proxy_receives_its_password(is_tls: bool, ca_file: Path, server_context: ServerContext) -> None:
    context = server_context() if is_tls else None
    with RecordedAgent(SERVER, context) as agent, running_proxy(required=PASSWORD) as proxy:
        reply = poll(agent.address, Proxy(proxy.address, Secret("user:password")), Tls(ca_file=ca_file))

    assert reply == ANSWER


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_proxy_that_cannot_reach_the_agent_is_a_gateway(scheme: str) -> None:
    agent = Address("https" if scheme == "https" else "http", "127.0.0.1", free_port())
    with running_proxy() as proxy:
        failure = poll(agent, Proxy(proxy.address))

    assert failure == Failure(FailureReason.GATEWAY, "HTTP 503, not from Nomad", status=503)
    assert failure.may_mean_restart


@pytest.mark.parametrize(
    ("scheme", "detail"),
    [("http", "HTTP 407: the proxy requires authentication"), ("https", "the proxy refused CONNECT (HTTP 407)")],
)
def test_proxy_that_requires_a_password_proves_nothing(scheme: str, detail: str) -> None:
    agent = Address("https" if scheme == "https" else "http", "127.0.0.1", free_port())
    with running_proxy(required=PASSWORD) as proxy:
        assert_inconclusive(poll(agent, Proxy(proxy.address)), detail)


def test_closed_port_of_proxy_proves_nothing() -> None:
    failure = poll(Address("http", "127.0.0.1", free_port()), Proxy(Address("http", "127.0.0.1", free_port())))

    assert_inconclusive(failure, "cannot connect to the proxy: Connection refused")


@pytest.mark.parametrize("response", [b"", b"SSH-2.0-OpenSSH\r\n"], ids=["closed", "not-http"])
def test_proxy_that_does_not_speak_http_proves_nothing(response: bytes) -> None:
    with scripted(sending(response)) as proxy:
        failure = poll(Address("https", "127.0.0.1", free_port()), Proxy(proxy))

    assert_inconclusive(failure, "no valid response of the proxy")


def test_tunnel_without_a_free_descriptor_is_not_the_fault_of_the_proxy(
    ca_file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_: socket.socket) -> socket.socket:
        raise OSError(errno.EMFILE, "Too many open files")

    monkeypatch.setattr(socket.socket, "dup", refuse)
    with scripted(silent) as proxy:
        failure = poll(Address("https", "127.0.0.1", free_port()), Proxy(proxy), Tls(ca_file=ca_file))

    assert failure == Failure(FailureReason.INTERNAL, "the exporter lacks resources: Too many open files")


@pytest.mark.usefixtures("stopped_clock")
def test_proxy_that_never_answers_connect_is_a_timeout(ca_file: Path) -> None:
    with scripted(silent) as proxy:
        failure = poll(Address("https", "127.0.0.1", free_port()), Proxy(proxy), Tls(ca_file=ca_file), seconds=0.5)

    assert failure == Failure(FailureReason.TIMEOUT, "no complete response within 500ms")


def silent(_: socket.socket, stopping: threading.Event) -> None:
    stopping.wait()


def assert_inconclusive(outcome: AgentSelf | Failure, detail: str) -> None:
    assert outcome == Failure(FailureReason.PROXY, detail)
    assert not any((outcome.counts_against_life, outcome.proves_life, outcome.counts_as_lost_voter))
