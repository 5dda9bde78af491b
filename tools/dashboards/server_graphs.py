"""The graphs of the dashboard Server: Raft, Serf, the runtime, and Nomad's own telemetry."""

from __future__ import annotations

from functools import partial

from grafana_foundation_sdk.models import units

from nomad_exporter.agents.replication import QUEUE_CAPACITY
from tools.dashboards.board import Row
from tools.dashboards.panels.graphs import graph
from tools.dashboards.queries import AGENT, OF_NOMAD, limited
from tools.dashboards.shared import needs
from tools.dashboards.shared.agents import DEFAULTS, of_servers, with_role_now
from tools.dashboards.states import MEMBER_STATES, SERVER_STATES, STEP, Color

small_graph = partial(graph, needs=needs.SERVER, width=8, height=6)


def by_server(expr: str, by: str = AGENT) -> str:
    """Return one series of the exporter for each selected server, also if two exporters monitor it."""
    return limited(f"max by ({by}) ({expr})", AGENT, with_role_now("server"))


def each_server(expr: str) -> dict[str, str]:
    """Return a query with a line for each selected server."""
    comment = "# max merges a pair of exporters, and the last line applies the variable Region."
    return {"{{agent}}": f"{comment}\n{by_server(expr)}"}


def transitions(metric: str) -> str:
    """Return a line for each kind of transition, while it happens."""
    return by_server(f"round(increase({metric}[{STEP}])) > 0", f"{AGENT}, from, to")


def mean_seconds(*timers: str) -> str:
    """Return the mean duration on each server, by the first of Nomad's ``timers`` that has measured something."""
    # The comparison drops the NaN of a timer that is idle. Nomad's timers count milliseconds.
    means = " or ".join(f"rate({timer}_sum[{STEP}]) / rate({timer}_count[{STEP}]) > 0" for timer in timers)
    return of_servers(f"max by ({AGENT}) ({means}) / 1000")


STORE_TIMERS = ("nomad_raft_leader_dispatchLog", "nomad_raft_rpc_appendEntries_storeLogs")
"""The time to store entries on a leader and on a follower. Raft itself measures both, so every log store has them."""

SLOW_STORE_SECONDS = 0.25
"""The limit of the alert NomadServerDiskSlow."""

ELECTIONS = " + ".join(f"increase(nomad_agent_leader_{kind}_total[{STEP}])" for kind in ("changes", "losses"))

MEMBERS = by_server("sum without (nomad_region) (nomad_agent_members) > 0", f"{AGENT}, status")

FIRST_GRAPHS = [
    small_graph(
        "Raft: last contact with the leader",
        "Time since each server heard from its leader, which is 0 on the leader. "
        f"Above {DEFAULTS.max_leader_contact:g} s, a server is not ready.",
        each_server("nomad_agent_raft_last_contact_seconds"),
        unit=units.Seconds,
        limit=DEFAULTS.max_leader_contact,
    ),
    # In a graph of the index itself, which is in the millions, a server that falls behind moves by no pixel.
    small_graph(
        "Raft: stored entries",
        "Raft entries that each server stores in a second. If only one server stays at 0, look at its disk.",
        each_server(f"deriv(nomad_agent_raft_last_log_index[{STEP}])"),
        unit=units.OpsPerSecond,
    ),
    small_graph(
        "Raft: apply lag",
        "Committed Raft entries left to apply, as after a restart. "
        f"Above {DEFAULTS.max_apply_lag:,}, a server is not ready.",
        each_server("nomad_agent_raft_commit_index - nomad_agent_raft_applied_index"),
        limit=DEFAULTS.max_apply_lag,
    ),
    small_graph(
        "Serf: members",
        "Servers of all regions by their status in gossip, as each selected server sees them.",
        {"{{status}} for {{agent}}": MEMBERS},
        colors={f"{status} for .+": state.color for status, state in MEMBER_STATES.items()},
    ),
    small_graph(
        "Serf: health score",
        "0 is healthy. It rises if the server is too slow for gossip: a busy machine or a lossy network.",
        each_server("nomad_agent_serf_health_score"),
        limit=1,
    ),
    small_graph(
        "Serf: messages waiting to be sent",
        "Membership messages, events and queries. If they grow, the network is too slow.",
        each_server("nomad_agent_serf_intent_queue + nomad_agent_serf_event_queue + nomad_agent_serf_query_queue"),
    ),
]

CHANGE_COLORS = {
    "new leader in .+": Color.LEADER,
    **{f".+ to {name}": state.color for name, state in {**SERVER_STATES, **MEMBER_STATES}.items()},
}
"""A change has the color of the state to which it leads."""

ELECTION_GRAPHS = [
    small_graph(
        "Raft: term",
        "Each new leader has a new term. If the term keeps rising, elections fail or the leader keeps changing.",
        each_server("nomad_agent_raft_term"),
        is_from_zero=False,
    ),
    small_graph(
        "Changes of leaders, Raft states and Serf members",
        "What each server has seen, also between two scrapes. A lost leader counts once there is a leader again.",
        {
            "new leader in {{nomad_cluster}}": f"max by (nomad_cluster) ({by_server(f'round({ELECTIONS})')})",
            "{{agent}}: {{from}} to {{to}}": transitions("nomad_agent_raft_state_transitions_total"),
            "{{agent}}: member {{from}} to {{to}}": transitions("nomad_agent_member_transitions_total"),
        },
        colors=CHANGE_COLORS,
        width=16,
    ),
]

RUNTIME = Row(
    "Snapshots and runtime",
    [
        small_graph(
            "Raft: entries since the last snapshot",
            "By default, a server takes a snapshot a few minutes after this has reached 8,192. If it keeps rising, "
            "snapshots fail, and the log fills the disk. The server's log has the error.",
            each_server("nomad_agent_raft_last_log_index - nomad_agent_raft_last_snapshot_index"),
        ),
        small_graph(
            "Raft: queue of the state machine",
            f"Batches of entries that wait to be applied. A server whose queue stays at {QUEUE_CAPACITY} hangs.",
            each_server("nomad_agent_raft_fsm_pending"),
            limit=QUEUE_CAPACITY,
        ),
        small_graph(
            "Goroutines",
            "They rise with the number of clients and of blocking queries. A steady rise is a leak.",
            each_server("nomad_agent_runtime_goroutines"),
            is_coarse=True,
        ),
    ],
)

RESIDENT_MEMORY = f"max by ({AGENT}) (max_over_time(process_resident_memory_bytes{{{OF_NOMAD}}}[{STEP}]))"

TELEMETRY = Row(
    "Nomad's own telemetry",
    [
        graph(
            "Time to store and to commit",
            "The mean time of a Raft write. Each server stores it on its disk, and the leader commits it when a "
            "majority has done so. If only the commit is slow, look at the network. "
            "A disk that stays above the dashed line raises NomadServerDiskSlow. Without writes, a line has a gap.",
            {
                "{{agent}}: store": mean_seconds(*STORE_TIMERS),
                "{{agent}}: commit": mean_seconds("nomad_raft_commitTime"),
            },
            unit=units.Seconds,
            limit=SLOW_STORE_SECONDS,
            needs=needs.SERVER_TELEMETRY.also("recent writes"),
        ),
        graph(
            "Resident memory",
            "A server keeps the whole state of its region in memory. Compare this with the memory of its machine, "
            "which a server does not report.",
            {"{{agent}}": of_servers(RESIDENT_MEMORY)},
            is_coarse=True,
            unit=units.BytesIEC,
            needs=needs.SERVER_TELEMETRY,
        ),
    ],
)
