"""Which runbook explains a problem. A runbook has the name of its alert."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.agents.judge.reasons import REASONS_OF_OUTSIDERS, VerdictReason
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem

NOTICES = "Notices"
"""The section of the runbooks about the kinds that never raise an alert."""

RUNBOOK_OF_KIND: Mapping[Kind, str] = {kind: kind.value.alert or NOTICES for kind in Kind}

RUNBOOK_OF_UNREADY_SERVER: Mapping[str | None, str] = {
    **dict.fromkeys(REASONS_OF_OUTSIDERS, "NomadLeaderContactLost"),
    VerdictReason.RAFT_APPLY_LAG: "NomadApplyLag",
}
"""The reasons for which a server that is not ready has another alert than its kind names."""


def runbook_of(problem: Problem) -> str:
    """Return the heading of the runbook for a problem, whether or not its alert fires yet."""
    if problem.kind is Kind.AGENT_NOT_READY and not problem.about.is_only_client:
        return RUNBOOK_OF_UNREADY_SERVER.get(problem.reason, RUNBOOK_OF_KIND[problem.kind])
    if problem.awaits_heartbeats:
        return RUNBOOK_OF_KIND[Kind.CLIENT_SILENT]
    return RUNBOOK_OF_KIND[problem.kind]
