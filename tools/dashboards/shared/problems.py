"""The table of the exporter's problems, in which each cause is followed by its effects.

A *shared fault* is one of the servers, clients, drivers, capacity or scheduler of a region. Its problems and those of
the jobs that suffer from it have the same ``nomad_fault``, so they form a group, which ranks as its worst problem.
"""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.conclusions.problems.kinds import OUTAGES, Kind, Severity
from nomad_exporter.metrics.families.problems import PROBLEMS
from nomad_exporter.nomad.agent import UNKNOWN_REGION
from tools.dashboards.links import cell, row_link
from tools.dashboards.panels.tables import AllClear, Hidden, Label, Sentences, Value, table
from tools.dashboards.queries import AGENT, CLUSTER, JOB, Case, with_cases, with_label, with_subject
from tools.dashboards.shared import jobs, needs
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, REGION_COLUMN, WITHOUT_NODES
from tools.dashboards.states import Color

_SUBJECT = f"{JOB}, agent, driver"
_FAULT = f"{CLUSTER}, nomad_fault"

_NOT_SHARED = "job|monitoring"


def _problems(*matchers: str) -> str:
    return f"{PROBLEMS.name}{{{', '.join(matchers)}}}"


def _pattern(*kinds: Kind) -> str:
    return "|".join(kind.label for kind in kinds)


def _of_kinds(*kinds: Kind) -> str:
    return _problems(f'kind=~"{_pattern(*kinds)}"')


_OF_JOBS = _problems('nomad_job!=""')

# One row for each problem

_OVERRULED = (
    # One exporter may be cut off, so the best evidence about agents and clusters counts, as in the alerting rules.
    (_problems('kind=~"(agent|client)_.+"'), AGENT, "nomad_agent_ready == 1"),
    (_of_kinds(*OUTAGES), CLUSTER, 'nomad_cluster_state{state=~"ok|degraded|no_tolerance"} == 1'),
    (_of_kinds(Kind.NO_TOLERANCE), CLUSTER, 'nomad_cluster_state{state=~"ok|degraded"} == 1'),
    (_of_kinds(Kind.CLUSTER_DEGRADED), CLUSTER, 'nomad_cluster_state{state="ok"} == 1'),
    (_of_kinds(Kind.CLUSTER_UNKNOWN), CLUSTER, 'nomad_cluster_state{state!="unknown"} == 1'),
    (_of_kinds(Kind.NODES_UNREAD), CLUSTER, "nomad_cluster_nodes"),
    (_of_kinds(Kind.JOBS_UNREAD), CLUSTER, "nomad_cluster_jobs"),
    # Otherwise, the worse view counts.
    (_problems('nomad_job!=""', 'kind!="job_down"'), JOB, _of_kinds(Kind.JOB_DOWN)),
    (_problems('confirmed="false"'), f"{_SUBJECT}, kind", _problems('confirmed="true"')),
    # A dead client needs only the row of its node.
    (_of_kinds(Kind.CLIENT_SILENT), AGENT, _of_kinds(Kind.NODE_LOST, Kind.NODE_DISCONNECTED)),
)
"""Problems that get no row, the labels that identify their subject, and the other view of that subject that counts."""


def _merged(problems: str) -> str:
    """Return one series for each problem, however many exporters report it."""
    overruled = "\n  or ".join(f"({view} and on ({by}) {other_view})" for view, by, other_view in _OVERRULED)
    remaining = f"({problems})\nunless ignoring (rank) (\n  {overruled}\n)"
    # A job has one problem, even if the exporters differ in its kind.
    with_identity = with_cases(remaining, "identity", [Case("kind", ".+"), Case("nomad_job", ".+")])
    return f"bottomk by ({_SUBJECT}, identity) (1, {with_identity})"


# The order of the rows. Each part of it is a label, and the lowest text comes first.

_RANKS = (f'severity="{Severity.CRITICAL}"', 'confirmed="true"', 'confirmed="false"')
"""Matchers for the worst problem of a group, from the worst group to the least urgent."""

_FAULT_ORDER = (
    Case("nomad_fault", ".*", "2"),
    Case("nomad_fault", "servers", "1"),
    Case("nomad_fault", "job", "3"),
    Case("nomad_fault", "monitoring", "4"),
)

_CAUSES = (Kind.AGENT_SILENT, Kind.NODE_LOST, Kind.NODE_DISCONNECTED, Kind.DRIVER_UNHEALTHY, Kind.SCHEDULING_STALLED)

_PLACE_IN_GROUP = (
    Case("kind", ".*", "2"),
    Case("agent", ".+", "5"),
    Case("nomad_job", ".+", "4"),
    Case("kind", _pattern(Kind.JOB_DOWN), "3"),
    Case("kind", _pattern(*_CAUSES), "1"),
)
"""The causes, the problems of the whole region, the jobs that are down, the other jobs, and the other agents."""

_ORDER = ("rank", "fault_order", "nomad_cluster", "nomad_region", "nomad_fault", "place", "severity", "subject")


def _with_rank(matcher: str, by: str) -> str:
    """Return the problems that match, each with the rank of its group. A group has equal labels ``by``."""
    groups = (
        with_label(f"group by ({by}) ({_problems(matcher, worst)})", "rank", str(rank))
        for rank, worst in enumerate(_RANKS, 1)
    )
    ranks = f"\n  or on ({by}) ".join(groups)
    return f"{_problems(matcher)} * on ({by}) group_left (rank) (\n  {ranks}\n)"


