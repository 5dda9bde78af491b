"""The polls of a check, recorded in the same kind of store as the polls of the exporter.

The store compares the Raft log of each server with the commit index of its leader. A server that seems behind must be
polled again, to see whether it catches up. The exporter moves such a poll forward in its schedule. A check has no
schedule, so it polls these servers again in a few rounds.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple

from nomad_exporter.agents.outdated import is_first_answer_of_follower
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.snapshot import Leadership, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.app.open_files import raise_file_limit
from nomad_exporter.base.clock import Clock, Instant, now
from nomad_exporter.cli.check.budget import UNLIMITED, CheckBudget, plan_budget
from nomad_exporter.cli.check.polls import Readings, poll_once
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials, Warn
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import HEALTH, SELF, AgentSource

LEADER_SECONDS = 1.0
"""The maximum time for finding the leader of a server among the other agents of the configuration."""

MAX_REPEATS = 2
"""The maximum number of rounds that poll servers again.

The first of these rounds can show that a leader has committed a pending entry. The second round then shows whether its
followers have stored that entry.
"""


def poll_agents(
    agents: Collection[Agent],
    configured: Iterable[Agent],
    sources: Collection[AgentSource[Any]],
    seconds: float,
    warn: Warn,
) -> Sequence[Snapshot]:
    """Poll the ``sources`` of the ``agents`` within ``seconds``, and return a snapshot of each polled agent.

    Other ``configured`` agents are polled only if they may be the leader of one of the ``agents``.
    """
    deadline = now() + seconds
    budget = plan_budget(seconds, len(agents), raise_file_limit())
    credentials = SharedCredentials(warn=warn)
    network = Network()

    @cache
    def connect(agent: Agent) -> PollTransport:
        return Transport(agent, credentials, network, can_keep=budget.can_keep_connections)

    collector = Collector(connect, now, budget)
    collector.poll(agents, sources, seconds)
    collector.identify_agents_without_health(deadline)
    collector.identify_failed_servers(deadline)
    collector.poll_missing_leaders(configured, deadline)
    collector.poll_servers_behind(deadline, time.sleep)
    collector.poll_followers_without_leader(deadline, time.sleep)
    return collector.snapshots()


class _Behind(NamedTuple):
    """The servers that seem behind their leaders, and the instant by which all healthy servers have caught up."""

    servers: Sequence[Agent]
    due: Instant


class Collector:
    """Polls agents in rounds, and records the readings in a store. ``connect`` returns an agent's transport."""

    def __init__(
        self, connect: Callable[[Agent], PollTransport], clock: Clock, budget: CheckBudget = UNLIMITED
    ) -> None:
        self._connect = connect
        self._clock = clock
        self._budget = budget
        self._store: Store[None] = Store((), render=lambda *_: None)

    def snapshots(self) -> list[Snapshot]:
        """Return the snapshot of each agent, in the order in which the agents were first polled."""
        return [entry.snapshot for entry in self._store.entries()]

    def poll(self, agents: Collection[Agent], sources: Collection[AgentSource[Any]], seconds: float) -> None:
        """Poll the ``sources`` of the ``agents`` once within ``seconds``, and record the readings."""
        if not agents:
            return
        transports = {agent: self._connect(agent) for agent in agents}
        readings = poll_once(transports, sources, self._clock, seconds, self._budget)
        known = [snapshot.agent for snapshot in self.snapshots()]
        self._store.replace(dict.fromkeys([*known, *agents]))
        # Record by source, not by arrival: a failed poll of health counts only if no later source was answered.
        for source in sources:
            self._record(source, readings)

    def _record(self, source: AgentSource[Any], readings: Mapping[Agent, Readings]) -> None:
        """Record the readings of one source in the order in which their polls began, but known leaders last.

        The store compares a follower with the newest recorded answer of its leader. That must be the answer of an
        earlier round, because the follower needs time to store the entries. If the new poll of the leader has failed,
        recording that failure first would prevent any comparison.
        """
        leaders = {snapshot.agent for snapshot in self.snapshots() if snapshot.is_leader}
        agents = [agent for agent in readings if source in readings[agent]]
        agents.sort(key=lambda agent: (agent in leaders, readings[agent][source].began.monotonic))
        for agent in agents:
            self._store.record(agent, readings[agent][source], use_former_leader=True)

    def identify_agents_without_health(self, deadline: Instant) -> None:
        """Poll ``/v1/agent/self`` of each agent whose health endpoint responded with 404.

        Such an agent is either Nomad before 0.7, which has no health endpoint, or another service.
        """
        agents = [snapshot.agent for snapshot in self.snapshots() if _is_unidentified(snapshot)]
        self.poll(agents, (SELF,), max(0.0, deadline.since(self._clock())))

    def identify_failed_servers(self, deadline: Instant) -> None:
        """Find out who has answered ``health`` at the address of a server that gossip has given up.

        Another agent may have got that address. Only ``/v1/agent/self`` shows this, and discards later answers.
        """
        servers = [snapshot.agent for snapshot in self.snapshots() if _may_be_another_agent(snapshot)]
        self.poll(servers, (SELF,), max(0.0, deadline.since(self._clock())))
        taken = [snapshot.agent for snapshot in self.snapshots() if snapshot.other_agent and snapshot.agent in servers]
        self.poll(taken, (HEALTH,), max(0.0, deadline.since(self._clock())))

    def poll_missing_leaders(self, configured: Iterable[Agent], deadline: Instant) -> None:
        """Poll the ``configured`` agents that may lead a polled server. Leave time to poll that server again."""
        seconds = min(LEADER_SECONDS, deadline.since(self._clock()) - REPLICATION_SECONDS)
        if seconds > 0:
            self.poll(_find_leader_candidates(self.snapshots(), configured), (SELF,), seconds)

    def poll_servers_behind(self, deadline: Instant, sleep: Callable[[float], object]) -> None:
        """Poll ``self`` again for each server that seems behind its leader, as long as there is time for it.

        One answer cannot show whether a server has stopped storing entries, or only follows a busy leader. A second
        answer can: ``REPLICATION_SECONDS`` after the leader's answer, a healthy follower has stored everything that
        the leader had committed.
        """
        for _ in range(MAX_REPEATS):
            behind = self._find_behind()
            if behind is None or deadline.since(behind.due) <= 0:
                return
            sleep(max(0.0, behind.due.since(self._clock())))
            self.poll(behind.servers, (SELF,), deadline.since(self._clock()))

    def poll_followers_without_leader(self, deadline: Instant, sleep: Callable[[float], object]) -> None:
        """Poll ``self`` again for each healthy follower whose leader was not polled, if there is time for it.

        A follower that has just returned calls itself a voter until it has caught up, even if it has lost its vote.
        Without the leader's answer, only a later answer of the follower can show that loss.
        """
        led = {snapshot.leadership for snapshot in self.snapshots() if snapshot.is_leader}
        followers = [
            snapshot.agent
            for snapshot in self.snapshots()
            if snapshot.reaches_leader and snapshot.leadership not in led and is_first_answer_of_follower(snapshot)
        ]
        if followers and deadline.since(self._clock()) > 2 * REPLICATION_SECONDS:
            sleep(REPLICATION_SECONDS)
            self.poll(followers, (SELF,), deadline.since(self._clock()))

    def _find_behind(self) -> _Behind | None:
        """Return the servers that the store wants polled again, or None if there are none."""
        # One failed poll decides a check, so a later answer must not hide the failure.
        answering = [snapshot for snapshot in self.snapshots() if not snapshot[SELF].failure]
        # Ask the store only about servers that claim to lead. During an election, asking about a follower would make
        # the store name the new leader. A second answer of that leader could end the disagreement among the servers,
        # so that the check would pass before any follower was compared with the new leader.
        leaders = [snapshot for snapshot in answering if snapshot.is_leader]
        wanted: set[Agent] = set()
        leader_answers = []
        for leader in leaders:
            found = self._store.find_behind(leader.agent)
            answered = leader[SELF].answered
            if found and answered:
                wanted.update(found)
                leader_answers.append(answered)
        servers = [snapshot.agent for snapshot in answering if snapshot.agent in wanted]
        if not servers:
            return None
        newest_answer = max(leader_answers, key=lambda instant: instant.monotonic)
        return _Behind(servers, due=newest_answer + REPLICATION_SECONDS)


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether an agent has no health endpoint, and has not been polled for ``self``."""
    failure = snapshot[HEALTH].failure
    return snapshot[SELF].last is None and failure is not None and failure.status == 404


def _may_be_another_agent(snapshot: Snapshot) -> bool:
    """Return whether only ``health`` was answered for a server that has failed or left."""
    return snapshot.agent.is_given_up_server and snapshot[HEALTH].answer is not None and snapshot[SELF].last is None


def _find_leader_candidates(polled: Sequence[Snapshot], configured: Iterable[Agent]) -> list[Agent]:
    """Return the ``configured`` agents that may be the leader of a ``polled`` server, and were not polled themselves.

    These are the agents at the host that a server names as its leader. If no agent is configured at that host, every
    agent of the cluster that may be a server is a candidate.

    ``check --agent s2`` selects only a follower. To see whether that follower is behind, the check must poll its
    leader.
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
