"""The tiles with which the dashboards open, for one agent and for a whole cluster."""

import pytest

from nomad_exporter.problems.kinds import BLIND
from tests.contract.dashboards.cluster_series import EAST, HEALTHY, TWO_CLIENTS, agent, node, room
from tests.contract.dashboards.expected import UNKNOWN, summary
from tests.contract.dashboards.problem_series import problem
from tests.support.dashboards import GAP, SWITCHED_OFF, tile_text
from tools.dashboards.server import STATES
from tools.dashboards.shared.clusters import BY_URGENCY
from tools.dashboards.states import Color

NOT_MONITORED = tile_text("Not monitored", Color.NONE)
NO_DATA = tile_text("No data", Color.UNKNOWN)


def server(name, instance="a", ready=1, **changes):
    gauges = {"leader": 0, "raft_term": 7, "raft_num_peers": 2, "serf_members": 3, "serf_failed": 0, "serf_left": 0}
    labels = f'nomad_cluster="prod", agent="{name}", instance="{instance}"'
    series = {f"nomad_agent_{gauge}{{{labels}}}": value for gauge, value in (gauges | changes).items()}
    return agent(name, ready, "server", instance) | series


def cluster(state, servers, instance="a", **voters):
    labels = f'{EAST}, instance="{instance}"'
    return {
        f'nomad_cluster_state{{{labels}, state="ok"}}': 0,
        f'nomad_cluster_state{{{labels}, state="{state}"}}': 1,
        f'nomad_cluster_servers{{{labels}, state="ready"}}': servers,
        f"nomad_cluster_voters_expected{{{labels}}}": 3,
        f'nomad_cluster_leader_info{{{labels}, agent="s3"}}': 1,
        **{f'nomad_cluster_voters{{{labels}, health="{health}"}}': count for health, count in voters.items()},
    }


def everything(instance):
    servers = server("s1", instance) | server("s2", instance) | server("s3", instance, leader=1)
    clients = agent("c1", 1, instance=instance) | agent("c2", 1, instance=instance)
    return HEALTHY | TWO_CLIENTS | servers | clients | cluster("ok", 3, instance, healthy=3)


FOLLOWER = server("s1") | cluster("unknown", 1, healthy=0, unknown=3) | node("c1")
FOLLOWER[f"nomad_cluster_nodes{{{EAST}}}"] = 1

NO_READY_SERVER = server("s1", ready=0) | server("s2", ready=0) | server("s3", ready=0)


def test_pair_shows_the_size_of_a_healthy_cluster(expect):
    results = {
        "Fleet / Servers ready": tile_text("3 of 3", Color.GOOD),
        "Fleet / Clients ready": tile_text("2 of 2", Color.GOOD),
        "Fleet / Jobs OK": tile_text("1 of 1", Color.GOOD),
        "Fleet / Allocated": tile_text("CPU 13%, RAM\N{NO-BREAK SPACE}75%", Color.NONE),
        "Server / State": list(STATES).index("ready"),
        "Server / Serf: alive": tile_text("3 of 3", Color.NONE),
    }
    retired = node("c3", "drained") | agent("c3", 0) | room("c3", 0, 900)

    expect(everything("a") | everything("b") | retired, results)


@pytest.mark.parametrize(
    ("fault", "tile", "shown"),
    [
        (server("s2", ready=0), "Servers ready", tile_text("2 of 3", Color.WARNING)),
        (agent("s1", 0, "server") | agent("s2", 0, "server"), "Servers ready", tile_text("1 of 3", Color.WARNING)),
        (NO_READY_SERVER, "Servers ready", tile_text("0 of 3", Color.BAD)),
        (agent("new", 0, role=""), "Servers ready", tile_text("3 of 4", Color.WARNING)),
        (agent("c2", 0), "Clients ready", tile_text("1 of 2", Color.WARNING)),
        (node("c3", "lost"), "Clients ready", tile_text("2 of 3", Color.WARNING)),
        ({f'nomad_job_state{{{EAST}, condition="down"}}': 1}, "Jobs OK", tile_text("1 of 2", Color.BAD)),
    ],
)
def test_fleet_counts_what_is_broken(expect, fault, tile, shown):
    expect(everything("a") | fault, {f"Fleet / {tile}": shown})


def test_one_follower_has_its_own_values_and_no_claim_about_the_rest(expect):
    results = {
        "Server / State": list(STATES).index("follower"),
        "Server / Leader": tile_text("s3", Color.NONE),
        "Server / Raft term": 7,
        "Server / Raft peers": 2,
        "Server / Serf: failed": 0,
        "Fleet / Control plane": list(BY_URGENCY).index("not_monitored"),
        "Fleet / Servers ready": tile_text("1 of 1 (2 unseen)", Color.NONE),
        "Fleet / Clients ready": tile_text("1 of 1 nodes", Color.NONE),
        **{f"Fleet / {title}": NOT_MONITORED for title in ("Jobs OK", "Allocated", "Alerts")},
        **{f"Cluster / {title}": SWITCHED_OFF for title in ("Healthy voters", "Unready clients", "Jobs down")},
        "Jobs / State of all jobs / Summary": summary("Not monitored"),
    }

    expect(FOLLOWER, results)


