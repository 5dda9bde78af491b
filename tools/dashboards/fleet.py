"""The dashboard Fleet: which cluster needs attention."""

from __future__ import annotations

from tools.dashboards import alerts
from tools.dashboards.board import LEADER_CHANGES, Board, Row
from tools.dashboards.links import Link, row_link
from tools.dashboards.overview import TILES
from tools.dashboards.panels.frame import ANY_IS_BAD, BELOW, NONE_IS_GOOD
from tools.dashboards.panels.tables import Label, Value, since, table
from tools.dashboards.queries import CLUSTER, JOB, JOINED, Parts, limited, unless_any
from tools.dashboards.shared import clusters, jobs, needs, problems
from tools.dashboards.shared.agents import VERSION, VERSION_COLUMN
from tools.dashboards.shared.clusters import BY_URGENCY, STATE
from tools.dashboards.shared.problem_timeline import all_problems_timeline, summary_strip
from tools.dashboards.states import Color

NOT_OK = f"{clusters.CLUSTERS_WITH_SERVERS} unless on ({CLUSTER}) {clusters.in_state('ok')}"

CLIENTS_LOST = f"""min by ({CLUSTER}) (
  count by (job, instance, {CLUSTER}) ({clusters.LOST_NODES})
  or 0 * count by (job, instance, {CLUSTER}) (nomad_node_condition)
  or sum by (job, instance, {CLUSTER}) (nomad_cluster_nodes) == 0
)"""
"""The number of lost and disconnected nodes by the best evidence. It is 0 only if the nodes are known."""

INDISPENSABLE_CLIENTS = f"max by ({CLUSTER}) (nomad_cluster_indispensable_clients)"

INDISPENSABLE_STEPS = {BELOW: Color.PLAIN, 1: Color.NOTICE}
"""0 is not green, because the exporter counts only certain shortages."""

EACH_ALERT = f"group by (alertname, {JOB}, agent, member) ({alerts.firing(alerts.NOTIFYING)})"

ALERTS: Parts = {
    "The alerts of each region. An alert that names no region adds no row.": limited(
        f"count by ({CLUSTER}) ({EACH_ALERT})", CLUSTER, clusters.CURRENT_CLUSTERS
    ),
    "0 if Prometheus has the rules and their alerts.": (
        f"0 * group by ({CLUSTER}) ({alerts.EVIDENCE}) {unless_any(alerts.MISSING)}"
    ),
}


def jobs_by_cluster(counted: str) -> str:
    """Return the number of the ``counted`` jobs in each cluster. It is 0 only if all jobs of the cluster were read."""
    without_states = f"nomad_cluster_jobs{{{JOINED}}} > 0 unless on ({CLUSTER}) nomad_job_state{{{JOINED}}}"
    judged = f"{jobs.ALL_READ} unless on ({CLUSTER}) ({without_states})"
    return f"count by ({CLUSTER}) ({counted}) or 0 * group by ({CLUSTER}) ({judged})"


def cluster_link(title: str, dashboard: str) -> Link:
    """Return a link to a dashboard about the cluster of a row."""
    return row_link(title, dashboard, nomad_cluster="Cluster", nomad_region="Region")


TO_CLUSTER = cluster_link("Show the cluster", "cluster")
TO_SERVERS = cluster_link("Show the servers", "server")
TO_CLIENTS = cluster_link("Show the clients", "client")
TO_JOBS = cluster_link("Show the jobs", "jobs")

CLUSTERS = table(
    "Clusters, the worst first",
    "Click a name or a count to see the cause. Since is when the control plane was last OK. "
    "No room counts the clients whose loss would certainly leave a service without room. "
    "Not ready counts the clients that cannot do their work. "
    "Lost counts the lost and disconnected clients, but not drained, replaced or vanished ones. "
    "Impaired counts the degraded and faulty jobs. Alerts needs the rule files.",
    [
        Label("Cluster", "nomad_cluster", link=TO_CLUSTER),
        clusters.REGION_COLUMN,
        Value("Control plane", STATE, states=BY_URGENCY),
        since('nomad_cluster_state{state="ok"}', CLUSTER, NOT_OK, clusters.KINDS),
        Value("Tolerance", clusters.TOLERANCE, steps=clusters.TOLERANCE_STEPS, link=TO_SERVERS),
        Value("No room", INDISPENSABLE_CLIENTS, steps=INDISPENSABLE_STEPS),
        Value("Not ready", clusters.CLIENTS_NOT_READY, steps=NONE_IS_GOOD, link=TO_CLIENTS),
        Value("Lost", CLIENTS_LOST, steps=NONE_IS_GOOD, link=TO_CLUSTER),
        Value("Jobs down", jobs_by_cluster(jobs.DOWN_JOBS), steps=ANY_IS_BAD, link=TO_JOBS),
        Value("Impaired", jobs_by_cluster(jobs.IMPAIRED_JOBS), steps=NONE_IS_GOOD, link=TO_JOBS),
        Value("Alerts", ALERTS, steps=NONE_IS_GOOD),
    ],
    sort=["Control plane", "Jobs down", "Lost", "Alerts"],
    needs=needs.Need("--nomad.discover to fill every column"),
    height=6,
).min_width(95)  # The names of clusters are short, and a laptop has no room to spare.

VERSIONS = table(
    "Versions of Nomad",
    "Two versions in one cluster for a long time are an upgrade that was left incomplete.",
    [
        Label("Cluster", "nomad_cluster"),
        VERSION_COLUMN,
        Value("Agents", f"count by (nomad_cluster, version) ({VERSION})"),
    ],
    sort=["Agents"],
    needs=needs.Need("an agent that has answered"),
)

FLEET = Board(
    "fleet",
    "Fleet",
    "All monitored Nomad clusters: which one needs attention.",
    rows=[
        Row(
            "",
            [
                *TILES,
                summary_strip(),
                problems.all_problems_table(alerts.ABOUT_PROBLEMS),
                all_problems_timeline(),
                CLUSTERS,
                alerts.ALERTS_TABLE,
            ],
        ),
        Row("Versions", [VERSIONS], is_closed=True),
    ],
    has_runbooks=True,
    annotations=[LEADER_CHANGES],
)
