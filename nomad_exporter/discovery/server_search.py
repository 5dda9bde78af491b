"""The search for the servers of a region, and for the addresses of their HTTP APIs.

One agent's silence about a server proves nothing: with a wrong gossip key, an agent knows only itself. So the search
combines the gossip of the agent that discovery asked, the gossip of the monitored servers, and the Raft configuration.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass, replace

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.inventory import Server, Servers, server_registration
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.round import MAX_SERVERS, DiscoveryError, RoundContext
from nomad_exporter.discovery.seeds import DEFAULT_PORT_OFFSET, SeedInfo
from nomad_exporter.discovery.trust import Refusal, may_leak_to_client, without_token
from nomad_exporter.nomad.agent import Address, Agent, advertised_address
from nomad_exporter.nomad.models import AgentSelf, Member, RaftServer, Role, is_same_server, server_key
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF

FAILED_SERVER_TIMEOUT = 1.0
"""How many seconds a failed or left server without a vote has to show that it runs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerSearch:
    """One round's search for the servers of a region."""

    seeds: Sequence[SeedInfo]
    """The seeds of the region."""
    seed_answers: Sequence[AgentSelf]
    """What the seeds have answered to ``self`` in this round."""
    previous: Servers
    """The result of the previous round."""
    known_ids: frozenset[str]
    """The IDs of the servers that belong to the region. The search ignores what any other server says."""
    presence: Presence
    context: RoundContext

    @property
    def first_seed(self) -> SeedInfo:
        """The seed whose settings and rules apply to the servers."""
        return self.seeds[0]

    def run(self, gossip: Sequence[Member]) -> Servers:
        """Return the servers of the region. ``gossip`` comes from the agent that this round has asked."""
        answers = list(self.seed_answers)
        member_lists = [gossip]
        for snapshot in self._monitored_servers():
            if snapshot.server_answer:
                answers.append(snapshot.server_answer)
            member_lists.append(self._members_known_to(snapshot))

        members = _merge_gossip(member_lists)
        servers = {member.name: Server(member, self._find_address(member)) for member in members}
        voters = _reported_voters(answers) or self._ask_for_voters(servers.values())
        for voter in _voters_outside_gossip(voters, members)[:MAX_SERVERS]:
            server = self._identify_voter(voter)
            if server:
                servers[server.member.name] = server
        for name in find_old_names(servers.values(), self.previous.by_name, self._is_answering):
            del servers[name]
        found = Servers(servers, frozenset(server_key(voter) for voter in voters))
        # Most failed servers are dead, and their timeouts must leave time for the rest of the round.
        hurried = replace(self.context.with_half_the_time(), timeout=FAILED_SERVER_TIMEOUT)
        found = replace(self, context=hurried).with_cut_off_servers(found)
        listed = {name for name, server in found.by_name.items() if self._listed_agent(*server)}
        return with_missing_servers(found, self.previous, listed)

    def with_cut_off_servers(self, found: Servers) -> Servers:
        """Return the servers, after asking those that have lost their votes whether they are only cut off."""
        polled_addresses = {snapshot.agent.address for snapshot in self.context.polled}
        by_name = dict(found.by_name)
        for name, server in found.by_name.items():
            may_be_missing = found.is_short and name not in self.previous.replaced
            if server.member.status == "left" and not may_be_missing:
                continue
            if found.has_lost_vote(server.member) and server.address not in polled_addresses:
                answer = self._ask_server(server)
                if answer and answer.member:
                    by_name[name] = Server(answer.member, server.address)
        return replace(found, by_name=by_name)

    def _is_answering(self, server: Server) -> bool:
        """Return whether a server answers with its own name and ID, in its polls or else when it is asked now."""
        registration = server_registration(server.member)
        answers = [snapshot.server_answer for snapshot in self._monitored_servers()]
        if any(answer and is_answer_of(registration, answer) for answer in answers):
            return True
        # Gossip lists a member as left for a day. Asking its dead address would delay every round.
        return server.member.status != "left" and self._ask_server(server) is not None

    def _monitored_servers(self) -> list[Snapshot]:
        """Return the monitored servers of the region that still answer.

        Servers that reach a leader come first. Among equals, the server with the newest gossip comes first.
        """
        servers = []
        for snapshot in self.context.polled:
            answer = snapshot.server_answer
            if answer is None or answer.member is None or answer.member.id not in self.known_ids:
                continue
            if not snapshot[SELF].failure and not is_unresponsive(snapshot):
                servers.append(snapshot)
        now = self.context.clock()
        return sorted(servers, key=lambda server: (not server.reaches_leader, server[MEMBERS].age(now)))

    def _members_known_to(self, server: Snapshot) -> list[Member]:
        """Return the servers of the region according to a monitored server. Without usable gossip, it knows itself."""
        answer = server.server_answer
        if answer is None or answer.member is None:
            return []
        members: Sequence[Member] = [answer.member]
        gossip = server[MEMBERS].answer
        if gossip and not server[MEMBERS].failure:
            # Another agent may have taken the address since the last poll of self. Its gossip would lack this server.
            is_own_gossip = any(member.id == answer.member.id for member in gossip.members)
            if is_own_gossip:
                members = gossip.members
        return [member for member in members if member.region == self.first_seed.region]

    def _ask_for_voters(self, servers: Iterable[Server]) -> Sequence[RaftServer]:
        """Return the voters according to the first server that answers.

        This is needed if only clients have answered so far, because a client does not know the voters.
        """
        alive_servers = [server for server in servers if server.member.status == "alive"]
        for server in alive_servers[:MAX_SERVERS]:
            answer = self._ask_server(server)
            if answer:
                return answer.voters
        return ()

    def _ask_server(self, server: Server) -> AgentSelf | None:
        """Request ``self`` from a server. Return None if that fails, or if another agent answers."""
        member, address = server
        listed = self._listed_agent(member, address)
        agent = listed or self.first_seed.admit(Role.SERVER, address)
        if not listed and member.status != "alive" and not self._is_safe_to_ask(agent):
            return None
        answer = self._ask_self(agent)
        if answer and is_answer_of(server_registration(member), answer):
            return answer
        return None

    def _is_safe_to_ask(self, server: Agent | Refusal) -> bool:
        """Return whether the token may be sent to the address of a dead server.

        If a client may have taken over that address, first ask for its health without a token, to see its role.
        """
        if isinstance(server, Refusal):
            return False
        if not may_leak_to_client(server):
            return True
        with self.context.connect(without_token(server)) as transport:
            try:
                health = self.context.with_half_the_time().ask(transport, HEALTH.poll)
            except DiscoveryError:
                return False
        return Role.SERVER in health.roles

    def _identify_voter(self, voter: RaftServer) -> Server | None:
        """Ask a voter that gossip lacks to describe itself. Return None if the voter does not answer."""
        for address in self._guess_addresses(voter.address):
            answer = self._ask_self_at(address)
            if answer and answer.member and is_same_server(voter, answer.member):
                return Server(answer.member, address)
        return None

    def _find_address(self, member: Member) -> Address | None:
        """Return the address of a server's HTTP API. If several addresses are possible, ask who answers at each."""
        addresses = self._possible_addresses(member)
        if not addresses:
            return None
        likeliest = addresses[0]
        if len(addresses) == 1 or member.status != "alive":
            return likeliest
        if self._listed_agent(member, likeliest) or self.presence.is_answering(member.id, likeliest):
            return likeliest
        for address in addresses:
            answer = self._ask_self_at(address)
            if answer and is_answer_of(server_registration(member), answer):
                return address
        return likeliest

    def _possible_addresses(self, member: Member) -> list[Address]:
        """Return where the HTTP API of a server may be, the likeliest address first."""
        addresses = []
        previous_address = self._previous_address(member)
        if previous_address:
            addresses.append(previous_address)
        addresses += self._guess_addresses(member.address)
        # Discovery knows the advertised address of a server only if that server has answered as a seed.
        for seed in self.seeds:
            if seed.answer.member and seed.answer.name == member.name:
                addresses.append(seed.advertised)
        return list(dict.fromkeys(addresses))

    def _previous_address(self, member: Member) -> Address | None:
        """Return the address from the previous round, unless the server has moved or the scheme has changed."""
        server = self.previous.by_name.get(member.name)
        if server is None or server.address is None:
            return None
        has_moved = server.member.address != member.address
        if has_moved or server.address.scheme != self.first_seed.advertised.scheme:
            return None
        return server.address

    def _guess_addresses(self, rpc_address: str) -> list[Address]:
        """Return the likely HTTP addresses of the server with this RPC address. Nomad does not publish the port."""
        host, _, rpc_port = rpc_address.rpartition(":")
        if not (rpc_port.isascii() and rpc_port.isdecimal()):
            return []
        # Servers that share a machine usually move all their ports by the same number.
        offsets = [seed.port_offset for seed in self.seeds]
        offsets.append(DEFAULT_PORT_OFFSET)
        addresses = []
        for offset in offsets:
            address = advertised_address(self.first_seed.advertised.scheme, f"{host}:{int(rpc_port) + offset}")
            if address and address not in addresses:
                addresses.append(address)
        return addresses

    def _listed_agent(self, member: Member, address: Address | None) -> Agent | None:
        """Return the listed agent that is this server. The listed name may or may not include the region."""
        registration = server_registration(member)
        short_name = member.name.removesuffix(f".{member.region}")
        listed = self.context.listed_agents
        return listed.find(registration, short_name, address) or listed.find(registration, member.name, address)

    def _ask_self_at(self, address: Address) -> AgentSelf | None:
        """Request ``self`` at a possible address of a server. Return None if that fails or the address is refused."""
        return self._ask_self(self.first_seed.admit(Role.SERVER, address))

    def _ask_self(self, agent: Agent | Refusal) -> AgentSelf | None:
        """Request ``self`` from an agent. Return None if that fails or the agent is refused."""
        if isinstance(agent, Refusal):
            return None
        outcome = self.context.identify(agent)
        return outcome if isinstance(outcome, AgentSelf) else None


