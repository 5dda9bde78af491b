"""What a notification says about a job. The first sentence is the cause."""

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.brief import remedy_with_stable_command, tell_briefly
from nomad_exporter.jobs.read.model import Ending, Jobs, Outcome
from nomad_exporter.jobs.read.troubles import Origin
from tests.support.job_facts import KEY, NOON, batch, deployment, group, loop, periodic, runs, service, trouble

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


def allocation(number):
    return Origin(allocation_id=f"{number:08}", created=NOON + 60 * number, node_name=f"c{number}")


def failing_runs(number):
    launch = NOON + 60 * number
    failure = Ending(Outcome.FAILURE, trouble("image", origin=allocation(number)))
    return periodic(runs(launch, last_failure=launch, failure=failure, active=number % 2))


def waiting_runs(number):
    queued = group(0, queued=number, placement_reason=PlacementReason.MEMORY)
    return periodic(runs(active=number, oldest_active=NOON), queued)


def replaced_allocations(number):
    return service(group(0, 1, starting=1, troubles=(loop(origin=allocation(number), is_rescheduled=True),)))


def delayed_restarts(number):
    return service(group(0, 1, starting=1, troubles=(loop(postponed_until=NOON + 600 * number),)))


def texts_of_labels(job):
    judged = judge_jobs((), Jobs(by_key={KEY: job}), None, NOON + 180).by_key[KEY]
    return tell_briefly(judged), remedy_with_stable_command(judged, "").for_label()


@pytest.mark.parametrize(
    ("job_after", "command"),
    [
        (failing_runs, "nomad job status"),
        (waiting_runs, "nomad job status"),
        (replaced_allocations, "nomad job status"),
        (delayed_restarts, "nomad alloc logs"),
    ],
)
def test_texts_of_labels_stay_the_same_while_a_job_keeps_failing(job_after, command):
    summary, remedy = texts_of_labels(job_after(1))

    assert texts_of_labels(job_after(2)) == (summary, remedy)
    assert remedy.command.startswith(command)


def test_failed_runs_are_told_without_their_times_and_clients():
    summary, _ = texts_of_labels(failing_runs(1))

    assert summary == (
        "the image of task web could not be pulled on a client. A run has failed, and no later run has succeeded."
    )
