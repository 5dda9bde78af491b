"""The names that Nomad has for agents, which can differ from their label ``agent``.

Some clients do not report their own name. A poll of ``self`` then requests it, and the snapshot keeps it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from msgspec import structs

from nomad_exporter.agents.snapshot import NodeName, Reading, Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.naming import request_name
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.sources import MEMBERS, SELF

NAME_SECONDS = 1.0
"""The maximum timeout of a request for a name. A client that reaches no server would respond after five seconds."""

NAME_RETRY_SECONDS = 60.0
"""The time from a failed request for a name to the next request."""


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


def with_node_name(
    reading: Reading[Any], known: NodeName | None, send: Send, clock: Clock, seconds: float
) -> Reading[Any]:
    """Return ``reading`` with the name of the client's node, if its answer has no name.

    ``known`` is the result of the newest request for the name, or None if there was no request. Request the name only
    once for each node, within what is left of ``seconds`` since the poll began. If the request fails, the answer stays
    without a name.
    """
    answer = reading.outcome
    if not isinstance(answer, AgentSelf) or answer.member or answer.node_name:
        return reading
    now = clock()
    if known is None or _needs_request(known, answer, now):
        remaining = seconds - now.since(reading.began)
        name = request_name(answer.node_id, send, min(remaining, NAME_SECONDS))
        known = NodeName(answer.node_id, name, now)
    return structs.replace(reading, outcome=replace(answer, node_name=known.name), node_name=known)


def _needs_request(known: NodeName, answer: AgentSelf, now: Instant) -> bool:
    if known.node_id != answer.node_id:
        return True
    return not known.name and now.since(known.requested) >= NAME_RETRY_SECONDS