def _merge_gossip(member_lists: Iterable[Iterable[Member]]) -> list[Member]:
    """Return each member once. The first list that has the member wins, unless that list calls the member failed."""
    merged: dict[str, Member] = {}
    for members in member_lists:
        for member in members:
            earlier = merged.get(member.name)
            # "Failed" only means that one agent does not reach the member.
            if earlier is None or (earlier.status == "failed" and member.status != "failed"):
                merged[member.name] = member
    return list(merged.values())


def _reported_voters(answers: Sequence[AgentSelf]) -> list[RaftServer]:
    """Return the voters according to the servers that know a leader. If no server knows a leader, use all answers."""
    answers_with_leader = [answer for answer in answers if answer.leader_address]
    voters: list[RaftServer] = []
    for answer in answers_with_leader or answers:
        voters += answer.voters
    return list(dict.fromkeys(voters))


def _voters_outside_gossip(voters: Iterable[RaftServer], members: Sequence[Member]) -> list[RaftServer]:
    """Return the voters that are no members of gossip. The Raft configuration does not have their names."""
    return [voter for voter in voters if not any(is_same_server(voter, member) for member in members)]


def with_missing_servers(found: Servers, previous: Servers, listed: Set[str] = frozenset()) -> Servers:
    """Return the servers that were ``found``, with each dead server as replaced, as a candidate, or else as missing.

    A server that was replaced in the ``previous`` round stays replaced when another server dies.
    ``listed`` has the gossip names of the servers that the configuration lists, and so expects.

    Gossip lists a server that has died just like a server that was replaced, and forgets both after a day or three. So
    only a count tells them apart: a region is *short* while fewer servers are alive than its ``bootstrap_expect``.

    A server that dies while the exporter watches is missing until the region is no longer short. Of the servers that
    were dead before, no more are missing than the region lacks. If there are more of these, they are only *candidates*.
    """
    dead = {member.name for member in found.members if member.is_given_up}
    without_vote = [member for member in found.members if found.has_lost_vote(member)]
    replaced = previous.replaced & dead
    if not found.is_short:
        left = {member.name for member in found.members if member.status == "left"}
        return replace(found, replaced=replaced | left | {member.name for member in without_vote})

    replaced |= {member.name for member in without_vote if _has_successor(member, found)}
    expected = _expected_servers(previous).keys() | listed
    candidates = frozenset(member.name for member in without_vote) - replaced - expected
    servers = _with_forgotten_servers(replace(found, replaced=replaced, candidates=candidates), previous)

    vacancies = _count_vacancies(servers)
    if vacancies <= 0:
        return replace(servers, replaced=replaced | candidates, candidates=frozenset())
    if len(candidates) <= vacancies:
        return replace(servers, candidates=frozenset())
    return servers


