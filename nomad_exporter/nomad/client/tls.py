"""TLS material: contexts made from credential files, and expiry times of certificates."""

from __future__ import annotations

import ssl
from dataclasses import dataclass
from pathlib import Path

from nomad_exporter.base.credential_files import (
    CredentialError,
    Fingerprint,
    fingerprint,
    load_ca_file,
    load_key_pair,
    read,
)
from nomad_exporter.nomad.agent import Tls


@dataclass(frozen=True, slots=True)
class Certificates:
    """Expiry times, in Unix time, of the agent's certificate (``peer``) and of the exporter's (``own``).

    The agent's certificate may be one that the exporter refused. A time is None if there is no such certificate, or if
    the certificate cannot be parsed.
    """

    peer: float | None = None
    own: float | None = None


def not_after(certificate: bytes | None) -> float | None:
    """Return the expiry time of a PEM or DER certificate, in Unix time; None if it cannot be parsed."""
    from cryptography import x509  # Imported here: it takes 10 MB, which only TLS needs.

    if not certificate:
        return None
    load = x509.load_pem_x509_certificate if b"-----BEGIN" in certificate else x509.load_der_x509_certificate
    try:
        return load(certificate).not_valid_after_utc.timestamp()
    except (ValueError, x509.InvalidVersion):
        return None


def context(tls: Tls) -> ssl.SSLContext:
    """Return a client context for ``tls``, with TLS 1.2 or later. Raises CredentialError."""
    new = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    new.minimum_version = ssl.TLSVersion.TLSv1_2
    # As Nomad: a common name is not verified by all who issue certificates.
    new.hostname_checks_common_name = False
    _load_roots(new, tls)
    if tls.skip_verify:
        new.check_hostname, new.verify_mode = False, ssl.CERT_NONE
    if tls.cert_file and tls.key_file:
        load_key_pair(new, tls.cert_file, tls.key_file)
    return new


def unverified_context() -> ssl.SSLContext:
    """Return a context that accepts any certificate and has none of its own."""
    new = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    new.check_hostname, new.verify_mode = False, ssl.CERT_NONE
    return new


def _load_roots(ssl_context: ssl.SSLContext, tls: Tls) -> None:
    """Load the CA file, else every file below the CA directory, else the system's root certificates."""
    if tls.ca_file or tls.ca_path:
        # As for Nomad's own command, an intermediate CA is enough.
        ssl_context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if tls.ca_file:
        load_ca_file(ssl_context, tls.ca_file)
    elif tls.ca_path:
        for path in _files_below(tls.ca_path):
            load_ca_file(ssl_context, path)
    else:
        ssl_context.load_default_certs()


def _files_below(directory: Path) -> list[Path]:
    """Return the files of a CA directory, at least one. Raises CredentialError."""
    try:
        files = sorted(path for path in directory.rglob("*") if path.is_file())  # Recursively, as Nomad does.
        if not files and directory.is_dir():
            for path in directory.iterdir():
                path.lstat()  # Since Python 3.14, is_file hides a lack of permission.
    except OSError as error:
        raise CredentialError(directory, f"{error.strerror}", "ca_path") from None
    if not files:
        raise CredentialError(directory, "no CA certificate in this directory", "ca_path")
    return files


def read_token(path: Path) -> str:
    """Return the token in a file. Raises CredentialError, also for an empty file and a text that no header can have."""
    token = read(path)
    if not token:
        raise CredentialError(path, "file is empty")
    if "\n" in token and "SecretID" in token.replace(" ", ""):
        raise CredentialError(path, "must hold only the Secret ID, not the whole output of nomad acl")
    if not (token.isascii() and token.isprintable()):
        raise CredentialError(path, "must be one line of printable ASCII")
    return token


@dataclass(frozen=True, slots=True)
class Trust:
    """The context for the TLS settings of an agent, and the expiry time of the exporter's certificate in it."""

    context: ssl.SSLContext
    own_not_after: float | None
    files: Fingerprint
    """The state of the files that both were loaded from."""


def load_trust(tls: Tls, previous: Trust | None = None) -> Trust:
    """Return the context for ``tls``: the ``previous`` one unless a file has changed. Raises CredentialError."""
    # A context is replaced, not extended, because a CA cannot be removed from a context that is in use.
    paths = [path for path in (tls.ca_file, tls.cert_file, tls.key_file) if path]
    files = fingerprint([*paths, *_files_below(tls.ca_path)] if tls.ca_path and not tls.ca_file else paths)
    if previous and previous.files == files:
        return previous
    return Trust(context(tls), not_after(tls.cert_file.read_bytes() if tls.cert_file else None), files)
