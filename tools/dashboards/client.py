"""The dashboard Client: heartbeats, known servers and allocations of clients, however many they are."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from tools.dashboards.board import Board, Row, link
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeline, timeseries
from tools.dashboards.queries import AGENT, HIGHEST, READY_REASON, VERSION
from tools.dashboards.shared import LEADER_CHANGES, NO_CLIENT, RESTARTS
from tools.dashboards.states import AGENT_STATES, Color, worst_agent_state


def highest(metric: str, expr: str = "") -> dict[str, str]:
    """Return ``expr``, by default the metric, of the clients whose ``metric`` was highest in the selected time."""
    ranking = f"max by ({AGENT}) (max_over_time({metric}[$__range] @ end()))"
    return {"{{agent}}": f"max by ({AGENT}) ({expr or metric})\nand on ({AGENT}) topk({HIGHEST}, {ranking})"}


NOW = Row(
    "",
    [
        stat(
            "Ready",
            "Clients that can do their work.",
            f"sum(max by ({AGENT}) (nomad_agent_ready))",
            no_data=NO_CLIENT,
        ),
        stat(
            "Not ready",
            "Clients that are down, not registered, or without contact to the servers.",
            f"sum(max by ({AGENT}) (nomad_agent_ready) == bool 0)",
            steps=NONE_IS_GOOD,
            no_data=NO_CLIENT,
        ),
        stat(
            "Oldest heartbeat",
            "Time since a server answered a heartbeat of the client that has waited longest.",
            f"max(min by ({AGENT}) (nomad_agent_client_last_heartbeat_seconds))",
            unit=units.Seconds,
            no_data=NO_CLIENT,
        ),
        stat(
            "Fewest known servers",
            "A client that knows one server is cut off if that server fails.",
            f"min(max by ({AGENT}) (nomad_agent_client_known_servers))",
            steps={BELOW: Color.BAD, 1: Color.WARNING, 2: Color.GOOD},
            no_data=NO_CLIENT,
        ),
        stat(
            "Allocations",
            "Allocations on the clients, also those that have ended and are not yet removed.",
            f"sum(max by ({AGENT}) (nomad_agent_client_num_allocations))",
            no_data=NO_CLIENT,
        ),
        stat(
            "Restarts",
            "Detected restarts of clients in the selected time.",
            f"sum(max by ({AGENT}) (round(increase(nomad_agent_restarts_total[$__range]))))",
            steps=NONE_IS_GOOD,
            no_data=NO_CLIENT,
        ),
        table(
            "Clients, the oldest heartbeat first",
            "If a heartbeat is older than its TTL, the servers mark the client as down and move its allocations.",
            {"nomad_cluster": "Cluster", "agent": "Client", "version": "Version", "ready": "Ready"},
            [
                Column("", VERSION),
                Column("", READY_REASON),
                Column(
                    "Heartbeat", f"min by ({AGENT}) (nomad_agent_client_last_heartbeat_seconds)", unit=units.Seconds
                ),
                Column("TTL", f"max by ({AGENT}) (nomad_agent_client_heartbeat_ttl_seconds)", unit=units.Seconds),
                Column("Known servers", f"max by ({AGENT}) (nomad_agent_client_known_servers)"),
                Column("Allocations", f"max by ({AGENT}) (nomad_agent_client_num_allocations)"),
            ],
            sort="Heartbeat",
            links={"Client": {"Show its workload": link("node", nomad_cluster="Cluster", agent="Client")}},
            no_data=NO_CLIENT,
            height=10,
        ),
        timeline(
            "State of each client",
            "The worst state in each step. Further clients are on the next pages.",
            {"{{agent}}": worst_agent_state(AGENT)},
            AGENT_STATES,
            no_data=NO_CLIENT,
            height=10,
        ),
    ],
)

OVER_TIME = Row(
    "Over time",
    [
        timeseries(
            "Age of the heartbeat",
            f"As a share of its TTL, for the {HIGHEST} oldest heartbeats. Above 100 %, a client is late.",
            highest(
                "nomad_agent_client_last_heartbeat_seconds",
                "nomad_agent_client_last_heartbeat_seconds / nomad_agent_client_heartbeat_ttl_seconds",
            ),
            unit=units.PercentUnit,
            limit=1,
            no_data="No client is registered",
        ),
        timeseries(
            "Allocations",
            f"The {HIGHEST} clients with the most allocations.",
            highest("nomad_agent_client_num_allocations"),
            no_data=NO_CLIENT,
        ),
    ],
)

RUNTIME = Row(
    "Runtime",
    [
        timeseries(
            "Goroutines",
            f"The {HIGHEST} clients with the most goroutines. They rise with the number of allocations.",
            highest("nomad_agent_runtime_goroutines"),
            no_data=NO_CLIENT,
        ),
        timeseries(
            "Response time",
            f"Duration of the newest poll, for the {HIGHEST} slowest clients.",
            highest("nomad_exporter_poll_duration_seconds"),
            unit=units.Seconds,
            no_data=NO_CLIENT,
        ),
    ],
    closed=True,
)

CLIENT = Board(
    "client",
    "Client",
    "Heartbeats, known servers and allocations of the selected Nomad clients.",
    role="client",
    rows=[NOW, OVER_TIME, RUNTIME],
    annotations=[LEADER_CHANGES, RESTARTS],
)
