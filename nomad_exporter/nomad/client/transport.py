"""HTTP transport to one agent: a GET returns a reply or a failure within its timeout, and never raises.

Requests are those of the library requests; ``connections`` is the adapter that sends them.
"""

from __future__ import annotations

import errno
import socket
import ssl
import threading
import time
from collections.abc import Iterator, Mapping
from dataclasses import replace
from urllib.parse import urlsplit

import requests

from nomad_exporter import __version__
from nomad_exporter.base import durations, logs
from nomad_exporter.base.credential_files import EXHAUSTED, CredentialError
from nomad_exporter.nomad.agent import Agent, AgentKey, Secret
from nomad_exporter.nomad.client.connections import Connections, GatewayError, ProxyError, proxy_headers
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.errors import InvalidResponse, TooManyBytes
from nomad_exporter.nomad.client.exchange import Limits
from nomad_exporter.nomad.client.sockets import ConnectTimeout, Network, connect_timeout
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import MIB

_HEADERS = {
    "User-Agent": f"nomad-exporter/{__version__}",
    "Accept": "application/json",
    "Accept-Encoding": "identity",
}

_NO_CERTIFICATES = Certificates()


class Transport:
    """The HTTP transport to ``agent``, safe for use by two threads at the same time; ``files`` has its credentials.

    Without ``can_keep``, each connection is closed after its request, which saves open files.
    """

    def __init__(self, agent: Agent, files: SharedCredentials, network: Network, *, can_keep: bool = True) -> None:
        self.agent, self._files, self._network = agent, files, network
        self._can_keep = can_keep
        self._lock = threading.Lock()
        self._connections: Connections | None = None
        self._earlier_closures = 0
        self._headers: tuple[str | None, dict[str, str]] | None = None
        self._last_failure: Failure | None = None
        self._closed = False
        address = replace(agent.address, host=agent.address.http_host)
        self._base_url = str(address) if address.scheme != "unix" else "http://127.0.0.1"

    def get(self, path: str, seconds: float, body_limit: int = MIB, *, accepts_gzip: bool = False) -> Reply | Failure:
        """Send ``GET path`` and return the complete reply, or the failure, within ``seconds``.

        A response body of more than ``body_limit`` bytes is a failure. With ``accepts_gzip``, the agent is asked to
        compress the body, and the limit applies both before and after decompression.
        """
        deadline, is_refused = time.monotonic() + seconds, False
        outcome: Reply | Failure
        try:
            outcome = self._get(path, Limits(deadline, body_limit, accepts_gzip))
        except Exception as error:  # noqa: BLE001  # The contract of this module: it never raises.
            outcome = classify(error, seconds)
            is_refused = is_certificate_refused(error)
            if self.agent.is_discovered and outcome.reason is FailureReason.TLS:
                outcome = replace(outcome, remedy=_tls_remedy_after_discovery(self.agent, outcome))
        if self._is_new(outcome) and is_refused and self._connections:
            has_ended = self._connections.read_refused_certificate(deadline)
            self._last_failure = self._last_failure if has_ended else None  # The next failure is new again.
        return outcome

    def _is_new(self, outcome: Reply | Failure) -> bool:
        """Record the outcome of a request; return whether it is a failure other than the one of the last request."""
        failure = outcome if isinstance(outcome, Failure) else None
        with self._lock:
            previous, self._last_failure = self._last_failure, failure
        return failure != previous

    @property
    def certificates(self) -> Certificates:
        """The expiry times of the certificates of the newest connection."""
        return self._connections.certificates if self._connections else _NO_CERTIFICATES

    @property
    def closures(self) -> int:
        """How often the agent has closed an idle connection."""
        return self._earlier_closures + (self._connections.closures if self._connections else 0)

    @property
    def token(self) -> Secret | None:
        """The token of the newest request, if it had one."""
        token = self._headers[0] if self._headers else None
        return Secret(token) if token else None

    def close(self) -> None:
        """Close all connections, including those that a thread is reading from."""
        with self._lock:
            self._closed = True
            if self._connections:
                self._connections.abort()
                self._connections.close()

    def _get(self, path: str, limits: Limits) -> Reply:
        """Send one request. If the agent rejects the token and the token file has changed, send a second request."""
        token = self._current_token(limits.deadline)
        reply = self._send(path, token, limits)
        if reply.status not in _REJECTIONS:
            return reply
        new_token = self._current_token(limits.deadline, at_once=True)
        if new_token == token:
            return reply
        return self._send(path, new_token, limits)

    def _send(self, path: str, token: str | None, limits: Limits) -> Reply:
        headers = self._prepare_headers(token)
        if limits.accepts_gzip:
            headers = {**headers, "Accept-Encoding": "gzip"}
        request = requests.PreparedRequest()
        request.method = "GET"
        request.url = self._base_url + path
        request.headers = headers  # type: ignore[assignment]  # Any mapping will do.
        response = self._current_connections(limits.deadline).send(request, timeout=limits)
        return Reply(
            response.status_code,
            response.content,
            response.headers,
            has_sent_token=bool(token),
            # A mock of the library responses returns a requests.Response, which lacks this field.
            compressed_size=getattr(response, "compressed_size", None),
        )

    def _prepare_headers(self, token: str | None) -> dict[str, str]:
        """Return the headers of all requests with ``token``. Raises InvalidURL for an invalid host name."""
        headers = self._headers
        if headers is None or headers[0] != token:  # To prepare them takes as long as to send a request.
            request = requests.Request("GET", self._base_url, {**_HEADERS, **_auth_headers(self.agent, token)})
            prepared = request.prepare()
            host = urlsplit(str(prepared.url)).netloc
            headers = self._headers = token, {"Host": host, **prepared.headers}
        return headers[1]

    def _current_connections(self, deadline: float) -> Connections:
        """Return the connections for the current TLS files; after a change of these, they are new."""
        trust = self._files.trust(self.agent.tls, deadline) if self.agent.address.scheme == "https" else None
        with self._lock:
            if self._closed:
                raise ConnectionAbortedError
            previous = self._connections
            if previous and previous.trust is trust:
                return previous
            self._connections = Connections(self.agent, trust, self._network, can_keep=self._can_keep)
            self._last_failure = None
            if previous:
                self._earlier_closures += previous.closures
                previous.close()
            return self._connections

    def _current_token(self, deadline: float, at_once: bool = False) -> str | None:
        credentials = self.agent.credentials
        if credentials.token_file:
            return self._files.token(credentials.token_file, deadline, at_once)
        return credentials.token.reveal() if credentials.token else None


