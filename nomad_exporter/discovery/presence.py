"""Presence: what the exporter's own polls show about the discovered agents, whatever the servers say of them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF


@dataclass(frozen=True, slots=True)
class Presence:
    """Who answers at the addresses that are polled."""

    expected_agents: Mapping[Address, str] = field(default_factory=dict)
    """The ID of each discovered agent that still answers at its address."""
    unexpected_nodes: Mapping[Address, str] = field(default_factory=dict)
    """The node ID of an agent that answers at the address of another discovered agent."""
    unexpected_servers: Mapping[Address, str] = field(default_factory=dict)
    """The Raft ID of a server that answers at the address of another discovered agent."""
    unresponsive: frozenset[Address] = frozenset()
    """The addresses at which the monitored agent does not respond."""
    never_reached: frozenset[str] = frozenset()
    """The IDs of the discovered agents that do not respond, and have never responded."""
    with_server: frozenset[Address] = frozenset()
    """The addresses at which a server responds, even if it is not the server that discovery expects."""
    unidentified: frozenset[Address] = frozenset()
    """The addresses of the ``expected_agents`` that are polled without their token, and so cannot tell their ID."""

    def without_taken(self, nodes: Iterable[Node]) -> Presence:
        """Return the presence in which an unidentified answer does not count if a running node has that host.

        A reinstalled machine would otherwise keep its dead node alive, and its new node would never be polled.
        """
        if not self.unidentified:
            return self
        hosts = {node.address for node in nodes if not node.is_silent}
        taken = {address for address in self.unidentified if address.host in hosts}
        expected = {address: id_ for address, id_ in self.expected_agents.items() if address not in taken}
        return replace(self, expected_agents=expected)

    def is_answering(self, agent_id: str, address: Address | None) -> bool:
        """Return whether the agent with this Raft ID or node ID answers at an address."""
        if address is None:
            return False
        return (
            self.expected_agents.get(address) == agent_id
            or self.unexpected_nodes.get(address) == agent_id
            or self.unexpected_servers.get(address) == agent_id
        )


def find_presence(polled: Iterable[Snapshot]) -> Presence:
    """Return who answers at which address, according to the newest polls."""
    expected_agents = {}
    unexpected_nodes = {}
    unexpected_servers = {}
    unresponsive = set()
    never_reached = set()
    with_server = set()
    unidentified = set()
    for snapshot in polled:
        agent = snapshot.agent
        if is_unresponsive(snapshot):
            unresponsive.add(agent.address)
            # Every answer has the roles of the agent, so an agent without roles has never answered.
            if agent.is_discovered and not snapshot.roles:
                never_reached.add(agent.id)
        if not agent.is_discovered or not _does_nomad_respond(snapshot):
            continue
        other_agent = snapshot.other_agent
        if Role.SERVER in (other_agent.roles if other_agent else snapshot.roles):
            with_server.add(agent.address)
        if agent.is_token_withheld and not agent.is_client:
            # Without a token, a server cannot say who it is. If one responds, the next round sends the token.
            continue
        if other_agent:
            unexpected_nodes[agent.address] = other_agent.node_id
            if other_agent.member:
                unexpected_servers[agent.address] = other_agent.member.id
        elif not _may_be_of_other_cluster(snapshot):
            expected_agents[agent.address] = agent.id
            if agent.is_token_withheld:
                unidentified.add(agent.address)
    return Presence(
        expected_agents,
        unexpected_nodes,
        unexpected_servers,
        frozenset(unresponsive),
        frozenset(never_reached),
        frozenset(with_server),
        frozenset(unidentified),
    )


def _does_nomad_respond(snapshot: Snapshot) -> bool:
    """Return whether any Nomad agent responds at the polled address. A single poll that times out is tolerated."""
    health = snapshot[HEALTH]
    if health.failure is None:
        return health.answer is not None
    if health.failure.reason is FailureReason.TIMEOUT:
        return health.answer is not None and snapshot.consecutive_failures <= 1
    # An agent other than the expected agent is still a Nomad agent.
    return health.failure.reason is FailureReason.OTHER_AGENT


def _may_be_of_other_cluster(snapshot: Snapshot) -> bool:
    """Return whether a new process at the address rejects the token, as an agent of another cluster would."""
    self_polls = snapshot[SELF]
    is_token_rejected = self_polls.failure is not None and self_polls.failure.reason is FailureReason.UNAUTHORIZED
    return is_token_rejected and (self_polls.answer is None or snapshot.history.may_have_restarted)
