"""The panels about the state of jobs: what they show for a pair of exporters, and when jobs are not monitored."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from nomad_exporter.jobs.conditions import Condition
from tests.support.dashboards import GAP, assert_results, readings
from tools.dashboards.job_state import COVERAGE_STATES
from tools.dashboards.shared.jobs import CONDITIONS, NOT_ACTIVE, PROBLEMS, RANKS, UNKNOWN_JOBS, WITHOUT_RESULT

Series = Mapping[str, float]
"""Values by the name and the labels of their series."""

Expect = Callable[[Series, Mapping[str, Series]], None]

QUERIES = {query.title.removeprefix("Nomad / Jobs / "): query.expr for query in readings()}

PROBLEM_TILES = [CONDITIONS[condition].text for condition in PROBLEMS]
CHECK_FAILS = "State of all jobs / Check fails"
CHECK_UNKNOWN = "State of all jobs / Check unknown"

REGION = 'nomad_cluster="prod", nomad_region="global"'
WEB = f'{REGION}, nomad_namespace="shop", nomad_job="web"'
CLUSTER_STATE = {f'nomad_cluster_state{{{REGION}, instance="a", state="ok"}}': 1}


@pytest.fixture
def expect(expect: Expect) -> Expect:
    """Look up the titles on the dashboard Jobs."""

    def check(series: Series, results: Mapping[str, Series]) -> None:
        expect(series, {f"Jobs / {title}": samples for title, samples in results.items()})

    return check


def view(instance: str, state: str, condition: str, running: int) -> dict[str, int]:
    """Return what one exporter says about a service that should run three allocations."""
    job = f'{WEB}, instance="{instance}"'
    return {
        f'nomad_cluster_state{{{REGION}, instance="{instance}"}}': 1,
        f'nomad_cluster_jobs{{{REGION}, instance="{instance}", condition="unknown"}}': 0,
        f'nomad_cluster_jobs{{{REGION}, instance="{instance}", condition="{condition}"}}': 1,
        f'nomad_job_state{{{job}, state="{state}", condition="{condition}"}}': 1,
        f'nomad_job_allocations_running{{{job}, task_group="app"}}': running,
        f'nomad_job_allocations_wanted{{{job}, task_group="app"}}': 3,
    }


def tiles(only: str) -> dict[str, Series]:
    """Return the results of the tiles if the tile with the title ``only`` counts one job."""
    return {title: {"{}": int(title == only)} for title in (*PROBLEM_TILES, "OK")}


def all_known(answer: str) -> dict[str, Series]:
    return {"The exporter reads the jobs": {"{}": list(COVERAGE_STATES).index(answer)}}


def test_pair_counts_a_job_once_in_its_worst_condition(expect: Expect) -> None:
    expect(
        view("a", "partly_running", "degraded", 2) | view("b", "given_up", "down", 0),
        {
            **tiles("Down"),
            **all_known("Yes"),
            "State of all jobs / Condition": {f'{{{WEB}, state="given_up"}}': RANKS[Condition.DOWN]},
            "State of all jobs / Running": {f"{{{WEB}}}": 0},
            "State of all jobs / Wanted": {f"{{{WEB}}}": 3},
            "Allocations of services / B": {"{}": 3},
            "Jobs with a problem / B": {"{}": 1},
            "Jobs with a problem / D": {"{}": 0},
        },
    )


def test_exporter_that_has_not_read_a_job_adds_nothing(expect: Expect) -> None:
    expect(
        view("a", "running", "ok", 3) | view("b", "unread", "unknown", 3),
        {**tiles("OK"), "State of all jobs / Condition": {f'{{{WEB}, state="running"}}': RANKS[Condition.OK]}},
    )


@pytest.mark.parametrize(("state", "shown"), [("scheduled", WITHOUT_RESULT), ("stopped", NOT_ACTIVE)])
def test_job_that_the_status_page_does_not_count_is_not_ok(expect: Expect, state: str, shown: str) -> None:
    expect(
        view("a", state, "ok", 0),
        {"OK": {"{}": 0}, "State of all jobs / Condition": {f'{{{WEB}, state="{state}"}}': RANKS[shown]}},
    )


def checks(instance: str, group: str, *, failing: int, unknown: int) -> dict[str, int]:
    """Return what one exporter says about the service checks of a task group."""
    labels = f'{WEB}, instance="{instance}", task_group="{group}"'
    return {
        f"nomad_job_allocations_failing_checks{{{labels}}}": failing,
        f"nomad_job_allocations_unknown_checks{{{labels}}}": unknown,
    }


def test_checks_of_all_task_groups_count_as_the_exporter_that_knows_them_reports(expect: Expect) -> None:
    expect(
        view("a", "checks_failing", "degraded", 3)
        | checks("a", "app", failing=2, unknown=0)
        | checks("a", "cache", failing=1, unknown=1)
        | checks("b", "app", failing=0, unknown=3)
        | checks("b", "cache", failing=1, unknown=1),
        {
            # With unknown results of checks, a count of 0 proves nothing.
            **{title: {"{}": GAP} for title in PROBLEM_TILES},
            "Degraded": {"{}": 1},
            "OK": {"{}": 0},
            "State of all jobs / Condition": {f'{{{WEB}, state="checks_failing"}}': RANKS[Condition.DEGRADED]},
            CHECK_FAILS: {f"{{{WEB}}}": 3},
            CHECK_UNKNOWN: {f"{{{WEB}}}": 1},
        },
    )


def test_nightly_job_that_has_not_run_is_not_ok(expect: Expect) -> None:
    periodic = {f'nomad_job_info{{{WEB}, kind="periodic"}}': 1}

    expect(
        view("a", "scheduled", "ok", 0) | periodic, {"Periodic jobs / Condition": {f"{{{WEB}}}": RANKS[WITHOUT_RESULT]}}
    )


def test_job_without_monitored_checks_has_no_count_of_checks(expect: Expect) -> None:
    expect(view("a", "running", "ok", 3), {CHECK_FAILS: {}, CHECK_UNKNOWN: {}})


def test_unknown_checks_do_not_prove_that_no_job_is_down(expect: Expect) -> None:
    problem = {f'nomad_problem_start_timestamp_seconds{{{REGION}, kind="checks_unknown"}}': 60}

    expect(view("a", "running", "ok", 3) | problem, {"Down": {"{}": GAP}, **all_known("No: checks are unknown")})


def test_unread_jobs_do_not_prove_that_no_job_is_down(expect: Expect) -> None:
    expect(view("a", "unread", "unknown", 0), {"Down": {"{}": GAP}, "OK": {}, **all_known("No: some jobs are unknown")})


@pytest.mark.parametrize(("has_leader", "answer"), [(1, "No: a region is not read"), (0, "No: a region has no leader")])
def test_region_without_a_list_of_jobs_is_shown_as_unknown(expect: Expect, has_leader: int, answer: str) -> None:
    row = {f"{{{REGION}}}": RANKS[UNKNOWN_JOBS]}

    expect(
        {**CLUSTER_STATE, f"nomad_cluster_has_leader{{{REGION}}}": has_leader},
        {
            **{title: {"{}": GAP} for title in PROBLEM_TILES},
            **{title: {} for title in ("OK", "Jobs with a problem / B", "Allocations of services / A")},
            **all_known(answer),
            "State of all jobs / Condition": row,
            "Periodic jobs / Condition": row,
            "Deployments / C": {f'{{{REGION}, status="{UNKNOWN_JOBS}"}}': 1},
            "Jobs with a problem / A": {"{}": 1},
        },
    )


def test_monitored_region_without_jobs_has_none_that_is_down(expect: Expect) -> None:
    expect(
        {**CLUSTER_STATE, f'nomad_cluster_jobs{{{REGION}, condition="unknown"}}': 0},
        {"Down": {"{}": 0}, **all_known("Yes")},
    )


def test_last_results_of_a_periodic_job_are_the_newest_that_an_exporter_knows(expect: Expect) -> None:
    launches = {("a", "success"): 100, ("b", "success"): 160, ("a", "failure"): 220}
    name = "nomad_job_periodic_last_result_timestamp_seconds"
    series = {
        f'{name}{{{WEB}, instance="{instance}", result="{result}"}}': seconds
        for (instance, result), seconds in launches.items()
    }

    expect(
        series,
        {
            "Periodic jobs / Last success": {f"{{{WEB}}}": 160_000},
            "Periodic jobs / Last failure": {f"{{{WEB}}}": 220_000},
        },
    )


def test_namespace_without_read_job_does_not_seem_free_of_deployments(expect: Expect) -> None:
    shop = f'{REGION}, nomad_namespace="shop"'

    expect(
        {**view("a", "running", "ok", 3), f'nomad_cluster_jobs_capability{{{shop}, capability="read-job"}}': 0},
        {"Deployments / B": {f'{{{shop}, status="needs read-job"}}': 0}, "Deployments / Summary": {}},
    )


@pytest.mark.ci
@pytest.mark.parametrize(("mebibytes", "shown"), [(512, {f"{{{WEB}}}": 512}), (0, {}), (-512, {})])
def test_only_a_real_lack_of_memory_adds_a_row(expect: Expect, mebibytes: int, shown: Series) -> None:
    leader = {f"nomad_nomad_{name}{{{REGION}}}": 1 for name in ("heartbeat_active", "job_status_running")}
    lack = {f'nomad_nomad_blocked_evals_job_memory{{{REGION}, namespace="shop", exported_job="web"}}': mebibytes}

    expect(leader | lack, {"Jobs with queued, failed or restarting allocations / Lacking memory": shown})


@pytest.mark.parametrize("name", ["web", "Storefront"])
def test_task_is_listed_once_under_the_id_of_its_job(expect: Expect, name: str) -> None:
    task = f'{REGION}, namespace="shop", exported_job="{name}"'
    series = {
        f"nomad_client_allocs_memory_rss{{{task}}}": 10,
        f"nomad_client_allocs_memory_allocated{{{task}}}": 40,
        f"nomad_client_allocs_cpu_total_ticks{{{task}}}": 2,
        f'nomad:task_restarts:increase{{{task}, nomad_namespace="shop", nomad_job="{name}"}}': 1,
        f'nomad:job_alias:info{{{WEB}, namespace="shop", exported_job="Storefront"}}': 1,
    }
    row = '{nomad_cluster="prod", namespace="shop", nomad_job="web"}'

    expect(
        series,
        {
            "Tasks, the nearest to their limit first / Memory": {row: 10},
            "Tasks, the nearest to their limit first / Memory %": {row: 0.25},
            "Tasks, the nearest to their limit first / Limit %": {row: 0.25},
            "Tasks, the nearest to their limit first / CPU": {row: 2e6},
            "Restarts of tasks / Restarts": {row.replace("namespace", "nomad_namespace"): 1},
        },
    )


@pytest.mark.parametrize("name", ["web", "web/periodic-1", "Storefront"])
def test_usage_is_that_of_the_selected_job_even_if_it_is_scraped_twice(name: str, tmp_path: Path) -> None:
    cpu = {"cpu_total_ticks": 2, "cpu_allocated": 5}
    tasks = {
        (name, "a1"): {"memory_rss": 10, "memory_usage": 99, "memory_allocated": 20, "memory_max_allocated": 40},
        (name, "a2"): {"memory_rss": 0, "memory_usage": 5, "memory_allocated": 20},
        ("other", "a3"): {"memory_rss": 500, "memory_allocated": 900},
    }
    series = {f'nomad:job_alias:info{{{WEB}, namespace="shop", exported_job="Storefront"}}': 1}
    for (job, allocation), memory in tasks.items():
        for scrape_job in ("agents", "twice"):
            labels = f'{REGION}, namespace="shop", exported_job="{job}", alloc_id="{allocation}", job="{scrape_job}"'
            series |= {f"nomad_client_allocs_{metric}{{{labels}}}": value for metric, value in (cpu | memory).items()}
    lines = {("CPU", "A"): 4e6, ("CPU", "B"): 10e6, ("Memory", "A"): 15, ("Memory", "B"): 60}
    results = {
        QUERIES[f"{graph} of the selected jobs / {letter}"].replace("$nomad_job", "web"): {"{}": value}
        for (graph, letter), value in lines.items()
    }

    assert_results(series, results, tmp_path)


@pytest.mark.parametrize(("restarts", "shown"), [(1, GAP), (2, 1)])
def test_crash_loop_is_counted_beside_a_client_without_telemetry(expect: Expect, restarts: int, shown: float) -> None:
    dead = f'{REGION}, agent="c2", role="client"'
    series = {
        f"nomad_agent_info{{{dead}}}": 1,
        f"nomad_exporter_agent_info{{{dead}}}": 1,
        f'nomad:task_restarts:increase{{{WEB}, agent="c1", alloc_id="a1"}}': restarts,
    }

    expect(series, {"Restarting tasks": {"{}": shown}})
