"""The dashboard Client: heartbeats, known servers and allocations of clients, however many they are."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.agents.judge.reasons import Question
from tools.dashboards import minimal
from tools.dashboards.board import LEADER_CHANGES, RESTARTS, Board, Row
from tools.dashboards.links import row_link
from tools.dashboards.panels.graphs import MAX_LINES, highest, ranking_graph, timeline
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.panels.tiles import detail_tile, problem_tile, tile
from tools.dashboards.queries import AGENT, EACH_STEP, JOINED, OF_MONITORED, WHOLE_RANGE, single
from tools.dashboards.shared import agents, clusters, needs
from tools.dashboards.shared.agents import of_clients
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.shared.raft import DEFAULTS
from tools.dashboards.states import AGENT_STATES, ALL_BARS, BAR, NODE_CONDITIONS, STEP, Color

MINIMAL_CLIENTS = of_clients(minimal.MINIMAL_CLIENTS)


def each_client(series: str, merge: str = "max") -> str:
    """Return one series for each selected client. ``merge`` chooses among the exporters."""
    return of_clients(f"{merge} by ({AGENT}) ({series})")


def highest_clients(metric: str) -> dict[str, str]:
    """Return the peak of ``metric`` in each step, for the clients whose ``metric`` was highest."""
    ranking = each_client(f"max_over_time({metric}{WHOLE_RANGE})")
    lines = highest(f"max_over_time({metric}[{STEP}])", ranking, AGENT)
    return {"{{agent}}": f"max by ({AGENT}) ({lines})"}


READY = each_client("nomad_agent_ready")

SHARE_NOT_READY = of_clients(f"1 - max by ({AGENT}) (avg_over_time(nomad_agent_ready{ALL_BARS}))")
"""The share of the selected time in which each client was not ready."""

LEAST_READY = highest(f"min_over_time(nomad_agent_ready{BAR})", f"({SHARE_NOT_READY}) > 0", AGENT)

WORST_STATE = f"3 - max by ({AGENT}) (min_over_time(nomad_agent_live{{{JOINED}}}{BAR}) + ({LEAST_READY}))"
"""The worst of ``AGENT_STATES`` in each step, for the clients that were not ready for longest."""

ALL_CLIENTS = f"2 - min({each_client(f'min_over_time(nomad_agent_ready{BAR})')})"
"""One line for all selected clients, which is "Ready" or "Not ready" in ``AGENT_STATES``."""

WITHOUT_ROLE = f"(nomad_exporter_agent_info or nomad_agent_ready) unless on ({AGENT}) nomad_agent_info"
"""The agents that have never answered. Any of them may be a dead client."""


def lateness(matchers: str = "") -> str:
    """Return the seconds for which each heartbeat is overdue. A healthy client sends it only when the TTL ends."""
    age = f"nomad_agent_client_last_heartbeat_seconds{{{matchers}}}"
    return f"max by ({AGENT}) ({age} - nomad_agent_client_heartbeat_ttl_seconds{{{JOINED}}})"


LATEST_HEARTBEATS = highest(f"clamp_min({lateness(JOINED)}, 0)", of_clients(f"max_over_time({lateness()}{EACH_STEP})"))

NODE_CONDITION = single(f"group by ({AGENT}, condition) (nomad_node_condition)")

NODE_COLORS = {name: state.color for name, state in NODE_CONDITIONS.items() if state.color is not Color.GOOD}

NODE_LINK = row_link("Show the workload", "node", nomad_cluster="Cluster", client="Client")

NOW = Row(
    "",
    [
        problem_tile(
            "Not ready",
            "Clients that are down, not registered, or without contact to the servers.",
            f"sum(1 - {READY})",
            gaps={**clusters.VANISHED, "an agent has never answered": WITHOUT_ROLE},
            needs=needs.CLIENT,
            width=6,
        ),
        tile("Ready", "Clients that can do their work.", f"sum({READY})", needs=needs.CLIENT, width=6),
        detail_tile(
            "Fewest known servers",
            "A client that knows one server is cut off if that server fails. A known server may be down.",
            f"min({each_client('nomad_agent_client_known_servers')})",
            left_out=MINIMAL_CLIENTS,
            needs=needs.CLIENT_DETAILS,
            width=6,
        ),
        detail_tile(
            "Restarts seen",
            f"Restarts of clients in the selected time. {agents.RESTART_LIMIT}",
            f"sum({of_clients(agents.RESTART_COUNT)})",
            left_out=MINIMAL_CLIENTS,
            needs=needs.CLIENT_DETAILS,
            width=6,
        ),
        table(
            "Clients, the worst first",
            "State is what the exporter sees, and Node is what the servers see. Heartbeat is the age of the last "
            "heartbeat, and Servers is the number of servers that the client knows. "
            f"With {minimal.FLAG}, the columns Heartbeat and Servers have no values.",
            [
                Value("State", of_clients(agents.AGENT_STATE), states=AGENT_STATES),
                Label("Client", "agent", link=NODE_LINK),
                CLUSTER_COLUMN,
                agents.reason_column("Ready", Question.READY),
                Value("", of_clients(agents.READY_REASON)),
                agents.not_ready_since(of_clients(agents.NOT_READY)),
                Label("Node", "condition", width=120, colors=NODE_COLORS),
                Value("", of_clients(f"{NODE_CONDITION} {OF_MONITORED}")),
                Value("Heartbeat", each_client("nomad_agent_client_last_heartbeat_seconds", "min"), units.Seconds),
                Value("Servers", each_client("nomad_agent_client_known_servers")),
                agents.VERSION_COLUMN,
                Value("", of_clients(agents.VERSION)),
            ],
            sort=["State", "Node", "Heartbeat"],
            needs=needs.CLIENT,
            height=10,
        ),
        timeline(
            "Clients that were not ready",
            f"The {MAX_LINES} clients that were not ready for longest, and a line for all selected clients.",
            {"{{agent}}": WORST_STATE, "All clients": ALL_CLIENTS},
            AGENT_STATES,
            is_coarse=True,
            needs=needs.CLIENT,
            height=9,
        ),
    ],
)

OVER_TIME = Row(
    "Over time",
    [
        ranking_graph(
            "Lateness of heartbeats",
            f"How long a heartbeat is overdue, for the {MAX_LINES} latest clients. A heartbeat is due when its TTL "
            f"ends. Above {DEFAULTS.heartbeat_grace:g} s, a client is not ready.",
            {"{{agent}}": LATEST_HEARTBEATS},
            unit=units.Seconds,
            limit=DEFAULTS.heartbeat_grace,
            left_out=MINIMAL_CLIENTS,
            needs=f"a registered client that responds, and an exporter without {minimal.FLAG}",
        ),
        ranking_graph(
            "Allocations",
            f"The {MAX_LINES} clients with the most allocations, including ended ones that are not yet removed.",
            highest_clients("nomad_agent_client_num_allocations"),
            left_out=MINIMAL_CLIENTS,
            needs=needs.CLIENT_DETAILS,
        ),
    ],
)

RUNTIME = Row(
    "Runtime",
    [
        ranking_graph(
            "Goroutines",
            f"The {MAX_LINES} clients with the most goroutines. They rise with the number of allocations.",
            highest_clients("nomad_agent_runtime_goroutines"),
            left_out=MINIMAL_CLIENTS,
            needs=needs.CLIENT_DETAILS,
        ),
        ranking_graph(
            "Response time",
            f"Duration of the newest poll, for the {MAX_LINES} slowest clients.",
            highest_clients("nomad_exporter_poll_duration_seconds"),
            unit=units.Seconds,
            left_out=MINIMAL_CLIENTS,
            needs=needs.CLIENT_DETAILS,
        ),
    ],
    is_closed=True,
)

CLIENT = Board(
    "client",
    "Client",
    "Heartbeats, known servers and allocations of the selected Nomad clients.",
    role="client",
    rows=[NOW, OVER_TIME, RUNTIME],
    annotations=[LEADER_CHANGES, RESTARTS],
)
