"""What the dashboards' queries return during an outage, and when some or all of the data is missing."""

import pytest

from tests.contract.dashboards.cluster_series import EAST, HEALTHY, agent
from tests.contract.dashboards.expected import UNKNOWN, summary
from tests.support import telemetry
from tests.support.dashboards import GAP, assert_results, readings_by_title, tile_text
from tools.dashboards.minimal import NOTE
from tools.dashboards.node import MACHINE_STATES
from tools.dashboards.shared.clusters import BY_URGENCY
from tools.dashboards.shared.problem_timeline import STATES
from tools.dashboards.states import CLUSTER_STATES, SERVER_STATES, Color

QUERIES = readings_by_title()

WEST = 'nomad_cluster="prod", nomad_region="west"'
WEB = f'{EAST}, nomad_namespace="shop", nomad_job="web"'
C1 = 'nomad_cluster="prod", agent="c1"'


CLUSTERS = "Fleet / Clusters, the worst first"


def control_plane(state):
    return {f"{CLUSTERS} / Control plane": {f"{{{EAST}}}": list(BY_URGENCY).index(state)}}


@pytest.mark.ci
def test_without_any_series_every_panel_says_no_data(expect):
    results = {title: summary("No data") if title.endswith("/ Summary") else {} for title in QUERIES}
    results |= {
        title: tile_text("No data", Color.UNKNOWN) for title, query in QUERIES.items() if "# Text:" in query.expr
    }
    # For an empty timeline, Grafana would not show our text, so the strip has grey lines.
    grey = list(STATES).index("unknown")
    results |= {f"Fleet / Servers, clients and jobs over time / {letter}": grey for letter in "BC"}

    expect({}, results)


def test_healthy_cluster_is_said_to_be_healthy(expect):
    results = {
        **control_plane("ok"),
        "Cluster / Jobs down": {"{}": 0},
        "Cluster / Agents that are not ready / Summary": summary("All monitored agents are ready"),
        "Client / Clients that were not ready / A": {},
        "Client / Clients that were not ready / B": {"{}": 1},
    }

    expect(HEALTHY | agent("c1", 1) | {f'nomad_cluster_clients{{{EAST}, state="ready"}}': 1}, results)


@pytest.mark.parametrize(("filters", "shown"), [(["A", "B", "B"], 10), (["", ""], 5)])
def test_clients_of_exporters_are_added_only_if_their_filters_differ(expect, filters, shown):
    series = {}
    for instance, expression in enumerate(filters):
        labels = f'{EAST}, instance="{instance}"'
        series[f'nomad_cluster_clients{{{labels}, state="ready"}}'] = 5
        series[f'nomad_exporter_discovery_clients{{{labels}, filter="{expression}", selected="true"}}'] = 5

    expect(series, {"Cluster / Clients / A": {'{state="ready"}': shown}})


@pytest.mark.parametrize(("up", "not_scraped"), [(1, 0), (0, 1)])
def test_other_service_with_the_job_and_instance_of_the_exporter_is_not_counted(expect, up, not_scraped):
    series = {
        'nomad_exporter_build_info{service="exporter", version="2", pythonversion="3"}': 1,
        'up{service="exporter"}': up,
        'up{service="other"}': 0,
    }

    expect(series, {"Exporter / Not scraped": not_scraped})


def test_exporter_is_counted_although_relabelling_has_given_its_series_a_label_that_up_lacks(expect):
    expect({'nomad_exporter_build_info{added="1"}': 1, "up": 0}, {"Exporter / Not scraped": 1})


def test_no_alert_is_good_news_only_if_the_rules_are_loaded(expect):
    scraped = {"nomad_exporter_build_info": 1}
    recorded = {f"nomad:region_agents:count{{{EAST}}}": 3}

    expect(
        scraped,
        {"Fleet / Firing alerts / Summary": summary("No data"), "Fleet / Alerts": tile_text("No data", Color.UNKNOWN)},
    )
    expect(scraped | recorded, {"Fleet / Firing alerts / Summary": summary("No alert is firing")})


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fault", "column"),
    [
        (f'nomad_job_state{{{WEB}, condition="down"}}', "Jobs down"),
        (f'nomad_job_state{{{WEB}, condition="starting"}}', "Jobs down"),
        (f'nomad_job_state{{{WEB}, condition="degraded"}}', "Impaired"),
        (f'nomad_node_condition{{{EAST}, condition="lost"}}', "Lost"),
        (f'ALERTS{{{EAST}, alertname="NomadAclOff", alertstate="firing", severity="critical"}}', "Alerts"),
        (f'ALERTS{{{EAST}, alertname="NomadAclOff", alertstate="firing", severity="my-own"}}', "Alerts"),
    ],
)
def test_row_of_a_cluster_counts_its_fault(expect, fault, column):
    expect(HEALTHY | {fault: 1}, {f"{CLUSTERS} / {column}": {f"{{{EAST}}}": 1}})


