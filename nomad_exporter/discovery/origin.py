"""The origin of a region: what its seed says of itself, from which the addresses of the other agents follow."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from nomad_exporter.discovery.round import Round, Unanswered
from nomad_exporter.discovery.trust import Seed, admit, certificate_name
from nomad_exporter.nomad.agent import Address, Agent, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Member, RaftServer, Role
from nomad_exporter.nomad.sources import MEMBERS, SELF

DEFAULT_PORT_OFFSET = 4646 - 4647


DEFAULT_REGION = "global"

MAX_SERVERS = 7
"""How many discovered servers are asked in turn."""


class Origin(NamedTuple):
    """A seed, and what its agent says of itself. The other agents of its region are assumed to be like it."""

    seed: Seed
    region: str
    advertised: Address
    port_offset: int
    """The HTTP port of a server minus its RPC port."""
    peers: frozenset[str] = frozenset()
    """The ``marks`` of the servers that it knows."""

    @property
    def rules(self) -> Hashable:
        """What selects and admits agents; it is the same whichever agent answers behind a load balancer."""
        return self.seed, self.advertised.scheme, self.advertised.port, self.advertised.is_local

    def server_address(self, member: Member) -> Address | None:
        """Return the address of a server's HTTP API."""
        # No endpoint tells the port. Servers that share a machine usually move all their ports by the same number.
        host, _, port = member.address.rpartition(":")
        http = int(port) + self.port_offset if port.isdecimal() else 0
        return advertised_address(self.advertised.scheme, f"{host}:{http}")


def find_origin(seed: Seed, known: Origin | None, means: Round) -> Origin:
    """Ask a seed for its region and its ports; ``known`` is what it said before. Raises Unanswered."""
    agent, answer = _ask_self((known.seed if known else seed).agent, means)
    advertised = advertised_address("https" if answer.tls_http else "http", answer.http_address)
    if advertised is None or not answer.region:
        raise _unusable(
            "the agent reports no region, or no usable address", "Set advertise.http, or name another agent."
        )
    if agent.region not in ("", answer.region):
        raise _unusable(f"the agent is not in the region {agent.region}", "Correct its region or its address.")
    rpc = advertised_address("http", answer.rpc_address)
    offset = advertised.port - rpc.port if rpc else DEFAULT_PORT_OFFSET
    # Not the gossip of a server: after its start, it has only itself there.
    peers = marks((answer.configuration or ()) if answer.member else _ask_servers(agent, answer.region, means))
    origin = Origin(replace(seed, agent=agent), answer.region, advertised, offset, peers)
    if answer.member and origin.server_address(answer.member) == agent.address:
        return origin
    return origin._replace(port_offset=known.port_offset) if known else _confirm_port(origin, answer, means)


def _ask_self(agent: Agent, means: Round) -> tuple[Agent, AgentSelf]:
    """Return the agent with the name in its certificate, and its answer. Nomad's certificates have no address."""
    names = [certificate_name(role, agent.region or DEFAULT_REGION) for role in Role if not agent.tls.server_name]
    failures = []
    for named in (agent, *(replace(agent, tls=replace(agent.tls, server_name=name)) for name in names)):
        try:
            with means.connect(named) as wire:
                return named, means.ask(wire, SELF)
        except Unanswered as error:
            if not error.failure.is_wrong_name:
                raise
            failures.append(error.failure)
    raise Unanswered(failures[0])


def _ask_servers(agent: Agent, region: str, means: Round) -> list[Member]:
    with means.connect(agent) as wire:
        return [member for member in means.ask(wire, MEMBERS).members if member.region == region]


def marks(servers: Iterable[Member | RaftServer]) -> frozenset[str]:
    """Return the IDs and the RPC addresses of servers; two lists of one cluster share some."""
    return frozenset(mark for server in servers for mark in (server.id, server.address) if mark)


def _confirm_port(origin: Origin, own: AgentSelf, means: Round) -> Origin:
    """Return the origin with a port offset at which a server answers: with a wrong one, all would seem dead."""
    alive = [each for each in _ask_servers(origin.seed.agent, origin.region, means) if each.status == "alive"]
    alive.sort(key=lambda member: member.name != own.name)
    failures = []
    for member, offset in product(alive[:MAX_SERVERS], dict.fromkeys((origin.port_offset, DEFAULT_PORT_OFFSET))):
        guess = origin._replace(port_offset=offset)
        server = admit(origin.seed, origin.advertised, origin.region, Role.SERVER, guess.server_address(member))
        if isinstance(server, Agent):
            try:
                with means.connect(server) as wire:
                    if means.half().ask(wire, SELF).name == member.name:
                        return guess
            except Unanswered as error:
                failures.append(
                    replace(
                        error.failure, detail=f"no server answers, such as {server.address}: {error.failure.detail}"
                    )
                )
    if failures:
        raise Unanswered(replace(failures[0], remedy=_NAME_A_SERVER if failures[0].counts_as_lost_voter else ""))
    return origin


_NAME_A_SERVER = (
    "Name a server at its address in gossip (nomad server members). If the exporter cannot reach the HTTP API there, "
    "list the agents in --config.file."
)


def _unusable(detail: str, remedy: str) -> Unanswered:
    return Unanswered(Failure(FailureReason.DECODE, detail, remedy=remedy))
