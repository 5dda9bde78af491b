"""An index of the monitored servers, so that a leader, its followers and their region are found without a search.

The index also decides which servers must be polled again, because they seem behind their leader.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

from nomad_exporter.agents.snapshot import Leadership, Snapshot
from nomad_exporter.nomad.agent import Agent, AgentKey, RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF

_Group = TypeVar("_Group")


class ServerIndex:
    """The newest snapshots of the agents that count as servers. Not safe for threads: the store has a lock."""

    def __init__(self, snapshots: Iterable[Snapshot] = ()) -> None:
        self._servers: dict[AgentKey, Snapshot] = {}
        self._by_leadership: dict[Leadership, set[AgentKey]] = {}
        self._by_region: dict[RegionKey, set[AgentKey]] = {}
        self._by_rpc_address: dict[Leadership, AgentKey] = {}
        for snapshot in snapshots:
            self.update(snapshot)

    def update(self, snapshot: Snapshot) -> None:
        """Record the newest snapshot of an agent. Add the agent if it is a server, and remove it if it no longer is."""
        key = snapshot.agent.key
        before = self._servers.get(key)
        if before and before[SELF] is snapshot[SELF]:
            self._servers[key] = snapshot  # Only an answer to self can move a server within the index.
            return
        if before:
            self._remove(before)
        if snapshot.server_answer:
            self._add(snapshot)

    def _add(self, server: Snapshot) -> None:
        key = server.agent.key
        self._servers[key] = server
        if server.leadership:
            self._by_leadership.setdefault(server.leadership, set()).add(key)
        if server.server_region:
            self._by_region.setdefault(server.server_region, set()).add(key)
        if server.own_leadership:
            self._by_rpc_address[server.own_leadership] = key

    def _remove(self, server: Snapshot) -> None:
        key = server.agent.key
        del self._servers[key]
        if server.leadership:
            _leave(self._by_leadership, server.leadership, key)
        if server.server_region:
            _leave(self._by_region, server.server_region, key)
        if server.own_leadership and self._by_rpc_address.get(server.own_leadership) == key:
            del self._by_rpc_address[server.own_leadership]

    def regions(self) -> frozenset[RegionKey]:
        """Return the regions that have a server."""
        return frozenset(self._by_region)

    def servers_of(self, region: RegionKey) -> list[Snapshot]:
        """Return the servers of a region, whichever leader they report."""
        return [self._servers[key] for key in self._by_region.get(region, ())]

    def find_leader(self, leadership: Leadership) -> Snapshot | None:
        """Return the monitored server that claims this leadership, if there is one."""
        for server in self._peers(leadership):
            if server.is_leader:
                return server
        return None

    def find_behind(self, agent: Agent) -> list[Agent]:
        """Return the servers that seem behind their leader, now that ``agent`` has answered ``self``.

        A leader counts as behind, too, if it has not committed its own newest entry, or has not answered since its
        election.
        """
        server = self._servers.get(agent.key)
        if server is None or server.leadership is None:
            return []
        leader = self.find_leader(server.leadership)
        if leader is None:
            return self._find_new_leader(server.leadership, agent)
        if leader.agent == agent:
            return self._find_behind_leader(leader, server.leadership)
        if server.agent == agent and server.replication.seems_behind(leader.replication):
            return [agent]
        return []

    def _find_behind_leader(self, leader: Snapshot, leadership: Leadership) -> list[Agent]:
        """Return the servers that seem behind the newest answer of their ``leader``."""
        followers = [*self._peers(leadership), *self._find_leaderless_voters(leader)]
        behind = [follower.agent for follower in followers if follower.replication.seems_behind(leader.replication)]
        if leader.replication.needs_second_look:
            behind.append(leader.agent)
        return behind

    def _find_leaderless_voters(self, leader: Snapshot) -> list[Snapshot]:
        """Return the voters that are healthy now, although their last answer to ``self`` named no leader."""
        answer = leader.server_answer
        if answer is None:
            return []
        leaderless = []
        for voter in answer.voters:
            server = self._at_rpc_address((leader.agent.cluster, voter.address))
            if server and server.leadership is None and server.reaches_leader:
                leaderless.append(server)
        return leaderless

    def _find_new_leader(self, leadership: Leadership, follower: Agent) -> list[Agent]:
        """Return the server that a follower names as its leader, unless that server does not respond.

        The server has not yet claimed to lead. Until it does, no follower's log can be compared with its log.
        """
        leader = self._at_rpc_address(leadership)
        if leader is None or leader.agent.key == follower.key:
            return []
        if leader[SELF].failure or leader[HEALTH].failure:
            return []
        return [leader.agent]

    def _peers(self, leadership: Leadership) -> list[Snapshot]:
        """Return the servers that report this leadership, including the leader."""
        return [self._servers[key] for key in self._by_leadership.get(leadership, ())]

    def _at_rpc_address(self, address: Leadership) -> Snapshot | None:
        key = self._by_rpc_address.get(address)
        return self._servers[key] if key else None


def _leave(groups: dict[_Group, set[AgentKey]], group: _Group, key: AgentKey) -> None:
    """Remove a server from its group, and remove the group if it is then empty."""
    groups[group].discard(key)
    if not groups[group]:
        del groups[group]
