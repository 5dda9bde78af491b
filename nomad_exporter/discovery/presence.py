"""Presence: what the exporter's own polls show about the discovered agents, whatever the servers say of them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.verdicts.server_health import is_unresponsive


@dataclass(frozen=True, slots=True)
class Presence:
    """Who answers at the addresses that are polled."""

    answering: Mapping[Address, str] = field(default_factory=dict)
    """The ID of the discovered agent that still answers at each address."""
    unexpected_nodes: Mapping[Address, str] = field(default_factory=dict)
    """The node ID that answers at an address in place of the discovered agent."""
    unexpected_servers: Mapping[Address, str] = field(default_factory=dict)
    """The same for Raft IDs."""
    silent: frozenset[Address] = frozenset()
    """The addresses at which the monitored agent does not respond."""
    never_reached: frozenset[str] = frozenset()
    """The IDs of the discovered agents that do not respond, and have never done so."""

    def is_answering(self, agent_id: str, address: Address | None) -> bool:
        """Return whether the agent with this Raft ID or node ID answers at an address."""
        if address is None:
            return False
        known = (self.answering, self.unexpected_nodes, self.unexpected_servers)
        return any(ids.get(address) == agent_id for ids in known)


def find_presence(polled: Iterable[Snapshot]) -> Presence:
    """Return what the newest polls show."""
    answering = {}
    unexpected_nodes = {}
    unexpected_servers = {}
    silent = set()
    never_reached = set()
    for snapshot in polled:
        address = snapshot.agent.address
        if is_unresponsive(snapshot):
            silent.add(address)
            if snapshot.agent.is_discovered and not snapshot.roles:
                never_reached.add(snapshot.agent.id)
        if not snapshot.agent.is_discovered or not _responds(snapshot):
            continue
        if other := snapshot.other_agent:
            unexpected_nodes[address] = other.node_id
            if other.member:
                unexpected_servers[address] = other.member.id
        elif not _may_be_stranger(snapshot):
            answering[address] = snapshot.agent.id
    return Presence(answering, unexpected_nodes, unexpected_servers, frozenset(silent), frozenset(never_reached))


def _responds(snapshot: Snapshot) -> bool:
    """Return whether a Nomad agent responds at the address. One poll that times out does not change that."""
    health = snapshot[HEALTH]
    if health.failure is None:
        return health.answer is not None
    if health.failure.reason is FailureReason.TIMEOUT:
        return health.answer is not None and snapshot.consecutive_failures <= 1
    return health.failure.reason is FailureReason.OTHER_AGENT


def _may_be_stranger(snapshot: Snapshot) -> bool:
    """Return whether a new process at the address rejects the token, as an agent of another cluster would."""
    agent_self = snapshot[SELF]
    is_rejected = agent_self.failure is not None and agent_self.failure.reason is FailureReason.UNAUTHORIZED
    return is_rejected and (agent_self.answer is None or snapshot.history.may_have_restarted)
