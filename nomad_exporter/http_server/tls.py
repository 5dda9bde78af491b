"""TLS of the HTTP server: builds the context from the settings, and checks the certificates of clients."""

from __future__ import annotations

import ssl
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path
from typing import Any, cast

from nomad_exporter.base import logs
from nomad_exporter.base.certificates import Chain, read_chain
from nomad_exporter.base.credential_files import CredentialError, as_file, check_key, load_ca_file, load_key_pair
from nomad_exporter.http_server.http import serialize_last, text

_log = logs.get_logger(__name__)

CIPHERS: Mapping[str, str] = {
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256": "ECDHE-ECDSA-AES128-GCM-SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": "ECDHE-ECDSA-AES256-GCM-SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": "ECDHE-ECDSA-CHACHA20-POLY1305",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA": "ECDHE-ECDSA-AES128-SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA": "ECDHE-ECDSA-AES256-SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256": "ECDHE-RSA-AES128-GCM-SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": "ECDHE-RSA-AES256-GCM-SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256": "ECDHE-RSA-CHACHA20-POLY1305",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": "ECDHE-RSA-AES128-SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA": "ECDHE-RSA-AES256-SHA",
}
"""OpenSSL's name for each cipher suite of TLS 1.2. A web configuration file uses Go's names."""

TLS13_CIPHERS = ("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256")
"""The cipher suites of TLS 1.3, which are always enabled, as in Go."""

CURVES: Mapping[str, str] = {
    "CurveP256": "prime256v1",
    "CurveP384": "secp384r1",
    "CurveP521": "secp521r1",
    "X25519": "X25519",
}
"""OpenSSL's name for each curve that Go knows."""


class TlsError(Exception):
    """A TLS setting that cannot be used. ``field`` is its name in ``ServerTls``."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(field, problem)
        self.field = field
        self.problem = problem


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerTls:
    """The TLS settings of the server. The fields are named after the keys of a web configuration file."""

    cert: Path | str
    """The path of a PEM file, or the text of such a file. The same holds for ``key`` and ``client_ca``."""
    key: Path | str
    client_ca: Path | str | None = None
    """If None, client certificates are verified with the system's CAs."""
    client_auth_type: ssl.VerifyMode = ssl.CERT_NONE
    client_allowed_sans: frozenset[str] = frozenset()
    min_version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_2
    max_version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3
    cipher_suites: tuple[str, ...] = ()
    """Go's names of the cipher suites. If there are none, OpenSSL chooses."""
    prefer_server_cipher_suites: bool = True
    curve_preferences: str | None = None
    """OpenSSL's name of the curve. If None, OpenSSL chooses."""


_PLAIN_HTTP = serialize_last(text(400, "this port speaks HTTPS, not HTTP"))
"""The response to a client that sends plain HTTP instead of a handshake."""

CLIENT_HOST: ContextVar[str] = ContextVar("client", default="")
"""The address of the client whose handshake runs in the current task, for the log."""


class _ServerConnection(ssl.SSLObject):
    """A TLS connection that tells its client why the handshake failed."""

    outgoing: ssl.MemoryBIO
    """The bytes that wait to be sent to the client."""
    _error: ssl.SSLError | None = None

    def do_handshake(self) -> None:
        if self._error:
            raise self._error
        try:
            super().do_handshake()
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
            raise
        except ssl.SSLError as error:
            _log.debug("TLS handshake failed", client=CLIENT_HOST.get(), reason=error.reason)
            if error.reason == "HTTP_REQUEST":
                self.outgoing.write(_PLAIN_HTTP)
            # After an error, the event loop would close the connection without sending the TLS alert or the response.
            # So pretend that the handshake goes on. The client then closes the connection, or the handshake times out.
            self._error = error
            raise ssl.SSLWantReadError from None


