"""The table of the minutes for which each job was down, by cause.

The queries look at the state of jobs in fixed steps, so the result depends neither on the scrape interval nor on the
number of exporters. They do not read the problems, because a problem also lasts through the pauses of a recurring
fault and through a time without a leader, and because a muted job has none.
"""

from __future__ import annotations

from nomad_exporter.jobs.conditions import RUNS_NOWHERE
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.queries import CLUSTER, JOB, WHOLE_RANGE, Parts, missing, one_of, single, with_label
from tools.dashboards.shared import jobs, needs
from tools.dashboards.states import Color

_SHORTEST_STEP = "1m"

_MAX_STEPS = 7500
"""With this number, Grafana rounds the step to a minute for up to 7 days, and to five minutes for 30 days.

At each step, Prometheus visits every series that has a sample anywhere in the selected time. With 1,000 jobs, a step
of one minute for 30 days would take longer than the dashboard's refresh interval.
"""


def _minutes(series: str) -> str:
    """Return for how many minutes of the selected time each of the ``series`` exists."""
    return f"count_over_time(({series})[$__range:$__interval]) * $__interval_ms / 60000"


_DOWN = f"nomad_job_state{{{one_of('condition', sorted(RUNS_NOWHERE))}}}"

_CAUSES = f"group by ({JOB}, cause) (nomad_job_cause and on (job, instance, {JOB}) {_DOWN})"

_READ_REGIONS = f'group by ({CLUSTER}) (last_over_time(nomad_cluster_jobs{{condition="unknown"}}{WHOLE_RANGE}))'
"""The regions whose jobs an exporter has listed at any moment of the selected time."""

_ROWS: Parts = {
    "Each minute of a job counts for one cause, even if exporters disagree.": _minutes(single(_CAUSES, by=JOB)),
    "The minutes in which no exporter knew the state of all jobs of a region.": with_label(
        _minutes(f"{_READ_REGIONS} unless on ({CLUSTER}) {jobs.ALL_READ}"), "cause", jobs.UNKNOWN_JOBS
    ),
}

_WITHOUT_CAUSES = missing(
    "the causes",
    "last_over_time(nomad_job_cause[$__range])",
    {"a job was down": f"last_over_time({_DOWN}[$__range])"},
)

DOWNTIME = table(
    "Minutes down, by job and cause",
    "The minutes of the selected time in which a service or a system job was down or starting. "
    "Stopped and degraded jobs do not count. "
    f'A row "{jobs.UNKNOWN_JOBS}" has the minutes in which downtime could have gone unnoticed in a region, '
    "as without a leader or an exporter. "
    "The table looks once a minute for up to 7 days, and every five minutes for 30 days.",
    [
        *jobs.JOB_COLUMNS,
        Label("Cause", "cause", width=170, colors={jobs.UNKNOWN_JOBS: Color.UNKNOWN}),
        Value("Minutes", _ROWS),
    ],
    sort=["Minutes"],
    all_clear=AllClear("No selected job was down", jobs.EVIDENCE, {**jobs.GAPS, **_WITHOUT_CAUSES}),
    needs=needs.JOBS,
)
DOWNTIME.interval(_SHORTEST_STEP)
DOWNTIME.max_data_points(_MAX_STEPS)
