"""Failed polls, and the closed list of reasons why a poll fails, with a meaning and a remedy for each reason.

The table in the documentation is generated from ``FAILURE_REASONS``.

A failed poll does not always prove something about the agent. Each entry below says what the reasons prove, and how a
server then counts for the quorum:

- ``refused``, ``reset``, ``timeout`` and ``gateway``: the agent does not respond. A server counts as unhealthy, and
  several such polls in a row make an agent not live.
- ``unreachable``: there is no route to the agent, which a restart would not fix. A server counts as unhealthy.
- ``tls``, ``certificate_expired`` and ``connection_limit``: the agent is live, but the exporter is locked out. A server
  counts as unknown.
- Nomad's own HTTP errors ``unauthorized`` and ``status``: the agent responds, so it is live. These reasons do not make
  a server count as unresponsive.
- ``redirect``, ``protocol``, ``too_large``, ``decode``, ``other_agent``, and an HTTP status that is not from Nomad:
  nothing, because another program may have answered. A server counts as unknown. But if another agent has taken over
  its address, the server counts as unresponsive, unless that is the address of a seed.
- ``dns``, ``proxy``, ``credentials`` and ``internal``: nothing, because the fault is on the exporter's side. A server
  counts as unknown.

The properties of ``Failure`` tell these cases apart, and ``agents/judge/server_health.py`` applies them to servers.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass, field, replace
from enum import StrEnum

from nomad_exporter.nomad.mistakes import LIST_THE_AGENT, RUN_INIT, WRONG_PORTS, Mistake
from nomad_exporter.nomad.rpc_errors import RpcError


class FailureReason(StrEnum):
    """The ``reason`` label of ``nomad_exporter_poll_failing``."""

    DNS = "dns"
    PROXY = "proxy"
    REFUSED = "refused"
    UNREACHABLE = "unreachable"
    RESET = "reset"
    CONNECTION_LIMIT = "connection_limit"
    TIMEOUT = "timeout"
    TLS = "tls"
    CERTIFICATE_EXPIRED = "certificate_expired"
    CREDENTIALS = "credentials"
    UNAUTHORIZED = "unauthorized"
    REDIRECT = "redirect"
    STATUS = "status"
    GATEWAY = "gateway"
    PROTOCOL = "protocol"
    TOO_LARGE = "too_large"
    DECODE = "decode"
    OTHER_AGENT = "other_agent"
    INTERNAL = "internal"


UNRESPONSIVE = frozenset({FailureReason.REFUSED, FailureReason.RESET, FailureReason.TIMEOUT, FailureReason.GATEWAY})
"""Reasons with which polls of a dead or frozen agent fail, directly or through a gateway."""

LOCKED_OUT = frozenset({FailureReason.TLS, FailureReason.CERTIFICATE_EXPIRED, FailureReason.CONNECTION_LIMIT})
"""Reasons with which a poll of a running agent fails before the agent has looked at the request."""

RESPONSIVE = LOCKED_OUT | {FailureReason.UNAUTHORIZED, FailureReason.STATUS}
"""Reasons that show that the agent responded, unless the body of the response is not Nomad's."""

FOREIGN = frozenset(
    {
        FailureReason.REDIRECT,
        FailureReason.PROTOCOL,
        FailureReason.TOO_LARGE,
        FailureReason.DECODE,
        FailureReason.OTHER_AGENT,
    }
)
"""Reasons that show that something responded, but not that it was the agent.

A reason that is not in ``UNRESPONSIVE``, ``RESPONSIVE`` or ``FOREIGN`` proves nothing about the agent.
"""

EXPORTER_SIDE = frozenset(
    {
        FailureReason.DNS,
        FailureReason.PROXY,
        FailureReason.CONNECTION_LIMIT,
        FailureReason.TLS,
        FailureReason.CREDENTIALS,
        FailureReason.UNAUTHORIZED,
        FailureReason.INTERNAL,
    }
)
"""Reasons on the side of the exporter: its settings, credentials and resources, name resolution and its proxy.

The connection limit is among them, because it applies to the exporter's address while the agent serves other addresses.
"""

