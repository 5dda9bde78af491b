"""The panels about firing alerts on the dashboard Fleet."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.problems.kinds import Kind
from tools.dashboards.links import runbook_link
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import number_word, text_tile
from tools.dashboards.queries import CLUSTER, Parts, missing, one_of, with_copy, with_job_path
from tools.dashboards.shared import needs, problems
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, REGION_COLUMN
from tools.dashboards.states import Color, State, States

INFO = 'severity="info"'
CRITICAL = 'severity="critical"'
WARNING = 'severity!~"info|critical"'
"""Also matches any severity of the user's own, so that no alert is left out."""

SEVERITIES: States = {
    INFO: State("Info", Color.NONE),
    WARNING: State("Warning", Color.WARNING),
    CRITICAL: State("Critical", Color.BAD),
}

SELECTED = 'alertname=~"Nomad.+", nomad_cluster=~"$nomad_cluster|", nomad_region=~"$nomad_region|"'
"""An alert without a cluster or a region, such as one about the exporter, concerns every selection.

The alerts are selected by name, because a user's own alerts about Nomad lack the label ``alert_source``.
"""

EVIDENCE = "nomad:region_agents:count and on (job, instance) nomad_exporter_build_info"
"""Has series only if Prometheus evaluates the rules, and has current data for them."""


def firing(*matchers: str) -> str:
    """Return the selected alerts that fire."""
    all_matchers = ", ".join((SELECTED, 'alertstate="firing"', *matchers))
    return f"ALERTS{{{all_matchers}}}"


WITHOUT_PROBLEM = (
    "Nomad(Allocations.+|Task.+|Evaluations.+|Telemetry.+|Node.+Low|ServerDiskSlow|AgentOpenFilesHigh"
    "|ExporterDown|ServerExportersDown|ExportersDisagree|ClientsNotPolled|VersionSkew)"
)
"""The pattern of our alerts about what no exporter reports as a problem."""

ABOUT_PROBLEMS = firing('alert_source="nomad-exporter"', f'alertname!~"{WITHOUT_PROBLEM}"')

_ALERTED_KINDS = [kind.label for kind in (Kind.QUORUM_LOST, Kind.NODE_LOST, Kind.JOB_DOWN, Kind.JOB_DEGRADED)]

_CONFIRMED = problems.present(one_of("kind", _ALERTED_KINDS), 'confirmed="true"')

# An allow-list that drops ALERTS often drops ALERTS_FOR_STATE, too.
MISSING = missing(
    "the alerts",
    f"ALERTS{{{SELECTED}}}",
    {"an alert has begun or a problem is confirmed": f"(ALERTS_FOR_STATE{{{SELECTED}}} or {_CONFIRMED})"},
)

# The alerts about jobs and nodes take their texts from the problems.
GAPS: Parts = {**MISSING, **problems.UNREPORTED_WORK}


def by_subject(alerts: str, aggregation: str) -> str:
    """Return one series for each alert, with its job, its agent or else its exporter in the label ``subject``."""
    named = with_job_path(alerts, "job_path")
    # In gossip, the name of a server ends with its region.
    for source, pattern in {"instance": "(.+)", "member": "(.+?)([.][^.]+)?", "agent": "(.+)"}.items():
        named = with_copy(named, "subject", source, pattern)
    named = with_copy(named, "subject", "job_path", "(.+/.+)")
    return f"{aggregation} by (alertname, {CLUSTER}, subject) ({named})"


def count_alerts(severity: str) -> str:
    """Return the number of alerts that fire, or no series."""
    return f"count({by_subject(firing(severity), 'group')})"


NOTIFYING = 'severity!="info"'

ALERTS_TILE = text_tile(
    "Alerts",
    "Alerts that fire in Prometheus, even if Alertmanager silences or inhibits them, except for the severity info. "
    "The table Firing alerts has their names.",
    {
        "all alerts": number_word("all", f"{count_alerts(NOTIFYING)} or 0 * group({EVIDENCE})"),
        "the critical alerts": number_word("critical", count_alerts(CRITICAL), "($1 critical)"),
    },
    {
        Color.GOOD: {"Prometheus has the rules": EVIDENCE},
        Color.UNKNOWN: GAPS,
        Color.WARNING: {"a warning fires": firing(WARNING)},
        Color.BAD: {"a critical alert fires": firing(CRITICAL)},
    },
    needs=needs.ALERTING_RULES,
)

SEVERITY: Parts = {
    f"Alerts of the severity {state.text}.": f"{rank} * {by_subject(firing(severity), 'group')}"
    for rank, (severity, state) in enumerate(SEVERITIES.items())
}

ACTIVE_SINCE = f"1000 * ALERTS_FOR_STATE{{{SELECTED}}} and ignoring (alertstate) {firing()}"

ALERTS_TABLE = table(
    "Firing alerts",
    "The name of an alert links to its runbook, at the address in the variable Runbooks.",
    [
        Value("Severity", SEVERITY, states=SEVERITIES),
        Label("Alert", "alertname", link=runbook_link("Alert")),
        Label("Subject", "subject"),
        CLUSTER_COLUMN,
        REGION_COLUMN,
        Value("Since", by_subject(ACTIVE_SINCE, "min"), units.DateTimeFromNow),
    ],
    sort=["Severity", "Since"],
    all_clear=AllClear("No alert is firing", EVIDENCE, GAPS),
    needs=needs.ALERTING_RULES,
    height=9,
)
