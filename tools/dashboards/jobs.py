"""The dashboard Jobs: whether something is not running that should.

The rows of ``job_state`` come first. The rows here show Nomad's own telemetry.
"""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.board import Board, Row
from tools.dashboards.job_state import STATE_ROWS
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeseries
from tools.dashboards.queries import CLUSTER, HIGHEST, JOB, single, with_job
from tools.dashboards.shared import (
    JOB_LABELS,
    JOB_LINKS,
    LEADER_CHANGES,
    NO_RULES,
    restarting_tasks,
    restarts_table,
    tasks_table,
)
from tools.dashboards.states import Color

NO_SUMMARY = "No data: there is no leader or no job, or Prometheus does not scrape the servers (docs/prometheus.md)"

SCRAPED = 'namespace=~"$nomad_namespace", exported_job=~"($nomad_job)(/(dispatch|periodic)-.*)?"'
RECORDED = 'nomad_namespace=~"$nomad_namespace", nomad_job=~"$nomad_job"'
"""The matchers of the selected jobs, for Nomad's series and for those of the rules."""

LEADER = single("nomad_nomad_heartbeat_active and nomad_nomad_job_status_running", by=CLUSTER)
"""The server whose job summary is current: a former leader serves its last one for a minute."""

OR_NONE = "or 0 * group(nomad:telemetry_leader:info)"
"""Shows 0 only if the rules are there and have data."""


def of_jobs(metric: str) -> str:
    """Return a metric of the leader for each selected job."""
    current = f"{metric}{{{SCRAPED}}}\nand on (job, instance) {LEADER}"
    return f"sum by ({JOB}) ({with_job(current)})"


def allocations(status: str) -> str:
    """Return the allocations of each selected job that have this status."""
    return of_jobs(f"nomad_nomad_job_summary_{status}")


def recorded(record: str, *matchers: str) -> str:
    """Return a record of the rules for each selected job. It has no zeros, so it costs less than the summary."""
    return f"sum by ({JOB}) (nomad:{record}:count{{{', '.join((RECORDED, *matchers))}}})"


RUNNING, QUEUED, FAILED, COMPLETE = (
    recorded("job_allocations", f'status="{status}"') for status in ("running", "queued", "failed", "complete")
)
PENDING, RESTARTING = recorded("job_pending"), recorded("task_restarting")

FAILING = f"{recorded('job_failing')}\nor {FAILED}\nunless {RUNNING}\nunless {COMPLETE}"
"""The failures of each failing job; also of a job that failed before the rules saw it."""


def of_problems(expr: str) -> str:
    """Return ``expr``, or else 0, for each job that needs attention."""
    problems = f"({QUEUED}\nor {PENDING}\nor {RESTARTING}\nor {FAILING})"
    return f"({expr})\nand {problems}\nor 0 * {problems}"


