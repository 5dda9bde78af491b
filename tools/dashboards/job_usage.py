"""The graphs of the CPU and the memory that the selected jobs use, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.panels.graphs import graph
from tools.dashboards.queries import ALIASES, CLUSTER
from tools.dashboards.shared import needs, tasks
from tools.dashboards.shared.jobs import RECORDED, SCRAPED

_NAME = f"{CLUSTER}, namespace, exported_job"

# In the telemetry, a task has the name of its job, which can differ from the ID in the variable.
_SELECTED = f"nomad_client_allocs_cpu_allocated{{{SCRAPED}}} unless on ({_NAME}) {ALIASES} or {ALIASES}{{{RECORDED}}}"


def _total(each_task: str) -> str:
    """Return the sum over the tasks of the selected jobs. A task counts once, even if it is scraped twice."""
    return f"sum(max by (alloc_id, task) (({each_task}) and on ({_NAME}) ({_SELECTED})))"


_SUM = "The sum over all running tasks. The table Tasks shows whether a single task is near its limit."

USAGE_GRAPHS = [
    graph(
        "CPU of the selected jobs",
        f"{_SUM} A task may use more than it has allocated, unless its driver sets a hard limit.",
        {
            "used": f"1e6 * {_total('nomad_client_allocs_cpu_total_ticks')}",
            "allocated": f"1e6 * {_total('nomad_client_allocs_cpu_allocated')}",
        },
        unit=units.Hertz,
        is_coarse=True,
        needs=needs.TASK_TELEMETRY,
    ),
    graph(
        "Memory of the selected jobs",
        f"{_SUM} The limit is `memory_max`, or `memory` if Nomad reports no maximum.",
        {"used": _total(tasks.used_memory("")), "limit": _total(tasks.MEMORY_LIMIT)},
        unit=units.BytesIEC,
        is_coarse=True,
        needs=needs.TASK_TELEMETRY,
    ),
]
