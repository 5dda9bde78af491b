"""Which problems confirm another problem before its own wait is over."""

from dataclasses import replace

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import cluster
from tests.support.region_jobs import given_up, read
from tests.support.situations import problems_of
from tests.unit.problems.record.recording import STEP, Recording, problem


@pytest.mark.parametrize(("is_muted", "is_client_confirmed"), [(False, True), (True, False)])
def test_broken_job_confirms_the_loss_of_its_client_unless_it_is_muted(is_muted, is_client_confirmed):
    lost = problem(Kind.NODE_LOST, "c1", is_confirmed=False)
    [down] = [each for each in problems_of(cluster(3), jobs=[read(given_up())]) if each.kind is Kind.JOB_DOWN]
    stranded = replace(down, is_confirmed=True, cause=lost, about=down.about._replace(is_muted=is_muted))

    record = Recording().run(STEP, lost, stranded).record

    confirmed = {each.kind: each.is_confirmed for each in record.problems}
    assert confirmed == {Kind.JOB_DOWN: True, Kind.NODE_LOST: is_client_confirmed}
