"""After "safe to stop", the stop leaves a quorum that commits."""

from __future__ import annotations

import json
from collections.abc import Collection
from math import inf

from nomad_exporter.http_server.http import Response
from nomad_sim.model import gossip
from nomad_sim.model.agents import Agent, State
from tests.simulation import limits
from tests.simulation.datacenter import is_leaving
from tests.simulation.exporter import describe
from tests.simulation.invariants.violation import Violation
from tests.simulation.invariants.votes import Votes
from tests.simulation.machines import address_of
from tests.simulation.scene import Scene
from tests.support.clusters import copied, takes_writes

ELECTION_SECONDS = 40.0
"""The time in which the remaining servers must commit an entry."""


class SafeStop:
    """Follows which servers can acknowledge entries, and tries out each doubtful yes on a copy of the cluster.

    Servers are known by their Raft IDs.
    """

    def __init__(self, scene: Scene, votes: Votes) -> None:
        self._scene = scene
        self._votes = votes
        self._datacenter = scene.datacenter
        self._working: set[str] = set()
        """The servers that can acknowledge entries."""
        self._last_connected: dict[str, float] = {}
        """When each server last ran and reached the others. After an absence, that counts only once it votes again."""
        self._last_complete: dict[str, float] = {}
        """When each server had last missed no entry because of its disk."""
        self._addresses: dict[str, str] = {}
        self._troubles: dict[str, list[float]] = {}
        """When each server could have been seen as unhealthy."""
        self._last_in_force: dict[tuple[str, ...], float] = {}
        """When each set of voters was last that of the Raft configuration."""

    def observe(self) -> None:
        """Record the truth of this moment."""
        now = self._scene.now
        datacenter = self._datacenter
        self._last_in_force[datacenter.configuration().voters] = now
        servers = {agent.setup.id: (agent, agent.server.raft) for agent in datacenter.servers() if agent.server}
        newest_entry = max(raft.log.last for _, raft in servers.values())
        monitored = {agent.name for agent in self._scene.monitored().values()}
        self._working = set()
        for id_, (agent, raft) in servers.items():
            self._addresses[id_] = address_of(agent.setup)
            is_connected = not self._votes.is_away(agent)
            if is_connected:
                self._last_connected[id_] = now
            if not raft.has_full_disk or raft.log.last == newest_entry:
                self._last_complete[id_] = now
            if is_connected and not raft.has_full_disk and not is_leaving(agent):
                self._working.add(id_)
            if id_ not in self._working or agent.name not in monitored or not self._looks_healthy(agent):
                self._troubles.setdefault(id_, []).append(now)

    def check(self, *, is_thorough: bool) -> None:
        """Raise Violation for a false yes. Only if ``is_thorough``, also try out the stops that look safe by count."""
        voters = self._datacenter.configuration().voters
        for name, server in self._questions():
            id_ = server.setup.id
            if server.state is State.DEAD or id_ not in voters:
                continue
            looks_safe = _leaves_quorum(id_, voters, self._working)
            if looks_safe and not is_thorough:
                continue
            response = self._scene.exporter.get(f"/health/quorum?agent={name}")
            if response.status_code != 200:
                continue
            # During a change of the voters, some servers still count by the old ones, whatever the leader does.
            is_in_doubt = not looks_safe or len(self._recent_voters()) > 1
            if is_in_doubt and self._is_excused(server, response):
                continue
            if not self._commits_without(server):
                evidence = f"without {server.setup.name}, nothing commits, but quorum of {name} is {describe(response)}"
                raise Violation("false safe to stop", evidence)

    def _questions(self) -> list[tuple[str, Agent]]:
        """Return each name with a server that an operator may stop after asking for this name."""
        servers = self._datacenter.servers()
        questions = [(server.setup.name, server) for server in servers]
        for entry in self._scene.configuration.listed:
            at_address = [server for server in servers if address_of(server.setup) == entry.address]
            questions += [(entry.name, server) for server in at_address if server.setup.name != entry.name]
        return questions

    def _looks_healthy(self, agent: Agent) -> bool:
        """Return whether a server can be polled, follows a working leader, and is alive in everybody's gossip."""
        views = [self._datacenter.world.server(name).gossip.members for name in self._datacenter.world.running()]
        is_alive = all(members[agent.name].status == gossip.ALIVE for members in views if agent.name in members)
        can_be_polled = self._datacenter.is_reachable(agent) and not self._datacenter.has_failing_endpoint(agent)
        return is_alive and can_be_polled and self._follows_leader(agent)

    def _follows_leader(self, agent: Agent) -> bool:
        leader = self._datacenter.world.known_leader(agent.name)
        is_leader_working = leader is not None and leader.is_running and leader.name not in self._datacenter.isolated
        return is_leader_working and agent.setup.id in self._datacenter.configuration().voters

    def _is_excused(self, server: Agent, response: Response) -> bool:
        """Return whether the yes would be right without the faults that are younger than their documented delays."""
        believed = {id_ for id_ in self._last_connected if self._may_still_count(id_)}
        if _is_called_unhealthy(response):
            # Such a yes needs news of the others from after the trouble of this server began.
            believed = {id_ for id_ in believed if id_ in self._working or self._has_outlasted_trouble(id_, server)}
        return any(_leaves_quorum(server.setup.id, voters, believed) for voters in self._recent_voters())

    def _recent_voters(self) -> list[tuple[str, ...]]:
        """Return each set of voters that was in force within the documented delay."""
        now = self._scene.now
        in_force = self._last_in_force.items()
        return [voters for voters, time in in_force if limits.is_within(limits.OLD_CONFIGURATION_COUNTS, time, now)]

    def _may_still_count(self, id_: str) -> bool:
        now = self._scene.now
        limit = limits.REPLACED_AGENT_COUNTS if self._is_address_taken(id_) else limits.DEAD_SERVER_COUNTS
        is_connected = limits.is_within(limit, self._last_connected[id_], now)
        return is_connected and limits.is_within(limits.FULL_DISK_COUNTS, self._last_complete.get(id_, -inf), now)

    def _is_address_taken(self, id_: str) -> bool:
        """Return whether another agent has, or had, the address of a server."""
        address = self._addresses[id_]
        return address in self._datacenter.misrouted or list(self._addresses.values()).count(address) > 1

    def _has_outlasted_trouble(self, id_: str, server: Agent) -> bool:
        """Return whether a voter could still answer as a healthy one when ``server`` was already in trouble."""
        if self._last_connected[id_] == self._scene.now:
            return True  # It still answers, as with a full disk.
        recent = self._scene.now - limits.ALL_IS_YES_AGAIN
        began = next((time for time in self._troubles.get(server.setup.id, ()) if time >= recent), inf)
        return self._is_address_taken(id_) or began <= self._last_connected[id_]

    def _commits_without(self, server: Agent) -> bool:
        cluster = copied(self._datacenter.cluster)
        cluster.kill(server.name)
        return takes_writes(cluster, ELECTION_SECONDS)


def _leaves_quorum(stopped: str, voters: Collection[str], working: set[str]) -> bool:
    """Return whether ``stopped`` is no voter, or the other voters that are ``working`` are a majority."""
    remaining = working.intersection(voters) - {stopped}
    return stopped not in voters or len(remaining) > len(voters) // 2


def _is_called_unhealthy(response: Response) -> bool:
    """Return whether a yes rests on the server not being one of the healthy voters, of which none can be spared."""
    details = json.loads(response.body).get("details", {})
    return "healthy" in details and bool(details["healthy"] <= details["quorum_size"])
