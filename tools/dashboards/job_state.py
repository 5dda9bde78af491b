"""The first rows of the dashboard Jobs: the state of jobs, as the exporter judges it."""

from __future__ import annotations

from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.models import units

from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.jobs.states import JobState
from nomad_exporter.problems.kinds import Kind
from tools.dashboards.board import Row
from tools.dashboards.job_downtime import DOWNTIME
from tools.dashboards.job_usage import USAGE_GRAPHS
from tools.dashboards.panels.frame import BELOW, NONE_IS_GOOD, Steps
from tools.dashboards.panels.graphs import graph
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import problem_tile, tile, worst_tile
from tools.dashboards.queries import CLUSTER, JOB, JOINED, Parts, limited, missing, one_of, single, with_label
from tools.dashboards.shared import clusters, jobs, needs, problems
from tools.dashboards.shared.jobs import (
    CONDITIONS,
    JOB_COLUMNS,
    PROBLEMS,
    RANKS,
    STATE_COLUMN,
    UNKNOWN_JOBS,
    UNLISTED_REGIONS,
    in_condition,
)
from tools.dashboards.shared.problem_timeline import job_problems_timeline
from tools.dashboards.states import NOT_MONITORED, Color, State, States, numbered

# Counts of jobs


def count_tile(condition: Condition, description: str) -> Stat:
    """Return the number of jobs that have a problem."""
    state = CONDITIONS[condition]
    return problem_tile(
        state.text,
        description,
        f"count({in_condition(condition)})",
        evidence=jobs.EVIDENCE,
        gaps=jobs.GAPS,
        steps={BELOW: Color.GOOD, 1: state.color},
        needs=needs.JOBS,
        width=3,
    )


WITHOUT_LEADER = f"max by ({CLUSTER}) (nomad_cluster_has_leader) == 0 unless on ({CLUSTER}) nomad_cluster_jobs"

INCOMPLETE = f"nomad_cluster_jobs_incomplete or {problems.of_kinds(Kind.JOBS_INCOMPLETE)}"
"""The regions in which a request about jobs fails. Either metric is enough, in case Prometheus lacks the other."""

COVERAGE = {
    State("Yes", Color.GOOD): "nomad_cluster_jobs",
    State("No: checks are unknown", Color.NOTICE): " or ".join([jobs.UNKNOWN_CHECKS, *jobs.UNREPORTED_CHECKS.values()]),
    State("No: a request fails", Color.NOTICE): INCOMPLETE,
    State("No: some jobs are unknown", Color.NOTICE): f"nomad_cluster_jobs unless on ({CLUSTER}) {jobs.ALL_READ}",
    State("No: a region is not read", Color.WARNING): UNLISTED_REGIONS,
    State("No: a region has no leader", Color.BAD): WITHOUT_LEADER,
    NOT_MONITORED: needs.JOBS.switched_off,
}
"""The answers to whether the jobs are read, each with a query for the regions to which it applies.

If several answers apply, the tile shows the last one.
"""

COVERAGE_STATES: States = {state.text: state for state in COVERAGE}

TILES = [
    count_tile(
        Condition.DOWN,
        "Jobs with a task group that should run, and has no allocation that runs steadily or starts, "
        "or whose running allocations all fail a service check.",
    ),
    count_tile(Condition.STARTING, "Jobs with a task group that runs nowhere, but has a starting allocation."),
    count_tile(
        Condition.DEGRADED,
        "Jobs that run, but lack allocations or have some that fail a service check.",
    ).span(4),  # This title needs a wider tile.
    count_tile(Condition.FAULTY, "Jobs with a failed or stuck deployment, periodic run or batch run."),
    tile(
        "OK",
        "Jobs that work. Stopped jobs and periodic jobs without a result are not counted. Service checks count only "
        "where they are monitored.",
        f"count({jobs.WORKING_JOBS}) or 0 * group({jobs.ALL_READ})",
        needs=needs.JOBS,
        width=3,
    ),
    worst_tile(
        "The exporter reads the jobs",
        "If not, the other panels may miss problems, and the exporter's status page has the cause. "
        "Namespaces that the exporter's token may not list are never seen.",
        {f'"{state.text}"': f"{rank} * group({regions})" for rank, (state, regions) in enumerate(COVERAGE.items())},
        COVERAGE_STATES,
        needs=needs.JOBS.described_only(),
        width=8,
    ),
]

