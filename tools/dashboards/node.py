"""The dashboard Node: the workload of clients and what their machines have left, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.board import RESTARTS, Board, Row
from tools.dashboards.links import row_link
from tools.dashboards.panels.frame import BELOW, NO_DATA, NONE_IS_GOOD
from tools.dashboards.panels.graphs import MAX_LINES, highest, ranking_graph
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.panels.tiles import problem_tile, tile
from tools.dashboards.queries import AGENT, WHOLE_RANGE, single
from tools.dashboards.shared import needs, tasks
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.states import STEP, Color, State, States

# The used shares at which the rules alert.
MEMORY_LIMIT = 0.95
DISK_LIMIT = 0.9


def of_nodes(expr: str, aggregation: str = "max") -> str:
    """Return one value for each node, from its current series: those of its former status stay for a minute."""
    current = f"and on ({AGENT}, node_status, node_scheduling_eligibility) {single('nomad_client_uptime')}"
    return f"{aggregation} by ({AGENT}) (({expr})\n{current})"


def allocated(resource: str) -> str:
    """Return the share of each node's ``cpu`` or ``memory`` that the scheduler has given to allocations."""
    given = f"nomad_client_allocated_{resource}"
    return of_nodes(f"{given} / ({given} + nomad_client_unallocated_{resource})")


IDLE_PERCENT = "nomad_client_host_cpu_idle"
AVAILABLE_BYTES = "nomad_client_host_memory_available"
TOTAL_BYTES = "nomad_client_host_memory_total"

# Mounted images, such as snaps and CDs, are always full.
SPACE_PERCENT = 'nomad_client_host_disk_used_percent{disk!~"/dev/(loop|sr).*"}'
INODES_PERCENT = 'nomad_client_host_disk_inodes_percent{disk!~"/dev/(loop|sr).*"}'

RUNNING = of_nodes("nomad_client_allocations_running")
PENDING = of_nodes("nomad_client_allocations_pending")
CPU = of_nodes(f"1 - {IDLE_PERCENT} / 100", "avg")
MEMORY = of_nodes(f"1 - {AVAILABLE_BYTES} / {TOTAL_BYTES}")
DISK = of_nodes(f"({INODES_PERCENT} > {SPACE_PERCENT} or {SPACE_PERCENT}) / 100")

MEMORY_STEPS = {BELOW: Color.GOOD, MEMORY_LIMIT: Color.BAD}
DISK_STEPS = {BELOW: Color.GOOD, DISK_LIMIT: Color.BAD}

MACHINE_STATES: States = {"ok": State("OK", Color.GOOD), "unknown": NO_DATA, "full": State("Full", Color.BAD)}

MACHINE_STATE = f"""2 * group by ({AGENT}) ({MEMORY} >= {MEMORY_LIMIT} or {DISK} >= {DISK_LIMIT})
or 0 * group by ({AGENT}) ({AVAILABLE_BYTES} and on ({AGENT}) {SPACE_PERCENT})
or group by ({AGENT}) (nomad_client_uptime)
or {tasks.MONITORED_CLIENTS}"""
"""One of ``MACHINE_STATES`` for each client. A machine is OK only if its memory and its disks are measured."""

CLIENT_LINK = row_link("Show the client", "client", nomad_cluster="Cluster", client="Node")
NODE_LINK = row_link("Show only this node", "node", nomad_cluster="Cluster", client="Node")

