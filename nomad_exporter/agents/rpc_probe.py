"""Asks a client without heartbeats to forward a request, because only its error shows a certificate that is rejected.

The answer to ``self`` shows the other known causes, so a client without TLS for RPC is never asked.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from msgspec import structs

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources.leader import LEADER

PROBE_SECONDS = 0.5
"""The maximum timeout of the request. An error of TLS comes at once, and a client behind a firewall does not answer."""

OVERDUE_SECONDS = 10.0
"""How late a heartbeat must be until the client is asked."""


def with_rpc_error(
    reading: Reading[Any], before: AgentSelf | None, send: Send, clock: Clock, seconds: float
) -> Reading[Any]:
    """Return ``reading`` with the error of the client's requests to its servers, if its heartbeat is overdue.

    ``before`` is the previous answer to ``self``. Ask once in each minute without a heartbeat, within what is left of
    ``seconds`` since the poll began. The request never fails the poll.
    """
    answer = reading.outcome
    if not isinstance(answer, AgentSelf) or not answer.tls_rpc or answer.roles != {Role.CLIENT}:
        return reading
    minutes = _minutes_overdue(answer)
    if minutes < 0:
        return reading
    if before and _minutes_overdue(before) == minutes:
        error = before.rpc_error
    else:
        remaining = seconds - clock().since(reading.began)
        outcome = Session(send, clock, min(remaining, PROBE_SECONDS)).get(LEADER)
        error = outcome.rpc_error if isinstance(outcome, Failure) else None
    return structs.replace(reading, outcome=replace(answer, rpc_error=error))


def _minutes_overdue(client: AgentSelf) -> float:
    """Return the whole minutes for which a heartbeat has been overdue, or a negative number if none is overdue."""
    age = client.numbers.get("client.last_heartbeat", 0.0)
    ttl = client.numbers.get("client.heartbeat_ttl", 0.0)
    return (age - ttl - OVERDUE_SECONDS) // 60
