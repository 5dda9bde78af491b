"""The table of the alerts, from the rules for Prometheus and the exporter's table of alerts."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.base import durations
from nomad_exporter.problems.finders.failed_polls import UNREADABLE_SECONDS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record import alert_conditions
from nomad_exporter.problems.record.alert_table import (
    ALERTS,
    FAILED_POLL_SECONDS,
    LOST_REGION_SECONDS,
    OTHER_PROBLEM,
    AlertRow,
)
from nomad_exporter.problems.record.all_clear import SETTLE
from tools.docs.markdown import format_table
from tools.rules import Rule, load_alerts

OFFSETS = {
    "NomadClientsUnreachable": "7m",
    "NomadAllocationsQueued": "13m",
    "NomadAllocationsPending": "13m",
    "NomadTaskRestarting": "3m",
}
"""The alerts whose expression requires that the fault was already there this long ago, which adds to their ``for``."""

_WAITS = {
    ("NomadQuorumLost", "critical"): Kind.QUORUM_LOST.value.wait,
    ("NomadAllPollsFailing", "critical"): UNREADABLE_SECONDS,
    ("NomadTwoLeaders", "critical"): 0,
    ("NomadRegionLost", "warning"): LOST_REGION_SECONDS,
    ("NomadPollFailing", "warning"): FAILED_POLL_SECONDS,
    ("NomadClientsNotPolled", "warning"): 135,
}
"""The seconds before the ``for`` of a rule begins, where the alert's row does not tell them."""

_LATEST_ENDS = {"NomadAllocationsFailing": "4m", "NomadServerDiskSlow": "9m"}
"""How long an alert can outlast the repair, if a range in its expression delays its end."""

_ALERTS_BY_NEED = {
    "servers": (
        "NomadQuorumLost",
        "NomadNoLeader",
        "NomadLeaderHangs",
        "NomadLeaderContactLost",
        "NomadApplyLag",
        "NomadTwoLeaders",
        "NomadLeaderFlapping",
        "NomadNoFailureTolerance",
        "NomadVotersMissing",
        "NomadConflictingViews",
        "NomadServerFailed",
        "NomadServersNotConverging",
        "NomadGossipEncryptionOff",
    ),
    "servers of another region": ("NomadRegionLost",),
    "agent": (
        "NomadAgentNotLive",
        "NomadVersionSkew",
        "NomadGossipUnhealthy",
        "NomadPollFailing",
        "NomadAllPollsFailing",
        "NomadAclOff",
    ),
    "agent with HTTPS": ("NomadCertificateExpiring",),
    "nodes": ("NomadClientsIneligible", "NomadNodeDown", "NomadNodeDisconnected", "NomadDriverUnhealthy"),
    "nodes or agent": ("NomadClientsNotReady",),
    "nodes and agent": ("NomadClientsUnreachable",),
    "nodes and jobs": ("NomadNodeFailing",),
    "jobs": (
        "NomadSchedulingStalled",
        "NomadDependencyFailing",
        "NomadJobDown",
        "NomadJobNotStarting",
        "NomadJobDegraded",
        "NomadJobUnplaceable",
        "NomadDeploymentFailed",
        "NomadPeriodicJobFailed",
        "NomadPeriodicJobOverdue",
        "NomadBatchJobFailed",
        "NomadCriticalJobStopped",
        "NomadDeploymentStuck",
        "NomadDeploymentAwaitsPromotion",
        "NomadJobsUnread",
        "NomadJobsIncomplete",
    ),
    "discovery": ("NomadDiscoveryFailing", "NomadSeedsDown", "NomadAgentsRefused"),
    "discovery and one scrape job": ("NomadClientsNotPolled",),
    "exporters in one scrape job": ("NomadExportersDisagree",),
    "a scrape within the last day": ("NomadExporterDown",),
    "nothing else": (
        "NomadOtherProblem",
        "NomadExporterStalled",
        "NomadExporterReloadFailed",
        "NomadExporterTokenExpiring",
        "NomadExporterCertificateExpiring",
    ),
    "telemetry": (
        "NomadAllocationsQueued",
        "NomadAllocationsPending",
        "NomadAllocationsFailing",
        "NomadAllocationsLost",
        "NomadAllocationsUnknown",
        "NomadTaskRestarting",
        "NomadTaskOutOfMemory",
        "NomadEvaluationsWaiting",
        "NomadServerDiskSlow",
        "NomadAgentOpenFilesHigh",
    ),
    "telemetry with node metrics": ("NomadNodeMemoryLow", "NomadNodeDiskLow"),
    "telemetry and agent": ("NomadTelemetryMissing", "NomadTelemetryIncomplete"),
}

