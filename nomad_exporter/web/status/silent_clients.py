"""Clients that do not respond to polls, and what the list of nodes says about the reason.

A poll cannot tell a dead client from a client behind NAT, or from a spot machine that was replaced. The servers can.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.retention import LOST_SECONDS
from nomad_exporter.nodes.judge.conditions import MISSING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.reports.remedy import Remedy
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.reasons import VerdictReason
from nomad_exporter.web.status.node_regions import RUNNING

NOTICE_SECONDS = 360.0
"""How long the servers may list a dead client as ready. After an election, they wait five minutes for its heartbeat."""


class Silence(StrEnum):
    """Why a client does not respond."""

    MISSING = "missing"
    """Its node is lost or disconnected."""
    UNREACHABLE = "unreachable"
    """Its node sends heartbeats, so only the exporter cannot reach the client."""
    REPLACED = "replaced"
    DRAINED = "drained"


RETIRED = frozenset({Silence.REPLACED, Silence.DRAINED})
"""The clients that nobody expects back. They are no fault."""

Silences = Mapping[AgentKey, Silence]
"""The clients that do not respond, and whose nodes explain why."""


class _Advice(NamedTuple):
    """What the page adds to the message of a verdict, and the remedy that it gives instead of the usual remedy."""

    finding: str
    remedy: str


_RETIRED_REMEDY = (
    "The client needs no repair. "
    f"The exporter stops polling it {LOST_SECONDS / 60:g} minutes after the servers list it as down."
)

_ADVICE: Mapping[Silence, _Advice] = {
    Silence.UNREACHABLE: _Advice(
        "Its node sends heartbeats.",
        "These clients send heartbeats to the servers, but the exporter cannot reach their HTTP API. Do not restart "
        "them. Check the firewall and advertise.http. If they are behind NAT, exclude them with "
        "--nomad.discover-filter. The exporter then still monitors their nodes.",
    ),
    Silence.REPLACED: _Advice("A new node has replaced it.", _RETIRED_REMEDY),
    Silence.DRAINED: _Advice("Its node was drained.", _RETIRED_REMEDY),
}


def node_id_of(snapshot: Snapshot) -> str:
    """Return the node ID of an agent. Empty if the agent is no client, or if its ID is not known."""
    if snapshot.agent.is_discovered and snapshot.agent.is_client:
        return snapshot.agent.id
    answer = snapshot[SELF].answer
    return answer.node_id if answer else ""


def find_silences(evaluations: Iterable[Evaluation], nodes: Mapping[RegionKey, JudgedNodes], now: Instant) -> Silences:
    """Return why clients do not respond, as far as the ``nodes`` of their regions explain it."""
    silent = [evaluation.snapshot for evaluation in evaluations if _is_silent_client(evaluation)]
    if not silent:
        return {}
    conditions = {
        (region.cluster, judged.node.id): judged.condition for region in nodes for judged in nodes[region].nodes
    }
    silences = {}
    for snapshot in silent:
        condition = conditions.get((snapshot.agent.cluster, node_id_of(snapshot)))
        silence = _explain(snapshot, condition, now)
        if silence:
            silences[snapshot.agent.key] = silence
    return silences


def _is_silent_client(evaluation: Evaluation) -> bool:
    """Return whether an agent does not respond, and is only a client. The quorum may depend on any other agent."""
    return evaluation.snapshot.known_roles == {Role.CLIENT} and is_silent(evaluation)


def is_silent(evaluation: Evaluation) -> bool:
    """Return whether an agent is not live or not ready because it does not respond."""
    return any(verdict.reason is VerdictReason.UNRESPONSIVE for verdict in evaluation.verdicts.values())


def _explain(snapshot: Snapshot, condition: NodeCondition | None, now: Instant) -> Silence | None:
    if condition in MISSING:
        return Silence.MISSING
    # A listed client is polled until somebody removes it from the configuration, so its silence stays a fault.
    if not snapshot.agent.is_discovered:
        return None
    if condition is NodeCondition.REPLACED:
        return Silence.REPLACED
    if condition is NodeCondition.DRAINED:
        return Silence.DRAINED
    may_have_just_died = snapshot[HEALTH].age(now) <= NOTICE_SECONDS
    if condition in RUNNING and not may_have_just_died:
        return Silence.UNREACHABLE
    return None


def without_retired(evaluations: Iterable[Evaluation], silences: Silences) -> list[Evaluation]:
    """Return the evaluations of all agents except the clients that were replaced or drained."""
    return [evaluation for evaluation in evaluations if silences.get(evaluation.snapshot.agent.key) not in RETIRED]


def with_advice(evaluations: Sequence[Evaluation], silences: Silences) -> list[Evaluation]:
    """Return the evaluations with texts that fit the silence of each client. All answers and reasons stay."""
    return [_with_advice(evaluation, silences.get(evaluation.snapshot.agent.key)) for evaluation in evaluations]


def _with_advice(evaluation: Evaluation, silence: Silence | None) -> Evaluation:
    if silence is None or silence not in _ADVICE:
        return evaluation
    advice = _ADVICE[silence]
    verdicts = dict(evaluation.verdicts)
    for question, verdict in evaluation.verdicts.items():
        if verdict.reason is VerdictReason.UNRESPONSIVE:
            verdicts[question] = replace(
                verdict, message=f"{verdict.message} {advice.finding}", own_remedy=Remedy(advice.remedy)
            )
    return evaluation._replace(verdicts=verdicts)
