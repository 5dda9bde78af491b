"""The table of the exporter's problems.

Each group of kinds has a query of its own, and their order is that of the rows: causes come before their effects.
"""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.nomad.agent import UNKNOWN_REGION
from nomad_exporter.problems.kinds import OUTAGES, SHORT_OF_SERVERS, Kind
from nomad_exporter.problems.metrics import PROBLEMS
from nomad_exporter.problems.record.exported import ENDED, RECURRING
from nomad_exporter.problems.situation.cut_off_clients import CUT_OFF_REASONS
from nomad_exporter.problems.traits import Severity
from nomad_exporter.web.status.runbooks import RUNBOOK_OF_KIND, RUNBOOK_OF_UNREADY_SERVER
from tools.dashboards.links import cell, row_link, runbook_link
from tools.dashboards.panels.tables import AllClear, Hidden, Label, Sentences, Value, table
from tools.dashboards.queries import (
    AGENT,
    CLUSTER,
    JOB,
    JOINED,
    OF_REGION,
    Parts,
    missing,
    one_of,
    with_copy,
    with_job_path,
    with_label,
)
from tools.dashboards.shared import clusters, jobs, needs
from tools.dashboards.shared.agents import OF_AGENTS
from tools.dashboards.states import Color


def present(*matchers: str) -> str:
    """Return the problems that have the ``matchers``, and that have not ended."""
    not_ended = f'cause!="{ENDED}"'
    return f"{PROBLEMS.name}{{{', '.join([*matchers, not_ended])}}}"


def pattern(*kinds: Kind) -> str:
    """Return a regular expression for the label ``kind``."""
    return "|".join(kind.label for kind in kinds)


def of_kinds(*kinds: Kind) -> str:
    """Return the present problems of these kinds."""
    return present(one_of("kind", [kind.label for kind in kinds]))


def _rows(problems: str, by: str) -> str:
    """Return the start of each problem in milliseconds, the oldest first. The labels ``by`` identify a problem."""
    return f"1000 * sort(bottomk by ({by}) (1, {problems}))"


def _region_rows(problems: str, dashboard: str = "cluster") -> str:
    linked = with_label(problems, "dashboard", dashboard)
    return _rows(with_copy(linked, "subject", "nomad_region"), f"{CLUSTER}, kind")


def _agent_rows(problems: str, dashboard: str) -> str:
    linked = with_label(problems, "dashboard", dashboard)
    if dashboard == "server":
        # The role of an agent that has never answered is not known.
        linked = f'label_replace({linked}, "dashboard", "exporter", "nomad_region", "{UNKNOWN_REGION}")'
    return _rows(with_copy(linked, "subject", "agent"), f"{AGENT}, driver, kind")


def _job_rows(problems: str) -> str:
    # A job has one problem, even if the exporters differ in its kind.
    return _rows(with_job_path(with_label(problems, "dashboard", "jobs"), "subject"), JOB)


# Texts are shortened in the rows, and not in the problems. After a restart of Prometheus, an old series of a problem
# may differ from the new one only in what is left out, and two series with equal labels would fail the query.


def _without_url(rows: str) -> str:
    """Return the rows without the URL in their remedy. A word that is wider than its column clips every line."""
    return f'label_replace({rows}, "remedy", "$1$2", "remedy", "(.+) [(]https://[^ )]+[)](.*)")'


def _with_few_jobs(rows: str) -> str:
    """Return the rows with only the first four jobs of a long list in their summary. Each job has a row of its own.

    Before Grafana 12.2, only the remedy decides the height of a row, so a much longer summary would lose its cause.
    """
    return f'label_replace({rows}, "summary", "$1 …", "summary", "(.+? this:(?: [^ ]+,){{4}}).+")'


# One exporter may be cut off, so the best evidence about agents and clusters counts, as in the alerting rules.
# About a job, the worse view counts.