NOW = Row(
    "",
    [
        tile(
            "Without telemetry",
            "Clients that are down, are not scraped, or lack publish_node_metrics. The other tiles leave them out.",
            f"sum(0 * group by ({AGENT}) (nomad_client_uptime) or {tasks.MONITORED_CLIENTS})",
            steps=NONE_IS_GOOD,
        ),
        problem_tile(
            "Pending allocations",
            "Allocations that are placed here and do not run: they download, wait for a template, or restart.",
            f"sum({PENDING})",
            gaps=tasks.WITHOUT_TELEMETRY,
            needs=needs.NODE_TELEMETRY,
        ),
        tasks.restarting_tasks(),
        tile(
            "Running allocations",
            "Allocations that run on the selected nodes.",
            f"sum({RUNNING})",
            needs=needs.NODE_TELEMETRY,
        ),
        tile(
            "Fullest memory",
            "The share that is not available, on the node that has least left.",
            f"max({MEMORY})",
            unit=units.PercentUnit,
            steps=MEMORY_STEPS,
            needs=needs.NODE_TELEMETRY,
        ),
        tile(
            "Fullest disk",
            "The used share of the space or of the inodes, whichever is higher.",
            f"max({DISK})",
            unit=units.PercentUnit,
            steps=DISK_STEPS,
            needs=needs.NODE_TELEMETRY,
        ),
        table(
            "Nodes, the worst first",
            "Allocated is what jobs have asked for, and decides what still fits. Used is what the machine reports.",
            [
                Value("Machine", MACHINE_STATE, states=MACHINE_STATES, link=CLIENT_LINK),
                Label("Node", "agent", link=NODE_LINK),
                CLUSTER_COLUMN,
                Value("Running", RUNNING),
                Value("Pending", PENDING, steps=NONE_IS_GOOD),
                Value("CPU allocated", allocated("cpu"), units.PercentUnit),
                Value("CPU used", CPU, units.PercentUnit),
                Value("Memory allocated", allocated("memory"), units.PercentUnit),
                Value("Memory used", MEMORY, units.PercentUnit, MEMORY_STEPS),
                Value("Disk used", DISK, units.PercentUnit, DISK_STEPS),
            ],
            sort=["Machine", "Pending", "Memory used"],
            needs=needs.NODE_TELEMETRY,
        ),
    ],
)


def busiest_cpus() -> str:
    """Return the mean used share of the CPU in each step, for the nodes that used most in the selected time."""
    ranking = f"-avg by ({AGENT}) (avg_over_time({IDLE_PERCENT}{WHOLE_RANGE}))"
    idle = highest(f"avg_over_time({IDLE_PERCENT}[{STEP}])", ranking, AGENT)
    return f"1 - avg by ({AGENT}) ({idle}) / 100"


def fullest_memories() -> str:
    """Return the highest used share of the memory in each step, for the nodes that used most."""
    least_left = f"min_over_time({AVAILABLE_BYTES}{WHOLE_RANGE}) / last_over_time({TOTAL_BYTES}{WHOLE_RANGE})"
    available = highest(f"min_over_time({AVAILABLE_BYTES}[{STEP}])", f"-min by ({AGENT}) ({least_left})", AGENT)
    return f"1 - min by ({AGENT}) (({available})\n/ last_over_time({TOTAL_BYTES}[{STEP}]))"


def fullest_disks() -> str:
    """Return the used share of the space on the fullest disk in each step, for the nodes that used most."""
    ranking = f"max by ({AGENT}) (max_over_time({SPACE_PERCENT}{WHOLE_RANGE}))"
    used = highest(f"max_over_time({SPACE_PERCENT}[{STEP}])", ranking, AGENT)
    return f"max by ({AGENT}) ({used}) / 100"


SHARES = (
    ("CPU used", busiest_cpus(), None),
    ("Memory used", fullest_memories(), MEMORY_LIMIT),
    ("Disk space used", fullest_disks(), DISK_LIMIT),
)

OVER_TIME = Row(
    "Over time",
    [
        ranking_graph(
            title,
            f"The {MAX_LINES} nodes that used most in the selected time.",
            {"{{agent}}": share},
            unit=units.PercentUnit,
            limit=limit,
            needs=needs.NODE_TELEMETRY,
        )
        for title, share, limit in SHARES
    ],
)

NODE = Board(
    "node",
    "Node",
    "The workload of the selected Nomad clients, and what their machines have left, by Nomad's own telemetry.",
    role="client",
    rows=[NOW, Row("Workload", [tasks.restarts_table(), tasks.tasks_table()]), OVER_TIME],
    annotations=[RESTARTS],
)
