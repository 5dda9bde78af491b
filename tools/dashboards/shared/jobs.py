"""Queries and columns about the state of jobs, as the exporter judges it.

If exporters disagree about a job, the worst view counts, as in the alerting rules. An exporter that has not read the
job yet does not count.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.jobs.conditions import Condition, JobStatus
from nomad_exporter.jobs.states import JobState
from nomad_exporter.problems.kinds import Kind
from tools.dashboards.links import row_link, tile_link
from tools.dashboards.panels.tables import Label
from tools.dashboards.queries import CLUSTER, JOB, Parts, missing, one_of
from tools.dashboards.shared.clusters import ALL_CLUSTERS, CLUSTER_COLUMN, REGION_COLUMN, lacking
from tools.dashboards.states import Color, State, States

SCRAPED = 'namespace=~"$nomad_namespace", exported_job=~"($nomad_job)(/(dispatch|periodic)-.*)?"'
RECORDED = 'nomad_namespace=~"$nomad_namespace", nomad_job=~"$nomad_job"'
"""The matchers of the selected jobs, for Nomad's series and for those of the rules."""

UNKNOWN_JOBS = "Jobs unknown"
"""What a table says in the row of a region whose jobs no exporter can list."""

WITHOUT_RESULT = "Without result"
NOT_ACTIVE = "Not active"

CONDITIONS: States = {
    Condition.UNKNOWN: State("Unknown", Color.UNKNOWN),
    WITHOUT_RESULT: State(WITHOUT_RESULT, Color.UNKNOWN),
    NOT_ACTIVE: State(NOT_ACTIVE, Color.UNKNOWN),
    Condition.OK: State("OK", Color.GOOD),
    UNKNOWN_JOBS: State(UNKNOWN_JOBS, Color.UNKNOWN),
    Condition.FAULTY: State("Faulty", Color.NOTICE),
    Condition.DEGRADED: State("Degraded", Color.WARNING),
    Condition.STARTING: State("Starting", Color.BAD),
    Condition.DOWN: State("Down", Color.WORST),
}
"""Of two views of a job, the later one counts."""

RANKS = {condition: rank for rank, condition in enumerate(CONDITIONS)}

_NOT_COUNTED = {
    state: status
    for status in JobStatus
    if not status.is_in_service
    for state in JobState
    if state.row.status is status
}

NOT_WORKING: Mapping[str, Sequence[str]] = {
    WITHOUT_RESULT: [state for state, status in _NOT_COUNTED.items() if status is JobStatus.WITHOUT_RESULT],
    NOT_ACTIVE: [state for state, status in _NOT_COUNTED.items() if status is not JobStatus.WITHOUT_RESULT],
}
"""The states that have the condition ``ok``, but that the status page shows in grey and does not count as OK."""

IN_SERVICE = f'state!~"{"|".join(_NOT_COUNTED)}"'
"""The matcher for all other states."""

WORKING = f'condition="ok", {IN_SERVICE}'
"""The matchers for the jobs that the status page counts as OK."""

PROBLEMS = (Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY)


def in_condition(*conditions: Condition) -> str:
    """Return a series for each job whose worst view has one of the ``conditions``, which must be neighbors."""
    worst = max(RANKS[condition] for condition in conditions)
    worse = [condition for condition in PROBLEMS if RANKS[condition] > worst]
    jobs = f"nomad_job_state{{{one_of('condition', conditions)}}}"
    if worse:
        jobs += f" unless on ({JOB}) nomad_job_state{{{one_of('condition', worse)}}}"
    return f"group by ({JOB}) ({jobs})"


DOWN_JOBS = in_condition(Condition.DOWN, Condition.STARTING)
"""The jobs with a task group that runs nowhere. A job can alternate between down and starting."""

WITH_PROBLEM = 'nomad_job_state{condition!~"ok|unknown"}'

WORKING_JOBS = f"group by ({JOB}) (nomad_job_state{{{WORKING}}} unless on ({JOB}) {WITH_PROBLEM})"

IMPAIRED_JOBS = in_condition(Condition.DEGRADED, Condition.FAULTY)

UNLISTED_REGIONS = f"{ALL_CLUSTERS} unless on ({CLUSTER}) nomad_cluster_jobs"
"""The regions in which no exporter has a current list of jobs."""

ALL_READ = 'nomad_cluster_jobs{condition="unknown"} == 0'
"""The regions in which an exporter has listed the jobs, and knows the state of each."""

UNKNOWN_CHECKS = f'nomad_problem_start_timestamp_seconds{{kind="{Kind.CHECKS_UNKNOWN.label}"}}'
"""The regions in which service checks are monitored, but some of their results are unknown."""


def unreported(signs: Parts) -> Parts:
    """Return the gaps for the exporters that show one of the ``signs`` of a problem, but have no problem at all."""
    return missing("the problems", "nomad_problem_start_timestamp_seconds", signs, by="job, instance")


UNREPORTED_CHECKS = unreported({"results of service checks are unknown": "nomad_job_allocations_unknown_checks > 0"})

NOT_ALL_READ = lacking(ALL_READ, "no exporter knows the state of all jobs of a region")

GAPS: Parts = {**NOT_ALL_READ, "results of service checks are unknown": UNKNOWN_CHECKS, **UNREPORTED_CHECKS}
"""The regions in which a problem of a job would go unnoticed."""

EVIDENCE = 'nomad_job_state{condition!="unknown"} or sum(nomad_cluster_jobs) == 0'
"""Has series if a selected job was judged, or if the regions are known to have no jobs."""

JOBS_LINK = tile_link("Show the jobs", "jobs")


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