_REFUTABLE = (*OUTAGES, *SHORT_OF_SERVERS, Kind.CLUSTER_UNKNOWN, Kind.NODES_UNREAD, Kind.JOBS_UNREAD)
"""The kinds about regions that the view of another exporter can refute."""

_OF_ANY_AGENT = present(f'kind=~"{OF_AGENTS}"', JOINED)

# The exporter that reports a recurring fault sees the agent ready during each pause.
_UNLESS_READY = f"unless on ({AGENT}) (nomad_agent_ready == 1 unless on (job, instance, {AGENT}) {_OF_ANY_AGENT})"
_UNLESS_DOWN = f"unless on ({AGENT}) {of_kinds(Kind.NODE_LOST, Kind.NODE_DISCONNECTED)}"

_CUT_OFF = "|".join(CUT_OFF_REASONS)
_OTHERS_NOT_READY = present(f'kind="{Kind.AGENT_NOT_READY.label}"', f'cause!~"{_CUT_OFF}"')

_BY_CAUSE = {str(cause): runbook for cause, runbook in RUNBOOK_OF_UNREADY_SERVER.items()}
"""The causes that have a runbook of their own. Such a cause takes the place of the row's kind."""

_SILENT_CLIENTS = present(f'kind="{Kind.CLIENT_SILENT.label}"', f'cause!="{RECURRING}"')
_RECURRING_OR_CUT_OFF = present(
    f'kind=~"{pattern(Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY)}"', f'cause=~"{RECURRING}|{_CUT_OFF}"'
)

_OF_JOBS = present('nomad_job!=""')
_OF_NODES = present('agent!=""', f'kind!~"{OF_AGENTS}"', 'nomad_fault!="monitoring"')
_OF_POLLS = present('agent!=""', f'kind!~"{OF_AGENTS}"', 'nomad_fault="monitoring"')
_OTHERS_OF_REGIONS = present('agent=""', 'nomad_job=""', f'kind!~"{pattern(*_REFUTABLE)}"')
_OTHERS_OF_AGENTS = present(
    f'kind=~"{OF_AGENTS}"', f'kind!~"{pattern(Kind.AGENT_SILENT, Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY)}"'
)

_EXPORTER_DOWN = "exporter_down"
"""The kind of the one row that no exporter reports."""


def _dead_exporters() -> str:
    """Return a row for each exporter that Prometheus cannot scrape, but has scraped within a day."""
    # The target that is down may be another service with the exporter's job and instance.
    scraped = "nomad_exporter_build_info @ end()"
    dead = f"{clusters.EACH_VIEW} and on (job, instance) up @ end() == 0 unless on (job, instance) {scraped}"
    rows = with_copy(f"max_over_time((time() + 0 * ({dead}))[1d:1m])", "subject", "instance")
    labels = {
        "kind": _EXPORTER_DOWN,
        "severity": Severity.WARNING,
        "dashboard": "exporter",
        "summary": "Prometheus cannot scrape this exporter.",
        "remedy": "Check that the exporter runs. The page Targets of Prometheus has the error.",
    }
    for label, text in labels.items():
        rows = with_label(rows, label, text)
    return f"1000 * topk by (job, instance) (1, {rows})"


_OUTAGES: Parts = {
    "Dead exporters.": _dead_exporters(),
    "Regions without a working leader, unless another exporter sees one.": _without_url(
        _region_rows(f"{of_kinds(*OUTAGES, Kind.CLUSTER_UNKNOWN)} unless on ({CLUSTER}) {clusters.WITH_LEADER}")
    ),
}

_JOBS: Parts = {
    "Jobs that are down.": _job_rows(of_kinds(Kind.JOB_DOWN)),
    "Other problems of jobs.": _job_rows(f"{_OF_JOBS} unless on ({JOB}) {of_kinds(Kind.JOB_DOWN)}"),
}

