"""The status in the row of a job."""

import pytest

from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.statuses import job_status
from tests.support.region_jobs import read, service
from tests.support.situations import problems_of


@pytest.mark.parametrize(
    ("running_before", "status", "kind"),
    [(0, JobStatus.DOWN, Kind.JOB_DOWN), (2, JobStatus.STARTING, Kind.JOB_STARTING)],
)
def test_job_that_starts_during_an_outage_stays_down_like_its_problem(running_before, status, kind):
    before = read(service(running=running_before), ago=250)

    [problem] = problems_of(jobs=[read(service(running=0, starting=2), after=before)])

    assert (job_status(problem.about.job, is_outdated=False), problem.kind) == (status, kind)
