"""The first row of the dashboard Fleet: how large the installation is, and how it is doing."""

from __future__ import annotations

from dataclasses import replace

from tools.dashboards import alerts, pools
from tools.dashboards.links import tile_link
from tools.dashboards.panels.tiles import SMALL_TEXT, number_word, share_words, text_tile, word
from tools.dashboards.queries import AGENT, CLUSTER, JOB, JOINED
from tools.dashboards.shared import clusters, jobs, needs
from tools.dashboards.shared.agents import READY, WITHOUT_ROLE, with_role_now
from tools.dashboards.states import Color

# Servers

# As for the exporter, an agent that has never reported its role may be a server.
_SERVERS = f'{READY} unless on ({AGENT}) nomad_agent_info{{role="client", {JOINED}}}'

_PLANNED = f"max by ({CLUSTER}) ({clusters.VOTERS} or nomad_cluster_voters_expected)"
_UNSEEN = f"{_PLANNED} - count by ({CLUSTER}) (group by ({CLUSTER}, agent) ({with_role_now('server')})) > 0"

_SERVERS_TILE = text_tile(
    "Servers ready",
    "The monitored servers that can do their work. Unseen are the other voters that a region has or expects. "
    "The tile is also orange if a voter has failed or is missing, and red if no server is ready. "
    "Click for Raft and Serf.",
    {**share_words(_SERVERS), "other voters": number_word("part", f"sum({_UNSEEN})", "($1 unseen)")},
    {
        Color.GOOD: {"a server is ready": f"({_SERVERS}) == 1 and on () nomad_cluster_voters"},
        Color.UNKNOWN: clusters.VANISHED,
        Color.NONE: {"there are other voters": _UNSEEN},
        Color.WARNING: {
            "a server is not ready": f"({_SERVERS}) == 0",
            "a voter has failed": f'min by ({CLUSTER}) (nomad_cluster_voters{{health="unhealthy"}}) > 0',
            **clusters.MISSING_VOTERS,
        },
        Color.BAD: {"no server is ready": f"max({_SERVERS}) == 0"},
    },
    link=tile_link("Show the servers", "server"),
    needs=needs.SERVER,
)

# Clients


_VIEWS = (
    '0 * nomad_node_condition{condition=~"lost|disconnected|initializing|unknown"} or nomad_node_condition '
    f"or max by ({AGENT}) (nomad_agent_ready{{{JOINED}}}) and on ({AGENT}) {with_role_now('client')}"
)
"""Whether each client works, in the view of the servers and in that of the exporters."""

_CLIENTS = f"min by ({AGENT}) ({_VIEWS}) {clusters.UNLESS_RETIRED}"

_ONLY_LISTED = f"nomad_node_condition unless on ({CLUSTER}) {with_role_now('client')}"

_NO_CLIENTS = f"sum(nomad_cluster_nodes) == 0 unless on () {with_role_now('client')}"

_CLIENTS_TILE = text_tile(
    "Clients ready",
    "The clients that can do their work, without those that were drained and stopped, were replaced or have "
    'vanished. If only the servers\' list of nodes is monitored in a region, the tile adds "nodes", and is never '
    "green. Click for heartbeats and allocations.",
    {
        **share_words(_CLIENTS),
        "no client is polled": word("part", "nodes", _ONLY_LISTED),
        "there is no client": word("none", "No clients", _NO_CLIENTS),
    },
    {
        Color.GOOD: {"a client is ready": f"nomad_agent_ready == 1 and on ({AGENT}) {with_role_now('client')}"},
        Color.UNKNOWN: {**clusters.VANISHED, **clusters.WITHOUT_CONDITIONS, **WITHOUT_ROLE},
        Color.NONE: {"no client is polled": _ONLY_LISTED, "there is no client": _NO_CLIENTS},
        Color.WARNING: {"one is broken": f"min({_CLIENTS}) == 0"},
    },
    link=tile_link("Show the clients", "client"),
    needs=replace(needs.CLIENT, switched_off=f"{needs.NODES.switched_off} unless on () {with_role_now('client')}"),
)

# Jobs

_JOBS = f"0 * group by ({JOB}) ({jobs.WITH_PROBLEM}) or group by ({JOB}) (nomad_job_state{{{jobs.WORKING}}})"

_COUNTED_JOBS = f"nomad_job_state{{{jobs.IN_SERVICE}}}"

_JOBS_TILE = text_tile(
    "Jobs OK",
    "The jobs that work, without stopped jobs and periodic jobs that have no result. The tile is red if a job is down, "
    "and orange if one is degraded or faulty.",
    {
        **share_words(_JOBS),
        "no job counts": word("part", "None active", f"({jobs.EVIDENCE}) unless on () {_COUNTED_JOBS}"),
    },
    {
        Color.GOOD: {"the jobs were read": jobs.EVIDENCE},
        Color.UNKNOWN: jobs.GAPS,
        Color.WARNING: {"a job has a problem": jobs.WITH_PROBLEM},
        Color.BAD: {"a job is down": jobs.DOWN_JOBS},
    },
    link=jobs.JOBS_LINK,
    needs=needs.JOBS,
)

_ALLOCATED_TILE = text_tile(
    "Allocated",
    "The share of the clients' CPU and memory that jobs have asked for, whether or not they use it. "
    "Only the clients that are ready and eligible, and that have telemetry, count. "
    "Click for each node pool and client.",
    {
        "CPU": number_word("cpu", pools.allocated_percent("cpu"), "CPU $1%,"),
        "memory": number_word("memory", pools.allocated_percent("memory"), "RAM\N{NO-BREAK SPACE}$1%"),
    },
    {Color.NONE: {"it is known": pools.allocated_percent("memory")}},
    link=tile_link("Show the nodes", "node"),
    needs=needs.POOLS,
    text_size=SMALL_TEXT,
)

TILES = [
    clusters.control_plane_tile(tile_link("Show the cluster", "cluster")),
    _SERVERS_TILE,
    _CLIENTS_TILE,
    _JOBS_TILE,
    _ALLOCATED_TILE,
    alerts.ALERTS_TILE,
]
