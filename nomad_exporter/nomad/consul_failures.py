"""Failed requests to Consul. The HTTP client describes every failure for a Nomad agent, and this module rewords it."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from nomad_exporter.nomad.failures import FAILURE_REASONS, Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake

CONSUL_POLICY = 'node_prefix "" { policy = "read" } and service_prefix "" { policy = "read" }'
"""The rules that the Consul token needs, for use in a sentence."""

_CHECK_ADDRESS = (
    "Check what listens at --consul.address: Consul's HTTP API has port 8500 by default, and usually 8501 with TLS. "
    "Then correct the address, or bypass a proxy that alters responses."
)

CONSUL_REMEDIES: Mapping[FailureReason, str] = {
    FailureReason.DNS: (
        "Check that the host name in --consul.address resolves on the machine or in the pod of the exporter."
    ),
    FailureReason.PROXY: _CHECK_ADDRESS,
    FailureReason.REFUSED: (
        "Check that Consul is running, and that --consul.address has the right host and port. Consul listens only on "
        "127.0.0.1 unless its client_addr is set."
    ),
    FailureReason.UNREACHABLE: (
        "Check --consul.address, and the routes, firewalls and network policies between the exporter and Consul."
    ),
    FailureReason.RESET: (
        "Check Consul's log for a restart, and that --consul.address has the port and the scheme of Consul's HTTP API. "
        "If Consul sets verify_incoming, also check --consul.cert-file and --consul.key-file."
    ),
    FailureReason.CONNECTION_LIMIT: (
        "Check which program on the exporter's machine holds connections to Consul (ss -tnp). "
        "Then stop or move that program, or raise Consul's limit http_max_conns_per_client."
    ),
    FailureReason.TIMEOUT: (
        "Check Consul's log and load, the connection of the Consul agent to its servers (consul members), and the "
        "firewalls between the exporter and Consul."
    ),
    FailureReason.TLS: (
        "Check that --consul.address starts with https:// only if that port has TLS. Set --consul.ca-file to Consul's "
        "CA, and --consul.server-name to a name in Consul's certificate. If Consul sets verify_incoming, also set "
        "--consul.cert-file and --consul.key-file."
    ),
    FailureReason.CERTIFICATE_EXPIRED: (
        "Check whether Consul's certificate, its CA or --consul.cert-file has expired (openssl x509 -noout -enddate "
        "-in FILE). Renew the expired certificate. If Consul uses that certificate, reload Consul. If nothing has "
        "expired, correct the clocks."
    ),
    FailureReason.CREDENTIALS: (
        "Check that the exporter may read the file in the message, and that the file is complete. If the message names "
        "no file or setting, check Consul's socket and the firewall."
    ),
    FailureReason.UNAUTHORIZED: (
        f"Check that the Consul token exists, has not expired, and has the rules {CONSUL_POLICY}. "
        "Save its SecretID in a file, and set --consul.token-file to that file."
    ),
    FailureReason.REDIRECT: _CHECK_ADDRESS,
    FailureReason.STATUS: "Check Consul's log, and the log of any gateway in front of Consul.",
    FailureReason.GATEWAY: (
        "Check Consul's process and log, then the log of the gateway in front of Consul and its route to Consul."
    ),
    FailureReason.PROTOCOL: _CHECK_ADDRESS,
    FailureReason.TOO_LARGE: (
        "Check that Consul listens at --consul.address. If it does, your datacenter exceeds a fixed limit of the "
        "exporter. Please report the number of its checks as a bug."
    ),
    FailureReason.DECODE: (
        "Check that Consul listens at --consul.address. "
        "Then correct the address or, if Consul does listen there, report its version as a bug."
    ),
    FailureReason.OTHER_AGENT: _CHECK_ADDRESS,
    FailureReason.INTERNAL: FAILURE_REASONS[FailureReason.INTERNAL].remedy,
}
"""What to do about each reason if the request went to Consul. Plain text, not Markdown."""

_RAISE_LIMITS = "Check Consul's log, and raise the limit on requests or connections that Consul or its gateway has hit."

_STATUS_REMEDIES: Mapping[int, str] = {
    400: _CHECK_ADDRESS,
    404: _CHECK_ADDRESS,
    429: _RAISE_LIMITS,
    500: "Check that the Consul agent reaches its servers (consul members), and that they have a leader.",
    503: _RAISE_LIMITS,
}
"""The remedies for the unexpected statuses that have one usual cause."""

_REWORDINGS: Mapping[str, str] = {
    r"^(agent|the server) ": "Consul ",
    r"^cannot verify agent certificate": "cannot verify Consul's certificate",
    r", not from Nomad$": ", not from Consul",
    r"^(?:consul_)?(token|ca|cert|key)_(file|path) must be ": r"--consul.\1-\2 must be ",
}
"""The replacement for each pattern in a detail that is about a Nomad agent or its settings."""


def consul_failure(failure: Failure) -> Failure:
    """Return the failure of a request to Consul, with a detail and a remedy that are about Consul.

    A failure with the reason ``status`` keeps a remedy of its own, and so does a wrong clock.
    Call this before ``Failure.at``.
    """
    detail = failure.detail
    for pattern, replacement in _REWORDINGS.items():
        detail = re.sub(pattern, replacement, detail)
    # The detail appears in a sentence about Nomad's jobs, where "connection refused" would seem to be about Nomad.
    if not re.search(r"\bConsul\b|^--consul\.", detail):
        detail = f"Consul: {detail}"
    return replace(failure, detail=detail, remedy=_find_remedy(failure))


def _find_remedy(failure: Failure) -> str:
    if failure.mistake is Mistake.WRONG_CLOCK:
        return failure.mistake.remedy
    general_remedy = CONSUL_REMEDIES[failure.reason]
    if failure.reason is FailureReason.STATUS:
        return failure.remedy or _STATUS_REMEDIES.get(failure.status, general_remedy)
    return general_remedy
