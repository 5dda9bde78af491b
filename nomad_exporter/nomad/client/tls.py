"""TLS material: contexts made from credential files, and the certificates of a connection."""

from __future__ import annotations

import hashlib
import os
import ssl
import stat
import sys
from dataclasses import dataclass, field
from pathlib import Path

from nomad_exporter.base import logs
from nomad_exporter.base.certificates import Chain, read_chain, warn_of_unread_chain
from nomad_exporter.base.credential_files import CredentialError, load_ca_file, load_key_pair
from nomad_exporter.base.fingerprints import Fingerprint, fingerprint
from nomad_exporter.nomad.agent import Tls

_log = logs.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Certificates:
    """The chains of the certificate at the agent's address (``peer``) and of the exporter's own (``own``).

    The certificate at the address counts even if it could not be verified.
    """

    peer: Chain = ()
    own: Chain = ()
    peer_digest: bytes = field(default=b"", compare=False)
    """The SHA-256 of the certificates from which ``peer`` was read."""

    @property
    def own_expiry(self) -> float | None:
        """When the exporter's certificate itself expires, in Unix time."""
        return self.own[0].expires if self.own else None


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
        for path in _list_cas(tls.ca_path):
            load_ca_file(ssl_context, path)
    else:
        ssl_context.load_default_certs()


def _list_cas(directory: Path) -> list[Path]:
    """List a CA directory. Raises CredentialError if it cannot be listed, or if no file is found in it.

    Like the command ``nomad``, include subdirectories, and accept the path of one file in place of a directory.
    """
    try:
        if stat.S_ISREG(directory.stat().st_mode):
            return [directory]
        files = sorted(path for path in directory.rglob("*") if os.path.isfile(path))
    except OSError as error:
        raise CredentialError(directory, f"{error.strerror}", "ca_path") from None
    if not files:
        raise CredentialError(directory, "no readable CA certificate in this directory", "ca_path")
    return files


@dataclass(frozen=True, slots=True)
class Trust:
    """The loaded TLS files of an agent: the SSL context, and the certificates in it."""

    context: ssl.SSLContext
    cas: tuple[bytes, ...]
    """The trusted CAs, in DER form."""
    own: Chain
    """The chain of the exporter's client certificate."""
    files: Fingerprint
    """The state of the files from which the context was loaded."""


def load_trust(tls: Tls, previous: Trust | None = None) -> Trust:
    """Return ``previous`` if no file has changed, and otherwise a new context for ``tls``. Raises CredentialError."""
    paths = [path for path in (tls.ca_file, tls.cert_file, tls.key_file) if path]
    if tls.ca_path and not tls.ca_file:
        paths += _list_cas(tls.ca_path)
    files = fingerprint(paths)
    if previous and previous.files == files:
        return previous
    # The context is replaced instead of extended, because a CA cannot be removed from a context.
    ssl_context = context(tls)
    cas = tuple(ssl_context.get_ca_certs(binary_form=True))
    own = read_chain(tls.cert_file.read_bytes(), cas) if tls.cert_file else ()
    return Trust(ssl_context, cas, own, files)


def read_certificates(connection: ssl.SSLSocket, trust: Trust, previous: Certificates) -> Certificates:
    """Return the certificates on which a connection depends, even if the connection was opened without verification.

    Return ``previous``, the result for the last connection with the same ``trust``, if no certificate has changed.
    That only saves reading the chain again. OpenSSL still verifies the chain in every handshake.
    """
    pem = "".join(_chain_of_handshake(connection))
    if not pem:
        warn_of_unread_chain(
            "Python does not reveal it, so the expiry of intermediate CAs is not monitored",
            "Add the intermediate CAs to the CA file, or use Python 3.13 or later.",
        )
        pem = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")
    digest = hashlib.sha256(pem.encode()).digest()
    if digest == previous.peer_digest:
        return previous
    # OpenSSL's chain alone is not enough. It lacks the root on an unverified connection, which is all that is possible
    # after an expiry. It can also have the old certificate of a CA whose renewed certificate is trusted, too.
    return Certificates(read_chain(pem.encode(), trust.cas), trust.own, digest)


def _chain_of_handshake(connection: ssl.SSLSocket) -> list[str]:
    """Return the chain that OpenSSL has built, in PEM form, or an empty list if Python does not reveal it."""
    if sys.version_info >= (3, 13):
        return [ssl.DER_cert_to_PEM_cert(certificate) for certificate in connection.get_verified_chain()]
    try:
        # Older versions have only this private method, and no other way leads to the intermediate CAs of an agent.
        chain = connection._sslobj.get_verified_chain()  # type: ignore[attr-defined]
        return [certificate.public_bytes() for certificate in chain]
    except (AttributeError, TypeError):
        return []
