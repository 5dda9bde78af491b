"""The search for a leader that the user has not selected.

``check --agent s2`` selects only a follower. To see whether that follower is behind, the check must poll its leader.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from nomad_exporter.agents.snapshot import Leadership, Snapshot
from nomad_exporter.nomad.agent import Agent


def find_leader_candidates(polled: Sequence[Snapshot], configured: Iterable[Agent]) -> list[Agent]:
    """Return the ``configured`` agents that may be the leader of a ``polled`` server, and were not polled themselves.

    These are the agents at the host that a server names as its leader. If no agent is configured at that host, every
    agent of the cluster that may be a server is a candidate.
    """
    missing = _find_missing_leaders(polled)
    if not missing:
        return []
    polled_agents = {snapshot.agent for snapshot in polled}
    possible_servers = [agent for agent in configured if not agent.is_client and agent not in polled_agents]
    by_host: dict[tuple[str, str], list[Agent]] = defaultdict(list)
    for agent in possible_servers:
        by_host[agent.cluster, agent.address.host].append(agent)
    candidates: set[Agent] = set()
    clusters_to_search = set()
    for cluster, rpc_address in missing:
        host = rpc_address.rpartition(":")[0].strip("[]")
        if (cluster, host) in by_host:
            candidates.update(by_host[cluster, host])
        else:
            clusters_to_search.add(cluster)
    return [agent for agent in possible_servers if agent in candidates or agent.cluster in clusters_to_search]


def _find_missing_leaders(polled: Sequence[Snapshot]) -> set[Leadership]:
    """Return the leaders that a polled server names, but that no polled server claims to be."""
    named = {snapshot.leadership for snapshot in polled if snapshot.leadership}
    claimed = {snapshot.leadership for snapshot in polled if snapshot.is_leader}
    return named - claimed
