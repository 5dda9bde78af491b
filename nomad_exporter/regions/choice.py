"""The choice of the server to ask about its region."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import HEALTH, Source
from nomad_exporter.regions.lists import raft_ids


def servers_to_ask(servers: Sequence[Snapshot], source: Source[Any]) -> list[Snapshot]:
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

    suitable = [server for server in _of_largest_cluster(servers) if _has_current_state(server)]
    return sorted(suitable, key=rank)


def newest_failure(servers: Sequence[Snapshot], source: Source[Any]) -> Failure | None:
    """Return the newest failure of a read of ``source``, among the ``servers`` that can be asked."""
    suitable = servers_to_ask(servers, source)
    # The server with the newest failure is the last to be asked.
    return suitable[-1][source].failure if suitable else None


def _of_largest_cluster(servers: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the responding servers of the cluster that has the most responding servers. A tie keeps them all.

    A listed address may lead to a healthy server of another cluster, whose region has the same name.
    """
    responding = [(server, raft_ids(server)) for server in servers if server[HEALTH].failure is None]
    reports_by_id = Counter(raft_id for _, ids in responding for raft_id in ids)
    most_reports = max(reports_by_id.values(), default=0)
    largest_cluster = {raft_id for raft_id, reports in reports_by_id.items() if reports == most_reports}
    # A server that has reported no IDs cannot be told apart from the others.
    return [server for server, ids in responding if not ids or not ids.isdisjoint(largest_cluster)]


def _has_current_state(server: Snapshot) -> bool:
    # Reads use ?stale, so a server that lags or is cut off would answer, too, but with an old state.
    return server.leadership is not None and server.reaches_leader and server.replication.keeps_up
