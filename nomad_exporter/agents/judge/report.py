"""The reports on agents, on clusters and on gaps in discovery, built from their verdicts."""

from __future__ import annotations

from collections.abc import Container, Sequence

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.details import source_ages, verdict_details, voter_details
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict, describe_failure
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.report import CheckState, Report

_FAILED_POLL_REASONS = (VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR)
"""The reasons that a failed poll causes."""


def check_state(verdict: Verdict, is_proven: bool) -> CheckState:
    """Return the state that ``check`` prints for a verdict."""
    if verdict.ok:
        return CheckState.OK
    if is_proven:
        return CheckState.CRITICAL
    return CheckState.UNKNOWN


def build_report(
    judged: JudgedAgent,
    question: str,
    now: Instant,
    verdict: Verdict | None = None,
    *,
    is_proven: bool = True,
    shared: Container[str] = (),
) -> Report:
    """Build the report on one agent at this instant. If ``verdict`` is given, it replaces the agent's own verdict.

    ``shared`` are the names that agents of several clusters have. The report on such an agent names its cluster.
    """
    if verdict is None:
        verdict = judged.verdicts[Question(question)]
    snapshot = judged.snapshot
    agent = snapshot.agent
    labels = {"agent": agent.name}
    if agent.name in shared:
        labels["nomad_cluster"] = agent.cluster
    failure = None
    if verdict.reason in _FAILED_POLL_REASONS:
        failure = snapshot[HEALTH].failure or snapshot[SELF].failure
    return Report(
        unique_name(agent.key, shared),
        check_state(verdict, is_proven),
        verdict.reason,
        verdict.message,
        verdict.remedy,
        labels=labels,
        details=verdict_details(judged, question),
        ages=source_ages(judged, question, now),
        failure=describe_failure(failure) if failure else "",
    )


def clusters_with_quorum(clusters: Sequence[ClusterState]) -> Sequence[ClusterState]:
    """Return the clusters that may have monitored servers. If there are none, return all clusters."""
    return [cluster for cluster in clusters if cluster.status or cluster.has_unpolled] or clusters


def build_cluster_report(
    cluster: ClusterState, verdict: Verdict, status: str | None, *, is_proven: bool = True
) -> Report:
    """Build the report on whether a cluster can lose any one healthy voter."""
    return Report(
        cluster.full_name,
        check_state(verdict, is_proven),
        verdict.reason,
        verdict.message,
        verdict.remedy,
        labels={"nomad_cluster": cluster.name, "nomad_region": cluster.region, "state": status},
        details=voter_details(cluster.quorum),
    )


def build_gap_report(gap: Verdict) -> Report:
    """Build the report on a gap in discovery: agents that should be monitored but are not known."""
    return Report("discovery", check_state(gap, is_proven=False), gap.reason, gap.message, gap.remedy)
