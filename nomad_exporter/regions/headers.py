"""The headers with which a server describes the state that it has answered from, and whether that state is old."""

from __future__ import annotations

from collections.abc import Callable

from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply

_INDEX_DIGITS = 20  # A Raft index has 64 bits.

REPLAYING = Failure(FailureReason.STATUS, "the server may still be replaying its Raft log", is_leaderless=True)
"""Like the answer of a server without a leader, this ends by itself, and is no fault of the server."""


def decode_index(reply: Reply) -> int | None:
    """Return the Raft index in the headers, if there is one. Raises a ValueError that does not quote the header."""
    header = reply.headers.get(b"x-nomad-index", b"").strip()
    if not header:
        return None
    if not header.isdigit() or len(header) > _INDEX_DIGITS:
        raise ValueError("header X-Nomad-Index is not a number")
    return int(header)


def has_leader(reply: Reply) -> bool:
    """Return False if the server says that it knows no leader."""
    return reply.headers.get(b"x-nomad-knownleader") != b"false"


def is_replaying(index: int | None, known_index: int | None, ask_leader: Callable[[], int | Failure | None]) -> bool:
    """Return whether a list with this ``index`` is a past state, given the index of the list that was read before.

    ``ask_leader`` requests the index without ``?stale``, and is only called if the index has fallen. A leader answers
    that request only after its own replay.

    A restarted server replays its Raft log. It knows its leader by then, and answers stale requests with each past
    state, such as a client that was down an hour ago. The index of such an answer is lower than an index that was read
    before. But so is the index after a snapshot restore, and only the leader can tell which has happened.
    """
    if index is None or known_index is None or index >= known_index:
        return False
    leaders_index = ask_leader()
    return not isinstance(leaders_index, int) or leaders_index >= known_index
