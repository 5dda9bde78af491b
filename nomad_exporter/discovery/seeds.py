"""Seeds: what the agent at a configured address says of itself and of its servers."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.discovery.round import RoundContext, Unanswered
from nomad_exporter.discovery.trust import Refusal, Seed, admit, certificate_name
from nomad_exporter.nomad.agent import Address, Agent, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Member, RaftServer, Role
from nomad_exporter.nomad.sources import MEMBERS, SELF

DEFAULT_PORT_OFFSET = 4646 - 4647
"""Nomad's default HTTP port minus its default RPC port."""

DEFAULT_REGION = "global"


class SeedInfo(NamedTuple):
    """A seed, and what its agent has answered. The other agents of its region are assumed to be set up like it."""

    seed: Seed
    region: str
    advertised: Address
    """The address of the HTTP API that the agent advertises."""
    port_offset: int
    """The agent's HTTP port minus its RPC port."""
    answer: AgentSelf = AgentSelf(frozenset())
    gossip: tuple[Member, ...] = ()
    """The servers of the region in the agent's gossip. A client forwards this question to one of its servers."""

    @property
    def address(self) -> Address:
        """The configured address of the seed."""
        return self.seed.agent.address

    @property
    def rules(self) -> Hashable:
        """What selects and admits agents. It is the same whichever agent answers behind a load balancer."""
        return self.seed, self.advertised.scheme, self.advertised.port, self.advertised.is_local

    @property
    def server_ids(self) -> frozenset[str]:
        """The IDs of all servers that the agent knows, from gossip and from Raft."""
        # After a restart, a server may have only itself in gossip, but it still has its Raft configuration.
        return server_identifiers((*self.gossip, *(self.answer.configuration or ())))

    @property
    def has_cluster(self) -> bool:
        """Whether the agent belongs to a cluster. A new server does not until it has a Raft configuration."""
        return self.answer.member is None or bool(self.answer.configuration)

    def admit(self, role: Role, address: Address | None) -> Agent | Refusal:
        """Return the agent of the seed's region at a discovered address, or why it must not be contacted."""
        return admit(self.seed, self.advertised, self.region, role, address)


def server_identifiers(servers: Iterable[Member | RaftServer]) -> frozenset[str]:
    """Return the Raft IDs of servers. Two lists are of the same cluster if they share an ID."""
    # Below Raft protocol 3, the Raft configuration has addresses for IDs. An address is no identity.
    return frozenset(server.id for server in servers if server.id and server.id != server.address)


def ask_seed(seed: Seed, known: SeedInfo | None, context: RoundContext) -> SeedInfo:
    """Ask a seed for its region, its ports and its servers; ``known`` is what it said before. Raises Unanswered."""
    agent, answer = _ask_self((known.seed if known else seed).agent, context)
    advertised = advertised_address("https" if answer.tls_http else "http", answer.http_address)
    if advertised is None or not answer.region:
        detail = "the agent reports no region, or no usable address"
        raise Unanswered(Failure(FailureReason.DECODE, detail, remedy="Set advertise.http, or name another agent."))
    if agent.region not in ("", answer.region):
        detail = f"the agent is not in the region {agent.region}"
        remedy = "Correct the region or the address of the seed."
        raise Unanswered(Failure(FailureReason.OTHER_AGENT, detail, remedy=remedy))
    rpc = advertised_address("http", answer.rpc_address)
    offset = advertised.port - rpc.port if rpc else DEFAULT_PORT_OFFSET
    with context.connect(agent) as wire:
        members = context.ask(wire, MEMBERS).members
    gossip = tuple(member for member in members if member.region == answer.region)
    return SeedInfo(replace(seed, agent=agent), answer.region, advertised, offset, answer, gossip)


def _ask_self(agent: Agent, context: RoundContext) -> tuple[Agent, AgentSelf]:
    """Return the agent with the TLS server name that its certificate has, and its answer. Raises Unanswered."""
    # Nomad's certificates usually lack the address, so the names of both roles are tried unless one is configured.
    attempts = [agent]
    if not agent.tls.server_name:
        for role in Role:
            name = certificate_name(role, agent.region or DEFAULT_REGION)
            attempts.append(replace(agent, tls=replace(agent.tls, server_name=name)))
    failures = []
    for attempt in attempts:
        try:
            with context.connect(attempt) as wire:
                return attempt, context.ask(wire, SELF)
        except Unanswered as error:
            if not error.failure.is_wrong_name:
                raise
            failures.append(error.failure)
    raise Unanswered(failures[0])
