"""The dashboard Server: Raft, Serf and the runtime of single servers."""

from __future__ import annotations

from dataclasses import replace

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.reasons import Question
from tools.dashboards.board import LEADER_CHANGES, RESTARTS, Board, Row
from tools.dashboards.panels.frame import BELOW, UNKNOWN
from tools.dashboards.panels.graphs import timeline
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.panels.tiles import number_word, problem_tile, text_tile, tile, worst_tile
from tools.dashboards.queries import AGENT, JOINED, OF_MONITORED, Parts, single
from tools.dashboards.server_graphs import ELECTION_GRAPHS, FIRST_GRAPHS, RUNTIME, TELEMETRY, by_server
from tools.dashboards.shared import agents, clusters, needs
from tools.dashboards.shared.agents import of_servers
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.states import (
    AGENT_STATES,
    BAR,
    NOT_MONITORED,
    SERVER_STATES,
    YES_NO,
    Color,
    State,
    States,
    worst_state,
)


def newest(series: str) -> str:
    """Return the newest value within a day for each server, also for those that no longer respond."""
    return of_servers(f"max by ({AGENT}) (last_over_time({series}[1d]) {OF_MONITORED})")


LAST_ANSWER = 'nomad_exporter_poll_last_success_timestamp_seconds{source="self"}'

RAFT_STATE = single(f"max by ({AGENT}, state) (last_over_time(nomad_agent_raft_state[1d]) == 1 {OF_MONITORED})")
"""The last known Raft state of each server, in the label ``state``."""

QUORUM_REASON = agents.verdict_reason(Question.QUORUM, 'reason!~"ok|not_a_voter"')
"""A server is safe to stop only if all exporters say so."""

# Tiles

STATES: States = {
    "leader": AGENT_STATES["leader"],
    "follower": State("Follower", Color.GOOD),
    "ready": AGENT_STATES["ready"],
    "unknown": UNKNOWN,
    "not_ready": AGENT_STATES["not_ready"],
    "not_live": AGENT_STATES["not_live"],
}

READY = by_server("nomad_agent_ready")

MEMBERS = by_server("nomad_agent_serf_members")
GONE = by_server("nomad_agent_serf_failed + nomad_agent_serf_left")

FINDINGS = (
    ("leader", "a ready server leads", f"({by_server('nomad_agent_leader * nomad_agent_ready')}) == 1"),
    ("follower", "a ready server does not lead", f"({by_server('nomad_agent_leader < nomad_agent_ready')})"),
    ("ready", "there are several servers", f"count({READY}) > 1"),
    *(("unknown", cause, gap) for cause, gap in {**clusters.VANISHED, **agents.WITHOUT_ROLE}.items()),
    *(
        ("unknown", f"{cause}, and may be selected", f"count({READY}) > 1 and on () {regions}")
        for cause, regions in clusters.MISSING_VOTERS.items()
    ),
    ("not_ready", "no exporter sees a server ready", f"({READY}) == 0"),
    ("not_live", "a server responds to no exporter", f"({by_server('nomad_agent_live')}) == 0"),
)
"""A state of the tile, when it applies, and the query that finds out."""


def highest_tile(title: str, description: str, metric: str) -> Builder[Panel]:
    """Return the highest value that a selected server reports."""
    description += " Of several servers, the highest value is shown."
    return tile(title, description, f"max({by_server(metric)})", needs=needs.SERVER)


TILES = [
    worst_tile(
        "State",
        "The state of the selected server, or the worst state of several. The table Servers has the reasons.",
        {
            f'"{STATES[state].text}" if {cause}.': f"{list(STATES).index(state)} * group({expr})"
            for state, cause, expr in FINDINGS
        },
        STATES,
        needs=needs.SERVER,
    ),
    clusters.leader_tile(),
    highest_tile("Raft term", "Each new leader has a new term.", "nomad_agent_raft_term"),
    highest_tile("Raft peers", "The other voters, whether or not they are alive.", "nomad_agent_raft_num_peers"),
    text_tile(
        "Serf: alive",
        "Servers of all regions. The others have failed or left. Of several selected servers, the highest number of "
        "members and the highest number of missing members count. "
        "The tile is orange if a region has fewer voters than its bootstrap_expect.",
        {
            "the living members": number_word("alive", f"max({MEMBERS}) - max({GONE})"),
            "all members": number_word("all", f"max({MEMBERS})", "of $1"),
        },
        {
            Color.NONE: {"a server responds": MEMBERS},
            Color.WARNING: {cause: f"{each} and on () ({MEMBERS})" for cause, each in clusters.MISSING_VOTERS.items()},
        },
        needs=needs.SERVER,
    ),
    problem_tile(
        "Serf: failed",
        "Servers of all regions that gossip has lost, by the selected server that has lost the most. "
        "0 does not prove that all are alive, because autopilot soon marks a dead server as left.",
        f"max({by_server('nomad_agent_serf_failed')})",
        gaps=clusters.VANISHED,
        steps={BELOW: Color.NONE, 1: Color.WARNING},
        needs=needs.SERVER,
    ),
]

