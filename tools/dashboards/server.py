"""The dashboard Server: Raft, gossip and runtime of single servers."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.agents.judge.reasons import Question
from tools.dashboards.board import LEADER_CHANGES, RESTARTS, Board, Row
from tools.dashboards.panels.graphs import graph, timeline
from tools.dashboards.panels.tables import Label, Value, table
from tools.dashboards.queries import AGENT, OF_MONITORED, OF_NOMAD, single
from tools.dashboards.shared import agents, needs
from tools.dashboards.shared.agents import of_servers
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.shared.raft import each_server, replication_graphs
from tools.dashboards.states import AGENT_STATES, SERVER_STATES, STEP, YES_NO, worst_state


def newest(series: str) -> str:
    """Return the newest value within a day for each server, also for those that no longer respond."""
    return of_servers(f"max by ({AGENT}) (last_over_time({series}[1d]) {OF_MONITORED})")


def transitions(metric: str) -> dict[str, str]:
    """Return a line for each kind of transition that happened, and their total, which is 0 while nothing happens."""
    changes = of_servers(f"max by ({AGENT}, from, to) (round(increase({metric}[{STEP}]))) > 0")
    return {
        "total": f"sum({changes}) or 0 * group({of_servers('nomad_agent_raft_term')})",
        "{{agent}}: {{from}} to {{to}}": changes,
    }


def mean_seconds(*timers: str) -> str:
    """Return the mean duration on each server, by the first of Nomad's ``timers`` that has measured something."""
    # The comparison drops the NaN of a timer that is idle. Nomad's timers count milliseconds.
    means = " or ".join(f"rate({timer}_sum[{STEP}]) / rate({timer}_count[{STEP}]) > 0" for timer in timers)
    return of_servers(f"max by ({AGENT}) ({means}) / 1000")


STORE_TIMERS = ("nomad_raft_leader_dispatchLog", "nomad_raft_rpc_appendEntries_storeLogs")
"""The time to store entries on a leader and on a follower. Raft itself measures both, so every log store has them."""

SLOW_STORE_SECONDS = 0.25
"""The limit of the alert NomadServerDiskSlow."""

LAST_ANSWER = 'nomad_exporter_poll_last_success_timestamp_seconds{source="self"}'

RAFT_STATE = single(f"max by ({AGENT}, state) (last_over_time(nomad_agent_raft_state[1d]) == 1 {OF_MONITORED})")
"""The last known Raft state of each server, in the label ``state``."""

QUORUM_REASON = agents.verdict_reason(Question.QUORUM, 'reason!~"ok|not_a_voter"')
"""A server is safe to stop only if all exporters say so."""

MEMBERS = f"max by ({AGENT}, status) (sum by (job, instance, {AGENT}, status) (nomad_agent_members)) > 0"

NOW = Row(
    "",
    [
        table(
            "Servers",
            "The exporter's status page explains each reason. Safe to stop holds for one server at a time, and "
            "is as old as the last scrape. Run `nomad-exporter check quorum` before you stop a server. "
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
        ),
        table(
            "Newest answers",
            "What each server reported last, within a day. Before an outage recovery, compare the servers of one "
            "region: the newest log has the highest term, and then the highest index. A server may have stored more "
            "entries after its last answer.",
            [
                Label("Server", "agent"),
                CLUSTER_COLUMN,
                Value("Answered", f"1000 * {newest(LAST_ANSWER)}", units.DateTimeFromNow),
                Label("Raft state", "state", width=120),
                Value("", of_servers(RAFT_STATE)),
                Value("Last log term", newest("nomad_agent_raft_last_log_term")),
                Value("Last log index", newest("nomad_agent_raft_last_log_index")),
                Value("Applied index", newest("nomad_agent_raft_applied_index")),
            ],
            sort=["Last log term", "Last log index"],
            needs="a monitored server that has responded within a day",
        ),
        timeline(
            "Raft state",
            "A server that stays a candidate cannot reach the others. The worst state in each step.",
            {"{{agent}}": of_servers(worst_state("nomad_agent_raft_state", SERVER_STATES, AGENT))},
            SERVER_STATES,
            needs=needs.SERVER,
            height=7,
        ),
    ],
)

RAFT = Row(
    "Raft",
    [
        *replication_graphs(),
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
            needs=f"recent writes, and {needs.SERVER_TELEMETRY}",
        ),
        graph(
            "Term",
            "Each election starts a new term. If the term of one server rises again and again, that server is cut off.",
            each_server("nomad_agent_raft_term"),
            is_from_zero=False,
            needs=needs.SERVER,
        ),
        graph(
            "Changes of the Raft state",
            "From follower to candidate and so on, also those between two polls.",
            transitions("nomad_agent_raft_state_transitions_total"),
            needs=needs.SERVER,
            width=24,
        ),
    ],
)

GOSSIP = Row(
    "Gossip",
    [
        graph(
            "Members",
            "Servers of all regions by status, as each selected server sees them.",
            {"{{agent}}: {{status}}": of_servers(MEMBERS)},
            needs=needs.SERVER,
        ),
        graph(
            "Changes of members",
            "Members that failed, left or came back, as each selected server saw them.",
            transitions("nomad_agent_member_transitions_total"),
            needs=needs.SERVER,
        ),
        graph(
            "Health score",
            "0 is healthy. It rises if the server is too slow for gossip: a busy machine or a lossy network.",
            each_server("nomad_agent_serf_health_score"),
            limit=1,
            needs=needs.SERVER,
        ),
        graph(
            "Messages waiting to be sent",
            "Membership messages, events and queries. If they grow, the network is too slow.",
            each_server("nomad_agent_serf_intent_queue + nomad_agent_serf_event_queue + nomad_agent_serf_query_queue"),
            needs=needs.SERVER,
        ),
    ],
    is_closed=True,
)

RUNTIME = Row(
    "Runtime",
    [
        graph(
            "Resident memory",
            "A server keeps the whole state of its region in memory. Compare this with the memory of its machine, "
            "which a server does not report.",
            each_server(f"max_over_time(process_resident_memory_bytes{{{OF_NOMAD}}}[{STEP}])"),
            is_coarse=True,
            unit=units.BytesIEC,
            needs=needs.SERVER_TELEMETRY,
        ),
        graph(
            "Goroutines",
            "They rise with the number of clients and of blocking queries. A steady rise is a leak.",
            each_server("nomad_agent_runtime_goroutines"),
            is_coarse=True,
            needs=needs.SERVER,
        ),
    ],
)

SERVER = Board(
    "server",
    "Server",
    "Raft, gossip and runtime of the selected Nomad servers.",
    role="server",
    rows=[NOW, RAFT, RUNTIME, GOSSIP],
    annotations=[LEADER_CHANGES, RESTARTS],
)
