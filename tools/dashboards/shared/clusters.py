"""Queries, columns and panels about whole clusters."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.metrics import PROBLEMS
from nomad_exporter.problems.record.exported import ENDED
from nomad_exporter.problems.traits import SymptomGroup
from tools.dashboards.links import Link
from tools.dashboards.panels.frame import BELOW
from tools.dashboards.panels.tables import Label
from tools.dashboards.panels.tiles import SMALL_TEXT, text_tile, word, worst_tile
from tools.dashboards.queries import AGENT, CLUSTER, CLUSTER_AND_REGION, EXPORTER, JOINED, Parts, missing, single
from tools.dashboards.shared import needs
from tools.dashboards.states import CLUSTER_STATES, NOT_MONITORED, Color, States, current_state

CLUSTER_COLUMN = Label("Cluster", "nomad_cluster", width=110)
REGION_COLUMN = Label("Region", "nomad_region", width=100)

CLUSTER_LEGEND = "{{nomad_cluster}} / {{nomad_region}}"

TOLERANCE = f"min by ({CLUSTER}) (nomad_cluster_failure_tolerance)"
TOLERANCE_STEPS = {BELOW: Color.BAD, 0: Color.WARNING, 1: Color.GOOD}

VOTERS = f"max by ({CLUSTER}) (sum without (health) (nomad_cluster_voters))"

MISSING_VOTERS: Parts = {"a voter is missing": f"{VOTERS} < max by ({CLUSTER}) (nomad_cluster_voters_expected)"}
"""The only sign of a dead server that is not monitored, once autopilot has removed that server."""

_LEADER = single(f"max by ({CLUSTER}, agent) (nomad_cluster_leader_info)", by=CLUSTER)

_SEVERAL_CLUSTERS = f"count(group by ({CLUSTER}) (nomad_cluster_state)) > 1"

_WITHOUT_LEADER = f"max by ({CLUSTER}) (nomad_cluster_has_leader) == 0"

CURRENT_CLUSTERS = "nomad_cluster_state or nomad_cluster_clients"

_OF_EITHER = ", ".join(['__name__=~"nomad_cluster_(state|clients)"', 'state=~"ok|ready"', *CLUSTER_AND_REGION])

EACH_VIEW = f"{{{_OF_EITHER}}}"
"""One or two series for each exporter of a current cluster."""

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

UNLESS_RETIRED = f'unless on ({AGENT}) nomad_node_condition{{condition=~"drained|replaced|vanished", {JOINED}}}'

LOST_NODES = 'nomad_node_condition{condition=~"lost|disconnected"}'


def in_state(pattern: str) -> str:
    """Return a series for each exporter that sees a cluster in a state that matches ``pattern``."""
    return f'nomad_cluster_state{{state=~"{pattern}"}} == 1'


STATES_WITH_LEADER = "ok|degraded|no_tolerance"

WITH_LEADER = in_state(STATES_WITH_LEADER)

BY_URGENCY: States = {
    ClusterStatus.OK: CLUSTER_STATES[ClusterStatus.OK],
    "not_monitored": NOT_MONITORED,
    **{status: CLUSTER_STATES[status] for status in reversed(ClusterStatus)},
}
"""The states of clusters in the order in which they need attention."""

KINDS = "|".join(kind.label for kind in Kind if kind.value.symptom_group is SymptomGroup.CLUSTER)
"""The pattern of the problems that are about the state of a cluster."""

_KNOWN_STATES = [status for status in ClusterStatus if status is not ClusterStatus.UNKNOWN]

_UNLESS_KNOWN = f'unless on ({CLUSTER}) nomad_cluster_state{{state!="unknown", {JOINED}}} == 1'

_UNKNOWN = list(BY_URGENCY).index(ClusterStatus.UNKNOWN)

_WITH_PROBLEM = f'{PROBLEMS.name}{{kind=~"{KINDS}", cause!="{ENDED}", {JOINED}}}'

STATE: Parts = {
    "The best state that an exporter knows.": current_state(
        "(nomad_cluster_state == 1)", BY_URGENCY, CLUSTER, only=_KNOWN_STATES
    ),
    '"Not monitored" if none knows the state, and no other query finds a fault.': (
        f"{list(BY_URGENCY).index('not_monitored')} * {ALL_CLUSTERS} {_UNLESS_KNOWN}"
    ),
    '"Unknown" if all servers are monitored.': (
        f"{_UNKNOWN} * group by ({CLUSTER}) (nomad_cluster_state) {_UNLESS_KNOWN} "
        f"unless ({needs.omitting_servers(CLUSTER)})"
    ),
    '"Unknown" if the cluster has a problem.': (
        f"{_UNKNOWN} * group by ({CLUSTER}) (nomad_cluster_state) {_UNLESS_KNOWN} and on ({CLUSTER}) {_WITH_PROBLEM}"
    ),
    '"Unknown" if an exporter has seen all servers within a day.': (
        f"{_UNKNOWN} * group by ({CLUSTER}) ({EACH_VIEW}) {_UNLESS_KNOWN} and on ({CLUSTER}) {needs.SEEN_WHOLE}"
    ),
    **{f'"Unknown" if {cause}.': f"{_UNKNOWN} * group by ({CLUSTER}) ({gone})" for cause, gone in VANISHED.items()},
}


def control_plane_tile(link: Link) -> Builder[Panel]:
    """Return the worst ``STATE`` of the selected clusters."""
    return worst_tile(
        "Control plane",
        "The state of the servers in the selected cluster that is worst off. It says nothing about clients and jobs.",
        STATE,
        BY_URGENCY,
        link=link,
        needs=needs.ALL_SERVERS.described_only(),
    )


def leader_tile() -> Builder[Panel]:
    """Return the name of the leader. If several clusters are selected, the leader of one must not seem to lead all."""
    names = (
        word("agent", "Several clusters", _SEVERAL_CLUSTERS),
        f"group by (agent) ({_LEADER})",
        word("agent", "None known", _WITHOUT_LEADER),
    )
    return text_tile(
        "Leader",
        'The leader of the newest term. "None known" means that no monitored server reaches a leader.',
        {"the name": f"({' or on () '.join(names)})"},
        {
            Color.NONE: {"a region has a leader": "nomad_cluster_leader_info"},
            Color.BAD: {"a region has no known leader": _WITHOUT_LEADER},
        },
        needs=needs.SERVER,
        text_size=SMALL_TEXT,
    )


def _clients_not_ready() -> str:
    # An exporter that monitors no client counts 0, which says nothing about the clients.
    seen = 'nomad_cluster_clients{state!="ready"} and ignoring (state) nomad_cluster_clients > 0'
    best_count = f"bottomk by ({CLUSTER}) (1, sum by ({EXPORTER}) ({seen}))"
    # If exporters monitor different agents, as with an exporter on each node, the best count is too low.
    infos = f'nomad_agent_info{{role=~".*client.*"}} unless on ({AGENT}) nomad_agent_ready == 1'
    named_count = f"count by ({CLUSTER}) (group by ({CLUSTER}, agent) ({infos}))"
    return f"max by ({CLUSTER}) ({named_count} or {best_count})"


CLIENTS_NOT_READY = _clients_not_ready()
"""The number of clients of each cluster that no exporter sees ready."""