_UNCONNECTED_REASONS = (FailureReason.DNS, FailureReason.REFUSED, FailureReason.UNREACHABLE)
_UNCONNECTED_MISTAKES = (Mistake.NO_CONNECTION, *WRONG_PORTS.values())

NO_CONNECTION_STATUSES = (502, 503)
"""Statuses with which a gateway reports that it has no connection to the agent. In contrast, 504 is a timeout."""


@dataclass(frozen=True, slots=True)
class Failure:
    """A failed poll, or a failed request of a poll."""

    reason: FailureReason
    detail: str
    """One line, without any secret and without a text from the response."""
    _: KW_ONLY
    has_partial_response: bool = False
    """Whether another request of the same poll was answered, or the agent answers ``health`` despite a timeout."""
    status: int = 0
    """The unexpected HTTP status, or 0. Only failures with the reason ``status`` or ``gateway`` can have one."""
    file: str = ""
    """The credential file that caused the failure. Only the log and ``check`` may show this path."""
    is_client_certificate: bool = False
    """Whether the certificate that has expired is the exporter's own."""
    mistake: Mistake | None = field(default=None, compare=False)
    """The common mistake that the failure points to. Its remedy replaces the reason's general remedy."""
    place: str = field(default="", compare=False)
    """The address or the name with which ``at`` has begun the detail."""
    has_foreign_body: bool = False
    """Whether the body of an HTTP error is not one of Nomad's error messages."""
    remedy: str = ""
    """A remedy for this very failure, which replaces that of the mistake and that of the reason."""
    is_leaderless: bool = False
    """Whether the server had no leader, or may not have heard from its leader since its start.

    The poll counts as failed, but does not replace the previous reading.
    """
    rpc_error: RpcError | None = field(default=None, compare=False)
    """Why the agent could not forward the request to a server, if its error shows that."""
    is_cut_short: bool = False
    """Whether ``check`` gave up before the agent had a fair time to respond."""

    @property
    def is_own(self) -> bool:
        """Whether the cause is on the side of the exporter, so that the failure is no evidence against the agent."""
        return self.reason in EXPORTER_SIDE or self.is_client_certificate

    @property
    def counts_against_life(self) -> bool:
        """Whether the agent was polled and did not respond."""
        return self.reason in UNRESPONSIVE and not self.has_partial_response

    @property
    def counts_as_lost_voter(self) -> bool:
        """Whether a voter with this failure counts as lost, because it did not respond or there is no route to it."""
        # A missing route does not fail the live verdict, because a restart would not help. For the quorum, it is safer
        # to assume that the voter is lost.
        has_no_route = self.reason is FailureReason.UNREACHABLE and not self.has_partial_response
        return self.counts_against_life or has_no_route

    @property
    def may_mean_restart(self) -> bool:
        """Whether nothing listens at the agent's address: the connection was refused, or a gateway reports so."""
        has_no_connection = self.reason is FailureReason.GATEWAY and self.status in NO_CONNECTION_STATUSES
        return self.reason is FailureReason.REFUSED or has_no_connection

    @property
    def is_denied_by_nomad(self) -> bool:
        """Whether Nomad itself has denied the request. A proxy can also send 403, for example at its limits."""
        return self.reason is FailureReason.UNAUTHORIZED and not self.has_foreign_body

    @property
    def proves_life(self) -> bool:
        """Whether Nomad responded, at least in part."""
        return self.has_partial_response or (self.reason in RESPONSIVE and not self.has_foreign_body)

    @property
    def is_foreign(self) -> bool:
        """Whether another service responded, such as a gateway or a login page. The agent may be alive or dead."""
        return not self.has_partial_response and (self.reason in FOREIGN or self.has_foreign_body)

    @property
    def is_inconclusive(self) -> bool:
        """Whether the poll does not show whether the agent responds, as after a failed name resolution."""
        return not (self.proves_life or self.counts_against_life or self.is_foreign)

    @property
    def is_unconnected(self) -> bool:
        """Whether the request has found no HTTP API at the address, as if the address were wrong."""
        is_nothing_there = self.reason in _UNCONNECTED_REASONS or self.mistake in _UNCONNECTED_MISTAKES
        return is_nothing_there and not self.has_partial_response

    @property
    def detail_without_place(self) -> str:
        """The detail as it was before ``at``."""
        return self.detail.removeprefix(f"{self.place}: ")

    def at(self, address: object) -> Failure:
        """Return a copy of the failure whose detail begins with ``address``."""
        return replace(self, detail=f"{address}: {self.detail}", place=str(address))

    def __str__(self) -> str:
        return f"{self.reason}: {self.detail}"


