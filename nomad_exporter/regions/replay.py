"""Tells a server that answers from an old state apart from a cluster whose state has really gone back.

A restarted server replays its Raft log. It knows its leader by then, and answers stale requests with each past state,
such as a client that was down an hour ago. The index of such an answer is lower than an index that was read before.
But so is the index after a snapshot restore, and only the leader can tell which has happened.
"""

from __future__ import annotations

from collections.abc import Callable

from nomad_exporter.nomad.failures import Failure, FailureReason

REPLAYING = Failure(FailureReason.STATUS, "the server may still be replaying its Raft log", is_leaderless=True)
"""Like the answer of a server without a leader, this ends by itself, and is no fault of the server."""


def is_replaying(index: int | None, known_index: int | None, ask_leader: Callable[[], int | Failure | None]) -> bool:
    """Return whether a list with this ``index`` is a past state, given the index of the list that was read before.

    ``ask_leader`` requests the index without ``?stale``, and is only called if the index has fallen. A leader answers
    that request only after its own replay.
    """
    if index is None or known_index is None or index >= known_index:
        return False
    leaders_index = ask_leader()
    return not isinstance(leaders_index, int) or leaders_index >= known_index
