"""TLS contexts: trust, client certificates, errors that name the file, and sharing by equal settings."""

from __future__ import annotations

import os
import ssl
from datetime import UTC, datetime
from pathlib import Path

import pytest
import trustme
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from nomad_exporter.base.credential_files import CredentialError, as_file
from nomad_exporter.nomad.agent import Tls
from nomad_exporter.nomad.client.tls import context, load_trust
from tests.support.permissions import denied
from tests.support.sentences import ENCRYPTED_KEY, NO_CA_IN_DIRECTORY, NOT_A_CA, OTHER_KEY, missing_file
from tests.support.transports import ServerContext

pytestmark = pytest.mark.slow  # Real handshakes.


HOST = "127.0.0.1"

EXPIRY = datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)


def shake_hands(client: ssl.SSLContext, server: ssl.SSLContext, name: str = HOST) -> ssl.SSLObject:
    """Complete a handshake in memory and return the server's side."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    client_side = client.wrap_bio(to_client, to_server, server_hostname=name)
    server_side = server.wrap_bio(to_server, to_client, server_side=True)
    pending = [client_side, server_side]
    while pending:
        side = pending.pop(0)
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            pending.append(side)
    return server_side


def rejection(client: ssl.SSLContext, server: ssl.SSLContext) -> str:
    """Return why the client rejects the server's certificate."""
    with pytest.raises(ssl.SSLCertVerificationError) as caught:
        shake_hands(client, server)
    return caught.value.verify_message


# Trust.


def test_ca_file_is_trusted(ca_file: Path, server_context: ServerContext) -> None:
    assert shake_hands(context(Tls(ca_file=ca_file)), server_context()).version() == "TLSv1.3"


def test_common_name_is_not_checked(tmp_path: Path, ca: trustme.CA, ca_file: Path) -> None:
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    # OpenSSL falls back to the common name only if no alternative name is a DNS name.
    ca.issue_cert("admin@example.org", common_name="nomad.example.org").configure_cert(server)
    client = context(Tls(ca_file=ca_file))

    with pytest.raises(ssl.SSLCertVerificationError, match="Hostname mismatch"):
        shake_hands(client, server, "nomad.example.org")


def test_another_ca_is_not_trusted(other_ca_file: Path, server_context: ServerContext) -> None:
    message = rejection(context(Tls(ca_file=other_ca_file)), server_context())

    assert message == "unable to get local issuer certificate"


def test_intermediate_ca_is_trusted_alone(tmp_path: Path) -> None:
    issuing = trustme.CA().create_child_ca()
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    issuing.issue_cert(HOST).configure_cert(server)
    ca_file = tmp_path / "issuing.pem"
    ca_file.write_bytes(issuing.cert_pem.bytes())

    assert shake_hands(context(Tls(ca_file=ca_file)), server).version() == "TLSv1.3"


def test_system_roots_are_trusted_without_ca(
    monkeypatch: pytest.MonkeyPatch, ca_file: Path, server_context: ServerContext
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(ca_file))

    assert shake_hands(context(Tls()), server_context())


def test_system_roots_are_not_trusted_with_ca_file(
    monkeypatch: pytest.MonkeyPatch, ca_file: Path, other_ca_file: Path, server_context: ServerContext
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(ca_file))

    assert rejection(context(Tls(ca_file=other_ca_file)), server_context())


def test_ca_directory_is_loaded_recursively(
    tmp_path: Path, ca: trustme.CA, other_ca_file: Path, server_context: ServerContext
) -> None:
    (tmp_path / "nested").mkdir()
    ca.cert_pem.write_to_path(tmp_path / "nested" / "ca.pem")
    (tmp_path / "other.pem").write_bytes(other_ca_file.read_bytes())

    assert shake_hands(context(Tls(ca_path=tmp_path)), server_context())


def test_ca_file_takes_precedence_over_directory(
    tmp_path: Path, ca: trustme.CA, other_ca_file: Path, server_context: ServerContext
) -> None:
    ca.cert_pem.write_to_path(tmp_path / "ca.pem")

    assert rejection(context(Tls(ca_file=other_ca_file, ca_path=tmp_path)), server_context())


def test_name_missing_in_certificate_is_rejected(ca_file: Path, server_context: ServerContext) -> None:
    message = rejection(context(Tls(ca_file=ca_file)), server_context("server.global.nomad"))

    assert "IP address mismatch" in message


