"""The quorum verdict about a client. No quorum depends on a client, but a server may have the same name.

A server and a client on one machine both have the machine's name. A user who asks about that name before restarting the
server must not get the client's "safe to stop".
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from nomad_exporter.agents.judge.quorum.messages import ONLY_THE_QUORUM
from nomad_exporter.agents.judge.quorum.server import quorum_verdict
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import name_in_region
from nomad_exporter.nomad.models import Member, Role, ServerKey, member_keys, server_key
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.output.reports.remedy import Remedy, nomad_command


@dataclass(frozen=True, slots=True)
class KnownServers:
    """What the monitored servers of one cluster have reported about the names of servers, however long ago."""

    gossip_names: frozenset[str] = frozenset()
    """The names in gossip, such as ``s1.global``."""
    unnamed_voters: Mapping[str, list[str]] = field(default_factory=dict)
    """The addresses of the voters whose names are not known, by region."""
    has_no_names: bool = False
    """Whether servers are monitored, but none of them has reported any name."""


NO_KNOWN_SERVERS = KnownServers()


def find_known_servers(fleet: Iterable[Snapshot]) -> Mapping[str, KnownServers]:
    """Return the known servers by the name of their cluster."""
    by_cluster: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        if snapshot.may_be_server:
            by_cluster[snapshot.agent.cluster].append(snapshot)
    return {cluster: _known_servers(servers) for cluster, servers in by_cluster.items()}


def _known_servers(servers: Sequence[Snapshot]) -> KnownServers:
    names: set[str] = set()
    keys_with_name: set[ServerKey] = set()
    for snapshot in servers:
        registration = snapshot.agent.registration
        if registration:
            names.add(registration.name)
            keys_with_name.update(registration.server_keys)
        for member in _reported_members(snapshot):
            names.add(member.name)
            keys_with_name.update(member_keys(member))
    has_server = any(Role.SERVER in snapshot.known_roles for snapshot in servers)
    return KnownServers(
        gossip_names=frozenset(names),
        unnamed_voters=_unnamed_voters(servers, keys_with_name),
        has_no_names=has_server and not names,
    )


def _unnamed_voters(servers: Sequence[Snapshot], keys_with_name: Container[ServerKey]) -> Mapping[str, list[str]]:
    """Return the sorted addresses of the voters whose names are not known, by region."""
    responding_regions = {snapshot.server_region for snapshot in servers if not is_unresponsive(snapshot)}
    locations: dict[ServerKey, tuple[str, str]] = {}
    for snapshot in servers:
        answer = snapshot.server_answer
        # The last answer of a dead server may have voters that were removed long ago.
        is_superseded = is_unresponsive(snapshot) and snapshot.server_region in responding_regions
        if answer is None or is_superseded:
            continue
        for voter in answer.voters:
            key = server_key(voter)
            if key not in keys_with_name:
                locations[key] = (answer.region, voter.address)
    addresses_by_region: dict[str, list[str]] = {}
    for region, address in sorted(locations.values()):
        addresses_by_region.setdefault(region, []).append(address)
    return addresses_by_region


def _reported_members(snapshot: Snapshot) -> list[Member]:
    """Return the members in the newest gossip of a server, and the server itself."""
    members: list[Member] = []
    gossip = snapshot[MEMBERS].answer
    if gossip:
        members.extend(gossip.members)
    answer = snapshot.server_answer
    if answer and answer.member:
        members.append(answer.member)
    return members


_NOT_A_VOTER = quorum_verdict(
    VerdictReason.NOT_A_VOTER,
    f"Safe to stop: the agent is a client, and no quorum depends on it. {ONLY_THE_QUORUM}",
)

_ASK_ABOUT_THE_SERVER = (
    "Before you stop the server, ask an exporter that monitors the server under this name. To ask about the client, "
    "give it another name. If the server is gone for good, remove it from gossip."
)

_IDENTIFY_THE_VOTERS = (
    "Compare the voters ({list_peers}) with gossip (nomad server members). Start a voter that is missing in gossip, or "
    "remove it from Raft if it is gone for good."
)


def client_verdict(client: Snapshot, servers: KnownServers) -> Verdict:
    """Return whether a client may be stopped: yes, unless a server of its region has or may have the same name."""
    name = client.agent.name
    gossip_name = find_server_with_same_name(client, servers)
    if gossip_name is not None:
        message = f"Do not stop: a client answers under the name {name}, but a server has this name, too."
        command = nomad_command("server force-leave -prune", gossip_name, region="")  # Gossip spans all regions.
        remedy = Remedy(_ASK_ABOUT_THE_SERVER, command, is_action=True)
        return quorum_verdict(VerdictReason.SEVERAL_AGENTS, message, remedy)
    unnamed = _unnamed_voters_in_region(client, servers)
    if unnamed:
        message = (
            f"Do not stop: a client answers under the name {name}, but a voter whose name is not known may have this "
            f"name, too ({format_list(unnamed)})."
        )
        list_peers = nomad_command("operator raft list-peers -stale", region=client.known_region)
        remedy = Remedy(_IDENTIFY_THE_VOTERS.format(list_peers=list_peers))
        return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, message, remedy)
    if servers.has_no_names:
        message = f"Do not stop: a client answers under the name {name}, but the names of the servers are not known."
        return quorum_verdict(VerdictReason.UNKNOWN, message)
    return _NOT_A_VOTER


def _unnamed_voters_in_region(client: Snapshot, servers: KnownServers) -> list[str]:
    """Return the addresses of the unnamed voters in the client's region, or in all regions if that is not known."""
    if client.known_region:
        return servers.unnamed_voters.get(client.known_region, [])
    return [address for addresses in servers.unnamed_voters.values() for address in addresses]


def find_server_with_same_name(client: Snapshot, servers: KnownServers) -> str | None:
    """Return the gossip name of a known server with the name under which ``client`` is monitored, or None."""
    name = client.agent.name
    registration = client.agent.registration
    if registration and registration.role is Role.SERVER:
        return registration.name
    if name in servers.gossip_names:
        return name
    # In gossip, a server's name is followed by its region, as in "s1.global".
    if client.known_region:
        gossip_name = name_in_region(name, client.known_region)
        return gossip_name if gossip_name in servers.gossip_names else None
    return min((each for each in servers.gossip_names if each.startswith(f"{name}.")), default=None)
