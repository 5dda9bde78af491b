"""The table of all alerts. ``make rules`` generates the rule of each alert that the exporter judges.

The exporter judges the alerts of ``ALERTS`` and ``OTHER_PROBLEM``, and Prometheus those of ``JUDGED_BY_PROMETHEUS``.
"""

from __future__ import annotations

from nomad_exporter.problems.alerts.row import Needs, RuleRow
from nomad_exporter.problems.alerts.rows import access, clients, jobs, other_problems, servers, silent_agents

OF_OUTAGES = servers.OF_OUTAGES
OF_SERVERS = (
    *servers.OF_REGIONS,
    silent_agents.SERVER_NOT_LIVE,
    silent_agents.CLIENT_NOT_LIVE,
    *servers.OF_SINGLE_SERVERS,
)
OF_ACCESS = (*access.OF_POLLS, silent_agents.CLIENTS_UNREACHABLE, *access.OF_SECURITY, *access.OF_DISCOVERY)
OF_NODES_AND_SERVICES = (*clients.OF_CLIENTS, *jobs.OF_SERVICES)
OF_RUNS = jobs.OF_RUNS

ALERTS = (*OF_OUTAGES, *OF_SERVERS, *OF_ACCESS, *OF_NODES_AND_SERVICES, *OF_RUNS, jobs.JOBS_UNREAD)
"""Each part is one group of rules. Keep the alerts of one notification in one part, so that they end together."""

JOB_ALERTS = frozenset(row for row in ALERTS if row.subjects is jobs.one_job)
"""The alerts about a single job."""

_RECENT_SCRAPE: Needs = "a scrape within the last day"

JUDGED_BY_PROMETHEUS = (
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, severity="critical", wait=180, look_back="1d"),
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, look_back="1d"),
    RuleRow("NomadServerExportersDown", needs=_RECENT_SCRAPE, severity="critical", wait=180, look_back="1d"),
    RuleRow("NomadExporterStalled", needs="nothing else", has_critical_twin=True),
    RuleRow("NomadClientsNotPolled", needs="discovery and one scrape job", wait=75, look_back="1d"),
    RuleRow("NomadExportersDisagree", needs="exporters in one scrape job"),
    RuleRow("NomadExporterReloadFailed", needs="nothing else"),
    RuleRow("NomadVersionSkew", needs="agent", severity="info"),
    RuleRow("NomadTaskRestarting", needs="telemetry"),
    RuleRow("NomadTaskOutOfMemory", needs="telemetry", look_back="1h"),
    RuleRow("NomadAllocationsQueued", needs="telemetry", wait=780),
    RuleRow("NomadAllocationsPending", needs="telemetry", wait=780),
    RuleRow("NomadAllocationsFailing", needs="telemetry", latest_end=180, look_back="70m"),
    RuleRow("NomadEvaluationsWaiting", needs="telemetry"),
    RuleRow("NomadNodeMemoryLow", needs="telemetry with node metrics"),
    RuleRow("NomadNodeDiskLow", needs="telemetry with node metrics"),
    RuleRow("NomadServerDiskSlow", needs="telemetry", latest_end=360),
    RuleRow("NomadAgentOpenFilesHigh", needs="telemetry"),
    RuleRow("NomadTelemetryMissing", needs="telemetry and agent"),
)
"""The alerts whose rules decide alone."""

ALL_ROWS = (*ALERTS, other_problems.OTHER_PROBLEM, *JUDGED_BY_PROMETHEUS)

LOOK_BACKS = {row.name: row.look_back for row in ALL_ROWS if row.look_back}
"""The ``look_back`` of each alert that has one. ``_side_effects.tpl`` of the Helm chart has a copy."""
