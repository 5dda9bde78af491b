"""The minutes for which each job was down: the table on the dashboard Jobs, and the query in the manual."""

import re
from pathlib import Path

import pytest

from tests.contract.dashboards.cluster_series import EAST
from tests.contract.dashboards.expected import summary
from tests.support.dashboards import TIMES, assert_results, readings_by_title

MANUAL = (Path(__file__).parents[3] / "docs/reference/jobs.md").read_text()
[DOCUMENTED] = re.findall(r"```promql\n(.+?)```", MANUAL, re.DOTALL)

TABLE = "Jobs / Minutes down, by job and cause"
MINUTES = readings_by_title()[f"{TABLE} / Minutes"].expr
SUMMARY = readings_by_title()[f"{TABLE} / Summary"].expr

WEB = f'{EAST}, nomad_namespace="shop", nomad_job="web"'

END = 40
LAST_HALF_HOUR = {**TIMES, "__range": "30m"}


def during(begin, end, value=1, scrape_seconds=60):
    """Return the samples of a series that appears in the minute ``begin``, and is gone in the minute ``end``."""
    before = begin * 60 // scrape_seconds
    samples = (end - begin) * 60 // scrape_seconds
    return " ".join(["_"] * before + [str(value)] * samples + ["stale"])


def broken(cause, begin, end, condition="down", instance="a", scrape_seconds=60):
    """Return what an exporter says about the job while the job is broken."""
    labels = f'{WEB}, instance="{instance}"'
    samples = during(begin, end, scrape_seconds=scrape_seconds)
    # The state and the task only keep the series of several calls apart.
    return {
        f'nomad_job_state{{{labels}, condition="{condition}", state="{cause}_{begin}"}}': samples,
        f'nomad_job_cause{{{labels}, cause="{cause}", task="{begin}"}}': samples,
    }


def read(begin=0, end=END + 2, instance="a", unknown_jobs=0, scrape_seconds=60):
    """Return what an exporter says while it reads the jobs of the region, of which one is ok."""
    labels = f'{EAST}, instance="{instance}"'
    return {
        f'nomad_cluster_jobs{{{labels}, condition="unknown"}}': during(begin, end, unknown_jobs, scrape_seconds),
        f'nomad_job_state{{{labels}, nomad_job="api", condition="ok"}}': during(begin, end, 1, scrape_seconds),
    }


@pytest.fixture
def expect_minutes(tmp_path):
    """Assert the minutes of the job by cause, in the table and by the manual. Only the table has ``unknown`` ones."""

    def check(series, by_cause, unknown=0, scrape_seconds=60):
        of_job = {f'{{{WEB}, cause="{cause}"}}': minutes for cause, minutes in by_cause.items()}
        of_region = {f'{{{EAST}, cause="Jobs unknown"}}': unknown} if unknown else {}
        results = {DOCUMENTED: of_job, MINUTES: of_job | of_region}
        assert_results(series, results, tmp_path, END, LAST_HALF_HOUR, interval=f"{scrape_seconds}s")

    return check


@pytest.mark.parametrize("seconds", [5, 15, 60, 120])
def test_minutes_do_not_depend_on_the_scrape_interval(expect_minutes, seconds):
    series = read(scrape_seconds=seconds) | broken("exited", 20, 26, scrape_seconds=seconds)

    expect_minutes(series, {"exited": 6}, scrape_seconds=seconds)


def test_table_counts_minutes_also_with_the_longer_step_of_a_long_range(tmp_path):
    times = {**LAST_HALF_HOUR, "__interval": "5m", "__interval_ms": "300000"}
    results = {MINUTES: {f'{{{WEB}, cause="exited"}}': 10}}

    assert_results(read() | broken("exited", 21, 31), results, tmp_path, END, times)


def test_pair_counts_each_minute_that_either_exporter_has_seen_once(expect_minutes):
    series = read() | read(instance="b") | broken("exited", 20, 26) | broken("exited", 21, 27, instance="b")

    expect_minutes(series, {"exited": 7})


def test_minute_counts_for_one_cause_while_a_pair_disagrees(tmp_path):
    first = broken("node_lost", 20, 23) | broken("exited", 23, 30)
    second = broken("node_lost", 20, 25, instance="b") | broken("exited", 25, 30, instance="b")
    results = {f"sum({query})": {"{}": 10} for query in (DOCUMENTED, MINUTES)}

    assert_results(read() | first | second, results, tmp_path, END, LAST_HALF_HOUR)


def test_minutes_outlast_a_restart_and_its_gap_is_unknown(expect_minutes):
    before = read(end=24) | broken("exited", 20, 24)
    after = read(begin=26, instance="new") | broken("exited", 26, 31, instance="new")

    expect_minutes(before | after, {"exited": 9}, unknown=2)


def test_only_minutes_without_a_working_allocation_count(expect_minutes):
    series = {
        **read(),
        **broken("exited", 12, 15, "degraded"),
        **broken("exited", 15, 18, "down"),
        **broken("image", 18, 20, "starting"),
        **broken("unhealthy", 20, 30, "faulty"),
        # The cause of a partner that sees a milder fault is not that of the downtime.
        **broken("killed", 15, 20, "degraded", instance="0"),
    }

    expect_minutes(series, {"exited": 3, "image": 2})


def test_problem_that_outlasts_its_fault_adds_no_minute(expect_minutes):
    problem = f'nomad_problem_start_timestamp_seconds{{{WEB}, kind="job_down"'
    pausing = {f'{problem}, cause="exited"}}': during(20, 30)}
    ended = {f'{problem}, cause="ended"}}': during(30, 32)}

    expect_minutes(read() | broken("exited", 20, 26) | pausing | ended, {"exited": 6})


def test_minutes_are_unknown_until_an_exporter_has_read_every_job(expect_minutes):
    expect_minutes(read(unknown_jobs=1) | read(end=20, instance="b"), {}, unknown=END + 1 - 20)


def without_causes(series):
    return {name: samples for name, samples in series.items() if not name.startswith("nomad_job_cause")}


@pytest.mark.parametrize(
    ("series", "shown"),
    [
        pytest.param(read(), summary("No selected job was down"), id="well"),
        pytest.param(read() | broken("exited", 2, 5), summary("No selected job was down"), id="down before"),
        pytest.param(read(begin=20), {}, id="unknown minutes have a row"),
        pytest.param(
            read() | {'nomad_cluster_state{nomad_cluster="other"}': during(0, END + 1)},
            summary("None found, but data is missing"),
            id="region never read",
        ),
        pytest.param(
            without_causes(read() | broken("exited", 20, 26)),
            summary("None found, but data is missing"),
            id="causes dropped",
        ),
    ],
)
def test_empty_table_is_good_news_only_if_all_was_measured(series, shown, tmp_path):
    assert_results(series, {SUMMARY: shown}, tmp_path, END, LAST_HALF_HOUR)
