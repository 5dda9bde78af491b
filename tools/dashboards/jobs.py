"""The dashboard Jobs: whether something is not running that should.

The rows of ``job_state`` come first. The rows here show Nomad's own telemetry.
"""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.board import LEADER_CHANGES, Board, Row
from tools.dashboards.job_state import STATE_ROWS
from tools.dashboards.panels.frame import NONE_IS_GOOD
from tools.dashboards.panels.graphs import MAX_LINES, graph, highest, ranking_graph
from tools.dashboards.panels.tables import AllClear, Value, table
from tools.dashboards.panels.tiles import problem_tile, tile
from tools.dashboards.queries import CLUSTER, JOB, WHOLE_RANGE, Parts, missing, single, with_job, with_job_name
from tools.dashboards.shared import clusters, needs, tasks
from tools.dashboards.shared.jobs import JOB_COLUMNS, RECORDED, SCRAPED
from tools.dashboards.states import Color

LEADERS = "nomad_nomad_heartbeat_active and nomad_nomad_job_status_running"

LEADER = single(LEADERS, by=CLUSTER)
"""The server whose job summary is current: a former leader serves its last one for a minute."""

EVIDENCE = "nomad:allocations:count"
"""Has series only if the rules are there and have data."""

GAPS = clusters.lacking(f"({LEADERS})", "a region has no telemetry of a leader")


def of_leader(metric: str) -> str:
    """Return the leader's series about the selected jobs that are above 0."""
    return f"{metric}{{{SCRAPED}}} > 0 and on (job, instance) {LEADER}"


def of_jobs(metric: str) -> str:
    """Return a metric of the leader for each selected job for which it is above 0."""
    return f"sum by ({JOB}) ({with_job(of_leader(metric))})"


def total_allocations(status: str) -> str:
    """Return the allocations of all selected jobs that have this status."""
    # Summing first is much cheaper than finding the leader and the name of each job at each step.
    by_server = f"sum by (job, instance) (nomad_nomad_job_summary_{status}{{{SCRAPED}}})"
    return f"sum({by_server} and on (job, instance) {LEADER})"


def by_job(series: str) -> str:
    """Return the sum for each job."""
    return f"sum by ({JOB}) ({series})"


def allocations(pattern: str) -> str:
    """Return the recorded allocations with a status. The record has no zeros, so it costs less than the summary."""
    return f'nomad:allocations:count{{status=~"{pattern}", {RECORDED}}}'


def failed(time: str) -> str:
    """Return the allocations of each selected task group that failed in ``time``, which is a range in PromQL."""
    return f'sum_over_time(nomad:allocations:increase{{status="failed", {RECORDED}}}{time})'


QUEUED = of_leader("nomad_nomad_job_summary_queued")

PENDING = by_job(
    f"{allocations('starting')} and {allocations('starting')} offset 10m "
    "unless ignoring (exported_job, status) last_over_time(nomad:allocations:increase[10m])"
)
"""In a rolling update, some allocation is always starting, but others end meanwhile."""

LATELY_FAILED = failed("[1h]")

NEVER_RAN = f"{allocations('failed')} unless on ({JOB}) {allocations('running|complete')}"
"""The failures of the jobs that may have failed before the rules saw them."""

RESTARTS: Parts = {comment: by_job(restarts) for comment, restarts in tasks.restarting(RECORDED).items()}

FAILURES: Parts = {
    "Failures in the last hour.": by_job(LATELY_FAILED),
    "Failures of jobs that have only failed.": by_job(NEVER_RAN),
}

WITHOUT_FAILURES = missing(
    "the recent failures",
    "last_over_time(nomad:allocations:increase[1h])",
    {"their count has risen": f"delta({allocations('failed')}[50m]) > 0"},
)

WITHOUT_ALLOCATIONS = missing(
    "the recorded allocations",
    f"nomad:allocations:count{{{RECORDED}}}",
    {"the leader has queued ones": QUEUED, "the leader has failed ones": of_leader("nomad_nomad_job_summary_failed")},
)