def find_transport(transports: Mapping[AgentKey, Transport], agent: Agent) -> Transport | None:
    """Return the transport to ``agent``; None if its name belongs to another agent, as it can after a reload."""
    found = transports.get(agent.key)
    return found if found and (found.agent is agent or found.agent == agent) else None


_REJECTIONS = (401, 403, 500)
"""Statuses with which Nomad rejects a token; 500 is returned for a malformed or expired one."""


def _auth_headers(agent: Agent, token: str | None) -> Mapping[str, str]:
    """Return the headers for the token and the basic authentication, also at a proxy that reads the request."""
    headers = proxy_headers(agent.proxy) if agent.address.scheme == "http" else {}
    if token:
        headers["X-Nomad-Token"] = token
    if basic_auth := agent.credentials.basic_auth:
        headers["Authorization"] = basic_auth.to_header()
    return headers


def _tls_remedy_after_discovery(agent: Agent, failure: Failure) -> str:
    """Return the remedy for a TLS failure of a discovered agent, whose address and server name discovery chooses."""
    if failure.is_wrong_name:
        return (
            f"Give the agent a certificate with the name {agent.tls.server_name}, which discovery requires. "
            "To keep the agent's certificate, list the agent under agents in --config.file, and set its server_name "
            "to a name in that certificate."
        )
    return (
        "Check that the agent has TLS on (tls.http), and that --nomad.ca-file has the CA of the agent's certificate. "
        "If the agent sets verify_https_client, also set --nomad.cert-file and --nomad.key-file. "
        "If the agent needs TLS settings of its own, list the agent under agents in --config.file."
    )


# From an exception to the reason and the detail of a failure.


_NO_THREAD = "can't start new thread"

