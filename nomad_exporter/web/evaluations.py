"""The verdicts about the agents and clusters of a site, as all pages need them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.gaps import find_undiscovered
from nomad_exporter.verdicts.cluster import ClusterState, cluster_states
from nomad_exporter.verdicts.evaluate import Evaluation, evaluate
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.verdicts.verdict import Verdict
from nomad_exporter.web.site import Entries, Site


def evaluate_agents(
    site: Site, entries: Entries, now: Instant, questions: Collection[Question] = tuple(Question)
) -> list[Evaluation]:
    """Return the verdicts about the agents in ``entries``, in the same order.

    All monitored servers provide evidence for the verdict ``quorum``, even if they are not in ``entries``.
    """
    selected = [entry.snapshot for entry in entries]
    if Question.QUORUM not in questions:
        return evaluate((), selected, now, site.thresholds, questions)
    fleet = [entry.snapshot for entry in site.store.entries()]
    evaluations = evaluate(fleet, selected, now, site.thresholds, questions)
    gaps = {}
    for discovery in site.discoveries:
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


def evaluate_clusters(site: Site, evaluations: Sequence[Evaluation], now: Instant) -> list[ClusterState]:
    """Return the state of each cluster, given the evaluations of all its agents."""
    return cluster_states(evaluations, site.store.polled_clusters, now, site.thresholds)
