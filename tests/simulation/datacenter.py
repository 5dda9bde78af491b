"""The truth: the monitored cluster, its faults, and where each address leads the exporter."""

from __future__ import annotations

from enum import Enum
from itertools import count
from typing import NamedTuple

from nomad_sim.api.acl import JOB_READING, MONITORING, Acl
from nomad_sim.api.routes import NomadApi
from nomad_sim.model import gossip, nodes
from nomad_sim.model.agents import Agent
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.raft_log import Configuration
from nomad_sim.setup import Setup
from tests.simulation.history import History
from tests.simulation.machines import BALANCER, TUNNEL, address_of, introduced, other_cluster
from tests.support.clusters import leaders
from tests.support.sim_requests import JOB_READER, MONITOR


class Process(NamedTuple):
    """One run of an agent, from its start to its end."""

    id: str
    started: float


def process_of(agent: Agent) -> Process:
    """Return the present run of an agent."""
    return Process(agent.setup.id, agent.started)


def is_leaving(agent: Agent) -> bool:
    """Return whether a server has begun to leave, so that its process is about to end."""
    return agent.server is not None and agent.server.gossip.local_member.status != gossip.ALIVE


class Listener(NamedTuple):
    """The agent that accepts the connections to an address, and the API of its cluster."""

    api: NomadApi
    agent: Agent


class NoListener(Enum):
    """What happens to a connection that no agent accepts."""

    REFUSED = "refused"
    DROPPED = "dropped"


class Datacenter:
    """All that is outside the exporter. Agents are known by their names in the simulator, such as ``s1.global``."""

    def __init__(self, history: History, cluster: Cluster) -> None:
        self.history = history
        self.cluster = cluster
        self.world = self.cluster.world
        self.api = _api(self.cluster)
        self.other: NomadApi | None = None
        """The other cluster, from the first time that an address leads to it."""
        self.misrouted: set[str] = set()
        """The addresses that lead to the first server of the other cluster."""
        self.retired: set[str] = set()
        """The agents whose machines are gone for good."""
        self.isolated: set[str] = set()
        """The agents that reach no other agent."""
        self.cut_off: set[str] = set()
        """The agents that the exporter does not reach."""
        self.failing: dict[tuple[str, str], str] = {}
        """How single endpoints fail, as a key of ``ENDPOINT_FAILURES``, by the agent's name and the path."""
        self.lies: dict[str, str] = {}
        """The clients that lie, each with the server that it claims to be, or with ``leader``."""
        self.unused_hosts = count(20)
        """The last parts of the addresses of new machines."""

    def advance(self, now: float) -> None:
        """Advance the clocks of all clusters."""
        self.cluster.advance(now)
        if self.other:
            self.other.cluster.advance(now)

    def agents(self) -> list[Agent]:
        """Return the agents whose machines exist, whether they run or not."""
        return [agent for agent in self.world.agents.values() if agent.name not in self.retired]

    def servers(self) -> list[Agent]:
        """Return the servers among the ``agents``."""
        return [agent for agent in self.agents() if agent.server]

    def named(self) -> dict[str, Agent]:
        """Return the agent that an operator means by each name. Of a server and a client, that is the server."""
        return {agent.setup.name: agent for agent in (*self.agents(), *self.servers())}

    def leader(self) -> Agent | None:
        """Return the running leader with the highest term, or None."""
        name = max(leaders(self.cluster), key=lambda name: self.world.server(name).raft.term, default=None)
        return self.world.agents[name] if name else None

    def configuration(self) -> Configuration:
        """Return the Raft configuration in the most recent log."""
        logs = [agent.server.raft.log for agent in self.world.servers() if agent.server]
        return max(logs, key=lambda log: (log.last_term, log.last)).configuration

    def owns_node_name(self, client: Agent) -> bool:
        """Return whether a client is registered at its present address, and no other ready node has its name.

        Until the servers notice that a replaced client is dead, its name stays with the dead client.
        """
        known = self.world.nodes[client.setup.region].values()
        ready = [node.setup for node in known if node.setup.name == client.setup.name and node.status == nodes.READY]
        return ready == [client.setup]

    def with_servers(self, setup: Setup) -> Setup:
        """Return a setup that has the present addresses of the servers."""
        return introduced(setup, [server.setup for server in self.servers()])

    def misroute(self, address: str, region: str) -> None:
        """Let an address lead to another cluster. The first call decides the region of that cluster."""
        self.start_other(region)
        self.misrouted.add(address)

    def start_other(self, region: str) -> Cluster:
        """Return the other cluster. The first call starts it, and decides its region."""
        if self.other is None:
            self.other = _api(other_cluster(region, self.history.has_acl, self.world.now))
        return self.other.cluster

    @property
    def has_other_region(self) -> bool:
        """Whether there is another cluster, and its region is not that of the monitored cluster."""
        return self.other is not None and self.other.cluster.world.nodes.keys() != self.world.nodes.keys()

    def has_name_of_server(self, agent: Agent) -> bool:
        """Return whether an agent has the name of a server, also of one whose machine is gone."""
        return agent.setup.member in self.world.agents

    def is_reachable(self, agent: Agent) -> bool:
        """Return whether an agent runs, and the exporter can reach it at its address."""
        return agent.is_running and agent.name not in self.cut_off and address_of(agent.setup) not in self.misrouted

    def has_failing_endpoint(self, agent: Agent) -> bool:
        return any(name == agent.name for name, _path in self.failing)

    def listeners(self, address: str) -> list[Listener] | NoListener:
        """Return who may accept a connection of the exporter. Only the load balancer has a choice."""
        if self.other:
            others = [Listener(self.other, agent) for agent in self.other.cluster.world.agents.values()]
            if address in self.misrouted:
                return others[:1]
            if found := [each for each in others if address_of(each.agent.setup) == address]:
                return found
        if address == BALANCER:
            backends = [Listener(self.api, server) for server in self.servers() if server.is_running]
            return backends or NoListener.REFUSED
        if address == TUNNEL:
            first = self.servers()[0]
            return [Listener(self.api, first)] if first.accepts_connections else NoListener.REFUSED
        agent = next((agent for agent in self.agents() if address_of(agent.setup) == address), None)
        if agent is None or agent.name in self.cut_off:
            return NoListener.DROPPED
        return [Listener(self.api, agent)] if agent.accepts_connections else NoListener.REFUSED


def _api(cluster: Cluster) -> NomadApi:
    return NomadApi(cluster, Acl({MONITOR: MONITORING, JOB_READER: JOB_READING}))