def test_row_of_a_cluster_has_no_zero_without_a_measurement(expect):
    unread = {f'nomad_cluster_jobs{{{EAST}, condition="unknown"}}': 1}

    expect(HEALTHY | unread, {f"{CLUSTERS} / Jobs down": {}, f"{CLUSTERS} / Alerts": {}})


def test_region_without_data_spoils_a_zero_but_hides_no_problem(expect):
    series = HEALTHY | {f"nomad_cluster_state{{{WEST}}}": 1, f'nomad_job_state{{{WEB}, condition="faulty"}}': 1}

    expect(series, {"Cluster / Jobs down": {"{}": GAP}, "Fleet / Jobs OK": tile_text("1 of 2", Color.WARNING)})


def test_cluster_whose_exporter_is_gone_stays_in_the_fleet(expect):
    series = {f"nomad_cluster_quorum_size{{{EAST}}}": 2, 'nomad_agent_ready{nomad_cluster="other"}': "1x30"}

    expect(
        HEALTHY | series,
        {**control_plane("unknown"), "Fleet / Servers ready": UNKNOWN, "Fleet / Clients ready": UNKNOWN},
        minute=30,
    )


def test_missing_leader_is_named_and_not_replaced_by_that_of_another_cluster(expect):
    east = HEALTHY | {f"nomad_cluster_has_leader{{{EAST}}}": 0}
    west = {f"nomad_cluster_state{{{WEST}}}": 1, f'nomad_cluster_leader_info{{{WEST}, agent="s1"}}': 1}

    expect(east, {"Cluster / Leader": tile_text("None known", Color.BAD)})
    expect(east | west, {"Cluster / Leader": tile_text("Several clusters", Color.BAD)})


def test_client_is_not_shown_as_a_server_that_is_safe_to_stop(expect):
    expect(agent("c1", 0), {"Server / Servers / Summary": summary("No data"), "Server / Servers / Safe to stop": {}})
    expect(
        agent("c1", 1, "server"),
        {"Server / Servers / Safe to stop": {f"{{{C1}}}": 0}, "Client / Ready": tile_text("Not monitored", Color.NONE)},
    )


@pytest.mark.parametrize(("role", "dashboard"), [("server", "server"), ("client", "client"), ("", "exporter")])
def test_agent_links_to_the_dashboard_of_its_role(expect, role, dashboard):
    results = {
        "Cluster / Agents that are not ready / State": {f"{{{C1}}}": 3},
        "Cluster / Agents that are not ready / D": {f'{{{C1}, dashboard="{dashboard}"}}': 1},
    }

    expect(agent("c1", 0, role), results)


def test_agent_without_a_role_may_be_a_dead_client(expect):
    expect(agent("c1", 1) | agent("c2", 0, role=""), {"Client / Ready": UNKNOWN})


def test_dead_client_is_named_with_the_time_at_which_it_was_last_ready(expect):
    results = {
        "Client / Clients, the worst first / Since": {f"{{{C1}}}": 120_000},
        "Client / Clients that were not ready / A": {f"{{{C1}}}": 3},
    }

    expect(agent("c1", "1 0 1 0 0") | agent("c2", "1x4"), results, minute=4)


def test_client_that_died_before_the_selected_time_has_the_start_of_its_problem(expect):
    problem = {f'nomad_problem_start_timestamp_seconds{{{C1}, kind="client_silent"}}': 7}

    expect(agent("c1", 0) | problem, {"Client / Clients, the worst first / Since": {f"{{{C1}}}": 7000}})


def test_dead_leader_is_not_drawn_as_a_leader(expect):
    former_state = {f'nomad_agent_raft_state{{{C1}, state="Leader"}}': 1}

    expect(agent("c1", 0, "server") | former_state, {"Server / Raft state / A": {f"{{{C1}}}": len(SERVER_STATES)}})


