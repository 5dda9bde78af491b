"""The verdicts about agents and clusters, as probes, metrics and the status page all receive them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from nomad_exporter.agents.judge.cluster import ClusterState, cluster_states
from nomad_exporter.agents.judge.evaluate import Evaluation, evaluate
from nomad_exporter.agents.judge.quorum.client import NO_KNOWN_SERVERS, find_known_servers, find_server_with_same_name
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.discovery.gaps import find_undiscovered
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.problems.situation.advice import needs_advice, with_advice
from nomad_exporter.problems.situation.healthy_clients import ClientProfile
from nomad_exporter.problems.situation.knowledge import Knowledge

R = TypeVar("R")


def evaluate_agents(
    known: Knowledge, entries: Iterable[Entry[Any]], now: Instant, questions: Collection[Question] = tuple(Question)
) -> list[Evaluation]:
    """Return the verdicts about the agents in ``entries``, in the same order.

    All monitored servers provide evidence for the verdict ``quorum``, even if they are not in ``entries``. The remedy
    for an agent that is silent or cut off fits what the servers say about it.
    """
    selected = [entry.snapshot for entry in entries]
    if Question.QUORUM in questions:
        evaluations = _evaluate_with_quorum(known, _possible_servers(known), selected, now, questions)
    else:
        evaluations = evaluate((), selected, now, known.thresholds, questions)
    for evaluation in evaluations:
        if needs_advice(evaluation):  # That is rare, so most probes never look at the nodes.
            return with_advice(evaluations, known.nodes(now), known.store.servers_of, now, known.thresholds)
    return evaluations


def evaluate_alike(
    known: Knowledge, entries: Iterable[Entry[R]], now: Instant
) -> list[tuple[Evaluation, Sequence[Entry[R]]]]:
    """Return the ``entries`` in groups, each with the evaluation of its first agent.

    The healthy clients of a region form a few groups, whose verdicts have the same reasons. Any other agent is alone in
    its group. The verdicts lack the advice of ``evaluate_agents``.
    """
    state = known.fleet_state()
    possible_servers = _possible_servers(known)
    servers_by_cluster = find_known_servers(possible_servers)
    groups: dict[ClientProfile | AgentKey, list[Entry[R]]] = defaultdict(list)
    for entry in entries:
        snapshot = entry.snapshot
        profile = state.profile_at(snapshot, now, known.thresholds)
        servers = servers_by_cluster.get(snapshot.agent.cluster, NO_KNOWN_SERVERS)
        # A client with the name of a server must not share the "safe to stop" of the other clients.
        if profile and find_server_with_same_name(snapshot, servers) is None:
            groups[profile].append(entry)
        else:
            groups[snapshot.agent.key].append(entry)
    firsts = [group[0].snapshot for group in groups.values()]
    evaluations = _evaluate_with_quorum(known, possible_servers, firsts, now, tuple(Question))
    return list(zip(evaluations, groups.values(), strict=True))


def _possible_servers(known: Knowledge) -> list[Snapshot]:
    """Return the agents on which a quorum verdict can depend."""
    return [entry.snapshot for entry in known.store.entries() if not entry.snapshot.agent.is_discovered_client]


def _evaluate_with_quorum(
    known: Knowledge,
    possible_servers: Sequence[Snapshot],
    selected: Sequence[Snapshot],
    now: Instant,
    questions: Collection[Question],
) -> list[Evaluation]:
    evaluations = evaluate(possible_servers, selected, now, known.thresholds, questions)
    gaps = {}
    for discovery in known.discoveries:
        gap = find_undiscovered(Question.QUORUM, discovery)
        if gap:
            gaps[discovery.cluster] = gap
    if not gaps:
        return evaluations
    return [_withhold_safe_to_stop(evaluation, gaps) for evaluation in evaluations]


def _withhold_safe_to_stop(evaluation: Evaluation, gaps: Mapping[str, Verdict]) -> Evaluation:
    """Replace a "safe to stop" if discovery has not found the servers of every region of the agent's cluster.

    ``gaps`` has the verdict ``not_discovered`` for each such cluster, by the name of the cluster.
    A server that discovery has not found yet may have the same name as the agent.
    """
    gap = gaps.get(evaluation.snapshot.agent.cluster)
    if gap is None or not evaluation.verdicts[Question.QUORUM].ok:
        return evaluation
    return evaluation._replace(verdicts={**evaluation.verdicts, Question.QUORUM: gap})


def evaluate_clusters(known: Knowledge, evaluations: Sequence[Evaluation], now: Instant) -> list[ClusterState]:
    """Return the state of each cluster, given the evaluations of all its agents."""
    return cluster_states(evaluations, known.store.polled_clusters, now, known.thresholds, listed=known.listed_clusters)