# Tables of jobs

ANY_IS_UNKNOWN: Steps = {BELOW: Color.GOOD, 1: Color.UNKNOWN}

IN_SERVICE = f"nomad_job_state{{{jobs.IN_SERVICE}}}"

RANKED = numbered(IN_SERVICE, "condition", CONDITIONS, only=Condition)

NOT_WORKING = " or ".join(
    f"{RANKS[name]} * nomad_job_state{{{one_of('state', states)}}}" for name, states in jobs.NOT_WORKING.items()
)

UNREAD_REGIONS: Parts = {
    "Unread jobs.": (
        f"group by ({CLUSTER}) ({clusters.EACH_VIEW}) unless on ({CLUSTER}) nomad_cluster_jobs{{{JOINED}}} "
        f"unless on () ({needs.JOBS.switched_off})"
    ),
    **{f"A row if {cause}.": f"group by ({CLUSTER}) ({regions})" for cause, regions in clusters.VANISHED.items()},
}

UNKNOWN_REGIONS: Parts = {comment: f"{RANKS[UNKNOWN_JOBS]} * {regions}" for comment, regions in UNREAD_REGIONS.items()}

CONDITION: Parts = {
    "The worst view of each job.": single(f"max by ({JOB}, state) ({RANKED})", by=JOB),
    "The other jobs.": f"max by ({JOB}, state) ({NOT_WORKING}) unless on ({JOB}) {IN_SERVICE}",
    **UNKNOWN_REGIONS,
}

