"""The dashboard Fleet: which cluster needs attention."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.verdicts.cluster import ClusterStatus
from tools.dashboards.board import RUNBOOKS, Board, Row, link
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeseries
from tools.dashboards.queries import AGENT, CLUSTER, VERSION
from tools.dashboards.shared import (
    LEADER,
    LEADER_CHANGES,
    NO_CLIENT,
    NO_SERVER,
    NO_VOTERS,
    TOLERANCE,
    agents_not_ready,
    cluster_timeline,
    leader_changes,
    not_ready_table,
)
from tools.dashboards.states import CLUSTER_STATES, Color, States, current_state

BY_URGENCY: States = {status: CLUSTER_STATES[status] for status in reversed(ClusterStatus)}
"""The states of clusters in the order in which they need attention."""

FIRING = """max by (alertname, severity, nomad_cluster, nomad_region, agent, nomad_job, instance) (label_replace(
  ALERTS_FOR_STATE{alertname=~"Nomad.+", nomad_cluster=~"$nomad_cluster", nomad_region=~"$nomad_region"}
  and ignoring (alertstate) ALERTS{alertstate="firing"},
  "agent", "$1", "member", "(.+)"
)) * 1000"""
"""Since when each alert is active; a server that only gossip knows is its agent."""

NOW = Row(
    "",
    [
        stat(
            "Clusters",
            "Monitored clusters: one for each name and region.",
            f"count(group by ({CLUSTER}) (nomad_cluster_state) or group by ({CLUSTER}) (nomad_cluster_clients))",
        ),
        stat(
            "Clusters without a leader",
            "Without a leader, no job is scheduled and no heartbeat counts. An election takes a few seconds.",
            f"sum(max by ({CLUSTER}) (nomad_cluster_has_leader) == bool 0)",
            steps={BELOW: Color.GOOD, 1: Color.BAD},
            no_data=NO_SERVER,
        ),
        stat(
            "Clusters without failure tolerance",
            "The loss of one more server stops them. A cluster of one or two servers can never lose one.",
            f"sum(min by ({CLUSTER}) (nomad_cluster_failure_tolerance) <= bool 0)",
            steps=NONE_IS_GOOD,
            no_data=NO_VOTERS,
        ),
        stat(
            "Servers not ready",
            "Servers that are down, without a leader, or not yet voters.",
            f"sum({agents_not_ready('servers')})",
            steps=NONE_IS_GOOD,
            no_data=NO_SERVER,
        ),
        stat(
            "Clients not ready",
            "Clients that are down, not registered, or without contact to the servers.",
            f"sum({agents_not_ready('clients')})",
            steps=NONE_IS_GOOD,
            no_data=NO_CLIENT,
        ),
        stat(
            "Agents without an answer",
            "Agents whose newest poll of /v1/agent/self failed. The dashboard Exporter has the reasons.",
            f"sum(max by ({AGENT}) (nomad_agent_up) == bool 0)",
            steps=NONE_IS_GOOD,
        ),
    ],
)

NODES_DOWN = f"""min by ({CLUSTER}) (
  count by (job, instance, {CLUSTER}) (nomad_node_condition{{condition=~"lost|disconnected"}})
  or 0 * count by (job, instance, {CLUSTER}) (nomad_cluster_nodes)
)"""
"""The number of lost and disconnected nodes by the best evidence. It is 0 only if the nodes are known."""

CLUSTERS = Row(
    "Clusters",
    [
        table(
            "Clusters, the worst first",
            "The name of a cluster links to its dashboard and its jobs. Drained and replaced nodes do not count.",
            {"nomad_cluster": "Cluster", "nomad_region": "Region", "agent": "Leader"},
            [
                Column("State", current_state("nomad_cluster_state", BY_URGENCY, CLUSTER), states=BY_URGENCY),
                Column("", LEADER),
                Column("Failure tolerance", f"min by ({CLUSTER}) (nomad_cluster_failure_tolerance)", steps=TOLERANCE),
                Column("Servers not ready", agents_not_ready("servers"), steps=NONE_IS_GOOD),
                Column("Clients not ready", agents_not_ready("clients"), steps=NONE_IS_GOOD),
                Column("Nodes down", NODES_DOWN, steps=NONE_IS_GOOD),
            ],
            sort="State",
            links={
                "Cluster": {
                    "Show the cluster": link("cluster", nomad_cluster="Cluster", nomad_region="Region"),
                    "Show its jobs": link("jobs", nomad_cluster="Cluster", nomad_region="Region"),
                }
            },
        ),
        table(
            "Firing alerts",
            "The name of an alert links to its runbook, at the address in the variable Runbooks.",
            {
                "alertname": "Alert",
                "severity": "Severity",
                "nomad_cluster": "Cluster",
                "nomad_region": "Region",
                "agent": "Agent",
                "nomad_job": "Job",
                "instance": "Exporter",
            },
            [Column("Active since", FIRING, unit=units.DateTimeFromNow)],
            sort="Active since",
            links={"Alert": {"Open the runbook": f"${{{RUNBOOKS}:raw}}#${{__data.fields.Alert}}"}},
            no_data="No alert is firing, or Prometheus does not have the alerting rules",
        ),
        cluster_timeline(),
    ],
)

AGENTS = Row(
    "Agents",
    [
        not_ready_table(width=14),
        table(
            "Versions of Nomad",
            "Two versions in one cluster for a long time are an upgrade that was left incomplete.",
            {"nomad_cluster": "Cluster", "version": "Version"},
            [
                Column("Agents", f"count by (nomad_cluster, version) ({VERSION})"),
            ],
            sort="Agents",
            no_data="No agent has answered yet",
            width=10,
        ),
        timeseries(
            "Clients not ready",
            "Many at once are the network or the servers, not the clients.",
            {"{{nomad_cluster}} / {{nomad_region}}": agents_not_ready("clients")},
            no_data=NO_CLIENT,
        ),
        timeseries(
            "Leader changes",
            "Changes and losses of the leader, also those between two polls. A healthy cluster has none.",
            {"{{nomad_cluster}}": leader_changes("$__rate_interval")},
            no_data=NO_SERVER,
        ),
    ],
)

FLEET = Board(
    "fleet",
    "Fleet",
    "All monitored Nomad clusters: which one needs attention.",
    rows=[NOW, CLUSTERS, AGENTS],
    has_runbooks=True,
    annotations=[LEADER_CHANGES],
)
