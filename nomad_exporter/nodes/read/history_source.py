"""The requests for the history of nodes, which follow the request for the list of nodes.

They use at most half of the time until the read's deadline, and the next read sends the remaining requests. After the
last request, the judge pairs all dead nodes with their replacements again.
"""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from datetime import datetime
from typing import Annotated

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base import logs
from nomad_exporter.nodes.read.history import HistorySearch, NodeHistory, plan_search
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import DOWN
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.sources.node import concerns_only_one_node, node_path

MAX_FAILURES = 5
"""How many reads a failed request may interrupt. After that, the search ends with the histories that it has found."""

_REGISTERED = "Node registered"
_HEARTBEAT_MISSED = "Node heartbeat missed"

_log = logs.get_logger(__name__)


class _Event(msgspec.Struct, rename="pascal"):
    message: str
    timestamp: Annotated[datetime, msgspec.Meta(tz=True)]
    create_index: int = 0


class _NodeWithEvents(msgspec.Struct, rename="pascal"):
    status: str
    events: Annotated[list[_Event], msgspec.Meta(min_length=1)]
    last_missed_heartbeat_index: int = 0


_NODE = BoundedDecoder(Decoder(_NodeWithEvents), SMALL_BODY_ENTRIES)


def decode_history(reply: Reply) -> NodeHistory:
    """Decode the reply to ``GET /v1/node/ID``. Raises a msgspec error if the body is no node with events."""
    node = _NODE.decode(reply.body)
    missed_at = {event.create_index: event.timestamp for event in node.events if event.message == _HEARTBEAT_MISSED}
    # A disconnected node misses one heartbeat after another, and this index marks the first of them.
    loss_index = node.last_missed_heartbeat_index
    if not loss_index and node.status == DOWN:
        # Old versions of Nomad lack that index. A node that is down misses no further heartbeat.
        loss_index = max(missed_at, default=0)
    loss = missed_at.get(loss_index)
    return NodeHistory(
        oldest_event=node.events[0].timestamp.timestamp(),
        is_complete=node.events[0].message == _REGISTERED,
        loss_index=loss_index,
        loss_time=loss.timestamp() if loss else None,
    )


def read_nodes(session: Session, previous: Nodes | None) -> Nodes | Failure:
    """Read the list of nodes, and go on with the search for histories that the first list has begun.

    The list is returned even if the search fails or needs more time.
    """
    nodes = read_node_list(session, previous)
    if isinstance(nodes, Failure):
        return nodes
    search = previous.history if previous else plan_search(nodes.listed)
    if search.pending:
        search = continue_search(search, session)
    if search is nodes.history:
        return nodes
    return replace(nodes, history=search)


def continue_search(search: HistorySearch, session: Session) -> HistorySearch:
    """Look up the pending nodes. Stop after half of the time that is left, so that the last request can succeed."""
    reserved_seconds = session.seconds_left / 2
    session.request_timeout = reserved_seconds
    pending = deque(search.pending)
    found = dict(search.found)
    while pending and session.seconds_left > reserved_seconds:
        history = session.get(NomadRequest(node_path(pending[0]), decode_history))
        if isinstance(history, NodeHistory):
            found[pending[0]] = history
        elif not concerns_only_one_node(history):
            return _after_failure(HistorySearch(tuple(pending), found, search.failures + 1), history)
        pending.popleft()
    return HistorySearch(tuple(pending), found, search.failures)


def _after_failure(search: HistorySearch, failure: Failure) -> HistorySearch:
    """Return the search that the next read goes on with. It has ended if it has failed too often."""
    if search.failures < MAX_FAILURES:
        return search
    _log.warning(
        "cannot read the events of nodes, so replaced nodes may count as lost",
        nodes=len(search.pending),
        reason=failure.reason,
        detail=failure.detail,
    )
    return replace(search, pending=())
