"""The panels about tasks that the dashboards Jobs and Node both have, by Nomad's own telemetry."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from tools.dashboards.links import row_link
from tools.dashboards.panels.frame import BELOW
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import problem_tile
from tools.dashboards.queries import AGENT, ALIASES, CLUSTER, JOB, JOINED, Parts, missing, with_job_name
from tools.dashboards.shared import needs
from tools.dashboards.shared.agents import of_clients
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.shared.jobs import NAMESPACE_COLUMN
from tools.dashboards.states import STEP, Color

MONITORED_CLIENTS = of_clients("nomad_exporter_agent_info")

WITHOUT_TELEMETRY = f"{MONITORED_CLIENTS} unless on ({AGENT}) nomad_client_uptime"

WITHOUT_NAMES = missing(
    "the names of the monitored clients",
    f"(nomad_agent_info{{{JOINED}}} and on ({AGENT}) nomad_exporter_agent_info{{{JOINED}}})",
    {"it has their number": "nomad_cluster_clients > 0"},
)
"""Without these names, ``WITHOUT_TELEMETRY`` finds nothing."""

GAPS: Parts = {"a monitored client has no telemetry": WITHOUT_TELEMETRY, **WITHOUT_NAMES}

_EVIDENCE = "nomad_client_uptime"

_RESTARTS = "nomad:task_restarts:increase"

_ROWS = 200

_LIMIT_STEPS = {BELOW: Color.GOOD, 0.9: Color.WARNING}

_TASK = f"{AGENT}, nomad_job, task, alloc_id"

_JOB_LINK = row_link("Show the job", "jobs", nomad_cluster="Cluster", nomad_namespace="Namespace", nomad_job="Job")

_BY_ID = "Most jobs."
_BY_NAME = "Jobs whose name is not their ID."


def _task_columns(namespace_label: str) -> tuple[Label, ...]:
    return (
        Label("Job", "nomad_job", link=_JOB_LINK),
        Label("Task", "task", width=110),
        replace(NAMESPACE_COLUMN, name=namespace_label),
        CLUSTER_COLUMN,
        Label("Node", "agent", link=row_link("Show the node", "node", nomad_cluster="Cluster", client="Node")),
        # Nomad's commands need only the start of an ID.
        Label("Allocation", "alloc_id", width=115),
    )


def tasks_table(scraped: str = "", recorded: str = "") -> Builder[Panel]:
    """Return a table of what running tasks use. The matchers select among Nomad's series and those of the rules."""
    same_name = f"on ({CLUSTER}, namespace, exported_job)"
    aliases = f"{ALIASES}{{{recorded}}}"

    def by_task(ranking: Callable[[str], str], value: Callable[[str], str] = lambda tasks: tasks) -> Parts:
        """Return the ``value`` of the highest tasks of ``ranking``, which makes a query of matchers for the job."""
        highest = f"topk({_ROWS}, {ranking(scraped)})"
        highest_by_name = f"topk({_ROWS}, ({ranking('')}) and {same_name} {aliases})"
        by_id = with_job_name(f"{value(highest)} unless {same_name} {ALIASES}")
        by_name = f"({value(highest_by_name)}) * {same_name} group_left (nomad_job) {ALIASES}"
        return {_BY_ID: f"max by (namespace, {_TASK}) ({by_id})", _BY_NAME: f"max by (namespace, {_TASK}) ({by_name})"}

    # Only series with the labels of these tasks are used, so the other metrics need no matchers for the job.
    share = by_task(_memory, lambda tasks: f"{tasks} / (nomad_client_allocs_memory_allocated > 0)")
    cpu = by_task(_memory, lambda tasks: f"1e6 * nomad_client_allocs_cpu_total_ticks and {tasks}")
    return table(
        "Tasks, the nearest to their limit first",
        "Memory % is the used share of the task's `memory`. Limit % is that of `memory_max`, or of `memory` if Nomad "
        "reports no maximum. Throttled is the share of the time in which a hard CPU limit held the task back, added "
        "up over the cores. It is empty if the task was never throttled, or if its driver does not measure that.\n\n"
        f"Limit % and Throttled have their {_ROWS} highest values, and the other columns have the {_ROWS} tasks that "
        "use most memory. A task stays here for a minute after it has ended.",
        [
            *_task_columns("namespace"),
            Value("CPU", cpu, units.Hertz),
            Value("Memory", by_task(_memory), units.BytesIEC),
            Value("Limit %", by_task(_share_of_limit), units.PercentUnit, _LIMIT_STEPS),
            Value("Memory %", share, units.PercentUnit),
            Value("Throttled", by_task(_throttled_share), units.PercentUnit),
        ],
        sort=["Limit %", "Memory"],
        needs=needs.TASK_TELEMETRY,
        height=10,
    )