_UNREAD_IN_REGION = present(f'kind="{Kind.JOBS_UNREAD.label}"', f'nomad_region!="{UNKNOWN_REGION}"')
_UNREAD_IN_CLUSTER = present(f'kind="{Kind.JOBS_UNREAD.label}"', f'nomad_region="{UNKNOWN_REGION}"')

_UNREAD_JOBS: Parts = {
    "Regions whose jobs no exporter can list.": _region_rows(
        f"{_UNREAD_IN_REGION} unless on ({CLUSTER}) nomad_cluster_jobs", "exporter"
    ),
    "The same, from an exporter that has not learned the region.": _region_rows(
        f"{_UNREAD_IN_CLUSTER} unless on (nomad_cluster) nomad_cluster_jobs", "exporter"
    ),
}

_ALL_ROWS: Parts = {
    **_OUTAGES,
    "Dead servers.": _agent_rows(f"{of_kinds(Kind.AGENT_SILENT)} {_UNLESS_READY}", "server"),
    "Regions that are short of servers, unless another exporter sees them all.": _region_rows(
        f"{of_kinds(*SHORT_OF_SERVERS)} unless on ({CLUSTER}) {clusters.in_state('ok')}"
    ),
    # The exporter may know a node only from the servers' list, and then the dashboard Client does not have it.
    "Nodes, their drivers, and the certificates and settings of agents.": _with_few_jobs(
        _agent_rows(_OF_NODES, "cluster")
    ),
    "Other problems of whole regions.": _with_few_jobs(_region_rows(_OTHERS_OF_REGIONS)),
    **_JOBS,
    "Clients that respond to no exporter. A node that is down has its row already.": _agent_rows(
        f"{_SILENT_CLIENTS} unless on ({AGENT}) nomad_agent_ready == 1 {_UNLESS_DOWN}", "client"
    ),
    "Clients that stop responding again and again, or reach no server.": _agent_rows(
        f"{_RECURRING_OR_CUT_OFF} {_UNLESS_DOWN}", "client"
    ),
    "Agents that no exporter sees ready.": _agent_rows(
        with_copy(f"{_OTHERS_NOT_READY} {_UNLESS_READY}", "kind", "cause", f"({'|'.join(_BY_CAUSE)})"), "cluster"
    ),
    **_UNREAD_JOBS,
    "Regions whose nodes no exporter can list.": _region_rows(
        f"{of_kinds(Kind.NODES_UNREAD)} unless on ({CLUSTER}) nomad_cluster_nodes", "exporter"
    ),
    "Agents that no exporter can judge.": _agent_rows(f"{_OTHERS_OF_AGENTS} {_UNLESS_READY}", "exporter"),
    "Other problems of the monitoring of agents.": _agent_rows(_OF_POLLS, "exporter"),
}

_JOB_ROWS: Parts = {
    **_OUTAGES,
    "Nodes and drivers, if jobs suffer from such a fault.": _with_few_jobs(
        _agent_rows(f"{_OF_NODES} and on ({CLUSTER}, nomad_fault) {_OF_JOBS}", "cluster")
    ),
    "The scheduler, and jobs or checks that are read only in part.": _with_few_jobs(
        _region_rows(of_kinds(Kind.SCHEDULING_STALLED, Kind.JOBS_INCOMPLETE, Kind.CHECKS_UNKNOWN))
    ),
    **_JOBS,
    **_UNREAD_JOBS,
}

# Tables

_LINK = row_link(
    "Show the details",
    cell("Dashboard"),
    nomad_cluster="Cluster",
    nomad_region="Region",
    server="Agent",
    client="Agent",
    nomad_namespace="Namespace",
    nomad_job="Job",
)

_RUNBOOKS = {
    **{kind.label: runbook for kind, runbook in RUNBOOK_OF_KIND.items()},
    **_BY_CAUSE,
    _EXPORTER_DOWN: "NomadExporterDown",
}

_SEVERITY_COLORS: dict[str, Color] = {Severity.CRITICAL: Color.BAD, Severity.WARNING: Color.WARNING}

