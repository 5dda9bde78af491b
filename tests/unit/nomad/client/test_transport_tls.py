"""The transport over TLS: certificates that are verified, sent and refused."""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
import warnings
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import requests
import trustme

from nomad_exporter.base.certificates import warn_of_unread_chain
from nomad_exporter.nomad.agent import Tls
from nomad_exporter.nomad.client.tls import Certificates, load_trust, read_certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake
from nomad_exporter.nomad.sources import SELF
from tests.support.agents import RecordedAgent, Script, scripted, sending
from tests.support.answers import recorded
from tests.support.certificates import ca_until, new_year, years_of
from tests.support.sentences import UNVERIFIED
from tests.support.transports import (
    CLOSED,
    LOOPBACK,
    SERVER,
    ServerContext,
    https,
    send_request,
    stalling,
    tls_agent,
    transport,
)
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.slow  # Real sockets and timeouts.


def test_request_is_sent_over_tls(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context()) as address:
        assert send_request(address, tls=Tls(ca_file=ca_file)) == recorded(SERVER)


def test_client_certificate_is_sent_to_agent(
    ca_file: Path, client_files: tuple[Path, Path], server_context: ServerContext
) -> None:
    cert_file, key_file = client_files
    with tls_agent(server_context(requires_certificate=True)) as address:
        reply = send_request(address, tls=Tls(ca_file=ca_file, cert_file=cert_file, key_file=key_file))

    assert reply == recorded(SERVER)


def test_server_name_is_verified(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        assert send_request(address, tls=Tls(ca_file=ca_file, server_name="server.global.nomad")) == recorded(SERVER)


def test_skip_verify_sends_request_without_warning(server_context: ServerContext) -> None:
    with tls_agent(server_context("anything")) as address:
        assert send_request(address, tls=Tls(skip_verify=True)) == recorded(SERVER)


@pytest.mark.parametrize(("root_year", "intermediate_year"), [(2070, 2060), (2020, 2060), (2070, 2020)])
def test_chains_of_both_ends_are_known_even_after_a_ca_has_expired(tmp_path, root_year, intermediate_year):
    root = ca_until(root_year)
    intermediate = ca_until(intermediate_year, name="Intermediate", parent=root)
    of_agent = intermediate.issue_cert(LOOPBACK, not_after=new_year(2050)).private_key_and_cert_chain_pem
    of_exporter = root.issue_cert("cli.global.nomad", not_after=new_year(2049)).private_key_and_cert_chain_pem
    (tmp_path / "agent.pem").write_bytes(of_agent.bytes() + intermediate.cert_pem.bytes())
    (tmp_path / "cli.pem").write_bytes(of_exporter.bytes())
    (tmp_path / "ca.pem").write_bytes(root.cert_pem.bytes())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "agent.pem")
    tls = Tls(ca_file=tmp_path / "ca.pem", cert_file=tmp_path / "cli.pem", key_file=tmp_path / "cli.pem")

    with tls_agent(context) as address, transport(address, tls=tls) as sender:
        sender.get(SELF.path, PATIENCE)

    assert years_of(sender.certificates.peer) == [2050, intermediate_year, root_year]
    assert years_of(sender.certificates.own) == [2049, root_year]


def test_trusted_ca_is_known_if_python_does_not_reveal_the_chain(ca, ca_file):
    leaf = ssl.PEM_cert_to_DER_cert(ca.issue_cert(LOOPBACK).cert_chain_pems[0].bytes().decode())
    connection = SimpleNamespace(getpeercert=lambda **_: leaf, get_verified_chain=list)

    assert len(read_certificates(connection, load_trust(Tls(ca_file=ca_file)), Certificates()).peer) == 2


def test_chain_that_python_does_not_reveal_is_logged_once(ca, ca_file, caplog):
    warn_of_unread_chain.cache_clear()
    leaf = ssl.PEM_cert_to_DER_cert(ca.issue_cert(LOOPBACK).cert_chain_pems[0].bytes().decode())
    connection = SimpleNamespace(getpeercert=lambda **_: leaf, get_verified_chain=list)

    for _ in range(2):
        read_certificates(connection, load_trust(Tls(ca_file=ca_file)), Certificates())

    [record] = caplog.records
    assert (record.levelname, record.message) == ("WARNING", "cannot read a chain of certificates")
    assert "intermediate CAs" in record.fields["detail"]


