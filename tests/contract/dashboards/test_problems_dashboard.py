"""The tables of problems on the dashboards Fleet and Jobs: their rows, their order, and what they say without rows."""

import pytest

from nomad_exporter.agents.judge.reasons import LAST_RESORT, OUTAGE_RECOVERY_GUIDE
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.problems.kinds import Kind
from tests.contract.dashboards.problem_series import EAST, of_job, of_kind, problem, selector
from tests.support.dashboards import assert_results, queries, readings, with_letters

QUERIES = {query.title.removeprefix("Nomad / "): query.expr for query in readings()}

FLEET = "Fleet / Problems"
JOBS = "Jobs / Problems of jobs"

FLEET_ROWS = with_letters(
    {query.title[-1]: query for query in queries() if FLEET in query.title and '"subject"' in query.expr}
)
"""The rows of Fleet, each with the letter of its query, which decides its place among the rows of one severity."""

MISSING = "None found, but data is missing"


HEALTHY = {
    selector("nomad_exporter_agent_info", agent="s1"): 1,
    selector("nomad_cluster_state", **EAST, state="ok"): 1,
    selector("nomad_cluster_nodes", **EAST): 1,
    selector("nomad_cluster_jobs", **EAST, condition="unknown"): 0,
    selector("nomad_job_state", **EAST, nomad_job="api", condition="ok"): 1,
}

EXPORTER = {"nomad_exporter_build_info": 1}
REGION_WITHOUT_JOBS = {selector("nomad_cluster_state", nomad_cluster="prod", nomad_region="west"): 1}


@pytest.fixture
def expect(tmp_path):
    """Assert that a table has exactly these rows, of which only the given labels are compared."""

    def check(table, series, rows):
        labels = ", ".join(rows[0])
        results = {selector("", **row): 1 for row in rows}
        shown = f"{QUERIES[f'{table} / Since']} or {QUERIES[f'{table} / Summary']}"
        assert_results(series, {f"count by ({labels}) ({shown})": results}, tmp_path)

    return check


@pytest.mark.ci
@pytest.mark.parametrize("query", [FLEET, JOBS])
@pytest.mark.parametrize(
    ("series", "text"),
    [
        (EXPORTER, "No data"),
        (HEALTHY | EXPORTER | REGION_WITHOUT_JOBS, MISSING),
    ],
)
def test_empty_table_does_not_reassure_without_a_measurement(expect, query, series, text):
    expect(query, series, [{"summary": text}])


@pytest.mark.parametrize("query", [FLEET, JOBS])
def test_empty_table_reassures_if_all_is_measured(expect, query):
    expect(query, HEALTHY | EXPORTER, [{"summary": "No problem was found"}])


def test_cluster_of_one_server_lacks_no_data(expect):
    as_planned = {selector("nomad_cluster_state", **EAST, state="no_tolerance"): 1}

    expect(FLEET, HEALTHY | EXPORTER | as_planned, [{"summary": "No problem was found"}])


def test_causes_come_before_their_effects(tmp_path):
    in_order = [
        problem("quorum_lost", "servers"),
        problem("agent_silent", "servers", agent="s1"),
        problem("node_lost", "clients", agent="c1"),
        problem("scheduling_stalled", "scheduler"),
        of_job("pay", "job_down", "clients"),
        of_job("api", "job_degraded", "clients"),
        problem("agent_not_ready", "servers", agent="c3"),
        problem("poll_failing", "monitoring", agent="c2"),
    ]
    series = {name: position for position, each in enumerate(in_order) for name in each}
    results = {f'{{query="{letter}"}}': 1000 * position for position, letter in enumerate("BCEFGHKP")}

    assert_results(series, {f"sum by (query) ({FLEET_ROWS})": results}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize("fault", [FaultyPart.SERVERS, FaultyPart.MONITORING])
def test_every_kind_of_problem_has_one_row(tmp_path, fault):
    series = {}
    for kind in Kind:
        series |= of_kind(kind, fault)
    results = {f'{{kind="{kind.label}"}}': 1 for kind in Kind}

    assert_results(series, {f"count by (kind) ({FLEET_ROWS})": results}, tmp_path)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("other_view", "shown"),
    [
        (of_job("web", "job_degraded", "job", instance="b", start=90, summary="later"), "job_degraded"),
        (of_job("web", "job_starting", "job", instance="b", start=90), "job_degraded"),
        (of_job("web", "job_degraded", "job", instance="b", start=30, summary="earlier"), "earlier"),
        (of_job("web", "job_down", "clients", instance="b", start=90), "job_down"),
    ],
)
def test_pair_has_one_row_for_a_job(expect, other_view, shown):
    expect(FLEET, of_job("web", "job_degraded", "job") | other_view, [{"summary": shown}])


