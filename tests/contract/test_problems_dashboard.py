"""The tables of problems on the dashboards Fleet and Jobs: their rows, their order, and what they say without rows."""

import pytest

from tests.support.dashboards import assert_results, queries

QUERIES = {query.title.removeprefix("Nomad / "): query for query in queries()}

FLEET = QUERIES["Fleet / Problems / A"]
JOBS = QUERIES["Jobs / Problems of jobs / A"]

EAST = {"nomad_cluster": "prod", "nomad_region": "east"}


def selector(name, **labels):
    matchers = ", ".join(f'{label}="{value}"' for label, value in labels.items())
    return f"{name}{{{matchers}}}"


HEALTHY = {
    selector("nomad_exporter_agent_info", agent="s1"): 1,
    selector("nomad_cluster_state", **EAST, state="ok"): 1,
    selector("nomad_cluster_nodes", **EAST): 1,
    selector("nomad_cluster_jobs", **EAST): 1,
    selector("nomad_job_state", **EAST, nomad_job="api", condition="ok"): 1,
}

NEW_EXPORTER = {selector("nomad_exporter_build_info", version="0.10.0"): 1}
OLD_EXPORTER = {selector("nomad_exporter_build_info", version="0.3.0"): 1}
REGION_WITHOUT_JOBS = {selector("nomad_cluster_state", nomad_cluster="prod", nomad_region="west"): 1}


def problem(kind, fault, start=60, **labels):
    defaults = {**EAST, "instance": "a", "severity": "warning", "confirmed": "true", "summary": kind}
    return {selector("nomad_problem_start_timestamp_seconds", kind=kind, nomad_fault=fault, **defaults | labels): start}


def of_job(name, kind, fault, **labels):
    return problem(kind, fault, nomad_namespace="shop", nomad_job=name, **labels)


@pytest.fixture
def expect(tmp_path):
    """Assert that a table has exactly these rows, of which only the given labels are compared."""

    def check(query, series, rows):
        labels = ", ".join(rows[0])
        results = {selector("", **row): 1 for row in rows}
        assert_results(series, {f"count by ({labels}) ({query.expr})": results}, tmp_path)

    return check


@pytest.mark.parametrize("query", [FLEET, JOBS], ids=str)
@pytest.mark.parametrize(
    ("series", "text"),
    [
        (HEALTHY | OLD_EXPORTER, "No data"),
        (NEW_EXPORTER, "No data"),
        (HEALTHY | NEW_EXPORTER | OLD_EXPORTER, "Partly unknown"),
        (HEALTHY | NEW_EXPORTER | REGION_WITHOUT_JOBS, "Partly unknown"),
    ],
)
def test_empty_table_does_not_reassure_without_a_measurement(expect, query, series, text):
    expect(query, series, [{"summary": text}])


@pytest.mark.parametrize("query", [FLEET, JOBS], ids=str)
def test_empty_table_reassures_if_all_is_measured(expect, query):
    expect(query, HEALTHY | NEW_EXPORTER, [{"summary": "No problem was found"}])


def test_worst_group_comes_first_and_begins_with_its_cause(expect):
    in_order = [
        (problem("node_lost", "clients", agent="c1"), "1 2 prod east clients 1 warning c1"),
        (of_job("pay", "job_down", "clients", severity="critical"), "1 2 prod east clients 3 critical shop/pay"),
        (of_job("api", "job_degraded", "clients"), "1 2 prod east clients 4 warning shop/api"),
        (problem("client_silent", "clients", agent="c3"), "1 2 prod east clients 5 warning c3"),
        (of_job("web", "job_down", "job", severity="critical"), "1 3 prod east job 3 critical shop/web"),
        (problem("agent_silent", "servers", agent="s1"), "2 1 prod east servers 1 warning s1"),
        (problem("no_tolerance", "servers"), "2 1 prod east servers 2 warning east"),
        (of_job("cart", "job_down", "job"), "2 3 prod east job 3 warning shop/cart"),
        (problem("driver_unhealthy", "drivers", agent="c2", confirmed="false"), "3 2 prod east drivers 1 warning c2"),
    ]
    series = {name: start for each, _ in in_order for name, start in each.items()}
    keys = [key for _, key in in_order]

    assert keys == sorted(keys)
    expect(FLEET, series, [{"order": key} for key in keys])


@pytest.mark.parametrize(
    ("other_view", "shown"),
    [
        (of_job("web", "job_degraded", "job", instance="b", start=90, summary="later"), "job_degraded"),
        (of_job("web", "job_starting", "job", instance="b", start=90), "job_degraded"),
        (
            of_job("web", "job_degraded", "job", instance="b", start=30, confirmed="false", summary="new"),
            "job_degraded",
        ),
        (of_job("web", "job_down", "clients", instance="b", start=90), "job_down"),
    ],
)
def test_pair_has_one_row_for_a_job(expect, other_view, shown):
    expect(FLEET, of_job("web", "job_degraded", "job") | other_view, [{"problem": shown}])


def test_dead_client_has_one_row(expect):
    series = problem("node_lost", "clients", agent="c1") | problem("client_silent", "clients", agent="c1")

    expect(FLEET, series, [{"problem": "node_lost"}])


def test_exporter_that_is_cut_off_blames_nobody(expect):
    cut_off = problem("agent_silent", "servers", agent="s1", instance="b") | problem(
        "no_leader", "servers", instance="b"
    )
    seen = {selector("nomad_agent_ready", nomad_cluster="prod", agent="s1"): 1}

    expect(FLEET, HEALTHY | NEW_EXPORTER | seen | cut_off, [{"summary": "No problem was found"}])


def test_jobs_have_a_row_for_unknown_service_checks(expect):
    expect(JOBS, HEALTHY | NEW_EXPORTER | problem("checks_unknown", "monitoring"), [{"problem": "checks_unknown"}])


def test_jobs_have_only_the_shared_faults_that_affect_jobs(expect):
    series = (
        of_job("web", "job_down", "clients")
        | problem("node_lost", "clients", agent="c1")
        | problem("scheduling_stalled", "scheduler")
        | problem("node_lost", "clients", agent="c9", nomad_region="west")
        | problem("agent_silent", "servers", agent="s1")
    )

    expect(JOBS, series, [{"subject": "shop/web"}, {"subject": "c1"}, {"subject": "east"}])


@pytest.mark.parametrize(
    ("series", "dashboard"),
    [
        (problem("quorum_lost", "servers"), "cluster"),
        (problem("agent_silent", "servers", agent="s1"), "server"),
        (problem("agent_silent", "servers", agent="s1", nomad_region="unknown"), "exporter"),
        (problem("client_silent", "clients", agent="c1"), "client"),
        (problem("node_lost", "clients", agent="c1"), "cluster"),
        (problem("poll_failing", "monitoring", agent="c1"), "exporter"),
        (of_job("web", "job_down", "clients"), "jobs"),
    ],
)
def test_problem_links_to_the_dashboard_of_its_subject(expect, series, dashboard):
    expect(FLEET, series, [{"dashboard": dashboard}])


def test_since_is_the_start_of_the_problem(tmp_path):
    assert_results(problem("quorum_lost", "servers", start=60), {f"sum({FLEET.expr})": {"{}": 60_000}}, tmp_path)