NEEDS = {name: need for need, names in _ALERTS_BY_NEED.items() for name in names}
"""What each alert depends on, in the words that docs/runbooks.md explains above the table."""


def alerts() -> str:
    """Return a table with one row for each alert: how soon it fires, when it ends, and what it needs."""
    rules_by_name: dict[str, list[Rule]] = {}
    for rule in load_alerts():
        rules_by_name.setdefault(rule["alert"], []).append(rule)
    rows = [_row(name, rules) for name, rules in rules_by_name.items()]
    return format_table(("Alert", "Severity", "Fires after", "Resolves after", "Needs"), rows)


def _row(name: str, rules: Sequence[Rule]) -> tuple[str, ...]:
    severities = sorted({rule["labels"]["severity"] for rule in rules})
    return (
        f"[`{name}`](#{name.lower()})",
        " or ".join(severities),
        _times(rules, _fires_after),
        _times(rules, _resolves_after),
        NEEDS[name],
    )


def _times(rules: Sequence[Rule], time_of: Callable[[Rule], str]) -> str:
    """Return the time that all rules of an alert share, or else the time of each severity."""
    if len({time_of(rule) for rule in rules}) == 1:
        return time_of(rules[0])
    return ", ".join(sorted({f"{rule['labels']['severity']}: {time_of(rule)}" for rule in rules}))


def _find_row(rule: Rule) -> AlertRow | None:
    """Return the exporter's row for a rule, or None if Prometheus judges the alert. A job's row has all severities."""
    rows = [row for row in (*ALERTS, OTHER_PROBLEM) if row.name == rule["alert"]]
    of_severity = [row for row in rows if row.severity == rule["labels"]["severity"]]
    return next(iter(of_severity or rows), None)


def _awaits_all_clear(rule: Rule) -> bool:
    row = _find_row(rule)
    return row is not None and row is not OTHER_PROBLEM and row.lasts is not alert_conditions.never


def _resolves_after(rule: Rule) -> str:
    if _awaits_all_clear(rule):
        return durations.text(SETTLE)
    if rule["alert"] in _LATEST_ENDS:
        return f"up to {_LATEST_ENDS[rule['alert']]}"
    return _format_wait(durations.seconds(rule.get("keep_firing_for", "0s")))


def seconds_until_firing(rule: Rule) -> float | None:
    """Return how long the exporter and the rule wait together, or None if that depends on the evidence."""
    wait = _wait_before_for(rule)
    if wait is None:
        return None
    return wait + durations.seconds(rule["for"])


def _wait_before_for(rule: Rule) -> float | None:
    key = (rule["alert"], rule["labels"]["severity"])
    if key in _WAITS:
        return _WAITS[key]
    row = _find_row(rule)
    if row is None or row.pending:
        return durations.seconds(OFFSETS.get(rule["alert"], "0s"))
    # A cause and its effects share their all-clear, and are also confirmed together.
    if _awaits_all_clear(rule):
        return None
    return row.kinds[0].value.wait


def _fires_after(rule: Rule) -> str:
    seconds = seconds_until_firing(rule)
    return "confirmation" if seconds is None else _format_wait(seconds)


def _format_wait(seconds: float) -> str:
    return durations.text(seconds) if seconds else "at once"