ALL_JOBS = table(
    "State of all jobs",
    "The exporter's status page explains each state. Only services have a wanted count. Runs count under their parent. "
    "The last two columns count running allocations, and are empty unless the job has monitored service checks.",
    [
        Value("Condition", CONDITION, states=CONDITIONS),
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

NEEDS_READ_JOB = "needs read-job"

DEPLOYMENT_ROWS: Parts = {
    "The deployments.": DEPLOYMENT,
    "A row for each namespace whose deployments the token may not read.": with_label(
        WITHOUT_READ_JOB, "status", NEEDS_READ_JOB
    ),
    **{comment: with_label(regions, "status", UNKNOWN_JOBS) for comment, regions in UNREAD_REGIONS.items()},
}

STATES_WITH_DEPLOYMENT = (
    JobState.DEPLOYING,
    JobState.AWAITING_PROMOTION,
    JobState.DEPLOYMENT_PAUSED,
    JobState.DEPLOYMENT_STUCK,
    JobState.DEPLOYMENT_FAILED,
    JobState.ROLLED_BACK,
)

WITHOUT_DEPLOYMENTS = missing(
    "the deployments",
    "nomad_job_deployment_status",
    {
        "the state of a job is about one": f"nomad_job_state{{{one_of('state', STATES_WITH_DEPLOYMENT)}}}",
        "it has their allocations": "nomad_job_deployment_allocations_wanted",
    },
)

STATUS_COLORS = {
    DeploymentStatus.FAILED: Color.BAD,
    DeploymentStatus.ROLLED_BACK: Color.WARNING,
    DeploymentStatus.AWAITING_PROMOTION: Color.NOTICE,
    DeploymentStatus.PAUSED: Color.NOTICE,
    NEEDS_READ_JOB: Color.UNKNOWN,
    UNKNOWN_JOBS: Color.UNKNOWN,
}

DEPLOYMENTS = table(
    "Deployments",
    "Deployments that are active, have failed or were rolled back. Healthy and Wanted count allocations.",
    [
        *JOB_COLUMNS,
        Label("Status", "status", width=160, colors=STATUS_COLORS),
        Value("", DEPLOYMENT_ROWS),
        Label("Version", "version", width=100),
        Value("Healthy", f"min by ({JOB}) (nomad_job_deployment_allocations_healthy)"),
        Value("Wanted", f"max by ({JOB}) (nomad_job_deployment_allocations_wanted)"),
    ],
    order="status",
    all_clear=AllClear(
        "No deployment is active or has failed",
        jobs.EVIDENCE,
        {**jobs.NOT_ALL_READ, "a request about jobs has failed": INCOMPLETE, **WITHOUT_DEPLOYMENTS},
    ),
    needs=needs.JOBS,
    height=6,
)


def time_column(title: str, seconds: str) -> Value:
    """Return a column with a time of each job, relative to now. Grafana needs milliseconds."""
    return Value(title, f"1000 * max by ({JOB}) ({seconds})", units.DateTimeFromNow)


def periodic_jobs(condition: str, matcher: str) -> str:
    """Return the rank of ``condition`` for the periodic jobs whose state has the ``matcher``."""
    states = limited(f"nomad_job_state{{{matcher}}}", JOB, 'nomad_job_info{kind="periodic"}')
    return f"{RANKS[condition]} * group by ({JOB}) ({states})"


PERIODIC_CONDITION: Parts = {
    "Periodic jobs that are not read.": periodic_jobs(Condition.UNKNOWN, 'condition="unknown"'),
    "Periodic jobs whose last run has not failed.": periodic_jobs(Condition.OK, jobs.WORKING),
    **{
        f'Periodic jobs that are "{name}".': periodic_jobs(name, one_of("state", states))
        for name, states in jobs.NOT_WORKING.items()
    },
    "Periodic jobs with a fault.": periodic_jobs(Condition.FAULTY, 'condition!~"ok|unknown"'),
    **UNKNOWN_REGIONS,
}

WITHOUT_KINDS = missing("the kinds of jobs", "nomad_job_info", {"it has their states": "nomad_job_state"})

PERIODIC = table(
    "Periodic jobs",
    "The times are those at which the runs were launched. Next launch needs read-job, and is in the past if missed.",
    [
        Value("Condition", PERIODIC_CONDITION, states=CONDITIONS),
        *JOB_COLUMNS,
        time_column("Last success", 'nomad_job_periodic_last_result_timestamp_seconds{result="success"}'),
        time_column("Last failure", 'nomad_job_periodic_last_result_timestamp_seconds{result="failure"}'),
        time_column("Next launch", "nomad_job_periodic_due_timestamp_seconds"),
        Value("Active runs", f"max by ({JOB}) (nomad_job_periodic_active_runs)"),
    ],
    sort=["Condition"],
    all_clear=AllClear("No selected job is periodic", jobs.EVIDENCE, WITHOUT_KINDS),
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
    return f"count({in_condition(condition)}) or 0 * group(nomad_cluster_jobs)"


UNKNOWN_LINE = "regions with unknown jobs"

COUNT_UNLISTED = f"count({UNLISTED_REGIONS}) or 0 * group(nomad_cluster_jobs)"

GRAPHS = [
    graph(
        "Allocations of services",
        "Running allocations against those that should run, without canaries. Only regions whose jobs are known count. "
        "An allocation that fails a service check counts as running.",
        {
            "running": total("nomad_job_allocations_running and nomad_job_allocations_wanted"),
            "wanted": total("nomad_job_allocations_wanted"),
        },
        colors={"running": Color.USED, "wanted": Color.PLAIN},
        is_coarse=True,
        needs=needs.JOBS.also("a selected service"),
        height=5,
    ),
    graph(
        "Jobs with a problem",
        "Jobs by condition. If the problems end where a grey area begins, they may only be out of sight.",
        {UNKNOWN_LINE: COUNT_UNLISTED} | {condition: count_over_time(condition) for condition in PROBLEMS},
        colors={UNKNOWN_LINE: Color.UNKNOWN} | {condition: CONDITIONS[condition].color for condition in PROBLEMS},
        is_stacked=True,
        is_coarse=True,
        needs=needs.JOBS,
        height=5,
    ),
]

STATE_ROWS = [
    Row("", [*TILES, *GRAPHS, problems.job_problems_table(), *USAGE_GRAPHS, job_problems_timeline(), DOWNTIME]),
    Row("Deployments and periodic jobs", [DEPLOYMENTS, PERIODIC]),
    Row("All jobs", [ALL_JOBS], is_closed=True),
]
