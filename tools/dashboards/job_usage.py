"""The graphs of the CPU and the memory that the selected jobs use, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.panels.graphs import graph
from tools.dashboards.queries import ALIASES, CLUSTER, SCRAPED_CLUSTER, one_of
from tools.dashboards.shared import needs
from tools.dashboards.shared.jobs import RECORDED, SCRAPED
from tools.dashboards.states import Color

_OF_OTHER_NAMES = SCRAPED.replace("exported_job=~", "exported_job!~")

_POINTS = 430
"""The fewest points with which a day has steps of two minutes, so that a peak of three minutes has a point.

With all jobs selected, each point merges the series of thousands of tasks.
A subquery for the peak of each step would read too many samples on a long range.
"""


def _total(*metrics: str, merge: str = "max", only: str = "") -> str:
    """Return the sum over the tasks of the selected jobs.

    A task has a series for each of the ``metrics``, and more if it is scraped twice. ``merge`` chooses among the series
    that pass the comparison ``only``.
    """
    names = one_of("__name__", [f"nomad_client_allocs_{name}" for name in metrics])
    common = ", ".join([names, *SCRAPED_CLUSTER])
    by_id = f"{{{common}, {SCRAPED}}}"
    # In the telemetry, a task has the name of its job, which can differ from the ID in the variable.
    by_name = f"({{{common}, {_OF_OTHER_NAMES}}} and on ({CLUSTER}, namespace, exported_job) {ALIASES}{{{RECORDED}}})"
    each_task = " or ".join(f"{merge} by (alloc_id, task) ({series} {only})" for series in (by_id, by_name))
    return f"sum({each_task})"


# Docker with cgroups v2 reports no RSS. Where both are reported, the RSS is lower, because it has no file cache.
_USED_MEMORY = _total("memory_rss", "memory_usage", merge="min", only="> 0")

_SUM = (
    "The sum over all running tasks. The table Tasks shows whether a single task is near its limit. "
    "On a range of more than a day, a peak of a few minutes can be missing."
)

USAGE_GRAPHS = [
    graph(
        "CPU of the selected jobs",
        f"{_SUM} A task may use more than it has allocated, unless its driver sets a hard limit.",
        {
            "used": f"1e6 * {_total('cpu_total_ticks')}",
            "allocated": f"1e6 * {_total('cpu_allocated')}",
        },
        colors={"used": Color.USED, "allocated": Color.PLAIN},
        unit=units.Hertz,
        needs=needs.TASK_TELEMETRY,
    ).max_data_points(_POINTS),
    graph(
        "Memory of the selected jobs",
        f"{_SUM} The limit is `memory_max`, or `memory` if Nomad reports no maximum.",
        {"used": _USED_MEMORY, "limit": _total("memory_allocated", "memory_max_allocated")},
        colors={"used": Color.USED, "limit": Color.BAD},
        unit=units.BytesIEC,
        needs=needs.TASK_TELEMETRY,
    ).max_data_points(_POINTS),
]