# Before Grafana 12.2, a cell with a link never wraps, so the sentences have no link.
# Each summary names its cluster and its region.
_TEXT_COLUMNS = (
    Label("Severity", "severity", width=90, colors=_SEVERITY_COLORS, link=runbook_link("Runbook")),
    Sentences("Subject", "subject", width=150, link=_LINK),
    Sentences("Problem", "summary"),
    Sentences("Remedy (click the severity for the runbook)", "remedy"),
    Hidden("Runbook", "kind", _RUNBOOKS),
    Hidden("Cluster", "nomad_cluster"),
    Hidden("Region", "nomad_region"),
    Hidden("Dashboard", "dashboard"),
    Hidden("Agent", "agent"),
    Hidden("Namespace", "nomad_namespace"),
    Hidden("Job", "nomad_job"),
)

_BROKEN_JOBS = f"{jobs.WITH_PROBLEM} unless on ({JOB}) nomad_job_muted{{{JOINED}}}"
_BROKEN_NODES = f"{clusters.LOST_NODES} or nomad_node_driver_failing"

UNREPORTED_WORK = jobs.unreported({"a job, node or driver is broken": f"({_BROKEN_JOBS} or {_BROKEN_NODES})"})

_BROKEN_AGENTS = f"nomad_agent_ready == 0 {OF_REGION} {clusters.UNLESS_RETIRED}"

# A cluster of one server never has tolerance, and that is no problem.
_BROKEN_CLUSTERS = 'nomad_cluster_state{state!~"ok|no_tolerance"} == 1'

_GAPS: Parts = {**jobs.NOT_ALL_READ, **jobs.UNREPORTED_CHECKS}

_NONE_FOUND = "No problem was found"

_IN_PART = (
    "None found, but jobs are not monitored (see the description). "
    'For your agents, click "Servers ready" or "Clients ready".'
)


def _table(title: str, description: str, rows: Parts, all_clear: AllClear, height: int) -> Builder[Panel]:
    return table(
        title,
        f"{description} Critical problems come first, and servers and nodes come before the jobs that they affect. "
        "Muted jobs are left out.",
        [*_TEXT_COLUMNS, Value("Since", rows, units.DateTimeFromNow)],
        order="severity",
        all_clear=all_clear,
        needs=needs.PROBLEMS_OF_JOBS,
        height=height,
    )


def all_problems_table(alerts: str) -> Builder[Panel]:
    """Return a table of all problems. ``alerts`` are the firing alerts that imply a problem."""
    # An alert can outlast its problem.
    recent = f"last_over_time({PROBLEMS.name}[1h])"
    gaps = {
        **_GAPS,
        **clusters.WITHOUT_NODES,
        **UNREPORTED_WORK,
        **jobs.unreported({"an agent or a cluster is not OK": f"({_BROKEN_AGENTS} or {_BROKEN_CLUSTERS})"}),
        **missing("the problems", recent, {"an alert about a problem fires": alerts}),
    }
    evidence = "nomad_exporter_build_info and on (job, instance) nomad_exporter_agent_info"
    return _table(
        "Problems",
        "What the exporters find wrong with clusters, agents, nodes, jobs and their own work.",
        _ALL_ROWS,
        AllClear(_NONE_FOUND, evidence, gaps, unmonitored=_IN_PART),
        height=11,
    )


def job_problems_table() -> Builder[Panel]:
    """Return a table of the problems of the selected jobs, and of the shared faults from which jobs suffer."""
    unreported = jobs.unreported({"a cluster is not OK": _BROKEN_CLUSTERS, "a job is broken": _BROKEN_JOBS})
    return _table(
        "Problems of jobs",
        "What is wrong with the selected jobs, and the faults of servers, clients and the scheduler that affect jobs.",
        _JOB_ROWS,
        AllClear(_NONE_FOUND, f"nomad_exporter_build_info and on () ({jobs.EVIDENCE})", {**_GAPS, **unreported}),
        height=11,
    )