_NO_ROUTE = {errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EADDRNOTAVAIL}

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
    (PermissionError, FailureReason.CREDENTIALS, "permission denied (socket permissions or firewall)"),
    (ConnectionError, FailureReason.RESET, _CLOSED),
    (InvalidResponse, FailureReason.PROTOCOL, "{error}"),
    (requests.exceptions.InvalidURL, FailureReason.DNS, _INVALID_HOST),
    (ValueError, FailureReason.PROTOCOL, _NOT_HTTP),
    (requests.RequestException, FailureReason.PROTOCOL, _NOT_HTTP),
)
"""Rows of exception type, reason and detail.

Each exception of the chain, from the innermost to the outermost, is looked up in the rows from the first to the last.
"""


def classify(error: BaseException, seconds: float) -> Failure:
    """Return the failure for an exception of a request with a timeout of ``seconds``, by the table ``FAILURES``.

    The detail never contains a secret or a text from the agent.
    """
    for link in _chain(error):
        if getattr(link, "errno", None) in EXHAUSTED or str(link) == _NO_THREAD:
            cause = link.strerror or str(link) if isinstance(link, OSError) else str(link)
            return Failure(FailureReason.INTERNAL, f"the exporter lacks resources: {cause}")
        for kind, reason, detail in FAILURES:
            if isinstance(link, kind):
                tls_detail = _TLS_DETAILS.get(str(getattr(link, "reason", None)), "TLS handshake failed")
                timeout, to_connect = durations.text(seconds), durations.text(connect_timeout(seconds))
                text = detail.format(error=link, tls_detail=tls_detail, timeout=timeout, connect_timeout=to_connect)
                file = link.file if isinstance(link, CredentialError) else ""
                status = link.status if isinstance(link, GatewayError) else 0
                has_client_expired = getattr(link, "reason", None) == _CLIENT_EXPIRED
                if has_client_expired or getattr(link, "verify_code", None) == _AGENT_EXPIRED:
                    reason = FailureReason.CERTIFICATE_EXPIRED
                return Failure(
                    reason,
                    text,
                    status=status,
                    file=file,
                    is_client_certificate=has_client_expired,
                    is_wrong_name=getattr(link, "verify_code", None) in _WRONG_NAME,
                )
        if isinstance(link, OSError):
            no_route = link.errno in _NO_ROUTE
            detail = "no route to host" if no_route else f"connection failed: {link.strerror or link}"
            return Failure(FailureReason.UNREACHABLE, detail)
    _log.internal_error(error, during="request to an agent")
    return Failure(FailureReason.INTERNAL, f"internal error: {type(error).__name__}")


def is_certificate_refused(error: BaseException) -> bool:
    """Return whether the request failed because the agent's certificate could not be verified."""
    return any(isinstance(link, ssl.SSLCertVerificationError) for link in _chain(error))


_AGENT_EXPIRED = 10
"""OpenSSL's result of a failed verification (X509_V_ERR_CERT_HAS_EXPIRED): of the agent's certificate, or its CA's."""

_WRONG_NAME = (62, 64)
"""Likewise: X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH."""

_CLIENT_EXPIRED = "SSLV3_ALERT_CERTIFICATE_EXPIRED"
"""OpenSSL's reason code for the alert with which the agent refuses an expired client certificate."""


_TLS_DETAILS = {
    "WRONG_VERSION_NUMBER": "agent speaks plain HTTP, but its address starts with https://",
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": "agent requires a client certificate",
    "SSLV3_ALERT_BAD_CERTIFICATE": "agent rejected the client certificate, or requires one",
    "TLSV1_ALERT_UNKNOWN_CA": "agent does not trust the CA of the client certificate",
    _CLIENT_EXPIRED: "client certificate has expired",
    "TLSV1_ALERT_PROTOCOL_VERSION": "agent does not support TLS 1.2 or later",
    "UNSUPPORTED_PROTOCOL": "agent does not support TLS 1.2 or later",
}
"""Details by the reason code of OpenSSL."""


def _chain(error: BaseException) -> Iterator[BaseException]:
    """Return the exception and its causes, the innermost first."""
    # requests wraps exceptions of the system: as argument, context or cause.
    links: list[BaseException] = []
    pending: list[object] = [error]
    while pending:
        link = pending.pop()
        if isinstance(link, BaseException) and link not in links:
            links.append(link)
            context = None if link.__suppress_context__ else link.__context__
            pending += [*link.args, context, link.__cause__]
    return reversed(links)
