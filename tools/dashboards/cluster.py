"""The dashboard Cluster: whether there is a leader, the failure tolerance, who is not ready, and what changed."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.verdicts.nodes.conditions import NodeCondition
from tools.dashboards.board import Board, Row
from tools.dashboards.panels import NONE_IS_GOOD, Column, matrix, stat, table, timeline, timeseries
from tools.dashboards.queries import AGENT, CLUSTER, OF_REGION, OF_SERVERS
from tools.dashboards.shared import (
    AGENT_LINKS,
    LEADER,
    LEADER_CHANGES,
    NO_CLIENT,
    NO_SERVER,
    NO_VOTERS,
    TOLERANCE,
    VERSIONS,
    agents_not_ready,
    apply_lag,
    cluster_timeline,
    leader_changes,
    leader_contact,
    not_ready_table,
    queue,
    stored_entries,
)
from tools.dashboards.states import (
    AGENT_STATES,
    CLUSTER_STATES,
    MEMBER_STATES,
    NODE_CONDITIONS,
    Color,
    current_state,
    worst_agent_state,
)

NODE_CONDITION = current_state("nomad_node_condition", NODE_CONDITIONS, AGENT, label="condition")

OUT_OF_SERVICE = f"({NODE_CONDITION}) > {list(NODE_CONDITIONS).index(NodeCondition.DRAINED)}"
"""The condition of each node that is not ready, and has neither been replaced nor stopped after a drain."""

NOW = Row(
    "",
    [
        stat(
            "State",
            "The first that applies: conflicting, quorum lost, no leader, unknown, no tolerance, degraded, OK.",
            {"{{nomad_cluster}} / {{nomad_region}}": current_state("nomad_cluster_state", CLUSTER_STATES, CLUSTER)},
            states=CLUSTER_STATES,
        ),
        stat(
            "Leader",
            "The leader of the newest term.",
            {"{{agent}}": LEADER},
            is_name=True,
            no_data="No leader",
        ),
        stat(
            "Failure tolerance",
            "Healthy voters that can be lost, by the most cautious exporter. At 0, stop no server.",
            f"min by ({CLUSTER}) (nomad_cluster_failure_tolerance)",
            steps=TOLERANCE,
            no_data="Not known: stop no server",
        ),
        stat(
            "Voters",
            "Healthy voters, and how many the quorum needs.",
            {
                "healthy": f'min by ({CLUSTER}) (nomad_cluster_voters{{health="healthy"}})',
                "needed": f"max by ({CLUSTER}) (nomad_cluster_quorum_size)",
            },
            no_data=NO_VOTERS,
        ),
        stat(
            "Clients not ready",
            "Clients that are down, not registered, or without contact to the servers.",
            agents_not_ready("clients"),
            steps=NONE_IS_GOOD,
            no_data=NO_CLIENT,
        ),
        stat(
            "Leader changes",
            "Changes and losses of the leader in the selected time, also those between two polls.",
            leader_changes("$__range"),
            steps=NONE_IS_GOOD,
            no_data=NO_SERVER,
        ),
        cluster_timeline(height=5),
        timeline(
            "Servers",
            "Which server led, and which was not ready. The worst state in each step.",
            {"{{agent}}": worst_agent_state(AGENT, OF_SERVERS)},
            AGENT_STATES,
            no_data=NO_SERVER,
            height=7,
        ),
        not_ready_table(width=12),
        table(
            "Nodes out of service",
            "Clients as the servers see them. A lost node is down, and was neither drained nor replaced.",
            {"nomad_cluster": "Cluster", "agent": "Node"},
            [Column("Condition", OUT_OF_SERVICE, states=NODE_CONDITIONS)],
            sort="Condition",
            no_data="No node is reported as lost, disconnected, ineligible or draining",
            width=12,
        ),
        table(
            "Newest changes",
            "The 50 newest changes of agents, also those before the selected time.",
            {"nomad_cluster": "Cluster", "agent": "Agent", "change": "Change"},
            [
                Column(
                    "Time",
                    f"topk(50, max by ({AGENT}, change) (\n"
                    f"  nomad_agent_last_change_timestamp_seconds\n  {OF_REGION}\n)) * 1000",
                    unit=units.DateTimeFromNow,
                )
            ],
            sort="Time",
            links=AGENT_LINKS,
            no_data="No change is reported",
        ),
    ],
)

RAFT = Row(
    "Raft",
    [
        timeseries(
            "Voters",
            "A voter is unknown if it answers, but is not proven healthy.",
            {"{{health}}": f"sum by (health) (max by ({CLUSTER}, health) (nomad_cluster_voters))"},
            colors={"healthy": Color.GOOD, "unhealthy": Color.BAD, "unknown": Color.UNKNOWN},
            no_data=NO_VOTERS,
        ),
        timeseries(
            "Term",
            "Each election starts a new term. A term that rises again and again is a server that is cut off.",
            {"{{agent}}": f"max by ({AGENT}) (nomad_agent_raft_term {OF_REGION})"},
            no_data=NO_SERVER,
        ),
        leader_contact(OF_REGION),
        apply_lag(OF_REGION),
        stored_entries(OF_REGION),
        queue(OF_REGION),
    ],
)

MEMBERS = Row(
    "Members",
    [
        matrix(
            "Members as each server sees them",
            "A column for each monitored server. If the columns differ for more than a minute, the network is split.",
            current_state("nomad_agent_member_status", MEMBER_STATES, "agent, member", "status", OF_REGION),
            "member",
            "agent",
            MEMBER_STATES,
            no_data=NO_SERVER,
        )
    ],
    closed=True,
)

CLIENTS = Row(
    "Clients",
    [
        timeseries(
            "Clients",
            "Monitored clients by state.",
            {"{{state}}": f"sum by (state) (max by ({CLUSTER}, state) (nomad_cluster_clients))"},
            colors={"ready": Color.GOOD, "not_ready": Color.WARNING, "not_live": Color.BAD},
            no_data=NO_CLIENT,
            width=24,
        )
    ],
    closed=True,
)

CLUSTER_BOARD = Board(
    "cluster",
    "Cluster",
    "Leader, quorum, servers and clients of a Nomad cluster.",
    is_single=True,
    rows=[NOW, RAFT, MEMBERS, CLIENTS],
    annotations=[LEADER_CHANGES, VERSIONS],
)
