"""TLS of the server: which clients each web configuration accepts."""

from __future__ import annotations

import contextlib
import http.client
import socket
import ssl
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import pytest
import trustme

from nomad_exporter.http_server.tls import ServerTls, build_context
from tests.support.certificates import ca_until, new_year, years_of
from tests.support.hostile_clients import read_status
from tests.support.server import SHORT_TIMEOUT, RunningServer, body, running_server
from tests.support.waiting import PATIENCE
from tests.support.web_files import SERVER, write_credentials

pytestmark = pytest.mark.slow  # Real handshakes.

CA, OTHER_CA = trustme.CA(), trustme.CA()

WITHOUT_TLS = "http_server_config: {http2: false}"
VERIFIED = "client_auth_type: RequireAndVerifyClientCert, client_ca_file: ca.pem"
OPTIONAL = "client_auth_type: VerifyClientCertIfGiven, client_ca_file: ca.pem"


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made = tmp_path_factory.mktemp("tls")
    write_credentials(made, CA)
    (made / "web.yml").write_text(WITHOUT_TLS)
    return made


@pytest.fixture(scope="module")
def server(folder: Path) -> Iterator[RunningServer]:
    with running_server(str(folder / "socket"), web_file=folder / "web.yml") as running:
        yield running


def configure(folder: Path, settings: str) -> None:
    (folder / "web.yml").write_text(f"tls_server_config: {{{SERVER}, {settings}}}")


def trusting(ca: trustme.CA = CA) -> ssl.SSLContext:
    context = ssl.create_default_context()
    ca.configure_trust(context)
    return context


def with_certificate(*names: str, ca: trustme.CA = CA) -> ssl.SSLContext:
    context = trusting()
    ca.issue_cert(*names).configure_cert(context)
    return context


def with_version(version: ssl.TLSVersion) -> ssl.SSLContext:
    context = trusting()
    context.minimum_version = context.maximum_version = version
    return context


def with_cipher(name: str) -> ssl.SSLContext:
    context = with_version(ssl.TLSVersion.TLSv1_2)
    context.set_ciphers(name)
    return context


def with_curve(name: str) -> ssl.SSLContext:
    context = trusting()
    context.set_ecdh_curve(name)
    return context


def is_served(server: RunningServer, context: ssl.SSLContext) -> bool:
    """Return whether a client with this context gets a response; False if either side ends the connection."""
    connection = http.client.HTTPSConnection("127.0.0.1", server.port, timeout=PATIENCE, context=context)
    try:
        return body(connection) == b"begun GET"
    except (ssl.SSLError, ConnectionError):
        return False


CLIENTS: Mapping[str, tuple[str, Callable[[], ssl.SSLContext], bool]] = {
    "client that trusts the CA": ("", trusting, True),
    "client that trusts another CA": ("", lambda: trusting(OTHER_CA), False),
    "certificate of the CA": (VERIFIED, lambda: with_certificate("a"), True),
    "certificate of another CA": (VERIFIED, lambda: with_certificate("a", ca=OTHER_CA), False),
    "missing certificate": (VERIFIED, trusting, False),
    "optional certificate": (OPTIONAL, lambda: with_certificate("a"), True),
    "wrong optional certificate": (OPTIONAL, lambda: with_certificate("a", ca=OTHER_CA), False),
    "missing optional certificate": (OPTIONAL, trusting, True),
    "allowed name": (f"{VERIFIED}, client_allowed_sans: [a, b]", lambda: with_certificate("x", "b"), True),
    "allowed address": (f"{VERIFIED}, client_allowed_sans: ['0:0::1']", lambda: with_certificate("::1"), True),
    "other name": (f"{VERIFIED}, client_allowed_sans: [a, b]", lambda: with_certificate("c"), False),
    "missing name": (f"{OPTIONAL}, client_allowed_sans: [a, b]", trusting, False),
    "newest version": ("min_version: TLS13", lambda: with_version(ssl.TLSVersion.TLSv1_3), True),
    "older version": ("min_version: TLS13", lambda: with_version(ssl.TLSVersion.TLSv1_2), False),
    "newer version": ("max_version: TLS12", lambda: with_version(ssl.TLSVersion.TLSv1_3), False),
    "listed cipher suite": (
        "cipher_suites: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]",
        lambda: with_cipher("ECDHE-ECDSA-AES128-GCM-SHA256"),
        True,
    ),
    "other cipher suite": (
        "cipher_suites: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]",
        lambda: with_cipher("ECDHE-ECDSA-AES256-GCM-SHA384"),
        False,
    ),
    "older cipher suites, none of which is listed": (
        "cipher_suites: [TLS_AES_128_GCM_SHA256]",
        lambda: with_version(ssl.TLSVersion.TLSv1_2),
        False,
    ),
    "preferred curve": ("curve_preferences: [CurveP384]", lambda: with_curve("secp384r1"), True),
    "other curve": ("curve_preferences: [CurveP384]", lambda: with_curve("prime256v1"), False),
}


@pytest.mark.parametrize("name", CLIENTS)
def test_client_is_accepted_or_refused(name: str, folder: Path, server: RunningServer) -> None:
    settings, context, expected = CLIENTS[name]
    configure(folder, settings)

    assert is_served(server, context()) is expected


def test_missing_certificate_is_reported_to_the_client(folder: Path, server: RunningServer) -> None:
    configure(folder, VERIFIED)
    connection = http.client.HTTPSConnection("127.0.0.1", server.port, timeout=PATIENCE, context=trusting())
    with pytest.raises(ssl.SSLError) as caught:
        body(connection)

    assert caught.value.reason == "TLSV13_ALERT_CERTIFICATE_REQUIRED"


def test_plain_request_gets_an_explanation(folder: Path, server: RunningServer) -> None:
    configure(folder, "")
    with contextlib.closing(server.connect()) as connection:
        connection.request("GET", "/")
        response = connection.getresponse()

        assert (response.status, response.read()) == (400, b"this port speaks HTTPS, not HTTP\n")


@pytest.mark.ci
def test_handshake_that_does_not_end_is_aborted(tmp_path: Path) -> None:
    write_credentials(tmp_path, CA)
    web_file = tmp_path / "web.yml"
    web_file.write_text(WITHOUT_TLS)
    with running_server(str(tmp_path / "socket"), header_seconds=SHORT_TIMEOUT, web_file=web_file) as server:
        configure(tmp_path, "")
        with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE) as client:
            assert read_status(client) == 0


@pytest.mark.ci
def test_watched_chain_has_the_issuer_but_no_cross_signature_of_the_root() -> None:
    root = ca_until(2060, name="Root")
    cross_signature = ca_until(2020, name="Root", parent=ca_until(2020, name="Old root"), key_of=root)
    issuer = ca_until(2040, name="Issuer", parent=root)
    leaf = issuer.issue_cert("localhost", not_after=new_year(2050))
    pems = (leaf.cert_chain_pems[0], issuer.cert_pem, cross_signature.cert_pem)
    bundle = b"".join(pem.bytes() for pem in pems)

    context = build_context(ServerTls(cert=bundle.decode(), key=leaf.private_key_pem.bytes().decode()))

    assert years_of(context.chain) == [2050, 2040]
