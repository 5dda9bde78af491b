"""The store: the newest snapshot of every agent, and the rendering of each snapshot."""

from __future__ import annotations

import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Generic, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.agents.events import Change
from nomad_exporter.agents.snapshot import Leadership, Reading, Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Agent, AgentKey
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import HEALTH, NODES, SELF, SOURCES, Source
from nomad_exporter.nomad.sources.nodes import OWN_NAMES, NodeNames, Nodes
from nomad_exporter.nomad.stats import Number

R = TypeVar("R")


class Entry(Struct, Generic[R], frozen=True):
    """A snapshot, and what was rendered from it."""

    snapshot: Snapshot
    rendered: R


Render = Callable[[Snapshot, Source[Any] | None, R | None], R]
"""Renders a snapshot, given the one source that changed and the previous rendering; both are None the first time."""


class Store(Generic[R]):
    """The newest snapshot of every configured agent, in the order of the configuration.

    ``render`` is called once per reading, so a scrape only joins what is already rendered. Reading needs no lock:
    an entry is replaced as a whole.
    """

    def __init__(self, agents: Iterable[Agent], render: Render[R]) -> None:
        self._lock = threading.Lock()
        self._render = render
        self._sources = frozenset[Source[Any]](SOURCES)
        self._entries = {agent.key: self._new_entry(agent) for agent in agents}
        self._index_names()
        self._pending = set(self._entries)
        self._unpolled = self._count_unpolled()
        self._polled_clusters: frozenset[str] = frozenset()
        # So that the leader of a server, and its followers, are found without a search through the fleet.
        self._peers: defaultdict[Leadership, set[AgentKey]] = defaultdict(set)
        self._by_rpc_address: dict[Leadership, AgentKey] = {}
        self._last_activity = Instant(0.0, float("-inf"))
        self._is_stopped = False
        self._node_names: Mapping[tuple[str, str], NodeNames] = {}

    def record(self, agent: Agent, reading: Reading[Any]) -> tuple[Change, ...]:
        """Record a reading and return the changes it caused.

        The reading is discarded if ``agent`` is no longer configured, or is configured with other settings, or if its
        source is no longer polled, or after ``stop``.
        """
        with self._lock:
            entry = self._entries.get(agent.key)
            if self._is_stopped or reading.source not in self._sources:
                return ()
            if entry is None or entry.snapshot.agent != agent:
                return ()
            if isinstance(reading.outcome, Nodes):
                reading = replace(reading, outcome=self._named(reading.outcome, entry.snapshot))
            snapshot, changes = apply(entry.snapshot, reading, self._committed(agent, reading))
            self._entries[agent.key] = Entry(snapshot, self._render(snapshot, reading.source, entry.rendered))
            if reading.source is SELF:
                self._move(agent.key, entry.snapshot.leadership, snapshot.leadership)
                self._index_address(entry.snapshot, snapshot)
            if reading.source.once_per_region and snapshot[reading.source].answer is reading.outcome:
                self._clear(reading.source, self._others_in_region(snapshot))
            if snapshot.is_polled and not entry.snapshot.is_polled:
                self._pending.discard(agent.key)
                self._unpolled[agent.cluster] -= 1
                self._update_polled_clusters()
            return changes

    def name_nodes(self, names: Mapping[tuple[str, str], NodeNames]) -> None:
        """Give the nodes of each cluster and region these names, in the newest list of nodes and in later ones."""
        with self._lock:
            self._node_names = names
            for key in [key for keys in self._peers.values() for key in keys]:
                self._entries[key] = self._with_named_nodes(self._entries[key])

    def _with_named_nodes(self, entry: Entry[R]) -> Entry[R]:
        state = entry.snapshot[NODES]
        nodes = self._named(state.answer, entry.snapshot) if state.answer else None
        if nodes is state.answer:
            return entry
        snapshot = replace(entry.snapshot, states={**entry.snapshot.states, NODES: replace(state, answer=nodes)})
        # After a failed poll, the answer of its source is rendered again only together with all others.
        changed_source = None if state.failure else NODES
        return Entry(snapshot, self._render(snapshot, changed_source, entry.rendered))

    def _named(self, nodes: Nodes, server: Snapshot) -> Nodes:
        return nodes.with_names(self._node_names.get((server.agent.cluster, server.known_region), OWN_NAMES))

    def _committed(self, agent: Agent, reading: Reading[Any]) -> Number | None:
        """Return the index that a follower must have stored by this poll, as far as its leader is monitored."""
        answer = reading.outcome
        if not isinstance(answer, AgentSelf) or answer.is_leader:
            return None
        leader, _ = self._find_peers((agent.cluster, answer.leader_address))
        return leader.committed_before(reading.began, answer) if leader else None

    def find_behind(self, agent: Agent) -> list[Agent]:
        """Return the servers that seem behind their leader since the newest answer of ``agent``.

        A leader is behind, too, if it has not committed its own newest entry, or has not answered since its election.
        """
        with self._lock:
            entry = self._entries.get(agent.key)
            leadership = entry.snapshot.leadership if entry else None
            leader, peers = self._find_peers(leadership)
            if leader is None:
                return self._find_new_leader(leadership, agent)
            is_leader = leader.agent == agent
            if is_leader:
                followers = [*peers, *self._find_leaderless(leader)]
            else:
                followers = [peer for peer in peers if peer.agent == agent]
            behind = [each.agent for each in followers if each.replication.seems_behind(leader.replication)]
            if is_leader and leader.replication.needs_second_look:
                behind.append(agent)
            return behind

    def _find_leaderless(self, leader: Snapshot) -> list[Snapshot]:
        """Return the voters that are healthy now, although their last answer to ``self`` named no leader."""
        answer = leader.server_answer
        voters = answer.voters if answer else ()
        keys = [self._by_rpc_address.get((leader.agent.cluster, voter.address)) for voter in voters]
        servers = [self._entries[key].snapshot for key in keys if key]
        return [server for server in servers if server.leadership is None and server.reaches_leader]

    def _find_new_leader(self, leadership: Leadership | None, follower: Agent) -> list[Agent]:
        """Return the responding server that a follower names as its leader, without which no log can be compared."""
        key = self._by_rpc_address.get(leadership) if leadership else None
        entry = self._entries.get(key) if key and key != follower.key else None
        if entry is None or entry.snapshot[SELF].failure or entry.snapshot[HEALTH].failure:
            return []
        return [entry.snapshot.agent]

    def is_first_peer(self, agent: Agent) -> bool:
        """Return whether ``agent`` is the first, by name, of the servers that reach their leader and keep up with it.

        Only servers that report the same leader as the agent count. If the first one dies, the next one takes its place
        as soon as a poll of ``health`` shows it.
        """
        with self._lock:
            entry = self._entries.get(agent.key)
            _, peers = self._find_peers(entry.snapshot.leadership if entry else None)
            # A server that lags answers, too, but with old states.
            able = (peer.agent.key for peer in peers if peer.reaches_leader and peer.replication.keeps_up)
            return agent.key == min(able, default=None)

    def _others_in_region(self, snapshot: Snapshot) -> list[AgentKey]:
        """Return the keys of the other monitored servers of a region, whatever leader they report."""
        cluster, region = snapshot.agent.cluster, snapshot.known_region
        servers = (key for (of, _), keys in self._peers.items() if of == cluster for key in keys)
        return [
            key for key in servers if key != snapshot.agent.key and self._entries[key].snapshot.known_region == region
        ]

    def _find_peers(self, leadership: Leadership | None) -> tuple[Snapshot | None, list[Snapshot]]:
        """Return the monitored leader, if there is one, and all monitored servers that report its leadership."""
        peers = [self._entries[key].snapshot for key in self._peers.get(leadership, ())] if leadership else []
        return next((peer for peer in peers if peer.is_leader), None), peers

    def _move(self, key: AgentKey, before: Leadership | None, after: Leadership | None) -> None:
        """Record which leadership an agent reports, and no leadership that nobody reports any more."""
        if before and before != after:
            self._peers[before].discard(key)
            if not self._peers[before]:
                del self._peers[before]
        if after:
            self._peers[after].add(key)

    def _index_address(self, before: Snapshot | None, after: Snapshot) -> None:
        """Record under which RPC address followers would name a server as their leader."""
        if before and (old := before.own_leadership) and self._by_rpc_address.get(old) == after.agent.key:
            del self._by_rpc_address[old]
        if new := after.own_leadership:
            self._by_rpc_address[new] = after.agent.key

    def replace(self, agents: Iterable[Agent]) -> None:
        """Replace the configured agents; an agent at the same address keeps its snapshot."""
        with self._lock:
            before = self._entries
            entries = {agent.key: self._entry_after(before.get(agent.key), agent) for agent in agents}
            # With discovery, the first agents come here. They are pending before readers see them, who take no lock.
            self._pending = entries.keys() & (self._pending if before else entries)
            self._entries = entries
            self._index_names()
            self._peers.clear()
            self._by_rpc_address.clear()
            for key, entry in self._entries.items():
                self._move(key, None, entry.snapshot.leadership)
                self._index_address(None, entry.snapshot)
            self._unpolled = self._count_unpolled()
            self._update_polled_clusters()

    def _count_unpolled(self) -> Counter[str]:
        """Return the number of agents that have not been polled yet, by the name of their cluster, zeros included."""
        unpolled: Counter[str] = Counter()
        for entry in self._entries.values():
            unpolled[entry.snapshot.agent.cluster] += not entry.snapshot.is_polled
        return unpolled

    def _update_polled_clusters(self) -> None:
        # A cluster that was polled once stays in the set when agents are added.
        polled = {cluster for cluster, number in self._unpolled.items() if number == 0}
        self._polled_clusters = frozenset(polled | (self._unpolled.keys() & self._polled_clusters))

    @property
    def polled_clusters(self) -> frozenset[str]:
        """The names of the clusters of which every agent has been polled at some time, successfully or not."""
        return self._polled_clusters

    def keep(self, sources: Collection[Source[Any]]) -> None:
        """Keep only these ``sources``: discard what is known of the others, except for the numbers of polls."""
        with self._lock:
            self._sources = frozenset(sources)
            for source in set(SOURCES) - self._sources:
                self._clear(source, tuple(self._entries))

    def _clear(self, source: Source[Any], keys: Iterable[AgentKey]) -> None:
        """Discard what is known of ``source`` from these agents, except for the numbers of polls."""
        for key in keys:
            entry = self._entries[key]
            if entry.snapshot[source].last:
                snapshot = entry.snapshot.cleared(source)
                self._entries[key] = Entry(snapshot, self._render(snapshot, source, entry.rendered))

    @property
    def pending(self) -> int:
        """The number of agents, of the first ones that were monitored, whose first polls have not ended."""
        return len(self._pending)

    def stop(self) -> None:
        """Discard all further readings: the end of the exporter closes connections, which is no fault of an agent."""
        self._is_stopped = True

    def record_activity(self, at: Instant) -> None:
        """Record that polling was started, or that a poll started or ended, at this instant."""
        self._last_activity = at

    @property
    def last_activity(self) -> Instant:
        """When a poll last started or ended; the start of polling if that is later."""
        return self._last_activity

    def entries(self) -> tuple[Entry[R], ...]:
        """Return the entries of all agents, in the order of the configuration."""
        return tuple(self._entries.values())

    @property
    def size(self) -> int:
        """The number of agents."""
        return len(self._entries)

    def get(self, name: str, cluster: str = DEFAULT_CLUSTER) -> Entry[R] | None:
        """Return the entry of an agent; None if there is no such agent."""
        return self._entries.get((cluster, name))

    def find(self, name: str) -> list[Entry[R]]:
        """Return the entries of the agents with this name, one at most of each cluster."""
        return [entry for cluster in self._clusters.get(name, ()) if (entry := self.get(name, cluster))]

    def _index_names(self) -> None:
        clusters: dict[str, list[str]] = {}
        for cluster, name in self._entries:
            clusters.setdefault(name, []).append(cluster)
        self._clusters = clusters
        self.shared_names = frozenset(name for name in clusters if len(clusters[name]) > 1)

    def _entry_after(self, before: Entry[R] | None, agent: Agent) -> Entry[R]:
        """Return the entry of ``agent`` after a reload; what is known of it is kept at the same address."""
        if before is None:
            return self._new_entry(agent)
        old = before.snapshot.agent
        if old is agent or (old == agent and old.registration == agent.registration):
            return before
        if old.address != agent.address:
            return self._new_entry(agent)
        snapshot = replace(before.snapshot, agent=agent)
        if old.id != agent.id:
            # The counters go on, but the answers were those of its predecessor.
            snapshot = replace(snapshot.cleared(*SOURCES), other_agent=None)
        return Entry(snapshot, self._render(snapshot, None, None))

    def _new_entry(self, agent: Agent) -> Entry[R]:
        snapshot = Snapshot(agent)
        return Entry(snapshot, self._render(snapshot, None, None))
