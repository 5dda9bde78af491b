"""The dashboard Fleet: which cluster needs attention."""

from __future__ import annotations

from nomad_exporter.verdicts.cluster import ClusterStatus
from tools.dashboards.alerts import ALERT_TILES, ALERTS_TABLE, CRITICAL, WARNING, firing
from tools.dashboards.board import LEADER_CHANGES, Board, Row
from tools.dashboards.links import Link, row_link
from tools.dashboards.panels.frame import ANY_IS_BAD, NONE_IS_GOOD, PARTLY_UNKNOWN
from tools.dashboards.panels.graphs import graph
from tools.dashboards.panels.tables import Label, Value, since, table
from tools.dashboards.panels.tiles import problem_tile, tile
from tools.dashboards.queries import CLUSTER
from tools.dashboards.shared import clusters, jobs, needs, problems
from tools.dashboards.shared.agents import READY, VERSION, VERSION_COLUMN
from tools.dashboards.shared.clusters import agents_not_ready
from tools.dashboards.states import CLUSTER_STATES, Color, State, States, current_state

BY_URGENCY: States = {status: CLUSTER_STATES[status] for status in reversed(ClusterStatus)}
"""The states of clusters in the order in which they need attention."""

URGENCY = {status: number for number, status in enumerate(BY_URGENCY)}

STATE = f"""({current_state("nomad_cluster_state", BY_URGENCY, CLUSTER)}
or {URGENCY[ClusterStatus.UNKNOWN]} * {clusters.ALL_CLUSTERS})"""
"""The state of each cluster. It is unknown if the cluster has vanished, or if only its clients are monitored."""

NODES_DOWN = f"""min by ({CLUSTER}) (
  count by (job, instance, {CLUSTER}) (nomad_node_condition{{condition=~"lost|disconnected"}})
  or 0 * count by (job, instance, {CLUSTER}) (nomad_cluster_nodes)
)"""
"""The number of lost and disconnected nodes by the best evidence. It is 0 only if the nodes are known."""

FINDINGS = {
    State("OK", Color.GOOD): [clusters.ALL_CLUSTERS],
    PARTLY_UNKNOWN: [jobs.GAPS, clusters.WITHOUT_NODES],
    State("Warning", Color.WARNING): [
        firing(WARNING),
        f"{STATE} > {URGENCY[ClusterStatus.OK]}",
        f"{agents_not_ready('servers')} > 0",
        f"{agents_not_ready('clients')} > 0",
        f"{NODES_DOWN} > 0",
        jobs.IMPAIRED_JOBS,
    ],
    State("Unknown", Color.UNKNOWN): [f"{STATE} == {URGENCY[ClusterStatus.UNKNOWN]}"],
    State("Jobs down", Color.BAD): [jobs.DOWN_JOBS],
    State("Critical", Color.WORST): [firing(CRITICAL), f"{STATE} >= {URGENCY[ClusterStatus.NO_LEADER]}"],
}
"""The overall states of a cluster, from the best to the worst, each with the queries that find such clusters."""

OVERALL_STATES: States = {state.text: state for state in FINDINGS}


def overall_state() -> str:
    """Return the worst of the ``FINDINGS`` that applies to each cluster."""
    found = [
        f"{number} * group by ({CLUSTER}) ({query})"
        for number, queries in enumerate(FINDINGS.values())
        for query in queries
    ]
    worst_first = "\nor ".join(reversed(found))
    # An alert that names no region must not add a row.
    return f"({worst_first})\nand {clusters.ALL_CLUSTERS}"


def jobs_by_cluster(counted: str) -> str:
    """Return the number of the ``counted`` jobs in each cluster. It is 0 only if all jobs of the cluster were read."""
    all_read = f"group by ({CLUSTER}) (nomad_cluster_jobs unless on ({CLUSTER}) {jobs.UNREAD})"
    return f"count by ({CLUSTER}) ({counted})\nor 0 * {all_read}"


