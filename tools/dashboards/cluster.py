"""The dashboard Cluster: whether there is a leader, the failure tolerance, and who is not ready."""

from __future__ import annotations

from nomad_exporter.nodes.judge.conditions import NodeCondition
from tools.dashboards.board import LEADER_CHANGES, RESTARTS, VERSION_CHANGES, Board, Row
from tools.dashboards.links import row_link, tile_link
from tools.dashboards.panels.frame import ANY_IS_BAD, NONE_IS_GOOD
from tools.dashboards.panels.graphs import graph, timeline
from tools.dashboards.panels.tables import AllClear, Label, Value, matrix, since, table
from tools.dashboards.panels.tiles import problem_tile, tile
from tools.dashboards.queries import AGENT, CLUSTER, EXPORTER, OF_REGION, single
from tools.dashboards.shared import agents, clusters, jobs, needs
from tools.dashboards.shared.clusters import CLUSTER_COLUMN, CLUSTER_LEGEND
from tools.dashboards.states import (
    AGENT_STATES,
    CLUSTER_STATES,
    MEMBER_STATES,
    NODE_CONDITIONS,
    NOT_MEASURED,
    Color,
    current_state,
    worst_agent_state,
    worst_state,
)

IN_ORDER = (NodeCondition.READY, NodeCondition.REPLACED, NodeCondition.DRAINED, NodeCondition.VANISHED)
"""The conditions of nodes that need no attention."""

NOT_IN_ORDER = [condition for condition in NODE_CONDITIONS if condition not in IN_ORDER]

UNLESS_IN_ORDER = f'unless on ({AGENT}) nomad_node_condition{{condition=~"{"|".join(IN_ORDER)}"}}'

NODE_CONDITION = current_state("nomad_node_condition", NODE_CONDITIONS, AGENT, "condition", only=NOT_IN_ORDER)


HEALTHY = 'nomad_cluster_voters{health="healthy"}'

HEALTHY_VOTERS = f"{HEALTHY} unless on ({EXPORTER}) ({needs.omitting_servers(EXPORTER)})"

TILES = [
    clusters.control_plane_tile(tile_link("Show the servers", "server")),
    clusters.leader_tile(),
    tile(
        "Tolerance",
        "Healthy voters that can be lost, by the most cautious exporter. Stop no server unless it is above 0.",
        {CLUSTER_LEGEND: clusters.TOLERANCE},
        steps=clusters.TOLERANCE_STEPS,
        needs=needs.ALL_SERVERS,
    ),
    tile(
        "Healthy voters",
        "Voters that are proven healthy. The quorum needs a majority of all voters.",
        {CLUSTER_LEGEND: f"min by ({CLUSTER}) ({HEALTHY_VOTERS})"},
        needs=needs.ALL_SERVERS,
    ),
    tile(
        "Unready clients",
        "Clients that are down, not registered, or without contact to the servers.",
        {CLUSTER_LEGEND: clusters.CLIENTS_NOT_READY},
        steps=NONE_IS_GOOD,
        link=tile_link("Show the clients", "client"),
        needs=needs.CLIENT,
    ),
    problem_tile(
        "Jobs down",
        "Jobs with a task group that should run and runs nowhere, even if an allocation is starting, "
        "or whose running allocations all fail a service check.",
        f"count({jobs.DOWN_JOBS})",
        evidence=jobs.EVIDENCE,
        gaps=jobs.GAPS,
        steps=ANY_IS_BAD,
        link=jobs.JOBS_LINK,
        needs=needs.JOBS,
    ),
]

NODES = table(
    "Nodes out of service",
    "Clients as the servers see them. A lost node is down, and was neither drained nor replaced.",
    [
        Value("Condition", f"{NODE_CONDITION} {UNLESS_IN_ORDER}", states=NODE_CONDITIONS),
        Label("Node", "agent", link=row_link("Show the client", "client", nomad_cluster="Cluster", client="Node")),
        CLUSTER_COLUMN,
        since('nomad_node_condition{condition="ready"}', AGENT, f"nomad_node_condition {UNLESS_IN_ORDER}", "node_.+"),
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

VOTER_COLORS = {"healthy": Color.GOOD, "unknown": Color.UNKNOWN, "unhealthy": Color.BAD}

WITH_UNSEEN_VOTERS = "sum without (state) (nomad_cluster_servers) < sum without (health) (nomad_cluster_voters)"
"""Unlike ``needs.omitting_servers``, this also holds in an outage. One point of 0 would draw a whole line of zeros."""

VOTERS = {
    # An exporter that monitors only a follower always counts 0, because it can prove nothing.
    "healthy": f"{HEALTHY} > 0 or {HEALTHY} unless on ({EXPORTER}) {WITH_UNSEEN_VOTERS}",
    "unknown": 'nomad_cluster_voters{health="unknown"}',
    "unhealthy": 'nomad_cluster_voters{health="unhealthy"}',
    "quorum": "nomad_cluster_quorum_size",
}

HISTORY = Row(
    "Over time",
    [
        timeline(
            "State of each cluster",
            "The worst state in each step, so that a short one is visible on a long range too.",
            {CLUSTER_LEGEND: worst_state("nomad_cluster_state", CLUSTER_STATES, CLUSTER)},
            {**CLUSTER_STATES, "unknown": NOT_MEASURED},
            needs=needs.ALL_SERVERS,
            height=5,
        ),
        timeline(
            "Servers",
            "Which server led, and which was not ready. The worst state in each step.",
            {"{{agent}}": agents.bars_of("server", worst_agent_state(AGENT))},
            AGENT_STATES,
            is_coarse=True,
            needs=needs.SERVER,
            height=7,
        ),
        graph(
            "Voters",
            "The healthy voters must reach the line of the quorum. A voter is unknown if it is not monitored, or if it "
            "answers but is not proven healthy. The dashboard Server has the other graphs of Raft.",
            {name: f"sum(max by ({CLUSTER}) ({expr}))" for name, expr in VOTERS.items()},
            colors=VOTER_COLORS,
            is_stacked=True,
            needs=needs.ALL_SERVERS,
            width=24,
        ),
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
    filters = single(f'group by ({EXPORTER}, filter) (nomad_exporter_discovery_clients{{filter!=""}})', by=EXPORTER)
    by_filter = f"max by ({CLUSTER}, state, filter) ({clients} * on ({EXPORTER}) group_left (filter) {filters})"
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
            is_stacked=True,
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
    rows=[Row("", [*TILES, agents.not_ready_table(), NODES]), HISTORY, MEMBERS, CLIENTS],
    annotations=[LEADER_CHANGES, RESTARTS, VERSION_CHANGES],
)
