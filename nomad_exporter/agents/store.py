"""The store of agents: the newest snapshot of every agent, and its rendered metrics."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Collection, Iterable
from typing import Any, Generic, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.servers import ServerIndex
from nomad_exporter.agents.snapshot import Leadership, Reading, Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Agent, AgentKey, RegionKey
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.events.event import Event

R = TypeVar("R")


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


class Entry(Struct, Generic[R], frozen=True):
    """A snapshot, and what was rendered from it."""

    snapshot: Snapshot
    rendered: R


Render = Callable[[Snapshot, Source[Any] | None, R | None], R]
"""Renders a snapshot, given the source that changed and the previous rendering. Both are None to render everything."""


class Store(Generic[R]):
    """The newest snapshot of every monitored agent, in the order of the configuration. Safe for threads.

    ``render`` is called once for each reading, so a scrape only joins what is already rendered. Reading entries needs
    no lock, because an entry is always replaced as a whole.
    """

    def __init__(self, agents: Iterable[Agent], render: Render[R]) -> None:
        self._render = render
        self._lock = threading.Lock()
        self._entries: dict[AgentKey, Entry[R]] = {}
        self._servers = ServerIndex()
        self._first_polls = FirstPolls()
        self._clusters_by_name: dict[str, list[str]] = {}
        self._enabled_sources: frozenset[Source[Any]] | None = None  # None until ``keep`` limits them.
        self._last_activity = Instant(0.0, -math.inf)
        self._is_stopped = False
        self.shared_names: frozenset[str] = frozenset()
        """The names that agents of several clusters have."""
        self.clusters: frozenset[str] = frozenset()
        """The names of the clusters that have agents."""
        self.replace(agents)

    def record(self, agent: Agent, reading: Reading[Any], *, use_former_leader: bool = False) -> tuple[Event, ...]:
        """Record a reading, and return the changes that it caused.

        Discard the reading if a reload has removed or changed the agent, if its source is disabled, or after ``stop``.

        A follower's log is compared with the log of the leader that its answer names. If that leader is not known yet,
        a later poll makes the comparison. A caller that cannot wait for a later poll sets ``use_former_leader``. The
        follower is then compared with the leader that its previous answer named.
        """
        with self._lock:
            entry = self._entries.get(agent.key)
            if entry is None or entry.snapshot.agent != agent:
                return ()
            if self._is_stopped or not self._is_enabled(reading.source):
                return ()
            former_leadership = entry.snapshot.leadership if use_former_leader else None
            committed_index = self._committed_index(agent, reading, former_leadership)
            other_servers = self._other_servers(entry.snapshot)
            snapshot, changes = apply(entry.snapshot, reading, committed_index, other_servers)
            self._put(snapshot, reading.source, entry)
            if snapshot.is_polled and not entry.snapshot.is_polled:
                self._first_polls.record(agent)
            return changes

    def _is_enabled(self, source: Source[Any]) -> bool:
        return self._enabled_sources is None or source in self._enabled_sources

    def _other_servers(self, snapshot: Snapshot) -> list[AgentSelf]:
        """Return the last answers of the other servers in the region of a server. A client has none."""
        region = snapshot.server_region
        servers = self._servers.servers_of(region) if region else []
        return [each.server_answer for each in servers if each.server_answer and each.agent != snapshot.agent]

    def _committed_index(
        self, agent: Agent, reading: Reading[Any], former_leadership: Leadership | None
    ) -> Number | None:
        """Return the index that a follower must have stored by this poll. Return None if its leader is not known."""
        answer = reading.outcome
        if not isinstance(answer, AgentSelf) or answer.is_leader:
            return None
        leader = self._servers.find_leader((agent.cluster, answer.leader_address))
        if leader is None and former_leadership:
            # What a leader has committed stays committed, whoever leads next.
            leader = self._servers.find_leader(former_leadership)
        if leader is None:
            return None
        return leader.committed_before(reading.began, answer)

    def _put(self, snapshot: Snapshot, changed_source: Source[Any], before: Entry[R]) -> None:
        """Render and keep the newest snapshot of an agent. The caller holds the lock."""
        rendered = self._render(snapshot, changed_source, before.rendered)
        self._entries[snapshot.agent.key] = Entry(snapshot, rendered)
        self._servers.update(snapshot)

    def replace(self, agents: Iterable[Agent], *, waits_for_clients: bool = True) -> None:
        """Replace the monitored agents. An agent that keeps its name and its address also keeps its snapshot.

        Without ``waits_for_clients``, a cluster counts as polled before its discovered clients have been polled.
        """
        with self._lock:
            entries = {agent.key: self._entry_for(agent) for agent in agents}
            snapshots = [entry.snapshot for entry in entries.values()]
            # Readers take no lock, so new agents must count as pending before readers can see them.
            self._first_polls.replace(snapshots, waits_for_clients=waits_for_clients)
            self._entries = entries
            self._servers = ServerIndex(snapshots)
            self._index_names()

    def _entry_for(self, agent: Agent) -> Entry[R]:
        """Return the entry with which ``agent`` goes on after a reload or a round of discovery."""
        before = self._entries.get(agent.key)
        if before is None:
            return self._rendered_anew(Snapshot(agent))
        old = before.snapshot.agent
        if old is agent:
            return before
        if (old, old.registration, old.direct_chain) == (agent, agent.registration, agent.direct_chain):
            return before
        if old.address != agent.address:
            return self._rendered_anew(Snapshot(agent))
        snapshot = replace(before.snapshot, agent=agent)
        # Only an answer to self resets other_agent, and self is not polled without a token. So reset it here.
        has_lost_address = agent.is_token_withheld and not agent.is_client and snapshot.other_agent is not None
        if old.id != agent.id or has_lost_address:
            # The counters go on, but the answers came from an agent that is no longer at the address.
            snapshot = replace(snapshot.cleared(*snapshot.states), other_agent=None)
        elif agent.is_token_withheld and agent.is_client:
            snapshot = replace(snapshot.cleared(SELF), other_agent=None, token=None)
        return self._rendered_anew(snapshot)

    def render_with(self, render: Render[R]) -> None:
        """Use ``render`` from now on. If it is another function than before, render all agents again."""
        with self._lock:
            if render is not self._render:
                self._render = render
                self._entries = {key: self._rendered_anew(entry.snapshot) for key, entry in self._entries.items()}

    def _rendered_anew(self, snapshot: Snapshot) -> Entry[R]:
        return Entry(snapshot, self._render(snapshot, None, None))

    def _index_names(self) -> None:
        clusters_by_name: dict[str, list[str]] = {}
        for cluster, name in self._entries:
            clusters_by_name.setdefault(name, []).append(cluster)
        self._clusters_by_name = clusters_by_name
        self.clusters = frozenset(cluster for cluster, _ in self._entries)
        self.shared_names = frozenset(name for name, clusters in clusters_by_name.items() if len(clusters) > 1)

    def keep(self, sources: Collection[Source[Any]]) -> None:
        """Enable only these ``sources``. Discard what is known from other sources, except for the numbers of polls."""
        with self._lock:
            self._enabled_sources = frozenset(sources)
            for key, entry in self._entries.items():
                for source in entry.snapshot.states.keys() - self._enabled_sources:
                    self._clear(source, key)

    def clear(self, source: Source[Any], agents: Iterable[Agent]) -> None:
        """Discard what is known about these agents from ``source``, except for the numbers of polls."""
        with self._lock:
            for agent in agents:
                self._clear(source, agent.key)

    def _clear(self, source: Source[Any], key: AgentKey) -> None:
        entry = self._entries.get(key)
        if entry and entry.snapshot[source].last:
            self._put(entry.snapshot.cleared(source), source, entry)

    def stop(self) -> None:
        """Discard all further readings."""
        # A stopping exporter closes its connections. The polls that fail as a result must not count against the agents.
        self._is_stopped = True

    def record_activity(self, at: Instant) -> None:
        """Record that polling was started, or that a poll started or ended, at this instant."""
        self._last_activity = at

    @property
    def last_activity(self) -> Instant:
        """When a poll last started or ended, or when polling was started if that is later."""
        return self._last_activity

    @property
    def pending(self) -> int:
        """How many of the agents that the exporter started with have not been polled yet."""
        return len(self._first_polls.pending)

    @property
    def polled_clusters(self) -> frozenset[str]:
        """The names of the clusters of which every agent had been polled at some time, successfully or not."""
        return self._first_polls.polled_clusters

    @property
    def size(self) -> int:
        """The number of agents."""
        return len(self._entries)

    def entries(self) -> tuple[Entry[R], ...]:
        """Return the entries of all agents, in the order of the configuration."""
        return tuple(self._entries.values())

    def get(self, name: str, cluster: str = DEFAULT_CLUSTER) -> Entry[R] | None:
        """Return the entry of an agent, or None if there is no such agent."""
        return self._entries.get((cluster, name))

    def find(self, name: str) -> list[Entry[R]]:
        """Return the entries of the agents with this name. Each cluster has at most one such agent."""
        entries = [self.get(name, cluster) for cluster in self._clusters_by_name.get(name, ())]
        return [entry for entry in entries if entry]

    def regions(self) -> frozenset[RegionKey]:
        """Return the regions of which a server has answered ``self``."""
        with self._lock:
            return self._servers.regions()

    def servers_of(self, region: RegionKey) -> list[Snapshot]:
        """Return the servers that have answered ``self`` with this region, whether or not they still respond."""
        with self._lock:
            return self._servers.servers_of(region)

    def find_behind(self, agent: Agent) -> list[Agent]:
        """Return the servers to poll again, because they seem behind their leader now that ``agent`` has answered."""
        with self._lock:
            return self._servers.find_behind(agent)