def _count_vacancies(servers: Servers) -> int:
    """Return how many of the servers that a region lacks are neither known by name, nor voters that gossip lacks."""
    keys = {key for member in servers.members for key in server_registration(member).server_keys}
    return servers.unnamed_count - len(servers.voters - keys)


def _has_successor(member: Member, servers: Servers) -> bool:
    """Return whether an alive server has the address of a dead member."""
    return bool(member.address) and any(alive.address == member.address for alive in servers.alive_members)


def _expected_servers(servers: Servers) -> dict[str, Server]:
    """Return the servers that are alive or missing, by name."""
    known = {**servers.absent_voters, **servers.by_name}
    return {name: server for name, server in known.items() if not servers.is_removed(server.member)}


def _with_forgotten_servers(servers: Servers, previous: Servers) -> Servers:
    """Return the servers, with those that gossip has forgotten since the ``previous`` round, if the region lacks them.

    Gossip also forgets a dead server when it is pruned, and when all other servers have restarted.
    """
    ids = {member.id for member in servers.members if member.id}
    absent_voters = {}
    by_name = dict(servers.by_name)
    for name, server in _expected_servers(previous).items():
        member = server.member
        if name in servers.by_name or member.id in ids or _has_successor(member, servers):
            continue
        if not servers.voters or servers.has_voter(server_registration(member)):
            absent_voters[name] = server  # It may run, because one agent's silence about a voter proves nothing.
        elif _count_vacancies(servers) > 0:
            by_name[name] = server._replace(member=replace(member, status="left"))
    return replace(servers, by_name=by_name, absent_voters=absent_voters)


