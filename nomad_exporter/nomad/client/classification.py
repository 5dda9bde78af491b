"""Classifies the exception of a request as a failure, with a reason from the closed list."""

from __future__ import annotations

import errno
import socket
import ssl
from collections.abc import Mapping
from http.client import HTTPException

import requests
import urllib3

from nomad_exporter.base import durations, logs
from nomad_exporter.base.credential_files import EXHAUSTED, CredentialError
from nomad_exporter.nomad.client.errors import Dropped, InvalidResponse, TooManyBytes, causes
from nomad_exporter.nomad.client.proxy import GatewayError, ProxyError
from nomad_exporter.nomad.client.sockets import ConnectTimeout, connect_timeout
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake

_log = logs.get_logger(__name__)

_CLOSED = "connection closed before the response was complete"
_NOT_HTTP = "response is not valid HTTP"
_INVALID_HOST = "invalid host name"

FAILURES: tuple[tuple[type[BaseException], FailureReason, str], ...] = (
    (TooManyBytes, FailureReason.TOO_LARGE, "{error}"),
    (GatewayError, FailureReason.GATEWAY, "HTTP {error.status}, not from Nomad"),
    (ProxyError, FailureReason.PROXY, "{error}"),
    (CredentialError, FailureReason.CREDENTIALS, "{error.summary}"),
    (socket.gaierror, FailureReason.DNS, "cannot resolve host name"),
    (UnicodeError, FailureReason.DNS, _INVALID_HOST),
    (ssl.SSLCertVerificationError, FailureReason.TLS, "cannot verify agent certificate: {error.verify_message}"),
    (ssl.SSLEOFError, FailureReason.RESET, _CLOSED),
    (ssl.SSLZeroReturnError, FailureReason.RESET, _CLOSED),
    (ssl.SSLError, FailureReason.TLS, "{tls_detail}"),
    (ConnectTimeout, FailureReason.TIMEOUT, "no connection within {connect_timeout}"),
    (TimeoutError, FailureReason.TIMEOUT, "no complete response within {timeout}"),
    (ConnectionRefusedError, FailureReason.REFUSED, "connection refused"),
    (FileNotFoundError, FailureReason.REFUSED, "no such socket"),
    (PermissionError, FailureReason.CREDENTIALS, Mistake.NOT_PERMITTED.value.message),
    (ConnectionError, FailureReason.RESET, _CLOSED),
    (Dropped, FailureReason.RESET, _CLOSED),
    (InvalidResponse, FailureReason.PROTOCOL, "{error}"),
    (requests.exceptions.InvalidURL, FailureReason.DNS, _INVALID_HOST),
    (ValueError, FailureReason.PROTOCOL, _NOT_HTTP),
    (HTTPException, FailureReason.PROTOCOL, _NOT_HTTP),
    (urllib3.exceptions.HTTPError, FailureReason.PROTOCOL, _NOT_HTTP),
    (requests.RequestException, FailureReason.PROTOCOL, _NOT_HTTP),
)
"""Rows of exception type, reason and template of the detail. The first row that matches counts."""

_NO_THREAD = "can't start new thread"
"""The message of Python's RuntimeError when the process has reached its limit of threads."""

_NO_ROUTE = {errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EADDRNOTAVAIL}

_AGENT_EXPIRED = 10
"""OpenSSL's verification result X509_V_ERR_CERT_HAS_EXPIRED: the certificate of the agent or of its CA has expired."""

_VERIFY_MISTAKES: Mapping[int | None, Mistake] = {
    2: Mistake.WRONG_CA,  # UNABLE_TO_GET_ISSUER_CERT
    7: Mistake.WRONG_CA,  # CERT_SIGNATURE_FAILURE, as with another CA of the same name
    9: Mistake.WRONG_CLOCK,  # CERT_NOT_YET_VALID
    18: Mistake.WRONG_CA,  # DEPTH_ZERO_SELF_SIGNED_CERT
    19: Mistake.WRONG_CA,  # SELF_SIGNED_CERT_IN_CHAIN
    20: Mistake.WRONG_CA,  # UNABLE_TO_GET_ISSUER_CERT_LOCALLY
    21: Mistake.WRONG_CA,  # UNABLE_TO_VERIFY_LEAF_SIGNATURE
    62: Mistake.WRONG_NAME,  # HOSTNAME_MISMATCH
    64: Mistake.WRONG_NAME,  # IP_ADDRESS_MISMATCH
}
"""The mistake behind each of OpenSSL's verification results, whose names begin with X509_V_ERR_."""

_CLIENT_EXPIRED = "TLS_ALERT_CERTIFICATE_EXPIRED"
"""OpenSSL's reason code for the alert with which the agent rejects an expired client certificate."""

