"""The row of the dashboard Node that shows how much room the scheduler has left in each node pool."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from tools.dashboards.board import Row
from tools.dashboards.panels.graphs import graph, legend_with
from tools.dashboards.queries import AGENT, CLUSTER, JOINED
from tools.dashboards.shared import needs

_POOL = f"{CLUSTER}, node_pool"

# The servers decide where allocations go. A client that is cut off still calls itself ready in its telemetry.
_READY_NODES = f'nomad_node_condition{{condition="ready", {JOINED}}}'
_READY = f"group by ({_POOL}, agent) ({_READY_NODES})"

_WITHOUT_TELEMETRY = (
    f'nomad_node_condition{{condition="ready"}} @ end() unless on ({AGENT}) nomad_client_unallocated_memory @ end()'
)


def _of_ready_nodes(expr: str, merge: str = "max") -> str:
    """Return one value for each node that takes allocations, with its pool.

    A node has several series if it is scraped twice, and for a minute after its status or eligibility has changed.
    ``merge`` must choose the value that leaves less room.
    """
    return f"{merge} by ({AGENT}) ({expr}) * on ({AGENT}) group_right () {_READY}"


def _allocated_share(resource: str) -> str:
    """Return the share of each pool's ``cpu`` or ``memory`` that the scheduler has given to allocations."""
    allocated = f"nomad_client_allocated_{resource}"
    capacity = f"{allocated} + nomad_client_unallocated_{resource}"
    return f"sum without (agent) ({_of_ready_nodes(allocated)}) / sum without (agent) ({_of_ready_nodes(capacity)})"


def allocated_percent(resource: str) -> str:
    """Return the allocated ``cpu`` or ``memory`` of all pools together, as a whole percentage."""

    def total(expr: str) -> str:
        return f"sum(max by ({AGENT}) ({expr}) and on ({AGENT}) {_READY_NODES})"

    allocated = f"nomad_client_allocated_{resource}"
    return f"round(100 * {total(allocated)} / {total(f'{allocated} + nomad_client_unallocated_{resource}')})"


_MOST_FREE_MEMORY = f"max without (agent) ({_of_ready_nodes('nomad_client_unallocated_memory', 'min')})"


def _pool_graph(title: str, description: str, expr: str, unit: str, worst: str) -> Builder[Panel]:
    """Return a graph with a line for each pool. The legend has its ``worst`` value, which is ``min`` or ``max``."""
    return graph(
        title,
        f"{description} Only the selected clients that are ready and eligible, and that have telemetry, count. "
        "A pool without such a client has no line.",
        {"{{nomad_cluster}}/{{nomad_region}}: {{node_pool}}": expr},
        unit=unit,
        is_coarse=True,
        left_out=_WITHOUT_TELEMETRY,
        note="clients left out for lack of telemetry",
        needs=needs.POOLS,
        width=8,
    ).legend(legend_with(worst))


_ALLOCATED = "The share of each node pool that jobs have asked for, whether or not they use it."

POOLS = Row(
    "Room in the node pools",
    [
        _pool_graph("CPU allocated", _ALLOCATED, _allocated_share("cpu"), units.PercentUnit, "max"),
        _pool_graph("Memory allocated", _ALLOCATED, _allocated_share("memory"), units.PercentUnit, "max"),
        _pool_graph(
            "Most free memory on one client",
            "Memory that is not allocated. A task group that asks for more fits on no client of the node pool.",
            f"2^20 * {_MOST_FREE_MEMORY}",
            units.BytesIEC,
            "min",
        ),
    ],
)
