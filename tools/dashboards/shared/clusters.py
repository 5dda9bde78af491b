"""Queries, columns and panels about whole clusters."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.cluster import ClusterStatus
from tools.dashboards.panels.frame import BELOW
from tools.dashboards.panels.graphs import timeline
from tools.dashboards.panels.tables import Label
from tools.dashboards.queries import AGENT, CLUSTER, Parts, missing, single
from tools.dashboards.states import CLUSTER_STATES, Color, States, current_state, worst_state

CLUSTER_COLUMN = Label("Cluster", "nomad_cluster", width=110)
REGION_COLUMN = Label("Region", "nomad_region", width=100)

CLUSTER_LEGEND = "{{nomad_cluster}} / {{nomad_region}}"

TOLERANCE = f"min by ({CLUSTER}) (nomad_cluster_failure_tolerance)"
TOLERANCE_STEPS = {BELOW: Color.BAD, 0: Color.WARNING, 1: Color.GOOD}

LEADER = single(f"max by ({CLUSTER}, agent) (nomad_cluster_leader_info)", by=CLUSTER)
"""The leader of each cluster, in the label ``agent``."""

CURRENT_CLUSTERS = "nomad_cluster_state or nomad_cluster_clients"

CLUSTERS_WITH_SERVERS = "last_over_time(nomad_cluster_quorum_size[$__range])"

ALL_CLUSTERS = f"group by ({CLUSTER}) ({CURRENT_CLUSTERS} or {CLUSTERS_WITH_SERVERS})"
"""The current and the vanished clusters."""

VANISHED: Parts = {
    "the series of a cluster have ended": f"{CLUSTERS_WITH_SERVERS} unless on ({CLUSTER}) nomad_cluster_state"
}
"""The clusters that had a state in the selected time and have none now, as when their exporter is down."""


def lacking(series: str, cause: str) -> Parts:
    """Return the gaps of a panel that needs ``series`` about each cluster. ``cause`` is the comment for their lack."""
    return {**VANISHED, cause: f"({CURRENT_CLUSTERS}) unless on ({CLUSTER}) {series}"}


WITHOUT_NODES = lacking("nomad_cluster_nodes", "no exporter has a region's list of nodes")

WITHOUT_CONDITIONS = missing(
    "the conditions of nodes", "nomad_node_condition", {"a region has nodes": "nomad_cluster_nodes > 0"}, by=CLUSTER
)

LOST_NODES = 'nomad_node_condition{condition=~"lost|disconnected"}'


def in_state(pattern: str) -> str:
    """Return a series for each exporter that sees a cluster in a state that matches ``pattern``."""
    return f'nomad_cluster_state{{state=~"{pattern}"}} == 1'


STATES_WITH_LEADER = "ok|degraded|no_tolerance"

WITH_LEADER = in_state(STATES_WITH_LEADER)

BY_URGENCY: States = {status: CLUSTER_STATES[status] for status in reversed(ClusterStatus)}
"""The states of clusters in the order in which they need attention."""

_KNOWN_STATES = [status for status in BY_URGENCY if status is not ClusterStatus.UNKNOWN]

_WITHOUT_STATE = f'{ALL_CLUSTERS} unless on ({CLUSTER}) nomad_cluster_state{{state!="unknown"}} == 1'

STATE: Parts = {
    "The best state that an exporter knows.": current_state(
        "(nomad_cluster_state == 1)", BY_URGENCY, CLUSTER, only=_KNOWN_STATES
    ),
    '"Unknown" if none knows the state, or if the series of the cluster have ended.': (
        f"{list(BY_URGENCY).index(ClusterStatus.UNKNOWN)} * {_WITHOUT_STATE}"
    ),
}


def _clients_not_ready() -> str:
    exporter = f"job, instance, {CLUSTER}"
    # An exporter that monitors no client counts 0, which says nothing about the clients.
    seen = 'nomad_cluster_clients{state!="ready"} and ignoring (state) nomad_cluster_clients > 0'
    best_count = f"bottomk by ({CLUSTER}) (1, sum by ({exporter}) ({seen}))"
    # If exporters monitor different agents, as with an exporter on each node, the best count is too low.
    infos = f'nomad_agent_info{{role=~".*client.*"}} unless on ({AGENT}) nomad_agent_ready == 1'
    named_count = f"count by ({CLUSTER}) (group by ({CLUSTER}, agent) ({infos}))"
    return f"max by ({CLUSTER}) ({named_count} or {best_count})"


CLIENTS_NOT_READY = _clients_not_ready()
"""The number of clients of each cluster that no exporter sees ready."""


def cluster_timeline(height: int) -> Builder[Panel]:
    """Return the state of each cluster over time."""
    return timeline(
        "State of each cluster",
        "The worst state in each step, so that a short one is visible on a long range too.",
        {CLUSTER_LEGEND: worst_state("nomad_cluster_state", CLUSTER_STATES, CLUSTER)},
        CLUSTER_STATES,
        height=height,
    )
