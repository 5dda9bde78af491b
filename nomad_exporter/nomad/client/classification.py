"""Classifies the exception of a request as a failure from the closed list, and narrows down the mistake behind it."""

from __future__ import annotations

import errno
import socket
import ssl
from collections.abc import Mapping
from dataclasses import replace
from http.client import HTTPException

import requests
import urllib3

from nomad_exporter.base import durations, logs
from nomad_exporter.base.credential_files import EXHAUSTED, CredentialError
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.errors import Dropped, InvalidResponse, TooManyBytes, causes
from nomad_exporter.nomad.client.proxy import GatewayError, ProxyError
from nomad_exporter.nomad.client.sockets import ConnectTimeout, connect_timeout
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT, WRONG_PORTS, Mistake, in_users_words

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

_AT_WRONG_PORT = (FailureReason.REFUSED, FailureReason.RESET, FailureReason.TIMEOUT, FailureReason.PROTOCOL)
"""The reasons that a port for RPC or gossip can cause. A server closes the connection, and a client does not listen."""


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


def diagnose(failure: Failure, agent: Agent, *, has_replied: bool) -> Failure:
    """Return the failure with its mistake, in words that name each setting as the user has set it.

    ``has_replied`` says that HTTP has worked at the agent's address before.
    """
    failure = replace(failure, mistake=_find_mistake(failure, agent, has_replied=has_replied))
    if failure.mistake is Mistake.NO_SUCH_FILE:
        return replace(failure, detail=_with_origin(failure.detail, agent))
    general_remedy = failure_remedy(failure)
    remedy = general_remedy
    if agent.is_discovered and not agent.is_at_seed and failure.reason is FailureReason.TLS:
        remedy = _tls_remedy_after_discovery(agent, failure.mistake)
    elif not has_replied and _may_need_proxy(failure, agent):
        remedy = (
            "Check the address, and that the agent runs. If the command nomad needs the proxy in "
            f"{agent.proxy_variable} for this address, pass that URL to --nomad.proxy, because the exporter ignores "
            "the variable."
        )
    remedy = in_users_words(remedy, agent.origins)
    if remedy == general_remedy:
        return failure
    return replace(failure, remedy=remedy)


def _find_mistake(failure: Failure, agent: Agent, *, has_replied: bool) -> Mistake | None:
    port = agent.address.port
    may_have_wrong_port = not (has_replied or agent.is_discovered)
    if may_have_wrong_port and port in WRONG_PORTS and failure.reason in _AT_WRONG_PORT:
        return WRONG_PORTS[port]
    if failure.mistake is Mistake.WRONG_CA and not (agent.tls.ca_file or agent.tls.ca_path):
        return Mistake.NO_CA
    # Whether an agent calls a missing certificate "required" or "bad" depends on its version of Go and of TLS.
    if failure.mistake in (Mistake.NO_CLIENT_CERTIFICATE, Mistake.WRONG_CLIENT_CERTIFICATE):
        return Mistake.WRONG_CLIENT_CERTIFICATE if agent.tls.cert_file else Mistake.NO_CLIENT_CERTIFICATE
    return failure.mistake


def _may_need_proxy(failure: Failure, agent: Agent) -> bool:
    """Return whether a proxy variable, which the exporter ignores, is the best explanation of a failure."""
    if not agent.proxy_variable or agent.is_discovered:
        return False
    return failure.is_unconnected and failure.mistake not in WRONG_PORTS.values()


def _with_origin(detail: str, agent: Agent) -> str:
    """Return a detail that begins with the key of a setting, with the user's flag or variable in place of the key."""
    key, _, problem = detail.partition(" ")
    flag = f"--nomad.{key.replace('_', '-')}"
    return f"{agent.origins.get(flag, key)} {problem}"


def _tls_remedy_after_discovery(agent: Agent, mistake: Mistake | None) -> str:
    """Return the remedy for a TLS failure of a discovered agent, whose address and server name discovery chooses."""
    if mistake is Mistake.WRONG_NAME:
        return (
            f"Discovery requires a certificate with the name {agent.tls.server_name}. If all certificates share a name "
            "of your own, set --nomad.server-name (server_name in --config.file) to that name. Otherwise "
            f"{LIST_THE_AGENT}"
        )
    if mistake is Mistake.NEEDS_HTTPS:
        return "The agent has TLS on, unlike the seed. Give both the same tls.http."
    if mistake and mistake is not Mistake.NEEDS_HTTP:
        return mistake.remedy
    return (
        "Check that the agent has TLS on (tls.http), and that --nomad.ca-file has the CA of the agent's certificate. "
        "If the agent sets verify_https_client, also set --nomad.cert-file and --nomad.key-file. If it needs TLS "
        f"settings of its own, {LIST_THE_AGENT}"
    )
