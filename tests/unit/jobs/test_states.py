"""The row of a state forces each decision on which an alert depends."""

from dataclasses import asdict, replace

import pytest

from nomad_exporter.jobs.states import JobState, StateRow


@pytest.mark.parametrize("name", ["wait", "concern"])
def test_row_has_no_default_that_means_silence(name):
    fields = asdict(JobState.PARTLY_RUNNING.row)
    del fields[name]

    with pytest.raises(TypeError, match=name):
        StateRow(**fields)


@pytest.mark.parametrize(
    ("state", "name"),
    [
        (JobState.RUNNING, "status"),
        (JobState.GIVEN_UP, "advice"),
        (JobState.FAILED, "concern"),
        (JobState.STOPPED, "if_critical"),
    ],
)
def test_row_that_lacks_what_its_state_needs_is_refused(state, name):
    with pytest.raises(ValueError, match=name):
        replace(state.row, **{name: None})


def test_state_of_a_broken_job_cannot_have_the_status_of_a_healthy_job():
    with pytest.raises(ValueError, match="status"):
        replace(JobState.GIVEN_UP.row, status=JobState.RUNNING.row.status)