@dataclass(frozen=True, slots=True)
class FailureRow:
    """The meaning of a reason, and what to do: first the check, then the fix. Both are plain text, not Markdown."""

    meaning: str
    """Only ``/reasons`` and the manual show the meaning, so rare causes belong here."""
    remedy: str


FAILURE_REASONS: dict[FailureReason, FailureRow] = {
    FailureReason.DNS: FailureRow(
        "The host name of the agent could not be resolved.",
        "Check the host name in the address for a typo, and that the name resolves on the machine or in the pod of the "
        "exporter.",
    ),
    FailureReason.PROXY: FailureRow(
        "The proxy set by --nomad.proxy could not be reached, or refused to forward the poll.",
        "Check the proxy's address, the user and password in it, and the proxy's rules for the agent's port. "
        "For an agent with TLS, the proxy must allow CONNECT to that port.",
    ),
    FailureReason.REFUSED: FailureRow(
        "Nothing listens at the agent's address, or its Unix socket does not exist. An agent that is starting opens "
        "its HTTP port only after its first setup.",
        "Check the agent's process (systemctl status nomad). Start the agent if it is down. If it runs, correct the "
        "address, which needs the port of the agent's HTTP API (4646 by default).",
    ),
    FailureReason.UNREACHABLE: FailureRow(
        "The address of the agent cannot be reached (no route, or not a usable address).",
        "Check the address, routes, firewalls and network policies between the exporter and the agent.",
    ),
    FailureReason.RESET: FailureRow(
        "The connection was closed before the response was complete. The agent may have restarted, or reached its "
        "limit http_max_conns_per_client.",
        "Check the agent's log for a restart (journalctl -u nomad). If a proxy in front of the agent closes "
        "connections, bypass the proxy. If the agent has too many connections from the exporter's address, raise its "
        "limits.http_max_conns_per_client.",
    ),
    FailureReason.CONNECTION_LIMIT: FailureRow(
        "The agent runs, but has too many connections from the exporter's address. Behind NAT or a proxy, the "
        "connections of other machines count, too.",
        "Check which program on the exporter's machine holds connections to the agent (ss -tnp). Stop that program, or "
        "raise the agent's limits.http_max_conns_per_client. A restart of the agent alone does not help.",
    ),
    FailureReason.TIMEOUT: FailureRow(
        "The agent sent no complete response within --poll.timeout. With ACLs, a client that reaches no server cannot "
        "validate a token, and does not answer /v1/agent/self.",
        "Check the agent's load and log (journalctl -u nomad), and that a client reaches its servers. If the agent is "
        "only slow, raise --poll.timeout. If only large responses time out, check the network's MTU.",
    ),
    FailureReason.TLS: FailureRow(
        "A certificate was rejected, or only one side uses TLS.",
        "Check that the address starts with https:// only if the agent has TLS on. Then check --nomad.ca-file and "
        "--nomad.server-name. If the agent sets verify_https_client, also set --nomad.cert-file and --nomad.key-file.",
    ),
    FailureReason.CERTIFICATE_EXPIRED: FailureRow(
        "The agent's certificate, the certificate of its CA, or the exporter's client certificate (--nomad.cert-file) "
        "has expired. A wrong clock on either side has the same effect. The exporter reads its own renewed "
        "files without a reload. A Nomad job gets them only after nomad var put and nomad job restart -reschedule.",
        "Check what has expired (openssl x509 -noout -enddate -in FILE). If a CA has expired, reload no agent until "
        "all have new files, because only open connections still work. Otherwise renew the certificate, and reload the "
        "agent that uses it. If nothing has expired, correct the clocks.",
    ),
    FailureReason.CREDENTIALS: FailureRow(
        "The agent was not polled: a credential file cannot be used, or the connection is not permitted.",
        "Check that the file in the message is complete, and that the exporter may read it. The next poll reads a new "
        "file. In a Nomad job, correct the variable, and run nomad job restart -reschedule JOB.",
    ),
    FailureReason.UNAUTHORIZED: FailureRow(
        "The agent rejected the token, or the token lacks a permission. The agent token needs agent:read for "
        "/v1/agent/self, node:read for /v1/agent/members, node:read for /v1/nodes, and operator:read for "
        "/v1/operator/autopilot/health. The jobs token needs list-jobs for /v1/jobs, and read-job for /v1/allocations "
        "and everything else about jobs. A server that has just started rejects every token until it has replayed its "
        "Raft log.",
        "Check that the token exists, has not expired, and has the right policy (nomad acl token self). Otherwise "
        f"replace the token. {RUN_INIT}",
    ),
    FailureReason.REDIRECT: FailureRow(
        "The agent returned a redirect, which the exporter never follows.",
        "Check whether a proxy or another service listens at the agent's address. "
        "Then set the address of the agent itself.",
    ),
    FailureReason.STATUS: FailureRow(
        "The agent returned an unexpected HTTP status. With 404, the address is wrong or Nomad is too old. With 429, "
        "a gateway limits the rate of requests. With 500 from a client, probably no server responds to that client.",
        "Check the agent's log (journalctl -u nomad), and the log of any gateway in front of the agent.",
    ),
    FailureReason.GATEWAY: FailureRow(
        "A gateway in front of the agent (a proxy or load balancer) returned 502, 503 or 504 without a response of "
        "Nomad. The agent is probably down, so this counts as no response.",
        "Check that the agent runs (systemctl status nomad), then the gateway's log and its route to the agent.",
    ),
    FailureReason.PROTOCOL: FailureRow(
        "The response is not valid HTTP, or its compression is unexpected or damaged.",
        "Check what listens at the agent's address: Nomad's HTTP API has port 4646 by default. "
        "Then correct the address, or bypass a proxy that alters responses.",
    ),
    FailureReason.TOO_LARGE: FailureRow(
        "The response is larger than the exporter accepts, or lists too many servers, nodes or jobs.",
        "Check that a Nomad agent listens at this address. If so, your cluster exceeds a fixed limit of the exporter. "
        "Please report the size of the response as a bug.",
    ),
    FailureReason.DECODE: FailureRow(
        "The response is not what a Nomad agent returns from this endpoint.",
        "Check that a Nomad agent listens at this address. "
        "Then correct the address or, for a Nomad agent, report its version as a bug.",
    ),
    FailureReason.OTHER_AGENT: FailureRow(
        "A Nomad agent with another ID answers at the address that discovery has for the agent. Its answers are "
        "discarded.",
        "Check whether the machine was replaced. If it was, wait a minute until discovery has found the new agent. "
        f"Otherwise correct the agent's advertise.http, or {LIST_THE_AGENT}",
    ),
    FailureReason.INTERNAL: FailureRow(
        "The poll failed because of the exporter itself: it lacks open files or threads, or has a bug.",
        "Check the message. If the exporter lacks resources, raise its limits (LimitNOFILE= and TasksMax= in a systemd "
        "unit). Otherwise report a bug, and include the line 'internal error' from the exporter's log.",
    ),
}

_STATUS_REMEDIES = {
    404: "Check that the address leads to Nomad's HTTP API, and that any gateway passes on all paths below /v1/.",
    429: "Raise the rate limit of the gateway in front of the agent, or let the exporter bypass the gateway.",
}
"""The remedies for the unexpected statuses that have one usual cause."""


def failure_remedy(failure: Failure | None) -> str:
    """Return what to do about a failed poll, or an empty text if there is no failure."""
    if failure is None:
        return ""
    if failure.remedy:
        return failure.remedy
    if failure.mistake:
        return failure.mistake.remedy
    return _STATUS_REMEDIES.get(failure.status, FAILURE_REASONS[failure.reason].remedy)