class ServerContext(ssl.SSLContext):
    """The TLS context of the server."""

    sslobject_class = _ServerConnection
    allowed_sans: frozenset[str] = frozenset()
    """A client certificate must have one of these subject alternative names. If empty, any name is allowed."""
    chain: Chain = ()
    """The server's certificate, and the CA that has issued it if the certificate's file has that CA."""

    def wrap_bio(self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *args: Any, **kwargs: Any) -> ssl.SSLObject:
        connection = super().wrap_bio(incoming, outgoing, *args, **kwargs)
        cast(_ServerConnection, connection).outgoing = outgoing
        return connection


def build_context(tls: ServerTls) -> ServerContext:
    """Return the context for these settings. Raise TlsError."""
    context = ServerContext(ssl.PROTOCOL_TLS_SERVER)
    _choose_algorithms(context, tls)
    _load_certificate(context, tls)
    if tls.client_auth_type is not ssl.CERT_NONE:
        _verify_clients(context, tls)
    elif tls.client_ca or tls.client_allowed_sans:
        field = "client_ca" if tls.client_ca else "client_allowed_sans"
        raise TlsError(field, "requires client_auth_type: RequireAndVerifyClientCert")
    return context


def _choose_algorithms(context: ssl.SSLContext, tls: ServerTls) -> None:
    tls12_suites = [CIPHERS[name] for name in tls.cipher_suites if name in CIPHERS]
    if tls12_suites:
        context.set_ciphers(":".join(tls12_suites))
    if tls.cipher_suites and not tls12_suites:  # Only suites of TLS 1.3 are listed.
        context.minimum_version = ssl.TLSVersion.TLSv1_3
    else:
        context.minimum_version = tls.min_version
    context.maximum_version = tls.max_version
    if context.minimum_version > context.maximum_version:
        raise TlsError("max_version", "must be at least min_version, and have a cipher suite")
    if not tls.prefer_server_cipher_suites:
        context.options &= ~ssl.OP_CIPHER_SERVER_PREFERENCE
    if tls.curve_preferences:
        try:
            context.set_ecdh_curve(tls.curve_preferences)
        except ssl.SSLError:  # The Python of Debian 12 cannot select X25519.
            problem = f"must be a curve that this Python can select, such as CurveP256 (got {tls.curve_preferences})"
            raise TlsError("curve_preferences", problem) from None


def _load_certificate(context: ServerContext, tls: ServerTls) -> None:
    with as_file(tls.cert) as cert_file, as_file(tls.key) as key_file:
        with _blaming("key"):
            check_key(key_file)
        with _blaming("cert"):
            load_key_pair(context, cert_file, key_file)
        # A client stops at the first CA that it trusts, and the server cannot know which CA that is. Bundles of public
        # CAs often end with a cross-signature from an older root, which may expire without any effect.
        context.chain = read_chain(cert_file.read_bytes())[:2]


def _verify_clients(context: ServerContext, tls: ServerTls) -> None:
    context.verify_mode = tls.client_auth_type
    context.allowed_sans = tls.client_allowed_sans
    if tls.client_ca is None:
        context.load_default_certs(ssl.Purpose.CLIENT_AUTH)
        return
    # As in Go, client_ca may be an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    with as_file(tls.client_ca) as ca_file, _blaming("client_ca"):
        load_ca_file(context, ca_file)


@contextmanager
def _blaming(field: str) -> Iterator[None]:
    """Turn a CredentialError of the block into a TlsError for ``field``, or for ``key`` if the key is at fault."""
    try:
        yield
    except CredentialError as error:
        if error.setting == "key_file":
            field = "key"
        raise TlsError(field, str(error)) from None


def has_allowed_name(connection: ssl.SSLObject) -> bool:
    """Return whether the client meets ``client_allowed_sans``. If that is set, a client needs a certificate."""
    allowed = getattr(connection.context, "allowed_sans", None)
    if not allowed:
        return True
    return any(name in allowed for name in _alternative_names(connection))


def _alternative_names(connection: ssl.SSLObject) -> Iterator[str]:
    """Yield the subject alternative names of the client's certificate, with IP addresses in their shortest form."""
    certificate = connection.getpeercert() or {}
    names = cast(Iterable[tuple[str, str]], certificate.get("subjectAltName", ()))
    for kind, name in names:
        if kind == "IP Address":
            yield str(ip_address(name))
        else:
            yield name