def _memory(matchers: str) -> str:
    # Docker with cgroups v2 reports no RSS, and raw_exec may report nothing else.
    return " or ".join(f"nomad_client_allocs_memory_{name}{{{matchers}}} > 0" for name in ("rss", "usage"))


def _share_of_limit(matchers: str) -> str:
    limit = "nomad_client_allocs_memory_max_allocated or nomad_client_allocs_memory_allocated"
    return f"({_memory(matchers)}) / ({limit})"


def _throttled_share(matchers: str) -> str:
    # This gauge adds up nanoseconds with either version of cgroups. A driver that does not measure them reports 0.
    total = f"nomad_client_allocs_cpu_throttled_time{{{matchers}}}"
    return f"rate({total}[{STEP}]) / 1e9 and {total} > 0"


def _restarts(time: str, matchers: str) -> Parts:
    """Return the restarts of each selected task in ``time``, which is a range in PromQL, with the ID of its job."""
    same_name = f"on ({CLUSTER}, namespace, exported_job)"
    return {
        _BY_ID: f"sum_over_time({_RESTARTS}{{{matchers}}}{time}) unless {same_name} {ALIASES}",
        _BY_NAME: f"sum_over_time({_RESTARTS}{time}) * {same_name} group_left (nomad_job) {ALIASES}{{{matchers}}}",
    }


def unrecorded(time: str) -> Parts:
    """Return the gap of a panel if a task has restarted in the range ``time``, and no rule has recorded a restart."""
    restarted = f"last_over_time(nomad_client_allocs_restart{time} offset 2m)"
    return missing("the recorded restarts", f"last_over_time({_RESTARTS}{time})", {"a task has restarted": restarted})


def restarts_table(matchers: str = "") -> Builder[Panel]:
    """Return a table of the tasks that restarted. ``matchers`` select among the series of the rules."""
    time = "[$__range]"
    parts = _restarts(time, matchers)
    most = {comment: f"topk({_ROWS}, max by (nomad_namespace, {_TASK}) ({expr}))" for comment, expr in parts.items()}
    return table(
        "Restarts of tasks",
        f"The {_ROWS} tasks with the most restarts in the selected time. `nomad alloc status` has the cause.",
        [*_task_columns("nomad_namespace"), Value("Restarts", most)],
        sort=["Restarts"],
        all_clear=AllClear("No restart was recorded on the clients with telemetry", _EVIDENCE, unrecorded(time)),
        needs=needs.TASK_RULES,
        height=6,
    )


def restarting(matchers: str = "") -> Parts:
    """Return the recent restarts of the tasks that keep restarting. ``matchers`` select among the rules' series."""
    # By default, Nomad replaces an allocation after two restarts, so such a crash loop never reaches the alert's four.
    quick = " or ".join(_restarts("[15m]", matchers).values())
    many = " or ".join(_restarts("[1h]", matchers).values())
    return {"Quick restarts.": f"({quick}) >= 2", "Many restarts.": f"({many}) >= 4"}


def restarting_tasks(matchers: str = "", width: int = 4) -> Builder[Panel]:
    """Return the number of tasks that keep restarting. ``matchers`` select among the series of the rules."""
    return problem_tile(
        "Restarting tasks",
        "Tasks that have restarted twice in 15 minutes, or four times in an hour, in one of their allocations.",
        {
            comment: f"count(group by ({JOB}, task_group, task) ({tasks}))"
            for comment, tasks in restarting(matchers).items()
        },
        evidence=_EVIDENCE,
        gaps={**GAPS, **unrecorded("[1h]")},
        needs=needs.TASK_RULES,
        width=width,
    )
