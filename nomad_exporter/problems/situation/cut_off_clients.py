"""Clients that respond to polls and reach no server. To the servers, such a client looks like a dead machine."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_rebuilt
from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.reasons import LEADERLESS_REASONS, Question, VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nodes.judge.conditions import MISSING, NodeCondition
from nomad_exporter.nodes.judge.texts import cut_off_remedy
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.situation.cut_off_causes import explain_cut_off, tries_one_of
from nomad_exporter.problems.situation.silent_clients import ServersOf

CUT_OFF_REASONS = (VerdictReason.SERVERS_UNREACHABLE, VerdictReason.NOT_REGISTERED)
"""The reasons for which a client that reaches no server is not ready."""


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
    return next((region for region in regions if answer and tries_one_of(answer, servers[region])), None)


def advise_cut_off(client: CutOffClient) -> JudgedAgent:
    """Return the judged client with the cause and its remedy in the verdict ``ready``."""
    if is_rebuilt(client.judged_agent.snapshot):
        return client.judged_agent  # The verdict already says so.
    verdicts = client.judged_agent.verdicts
    ready = verdicts[Question.READY]
    advised = replace(ready, message=f"{ready.message} {client.finding}".rstrip(), own_remedy=client.remedy)
    return client.judged_agent._replace(verdicts={**verdicts, Question.READY: advised})