def test_cut_off_client_has_one_row(expect):
    lost = problem("node_lost", "clients", agent="c1", cause="servers_unreachable")
    not_ready = problem("agent_not_ready", "clients", agent="c1", cause="servers_unreachable")

    expect(FLEET, lost | not_ready, [{"summary": "node_lost"}])


def test_dead_client_has_one_row(expect):
    series = problem("node_lost", "clients", agent="c1") | problem("client_silent", "clients", agent="c1")

    expect(FLEET, series, [{"summary": "node_lost"}])


def test_exporter_that_is_cut_off_blames_nobody(expect):
    cut_off = problem("agent_silent", "servers", agent="s1", instance="b") | problem(
        "no_leader", "servers", instance="b"
    )
    cut_off |= problem("jobs_unread", "monitoring", instance="b", nomad_region="unknown")
    seen = {selector("nomad_agent_ready", nomad_cluster="prod", agent="s1"): 1}

    expect(FLEET, HEALTHY | EXPORTER | seen | cut_off, [{"summary": "No problem was found"}])


def test_jobs_have_a_row_for_unknown_service_checks(expect):
    expect(JOBS, HEALTHY | EXPORTER | problem("checks_unknown", "monitoring"), [{"summary": "checks_unknown"}])


def test_jobs_have_only_the_shared_faults_that_affect_jobs(expect):
    series = (
        of_job("web", "job_down", "clients")
        | problem("node_lost", "clients", agent="c1")
        | problem("scheduling_stalled", "scheduler")
        | problem("node_lost", "clients", agent="c9", nomad_region="west")
        | problem("agent_silent", "servers", agent="s1")
    )

    expect(JOBS, series, [{"subject": "shop/web"}, {"subject": "c1"}, {"subject": "east"}])


@pytest.mark.ci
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


@pytest.mark.parametrize(("scraped", "rows"), [("1 1 0 0", {'{subject="a:9441"}': 60_000}), ("1x3", {})])
def test_dead_exporter_is_named_with_its_last_scrape(tmp_path, scraped, rows):
    series = {
        selector("up", instance="a:9441"): scraped,
        selector("up", instance="another-program"): "0x3",
        selector("up", instance="a:9441", service="another-program"): "0x3",
        selector("nomad_exporter_build_info", instance="a:9441", version="2", pythonversion="3"): (
            scraped.replace("0 0", "stale")
        ),
        selector("nomad_cluster_state", **EAST, instance="a:9441", state="ok"): "1 1 stale",
        selector("nomad_cluster_clients", **EAST, instance="a:9441", state="ready"): "0 0 stale",
    }

    assert_results(series, {f"sum by (subject) ({FLEET_ROWS})": rows}, tmp_path, minute=3)


def test_server_that_lags_gets_the_runbook_of_its_cause(expect):
    lagging = problem("agent_not_ready", "servers", agent="s1", cause="raft_apply_lag")

    expect(FLEET, lagging, [{"kind": "raft_apply_lag"}])


@pytest.mark.parametrize("table", [FLEET, JOBS])
def test_remedy_loses_only_its_url(expect, table):
    lost = problem("quorum_lost", "servers", remedy=f"Do not restart s2. {LAST_RESORT} First look: nomad")
    advice = LAST_RESORT.replace(f" ({OUTAGE_RECOVERY_GUIDE})", "")

    expect(table, lost, [{"remedy": f"Do not restart s2. {advice} First look: nomad"}])


@pytest.mark.parametrize(
    ("jobs", "shown"), [("a/a, a/b, a/c, a/d.", "a/a, a/b, a/c, a/d."), ("a, b, c, d, e and 9 more.", "a, b, c, d, …")]
)
def test_summary_keeps_its_cause_and_the_first_of_its_jobs(expect, jobs, shown):
    cause = "Client c1 is lost: it is down, and was not drained. Jobs that are down because of this:"

    expect(
        FLEET, problem("node_lost", "clients", agent="c1", summary=f"{cause} {jobs}"), [{"summary": f"{cause} {shown}"}]
    )


@pytest.mark.parametrize("table", [FLEET, JOBS])
def test_old_series_with_fewer_jobs_fails_no_query(expect, table):
    summary = "Jobs that are down because of this: a, b, c, d, e"
    old = problem("node_lost", "clients", agent="c1", summary=f"{summary}.")
    new = problem("node_lost", "clients", agent="c1", summary=f"{summary}, f.")

    expect(table, old | new | of_job("a", "job_down", "clients"), [{"subject": "c1"}, {"subject": "shop/a"}])


def test_since_is_the_start_of_the_problem(tmp_path):
    assert_results(problem("quorum_lost", "servers", start=60), {f"sum({FLEET_ROWS})": {"{}": 60_000}}, tmp_path)
