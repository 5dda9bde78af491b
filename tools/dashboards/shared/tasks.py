"""The panels about tasks that the dashboards Jobs and Node both have, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from tools.dashboards.links import row_link
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import problem_tile
from tools.dashboards.queries import AGENT, Parts, with_job
from tools.dashboards.shared import needs
from tools.dashboards.shared.agents import of_clients
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.shared.jobs import NAMESPACE_COLUMN

MONITORED_CLIENTS = of_clients("nomad_exporter_agent_info")

WITHOUT_TELEMETRY = f"{MONITORED_CLIENTS} unless on ({AGENT}) nomad_client_uptime"

GAPS: Parts = {"a monitored client has no telemetry": WITHOUT_TELEMETRY}

_EVIDENCE = f"nomad:telemetry_client:info and on ({AGENT}) nomad_client_uptime"
"""The clients whose restarts the rules record. The record alone outlasts its client by three minutes."""

_ROWS = 200

_TASK = f"{AGENT}, nomad_namespace, nomad_job, task, alloc_id"

_JOB_LINK = row_link("Show the job", "jobs", nomad_cluster="Cluster", nomad_namespace="Namespace", nomad_job="Job")

_TASK_COLUMNS = (
    Label("Job", "nomad_job", link=_JOB_LINK),
    Label("Task", "task", width=110),
    NAMESPACE_COLUMN,
    CLUSTER_COLUMN,
    Label("Node", "agent", link=row_link("Show the node", "node", nomad_cluster="Cluster", client="Node")),
    # Nomad's commands need only the start of an ID.
    Label("Allocation", "alloc_id", width=115),
)


def tasks_table(matchers: str = "") -> Builder[Panel]:
    """Return a table of what running tasks use. ``matchers`` select among Nomad's series."""

    def series(name: str) -> str:
        return f"nomad_client_allocs_{name}{{{matchers}}}"

    def by_task(expr: str) -> str:
        return f"max by ({_TASK}) ({with_job(expr)})"

    # Docker with cgroups v2 reports no RSS, and raw_exec may report nothing else.
    memory = f"topk({_ROWS}, {series('memory_rss')} > 0 or {series('memory_usage')} > 0)"
    # Only series with the labels of these tasks are used, so the other metrics need no matchers for the job.
    share = f"{memory} / (nomad_client_allocs_memory_allocated > 0)"
    cpu = f"1e6 * nomad_client_allocs_cpu_total_ticks and {memory}"
    return table(
        "Tasks, the largest first",
        f"The {_ROWS} tasks that use most memory. Memory % is the share of what the job has asked for. "
        "A task stays here for a minute after it has ended.",
        [
            *_TASK_COLUMNS,
            Value("Memory", by_task(memory), units.BytesIEC),
            Value("Memory %", by_task(share), units.PercentUnit),
            Value("CPU", by_task(cpu), units.Hertz),
        ],
        sort=["Memory"],
        needs=needs.TASK_TELEMETRY,
        height=10,
    )


def restarts_table(matchers: str = "") -> Builder[Panel]:
    """Return a table of the tasks that restarted. ``matchers`` select among the series of the rules."""
    restarts = f"sum by ({_TASK}) (sum_over_time(nomad:task_restarts:increase{{{matchers}}}[$__range]))"
    return table(
        "Restarts of tasks",
        f"The {_ROWS} tasks with the most restarts in the selected time. `nomad alloc status` has the cause.",
        [*_TASK_COLUMNS, Value("Restarts", f"topk({_ROWS}, {restarts})")],
        sort=["Restarts"],
        all_clear=AllClear("No restart was recorded on the clients with telemetry", _EVIDENCE),
        needs=needs.TASK_RULES,
        height=6,
    )


def restarting_tasks(matchers: str = "") -> Builder[Panel]:
    """Return the number of tasks that keep restarting. ``matchers`` select among the series of the rules."""
    return problem_tile(
        "Restarting tasks",
        "Tasks that restart again and again without failing their allocation.",
        f"count(nomad:task_restarting:count{{{matchers}}})",
        evidence=_EVIDENCE,
        gaps=GAPS,
        needs=needs.TASK_RULES,
    )
