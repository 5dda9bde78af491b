"""Which runbook explains a problem. A runbook has the name of its alert."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.agents.judge.reasons import REASONS_OF_OUTSIDERS, VerdictReason
from nomad_exporter.problems.alerts.rows.other_problems import OTHER_PROBLEM
from nomad_exporter.problems.alerts.table import ALERTS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem

NOTICES = "Notices"
"""The section of the runbooks about the kinds that never raise an alert."""

_CHOSEN: Mapping[Kind, str] = {
    Kind.SERVERS_CONFLICT: "NomadConflictingViews",
    Kind.LEADER_HANGS: "NomadLeaderHangs",
    Kind.NO_LEADER: "NomadNoLeader",
    Kind.PROBLEMS_UNKNOWN: "NomadExporterStalled",
    Kind.RELOAD_FAILED: "NomadExporterReloadFailed",
    Kind.DISCOVERY_FAILING: "NomadDiscoveryFailing",
    Kind.POLL_FAILING: "NomadPollFailing",
    Kind.AGENT_SILENT: "NomadAgentNotLive",
    Kind.AGENT_NOT_READY: OTHER_PROBLEM.name,
    Kind.AGENT_UNKNOWN: OTHER_PROBLEM.name,
}
"""Exceptions to the rule that a kind gets the runbook of its most specific alert."""

RUNBOOK_OF_UNREADY_SERVER: Mapping[str | None, str] = {
    **dict.fromkeys(REASONS_OF_OUTSIDERS, "NomadLeaderContactLost"),
    VerdictReason.RAFT_APPLY_LAG: "NomadApplyLag",
}


def _most_specific_alert(kind: Kind) -> str:
    rows = [row for row in (*ALERTS, OTHER_PROBLEM) if kind in row.kinds]
    if not rows:
        return NOTICES
    return min(rows, key=lambda row: len(row.kinds)).name


RUNBOOK_OF_KIND = {kind: _CHOSEN.get(kind) or _most_specific_alert(kind) for kind in Kind}


def runbook_of(problem: Problem) -> str:
    """Return the heading of the runbook for a problem, whether or not its alert fires yet."""
    if problem.kind is Kind.AGENT_NOT_READY and not problem.about.is_only_client:
        return RUNBOOK_OF_UNREADY_SERVER.get(problem.reason, OTHER_PROBLEM.name)
    if problem.awaits_heartbeats:
        return RUNBOOK_OF_KIND[Kind.CLIENT_SILENT]
    return RUNBOOK_OF_KIND[problem.kind]
