"""The dashboard Cluster: whether there is a leader, the failure tolerance, who is not ready, and what changed."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.cluster.nodes.judge.conditions import NodeCondition
from tools.dashboards.board import LEADER_CHANGES, VERSION_CHANGES, Board, Row
from tools.dashboards.links import row_link, tile_link
from tools.dashboards.minimal import MINIMAL_CLIENTS
from tools.dashboards.panels.frame import NONE_IS_GOOD
from tools.dashboards.panels.graphs import graph, timeline
from tools.dashboards.panels.tables import AllClear, Label, Value, matrix, since, table
from tools.dashboards.panels.tiles import name_tile, tile, worst_tile
from tools.dashboards.queries import AGENT, CLUSTER, OF_REGION, single, with_label
from tools.dashboards.shared import agents, clusters, jobs, needs
from tools.dashboards.shared.agents import of_servers
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, CLUSTER_LEGEND
from tools.dashboards.shared.raft import replication_graphs
from tools.dashboards.states import (
    AGENT_STATES,
    MEMBER_STATES,
    NODE_CONDITIONS,
    STEP,
    Color,
    current_state,
    worst_agent_state,
)

IN_ORDER = (NodeCondition.READY, NodeCondition.REPLACED, NodeCondition.DRAINED)
"""The conditions of nodes that need no attention."""

NOT_IN_ORDER = [condition for condition in NODE_CONDITIONS if condition not in IN_ORDER]

UNLESS_IN_ORDER = f'unless on ({AGENT}) nomad_node_condition{{condition=~"{"|".join(IN_ORDER)}"}}'

NODE_CONDITION = current_state("nomad_node_condition", NODE_CONDITIONS, AGENT, "condition", only=NOT_IN_ORDER)

WITHOUT_LEADER = with_label(f"max by ({CLUSTER}) (nomad_cluster_has_leader) == 0", "agent", "No leader")

SEVERAL_CLUSTERS = with_label(f"count(group by ({CLUSTER}) (nomad_cluster_state)) > 1", "agent", "Several clusters")
"""A link from another dashboard can select several clusters. The leader of one must not seem to lead them all."""

LEADER = f"{SEVERAL_CLUSTERS} or on () {clusters.LEADER} or on () {WITHOUT_LEADER}"

ELECTIONS = " + ".join(f"increase(nomad_agent_leader_{kind}_total[{STEP}])" for kind in ("changes", "losses"))

NEWEST_CHANGES = f"topk(50, max by ({AGENT}, change) (nomad_agent_last_change_timestamp_seconds {OF_REGION}))"

TILES = [
    worst_tile(
        "Control plane",
        "The state of the servers. If several clusters are selected, it is that of the cluster that is worst off.",
        clusters.STATE,
        clusters.BY_URGENCY,
        link=tile_link("Show the servers", "server"),
    ),
    name_tile("Leader", "The leader of the newest term.", LEADER, "agent", needs=needs.SERVER),
    tile(
        "Failure tolerance",
        "Healthy voters that can be lost, by the most cautious exporter. Stop no server unless it is above 0.",
        {CLUSTER_LEGEND: clusters.TOLERANCE},
        steps=clusters.TOLERANCE_STEPS,
        needs=needs.VOTERS,
    ),
    tile(
        "Healthy voters",
        "Voters that are proven healthy. The quorum needs a majority of all voters.",
        {CLUSTER_LEGEND: f'min by ({CLUSTER}) (nomad_cluster_voters{{health="healthy"}})'},
        needs=needs.VOTERS,
    ),
    tile(
        "Clients not ready",
        "Clients that are down, not registered, or without contact to the servers.",
        {CLUSTER_LEGEND: clusters.CLIENTS_NOT_READY},
        steps=NONE_IS_GOOD,
        link=tile_link("Show the clients", "client"),
        needs=needs.CLIENT,
    ),
    jobs.jobs_down_tile(),
]

NODES = table(
    "Nodes out of service",
    "Clients as the servers see them. A lost node is down, and was neither drained nor replaced.",
    [
        Value("Condition", f"{NODE_CONDITION} {UNLESS_IN_ORDER}", states=NODE_CONDITIONS),
        Label("Node", "agent", link=row_link("Show the client", "client", nomad_cluster="Cluster", client="Node")),
        CLUSTER_COLUMN,
        since('nomad_node_condition{condition="ready"}', AGENT, f"nomad_node_condition {UNLESS_IN_ORDER}"),
    ],
    sort=["Condition", "Since"],
    all_clear=AllClear(
        "No node is lost, disconnected, ineligible or draining",
        "nomad_cluster_nodes",
        {**clusters.WITHOUT_NODES, **clusters.WITHOUT_CONDITIONS},
    ),
    needs=needs.NODES,
    height=6,
)

HISTORY = Row(
    "Over time",
    [
        clusters.cluster_timeline(height=5),
        timeline(
            "Servers",
            "Which server led, and which was not ready. The worst state in each step.",
            {"{{agent}}": of_servers(worst_agent_state(AGENT))},
            AGENT_STATES,
            is_coarse=True,
            needs=needs.SERVER,
            height=7,
        ),
        table(
            "Newest changes",
            "The 50 newest changes of agents, also those before the selected time.",
            [
                agents.AGENT_COLUMN,
                CLUSTER_COLUMN,
                Label("Change", "change", width=170),
                Value("When", f"1000 * {NEWEST_CHANGES}", units.DateTimeFromNow),
                agents.DASHBOARD_COLUMN,
                agents.dashboards_of(NEWEST_CHANGES),
            ],
            sort=["When"],
            all_clear=AllClear(
                "No change is recorded since the exporter started",
                f"nomad_agent_up == 1 {OF_REGION}",
                {"the exporter leaves out series of clients": f"{MINIMAL_CLIENTS} {OF_REGION}"},
                color=Color.NONE,  # Nothing proves that Prometheus keeps this metric.
            ),
            needs=needs.ALL_AGENTS,
        ),
    ],
)

RAFT = Row(
    "Raft",
    [
        graph(
            "Voters",
            "A voter is unknown if it answers, but is not proven healthy.",
            {"{{health}}": f"sum by (health) (max by ({CLUSTER}, health) (nomad_cluster_voters))"},
            colors={"healthy": Color.GOOD, "unhealthy": Color.BAD, "unknown": Color.UNKNOWN},
            needs=needs.VOTERS,
        ),
        graph(
            "Leader changes",
            "Changes of the leader, also those between two polls. A loss counts once there is a leader again.",
            {"{{nomad_cluster}}": f"max by (nomad_cluster) (round({ELECTIONS}) {OF_REGION})"},
            needs=needs.SERVER,
        ),
        *replication_graphs(),
    ],
)

MEMBERS = Row(
    "Members",
    [
        matrix(
            "Members as each server sees them",
            "A column for each monitored server. If the columns differ for more than a minute, the network is split.",
            current_state(f"(nomad_agent_member_status == 1 {OF_REGION})", MEMBER_STATES, "agent, member", "status"),
            Label("Member", "member"),
            "agent",
            MEMBER_STATES,
            needs=needs.SERVER,
        )
    ],
    is_closed=True,
)


def clients_by_state(matcher: str) -> str:
    """Return the number of clients in each state that ``matcher`` selects.

    Exporters with different filters divide the clients, so their numbers are added.
    """
    clients = f"nomad_cluster_clients{{{matcher}}}"
    exporter = f"job, instance, {CLUSTER}"
    filters = single(f'group by ({exporter}, filter) (nomad_exporter_discovery_clients{{filter!=""}})', by=exporter)
    by_filter = f"max by ({CLUSTER}, state, filter) ({clients} * on ({exporter}) group_left (filter) {filters})"
    return f"sum by (state) (max by ({CLUSTER}, state) (sum without (filter) ({by_filter}) or {clients}))"


CLIENT_STATES = {"ready": "ready", "not_ready": "not ready", "not_live": "not responding"}
"""The name that the status page has for each value of the label ``state``."""

CLIENTS = Row(
    "Clients",
    [
        graph(
            "Clients",
            "Monitored clients by state.",
            {name: clients_by_state(f'state="{state}"') for state, name in CLIENT_STATES.items()},
            colors={"ready": Color.GOOD, "not ready": Color.WARNING, "not responding": Color.BAD},
            needs=needs.CLIENT,
            width=24,
        )
    ],
    is_closed=True,
)

CLUSTER_BOARD = Board(
    "cluster",
    "Cluster",
    "Leader, quorum, servers and clients of a Nomad cluster.",
    is_single=True,
    rows=[Row("", [*TILES, agents.not_ready_table(), NODES]), HISTORY, RAFT, MEMBERS, CLIENTS],
    annotations=[LEADER_CHANGES, VERSION_CHANGES],
)
