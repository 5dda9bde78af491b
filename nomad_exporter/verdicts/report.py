"""Reports: a verdict about an agent or a cluster, with the values behind it."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.details import (
    Details,
    known_values,
    source_ages,
    verdict_details,
    voter_details,
)
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict, describe_failure

_BY_POLL = (VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR)
"""The reasons that a failed poll causes."""


class CheckState(IntEnum):
    """The result of a check, as Nagios names it; the value is the exit code."""

    OK = 0
    WARNING = 1
    CRITICAL = 2
    UNKNOWN = 3


SEVERITY = (CheckState.CRITICAL, CheckState.UNKNOWN, CheckState.WARNING, CheckState.OK)
"""The states, the worst first."""


def check_state(verdict: Verdict, is_proven: bool) -> CheckState:
    """Return the state that ``check`` prints for a verdict."""
    return CheckState.OK if verdict.ok else CheckState.CRITICAL if is_proven else CheckState.UNKNOWN


class Report(NamedTuple):
    """A verdict about an agent or a cluster, with the values behind it."""

    name: str
    """The agent's name, or the cluster's name and region."""
    verdict: Verdict
    state: CheckState
    labels: Mapping[str, str | None]
    """What the report is about, in JSON."""
    details: Details
    ages: Mapping[str, float] | None = None
    """Ages in seconds, of an agent's polls."""
    failure: str = ""
    """The failed poll that caused the verdict, if there is one."""


def build_report(
    evaluation: Evaluation,
    question: str,
    now: Instant,
    verdict: Verdict | None = None,
    *,
    is_proven: bool = True,
    shared: Container[str] = (),
) -> Report:
    """Build the report on one agent at this instant, with ``verdict`` in place of the evaluated one.

    The report names the cluster if the agent has one of the ``shared`` names.
    """
    snapshot, verdict = evaluation.snapshot, verdict or evaluation.verdicts[Question(question)]
    cluster, name = snapshot.agent.key
    failure = (snapshot[HEALTH].failure or snapshot[SELF].failure) if verdict.reason in _BY_POLL else None
    return Report(
        unique_name((cluster, name), shared),
        verdict,
        check_state(verdict, is_proven),
        labels={"agent": name, "nomad_cluster": cluster} if name in shared else {"agent": name},
        details=verdict_details(evaluation, question),
        ages=source_ages(evaluation, question, now),
        failure=describe_failure(failure) if failure else "",
    )


def clusters_with_quorum(clusters: Sequence[ClusterState]) -> Sequence[ClusterState]:
    """Return the clusters of which a quorum can be reported: those of clients alone only if there is no other."""
    return [cluster for cluster in clusters if cluster.status or cluster.has_unpolled] or clusters


def build_cluster_report(
    cluster: ClusterState, verdict: Verdict, status: str | None, *, is_proven: bool = True
) -> Report:
    """Build the report on whether a cluster can lose any one healthy voter."""
    return Report(
        cluster.full_name,
        verdict,
        check_state(verdict, is_proven),
        labels={"nomad_cluster": cluster.name, "nomad_region": cluster.region, "state": status},
        details=known_values(voter_details(cluster.quorum)),
    )


def build_gap_report(gap: Verdict) -> Report:
    """Build the report on agents that discovery has not delivered."""
    return Report("discovery", gap, check_state(gap, is_proven=False), labels={}, details={})


# The values behind a verdict.