@pytest.mark.parametrize("is_verified", [True, False])
def test_readable_chain_is_not_logged(ca_file, other_ca_file, server_context, caplog, is_verified):
    warn_of_unread_chain.cache_clear()

    with tls_agent(server_context()) as address:
        send_request(address, tls=Tls(ca_file=ca_file if is_verified else other_ca_file))

    assert caplog.records == []


def test_plain_http_has_no_certificates() -> None:
    with RecordedAgent(SERVER) as agent, transport(agent.address) as sender:
        sender.get(SELF.path, PATIENCE)

    assert sender.certificates == Certificates()


def test_revoked_ca_closes_its_connections(
    tmp_path: Path, ca_file: Path, other_ca_file: Path, server_context: ServerContext
) -> None:
    file = tmp_path / "ca.pem"
    file.write_bytes(ca_file.read_bytes())
    with tls_agent(server_context()) as address, transport(address, tls=Tls(ca_file=file)) as sender:
        reply = sender.get(SELF.path, PATIENCE)
        (tmp_path / "new.pem").write_bytes(other_ca_file.read_bytes())
        (tmp_path / "new.pem").rename(file)
        failure = sender.get(SELF.path, PATIENCE)

    assert reply == recorded(SERVER)
    assert failure == Failure(FailureReason.TLS, UNVERIFIED + "unable to get local issuer certificate")


def test_agent_of_another_ca_is_a_tls_failure(other_ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context()) as address:
        failure = send_request(address, tls=Tls(ca_file=other_ca_file))

    assert failure == Failure(
        FailureReason.TLS, "cannot verify agent certificate: unable to get local issuer certificate"
    )


@pytest.mark.parametrize("setting", ["ca_file", "ca_path"])
def test_public_ca_is_not_trusted_if_the_user_has_named_a_ca(
    ca_file: Path, other_ca_file: Path, server_context: ServerContext, monkeypatch: pytest.MonkeyPatch, setting: str
) -> None:
    # The agent's CA becomes a public CA, for both requests and OpenSSL.
    monkeypatch.setattr(requests.adapters, "DEFAULT_CA_BUNDLE_PATH", str(ca_file))
    for variable in ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):
        monkeypatch.setenv(variable, str(ca_file))
    monkeypatch.setenv("no_proxy", "*")

    with tls_agent(server_context()) as address:
        response_of_stock_requests = requests.get(f"{address}{SELF.path}", timeout=PATIENCE)
        failure = send_request(address, tls=Tls(**{setting: other_ca_file}))

    assert response_of_stock_requests.ok
    assert failure == Failure(FailureReason.TLS, UNVERIFIED + "unable to get local issuer certificate")


