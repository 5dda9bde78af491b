"""The table of the alerts, from the rules for Prometheus."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.base import durations
from nomad_exporter.problems.record.all_clear import SETTLE
from tools.docs.markdown import format_table
from tools.rules import Rule, load_alerts

OFFSETS = {
    "NomadRegionLost": "3m",
    "NomadClientsUnreachable": "8m",
    "NomadAllocationsQueued": "13m",
    "NomadAllocationsPending": "13m",
    "NomadTaskRestarting": "3m",
}
"""The alerts whose expression requires that the fault was already there this long ago, which adds to their ``for``."""

WINDOWS = {"NomadQuorumLost": "45s to 90s", "NomadAllPollsFailing": "20s", "NomadClientsNotPolled": "135s"}
"""The delays of the alerts that wait only inside their expression."""

_OUTAGES = ("NomadQuorumLost", "NomadNoLeader", "NomadLeaderHangs")
"""The alerts that need no confirmation, but last as long as the series of their problem."""

_CONFIRMATION = "confirmation"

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


def _resolves_after(alert: Rule) -> str:
    if alert["alert"] in _OUTAGES or _fires_after(alert) == _CONFIRMATION:
        return durations.text(SETTLE)
    if alert["alert"] == "NomadAllocationsFailing":
        return "up to 4m"
    return _wait(alert.get("keep_firing_for", "0s"))


def _fires_after(alert: Rule) -> str:
    name = alert["alert"]
    if name in WINDOWS:
        return WINDOWS[name]
    if "confirmed" in alert["expr"] and alert["for"] == "0s":
        return _CONFIRMATION
    if name in OFFSETS:
        return durations.text(durations.seconds(alert["for"]) + durations.seconds(OFFSETS[name]))
    return _wait(alert["for"])


def _wait(duration: str) -> str:
    return "at once" if duration == "0s" else duration
