"""Clients that respond to polls and reach no server, and why. To the servers, such a client looks dead."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_rebuilt
from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.reasons import LEADERLESS_REASONS, Question, VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.nodes.judge.conditions import MISSING, NodeCondition
from nomad_exporter.nodes.judge.texts import cut_off_remedy
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.rpc_errors import RpcError
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.situation.silent_clients import ServersOf

CUT_OFF_REASONS = (VerdictReason.SERVERS_UNREACHABLE, VerdictReason.NOT_REGISTERED)
"""The reasons for which a client that reaches no server is not ready."""

_MAX_ADDRESSES = 5
_MAX_ADDRESS_LENGTH = 60


class CutOffClient(NamedTuple):
    """A client that runs and reaches no server."""

    judged_agent: JudgedAgent
    region: RegionKey | None
    """The region of its servers, if their list of nodes is known. The client itself may report another region."""

    judged: JudgedNode | None
    finding: str
    """Sentences about the cause. Empty without evidence."""

    remedy: Remedy


CutOffClients = Mapping[AgentKey, CutOffClient]


def is_cut_off(judged_agent: JudgedAgent) -> bool:
    """Return whether an agent is a client that responds, but cannot send its heartbeats."""
    ready = judged_agent.verdicts.get(Question.READY)
    if ready is None:
        return False
    if ready.reason in LEADERLESS_REASONS or is_rebuilt(judged_agent.snapshot):
        return Role.CLIENT in judged_agent.snapshot.roles
    return ready.reason in CUT_OFF_REASONS


def find_cut_off_clients(
    judged_agents: Iterable[JudgedAgent], nodes: Mapping[RegionKey, JudgedNodes], servers_of: ServersOf
) -> CutOffClients:
    """Return the clients that reach no server, each with its node and the cause. The number of nodes adds no cost."""
    cut_off = list(filter(is_cut_off, judged_agents))
    if not cut_off:
        return {}
    servers = {region: [each.server_answer for each in servers_of(region) if each.server_answer] for region in nodes}
    return {judged_agent.snapshot.agent.key: _examine(judged_agent, nodes, servers) for judged_agent in cut_off}


def _examine(
    judged_agent: JudgedAgent, nodes: Mapping[RegionKey, JudgedNodes], servers: Mapping[RegionKey, Sequence[AgentSelf]]
) -> CutOffClient:
    snapshot = judged_agent.snapshot
    region = _find_region(snapshot, nodes, servers)
    judged = nodes[region].by_id.get(snapshot.node_id) if region else None
    ready = judged_agent.verdicts[Question.READY]
    remedy = ready.remedy
    if is_rebuilt(snapshot):
        return CutOffClient(judged_agent, region, judged, ready.finding, remedy)
    if snapshot.may_be_server:
        return CutOffClient(judged_agent, region, judged, "", remedy)  # The advice about the server repairs both roles.

    explanation = explain_cut_off(snapshot, region.name, servers[region]) if region else explain_cut_off(snapshot)
    is_missing = judged is not None and judged.condition in (*MISSING, NodeCondition.VANISHED)
    is_forgotten = region is not None and judged is None and ready.reason is VerdictReason.SERVERS_UNREACHABLE
    # Without a known cause or a missing or forgotten node, the servers may be down, or the client may have just
    # started. The verdict's own remedy covers both cases.
    if explanation.advice or is_missing or is_forgotten:
        remedy = cut_off_remedy(explanation.advice)
    return CutOffClient(judged_agent, region, judged, explanation.finding, remedy)


def _find_region(
    client: Snapshot, nodes: Mapping[RegionKey, JudgedNodes], servers: Mapping[RegionKey, Sequence[AgentSelf]]
) -> RegionKey | None:
    """Return the region that lists the client, or else its own region, or else the region whose servers it tries."""
    regions = [region for region in nodes if region.cluster == client.agent.cluster]
    own = [region for region in regions if region.name == client.known_region]
    for region in (*own, *regions):
        if client.node_id in nodes[region].by_id:
            return region
    if own:
        return own[0]
    answer = client[SELF].answer
    return next((region for region in regions if answer and _tries_one_of(answer, servers[region])), None)


def advise_cut_off(client: CutOffClient) -> JudgedAgent:
    """Return the judged client with the cause and its remedy in the verdict ``ready``."""
    if is_rebuilt(client.judged_agent.snapshot):
        return client.judged_agent  # The verdict already says so.
    verdicts = client.judged_agent.verdicts
    ready = verdicts[Question.READY]
    advised = replace(ready, message=f"{ready.message} {client.finding}".rstrip(), own_remedy=client.remedy)
    return client.judged_agent._replace(verdicts={**verdicts, Question.READY: advised})


class Explanation(NamedTuple):
    """What was measured, and what to do about it. Both are whole sentences without an age."""

    finding: str = ""
    advice: str = ""
    """Empty if the finding shows no cause."""


_SET_REGION = "Set region in the client's configuration to the region of its servers, and restart the client."
_SET_SERVERS = (
    "Check that servers or server_join in the client's configuration leads to the RPC port (4647) of the servers. "
    "Then check the network to that port."
)

_OF_ERRORS: Mapping[RpcError | None, Explanation] = {
    RpcError.TLS: Explanation(
        "Its TLS handshake with a server fails.",
        "Check that the certificates of the client and the servers are from the same CA, have not expired, and name "
        "the right role and region.",
    ),
    RpcError.REGION: Explanation("The server that it asks does not know the client's region.", _SET_REGION),
    RpcError.REFUSED: Explanation("Its connection to a server's address is refused."),
    RpcError.CLOSED: Explanation(
        "Its connection to a server's address is closed without an answer.",
        f"Compare the tls blocks of the client and the servers. {_SET_SERVERS}",
    ),
}


def explain_cut_off(client: Snapshot, region: str = "", servers: Sequence[AgentSelf] = ()) -> Explanation:
    """Return why a client reaches none of the ``servers`` of a ``region``. Each is empty if it is not known."""
    state = client[SELF]
    if state.failure:
        # The last answer may be from before a restart with other settings.
        return _OF_ERRORS.get(state.failure.rpc_error, Explanation())
    if state.answer is None:
        return Explanation()
    mismatch = _find_mismatch(state.answer, region, servers)
    if mismatch:
        return mismatch
    of_error = _OF_ERRORS.get(state.answer.rpc_error, Explanation())
    of_addresses = _explain_addresses(state.answer, servers)
    return Explanation(f"{of_addresses.finding} {of_error.finding}".strip(), of_error.advice or of_addresses.advice)


def _tries_one_of(client: AgentSelf, servers: Sequence[AgentSelf]) -> bool:
    """Return whether a client knows an address of one of the ``servers``, or of one of their peers."""
    addresses = {server.rpc_address for server in servers}
    addresses.update(peer.address for server in servers for peer in server.configuration or ())
    return not addresses.isdisjoint(client.known_servers)


def _find_mismatch(client: AgentSelf, region: str, servers: Sequence[AgentSelf]) -> Explanation | None:
    """Return a setting in which a client differs from all its servers."""
    if client.region and region and client.region != region:
        finding = f"Its region is {client.region}, but its servers are in {region}."
        return Explanation(printable(finding), _SET_REGION)
    if client.tls_rpc is not None and {server.tls_rpc for server in servers} == {not client.tls_rpc}:
        finding = "The servers use TLS for RPC, but the client does not."
        if client.tls_rpc:
            finding = "The client uses TLS for RPC, but the servers do not."
        return Explanation(finding, "Give tls.rpc the same value as on the servers, and restart the client.")
    return None


def _explain_addresses(client: AgentSelf, servers: Sequence[AgentSelf]) -> Explanation:
    if not client.known_servers:
        return Explanation()
    addresses = [truncate(address, _MAX_ADDRESS_LENGTH) for address in client.known_servers]
    tried = printable(format_list(addresses, limit=_MAX_ADDRESSES))
    if servers and not _tries_one_of(client, servers):
        return Explanation(f"It tries {tried}, which no known server advertises.", _SET_SERVERS)
    return Explanation(f"It tries {tried}.")
