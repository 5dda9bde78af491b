"""Requests to Consul: the header of its token, and failures that speak of Consul and its settings."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from nomad_exporter.nomad.agent import Address, Agent, Credentials, Tls
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.consul_failures import consul_failure
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.statuses import classify_status
from tests.support.agents import RecordedAgent
from tests.support.sentences import USE_SECRET_ID
from tests.support.transports import SERVER, TOKEN, fresh_credentials, https
from tests.support.waiting import PATIENCE

CONSUL = Agent("Consul", Address("https", "127.0.0.1", 1), is_consul=True)
MISSING = Path("/no/such/file")


def request(consul: Agent, files: SharedCredentials | None = None) -> Reply | Failure:
    with closing(Transport(consul, files or fresh_credentials(), Network())) as transport:
        return transport.get("/v1/health/state/any", PATIENCE)


def detail_of(outcome: Reply | Failure) -> str:
    assert isinstance(outcome, Failure)
    return consul_failure(outcome).detail


@pytest.mark.slow
def test_token_travels_only_in_the_header_of_consul(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text(f"{TOKEN}\n")
    with RecordedAgent(SERVER) as server:
        request(replace(CONSUL, address=server.address, credentials=Credentials(token_file=file)))

    [(_, headers)] = server.requests
    assert [name for name, value in headers.items() if TOKEN in value] == ["x-consul-token"]


@pytest.mark.slow
def test_detail_of_a_handshake_speaks_of_consul() -> None:
    with RecordedAgent(SERVER) as server:
        outcome = request(replace(CONSUL, address=https(server.address)))

    assert detail_of(outcome) == "Consul speaks plain HTTP, but its address starts with https://"


@pytest.mark.parametrize(
    ("consul", "flag"),
    [
        (replace(CONSUL, credentials=Credentials(token_file=MISSING)), "--consul.token-file"),
        (replace(CONSUL, tls=Tls(ca_file=MISSING)), "--consul.ca-file"),
        (replace(CONSUL, tls=Tls(ca_path=MISSING)), "--consul.ca-path"),
        (replace(CONSUL, tls=Tls(cert_file=MISSING, key_file=MISSING)), "--consul.cert-file"),
    ],
)
def test_missing_file_is_named_by_its_flag(consul: Agent, flag: str) -> None:
    assert detail_of(request(consul)).startswith(f"{flag} must be the path of ")


def test_wrong_token_files_speak_of_consul(tmp_path: Path) -> None:
    (tmp_path / "output").write_text(f"AccessorID:  1\nSecretID:    {TOKEN}\n")
    (tmp_path / "variable").write_text(f"CONSUL_HTTP_TOKEN={TOKEN}\n")
    warnings: list[str] = []
    files = SharedCredentials(warn=warnings.append)

    outcome = request(replace(CONSUL, credentials=Credentials(token_file=tmp_path / "output")), files)
    request(replace(CONSUL, credentials=Credentials(token_file=tmp_path / "variable"), tls=Tls(ca_file=MISSING)), files)

    assert detail_of(outcome) == "Consul: output: must hold only the Secret ID, not the whole output of consul acl"
    problem = f"does not look like a Consul token (UUID); {USE_SECRET_ID}"
    assert warnings == [f"{tmp_path / 'variable'} {problem}"]


@pytest.mark.parametrize(
    ("reply", "text", "advice"),
    [
        (
            Reply(403, b"ACL not found"),
            "unauthorized: Consul: HTTP 403: token rejected, or without permission",
            "node_prefix",
        ),
        (
            Reply(403, b"Permission denied", has_sent_token=False),
            "unauthorized: Consul: HTTP 403: permission denied, and no token is set",
            "--consul.token-file",
        ),
        (
            Reply(400, b"Client sent an HTTP request to an HTTPS server.\n"),
            "tls: Consul speaks HTTPS, but its address starts with http://",
            "--consul.address",
        ),
        (Reply(500, b"No cluster leader"), "status: Consul: HTTP 500", "have a leader"),
        (Reply(404, b"Not found"), "status: Consul: HTTP 404", "port 8500"),
        (Reply(429, b"rate limit exceeded"), "status: Consul: HTTP 429", "Consul or its gateway"),
        (Reply(502, b"<html>"), "gateway: HTTP 502, not from Consul", "gateway"),
    ],
)
def test_answers_of_consul(reply: Reply, text: str, advice: str) -> None:
    failure = consul_failure(classify_status(reply))

    assert str(failure) == text
    assert advice in failure.remedy


@pytest.mark.parametrize("reason", FailureReason)
def test_every_reason_has_a_remedy_without_nomad(reason: FailureReason) -> None:
    remedy = consul_failure(Failure(reason, "any")).remedy

    assert remedy.startswith("Check ")
    assert "nomad" not in remedy.lower()
    assert "--poll." not in remedy


@pytest.mark.parametrize(("reason", "is_kept"), [(FailureReason.STATUS, True), (FailureReason.TIMEOUT, False)])
def test_only_a_status_keeps_its_own_remedy(reason: FailureReason, is_kept: bool) -> None:
    assert (consul_failure(Failure(reason, "any", remedy="Own.")).remedy == "Own.") is is_kept