def find_old_names(
    servers: Iterable[Server], known_names: Container[str], is_answering: Callable[[Server], bool]
) -> set[str]:
    """Return the gossip names that another name with the same Raft ID has replaced. Each ID keeps at least one name.

    ``known_names`` are the names that the previous round has kept. ``is_answering`` says whether a server answers under
    its own name, and is called only for servers that share their ID.

    Gossip knows servers by name. After a rename, it lists the ID twice: the old name stays alive for most of a minute,
    and then stays as failed or left for a day or more. A copy of a data directory also gives one ID two names. But then
    both names answer, and both must stay monitored.
    """
    by_id: dict[str, list[Server]] = defaultdict(list)
    for server in servers:
        if server.member.id:
            by_id[server.member.id].append(server)

    old_names: set[str] = set()
    for with_same_id in by_id.values():
        if len(with_same_id) > 1:
            members = [server.member for server in with_same_id]
            answering = [server.member for server in with_same_id if is_answering(server)]
            old_names.update(_replaced_names(members, answering, known_names))
    return old_names


def _replaced_names(
    members: Sequence[Member], answering: Container[Member], known_names: Container[str]
) -> Iterator[str]:
    """Yield the old names among ``members``, which all have the same ID."""

    def claim_to_id(member: Member) -> tuple[bool, bool, bool, bool]:
        # If the server dies after its rename, neither name is alive. The old name must not return then.
        return member in answering, not _is_given_up(member), member.name in known_names, member.status != "left"

    owner = max(members, key=claim_to_id)
    for member in members:
        if member in answering or claim_to_id(member) == claim_to_id(owner):
            continue
        # A member that is alive at another address may be a second machine, which only the exporter does not reach.
        if _is_given_up(member) or member.address == owner.address:
            yield member.name


def _is_given_up(member: Member) -> bool:
    return server_registration(member).is_given_up
