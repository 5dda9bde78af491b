"""The choice of the server to ask about its region."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.sources import Source


def servers_to_ask(servers: Iterable[Snapshot], source: Source[Any]) -> list[Snapshot]:
    """Return the ``servers`` of a region that have its current state, in the order in which to ask them.

    The server that answered last comes first, so that the reads stay with a server that works. Servers whose last read
    of ``source`` failed come last, and among these the oldest failure comes first.
    """

    def rank(server: Snapshot) -> tuple[float, bool, str]:
        state = server[source]
        failed_at = -math.inf
        if state.failure and state.last:
            failed_at = state.last.ended.monotonic
        return failed_at, state.answer is None, server.agent.name

    return sorted(filter(_has_current_state, servers), key=rank)


def _has_current_state(server: Snapshot) -> bool:
    # Reads use ?stale, so a server that lags or is cut off would answer, too, but with an old state.
    return server.leadership is not None and server.reaches_leader and server.replication.keeps_up
