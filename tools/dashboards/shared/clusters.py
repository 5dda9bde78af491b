"""Queries, columns and panels about whole clusters."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from tools.dashboards.panels.frame import BELOW
from tools.dashboards.panels.graphs import timeline
from tools.dashboards.panels.tables import Label
from tools.dashboards.queries import AGENT, CLUSTER, single
from tools.dashboards.states import CLUSTER_STATES, Color, worst_state

CLUSTER_COLUMN = Label("Cluster", "nomad_cluster", width=110)
REGION_COLUMN = Label("Region", "nomad_region", width=100)

CLUSTER_LEGEND = "{{nomad_cluster}} / {{nomad_region}}"

TOLERANCE = f"min by ({CLUSTER}) (nomad_cluster_failure_tolerance)"
TOLERANCE_STEPS = {BELOW: Color.BAD, 0: Color.WARNING, 1: Color.GOOD}

LEADER = single(f"max by ({CLUSTER}, agent) (nomad_cluster_leader_info)", by=CLUSTER)
"""The leader of each cluster, in the label ``agent``."""

CURRENT_CLUSTERS = f"group by ({CLUSTER}) (nomad_cluster_state or nomad_cluster_clients)"

_CLUSTERS_WITH_SERVERS = f"group by ({CLUSTER}) (last_over_time(nomad_cluster_quorum_size[$__range]))"

VANISHED_CLUSTERS = f"({_CLUSTERS_WITH_SERVERS} unless on ({CLUSTER}) nomad_cluster_state)"
"""The clusters that had a state in the selected time and have none now, as when their exporter is down."""

ALL_CLUSTERS = f"({CURRENT_CLUSTERS} or {_CLUSTERS_WITH_SERVERS})"
"""The current and the vanished clusters."""

WITHOUT_NODES = f"({ALL_CLUSTERS} unless on ({CLUSTER}) nomad_cluster_nodes)"
"""The clusters of which no exporter has a current list of nodes."""


def agents_not_ready(role: str) -> str:
    """Return the number of ``servers`` or ``clients`` of each cluster that no exporter sees ready."""
    seen = f'sum by (job, instance, {CLUSTER}) (nomad_cluster_{role}{{state!="ready"}})'
    # An exporter that monitors no agent of this role counts 0, which says nothing about these agents.
    monitored = f"sum by (job, instance, {CLUSTER}) (nomad_cluster_{role}) > 0"
    best_count = f"min by ({CLUSTER}) ({seen} and {monitored})"
    # If exporters monitor different agents, as with an exporter on each node, the best count is too low.
    infos = f'nomad_agent_info{{role=~".*{role.removesuffix("s")}.*"}} unless on ({AGENT}) nomad_agent_ready == 1'
    named_count = f"count by ({CLUSTER}) (group by ({CLUSTER}, agent) ({infos}))"
    return f"({named_count} > {best_count}\nor {best_count})"


def cluster_timeline(height: int) -> Builder[Panel]:
    """Return the state of each cluster over time."""
    return timeline(
        "State of each cluster",
        "The worst state in each step, so that a short one is visible on a long range too.",
        {CLUSTER_LEGEND: worst_state("nomad_cluster_state", CLUSTER_STATES, CLUSTER)},
        CLUSTER_STATES,
        height=height,
    )