# Tables

SERVERS = table(
    "Servers",
    "The exporter's status page explains each reason. Safe to stop holds for one server at a time, and "
    "is as old as the last scrape. Run `nomad-exporter check quorum` before you stop a server. "
    'The answer is "No" while too few of the other servers are monitored, as without --nomad.discover. '
    f"{agents.RESTART_LIMIT}",
    [
        Value("State", of_servers(agents.AGENT_STATE), states=AGENT_STATES),
        Label("Server", "agent"),
        CLUSTER_COLUMN,
        agents.reason_column("Ready", Question.READY),
        Value("", of_servers(agents.READY_REASON)),
        agents.not_ready_since(of_servers(agents.NOT_READY)),
        Value("Safe to stop", of_servers(f"1 - min by ({AGENT}) (nomad_agent_safe_to_stop)"), states=YES_NO),
        agents.reason_column("Quorum", Question.QUORUM),
        Value("", of_servers(QUORUM_REASON)),
        Value("Restarts seen", of_servers(agents.RESTART_COUNT)),
        agents.VERSION_COLUMN,
        Value("", of_servers(agents.VERSION)),
    ],
    sort=["State", "Safe to stop"],
    needs=needs.SERVER,
    height=7,
)

ENCRYPTION: States = {"no": State("No", Color.NONE), "yes": State("Yes", Color.NONE)}

AUTOPILOT_STATES: States = {
    "healthy": State("Healthy", Color.GOOD),
    "not_monitored": NOT_MONITORED,
    "unhealthy": State("Unhealthy", Color.WARNING),
}

AUTOPILOT_VIEW = f"min by (nomad_cluster, member) (nomad_agent_autopilot_server_healthy{{{JOINED}}})"

AUTOPILOT: Parts = {
    "What autopilot reports about each server.": (
        f"max by ({AGENT}) (2 * (1 - {AUTOPILOT_VIEW}) * on (nomad_cluster, member) group_right () "
        f"{agents.with_role_now('server')})"
    ),
    f'"{NOT_MONITORED.text}" if no exporter polls autopilot.': (
        f"group by ({AGENT}) ({of_servers('nomad_exporter_agent_info')}) "
        f'unless on (nomad_cluster) nomad_exporter_poll_duration_seconds{{source="autopilot", {JOINED}}}'
    ),
}

NEWEST_ANSWERS = table(
    "Newest answers",
    "What each server reported last, within a day. Before an outage recovery, compare the servers of one "
    "region: the newest log has the highest term, and then the highest index. A server may have stored more "
    "entries after its last answer.\n\n"
    "Encrypted is about Serf's gossip. Autopilot is the leader's present view, and needs --poll.autopilot.",
    [
        Label("Server", "agent"),
        CLUSTER_COLUMN,
        Value("Answered", f"1000 * {newest(LAST_ANSWER)}", units.DateTimeFromNow),
        Label("Raft state", "state", width=120),
        Value("", of_servers(RAFT_STATE)),
        Value("Last log term", newest("nomad_agent_raft_last_log_term")),
        Value("Last log index", newest("nomad_agent_raft_last_log_index")),
        Value("Applied index", newest("nomad_agent_raft_applied_index")),
        Value("Encrypted", newest("nomad_agent_serf_encrypted"), states=ENCRYPTION),
        Value("Autopilot", AUTOPILOT, states=AUTOPILOT_STATES),
    ],
    sort=["Last log term", "Last log index"],
    needs=replace(needs.SERVER, text=f"{needs.SERVER.text}. An answer within the last day is enough"),
    height=7,
)

# The timeline

SILENT = f"max by ({AGENT}) (min_over_time(nomad_agent_live{{{JOINED}}}{BAR})) == 0"

REPORTED_STATE = worst_state(f"nomad_agent_raft_state{{{JOINED}}}", SERVER_STATES, AGENT)

RAFT_TIMELINE = timeline(
    "Raft state",
    "A server that stays a candidate cannot reach the others. The worst state in each step.",
    {"{{agent}}": of_servers(f"{len(SERVER_STATES)} + ({SILENT}) or {REPORTED_STATE}")},
    {**SERVER_STATES, "not_live": AGENT_STATES["not_live"]},
    needs=needs.SERVER,
    height=6,
)

SERVER = Board(
    "server",
    "Server",
    "Raft, Serf and the runtime of the selected Nomad servers.",
    role="server",
    rows=[
        Row("", [*TILES, *FIRST_GRAPHS, SERVERS]),
        Row("Elections and recovery", [RAFT_TIMELINE, *ELECTION_GRAPHS, NEWEST_ANSWERS]),
        RUNTIME,
        TELEMETRY,
    ],
    annotations=[LEADER_CHANGES, RESTARTS],
)
