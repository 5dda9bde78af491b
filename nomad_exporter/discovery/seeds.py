"""Seeds: what the agent at a configured address says about itself and about its servers."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.identity import Identity
from nomad_exporter.discovery.round import DiscoveryError, RoundContext
from nomad_exporter.discovery.trust import Grant, Refusal, Seed, admit, certificate_name
from nomad_exporter.nomad.agent import Address, Agent, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake
from nomad_exporter.nomad.models import AgentSelf, Member, RaftServer, Role
from nomad_exporter.nomad.sources import MEMBERS, SELF, A, AgentSource

DEFAULT_PORT_OFFSET = 4646 - 4647
"""Nomad's default HTTP port minus its default RPC port."""

DEFAULT_REGION = "global"

_NO_REGION_OR_ADDRESS = Failure(
    FailureReason.DECODE,
    "the agent reports no region, or no usable address",
    remedy="Set advertise.http, or name another agent.",
)


class SeedInfo(NamedTuple):
    """A seed, and what the agent behind it has answered.

    Discovery assumes that the other agents of the region have the same scheme and ports as this agent.
    """

    seed: Seed
    """The configured seed. If no TLS server name is configured, the seed has the name that discovery found to work."""
    region: str
    advertised: Address
    """The address of the HTTP API that the agent advertises."""
    port_offset: int
    """The agent's HTTP port minus its RPC port."""
    answer: AgentSelf = AgentSelf(frozenset())
    """The agent's answer to ``self``."""
    gossip: tuple[Member, ...] = ()
    """The servers of the region in the agent's gossip. A client forwards this question to one of its servers."""
    federated_regions: frozenset[str] = frozenset()
    """All regions that have a living server in the agent's gossip."""
    identity: Identity = Identity()
    """Which agents have answered in this round and in earlier rounds."""

    @property
    def address(self) -> Address:
        """The configured address of the seed."""
        return self.seed.agent.address

    @property
    def rules(self) -> Hashable:
        """Everything that decides which agents are selected and admitted, as a key for caches.

        The advertised host is left out, so that the key is the same whichever agent answers behind a load balancer.
        """
        return self.seed, self.advertised.scheme, self.advertised.port, self.advertised.is_local

    @property
    def server_ids(self) -> frozenset[str]:
        """The IDs of all servers that the agent knows, from gossip and from Raft."""
        # After a restart, a server may have only itself in gossip, but it still has its Raft configuration.
        raft_servers = self.answer.configuration or ()
        return server_identifiers(self.gossip) | server_identifiers(raft_servers)

    @property
    def has_cluster(self) -> bool:
        """Whether the agent belongs to a cluster. A new server belongs to none until it has a Raft configuration."""
        is_client = self.answer.member is None
        return is_client or bool(self.answer.configuration)

    def admit(self, role: Role, address: Address | None, grant: Grant = Refusal.TOKEN_UNTESTED) -> Agent | Refusal:
        """Return the agent of the seed's region at a discovered address, or why it must not be contacted."""
        return admit(self.seed, self.advertised, self.region, role, address, grant)


def server_identifiers(servers: Iterable[Member | RaftServer]) -> frozenset[str]:
    """Return the Raft IDs of servers. Two lists of servers describe the same cluster if they share an ID."""
    # Below Raft protocol 3, the Raft configuration has addresses in place of IDs. Another cluster can reuse an address.
    return frozenset(server.id for server in servers if server.id and server.id != server.address)


def ask_seed(seed: Seed, previous: SeedInfo | None, context: RoundContext) -> SeedInfo:
    """Ask a seed for its region, its ports and its servers. Raises DiscoveryError.

    ``previous`` is what the seed answered in an earlier round. It has the TLS server name that worked then.
    """
    agent, answer = ask_first_that_fits(tls_attempts(seed, previous), SELF, context)
    advertised = advertised_address("https" if answer.tls_http else "http", answer.http_address)
    if advertised is None or not answer.region:
        raise DiscoveryError(_NO_REGION_OR_ADDRESS)
    if agent.region and agent.region != answer.region:
        detail = f"the agent is not in the region {agent.region}"
        remedy = "Correct the region or the address of the seed."
        raise DiscoveryError(Failure(FailureReason.OTHER_AGENT, detail, remedy=remedy))
    with context.connect(agent) as transport:
        members = context.ask(transport, MEMBERS.poll).members
    identity = previous.identity if previous else Identity()
    return SeedInfo(
        seed=replace(seed, agent=agent),
        region=answer.region,
        advertised=advertised,
        port_offset=_port_offset(advertised, answer),
        answer=answer,
        gossip=tuple(member for member in members if member.region == answer.region),
        federated_regions=frozenset(member.region for member in members if member.region and member.status == "alive"),
        identity=identity.after(answer),
    )


def _port_offset(http_address: Address, answer: AgentSelf) -> int:
    """Return an agent's HTTP port minus its RPC port, or Nomad's default if the agent reports no RPC address."""
    rpc_address = advertised_address("http", answer.rpc_address)
    if rpc_address is None:
        return DEFAULT_PORT_OFFSET
    return http_address.port - rpc_address.port


def tls_attempts(seed: Seed, previous: SeedInfo | None) -> list[Agent]:
    """Return the seed's agent once for each TLS server name to try. The name that worked before comes first."""
    agent = seed.agent
    attempts = []
    if previous:
        attempts.append(previous.seed.agent)
    attempts.append(agent)
    # Nomad's certificates usually lack the address. So unless a name is configured, try the name of each role, too.
    if not agent.tls.server_name:
        for role in Role:
            name = certificate_name(role, agent.region or DEFAULT_REGION)
            attempts.append(replace(agent, tls=replace(agent.tls, server_name=name)))
    return list(dict.fromkeys(attempts))


def ask_first_that_fits(attempts: Iterable[Agent], source: AgentSource[A], context: RoundContext) -> tuple[Agent, A]:
    """Return the first attempt whose TLS server name fits, and its answer to ``source``. Raises DiscoveryError."""
    failures = []
    for attempt in attempts:
        try:
            with context.connect(attempt) as transport:
                return attempt, context.ask(transport, source.poll)
        except DiscoveryError as error:
            if error.failure.mistake is not Mistake.WRONG_NAME:
                raise
            failures.append(error.failure)
    raise DiscoveryError(failures[0])
