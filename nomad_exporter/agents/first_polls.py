"""The progress of the first polls: which agents and clusters the exporter cannot judge yet."""

from __future__ import annotations

from collections import Counter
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
        self._unpolled_by_cluster: Counter[str] = Counter()

    def replace(self, snapshots: Collection[Snapshot]) -> None:
        """Record that exactly these agents are now monitored."""
        keys = {snapshot.agent.key for snapshot in snapshots}
        if self._has_agents:
            self.pending = self.pending & keys
        else:
            self.pending = keys  # With discovery, the exporter starts without agents, and gets its first ones later.
        self._has_agents = bool(keys)
        clusters = {snapshot.agent.cluster for snapshot in snapshots}
        unpolled = Counter(snapshot.agent.cluster for snapshot in snapshots if not snapshot.is_polled)
        self._unpolled_by_cluster = unpolled
        self.polled_clusters = frozenset(
            name for name in clusters if name in self.polled_clusters or not unpolled[name]
        )

    def record(self, agent: Agent) -> None:
        """Record that the first polls of an agent have ended."""
        self.pending.discard(agent.key)
        self._unpolled_by_cluster[agent.cluster] -= 1
        if not self._unpolled_by_cluster[agent.cluster]:
            self.polled_clusters |= {agent.cluster}