def cluster_link(title: str, dashboard: str) -> Link:
    """Return a link to a dashboard about the cluster of a row."""
    return row_link(title, dashboard, nomad_cluster="Cluster", nomad_region="Region")


TO_CLUSTER = cluster_link("Show the cluster", "cluster")
TO_SERVERS = cluster_link("Show the servers", "server")
TO_CLIENTS = cluster_link("Show the clients", "client")
TO_JOBS = cluster_link("Show the jobs", "jobs")

TILES = [
    *ALERT_TILES,
    tile(
        "Control plane",
        "The state of the servers in the cluster that is worst off. It says nothing about clients and jobs.",
        f"max({STATE})",
        states=BY_URGENCY,
    ),
    problem_tile(
        "Agents not ready",
        "Servers and clients that are down or cannot do their work. The dashboard Cluster has their names.",
        f"sum({READY} == bool 0)",
        gaps=clusters.VANISHED_CLUSTERS,
    ),
    jobs.jobs_down_tile(),
    problem_tile(
        "Jobs impaired",
        "Jobs that are degraded or faulty: allocations are missing, or a deployment or a run has failed.",
        jobs.count_jobs(jobs.IMPAIRED_JOBS),
        gaps=jobs.GAPS,
        link=jobs.JOBS_LINK,
        needs=needs.JOBS,
    ),
]

CLUSTERS = table(
    "Clusters, the worst first",
    "Overall is the worst of the other columns, the readiness of the servers, and the alerts of the region. "
    "Click a name or a count to see the cause. Since is when the control plane was last OK. "
    "Drained and replaced nodes do not count as down.",
    [
        Value("Overall", overall_state(), states=OVERALL_STATES),
        Label("Cluster", "nomad_cluster", link=TO_CLUSTER),
        clusters.REGION_COLUMN,
        Value("Control plane", STATE, states=BY_URGENCY),
        since('nomad_cluster_state{state="ok"}', CLUSTER, f"{STATE} > 0"),
        Value("Tolerance", clusters.TOLERANCE, steps=clusters.TOLERANCE_STEPS, link=TO_SERVERS),
        Value("Clients not ready", agents_not_ready("clients"), steps=NONE_IS_GOOD, link=TO_CLIENTS),
        Value("Nodes down", NODES_DOWN, steps=NONE_IS_GOOD, link=TO_CLUSTER),
        Value("Jobs down", jobs_by_cluster(jobs.DOWN_JOBS), steps=ANY_IS_BAD, link=TO_JOBS),
        Value("Jobs impaired", jobs_by_cluster(jobs.IMPAIRED_JOBS), steps=NONE_IS_GOOD, link=TO_JOBS),
    ],
    sort=["Overall", "Jobs down", "Control plane"],
    height=6,
)

OVER_TIME = Row(
    "Over time",
    [
        clusters.cluster_timeline(height=8),
        graph(
            "Clients not ready",
            "If many clients fail at once, look at the network and the servers first.",
            {clusters.CLUSTER_LEGEND: agents_not_ready("clients")},
            is_coarse=True,
            needs=needs.CLIENT,
            width=24,
        ),
    ],
)

VERSIONS = table(
    "Versions of Nomad",
    "Two versions in one cluster for a long time are an upgrade that was left incomplete.",
    [
        Label("Cluster", "nomad_cluster"),
        VERSION_COLUMN,
        Value("Agents", f"count by (nomad_cluster, version) ({VERSION})"),
    ],
    sort=["Agents"],
    needs="an agent that has answered",
)

FLEET = Board(
    "fleet",
    "Fleet",
    "All monitored Nomad clusters: which one needs attention.",
    rows=[
        Row("", [*TILES, problems.all_problems_table(), CLUSTERS, ALERTS_TABLE]),
        OVER_TIME,
        Row("Versions", [VERSIONS], is_closed=True),
    ],
    has_runbooks=True,
    annotations=[LEADER_CHANGES],
)
