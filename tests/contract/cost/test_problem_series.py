"""A job that keeps failing does not keep beginning new series in Prometheus."""

import pytest

from nomad_sim.job_faults import JOB_FAULTS
from tests.simulation.watched import WatchedCluster

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]


def test_failing_runs_and_replaced_allocations_keep_their_series():
    with WatchedCluster() as watched:
        exporter = watched.start_exporter()
        for fault in ("fail-runs", "crash-loop"):
            JOB_FAULTS[fault].apply(watched.cluster.jobs_of_first_region())
        watched.watch(10)

    lines = [line for scrape in exporter.scrapes.since(5) for line in scrape.body.splitlines()]
    series = {line.rpartition(" ")[0] for line in lines if line.startswith("nomad_problem_start_timestamp_seconds")}

    assert len(series) == 2, series