def test_one_follower_notices_a_dead_server_that_autopilot_has_removed(expect):
    removed = server("s1", serf_left=1) | cluster("unknown", 1, unknown=2) | problem("no_tolerance", "servers")
    results = {
        "Fleet / Control plane": list(BY_URGENCY).index("unknown"),
        "Fleet / Servers ready": tile_text("1 of 1 (2 unseen)", Color.WARNING),
        "Server / Serf: alive": tile_text("2 of 3", Color.WARNING),
    }

    expect(FOLLOWER | removed, results)


def test_exporter_of_one_follower_does_not_lower_the_count_of_a_central_exporter(expect):
    expect(FOLLOWER | everything("b"), {"Cluster / Healthy voters": {f"{{{EAST}}}": 3}})


@pytest.mark.parametrize(
    ("series", "healthy"),
    [
        pytest.param(FOLLOWER, {}, id="one follower"),
        pytest.param(
            FOLLOWER | {f'nomad_cluster_failure_tolerance{{{EAST}, instance="a"}}': -1}, {}, id="in an outage"
        ),
        pytest.param(cluster("unknown", 1, healthy=1, unknown=2), 1, id="only the leader"),
        pytest.param(cluster("quorum_lost", 3, healthy=0, unhealthy=3), 0, id="all are dead"),
    ],
)
def test_graph_has_no_healthy_voters_only_if_that_was_measured(expect, series, healthy):
    expect(series, {"Cluster / Voters / A": healthy})


def test_server_that_died_with_its_own_exporter_is_missed(expect):
    results = {
        "Fleet / Servers ready": tile_text("2 of 2 (1 unseen)", Color.WARNING),
        "Server / State": list(STATES).index("unknown"),
    }

    expect(server("s1") | server("s2", "b") | cluster("unknown", 1, unknown=2), results)


def test_clusters_of_different_sizes_lack_no_member(expect):
    series = server("s1") | server("other", serf_members=5)

    expect(series, {"Server / Serf: alive": tile_text("5 of 5", Color.NONE)})


def test_one_client_has_its_own_values_and_no_claim_about_servers(expect):
    gauges = {"last_heartbeat_seconds": 0.75, "known_servers": 3, "num_allocations": 9}
    series = {f'nomad_agent_client_{name}{{nomad_cluster="prod", agent="c1"}}': value for name, value in gauges.items()}
    results = {
        "Client / Oldest heartbeat": 1,
        "Client / All allocations": 9,
        "Client / Known servers / B": 3,
        "Fleet / Clients ready": tile_text("1 of 1", Color.GOOD),
        "Fleet / Servers ready": NOT_MONITORED,
        "Server / State": SWITCHED_OFF,
    }

    expect(agent("c1", 1) | series | {f"nomad_cluster_clients{{{EAST}}}": 1}, results)


@pytest.mark.parametrize(
    ("fault", "results"),
    [
        ({f"nomad_cluster_jobs{{{EAST}}}": "1 stale"}, {"Fleet / Jobs OK": UNKNOWN}),
        ({f"nomad:region_agents:count{{{EAST}}}": "1 stale"}, {"Fleet / Alerts": NO_DATA}),
        ({f'up{{{EAST}, agent="c1"}}': 0}, {"Fleet / Allocated": NO_DATA}),
        (agent("c1", 0, role=""), {"Client / Ready": UNKNOWN}),
        (cluster("unknown", 3), {"Fleet / Control plane": list(BY_URGENCY).index("unknown")}),
        ({'nomad_exporter_poll_failing{source="jobs"}': 1}, {"Fleet / Jobs OK": UNKNOWN}),
        (
            dict.fromkeys(cluster("ok", 3, "b"), "1 stale"),
            {"Fleet / Control plane": list(BY_URGENCY).index("unknown"), "Cluster / Tolerance": {}},
        ),
    ],
    ids=["vanished", "no rules", "failing scrape", "silent", "unproven", "refused token", "dead exporter"],
)
def test_fault_of_the_monitoring_is_not_taken_for_a_choice(expect, fault, results):
    expect(FOLLOWER | fault, results, minute=2)


@pytest.mark.ci
@pytest.mark.parametrize("kind", BLIND, ids=lambda kind: kind.label)
def test_jobs_that_the_exporter_cannot_see_are_unknown(expect, kind):
    expect(FOLLOWER | problem(kind.label, "monitoring"), {"Fleet / Jobs OK": UNKNOWN, "Jobs / Down": GAP})


def test_autopilot_judges_each_server_under_its_name_in_gossip(expect):
    series = {
        f'nomad_agent_info{{{EAST}, agent="s2", member="s2.east", role="server"}}': 1,
        'nomad_agent_autopilot_server_healthy{nomad_cluster="prod", agent="s1", member="s2.east"}': 0,
    }

    expect(series, {"Server / Newest answers / Autopilot": {'{nomad_cluster="prod", agent="s2"}': 2}})
