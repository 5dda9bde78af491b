"""The progress of the first polls: which agents and clusters the exporter cannot judge yet."""

from __future__ import annotations

from collections.abc import Collection

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Agent, AgentKey


class FirstPolls:
    """Tracks which agents have not been polled yet. Only one thread may change it, but any thread may read it.

    ``pending`` has the agents that the exporter started with and has not polled yet. Agents that are added later do not
    count. ``polled_clusters`` has the names of the clusters of which every agent has been polled. A cluster stays in
    that set when it later gets new agents.
    """

    def __init__(self) -> None:
        self.pending: set[AgentKey] = set()
        self.polled_clusters: frozenset[str] = frozenset()
        self._has_agents = False
        self._awaited: dict[str, set[AgentKey]] = {}

    def replace(self, snapshots: Collection[Snapshot], *, waits_for_clients: bool = True) -> None:
        """Record that exactly these agents are now monitored.

        Without ``waits_for_clients``, discovered clients do not count for ``polled_clusters``. The first polls of a
        large fleet take minutes, and the state of its servers must be known sooner.
        """
        keys = {snapshot.agent.key for snapshot in snapshots}
        if self._has_agents:
            self.pending = self.pending & keys
        else:
            self.pending = keys  # With discovery, the exporter starts without agents, and gets its first ones later.
        self._has_agents = bool(keys)
        awaited: dict[str, set[AgentKey]] = {cluster: set() for cluster, _ in keys}
        for snapshot in snapshots:
            agent = snapshot.agent
            is_counted = waits_for_clients or not agent.is_discovered_client
            if is_counted and not snapshot.is_polled:
                awaited[agent.cluster].add(agent.key)
        self._awaited = awaited
        self.polled_clusters = frozenset(name for name in awaited if name in self.polled_clusters or not awaited[name])

    def record(self, agent: Agent) -> None:
        """Record that the first polls of an agent have ended."""
        self.pending.discard(agent.key)
        awaited = self._awaited[agent.cluster]
        awaited.discard(agent.key)
        if not awaited:
            self.polled_clusters |= {agent.cluster}
