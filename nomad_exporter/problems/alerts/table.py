"""The table of all alerts. ``make rules`` generates the rule of each alert that the exporter judges.

The rows of the alerts that the exporter judges are in ``rows/``. This module puts them in the order of the rules.
"""

from __future__ import annotations

from collections.abc import Sequence

from nomad_exporter.problems.alerts.row import CRITICAL, WARNING, WARNING_OR_CRITICAL, AlertRow, Needs, RuleRow
from nomad_exporter.problems.alerts.rows import access, clients, jobs, other_problems, servers, silent_agents
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER

OF_OUTAGES = servers.OF_OUTAGES
OF_SERVERS = (*servers.OF_REGIONS, *silent_agents.OF_DEAD_AGENTS, *servers.OF_SINGLE_SERVERS)
OF_ACCESS = (*access.OF_POLLS, *silent_agents.OF_UNREACHABLE_AGENTS, *access.OF_SECURITY, *access.OF_DISCOVERY)
OF_NODES_AND_SERVICES = (*clients.OF_CLIENTS, *jobs.OF_SERVICES)
OF_RUNS = jobs.OF_RUNS

ALERTS = (*OF_OUTAGES, *OF_SERVERS, *OF_ACCESS, *OF_NODES_AND_SERVICES, *OF_RUNS, jobs.JOBS_UNREAD)
"""Each part is one group of rules. Keep the alerts of one notification in one part, so that they end together."""

FALLBACKS = (other_problems.OTHER_PROBLEM,)
"""The alerts about the problems for which none of the ``ALERTS`` stands."""

JUDGED_BY_EXPORTER = (*ALERTS, *FALLBACKS)

JOB_ALERTS = frozenset(row for row in ALERTS if row.is_about_job)
"""The alerts about a single job."""

_RECENT_SCRAPE: Needs = "a scrape within the last day"

JUDGED_BY_PROMETHEUS = (
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, severities=CRITICAL, wait=180, look_back="1d"),
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, severities=WARNING, look_back="1d"),
    RuleRow("NomadServerExportersDown", needs=_RECENT_SCRAPE, severities=CRITICAL, wait=180, look_back="1d"),
    RuleRow("NomadExporterStalled", needs="nothing else", severities=WARNING_OR_CRITICAL),
    RuleRow("NomadClientsNotPolled", needs="discovery and one scrape job", severities=WARNING, wait=75, look_back="1d"),
    RuleRow("NomadExportersDisagree", needs="exporters in one scrape job", severities=WARNING),
    RuleRow("NomadExporterReloadFailed", needs="nothing else", severities=WARNING),
    RuleRow("NomadVersionSkew", needs="agent", severities=["info"]),
    RuleRow("NomadTaskRestarting", needs="telemetry", severities=WARNING),
    RuleRow("NomadTaskOutOfMemory", needs="telemetry", severities=WARNING, look_back="1h"),
    RuleRow("NomadAllocationsQueued", needs="telemetry", severities=WARNING, wait=780),
    RuleRow("NomadAllocationsPending", needs="telemetry", severities=WARNING, wait=780),
    RuleRow("NomadAllocationsFailing", needs="telemetry", severities=WARNING, latest_end=180, look_back="70m"),
    RuleRow("NomadEvaluationsWaiting", needs="telemetry", severities=WARNING),
    RuleRow("NomadNodeMemoryLow", needs="telemetry with node metrics", severities=WARNING),
    RuleRow("NomadNodeDiskLow", needs="telemetry with node metrics", severities=WARNING),
    RuleRow("NomadServerDiskSlow", needs="telemetry", severities=WARNING, latest_end=360),
    RuleRow("NomadAgentOpenFilesHigh", needs="telemetry", severities=WARNING),
    RuleRow("NomadTelemetryMissing", needs="telemetry and agent", severities=WARNING),
)
"""The alerts whose rules decide alone."""

ALL_ROWS = (*JUDGED_BY_EXPORTER, *JUDGED_BY_PROMETHEUS)

LOOK_BACKS = {row.name: row.look_back for row in ALL_ROWS if row.look_back}
"""The ``look_back`` of each alert that has one. ``_side_effects.tpl`` of the Helm chart has a copy."""


def check_kinds(rows: Sequence[RuleRow]) -> None:
    """Raise ValueError unless each kind that can be confirmed names an alert whose row lists that kind.

    If Prometheus judges the alert, its row lists no kinds, and only has to exist.
    """
    listed = {(row.name, kind) for row in rows if isinstance(row, AlertRow) for kind in row.kinds}
    of_prometheus = {row.name for row in rows if not isinstance(row, AlertRow)}
    for kind in Kind:
        alert = kind.value.alert
        if kind.value.wait == NEVER:
            if alert is not None:
                raise ValueError(f"the alert of {kind.name} must be None, because it is never confirmed (got {alert})")
        elif (alert, kind) not in listed and alert not in of_prometheus:
            raise ValueError(f"the alert of {kind.name} must have a row that lists this kind (got {alert})")


check_kinds(ALL_ROWS)