def test_skip_verify_accepts_any_certificate(server_context: ServerContext) -> None:
    assert shake_hands(context(Tls(skip_verify=True)), server_context("anything"))


def test_minimum_version_is_tls_1_2(ca_file: Path) -> None:
    assert context(Tls(ca_file=ca_file)).minimum_version is ssl.TLSVersion.TLSv1_2


# Client certificates.


def test_client_certificate_is_sent(
    ca_file: Path, client_files: tuple[Path, Path], server_context: ServerContext
) -> None:
    cert_file, key_file = client_files
    client = context(Tls(ca_file=ca_file, cert_file=cert_file, key_file=key_file))
    server_side = shake_hands(client, server_context(requires_certificate=True))
    server_side.do_handshake()

    received = server_side.getpeercert()
    assert received
    assert ("DNS", "cli.global.nomad") in received["subjectAltName"]


# Files that cannot be used.


def test_error_does_not_quote_path_of_missing_ca_file(tmp_path: Path) -> None:
    with pytest.raises(CredentialError) as caught:
        context(Tls(ca_file=tmp_path / "ca.pem"))

    assert str(caught.value) == missing_file("ca_file")


@pytest.mark.parametrize("content", ["", "no certificate"], ids=["empty", "plain text"])
def test_error_names_ca_file_without_certificate(tmp_path: Path, content: str) -> None:
    (tmp_path / "ca.pem").write_text(content)
    with pytest.raises(CredentialError) as caught:
        context(Tls(ca_file=tmp_path / "ca.pem"))

    assert str(caught.value) == f"{tmp_path}/ca.pem: {NOT_A_CA}"


def test_error_names_invalid_file_in_ca_directory(tmp_path: Path, ca: trustme.CA) -> None:
    ca.cert_pem.write_to_path(tmp_path / "ca.pem")
    (tmp_path / "README").write_text("Our CAs")
    with pytest.raises(CredentialError) as caught:
        context(Tls(ca_path=tmp_path))

    assert str(caught.value) == f"{tmp_path}/README: {NOT_A_CA}"


def test_error_names_ca_directory_without_ca(tmp_path: Path) -> None:
    with pytest.raises(CredentialError) as caught:
        context(Tls(ca_path=tmp_path))

    assert str(caught.value) == f"{tmp_path}: {NO_CA_IN_DIRECTORY}"


def test_error_does_not_quote_path_of_missing_ca_directory(tmp_path: Path) -> None:
    with pytest.raises(CredentialError) as caught:
        context(Tls(ca_path=tmp_path / "missing"))

    assert str(caught.value) == "must be the path of a directory with CA certificates (No such file or directory)"


@pytest.mark.parametrize(("missing", "content"), [(0, "the certificate"), (1, "the private key")])
def test_error_does_not_quote_path_of_missing_client_file(
    tmp_path: Path, client_files: tuple[Path, Path], missing: int, content: str
) -> None:
    files = [*client_files]
    files[missing] = tmp_path / "missing.pem"
    with pytest.raises(CredentialError) as caught:
        context(Tls(skip_verify=True, cert_file=files[0], key_file=files[1]))

    assert str(caught.value) == f"must be the path of a PEM file with {content} (No such file or directory)"


def test_key_of_another_certificate_is_rejected(
    tmp_path: Path, client_files: tuple[Path, Path], ca: trustme.CA
) -> None:
    key_file = tmp_path / "key.pem"
    ca.issue_cert("cli.global.nomad").private_key_pem.write_to_path(key_file)
    with pytest.raises(CredentialError) as caught:
        context(Tls(skip_verify=True, cert_file=client_files[0], key_file=key_file))

    assert str(caught.value) == f"{client_files[0]}: {OTHER_KEY} {key_file.name}"


def test_key_of_another_type_is_rejected(tmp_path: Path, client_files: tuple[Path, Path], ca: trustme.CA) -> None:
    key_file = tmp_path / "key.pem"
    key_file.write_bytes(
        rsa.generate_private_key(65537, 2048).private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
    )
    with pytest.raises(CredentialError, match=f"{OTHER_KEY} {key_file.name}"):
        context(Tls(skip_verify=True, cert_file=client_files[0], key_file=key_file))


def test_swapped_certificate_and_key_are_rejected(client_files: tuple[Path, Path]) -> None:
    cert_file, key_file = client_files
    with pytest.raises(CredentialError, match=f"^{cert_file}: not a private key in PEM format"):
        context(Tls(skip_verify=True, cert_file=key_file, key_file=cert_file))