TELEMETRY = Row(
    "Nomad's own telemetry",
    [
        problem_tile(
            "Jobs without a place",
            "Jobs with queued allocations: no client has room for them, or none meets their constraints.",
            f"count(group by ({CLUSTER}, namespace, nomad_job) ({with_job_name(QUEUED)}))",
            evidence=total_allocations("queued"),
            gaps=GAPS,
            needs=needs.LEADER_TELEMETRY,
            width=5,
        ),
        problem_tile(
            "Jobs not starting",
            "Jobs whose allocations have been pending on a client for ten minutes.",
            f"count({PENDING})",
            evidence=EVIDENCE,
            gaps=GAPS,
            needs=needs.LEADER_RULES,
            width=5,
        ),
        problem_tile(
            "Failed recently",
            "Jobs with an allocation that failed in the last hour, or with only failed allocations. "
            "The tiles at the top say whether a job is broken now.",
            f"count({by_job(f'{LATELY_FAILED} or {NEVER_RAN}')})",
            evidence=EVIDENCE,
            gaps={**GAPS, **WITHOUT_FAILURES, **WITHOUT_ALLOCATIONS},
            needs=needs.LEADER_RULES,
        ),
        tasks.restarting_tasks(RECORDED, width=5),
        tile(
            "Without telemetry",
            "Regions that have no leader, or whose leader Prometheus does not scrape. The panels below leave them out.",
            f"sum(0 * group by ({CLUSTER}) ({LEADERS}) or {clusters.ALL_CLUSTERS})",
            steps=NONE_IS_GOOD,
            needs=needs.LEADER_TELEMETRY.described_only(),
            width=5,
        ),
        table(
            "Jobs with queued, failed or restarting allocations",
            "If a job is queued and lacks neither CPU nor memory, `nomad job status` names the cause.",
            [
                *JOB_COLUMNS,
                Value("Queued", by_job(allocations("queued")), steps=NONE_IS_GOOD),
                Value("Pending", PENDING, steps=NONE_IS_GOOD),
                Value("Failures", FAILURES, steps=NONE_IS_GOOD),
                Value("Restarts", RESTARTS, steps=NONE_IS_GOOD),
                Value("Lacking CPU", f"1e6 * {of_jobs('nomad_nomad_blocked_evals_job_cpu')}", units.Hertz),
                Value("Lacking memory", of_jobs("nomad_nomad_blocked_evals_job_memory"), units.Mebibytes),
            ],
            sort=["Failures", "Queued", "Restarts"],
            all_clear=AllClear(
                "The telemetry shows no such job",
                EVIDENCE,
                {**GAPS, **WITHOUT_FAILURES, **WITHOUT_ALLOCATIONS, **tasks.unrecorded("[1h]")},
            ),
            needs=needs.LEADER_RULES,
        ),
    ],
)

STATUS_COLORS = {"running": Color.GOOD, "starting": Color.NOTICE, "queued": Color.WARNING, "unknown": Color.UNKNOWN}

NAME = "{{nomad_namespace}}/{{nomad_job}} in {{nomad_cluster}}/{{nomad_region}}"

ALLOCATIONS = Row(
    "Allocations",
    [
        graph(
            "Allocations by status",
            "Allocations on a disconnected client are unknown. A gap is a time without a leader.",
            {status: total_allocations(status) for status in STATUS_COLORS},
            is_coarse=True,
            width=24,
            colors=STATUS_COLORS,
            is_stacked=True,
            needs=needs.LEADER_TELEMETRY,
        ),
        ranking_graph(
            "Failed allocations",
            f"Failures in the hour before each time, in total and for the {MAX_LINES} jobs with the most.",
            {
                "total": f'sum({LATELY_FAILED}) or 0 * group({EVIDENCE}{{status="running"}})',
                NAME: highest(by_job(LATELY_FAILED), by_job(failed(WHOLE_RANGE)), JOB),
            },
            colors={"total": Color.PLAIN},
            needs=needs.LEADER_RULES,
        ),
    ],
)

TASKS = Row(
    "Tasks and their nodes", [tasks.restarts_table(RECORDED), tasks.tasks_table(SCRAPED, RECORDED)], is_closed=True
)

EVALUATIONS = {
    "waiting for a scheduler": "nomad_nomad_broker_total_ready",
    "waiting for a client": "nomad_nomad_blocked_evals_total_blocked",
    "delayed after a failure": "nomad_nomad_broker_total_waiting",
}

SCHEDULER = Row(
    "Scheduler",
    [
        graph(
            "Evaluations",
            "Of all jobs; Nomad calls them ready, blocked and waiting. The first kind should be gone within seconds.",
            {name: f"sum(max by ({CLUSTER}) ({metric}))" for name, metric in EVALUATIONS.items()},
            colors=dict(zip(EVALUATIONS, (Color.BAD, Color.WARNING, Color.PLAIN), strict=True)),
            needs=needs.LEADER_TELEMETRY,
            width=24,
        )
    ],
    is_closed=True,
)

JOBS = Board(
    "jobs",
    "Jobs",
    "Jobs, deployments, periodic runs and allocations: is something not running that should?",
    rows=[*STATE_ROWS, TELEMETRY, ALLOCATIONS, TASKS, SCHEDULER],
    annotations=[LEADER_CHANGES],
    has_jobs=True,
    has_runbooks=True,
)
