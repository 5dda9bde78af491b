"""The dashboard Node: the workload of clients and what their machines have left, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.board import Board, Row
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeseries
from tools.dashboards.queries import AGENT, HIGHEST, single
from tools.dashboards.shared import NODE_LINKS, RESTARTS, restarting_tasks, restarts_table, tasks_table
from tools.dashboards.states import Color

NO_NODE = "No data: Prometheus does not scrape the clients, or publish_node_metrics is off (docs/prometheus.md)"

MEMORY_LIMIT, DISK_LIMIT = 0.95, 0.9
"""The used shares at which the rules alert."""


def of_nodes(expr: str, aggregation: str = "max") -> str:
    """Return one value for each node, from its current series: those of its former status stay for a minute."""
    current = f"and on ({AGENT}, node_status, node_scheduling_eligibility) {single('nomad_client_uptime')}"
    return f"{aggregation} by ({AGENT}) (({expr})\n{current})"


def allocated(resource: str) -> str:
    """Return the share of each node's ``cpu`` or ``memory`` that the scheduler has given to allocations."""
    given = f"nomad_client_allocated_{resource}"
    return of_nodes(f"{given} / ({given} + nomad_client_unallocated_{resource})")


RUNNING, PENDING = (of_nodes(f"nomad_client_allocations_{status}") for status in ("running", "pending"))
CPU = of_nodes("1 - nomad_client_host_cpu_idle / 100", "avg")
MEMORY = of_nodes("1 - nomad_client_host_memory_available / nomad_client_host_memory_total")

# Mounted images, such as snaps and CDs, are always full.
_SPACE, _INODES = (f'nomad_client_host_disk_{kind}_percent{{disk!~"/dev/(loop|sr).*"}}' for kind in ("used", "inodes"))
DISK = of_nodes(f"({_INODES} > {_SPACE} or {_SPACE}) / 100")

MEMORY_STEPS, DISK_STEPS = ({BELOW: Color.GOOD, limit: Color.BAD} for limit in (MEMORY_LIMIT, DISK_LIMIT))

NOW = Row(
    "",
    [
        stat(
            "Pending allocations",
            "Allocations that are placed here and do not run: they download, wait for a template, or restart.",
            f"sum({PENDING})",
            steps=NONE_IS_GOOD,
            no_data=NO_NODE,
        ),
        restarting_tasks(),
        stat("Running allocations", "Allocations that run on the selected nodes.", f"sum({RUNNING})", no_data=NO_NODE),
        stat(
            "Fullest memory",
            "The share that is not available, on the node that has least left.",
            f"max({MEMORY})",
            unit=units.PercentUnit,
            steps=MEMORY_STEPS,
            no_data=NO_NODE,
        ),
        stat(
            "Fullest disk",
            "The used share of the space or of the inodes, whichever is higher.",
            f"max({DISK})",
            unit=units.PercentUnit,
            steps=DISK_STEPS,
            no_data=NO_NODE,
        ),
        stat(
            "Nodes without telemetry",
            "They are down, not scraped, or lack publish_node_metrics: the other panels say nothing about them.",
            f"sum(0 * group by ({AGENT}) (nomad_client_uptime) or group by ({AGENT}) (nomad_exporter_agent_info))",
            steps=NONE_IS_GOOD,
        ),
        table(
            "Nodes, the fullest memory first",
            "Allocated is what jobs have asked for, and decides what still fits. Used is what the machine reports.",
            {"nomad_cluster": "Cluster", "agent": "Node"},
            [
                Column("Running", RUNNING),
                Column("Pending", PENDING, steps=NONE_IS_GOOD),
                Column("CPU allocated", allocated("cpu"), units.PercentUnit),
                Column("CPU used", CPU, units.PercentUnit),
                Column("Memory allocated", allocated("memory"), units.PercentUnit),
                Column("Memory used", MEMORY, units.PercentUnit, MEMORY_STEPS),
                Column("Disk used", DISK, units.PercentUnit, DISK_STEPS),
            ],
            sort="Memory used",
            links=NODE_LINKS,
            no_data=NO_NODE,
        ),
    ],
)

SHARES = (("CPU used", CPU, None), ("Memory used", MEMORY, MEMORY_LIMIT), ("Disk used", DISK, DISK_LIMIT))

OVER_TIME = Row(
    "Over time",
    [
        timeseries(
            title,
            f"The {HIGHEST} nodes that use most at each time.",
            {"{{agent}}": f"topk({HIGHEST}, {share})"},
            unit=units.PercentUnit,
            limit=limit,
            no_data=NO_NODE,
            width=8,
        )
        for title, share, limit in SHARES
    ],
)

NODE = Board(
    "node",
    "Node",
    "The workload of the selected Nomad clients, and what their machines have left, by Nomad's own telemetry.",
    role="client",
    rows=[NOW, Row("Workload", [tasks_table(), restarts_table()]), OVER_TIME],
    annotations=[RESTARTS],
)