def _all_with_rank() -> str:
    shared = _with_rank(f'nomad_fault!~"{_NOT_SHARED}"', by=_FAULT)
    others = _with_rank(f'nomad_fault=~"{_NOT_SHARED}"', by=_SUBJECT)
    return f"({shared}\nor {others})"


def _with_order(problems: str) -> str:
    problems = with_cases(problems, "fault_order", _FAULT_ORDER)
    problems = with_cases(problems, "place", _PLACE_IN_GROUP)
    parts = ", ".join(f'"{label}"' for label in _ORDER)
    return f'label_join({problems},\n"order", " ", {parts})'


# Links

_DASHBOARDS = (
    Case("fault_and_agent", ".*/.*", "cluster"),
    Case("fault_and_agent", "(monitoring)?/.*", "exporter"),
    Case("fault_and_agent", "servers/.+", "server"),
    Case("fault_and_agent", "clients/.+", "client"),
    # The exporter may know a node only from the servers' list, and then the dashboard Client does not have it.
    Case("kind", "node_.+", "cluster"),
    Case("nomad_job", ".+", "jobs"),
    # The role of an agent that has never answered is not known either.
    Case("nomad_region", UNKNOWN_REGION, "exporter"),
)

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


def _with_dashboard(problems: str) -> str:
    joined = f'label_join({problems},\n"fault_and_agent", "/", "nomad_fault", "agent")'
    return with_cases(joined, "dashboard", _DASHBOARDS)


# Tables

_TEXT_COLUMNS = (
    Label("Severity", "severity", width=100, colors={Severity.CRITICAL: Color.BAD, Severity.WARNING: Color.WARNING}),
    Label("Subject", "subject", width=170, link=_LINK),
    Sentences("Problem", "problem"),
    Label("At fault", "nomad_fault", width=100),
    CLUSTER_COLUMN,
    REGION_COLUMN,
    Label("Confirmed", "confirmed", width=115),
    Hidden("Dashboard", "dashboard"),
    Hidden("Agent", "agent"),
    Hidden("Namespace", "nomad_namespace"),
    Hidden("Job", "nomad_job"),
)

_NONE_FOUND = "No problem was found"

_OLD_EXPORTERS = 'nomad_exporter_build_info{version=~"0[.][0-3][.].*"}'
"""The releases that do not export their problems, so that their silence proves nothing."""

_EVIDENCE = f"nomad_exporter_build_info unless {_OLD_EXPORTERS}"


def _rows(problems: str) -> str:
    """Return the start of each problem in milliseconds, with the labels of the columns."""
    rows = with_subject(_merged(problems), default="nomad_region")
    rows = _with_dashboard(_with_order(rows))
    # Every table has its own label `summary`, for the text that stands in for its rows.
    rows = with_cases(rows, "problem", [Case("summary", ".*")])
    rows = with_cases(rows, "confirmed", [Case("confirmed", "true", "yes"), Case("confirmed", "false", "not yet")])
    labels = ", ".join(column.name for column in _TEXT_COLUMNS)
    return f"1000 * min by ({labels}, order) ({rows})"


def _table(title: str, description: str, problems: str, all_clear: AllClear) -> Builder[Panel]:
    return table(
        title,
        f"{description} The worst come first, and a cause is followed by its effects. "
        "A problem is confirmed when normal work, such as a restart, can no longer explain it. "
        "Muted jobs are left out.",
        [*_TEXT_COLUMNS, Value("Since", _rows(problems), units.DateTimeFromNow)],
        order="order",
        all_clear=all_clear,
        needs=needs.PROBLEMS,
        height=11,
    )


def all_problems_table() -> Builder[Panel]:
    """Return a table of all problems."""
    evidence = f"({_EVIDENCE})\nand on (job, instance) nomad_exporter_agent_info"
    gaps = f"{_OLD_EXPORTERS}\nor {WITHOUT_NODES}\nor {jobs.GAPS}"
    return _table(
        "Problems",
        "What the exporters find wrong with clusters, agents, nodes, jobs and their own work.",
        _all_with_rank(),
        AllClear(_NONE_FOUND, evidence, gaps),
    )


def job_problems_table() -> Builder[Panel]:
    """Return a table of the problems of the selected jobs, and of the shared faults from which jobs suffer."""
    relevant = (
        _OF_JOBS,
        _of_kinds(*OUTAGES, Kind.JOBS_UNREAD, Kind.JOBS_INCOMPLETE, Kind.CHECKS_UNKNOWN),
        _problems('nomad_fault=~"capacity|scheduler"'),
        f"""({_problems('nomad_fault=~"clients|drivers"')} and on ({_FAULT}) {_OF_JOBS})""",
    )
    lines = "\n  or ".join(relevant)
    return _table(
        "Problems of jobs",
        "What is wrong with the selected jobs, and the faults of servers, clients and the scheduler that affect jobs.",
        f"{_all_with_rank()}\nand ignoring (rank) (\n  {lines}\n)",
        AllClear(_NONE_FOUND, f"({_EVIDENCE})\nand on () {jobs.EVIDENCE}", f"{_OLD_EXPORTERS}\nor {jobs.GAPS}"),
    )
