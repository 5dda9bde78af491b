"""How long a job must be broken until that is confirmed. Jobs are read every 30 seconds."""

import pytest

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.confirmation import is_confirmed
from nomad_exporter.jobs.read.model import Ending, Jobs, Outcome
from nomad_exporter.jobs.read.troubles import Origin, Phase
from tests.support.job_facts import KEY, NOON, batch, deployment, group, loop, service, system, trouble

INTERVAL = 30

RUNS = service(group(2, 2))
DOWN = service(group(0, 2))
STARTING = service(group(0, 2, starting=2))
PARTLY_RUNNING = service(group(1, 2))
REPLACING = service(group(1, 2, starting=1))

NO_ROOM = {"queued": 1, "placement_reason": PlacementReason.MEMORY}
DOES_NOT_FIT = service(group(2, 2, **NO_ROOM), deployment=deployment("running", progress_deadline=3600))


def confirmations(*phases, is_autoscaled=False, before=RUNS, outage=0):
    """Return the seconds from the first of these reads to each that confirms a problem.

    A phase is a job and its number of reads. The first read is at noon, or after an ``outage`` of so many seconds.
    """
    judged = judge_jobs((), Jobs(by_key={KEY: before}), None, NOON - INTERVAL)
    resumed_at = NOON + outage if outage else 0.0
    confirmed = []
    for number, job in enumerate(job for job, reads in phases for _ in range(reads)):
        now = NOON + outage + number * INTERVAL
        judged = judge_jobs((), Jobs(by_key={KEY: job}, resumed_at=resumed_at), judged, now)
        if is_confirmed(judged.by_key[KEY], now, is_autoscaled=is_autoscaled):
            confirmed.append(number * INTERVAL)
    return confirmed


def waiting(cause):
    return service(group(0, 1, starting=1, troubles=(trouble(cause, Phase.STARTING),)))


WAITS = {
    "job that Nomad has given up": (service(group(0, 2), status="dead"), 30),
    "job that finds no client at all": (service(group(0, 1, **NO_ROOM)), 30),
    "failed system allocation": (system(group(3), missing_nodes=("c1",)), 30),
    "failed batch job": (batch(status="dead", ending=Ending(Outcome.FAILURE)), 30),
    "failed deployment": (service(group(2, 2), deployment=deployment("failed")), 30),
    "outage that a replacement may end": (DOWN, 60),
    "version that fits nowhere": (DOES_NOT_FIT, 60),
    "task that keeps failing": (service(group(1, 2, starting=1, troubles=(loop(),))), 60),
    "template that waits": (waiting("template_waiting"), 60),
    "prestart task that does not end": (waiting("prestart_waiting"), 270),
    "missing allocation": (PARTLY_RUNNING, 270),
    "allocation whose client may reboot": (service(group(1, 2, **NO_ROOM, troubles=(trouble("node_lost"),))), 270),
    "slow download": (waiting("unknown"), 570),
    "start without details": (STARTING, 570),
    "batch job in the queue": (batch(group(0, **NO_ROOM)), 570),
    "batch job that is retried": (batch(group(0, starting=1, troubles=(loop(),))), 570),
}
"""A broken job, and the seconds from its first read to the read that confirms its problem."""


@pytest.mark.parametrize("name", WAITS)
def test_wait_depends_on_the_evidence(name):
    job, seconds = WAITS[name]

    assert confirmations((job, 25)) == list(range(seconds, 25 * INTERVAL, INTERVAL))


@pytest.mark.parametrize("name", ["task that keeps failing", "template that waits", "prestart task that does not end"])
def test_fault_that_nomad_dates_into_an_outage_begins_its_wait_afterwards(name):
    job, seconds = WAITS[name]

    assert confirmations((job, 25), outage=600)[0] == seconds


@pytest.mark.parametrize("name", ["task that keeps failing", "start without details"])
def test_fault_that_was_seen_before_an_outage_keeps_its_start(name):
    job, _ = WAITS[name]

    assert confirmations((job, 1), before=job, outage=600) == [0]