_TLS_DETAILS = {
    "WRONG_VERSION_NUMBER": "agent speaks plain HTTP, but its address starts with https://",
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": "agent requires a client certificate",
    "TLS_ALERT_BAD_CERTIFICATE": "agent rejected the client certificate, or requires one",
    "TLSV1_ALERT_UNKNOWN_CA": "agent does not trust the CA of the client certificate",
    _CLIENT_EXPIRED: "client certificate has expired",
    "TLSV1_ALERT_PROTOCOL_VERSION": "agent does not support TLS 1.2 or later",
    "UNSUPPORTED_PROTOCOL": "agent does not support TLS 1.2 or later",
}
"""The detail for each of OpenSSL's reason codes."""

_TLS_MISTAKES = {
    "WRONG_VERSION_NUMBER": Mistake.NEEDS_HTTP,
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": Mistake.NO_CLIENT_CERTIFICATE,
    "TLS_ALERT_BAD_CERTIFICATE": Mistake.WRONG_CLIENT_CERTIFICATE,
    "TLSV1_ALERT_UNKNOWN_CA": Mistake.WRONG_CLIENT_CERTIFICATE,
}
"""The mistake behind each of OpenSSL's reason codes."""


def classify(error: BaseException, seconds: float) -> Failure:
    """Return the failure for the exception of a request that had a timeout of ``seconds``.

    The innermost cause that is recognized determines the failure. The detail never contains a secret or a text from the
    agent.
    """
    for cause in causes(error):
        failure = _lack_of_resources(cause) or _listed_failure(cause, seconds) or _unreachable(cause)
        if failure:
            return failure
    _log.internal_error(error, during="request to an agent")
    return Failure(FailureReason.INTERNAL, f"internal error: {type(error).__name__}")


def is_unverified_certificate(error: BaseException) -> bool:
    """Return whether the request failed because the agent's certificate could not be verified."""
    return any(isinstance(cause, ssl.SSLCertVerificationError) for cause in causes(error))


def _lack_of_resources(error: BaseException) -> Failure | None:
    """Return the failure if the exporter has run out of files, memory or threads."""
    if isinstance(error, OSError) and error.errno in EXHAUSTED:
        cause = error.strerror or str(error)
    elif str(error) == _NO_THREAD:
        cause = _NO_THREAD
    else:
        return None
    return Failure(FailureReason.INTERNAL, f"the exporter lacks resources: {cause}")


def _listed_failure(error: BaseException, seconds: float) -> Failure | None:
    """Return the failure by the table ``FAILURES``, or None if no row matches."""
    for kind, reason, template in FAILURES:
        if isinstance(error, kind):
            return _build_failure(error, reason, template, seconds)
    return None


def _build_failure(error: BaseException, reason: FailureReason, template: str, seconds: float) -> Failure:
    tls_reason = _tls_reason(error)
    verify_code = getattr(error, "verify_code", None)
    detail = template.format(
        error=error,
        tls_detail=_TLS_DETAILS.get(tls_reason, "TLS handshake failed"),
        timeout=durations.text(seconds),
        connect_timeout=durations.text(connect_timeout(seconds)),
    )
    if isinstance(error, GatewayError):
        return Failure(reason, detail, status=error.status)
    if isinstance(error, CredentialError):
        return _credential_failure(error)
    if isinstance(error, ConnectTimeout):
        return Failure(reason, detail, mistake=Mistake.NO_CONNECTION)
    if isinstance(error, PermissionError):
        return Failure(reason, detail, mistake=Mistake.NOT_PERMITTED)
    if tls_reason == _CLIENT_EXPIRED:
        return Failure(FailureReason.CERTIFICATE_EXPIRED, detail, is_client_certificate=True)
    if verify_code == _AGENT_EXPIRED:
        return Failure(FailureReason.CERTIFICATE_EXPIRED, detail)
    return Failure(reason, detail, mistake=_VERIFY_MISTAKES.get(verify_code) or _TLS_MISTAKES.get(tls_reason))


def _tls_reason(error: BaseException) -> str:
    """Return the reason code of a TLS error as OpenSSL 4 names it, which has TLS_ALERT_ for SSLV3_ALERT_."""
    return str(getattr(error, "reason", None)).replace("SSLV3_ALERT_", "TLS_ALERT_")


def _credential_failure(error: CredentialError) -> Failure:
    if error.setting == "token_file" and error.why_not_found:
        mistake = Mistake.NO_TOKEN_FILE
        return Failure(FailureReason.CREDENTIALS, f"{mistake.value.message}: {error.why_not_found}", mistake=mistake)
    if error.why_not_found:
        return Failure(FailureReason.CREDENTIALS, error.summary, mistake=Mistake.NO_SUCH_FILE)
    return Failure(FailureReason.CREDENTIALS, error.summary, file=error.file)


def _unreachable(error: BaseException) -> Failure | None:
    """Return the failure for any other error of the system."""
    if not isinstance(error, OSError):
        return None
    if error.errno in _NO_ROUTE:
        return Failure(FailureReason.UNREACHABLE, "no route to host")
    return Failure(FailureReason.UNREACHABLE, f"connection failed: {error.strerror or error}")
