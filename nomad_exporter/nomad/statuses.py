"""Classifies an unexpected HTTP status as a failure, and tells Nomad's errors from the errors of a gateway."""

from __future__ import annotations

from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT, Mistake
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.rpc_errors import classify_rpc_error

GATEWAY_STATUSES = (502, 503, 504)
"""Statuses with which a gateway reports that the agent behind it does not respond."""

AT_CONNECTION_LIMIT = Failure(
    FailureReason.CONNECTION_LIMIT, "the exporter's address has reached the agent's http_max_conns_per_client"
)
"""The failure if an agent rejects a connection at its limit, with or without a response."""

HANDSHAKE_CUT_OFF = Failure(
    FailureReason.CONNECTION_LIMIT,
    "the TLS handshake is cut off, as at the agent's http_max_conns_per_client",
    remedy=(
        "If a proxy ends TLS in front of the agent, check that the agent runs. Otherwise stop the program that holds "
        "connections to the agent (ss -tnp), or raise limits.http_max_conns_per_client. A restart alone does not lift "
        "that limit."
    ),
)
"""The failure if only the handshake points to the limit. A proxy in front of a dead agent can look the same."""

_TOO_MANY_CONNECTIONS = b"your ip is issuing too many concurrent connections"

# The status alone does not show who wrote an error, because a gateway may pass on Nomad's body with status 502 to 504.
# Nomad itself never returns these statuses from a polled endpoint. A gateway's own error page may quote one of the
# texts below, so a body counts as Nomad's only if it begins with the text.
NOMAD_ERRORS = (
    b'{"client":',
    b'{"server":',
    b"acl token",
    b"failed to resolve acl token",
    b"invalid method",
    b"no cluster leader",
    b"no path to region",
    b"no servers",
    b"not ready to serve consistent reads",
    b"permission denied",
    b"rpc error",
    b"server error authenticating request",
    _TOO_MANY_CONNECTIONS,
)
"""What Nomad's health checks and plain-text errors begin with, in lower case."""

# The words "ACL token" alone do not blame the token. A client that reaches no server reports "failed to resolve ACL
# token: rpc error: failed to get conn: …".
TOKEN_ERRORS = (
    b"acl token not found",
    b"acl token expired",
    b"acl token lookup failed",
    b"failed to parse signed token",
    b"failed to verify token",
    b"invalid signature",
    b"invalid claims",
)
"""What Nomad's errors about the token itself contain, in lower case."""

IDENTITY_REMEDY = (
    "Before Nomad 1.11.1, a server does not accept a workload identity for /v1/agent/self. Upgrade the server, or put "
    f"an agent token in --nomad.token-file. {RUN_INIT}"
)
"""The remedy if a server takes a workload identity for a malformed Secret ID."""

_NOT_A_SECRET_ID = b"uuid must be 36 characters"
"""What Nomad's error contains, in lower case, if it has looked up a token that is no UUID as a Secret ID."""

_OLD_RAFT_PROTOCOL = b"must have raft_protocol set to 3"
"""What autopilot's error contains if a server has an older Raft protocol."""

_RAFT_PROTOCOL_REMEDY = "Raise raft_protocol to 3 on all servers, or unset --poll.autopilot."

_SEARCHED_BYTES = 4096
"""How much of a body is searched for Nomad's errors."""


def is_at_connection_limit(reply: Reply) -> bool:
    """Return whether the agent has rejected the connection. Autopilot and gateways use 429 for other purposes."""
    return reply.status == 429 and reply.body[:_SEARCHED_BYTES].lower().startswith(_TOO_MANY_CONNECTIONS)


def is_asking_for_tls(reply: Reply) -> bool:
    """Return whether the agent has refused a request, because it came without TLS."""
    return reply.status == 400 and b"http request to an https server" in reply.body[:_SEARCHED_BYTES].lower()


def classify_status(reply: Reply) -> Failure:
    """Return the failure for a reply with an unexpected status.

    The body is only searched for Nomad's fixed phrases. The failure never quotes the body.
    """
    status = reply.status
    text = reply.body[:_SEARCHED_BYTES].lower()
    is_about_token = any(error in text for error in TOKEN_ERRORS)
    has_foreign_body = not (is_about_token or text.startswith(NOMAD_ERRORS))
    is_denied = status in (401, 403)

    if status == 401 and reply.headers.get(b"www-authenticate", b"").lower().startswith(b"basic"):
        mistake = Mistake.PASSWORD_REJECTED
        detail = f"HTTP 401: {mistake.value.message}"
        return Failure(FailureReason.UNAUTHORIZED, detail, has_foreign_body=has_foreign_body, mistake=mistake)
    if is_denied and not reply.has_sent_token:
        detail = f"HTTP {status}: permission denied, and no token is set"
        return Failure(FailureReason.UNAUTHORIZED, detail, has_foreign_body=has_foreign_body, mistake=Mistake.NO_TOKEN)
    if status == 500 and is_about_token and reply.has_sent_identity and _NOT_A_SECRET_ID in text:
        detail = "HTTP 500: the token is a workload identity, which this server cannot read"
        return Failure(FailureReason.UNAUTHORIZED, detail, remedy=IDENTITY_REMEDY)
    if is_denied or (status == 500 and is_about_token):
        detail = f"HTTP {status}: token rejected, or without permission"
        return Failure(
            FailureReason.UNAUTHORIZED, detail, has_foreign_body=has_foreign_body, mistake=Mistake.TOKEN_REJECTED
        )
    if is_asking_for_tls(reply):
        return Failure(FailureReason.TLS, Mistake.NEEDS_HTTPS.value.message, mistake=Mistake.NEEDS_HTTPS)
    if is_at_connection_limit(reply):
        return AT_CONNECTION_LIMIT
    if status == 407:
        return Failure(FailureReason.PROXY, "HTTP 407: the proxy requires authentication")
    if 300 <= status < 400:
        return Failure(FailureReason.REDIRECT, f"HTTP {status}: redirects are not followed")
    if status in GATEWAY_STATUSES and has_foreign_body:
        return Failure(FailureReason.GATEWAY, f"HTTP {status}, not from Nomad", status=status)
    return Failure(
        FailureReason.STATUS,
        f"HTTP {status}",
        status=status,
        has_foreign_body=has_foreign_body,
        remedy=_RAFT_PROTOCOL_REMEDY if _OLD_RAFT_PROTOCOL in text else "",
        rpc_error=classify_rpc_error(text),
    )