def test_autoscaler_gets_time_to_add_a_client_while_the_job_runs():
    assert confirmations((DOES_NOT_FIT, 20), is_autoscaled=True) == [570]
    assert confirmations((service(group(0, 1, **NO_ROOM)), 2), is_autoscaled=True) == [30]


def test_deployment_that_has_failed_during_an_outage_gets_time_to_catch_up():
    failed, _ = WAITS["failed deployment"]

    assert confirmations((DOWN, 1), (failed, 10)) == [300]


def running_in_loop(until):
    return service(group(1, 1, troubles=(loop(Phase.RUNNING, loop_until=NOON + until),)))


NORMAL_WORK = {
    "update of a single allocation": [(DOWN, 1), (STARTING, 18)],
    "failure that Nomad repairs": [(DOWN, 2), (STARTING, 2)],
    "repair of one allocation": [(PARTLY_RUNNING, 7)],
    "drain of one node after another": [(PARTLY_RUNNING, 1), (REPLACING, 8)] * 12,
    "task that fails twice and then runs": [(running_in_loop(until=100), 8)],
}


@pytest.mark.parametrize("name", NORMAL_WORK)
def test_normal_work_is_never_confirmed(name):
    assert confirmations(*NORMAL_WORK[name], (RUNS, 2)) == []


def test_changes_of_the_state_do_not_delay_an_outage():
    disconnected = service(group(0, 2, disconnected=2))

    assert confirmations((DOWN, 1), (STARTING, 1), (disconnected, 1)) == [60]


def test_start_does_not_end_a_confirmed_outage():
    assert confirmations((DOWN, 3), (STARTING, 2), (RUNS, 1), (STARTING, 1)) == [60, 90, 120]


def test_loop_keeps_its_beginning_although_nomad_forgets_it():
    phases = [(service(group(0, 1, starting=1, troubles=(loop(began=NOON + ago),))), 1) for ago in (0, 20, 50)]

    assert confirmations(*phases) == [60]


def after_failure(phase, failed, changed=None):
    """Return a job whose loop began at noon. The times are seconds after noon."""
    fields = {"last_failure": NOON + failed, "last_change": NOON + (changed or failed)}
    if phase is Phase.RUNNING:
        return service(group(1, 1, troubles=(loop(phase, loop_until=fields["last_change"] + 80, **fields),)))
    return service(group(0, 1, starting=int(phase is Phase.STARTING), troubles=(loop(phase, **fields),)))


FIRST_RESTARTS = [(after_failure(Phase.STARTING, 0), 1), (after_failure(Phase.STARTING, 17), 1)]
AWAITS_REPLACEMENT = after_failure(Phase.AWAITING_REPLACEMENT, 35)


@pytest.mark.parametrize("replaced", [AWAITS_REPLACEMENT, after_failure(Phase.STARTING, 28, changed=58)])
def test_loop_that_the_first_replacement_heals_is_never_confirmed(replaced):
    healed = [(after_failure(Phase.RUNNING, 35, changed), 1) for changed in (67, 68)]

    assert confirmations(*FIRST_RESTARTS, (replaced, 1), *healed, (RUNS, 2)) == []


@pytest.mark.parametrize("then", [after_failure(Phase.STARTING, 67), AWAITS_REPLACEMENT], ids=["fails", "is missing"])
def test_loop_is_confirmed_if_the_first_replacement_does_not_help(then):
    assert confirmations(*FIRST_RESTARTS, (AWAITS_REPLACEMENT, 1), (then, 1)) == [90]


def test_loop_does_not_wait_for_a_second_replacement():
    # Nomad does not restart a task that its driver cannot start, so the first replacement fails after half a minute.
    replacement = loop(Phase.AWAITING_REPLACEMENT, origin=Origin(created=NOON + 29), last_failure=NOON + 30)

    assert confirmations((RUNS, 1), (service(group(0, 1, troubles=(replacement,))), 2)) == [60]


def test_task_that_runs_at_each_read_is_confirmed_by_its_next_crash():
    crashes = [(after_failure(Phase.RUNNING, failed), 1) for failed in (40, 80)]

    assert confirmations((RUNS, 2), *crashes) == [90]