def test_certificate_for_another_address_is_a_tls_failure(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        failure = send_request(address, tls=Tls(ca_file=ca_file))

    message = "IP address mismatch, certificate is not valid for '127.0.0.1'."
    assert failure == Failure(FailureReason.TLS, UNVERIFIED + message)


def test_expired_certificate_has_a_reason_of_its_own(ca: trustme.CA, ca_file: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    expired = ca.issue_cert(
        LOOPBACK, not_before=datetime(2019, 1, 1, tzinfo=UTC), not_after=datetime(2020, 1, 1, tzinfo=UTC)
    )
    expired.configure_cert(context)
    with tls_agent(context) as address:
        failure = send_request(address, tls=Tls(ca_file=ca_file))

    assert failure == Failure(FailureReason.CERTIFICATE_EXPIRED, UNVERIFIED + "certificate has expired")


def demanding(context: ssl.SSLContext) -> Script:
    """Return a script for a TLS handshake; after a rejection it reads to the end, so that the client gets the alert."""

    def script(connection: socket.socket, _: threading.Event) -> None:
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        side = context.wrap_bio(incoming, outgoing, server_side=True)
        with contextlib.suppress(ssl.SSLError):
            while True:
                with contextlib.suppress(ssl.SSLWantReadError):
                    side.do_handshake()
                connection.sendall(outgoing.read())
                incoming.write(connection.recv(65536))
        connection.sendall(outgoing.read())
        while connection.recv(65536):
            continue

    return script


def test_missing_client_certificate_is_a_tls_failure(ca_file: Path, server_context: ServerContext) -> None:
    with scripted(demanding(server_context(requires_certificate=True))) as address:
        failure = send_request(https(address), tls=Tls(ca_file=ca_file))

    assert failure == Failure(FailureReason.TLS, "agent requires a client certificate")
    assert failure.mistake is Mistake.NO_CLIENT_CERTIFICATE


def test_client_certificate_of_another_ca_is_a_tls_failure(
    ca_file: Path, other_client_file: Path, server_context: ServerContext
) -> None:
    with scripted(demanding(server_context(requires_certificate=True))) as address:
        failure = send_request(
            https(address), tls=Tls(ca_file=ca_file, cert_file=other_client_file, key_file=other_client_file)
        )

    assert failure == Failure(FailureReason.TLS, "agent does not trust the CA of the client certificate")
    assert failure.mistake is Mistake.WRONG_CLIENT_CERTIFICATE


def test_agent_with_tls_1_1_is_a_tls_failure(ca_file: Path, server_context: ServerContext) -> None:
    context = server_context()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)  # TLS 1.1 is deprecated, and tested for that reason.
        context.minimum_version = ssl.TLSVersion.TLSv1
        context.maximum_version = ssl.TLSVersion.TLSv1_1
    context.set_ciphers("ALL:@SECLEVEL=0")
    with tls_agent(context) as address:
        failure = send_request(address, tls=Tls(ca_file=ca_file))

    assert failure == Failure(FailureReason.TLS, "agent does not support TLS 1.2 or later")


def alert(number: int) -> Script:
    """Return a script that answers the handshake with a fatal TLS alert."""
    return stalling(b"\x15\x03\x03\x00\x02\x02%c" % number)


TLS_1_1_HELLO = b"\x03\x02" + b"random" * 5 + b"!!" + b"\x00" + b"\xc0\x14" + b"\x00"


@pytest.mark.parametrize(
    ("script", "detail"),
    [
        pytest.param(
            sending(b"HTTP/1.1 400 Bad Request\r\n\r\n"),
            "agent speaks plain HTTP, but its address starts with https://",
            id="plain HTTP",
        ),
        pytest.param(
            stalling(b"\x16\x03\x02\x00\x2a\x02\x00\x00\x26" + TLS_1_1_HELLO),
            "agent does not support TLS 1.2 or later",
            id="server hello of TLS 1.1",
        ),
        pytest.param(alert(70), "agent does not support TLS 1.2 or later", id="protocol_version"),
        pytest.param(alert(42), "agent rejected the client certificate, or requires one", id="bad_certificate"),
        pytest.param(alert(48), "agent does not trust the CA of the client certificate", id="unknown_ca"),
        pytest.param(alert(116), "agent requires a client certificate", id="certificate_required"),
        pytest.param(alert(40), "TLS handshake failed", id="handshake_failure"),
    ],
)
def test_failed_handshake_has_a_detail(ca_file: Path, script: Script, detail: str) -> None:
    with scripted(script) as address:
        failure = send_request(https(address), tls=Tls(ca_file=ca_file))

    assert failure == Failure(FailureReason.TLS, detail)


def test_expired_client_certificate_has_a_reason_of_its_own(ca_file: Path) -> None:
    with scripted(alert(45)) as address:
        failure = send_request(https(address), tls=Tls(ca_file=ca_file))

    expired = Failure(FailureReason.CERTIFICATE_EXPIRED, "client certificate has expired", is_client_certificate=True)
    assert failure == expired


def test_closed_connection_in_handshake_is_a_reset(ca_file: Path) -> None:
    with scripted(sending(b"")) as address:
        assert send_request(https(address), tls=Tls(ca_file=ca_file)) == CLOSED


@pytest.mark.usefixtures("stopped_clock")
def test_stalled_handshake_times_out(ca_file: Path) -> None:
    with scripted(stalling(b"")) as address:
        failure = send_request(https(address), tls=Tls(ca_file=ca_file), seconds=0.1)

    assert failure == Failure(FailureReason.TIMEOUT, "no complete response within 100ms")


def test_another_server_name_is_a_tls_failure(ca_file: Path, server_context: ServerContext) -> None:
    with tls_agent(server_context("server.global.nomad")) as address:
        failure = send_request(address, tls=Tls(ca_file=ca_file, server_name="client.global.nomad"))

    message = "Hostname mismatch, certificate is not valid for 'client.global.nomad'."
    assert failure == Failure(FailureReason.TLS, UNVERIFIED + message)
