"""What a notification says about a job. The first sentence is the cause."""

import pytest
from msgspec.structs import replace

from nomad_exporter.cluster.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.cluster.jobs.judge.brief import tell_briefly
from nomad_exporter.cluster.jobs.read.model import Ending, Jobs, Outcome, PlacementReason
from tests.support.job_facts import KEY, NOON, batch, deployment, group, loop, service, trouble

TEXTS = {
    "1 of 2 running.": service(group(1, 2)),
    "Nomad has given up. 0 of 2 running.": service(group(0, 2), status="dead"),
    "no suitable client has enough free memory. 0 of 1 running.": service(
        group(0, 1, queued=1, placement_reason=PlacementReason.MEMORY),
        deployment=replace(deployment("running"), version=0),
    ),
    "task web exited with code 1 (crash loop). 0 of 1 running steadily; version 4 is being deployed.": service(
        group(0, 1, starting=1, troubles=(loop(),)), deployment=replace(deployment("running"), version=4)
    ),
    "task web ran out of memory. Ended with failed or lost allocations; Nomad does not try again.": batch(
        status="dead", ending=Ending(Outcome.FAILURE, trouble("out_of_memory"))
    ),
}


@pytest.mark.parametrize("text", TEXTS)
def test_cause_comes_first_and_is_told_once(text):
    judged = judge_jobs((), Jobs(by_key={KEY: TEXTS[text]}), None, NOON)

    assert tell_briefly(judged.by_key[KEY]) == text
