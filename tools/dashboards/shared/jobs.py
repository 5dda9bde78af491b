"""Queries, columns and panels about the state of jobs, as the exporter judges it.

If exporters disagree about a job, the worst view counts, as in the alerting rules. An exporter that has not read the
job yet does not count.
"""

from __future__ import annotations

from collections.abc import Iterable

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.conclusions.problems.kinds import Kind
from nomad_exporter.jobs.judge.states import Condition
from tools.dashboards.links import row_link, tile_link
from tools.dashboards.panels.frame import ANY_IS_BAD
from tools.dashboards.panels.tables import Label
from tools.dashboards.panels.tiles import problem_tile
from tools.dashboards.queries import CLUSTER, JOB, single
from tools.dashboards.shared import needs
from tools.dashboards.shared.clusters import ALL_CLUSTERS, CLUSTER_COLUMN, REGION_COLUMN
from tools.dashboards.states import Color, State, States

NOT_MONITORED = "Not monitored"

CONDITIONS: States = {
    Condition.OK: State("OK", Color.GOOD),
    Condition.UNKNOWN: State("Unknown", Color.UNKNOWN),
    NOT_MONITORED: State(NOT_MONITORED, Color.UNKNOWN),
    Condition.FAULTY: State("Faulty", Color.NOTICE),
    Condition.DEGRADED: State("Degraded", Color.WARNING),
    Condition.STARTING: State("Starting", Color.BAD),
    Condition.DOWN: State("Down", Color.WORST),
}

RANKS = {condition: rank for rank, condition in enumerate(CONDITIONS)}

PROBLEMS = (Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY)


def ranks(conditions: Iterable[Condition], by: str = JOB) -> str:
    """Return the highest rank of each job that has one of the ``conditions``."""
    ranked = (f'nomad_job_state{{condition="{condition}"}} * {RANKS[condition]}' for condition in conditions)
    lines = "\n  or ".join(ranked)
    return f"max by ({by}) (\n  {lines}\n)"


JUDGED = 'nomad_job_state{condition!="unknown"}'
UNREAD = f'group by ({JOB}) (nomad_job_state{{condition="unknown"}} unless on ({JOB}) {JUDGED})'

_JUDGED_STATE = single(ranks((*PROBLEMS, Condition.OK), by=f"{JOB}, state"), by=JOB)

STATE = f"({_JUDGED_STATE}\nor on ({JOB}) {ranks([Condition.UNKNOWN], by=f'{JOB}, state')})"
"""The rank of each job's condition, with the job's state as a label."""

UNMONITORED_REGIONS = f"({ALL_CLUSTERS}\nunless on ({CLUSTER}) nomad_cluster_jobs)"
"""The regions in which no exporter has a current list of jobs."""

OR_UNMONITORED = f"or {RANKS[NOT_MONITORED]} * {UNMONITORED_REGIONS}"
"""Adds a row for each such region to a table, which would otherwise look as if all were well."""

_WITH_UNKNOWN_CHECKS = (
    f'group by ({CLUSTER}) (nomad_problem_start_timestamp_seconds{{kind="{Kind.CHECKS_UNKNOWN.label}"}})'
)
"""The regions in which service checks are monitored, but some of their results are unknown."""

GAPS = f"{UNMONITORED_REGIONS}\nor {UNREAD}\nor {_WITH_UNKNOWN_CHECKS}"
"""The regions and jobs in which a problem would go unnoticed."""

EVIDENCE = f"(group({JUDGED}) or sum(nomad_cluster_jobs) == 0)"
"""One series if a selected job was judged, or if the regions are known to have no jobs."""

DOWN_JOBS = f"{ranks(PROBLEMS)} >= {RANKS[Condition.STARTING]}"
"""The jobs with a task group that runs nowhere. A job can alternate between down and starting."""

IMPAIRED_JOBS = f"{ranks(PROBLEMS)} < {RANKS[Condition.STARTING]}"


def count_jobs(jobs: str) -> str:
    """Return the number of ``jobs``. It is 0 only with ``EVIDENCE``."""
    return f"count({jobs})\nor 0 * {EVIDENCE}"


JOBS_LINK = tile_link("Show the jobs", "jobs")


def jobs_down_tile() -> Builder[Panel]:
    """Return the number of ``DOWN_JOBS``, with a link to the dashboard Jobs."""
    return problem_tile(
        "Jobs down",
        "Jobs with a task group that should run and runs nowhere, even if an allocation is starting, "
        "or whose running allocations all fail a service check.",
        count_jobs(DOWN_JOBS),
        gaps=GAPS,
        steps=ANY_IS_BAD,
        link=JOBS_LINK,
        needs=needs.JOBS,
    )


# Tables

_JOB_LINK = row_link(
    "Show the job", "jobs", nomad_cluster="Cluster", nomad_region="Region", nomad_namespace="Namespace", nomad_job="Job"
)

NAMESPACE_COLUMN = Label("Namespace", "nomad_namespace", width=120)
JOB_COLUMNS = (Label("Job", "nomad_job", link=_JOB_LINK), NAMESPACE_COLUMN, CLUSTER_COLUMN, REGION_COLUMN)
STATE_COLUMN = Label("State", "state", width=150)


def allocations(status: str, merge: str = "max") -> str:
    """Return a count of allocations for each job. ``merge`` chooses among the exporters."""
    return f"sum by ({JOB}) ({merge} by ({JOB}, task_group) (nomad_job_allocations_{status}))"
