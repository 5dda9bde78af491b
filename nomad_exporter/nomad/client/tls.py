"""TLS material: contexts made from credential files, and expiry times of certificates."""

from __future__ import annotations

import ssl
from dataclasses import dataclass
from pathlib import Path

from nomad_exporter.base.credential_files import CredentialError, load_ca_file, load_key_pair
from nomad_exporter.base.fingerprints import Fingerprint, fingerprint
from nomad_exporter.nomad.agent import Tls


@dataclass(frozen=True, slots=True)
class Certificates:
    """Expiry times, in Unix time, of the agent's certificate (``peer``) and of the exporter's (``own``).

    The agent's certificate counts even if it could not be verified. A time is None if there is no such certificate, or
    if the certificate cannot be parsed.
    """

    peer: float | None = None
    own: float | None = None


def not_after(certificate: bytes | None) -> float | None:
    """Return the expiry time of a PEM or DER certificate, in Unix time, or None if it cannot be parsed."""
    from cryptography import x509  # Imported here, because the library takes 10 MB and only TLS needs it.

    if not certificate:
        return None
    try:
        if b"-----BEGIN" in certificate:
            parsed = x509.load_pem_x509_certificate(certificate)
        else:
            parsed = x509.load_der_x509_certificate(certificate)
        return parsed.not_valid_after_utc.timestamp()
    except (ValueError, x509.InvalidVersion):
        return None


def context(tls: Tls) -> ssl.SSLContext:
    """Return a client context for ``tls``, with TLS 1.2 or later. Raises CredentialError."""
    ssl_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    ssl_context.minimum_version = ssl.TLSVersion.TLSv1_2
    # Like Nomad, ignore the common name. Not every CA verifies that name before it issues a certificate.
    ssl_context.hostname_checks_common_name = False
    _load_roots(ssl_context, tls)
    if tls.skip_verify:
        _disable_verification(ssl_context)
    if tls.cert_file and tls.key_file:
        load_key_pair(ssl_context, tls.cert_file, tls.key_file)
    return ssl_context


def unverified_context() -> ssl.SSLContext:
    """Return a context that accepts any certificate and sends no client certificate."""
    ssl_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    _disable_verification(ssl_context)
    return ssl_context


def _disable_verification(ssl_context: ssl.SSLContext) -> None:
    ssl_context.check_hostname = False
    ssl_context.verify_mode = ssl.CERT_NONE


def _load_roots(ssl_context: ssl.SSLContext, tls: Tls) -> None:
    """Load the CA file, or every file below the CA directory. If neither is set, load the system's roots."""
    if tls.ca_file or tls.ca_path:
        # Like the command nomad, accept an intermediate CA without its root.
        ssl_context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if tls.ca_file:
        load_ca_file(ssl_context, tls.ca_file)
    elif tls.ca_path:
        for path in _files_below(tls.ca_path):
            load_ca_file(ssl_context, path)
    else:
        ssl_context.load_default_certs()


def _files_below(directory: Path) -> list[Path]:
    """Return the files of a CA directory. Raises CredentialError if there is none, or if they cannot be listed."""
    try:
        files = sorted(path for path in directory.rglob("*") if path.is_file())  # Recursively, as Nomad does.
        if not files and directory.is_dir():
            # Since Python 3.14, is_file returns False if permission is denied. Let lstat raise the real error.
            for path in directory.iterdir():
                path.lstat()
    except OSError as error:
        raise CredentialError(directory, f"{error.strerror}", "ca_path") from None
    if not files:
        raise CredentialError(directory, "no CA certificate in this directory", "ca_path")
    return files


@dataclass(frozen=True, slots=True)
class Trust:
    """The loaded TLS files of an agent: the SSL context, and when the exporter's client certificate expires."""

    context: ssl.SSLContext
    own_not_after: float | None
    files: Fingerprint
    """The state of the files from which the context was loaded."""


def load_trust(tls: Tls, previous: Trust | None = None) -> Trust:
    """Return ``previous`` if no file has changed, and otherwise a new context for ``tls``. Raises CredentialError."""
    paths = [path for path in (tls.ca_file, tls.cert_file, tls.key_file) if path]
    if tls.ca_path and not tls.ca_file:
        paths += _files_below(tls.ca_path)
    files = fingerprint(paths)
    if previous and previous.files == files:
        return previous
    # The context is replaced instead of extended, because a CA cannot be removed from a context.
    ssl_context = context(tls)
    own_certificate = tls.cert_file.read_bytes() if tls.cert_file else None
    return Trust(ssl_context, not_after(own_certificate), files)
