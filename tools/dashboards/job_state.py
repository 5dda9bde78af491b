"""The first rows of the dashboard Jobs: the state of jobs, as the exporter judges it."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.jobs.judge.states import Condition
from tools.dashboards.board import Row
from tools.dashboards.panels.frame import BELOW, NONE_IS_GOOD, Steps
from tools.dashboards.panels.graphs import graph
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import problem_tile, tile
from tools.dashboards.queries import CLUSTER, JOB, single, with_label
from tools.dashboards.shared import jobs, needs, problems
from tools.dashboards.shared.jobs import (
    CONDITIONS,
    JOB_COLUMNS,
    OR_UNMONITORED,
    PROBLEMS,
    RANKS,
    STATE,
    STATE_COLUMN,
    UNMONITORED_REGIONS,
    ranks,
)
from tools.dashboards.states import Color

# Counts of jobs


def count_tile(condition: Condition, description: str) -> Builder[Panel]:
    """Return the number of jobs that have a problem."""
    state = CONDITIONS[condition]
    return problem_tile(
        state.text,
        description,
        jobs.count_jobs(f"{ranks(PROBLEMS)} == {RANKS[condition]}"),
        gaps=jobs.GAPS,
        steps={BELOW: Color.GOOD, 1: state.color},
        needs=needs.JOBS,
        width=3,
    )


COUNT_UNMONITORED = f"count({UNMONITORED_REGIONS})\nor 0 * group(nomad_cluster_jobs)"

TILES = [
    count_tile(
        Condition.DOWN,
        "Jobs with a task group that should run, and has no allocation that runs steadily or starts, "
        "or whose running allocations all fail a service check.",
    ),
    count_tile(Condition.STARTING, "Jobs with a task group that runs nowhere, but has a starting allocation."),
    count_tile(Condition.DEGRADED, "Jobs that run, but lack allocations or have some that fail a service check."),
    count_tile(Condition.FAULTY, "Jobs with a failed or stuck deployment, periodic run or batch run."),
    tile(
        "Unknown",
        "Jobs that are listed, but whose facts the exporter has not read.",
        jobs.count_jobs(jobs.UNREAD),
        needs=needs.JOBS,
        width=3,
    ),
    tile(
        "OK",
        "Jobs without a known fault, including stopped jobs. Service checks count only where they are monitored.",
        jobs.count_jobs(f"{STATE} == {RANKS[Condition.OK]}"),
        needs=needs.JOBS,
        width=3,
    ),
    tile(
        "Regions not monitored",
        "The other panels say nothing about the jobs of these regions. The exporter's status page has the cause.",
        COUNT_UNMONITORED,
        steps=NONE_IS_GOOD,
        width=6,
    ),
]

# Tables of jobs

ANY_IS_UNKNOWN: Steps = {BELOW: Color.GOOD, 1: Color.UNKNOWN}

ALL_JOBS = table(
    "State of all jobs",
    "docs/jobs.md explains each state. Only services have a wanted count. Runs count under their parent. "
    "The last two columns count running allocations, and are empty unless the job has monitored service checks.",
    [
        Value("Condition", f"{STATE}\n{OR_UNMONITORED}", states=CONDITIONS),
        *JOB_COLUMNS,
        STATE_COLUMN,
        Value("Running", jobs.allocations("running", merge="min")),
        Value("Wanted", jobs.allocations("wanted")),
        Value("Queued", jobs.allocations("queued")),
        Value("Check fails", jobs.allocations("failing_checks"), steps=NONE_IS_GOOD),
        Value("Check unknown", jobs.allocations("unknown_checks", merge="min"), steps=ANY_IS_UNKNOWN),
    ],
    sort=["Condition"],
    needs=needs.JOBS,
    height=12,
)

DEPLOYMENT = single(f"group by ({JOB}, status, version) (nomad_job_deployment_status)", by=JOB)

WITHOUT_READ_JOB = (
    f"max by ({CLUSTER}, nomad_namespace) "
    '(nomad_cluster_jobs_capability{nomad_namespace=~"$nomad_namespace", capability="read-job"}) == 0'
)
"""The namespaces in which no exporter may read deployments."""

DEPLOYMENT_ROWS = f"""{DEPLOYMENT} * on ({JOB}) group_left () {STATE}
or {RANKS[jobs.NOT_MONITORED]} + {with_label(WITHOUT_READ_JOB, "status", "needs read-job")}
{OR_UNMONITORED}"""
"""The deployments with the condition of their job, and the places in which deployments would go unnoticed."""

DEPLOYMENTS = table(
    "Deployments",
    "Deployments that are active, have failed or were rolled back. Condition is that of the job. "
    "Healthy and Wanted count allocations.",
    [
        Value("Condition", DEPLOYMENT_ROWS, states=CONDITIONS),
        *JOB_COLUMNS,
        Label("Status", "status", width=160),
        Label("Version", "version", width=100),
        Value("Healthy", f"min by ({JOB}) (nomad_job_deployment_allocations_healthy)"),
        Value("Wanted", f"max by ({JOB}) (nomad_job_deployment_allocations_wanted)"),
    ],
    sort=["Condition"],
    all_clear=AllClear(
        "No deployment is active or has failed",
        f"{jobs.EVIDENCE} unless on () (nomad_cluster_jobs_incomplete or {jobs.UNREAD})",
    ),
    needs=needs.JOBS,
    height=6,
)


def time_column(title: str, seconds: str) -> Value:
    """Return a column with a time of each job, relative to now. Grafana needs milliseconds."""
    return Value(title, f"1000 * max by ({JOB}) ({seconds})", units.DateTimeFromNow)


PERIODIC = table(
    "Periodic jobs",
    "The times are those at which the runs were launched. Next launch needs read-job, and is in the past if missed.",
    [
        Value(
            "Condition",
            f'max by ({JOB}) {STATE}\nand on ({JOB}) nomad_job_info{{kind="periodic"}}\n{OR_UNMONITORED}',
            states=CONDITIONS,
        ),
        *JOB_COLUMNS,
        time_column("Last success", 'nomad_job_periodic_last_result_timestamp_seconds{result="success"}'),
        time_column("Last failure", 'nomad_job_periodic_last_result_timestamp_seconds{result="failure"}'),
        time_column("Next launch", "nomad_job_periodic_due_timestamp_seconds"),
        Value("Active runs", f"max by ({JOB}) (nomad_job_periodic_active_runs)"),
    ],
    sort=["Condition"],
    all_clear=AllClear("No selected job is periodic", jobs.EVIDENCE),
    needs=needs.JOBS,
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


UNMONITORED_LINE = "regions not monitored"

GRAPHS = [
    graph(
        "Allocations of services",
        "Running allocations against those that should run, without canaries. Only monitored regions count. "
        "An allocation that fails a service check counts as running.",
        {
            "running": total("nomad_job_allocations_running and nomad_job_allocations_wanted"),
            "wanted": total("nomad_job_allocations_wanted"),
        },
        is_coarse=True,
        needs=f"a selected service, {needs.JOBS}",
    ),
    graph(
        "Jobs with a problem",
        "Jobs by condition. If the problems end where a grey area begins, they may only be out of sight.",
        {UNMONITORED_LINE: COUNT_UNMONITORED} | {condition: count_over_time(condition) for condition in PROBLEMS},
        colors={UNMONITORED_LINE: Color.UNKNOWN} | {condition: CONDITIONS[condition].color for condition in PROBLEMS},
        is_coarse=True,
        needs=needs.JOBS,
    ),
]

STATE_ROWS = [
    Row("", [*TILES, problems.job_problems_table(), *GRAPHS]),
    Row("Deployments and periodic jobs", [DEPLOYMENTS, PERIODIC]),
    Row("All jobs", [ALL_JOBS], is_closed=True),
]
