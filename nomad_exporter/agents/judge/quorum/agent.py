"""The quorum verdict about any agent: find out which server or client the agent is, and ask the matching rule.

No quorum depends on a client, but a server may have the same name. A server and a client on one machine both have the
machine's name. A user who asks about that name before restarting the server must not get the client's "safe to stop".
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.judge.live import find_missing_polls
from nomad_exporter.agents.judge.quorum.group import find_raft_groups
from nomad_exporter.agents.judge.quorum.server import quorum_verdict, server_verdict
from nomad_exporter.agents.judge.quorum.state import QuorumState, build_quorum_state
from nomad_exporter.agents.judge.quorum.texts import ONLY_THE_QUORUM
from nomad_exporter.agents.judge.quorum.view import (
    UnseenServer,
    View,
    build_unseen_server,
    build_view,
    guess_unseen_servers,
)
from nomad_exporter.agents.judge.ready import judge_identity
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.server_health import find_lockout, is_unresponsive
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict, in_brackets, lockout_verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import AgentKey, name_in_region
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.models import Member, Role, ServerKey, member_keys, server_key
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.output.reports.remedy import Remedy, nomad_command

CORRECT_ROLE = Remedy(
    "If the agent is a server, correct its role or server_name in --config.file. Otherwise check the agent: a client "
    "must not report Raft stats."
)
"""The remedy if an agent is configured as a client and reports that it is a server."""


CORRECT_ADDRESS = Remedy(
    "If the server was just replaced, ask again in a minute. Otherwise compare the agent's name and address in the "
    "configuration with nomad server members, and correct them."
)
"""The remedy if a listed agent has the name of one discovered server, but answers as a different server."""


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


class ServerQuorum(NamedTuple):
    """The view of one server, and the quorum state of its Raft group."""

    view: View
    quorum_state: QuorumState | None


def server_quorums(
    fleet: Iterable[Snapshot], agents: Collection[AgentKey], now: Instant, thresholds: Thresholds
) -> Mapping[AgentKey, ServerQuorum]:
    """Return the view and the quorum state of each server that is in a Raft group with one of the ``agents``.

    A server without a view is missing from the result.
    """
    views = []
    unseen_by_cluster: dict[str, list[UnseenServer]] = defaultdict(list)
    unidentified_by_cluster: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        view = build_view(snapshot, now, thresholds)
        if view:
            views.append(view)
            continue
        unseen = build_unseen_server(snapshot)
        if unseen:
            unseen_by_cluster[snapshot.agent.cluster].append(unseen)
        if _is_unidentified(snapshot):
            unidentified_by_cluster[snapshot.agent.cluster].append(snapshot)

    quorums: dict[AgentKey, ServerQuorum] = {}
    for group in find_raft_groups(views):
        cluster = group[0].cluster
        is_asked_about = any((cluster, view.agent) in agents for view in group)
        if not is_asked_about:
            continue
        unidentified = unidentified_by_cluster[cluster]
        guessed = guess_unseen_servers(list(filter(_may_be_dead_server, unidentified)), group)
        # Discovery knows the IDs of its servers, so they come last and replace any guess.
        state = build_quorum_state(group, thresholds, bool(unidentified), [*guessed, *unseen_by_cluster[cluster]])
        for view in group:
            quorums[cluster, view.agent] = ServerQuorum(view, state)
    return quorums


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether an agent without a view is listed in the configuration and may be one of the voters."""
    # This includes an agent that is configured as a client and has not confirmed that: its role may be a mistake.
    return not snapshot.agent.is_discovered and snapshot.roles != {Role.CLIENT}


def _may_be_dead_server(snapshot: Snapshot) -> bool:
    return snapshot.may_be_server and snapshot[SELF].answer is None and is_unresponsive(snapshot)


def agent_verdict(
    snapshot: Snapshot, server: ServerQuorum | None, known_servers: KnownServers, now: Instant, thresholds: Thresholds
) -> Verdict:
    """Return whether an agent may be stopped.

    ``server`` is None unless the agent is a server with a view. ``known_servers`` matters only for a client.
    """
    no = find_missing_polls(Question.QUORUM, snapshot, now, thresholds)
    if no:
        return no
    no = judge_identity(Question.QUORUM, snapshot)
    if no:
        return no
    if snapshot.roles == {Role.CLIENT}:
        return _client_verdict(snapshot, known_servers)
    if snapshot[SELF].last is None:
        return quorum_verdict(VerdictReason.STARTING, "/v1/agent/self has not been polled yet.")
    if snapshot.agent.is_client and Role.SERVER in snapshot.roles:
        message = "The agent reports that it is a server, but it is configured as a client."
        return quorum_verdict(VerdictReason.UNKNOWN, message, CORRECT_ROLE)
    if server is None:
        failure = snapshot[SELF].failure
        message = f"The agent has not yet reported its cluster in /v1/agent/self{in_brackets(failure)}."
        remedy = Remedy(failure_remedy(failure)) if failure else None
        return quorum_verdict(VerdictReason.UNKNOWN, message, remedy, named_failure=failure)
    expected = snapshot.agent.registration
    if expected and not is_answer_of(expected, server.view.agent_self):
        message = f"Do not stop: the agent is meant to be {expected.name}, but another server answers at its address."
        return quorum_verdict(VerdictReason.SEVERAL_AGENTS, message, CORRECT_ADDRESS)
    return _server_verdict_with_lockout(snapshot, server, thresholds)


def _server_verdict_with_lockout(snapshot: Snapshot, server: ServerQuorum, thresholds: Thresholds) -> Verdict:
    """Return the verdict about a server. If it locks the exporter out, claim no lost leader, and stop no leader."""
    verdict = server_verdict(server.view, server.quorum_state, thresholds)
    lockout = find_lockout(snapshot)
    if lockout is None:
        return verdict
    if verdict.reason in (VerdictReason.NO_LEADER, VerdictReason.UNKNOWN):
        return lockout_verdict(lockout)
    # After a CA has expired, the followers still work over their old connections. An election needs new connections.
    if verdict.ok and server.quorum_state and server.quorum_state.leader == server.view.agent:
        return lockout_verdict(lockout)
    return verdict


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


def _client_verdict(client: Snapshot, servers: KnownServers) -> Verdict:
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
