"""The panels about the state of jobs: what they show for a pair of exporters, and when jobs are not monitored."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from nomad_exporter.jobs.judge.states import Condition
from tests.support.dashboards import assert_results, queries
from tools.dashboards.shared.jobs import CONDITIONS, NOT_MONITORED, RANKS

Series = Mapping[str, int]
"""Values by the name and the labels of their series."""

Expect = Callable[[Series, Mapping[str, Series]], None]

QUERIES = {query.title.removeprefix("Nomad / Jobs / "): query.rows for query in queries()}

TILES = [f"{CONDITIONS[condition].text} / A" for condition in Condition]
UNMONITORED = "Regions not monitored / A"
CHECK_FAILS = "State of all jobs / E"
CHECK_UNKNOWN = "State of all jobs / F"

REGION = 'nomad_cluster="prod", nomad_region="global"'
WEB = f'{REGION}, nomad_namespace="shop", nomad_job="web"'
CLUSTER_STATE = {f'nomad_cluster_state{{{REGION}, instance="a"}}': 1}


@pytest.fixture
def expect(tmp_path: Path) -> Expect:
    """Assert that the queries have these results, by their titles, if Prometheus has these series."""

    def check(series: Series, results: Mapping[str, Series]) -> None:
        assert_results(series, {QUERIES[title]: samples for title, samples in results.items()}, tmp_path)

    return check


def view(instance: str, state: str, condition: str, running: int) -> dict[str, int]:
    """Return what one exporter says about a service that should run three allocations."""
    job = f'{WEB}, instance="{instance}"'
    return {
        f'nomad_cluster_state{{{REGION}, instance="{instance}"}}': 1,
        f'nomad_cluster_jobs{{{REGION}, instance="{instance}", condition="{condition}"}}': 1,
        f'nomad_job_state{{{job}, state="{state}", condition="{condition}"}}': 1,
        f'nomad_job_allocations_running{{{job}, task_group="app"}}': running,
        f'nomad_job_allocations_wanted{{{job}, task_group="app"}}': 3,
    }


def tiles(only: str) -> dict[str, Series]:
    """Return the results of the tiles if the tile with the title ``only`` counts one job."""
    return {title: {"{}": int(title == f"{only} / A")} for title in TILES}


def test_pair_counts_a_job_once_in_its_worst_condition(expect: Expect) -> None:
    expect(
        view("a", "partly_running", "degraded", 2) | view("b", "given_up", "down", 0),
        {
            **tiles("Down"),
            UNMONITORED: {"{}": 0},
            "State of all jobs / A": {f'{{{WEB}, state="given_up"}}': RANKS[Condition.DOWN]},
            "State of all jobs / B": {f"{{{WEB}}}": 0},
            "State of all jobs / C": {f"{{{WEB}}}": 3},
            "Allocations of services / B": {"{}": 3},
            "Jobs with a problem / B": {"{}": 1},
            "Jobs with a problem / D": {"{}": 0},
        },
    )


def test_exporter_that_has_not_read_a_job_adds_nothing(expect: Expect) -> None:
    expect(
        view("a", "running", "ok", 3) | view("b", "unread", "unknown", 3),
        {**tiles("OK"), "State of all jobs / A": {f'{{{WEB}, state="running"}}': RANKS[Condition.OK]}},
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
            **tiles("Degraded"),
            "State of all jobs / A": {f'{{{WEB}, state="checks_failing"}}': RANKS[Condition.DEGRADED]},
            CHECK_FAILS: {f"{{{WEB}}}": 3},
            CHECK_UNKNOWN: {f"{{{WEB}}}": 1},
        },
    )


def test_job_without_monitored_checks_has_no_count_of_checks(expect: Expect) -> None:
    expect(view("a", "running", "ok", 3), {CHECK_FAILS: {}, CHECK_UNKNOWN: {}})


def test_unknown_checks_do_not_prove_that_no_job_is_down(tmp_path: Path) -> None:
    [down] = [query.expr for query in queries() if query.title == "Nomad / Jobs / Down / A"]
    problem = {f'nomad_problem_start_timestamp_seconds{{{REGION}, kind="checks_unknown"}}': 60}
    partly_unknown = {"{}": -1}

    assert_results(view("a", "running", "ok", 3) | problem, {down: partly_unknown}, tmp_path)


def test_unread_jobs_do_not_prove_that_no_job_is_down(expect: Expect) -> None:
    expect(view("a", "unread", "unknown", 0), {"Down / A": {}, "Unknown / A": {"{}": 1}})


def test_region_without_a_list_of_jobs_is_shown_as_not_monitored(expect: Expect) -> None:
    row = {f"{{{REGION}}}": RANKS[NOT_MONITORED]}

    expect(
        {**CLUSTER_STATE, f"nomad_cluster_jobs_monitored{{{REGION}}}": 0},
        {
            **{title: {} for title in (*TILES, "Jobs with a problem / B", "Allocations of services / A")},
            UNMONITORED: {"{}": 1},
            "State of all jobs / A": row,
            "Periodic jobs / A": row,
            "Deployments / A": row,
            "Jobs with a problem / A": {"{}": 1},
        },
    )


def test_monitored_region_without_jobs_has_none_that_is_down(expect: Expect) -> None:
    expect(
        {**CLUSTER_STATE, f'nomad_cluster_jobs{{{REGION}, condition="ok"}}': 0},
        {"Down / A": {"{}": 0}, UNMONITORED: {"{}": 0}},
    )


def test_last_results_of_a_periodic_job_are_the_newest_that_an_exporter_knows(expect: Expect) -> None:
    launches = {("a", "success"): 100, ("b", "success"): 160, ("a", "failure"): 220}
    name = "nomad_job_periodic_last_result_timestamp_seconds"
    series = {
        f'{name}{{{WEB}, instance="{instance}", result="{result}"}}': seconds
        for (instance, result), seconds in launches.items()
    }

    expect(series, {"Periodic jobs / B": {f"{{{WEB}}}": 160_000}, "Periodic jobs / C": {f"{{{WEB}}}": 220_000}})


def test_namespace_without_read_job_does_not_seem_free_of_deployments(expect: Expect) -> None:
    shop = f'{REGION}, nomad_namespace="shop"'

    expect(
        {**view("a", "running", "ok", 3), f'nomad_cluster_jobs_capability{{{shop}, capability="read-job"}}': 0},
        {"Deployments / A": {f'{{{shop}, status="needs read-job"}}': RANKS[NOT_MONITORED]}},
    )
