"""Finds agents by the names that Nomad has for them, which can differ from their label ``agent``."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import MEMBERS, SELF


def nomad_name(snapshot: Snapshot) -> str:
    """Return a server's name in gossip, such as ``s1.global``, or a client's node name. Empty if it is not known."""
    registration = snapshot.agent.registration
    if registration:
        return registration.name
    answer = snapshot[SELF].answer
    return answer.name if answer else ""


def find_by_nomad_name(
    names: Collection[str], fleet: Sequence[Snapshot], *, is_about_stop: bool = False
) -> Mapping[str, Snapshot]:
    """Return the agent that each of the ``names`` means. The name of a server may lack its region.

    Leave out a name that could also mean another agent, or a server that is not monitored. Otherwise the answer "safe
    to stop" could be about another machine than the machine that the user is about to stop. If the question
    ``is_about_stop``, also require gossip, because nothing else shows which other servers there are.
    """
    possible_servers = [snapshot for snapshot in fleet if snapshot.may_be_server]
    with_gossip = {server.agent.cluster for server in possible_servers if server[MEMBERS].answer}
    in_doubt = fleet if is_about_stop else [server for server in possible_servers if not nomad_name(server)]
    if any(snapshot.agent.cluster not in with_gossip for snapshot in in_doubt):
        return {}
    matches: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        for spelling in _spellings_of_agent(snapshot):
            if spelling and spelling in names:
                matches[spelling].append(snapshot)
    taken = _spellings_of_other_servers(possible_servers)
    return {name: agents[0] for name, agents in matches.items() if len(agents) == 1 and name not in taken}


def _spellings_of_agent(snapshot: Snapshot) -> Iterable[str]:
    if Role.SERVER in snapshot.known_roles:
        return _spellings(nomad_name(snapshot), snapshot.known_region)
    return [nomad_name(snapshot)]


def _spellings_of_other_servers(servers: Sequence[Snapshot]) -> set[str]:
    """Return the spellings of the members of gossip that are none of these ``servers``."""
    # The ID tells a dead server from its replacement, which has the same name at another address.
    monitored = {(server.agent.cluster, nomad_name(server), _server_id(server)) for server in servers}
    spellings = set()
    for server in servers:
        gossip = server[MEMBERS].answer
        for member in gossip.members if gossip else ():
            if (server.agent.cluster, member.name, member.id) not in monitored:
                spellings |= _spellings(member.name, member.region)
    return spellings


def _server_id(server: Snapshot) -> str:
    if server.agent.registration:
        return server.agent.registration.id
    answer = server.server_answer
    return answer.member.id if answer and answer.member else ""


def _spellings(gossip_name: str, region: str) -> set[str]:
    return {gossip_name, gossip_name.removesuffix(f".{region}")}
