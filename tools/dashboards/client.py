"""The dashboard Client: heartbeats, known servers and allocations of clients, however many they are."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.reasons import Question
from tools.dashboards import minimal
from tools.dashboards.board import LEADER_CHANGES, RESTARTS, Board, Row
from tools.dashboards.links import row_link
from tools.dashboards.panels.frame import EXACT
from tools.dashboards.panels.graphs import MAX_LINES, graph, highest, ranking_graph, timeline
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.panels.tiles import detail_tile, share_words, text_tile
from tools.dashboards.queries import AGENT, EACH_STEP, JOINED, OF_MONITORED, WHOLE_RANGE, single
from tools.dashboards.shared import agents, clusters, needs
from tools.dashboards.shared.agents import DEFAULTS, of_clients
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.states import AGENT_STATES, ALL_BARS, BAR, NODE_CONDITIONS, STEP, Color

MINIMAL_CLIENTS = of_clients(minimal.MINIMAL_CLIENTS)

ONLY_HIGHEST = f"# topk keeps the {MAX_LINES} highest clients of the selected time.\n"


def each_client(series: str, merge: str = "max") -> str:
    """Return one series for each selected client. ``merge`` chooses among the exporters."""
    return of_clients(f"{merge} by ({AGENT}) ({series})")


def highest_clients(metric: str) -> dict[str, str]:
    """Return the peak of ``metric`` in each step, for the clients whose ``metric`` was highest."""
    ranking = each_client(f"max_over_time({metric}{WHOLE_RANGE})")
    lines = highest(f"max_over_time({metric}[{STEP}])", ranking, AGENT)
    return {"{{agent}}": f"{ONLY_HIGHEST}max by ({AGENT}) ({lines})"}


READY = each_client("nomad_agent_ready")


def share_not_ready(time: str) -> str:
    """Return the share of ``time`` in which each agent was not ready. Leave out the agents that were always ready."""
    return f"1 - max by ({AGENT}) (avg_over_time(nomad_agent_ready{{{JOINED}}}{time})) > 0"


# The first step of a timeline begins before ALL_BARS.
SHARE_NOT_READY = of_clients(f"{share_not_ready(ALL_BARS)} or {share_not_ready(WHOLE_RANGE)}")

READY_IN_STEP = f"min_over_time(nomad_agent_ready{{{JOINED}}}{BAR})"

LEAST_READY = highest(READY_IN_STEP, SHARE_NOT_READY, AGENT)

WORST_STATE = f"3 - max by ({AGENT}) (min_over_time(nomad_agent_live{{{JOINED}}}{BAR}) + ({LEAST_READY}))"
"""The worst of ``AGENT_STATES`` in each step, for the clients that were not ready for longest."""

ALL_CLIENTS = f"2 - min({agents.bars_of('client', f'max by ({AGENT}) ({READY_IN_STEP})')})"
"""One line for all selected clients, which is "Ready" or "Not ready" in ``AGENT_STATES``."""


def lateness(matchers: str = "") -> str:
    """Return the seconds for which each heartbeat is overdue. A healthy client sends it only when the TTL ends."""
    age = f"nomad_agent_client_last_heartbeat_seconds{{{matchers}}}"
    return f"max by ({AGENT}) ({age} - nomad_agent_client_heartbeat_ttl_seconds{{{JOINED}}})"


LATEST_HEARTBEATS = highest(f"clamp_min({lateness(JOINED)}, 0)", of_clients(f"max_over_time({lateness()}{EACH_STEP})"))

NODE_CONDITION = single(f"group by ({AGENT}, condition) (nomad_node_condition)")

NODE_COLORS = {name: state.color for name, state in NODE_CONDITIONS.items() if state.color is not Color.GOOD}

NODE_LINK = row_link("Show the workload", "node", nomad_cluster="Cluster", client="Client")

KNOWN_SERVERS = each_client("nomad_agent_client_known_servers")
HEARTBEAT_AGE = each_client("nomad_agent_client_last_heartbeat_seconds", "min")


def client_tile(title: str, description: str, expr: str, unit: str = EXACT) -> Builder[Panel]:
    """Return a tile with one number about all selected clients."""
    return detail_tile(
        title, description, expr, unit=unit, left_out=MINIMAL_CLIENTS, needs=needs.CLIENT_DETAILS, width=5
    )


TILES = [
    text_tile(
        "Ready",
        "The selected clients that can do their work. The others are down, not registered, or without contact to the "
        "servers.",
        share_words(READY),
        {
            Color.GOOD: {"a client is monitored": READY},
            Color.UNKNOWN: {**clusters.VANISHED, **agents.WITHOUT_ROLE},
            Color.WARNING: {"a client is not ready": f"min({READY}) == 0"},
        },
        needs=needs.CLIENT,
    ),
    client_tile(
        "Oldest heartbeat",
        "Time since the servers answered a heartbeat, on the clients that respond. A healthy client waits until its "
        "TTL ends, which is longer in a large cluster.",
        f"round(max({HEARTBEAT_AGE}))",
        units.Seconds,
    ),
    client_tile(
        "Fewest known servers",
        "A client that knows one server is cut off if that server fails. A known server may be down.",
        f"min({KNOWN_SERVERS})",
    ),
    client_tile(
        "All allocations",
        "Allocations on the clients that respond, including ended ones that are not yet removed.",
        f"sum({each_client('nomad_agent_client_num_allocations')})",
    ),
    client_tile(
        "Restarts seen",
        f"Restarts of clients in the selected time. {agents.RESTART_LIMIT}",
        f"sum({of_clients(agents.RESTART_COUNT)})",
    ),
]

GRAPHS = [
    ranking_graph(
        "Lateness of heartbeats",
        f"How long a heartbeat is overdue, for the {MAX_LINES} latest clients. A heartbeat is due when its TTL "
        f"ends. Above {DEFAULTS.heartbeat_grace:g} s, a client is not ready.",
        {"{{agent}}": f"{ONLY_HIGHEST}{LATEST_HEARTBEATS}"},
        unit=units.Seconds,
        limit=DEFAULTS.heartbeat_grace,
        left_out=MINIMAL_CLIENTS,
        needs=needs.CLIENT_DETAILS,
        width=8,
    ),
    graph(
        "Known servers",
        "The most and the fewest servers that a selected client knows. The table below has the number of each client.",
        {"most": f"max({KNOWN_SERVERS})", "fewest": f"min({KNOWN_SERVERS})"},
        colors={"most": Color.PLAIN, "fewest": Color.USED},
        is_coarse=True,
        left_out=MINIMAL_CLIENTS,
        needs=needs.CLIENT_DETAILS,
        width=8,
        height=8,
    ),
    ranking_graph(
        "Allocations",
        f"The {MAX_LINES} clients with the most allocations, including ended ones that are not yet removed.",
        highest_clients("nomad_agent_client_num_allocations"),
        left_out=MINIMAL_CLIENTS,
        needs=needs.CLIENT_DETAILS,
        width=8,
    ),
]

NOW = Row(
    "",
    [
        *TILES,
        *GRAPHS,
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
                Value("Heartbeat", HEARTBEAT_AGE, units.Seconds),
                Value("Servers", KNOWN_SERVERS),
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
)

CLIENT = Board(
    "client",
    "Client",
    "Heartbeats, known servers and allocations of the selected Nomad clients.",
    role="client",
    rows=[NOW, RUNTIME],
    annotations=[LEADER_CHANGES, RESTARTS],
)
