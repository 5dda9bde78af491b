"""Names of clients that do not report their own. A poll of ``self`` requests the name, and the snapshot keeps it."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from msgspec import structs

from nomad_exporter.agents.snapshot import NodeName, Reading
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.naming import request_name
from nomad_exporter.nomad.reply import Send

NAME_SECONDS = 1.0
"""The maximum timeout of a request for a name. A client that reaches no server would respond after five seconds."""

NAME_RETRY_SECONDS = 60.0
"""The time from a failed request for a name to the next request."""


def with_node_name(
    reading: Reading[Any], known: NodeName | None, send: Send, clock: Clock, seconds: float
) -> Reading[Any]:
    """Return ``reading`` with the name of the client's node, if its answer has no name.

    ``known`` is the result of the newest request for the name, or None if there was no request. Request the name only
    once for each node, within what is left of ``seconds`` since the poll began. If the request fails, the answer stays
    without a name.
    """
    answer = reading.outcome
    if not isinstance(answer, AgentSelf) or answer.member or answer.node_name:
        return reading
    now = clock()
    if known is None or _needs_request(known, answer, now):
        remaining = seconds - now.since(reading.began)
        name = request_name(answer.node_id, send, min(remaining, NAME_SECONDS))
        known = NodeName(answer.node_id, name, now)
    return structs.replace(reading, outcome=replace(answer, node_name=known.name), node_name=known)


def _needs_request(known: NodeName, answer: AgentSelf, now: Instant) -> bool:
    if known.node_id != answer.node_id:
        return True
    return not known.name and now.since(known.requested) >= NAME_RETRY_SECONDS
