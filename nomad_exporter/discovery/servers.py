"""The servers of a region, according to every agent that knows them, and the addresses of their HTTP APIs.

One agent's silence about a server proves nothing: with a wrong gossip key, an agent knows only itself. So the gossip
of the agent that discovery asked is joined with that of the monitored servers, and with the Raft configuration.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.round import MAX_SERVERS, RoundContext
from nomad_exporter.discovery.seeds import DEFAULT_PORT_OFFSET, SeedInfo
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nomad.agent import Address, Agent, Registration, advertised_address
from nomad_exporter.nomad.models import AgentSelf, Member, RaftServer, Role, ServerKey, is_same_server, server_key
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.verdicts.server_health import is_unresponsive


class Server(NamedTuple):
    """A server of a region."""

    member: Member
    address: Address | None
    """The address of its HTTP API, which may be a guess; None if no address is usable."""


@dataclass(frozen=True, slots=True)
class Servers:
    """The servers of a region."""

    by_name: Mapping[str, Server] = field(default_factory=dict)
    """The servers whose names are known, by their names in gossip."""
    voters: frozenset[ServerKey] = frozenset()
    """The voters of the Raft configuration, also those that gossip lacks."""

    @property
    def members(self) -> list[Member]:
        return [server.member for server in self.by_name.values()]

    def has_voter(self, registration: Registration) -> bool:
        """Return whether the Raft configuration has this server as a voter."""
        return not self.voters.isdisjoint(registration.server_keys)


def server_registration(member: Member) -> Registration:
    """Return what gossip reports about a server."""
    return Registration(
        Role.SERVER,
        member.id,
        member.name,
        status=member.status,
        rpc_address=member.address,
        datacenter=member.datacenter,
        version=member.build,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerSearch:
    """One round's search for the servers of a region."""

    seeds: Sequence[SeedInfo]
    """The seeds of the region. The settings of the first one apply."""
    answers: Sequence[AgentSelf]
    """What the seeds have answered to ``self`` in this round."""
    known: Servers
    """The result of the round before."""
    own_ids: frozenset[str]
    """The IDs of the servers that belong to the region. No other server is a witness."""
    presence: Presence
    context: RoundContext

    def run(self, gossip: Sequence[Member]) -> Servers:
        """Return the servers, given the ``gossip`` of the agent that this round has asked."""
        witnesses = self._find_witnesses()
        answers = [*self.answers, *(answer for witness in witnesses if (answer := witness.server_answer))]
        members = _join_gossip([gossip, *map(self._reported_members, witnesses)])
        servers = {member.name: Server(member, self._locate(member)) for member in members}
        voters = _newest_voters(answers) or self._ask_for_voters(servers.values())
        unnamed = [voter for voter in voters if not any(is_same_server(voter, member) for member in members)]
        for voter in unnamed[:MAX_SERVERS]:
            if server := self._ask_for_name(voter):
                servers[server.member.name] = server
        return Servers(servers, frozenset(map(server_key, voters)))

    def _find_witnesses(self) -> list[Snapshot]:
        """Return the monitored servers of the region that still answer; those that reach a leader come first."""
        witnesses = []
        for snapshot in self.context.polled:
            answer = snapshot.server_answer
            is_ours = answer is not None and answer.member is not None and answer.member.id in self.own_ids
            if is_ours and not snapshot[SELF].failure and not is_unresponsive(snapshot):
                witnesses.append(snapshot)
        now = self.context.clock()
        return sorted(witnesses, key=lambda witness: (not witness.reaches_leader, witness[MEMBERS].age(now)))

    def _reported_members(self, witness: Snapshot) -> list[Member]:
        """Return the servers of the region according to a monitored server."""
        answer = witness.server_answer
        if answer is None or answer.member is None:
            return []
        gossip = witness[MEMBERS].answer
        # Until the next poll of self, another agent may answer at the address. Its gossip lacks this server.
        is_own_gossip = gossip is not None and any(member.id == answer.member.id for member in gossip.members)
        members = gossip.members if gossip and is_own_gossip and not witness[MEMBERS].failure else (answer.member,)
        return [member for member in members if member.region == self.seeds[0].region]

    def _ask_for_voters(self, servers: Iterable[Server]) -> Sequence[RaftServer]:
        """Return the voters according to the first server that answers. A client as seed does not know them."""
        alive = [server for server in servers if server.member.status == "alive"]
        for member, address in alive[:MAX_SERVERS]:
            agent = self._listed_agent(member, address) or self.seeds[0].admit(Role.SERVER, address)
            answer = self._ask(agent)
            if answer and is_answer_of(server_registration(member), answer):
                return answer.voters
        return ()

    def _ask_for_name(self, voter: RaftServer) -> Server | None:
        """Return a voter that gossip lacks as it describes itself; None if it does not answer."""
        for address in self._guess_addresses(voter.address):
            answer = self._identify(address)
            if answer and answer.member and is_same_server(voter, answer.member):
                return Server(answer.member, address)
        return None

    def _locate(self, member: Member) -> Address | None:
        """Return the address of a server's HTTP API. If several are possible, ask which of them is the server's."""
        addresses = self._possible_addresses(member)
        if not addresses:
            return None
        likeliest = addresses[0]
        if len(addresses) == 1 or member.status != "alive" or self._listed_agent(member, likeliest):
            return likeliest
        if self.presence.is_answering(member.id, likeliest):
            return likeliest
        for address in addresses:
            answer = self._identify(address)
            if answer and is_answer_of(server_registration(member), answer):
                return address
        return likeliest

    def _possible_addresses(self, member: Member) -> list[Address]:
        """Return where the HTTP API of a server may be, the likeliest address first."""
        addresses = self._guess_addresses(member.address)
        # Only a server that has answered as a seed has told its address.
        addresses += [seed.advertised for seed in self.seeds if seed.answer.member and seed.answer.name == member.name]
        old = self.known.by_name.get(member.name)
        has_stayed = old is not None and old.member.address == member.address
        if old and old.address and has_stayed and old.address.scheme == self.seeds[0].advertised.scheme:
            addresses.insert(0, old.address)
        return list(dict.fromkeys(addresses))

    def _guess_addresses(self, rpc_address: str) -> list[Address]:
        """Return the likely HTTP addresses of the server with this RPC address. Nomad does not publish the port."""
        host, _, port = rpc_address.rpartition(":")
        if not (port.isascii() and port.isdecimal()):
            return []
        # Servers that share a machine usually move all their ports by the same number.
        offsets = dict.fromkeys((*(seed.port_offset for seed in self.seeds), DEFAULT_PORT_OFFSET))
        scheme = self.seeds[0].advertised.scheme
        guesses = (advertised_address(scheme, f"{host}:{int(port) + offset}") for offset in offsets)
        return [address for address in guesses if address]

    def _listed_agent(self, member: Member, address: Address | None) -> Agent | None:
        """Return the listed agent that is the same as a server, whose name may or may not include the region."""
        registration = server_registration(member)
        short_name = member.name.removesuffix(f".{member.region}")
        listed = self.context.listed_agents
        return listed.find(registration, short_name, address) or listed.find(registration, member.name, address)

    def _identify(self, address: Address) -> AgentSelf | None:
        """Return who answers at the possible address of a server; None if nobody does, or if it is not trusted."""
        return self._ask(self.seeds[0].admit(Role.SERVER, address))

    def _ask(self, agent: Agent | Refusal) -> AgentSelf | None:
        if isinstance(agent, Refusal):
            return None
        answer = self.context.identify(agent)
        return answer if isinstance(answer, AgentSelf) else None


def _join_gossip(reports: Iterable[Iterable[Member]]) -> list[Member]:
    """Return each member as the first report has it, or as a later one has it if the first says that it has failed."""
    members: dict[str, Member] = {}
    for report in reports:
        for member in report:
            known = members.get(member.name)
            # "Failed" only means that this one witness does not reach the member.
            if known is None or (known.status == "failed" and member.status != "failed"):
                members[member.name] = member
    return list(members.values())


def _newest_voters(answers: Sequence[AgentSelf]) -> list[RaftServer]:
    """Return the voters according to the servers that know a leader, or according to all if none does."""
    current = [answer for answer in answers if answer.leader_address] or answers
    return list(dict.fromkeys(voter for answer in current for voter in answer.voters))
