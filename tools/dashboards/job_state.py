"""The first rows of the dashboard Jobs: the state of jobs, as the exporter judges it.

If exporters disagree about a job, the worst view counts, as in the alerting rules. An exporter that has not read the
job yet does not count.
"""

from __future__ import annotations

from collections.abc import Iterable

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.verdicts.jobs.states import Condition
from tools.dashboards.board import Row
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeseries
from tools.dashboards.queries import CLUSTER, JOB, single
from tools.dashboards.shared import JOB_LABELS, JOB_LINKS
from tools.dashboards.states import Color, State, States

NOT_MONITORED = "Not monitored"

CONDITIONS: States = {
    NOT_MONITORED: State(NOT_MONITORED, Color.UNKNOWN),
    Condition.UNKNOWN: State("Unknown", Color.UNKNOWN),
    Condition.OK: State("OK", Color.GOOD),
    Condition.FAULTY: State("Faulty", Color.NOTICE),
    Condition.DEGRADED: State("Degraded", Color.WARNING),
    Condition.STARTING: State("Starting", Color.BAD),
    Condition.DOWN: State("Down", Color.WORST),
}
"""The conditions of jobs. Of two views of one job, the later condition wins."""

RANKS = {condition: rank for rank, condition in enumerate(CONDITIONS)}

PROBLEMS = (Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY)


def ranks(conditions: Iterable[Condition], by: str = JOB) -> str:
    """Return the highest rank of each job that has one of the ``conditions``."""
    ranked = (f'nomad_job_state{{condition="{condition}"}} * {RANKS[condition]}' for condition in conditions)
    lines = "\n  or ".join(ranked)
    return f"max by ({by}) (\n  {lines}\n)"


RANK = ranks(Condition)
KNOWN_RANK = ranks((*PROBLEMS, Condition.OK))

STATE = single(ranks(Condition, by=f"{JOB}, state"), by=JOB)
"""The rank of each job's condition, with the job's state as a label."""

UNMONITORED_REGIONS = (
    f"group by ({CLUSTER}) (nomad_cluster_state or nomad_cluster_clients)\nunless on ({CLUSTER}) nomad_cluster_jobs"
)
"""The regions in which no exporter has a current list of jobs."""

OR_UNMONITORED = f"or {RANKS[NOT_MONITORED]} * ({UNMONITORED_REGIONS})"
"""Adds a row for each such region to a table, which would otherwise look as if all were well."""

# Counts of jobs


def count_tile(condition: Condition, description: str) -> Builder[Panel]:
    """Return the number of jobs in a condition. It is 0 only if jobs were judged, or if the regions have no jobs."""
    state = CONDITIONS[condition]
    # Jobs that were not read must not yield a green 0 for a problem.
    rank = RANK if condition is Condition.UNKNOWN else KNOWN_RANK
    color_of_none = Color.UNKNOWN if condition is Condition.OK else Color.GOOD
    return stat(
        state.text,
        description,
        f"sum({rank} == bool {RANKS[condition]})\nor sum(nomad_cluster_jobs) == 0",
        steps={BELOW: color_of_none, 1: state.color},
        no_data=NOT_MONITORED,
        width=3,
    )


TILES = [
    count_tile(Condition.DOWN, "Jobs with a task group that should run, and has no running or starting allocation."),
    count_tile(Condition.STARTING, "Jobs with a task group that runs nowhere, but has a starting allocation."),
    count_tile(Condition.DEGRADED, "Jobs that run, but with fewer allocations than they should."),
    count_tile(Condition.FAULTY, "Jobs with a failed or stuck deployment, periodic run or batch run."),
    count_tile(Condition.UNKNOWN, "Jobs that are listed, but whose facts the exporter has not read."),
    count_tile(Condition.OK, "Jobs without a known fault, including stopped jobs. Service checks are not monitored."),
    stat(
        "Regions whose jobs are not monitored",
        "The other panels say nothing about the jobs of these regions. The exporter's status page has the cause.",
        f"count({UNMONITORED_REGIONS})\nor 0 * group(nomad_cluster_jobs)",
        steps=NONE_IS_GOOD,
        no_data=NOT_MONITORED,
        width=6,
    ),
]

# Tables of jobs


def allocations(status: str, merge: str = "max") -> str:
    """Return a count of allocations for each job. ``merge`` chooses among the exporters."""
    return f"sum by ({JOB}) ({merge} by ({JOB}, task_group) (nomad_job_allocations_{status}))"


def jobs_table(title: str, description: str, where: str, no_data: str) -> Builder[Panel]:
    """Return a table with the state and the counts of jobs, the worst first. ``where`` limits the jobs."""
    reason = single(f"group by ({JOB}, reason) (nomad_job_placement_failure)", by=JOB)
    return table(
        title,
        f"{description} Only services have a wanted count. docs/jobs.md explains each state.",
        {**JOB_LABELS, "state": "State", "reason": "Obstacle"},
        [
            Column("Condition", f"{STATE}{where}\n{OR_UNMONITORED}", states=CONDITIONS),
            Column("Running", allocations("running", merge="min") + where),
            Column("Wanted", allocations("wanted") + where),
            Column("Queued", allocations("queued") + where),
            Column("", reason + where),
        ],
        sort="Condition",
        links=JOB_LINKS,
        no_data=no_data,
    )