@pytest.mark.parametrize(
    ("state", "exporter", "shown"),
    [
        ("quorum_lost", "a", "quorum_lost"),
        ("quorum_lost", "b", "quorum_lost"),
        ("ok", "a", "unknown"),
        ("ok", "b", "ok"),
    ],
)
def test_unknown_state_in_the_same_step_hides_no_fault(expect, state, exporter, shown):
    series = {
        f'nomad_cluster_state{{{EAST}, instance="a", state="unknown"}}': 1,
        f'nomad_cluster_state{{{EAST}, instance="{exporter}", state="{state}"}}': 1,
    }

    expect(series, {"Cluster / State of each cluster / A": {f"{{{EAST}}}": list(CLUSTER_STATES).index(shown)}})


@pytest.mark.parametrize("labels", ['member="s2.east"', 'member="ip-10.east", agent="s2"'])
def test_alert_names_a_server_without_its_region(expect, labels):
    alert = f'ALERTS{{alertname="NomadX", alertstate="firing", severity="critical", {labels}}}'
    results = {
        "Fleet / Firing alerts / Severity": {'{alertname="NomadX", subject="s2"}': 2},
        "Fleet / Alerts": tile_text("1 (1 critical)", Color.BAD),
    }

    expect({alert: 1}, results)


def test_exporter_on_a_healthy_node_does_not_hide_a_dead_client(expect):
    counts = {("a", "not_live"): 1, ("b", "not_live"): 0, ("b", "ready"): 1}
    series = {
        f'nomad_cluster_clients{{{EAST}, instance="{instance}", state="{state}"}}': count
        for (instance, state), count in counts.items()
    }

    expect(series | agent("c1", 0) | agent("c2", 1, instance="b"), {"Cluster / Unready clients": {f"{{{EAST}}}": 1}})


@pytest.mark.parametrize(("age", "shown"), [(5, 0), (20, 0), (32, 12)])
def test_heartbeat_is_late_only_after_its_ttl(expect, age, shown):
    labels = f'{C1}, instance="a"'
    heartbeat = {
        f"nomad_agent_client_last_heartbeat_seconds{{{labels}}}": age,
        f"nomad_agent_client_heartbeat_ttl_seconds{{{labels}}}": 20,
    }

    expect(agent("c1", 1) | heartbeat, {"Client / Lateness of heartbeats / A": {f"{{{C1}}}": shown}})


def minimal_client(name):
    """Return the series of a ready client with ``--web.minimal-client-metrics``."""
    return {series: value for series, value in agent(name, 1).items() if "safe_to_stop" not in series}


def test_number_about_some_clients_does_not_stand_for_those_with_minimal_metrics(expect):
    labels = 'nomad_cluster="prod", agent="s1", instance="a"'
    with_both_roles = {
        **agent("s1", 1, role="server,client"),
        f"nomad_agent_client_known_servers{{{labels}}}": 3,
    }
    known_servers = "Client / Fewest known servers"

    expect(with_both_roles, {known_servers: {"{}": 3}, "Exporter / Polls / B": {}})
    expect({**with_both_roles, **minimal_client("c1")}, {known_servers: {"{}": -1}})


def test_client_with_minimal_metrics_is_counted_and_noted(expect):
    results = {
        "Client / Ready": tile_text("1 of 1", Color.GOOD),
        "Exporter / With errors": {"{}": 0},
        "Exporter / Failing polls / Summary": summary("No poll is failing"),
        **{title: {"{}": 1} for title, query in QUERIES.items() if query.names == NOTE},
    }

    expect(minimal_client("c1"), results)


def test_tasks_of_a_real_client_have_their_memory_and_cpu(tmp_path):
    first, *others = (
        QUERIES[f"Node / Tasks, the nearest to their limit first / {column}"].expr
        for column in ("Memory", "Memory %", "Limit %", "CPU")
    )
    results = {f"count({other}) / count({first})": {"{}": 1} for other in others}

    assert_results(telemetry.scraped("workloads/client", "c1"), results, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("is_live", "conditions", "state"),
    [
        (0, ["lost"], "lost"),
        (1, ["disconnected"], "disconnected"),
        (0, [], "not_live"),
        (0, ["drained"], "unknown"),
        (1, ["ready"], "unknown"),
        (1, ["lost", "ready"], "unknown"),
    ],
)
def test_machine_without_telemetry_says_why(expect, is_live, conditions, state):
    nodes = {f'nomad_node_condition{{{C1}, condition="{name}", instance="{name}"}}': 1 for name in conditions}
    number = list(MACHINE_STATES).index(state)
    results = {"Node / Worst machine": {"{}": number}, "Node / Nodes, the worst first / Machine": {f"{{{C1}}}": number}}

    expect(agent("c1", is_live) | nodes, results)
