"""The dashboard Node: the workload of clients and what their machines have left, by Nomad's own telemetry."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.nodes.judge.conditions import NodeCondition
from tools.dashboards.board import RESTARTS, Board, Row
from tools.dashboards.links import row_link
from tools.dashboards.panels.frame import BELOW, NONE_IS_GOOD
from tools.dashboards.panels.graphs import MAX_LINES, highest, ranking_graph
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.panels.tiles import problem_tile, worst_tile
from tools.dashboards.pools import POOLS
from tools.dashboards.queries import AGENT, CLUSTER, WHOLE_RANGE, Parts, limited, single
from tools.dashboards.shared import needs, tasks
from tools.dashboards.shared.agents import of_clients
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, WITHOUT_CONDITIONS
from tools.dashboards.states import AGENT_STATES, NODE_CONDITIONS, STEP, Color, State, States

# The used shares at which the rules alert.
MEMORY_LIMIT = 0.95
DISK_LIMIT = 0.9


def of_nodes(expr: str, aggregation: str = "max") -> str:
    """Return one value for each node, from its current series: those of its former status stay for a minute."""
    current = limited(expr, f"{AGENT}, node_status, node_scheduling_eligibility", single("nomad_client_uptime"))
    return f"{aggregation} by ({AGENT}) ({current})"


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
DISK = of_nodes(f"({SPACE_PERCENT} + clamp_min({INODES_PERCENT} - {SPACE_PERCENT}, 0)) / 100")
"""The higher of the two shares. One share alone has no result, because the other one may be full."""

MEMORY_STEPS = {BELOW: Color.GOOD, MEMORY_LIMIT: Color.BAD}
DISK_STEPS = {BELOW: Color.GOOD, DISK_LIMIT: Color.BAD}

MACHINE_STATES: States = {
    "ok": State("OK", Color.GOOD),
    "unknown": State("No telemetry", Color.UNKNOWN),
    NodeCondition.DISCONNECTED: NODE_CONDITIONS[NodeCondition.DISCONNECTED],
    "full": State("Full", Color.BAD),
    "not_live": AGENT_STATES["not_live"],
    NodeCondition.LOST: NODE_CONDITIONS[NodeCondition.LOST],
}

WITHOUT_CONDITION: Parts = {
    cause: limited("nomad_client_uptime", CLUSTER, regions) for cause, regions in WITHOUT_CONDITIONS.items()
}
"""The clients that may be lost although their telemetry is scraped, because Prometheus drops their conditions."""

SILENT = f"{of_clients(f'max by ({AGENT}) (nomad_agent_live) == 0')} unless on ({AGENT}) nomad_node_condition"
"""The clients that do not respond, and that the servers do not list. Without a leader, no node is known as lost."""


def in_condition(condition: NodeCondition) -> str:
    """Return the nodes that are down in this way, unless another exporter knows better."""
    return (
        f'nomad_node_condition{{condition="{condition}"}} '
        f'unless on ({AGENT}) nomad_node_condition{{condition=~"ready|drained|replaced|vanished"}}'
    )


def without_telemetry(one: str, other: str) -> str:
    """Return the nodes whose telemetry lacks either of two metrics with equal labels."""
    return f"nomad_client_uptime unless on ({AGENT}) ({one} and {other})"


FINDINGS = (
    ("ok", "it has telemetry, and no other query finds it", "nomad_client_uptime"),
    ("unknown", "its telemetry lacks the memory", without_telemetry(AVAILABLE_BYTES, TOTAL_BYTES)),
    ("unknown", "its telemetry lacks the disks", without_telemetry(SPACE_PERCENT, INODES_PERCENT)),
    ("unknown", "a monitored client is not scraped", tasks.WITHOUT_TELEMETRY),
    *(("unknown", cause, machines) for cause, machines in WITHOUT_CONDITION.items()),
    ("full", "it has nearly no memory left", f"{MEMORY} >= {MEMORY_LIMIT}"),
    ("full", "a disk has nearly no space left", of_nodes(f"{SPACE_PERCENT} >= {100 * DISK_LIMIT:g}")),
    ("full", "a disk has nearly no inodes left", of_nodes(f"{INODES_PERCENT} >= {100 * DISK_LIMIT:g}")),
    ("not_live", "its agent does not respond, and its node is not known", SILENT),
    (NodeCondition.DISCONNECTED, "the servers wait for it", in_condition(NodeCondition.DISCONNECTED)),
    (NodeCondition.LOST, "it is down, and was neither drained nor replaced", in_condition(NodeCondition.LOST)),
)
"""A state of a machine, when it applies, and the query that finds such machines."""

MACHINE_STATE: Parts = {
    f'A machine is "{MACHINE_STATES[state].text}" if {cause}.': (
        f"{list(MACHINE_STATES).index(state)} * group by ({AGENT}) ({machines})"
    )
    for state, cause, machines in FINDINGS
}

UNNAMED_MACHINES: Parts = {
    f'"{MACHINE_STATES["unknown"].text}" if {cause}.': f"{list(MACHINE_STATES).index('unknown')} * group({gap})"
    for cause, gap in tasks.WITHOUT_NAMES.items()
}

CLIENT_LINK = row_link("Show the client", "client", nomad_cluster="Cluster", client="Node")
NODE_LINK = row_link("Show only this node", "node", nomad_cluster="Cluster", client="Node")

NOW = Row(
    "",
    [
        worst_tile(
            "Worst machine",
            "The worst state in the table below. The other tiles leave out the machines that have no telemetry.",
            {**MACHINE_STATE, **UNNAMED_MACHINES},
            MACHINE_STATES,
            needs=needs.NODE_TELEMETRY,
            width=8,
        ),
        problem_tile(
            "Pending allocations",
            "Allocations that are placed here and do not run: they download, wait for a template, or restart.",
            f"sum({PENDING})",
            gaps=tasks.GAPS,
            needs=needs.NODE_TELEMETRY,
            width=8,
        ),
        tasks.restarting_tasks(width=8),
        table(
            "Nodes, the worst first",
            "Allocated is what jobs have asked for, and decides what still fits. Used is what the machine reports.",
            [
                Value("Machine", MACHINE_STATE, states=MACHINE_STATES, link=CLIENT_LINK),
                Label("Node", "agent", link=NODE_LINK),
                CLUSTER_COLUMN,
                Value("Running", RUNNING),
                Value("Pending", PENDING, steps=NONE_IS_GOOD),
                Value("Disk used", DISK, units.PercentUnit, DISK_STEPS),
                Value("Memory allocated", allocated("memory"), units.PercentUnit),
                Value("Memory used", MEMORY, units.PercentUnit, MEMORY_STEPS),
                Value("CPU allocated", allocated("cpu"), units.PercentUnit),
                Value("CPU used", CPU, units.PercentUnit),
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
    return f"1 - min by ({AGENT}) (({available}) / last_over_time({TOTAL_BYTES}[{STEP}]))"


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
    rows=[NOW, POOLS, Row("Workload", [tasks.restarts_table(), tasks.tasks_table()]), OVER_TIME],
    annotations=[RESTARTS],
)