TELEMETRY = Row(
    "Nomad's own telemetry",
    [
        stat(
            "Jobs without a place",
            "Jobs with queued allocations: no client has room for them, or none meets their constraints.",
            f"sum({allocations('queued')} > bool 0)",
            steps=NONE_IS_GOOD,
            no_data=NO_SUMMARY,
        ),
        stat(
            "Jobs that do not start",
            "Jobs whose allocations have been pending on a client for ten minutes.",
            f"count({PENDING})\n{OR_NONE}",
            steps=NONE_IS_GOOD,
            no_data=NO_RULES,
        ),
        stat(
            "Failing jobs",
            "Jobs whose allocations failed, and that have not recovered yet.",
            f"count({FAILING})\n{OR_NONE}",
            steps={BELOW: Color.GOOD, 1: Color.BAD},
            no_data=NO_RULES,
        ),
        restarting_tasks(RECORDED),
        stat(
            "Running allocations",
            "Of all kinds of jobs, including canaries and dispatched runs.",
            f"sum({allocations('running')})",
            no_data=NO_SUMMARY,
        ),
        stat(
            "Clusters without telemetry",
            "They have no leader, or Prometheus does not scrape it: the panels below say nothing about them.",
            f"sum(0 * group by ({CLUSTER}) ({LEADER}) or group by ({CLUSTER}) (nomad_cluster_state))",
            steps={BELOW: Color.GOOD, 1: Color.BAD},
        ),
        table(
            "Jobs with queued, failed or restarting allocations",
            "If a job is queued and lacks neither CPU nor memory, `nomad job status` names the cause.",
            JOB_LABELS,
            [
                Column("Running", of_problems(RUNNING)),
                Column("Queued", of_problems(QUEUED), steps=NONE_IS_GOOD),
                Column("Pending", of_problems(PENDING), steps=NONE_IS_GOOD),
                Column("Failures", of_problems(FAILING), steps=NONE_IS_GOOD),
                Column("Restarts", of_problems(RESTARTING), steps=NONE_IS_GOOD),
                # For a system job, Nomad can count below 0.
                Column(
                    "Lacking CPU", of_problems(f"1e6 * {of_jobs('nomad_nomad_blocked_evals_job_cpu')} > 0"), units.Hertz
                ),
                Column(
                    "Lacking memory",
                    of_problems(f"{of_jobs('nomad_nomad_blocked_evals_job_memory')} > 0"),
                    units.Mebibytes,
                ),
            ],
            sort="Failures",
            links=JOB_LINKS,
            no_data="No job has such allocations, or Prometheus does not have nomad-workloads.rules.yml",
        ),
    ],
)

STATUS_COLORS = {"running": Color.GOOD, "starting": Color.NOTICE, "queued": Color.WARNING, "unknown": Color.UNKNOWN}

FAILURES = f'sum_over_time(nomad:job_allocations:increase{{{RECORDED}, status="failed"}}[1h])'

NAME = "{{nomad_namespace}}/{{nomad_job}} in {{nomad_cluster}}/{{nomad_region}}"

ALLOCATIONS = Row(
    "Allocations",
    [
        timeseries(
            "Allocations by status",
            "Allocations on a disconnected client are unknown. A gap is a time without a leader.",
            {status: f"sum({allocations(status)})" for status in STATUS_COLORS},
            colors=STATUS_COLORS,
            no_data=NO_SUMMARY,
        ),
        timeseries(
            "Failed allocations",
            f"Failures in the hour before each time, for the {HIGHEST} jobs with the most.",
            {NAME: f"topk({HIGHEST}, sum by ({JOB}) ({FAILURES}))"},
            no_data="No allocation has failed, or Prometheus does not have nomad-workloads.rules.yml",
        ),
        table(
            "Allocations of all jobs",
            "Complete, failed and lost count over the whole life of a job. A periodic or parameterized job is one row.",
            JOB_LABELS,
            [
                Column(status.capitalize(), allocations(status))
                for status in ("running", "starting", "queued", "complete", "failed", "lost")
            ],
            sort="Running",
            links=JOB_LINKS,
            no_data=NO_SUMMARY,
            height=10,
        ),
    ],
)

TASKS = Row("Tasks and their nodes", [restarts_table(RECORDED), tasks_table(SCRAPED)], closed=True)

EVALUATIONS = {
    "waiting for a scheduler": "nomad_nomad_broker_total_ready",
    "waiting for a client": "nomad_nomad_blocked_evals_total_blocked",
    "delayed after a failure": "nomad_nomad_broker_total_waiting",
}

SCHEDULER = Row(
    "Scheduler",
    [
        timeseries(
            "Evaluations",
            "Of all jobs; Nomad calls them ready, blocked and waiting. The first kind should be gone within seconds.",
            {name: f"sum(max by ({CLUSTER}) ({metric}))" for name, metric in EVALUATIONS.items()},
            no_data=NO_SUMMARY,
            width=24,
        )
    ],
    closed=True,
)

JOBS = Board(
    "jobs",
    "Jobs",
    "Jobs, deployments, periodic runs and allocations: is something not running that should?",
    rows=[*STATE_ROWS, TELEMETRY, ALLOCATIONS, TASKS, SCHEDULER],
    annotations=[LEADER_CHANGES],
    has_jobs=True,
)