ATTENTION = jobs_table(
    "Jobs that need attention",
    "Obstacle is why Nomad cannot place an allocation, and needs read-job.",
    f"\nand on ({JOB}) {RANK} != {RANKS[Condition.OK]}",
    no_data="No job needs attention, or Prometheus does not scrape the exporter",
)

DEPLOYMENT = single(f"group by ({JOB}, status, version) (nomad_job_deployment_status)", by=JOB)

WITHOUT_READ_JOB = (
    f"max by ({CLUSTER}, nomad_namespace) "
    '(nomad_cluster_jobs_capability{nomad_namespace=~"$nomad_namespace", capability="read-job"}) == 0'
)
"""The namespaces in which no exporter may read deployments."""


def with_status(expr: str, status: str) -> str:
    """Return ``expr`` with a text in the label ``status``."""
    return f'label_replace({expr}, "status", "{status}", "", "")'


DEPLOYMENTS = table(
    "Deployments",
    "Deployments that are active, have failed or were rolled back. Healthy and Wanted count allocations.",
    {**JOB_LABELS, "status": "Status", "version": "Version"},
    [
        Column(
            "",
            f"{DEPLOYMENT}\nor {with_status(WITHOUT_READ_JOB, 'needs read-job')}"
            f"\nor {with_status(UNMONITORED_REGIONS, 'not monitored')}",
        ),
        Column("Healthy", f"min by ({JOB}) (nomad_job_deployment_allocations_healthy)"),
        Column("Wanted", f"max by ({JOB}) (nomad_job_deployment_allocations_wanted)"),
    ],
    links=JOB_LINKS,
    no_data="No deployment is active or has failed, or Prometheus does not scrape the exporter",
    height=6,
)


def time_column(title: str, seconds: str) -> Column:
    """Return a column with a time of each job, relative to now. Grafana needs milliseconds."""
    return Column(title, f"1000 * max by ({JOB}) ({seconds})", units.DateTimeFromNow)


PERIODIC = table(
    "Periodic jobs",
    "The times are those at which the runs were launched. Next launch needs read-job, and is in the past if missed.",
    {**JOB_LABELS, "state": "State"},
    [
        Column(
            "Condition",
            f'{STATE}\nand on ({JOB}) nomad_job_info{{kind="periodic"}}\n{OR_UNMONITORED}',
            states=CONDITIONS,
        ),
        time_column("Last success", 'nomad_job_periodic_last_result_timestamp_seconds{result="success"}'),
        time_column("Last failure", 'nomad_job_periodic_last_result_timestamp_seconds{result="failure"}'),
        time_column("Next launch", "nomad_job_periodic_due_timestamp_seconds"),
        Column("Active runs", f"max by ({JOB}) (nomad_job_periodic_active_runs)"),
    ],
    sort="Condition",
    links=JOB_LINKS,
    no_data="There is no periodic job, or Prometheus does not scrape the exporter",
    height=6,
)

# Graphs


def total(expr: str) -> str:
    """Return the sum over all jobs, by the exporter that has read the most in each region."""
    # Summing first is much cheaper than merging the exporters for each of thousands of jobs at each step.
    return f"sum(max by ({CLUSTER}) (sum by (job, instance, {CLUSTER}) ({expr})))"


def count_over_time(condition: Condition) -> str:
    """Return the number of jobs with a problem, without reading the many series of the jobs that are well."""
    return f"count({ranks(PROBLEMS)} == {RANKS[condition]})\nor 0 * group(nomad_cluster_jobs)"


GRAPHS = [
    timeseries(
        "Allocations of services",
        "Running allocations against those that should run, without canaries. In a gap, jobs were not monitored.",
        {
            "running": total("nomad_job_allocations_running and nomad_job_allocations_wanted"),
            "wanted": total("nomad_job_allocations_wanted"),
        },
        no_data="Not monitored, or no service is selected",
    ),
    timeseries(
        "Jobs with a problem",
        "Jobs by condition. In a gap, jobs were not monitored.",
        {condition: count_over_time(condition) for condition in PROBLEMS},
        colors={condition: CONDITIONS[condition].color for condition in PROBLEMS},
        no_data=NOT_MONITORED,
    ),
]

STATE_ROWS = [
    Row("", [*TILES, ATTENTION, *GRAPHS]),
    Row("Deployments and periodic jobs", [DEPLOYMENTS, PERIODIC]),
    Row(
        "All jobs",
        [jobs_table("State of all jobs", "Runs count under their parent.", "", no_data="No job is monitored")],
        closed=True,
    ),
]
