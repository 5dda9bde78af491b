"""The panels of Nomad's telemetry on the demo's Prometheus, while one job does not fit and another one crashes."""

import time
from pathlib import Path

import pytest

from tests.support.dashboards import FILES, SERVER_TELEMETRY, WORKLOAD_BOARDS, expand, load, readings, select_all
from tests.support.demo import running_demo
from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually, eventually_equal
from tools.dashboards.shared.jobs import UNKNOWN_JOBS

pytestmark = [pytest.mark.full, pytest.mark.alone, pytest.mark.timeout(300)]

QUERIES = {
    str(each): each
    for each in readings()
    if each.title.startswith((*WORKLOAD_BOARDS, *SERVER_TELEMETRY)) and "annotation" not in str(each)
}

OF_ENDED_RUNS = ("Nomad / Jobs / Periodic jobs / Last success", "Nomad / Jobs / Periodic jobs / Last failure")
"""Queries that have a result only after a minute. contract/test_jobs_dashboard.py tests them without waiting."""

OF_OTHER_FAULTS = (
    *("/ Summary", "Deployments / B", "Deployments / C", "Deployments / D", "/ Lacking memory"),
    *("CPU allocated / B", "Memory allocated / B", "Most free memory on one client / B"),
    *(f"Problems over time / {letter}" for letter in "BCEF"),
)
"""The ends of the titles of queries that need an empty table, or other faults, such as jobs that cannot be read."""

OPTIONAL = {"state", "status", "version", "agent"}
"""Labels that only one query of a table or only some rows have. Every query must have the others, which join rows."""


@pytest.fixture(scope="module")
def prometheus():
    require_tool("prometheus")
    with running_demo("--prometheus", "--pace", "3", "--tls", "--verify-https-client") as demo:
        started = Prometheus(demo.prometheus, Path(), 6)
        eventually(lambda: started.query("nomad:allocations:count"), 3 * PATIENCE)
        eventually(lambda: started.query("nomad_cluster_jobs offset 2s"))  # For the column Since.
        for fault in ("run-big-job", "run-crashing-job"):
            assert demo.do("s1.global", fault).ok
        eventually(lambda: started.query('ALERTS{alertname="NomadTaskRestarting"}'), 3 * PATIENCE)
        yield started


def expr(prometheus, title, **fixed):
    [board] = [board for board in map(load, FILES) if board["title"] == QUERIES[title].board]
    # The demo is 60 times as fast, but only its rules know that.
    query = QUERIES[title].expr.replace("offset 10m", "offset 10s")
    return expand(query, select_all(board, prometheus, **fixed))


@pytest.mark.parametrize(
    "title", [title for title in QUERIES if not title.endswith((*OF_ENDED_RUNS, *OF_OTHER_FAULTS))]
)
def test_query_returns_series_that_its_panel_can_show(prometheus, title):
    def series():
        return prometheus.series(expr(prometheus, title), time.time() - 120, time.time())

    eventually(series)
    query, found = QUERIES[title], series()
    if "/ Problems of jobs /" in title:
        assert all({"subject", "dashboard", "summary"} <= labels.keys() for labels in found)
    elif "/ Minutes down, by job and cause /" in title:
        # The minutes before the start of the demo are in a row about the whole region.
        of_region = query.columns - {"nomad_namespace", "nomad_job"}
        assert all(set(labels) == (of_region if labels["cause"] == UNKNOWN_JOBS else query.columns) for labels in found)
    elif query.columns:
        assert all(query.columns - OPTIONAL <= labels.keys() <= query.columns for labels in found)
    else:
        assert len({query.name(labels) for labels in found}) == len(found), "two lines have one name"


@pytest.mark.parametrize(
    ("title", "selected", "number"),
    [
        ("Jobs / Down", {"nomad_job": "too-big|web"}, 1),
        ("Jobs / Down", {"nomad_namespace": "shop"}, 0),
        ("Jobs / The exporter reads the jobs", {}, 0),
        ("Jobs / Jobs without a place", {}, 1),
        ("Jobs / Jobs without a place", {"nomad_job": "web"}, 0),
        ("Jobs / Failed recently", {}, 1),
        ("Jobs / Failed recently", {"nomad_job": "web|report"}, 0),
        ("Jobs / Restarting tasks", {}, 2),
        ("Jobs / Without telemetry", {}, 0),
        ("Node / Restarting tasks", {}, 2),
        ("Node / Worst machine", {}, 0),
    ],
    ids=str,
)
def test_first_row_counts_what_does_not_run(prometheus, title, selected, number):
    eventually_equal(lambda: prometheus.query(expr(prometheus, f"Nomad / {title}", **selected)), [(number,)])


def test_only_jobs_with_a_problem_need_attention(prometheus):
    queued = expr(prometheus, "Nomad / Jobs / Jobs with queued, failed or restarting allocations / Queued")

    eventually_equal(lambda: prometheus.query(queued, "nomad_job"), [("too-big", 1)])


def test_job_that_does_not_fit_has_downtime_with_its_cause(prometheus):
    minutes = expr(prometheus, "Nomad / Jobs / Minutes down, by job and cause / Minutes", nomad_job="too-big|web")
    causes = f'group by (nomad_job, cause) ({minutes}) and on (cause) nomad_job_cause{{cause!="unknown"}}'

    eventually_equal(lambda: prometheus.query(causes, "nomad_job", "cause"), [("too-big", "no_cpu", 1)])


def test_only_the_restarting_allocation_stays_pending_after_the_deployment_has_failed(prometheus):
    deployments = expr(prometheus, "Nomad / Jobs / Deployments / A", nomad_job="crashes")
    pending = expr(prometheus, "Nomad / Node / Pending allocations")

    eventually_equal(
        lambda: prometheus.query(f"count by (status) ({deployments})", "status"), [("failed", 1)], 3 * PATIENCE
    )
    eventually_equal(lambda: prometheus.query(pending), [(1,)])