def test_file_that_is_no_certificate_is_rejected(client_files: tuple[Path, Path]) -> None:
    _, key_file = client_files
    with pytest.raises(CredentialError, match=f"^{key_file}: not a certificate in PEM format"):
        context(Tls(skip_verify=True, cert_file=key_file, key_file=key_file))


@pytest.mark.parametrize("form", [serialization.PrivateFormat.PKCS8, serialization.PrivateFormat.TraditionalOpenSSL])
def test_encrypted_key_is_rejected_without_prompt(
    tmp_path: Path, client_files: tuple[Path, Path], form: serialization.PrivateFormat
) -> None:
    cert_file, plain = client_files
    key = serialization.load_pem_private_key(plain.read_bytes(), None)
    (tmp_path / "key.pem").write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM,
            form,
            serialization.BestAvailableEncryption(b"passphrase"),
        )
    )
    with pytest.raises(CredentialError, match=rf"key\.pem: {ENCRYPTED_KEY}"):
        context(Tls(skip_verify=True, cert_file=cert_file, key_file=tmp_path / "key.pem"))


# Changed files.


def replace_file(path: Path, content: bytes) -> Path:
    """Replace ``path`` by a new file, as tools that renew certificates do."""
    path.with_suffix(".new").write_bytes(content)
    return path.with_suffix(".new").rename(path)


@pytest.fixture
def own_ca_file(tmp_path: Path, ca_file: Path) -> Path:
    """Return a CA file that a test can change."""
    return replace_file(tmp_path / "ca.pem", ca_file.read_bytes())


def test_unchanged_files_keep_the_context(own_ca_file: Path) -> None:
    settings = Tls(ca_file=own_ca_file)
    trust = load_trust(settings)

    assert load_trust(settings, trust) is trust


def test_replaced_ca_file_revokes_the_old_ca(
    own_ca_file: Path, other_ca_file: Path, server_context: ServerContext
) -> None:
    settings = Tls(ca_file=own_ca_file)
    trust = load_trust(settings)
    assert shake_hands(trust.context, server_context())

    replace_file(own_ca_file, other_ca_file.read_bytes())

    assert rejection(load_trust(settings, trust).context, server_context())


def test_ca_added_to_directory_is_trusted(
    tmp_path: Path, ca_file: Path, other_ca_file: Path, server_context: ServerContext
) -> None:
    replace_file(tmp_path / "other.pem", other_ca_file.read_bytes())
    trust = load_trust(Tls(ca_path=tmp_path))
    assert rejection(trust.context, server_context())

    replace_file(tmp_path / "ca.pem", ca_file.read_bytes())

    assert shake_hands(load_trust(Tls(ca_path=tmp_path), trust).context, server_context())


def test_expiry_is_none_without_client_certificate() -> None:
    assert load_trust(Tls(skip_verify=True)).own == ()


@pytest.mark.parametrize(("forbidden", "cause"), [("tls", "Permission denied"), ("tls/cas", NO_CA_IN_DIRECTORY)])
def test_error_names_ca_directory_without_permission(tmp_path: Path, forbidden: str, cause: str) -> None:
    (tmp_path / "tls/cas").mkdir(parents=True)
    (tmp_path / "tls/cas/ca.pem").touch()

    with denied(tmp_path, forbidden, 0o444), pytest.raises(CredentialError, match=cause):
        context(Tls(ca_path=Path("tls/cas")))


def test_forbidden_entry_of_a_ca_directory_leaves_the_other_cas(tmp_path, ca, server_context):
    (tmp_path / "cas").mkdir()
    (tmp_path / "private").mkdir()
    (tmp_path / "cas/ca.pem").write_bytes(ca.cert_pem.bytes())
    (tmp_path / "cas/other.pem").symlink_to("../private/other.pem")

    with denied(tmp_path, "private"):
        client = context(Tls(ca_path=Path("cas")))

    assert shake_hands(client, server_context())


def test_text_becomes_a_file_in_a_python_without_memfd(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)

    with as_file("key") as path:
        assert path.read_text() == "key"


def test_ca_path_may_name_a_file(ca_file: Path, server_context: ServerContext) -> None:
    assert shake_hands(load_trust(Tls(ca_path=ca_file)).context, server_context())
