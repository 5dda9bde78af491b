"""The record: when problems recur, what remains of them when they end, and what the log says."""

from dataclasses import replace

import pytest

from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About, Since
from nomad_exporter.problems.record import confirmation
from nomad_exporter.problems.record.exported import RECURRING, cause_label
from nomad_exporter.problems.record.record import FIRST_LOOK_SECONDS, KEEP_SECONDS, MAX_ENDED
from tests.support.node_lists import node
from tests.support.pages import NOW
from tests.unit.problems.record.recording import NOT_READY, SILENT, STEP, UNREAD, Recording, of_job, problem


def test_lasting_fault_is_logged_when_it_is_confirmed_and_when_it_ends():
    recording = Recording().run(300, SILENT).run(20, NOT_READY).run(STEP)

    place = {"agent": "s1", "nomad_cluster": "default", "nomad_region": "global"}
    common = {"kind": "agent_silent", "severity": "warning", **place}
    assert recording.lines == [
        {"event": "problem_confirmed", "message": "Measured.", **common},
        {"event": "problem_ended", "seconds": "300", **common},
    ]
    assert recording.ended == [(Kind.AGENT_SILENT, 300)]
    assert recording.record.problems == []


def test_reboot_is_one_ended_problem_and_no_line():
    recording = Recording().run(10, NOT_READY).run(150, SILENT).run(10, NOT_READY).run(STEP)

    assert (recording.ended, recording.lines) == ([(Kind.AGENT_SILENT, 150)], [])


@pytest.mark.parametrize(
    "trace", [replace(SILENT, is_excused=True), problem(Kind.AGENT_UNKNOWN), problem(Kind.POLL_FAILING)]
)
def test_trace_of_normal_work_is_not_kept(trace):
    assert Recording().run(30, trace).run(STEP).ended == []


def test_fault_that_turns_into_another_confirmed_fault_ends():
    down, degraded = (of_job(kind, is_confirmed=True) for kind in (Kind.JOB_DOWN, Kind.JOB_DEGRADED))

    recording = Recording().run(60, down).run(60, degraded)

    assert recording.events == [
        ("problem_confirmed", "job_down"),
        ("problem_ended", "job_down"),
        ("problem_confirmed", "job_degraded"),
    ]


@pytest.mark.parametrize(
    ("fault", "blindness"), [(SILENT, problem(Kind.AGENT_UNKNOWN)), (of_job(Kind.JOB_DOWN, is_confirmed=True), UNREAD)]
)
def test_what_cannot_be_seen_ends_no_problem(fault, blindness):
    recording = Recording().run(300, fault).run(900, blindness)
    assert recording.ended == []

    assert (fault.kind, 1200) in recording.run(STEP).ended


WEAK = problem(Kind.NO_TOLERANCE, "")
ELECTION = problem(Kind.NO_LEADER, "")
NO_QUORUM = problem(Kind.QUORUM_LOST, "")


@pytest.mark.parametrize(
    ("phases", "seconds"),
    [
        pytest.param([(180, WEAK), (210, NO_QUORUM)], 210, id="servers die in turn"),
        pytest.param([(210, NO_QUORUM), (180, WEAK)], 210, id="servers return in turn"),
        pytest.param([(5, ELECTION), (180, WEAK), (210, NO_QUORUM)], 215, id="the leader dies first"),
        pytest.param([(10, ELECTION), (210, NO_QUORUM), (10, ELECTION)], 230, id="without a break"),
        pytest.param([(120, NO_QUORUM), (480, problem(Kind.CLUSTER_UNKNOWN, ""))], 600, id="out of sight"),
        pytest.param([(60, WEAK), (60, NO_QUORUM), (300, WEAK), (60, NO_QUORUM), (60, WEAK)], 120, id="twice"),
    ],
)
def test_lost_quorum_lasts_only_while_the_cluster_has_no_leader(phases, seconds):
    recording = Recording()
    for phase in phases:
        recording.run(*phase)

    assert recording.run(STEP).ended == [(Kind.QUORUM_LOST, seconds)]
    assert recording.lines[-1]["seconds"] == str(seconds)


def test_election_does_not_shorten_a_long_lack_of_tolerance():
    recording = Recording().run(900, WEAK).run(STEP, ELECTION).run(60, WEAK).run(STEP)

    assert dict(recording.ended) == {Kind.NO_TOLERANCE: 965, Kind.NO_LEADER: STEP}


def test_server_that_dies_in_an_outage_has_its_own_time_of_silence():
    waiting = replace(NOT_READY, cause=NO_QUORUM)
    recording = Recording().run(60, NO_QUORUM, waiting).run(20, NO_QUORUM, SILENT)
    assert recording.record.is_in_doubt(SILENT)

    recording.run(10, NO_QUORUM, waiting).run(STEP)

    assert dict(recording.ended) == {Kind.QUORUM_LOST: 90, Kind.AGENT_NOT_READY: 90, Kind.AGENT_SILENT: 20}
    assert [kind for _, kind in recording.events].count("agent_silent") == 0


@pytest.mark.parametrize(
    ("is_confirmed", "expected"),
    [
        pytest.param(True, [(Kind.JOB_DOWN, 80), (Kind.JOB_DEGRADED, 80)], id="degraded for long"),
        pytest.param(False, [(Kind.JOB_DOWN, 80)], id="degraded for a moment"),
    ],
)
def test_job_is_down_only_while_it_runs_nowhere_and_only_once(is_confirmed, expected):
    down = of_job(Kind.JOB_DOWN, is_confirmed=False)
    recording = Recording().run(60, of_job(Kind.JOB_DEGRADED, is_confirmed=is_confirmed)).run(20, down)

    recording.run(60, replace(down, is_confirmed=True)).run(30, of_job(Kind.JOB_FAULTY, is_confirmed=False))

    assert sorted(recording.run(STEP).ended, key=lambda ended: ended[0].rank) == expected


def test_ended_problem_keeps_its_cause_although_the_cause_ends_first():
    lost = problem(Kind.NODE_LOST, "c1", is_confirmed=True)
    down = of_job(Kind.JOB_DOWN, is_confirmed=True)

    recording = Recording().run(60, lost, replace(down, cause=lost)).run(30, down).run(STEP)

    assert recording.record.ended[-1].problem.cause.kind is Kind.NODE_LOST


def test_ended_problem_has_the_dead_server_as_its_cause_and_not_the_election_before():
    electing = problem(Kind.AGENT_NOT_READY, "s3", is_excused=True)
    recording = Recording().run(STEP, replace(WEAK, cause=electing), electing, SILENT)

    recording.run(30, replace(WEAK, cause=SILENT), SILENT).run(STEP)

    assert [each.problem.cause.name for each in recording.record.ended if each.problem.cause] == ["s1"]


def test_ended_problems_are_kept_for_a_day():
    recording = Recording().run(30, SILENT).run(STEP).run(int(KEEP_SECONDS), step=3600)
    assert len(recording.ended) == 1

    assert recording.run(STEP).ended == []


def test_reboots_do_not_push_a_confirmed_problem_out_of_the_ended_ones():
    reboots = [problem(name=f"c{number}") for number in range(MAX_ENDED + 1)]

    record = Recording().run(300, SILENT).run(STEP, *reboots).run(STEP).record

    assert (len(record.ended), record.ended[0].problem.name) == (MAX_ENDED, "s1")


# Recurrence.


@pytest.mark.ci
@pytest.mark.parametrize(
    ("bad", "good", "seconds"),
    [
        pytest.param(10, 60, 215, id="fourth start"),
        pytest.param(150, 50, 405, id="third start after five minutes"),
        pytest.param(10, 280, 875, id="every five minutes"),
    ],
)
def test_fault_that_keeps_coming_back_is_one_confirmed_problem(bad, good, seconds):
    recording = Recording().repeat(40, bad, good, SILENT)

    assert recording.first_confirmation == seconds
    assert recording.events == [("problem_confirmed", "agent_silent")]
    [listed] = recording.record.problems
    assert (listed.is_confirmed, listed.since.time, recording.ended) == (True, NOW.wall + STEP, [])


def test_pauses_of_a_single_poll_do_not_restart_the_wait():
    assert Recording().repeat(40, 5, 5, SILENT).first_confirmation == 215


def test_effect_of_a_recurring_fault_is_logged_once():
    recording = Recording().repeat(10, 10, 50, SILENT, problem(Kind.NO_TOLERANCE, "", cause=SILENT)).run(200)

    assert sorted(recording.events) == [
        ("problem_confirmed", "agent_silent"),
        ("problem_confirmed", "no_tolerance"),
        ("problem_ended", "agent_silent"),
        ("problem_ended", "no_tolerance"),
    ]
    assert len(recording.ended) == 2


def test_own_fault_of_a_job_is_not_taken_for_the_effect_of_a_recurring_fault():
    down = of_job(Kind.JOB_DOWN, is_confirmed=True)
    recording = Recording().repeat(10, 10, 50, SILENT, replace(down, cause=SILENT)).run(STEP, down)

    assert recording.events[-2:] == [("problem_ended", "job_down"), ("problem_confirmed", "job_down")]


def test_recurring_problem_says_how_often_it_came_back_and_ends_once():
    recording = Recording().repeat(30, 10, 50, SILENT)

    [exported] = recording.record.exported
    assert exported.problem.message == (
        "The fault is gone at the moment, but has come back 29 times. The last time: Measured."
    )
    assert exported.summary == (
        "s1 does not respond in default/global, again and again. The fault has come back at least 10 times."
    )
    assert cause_label(exported.problem) == RECURRING
    assert recording.run(STEP, SILENT).record.problems[0].message == "Measured. The fault has come back 30 times."

    assert recording.run(120).record.problems
    assert recording.run(STEP).record.problems == []
    assert recording.ended == [(Kind.AGENT_SILENT, 1805)]
    assert (recording.lines[-1]["event"], recording.lines[-1]["returns"]) == ("problem_ended", "30")


@pytest.mark.parametrize(
    ("times", "bad", "good", "found"),
    [
        pytest.param(2, 200, 400, [SILENT], id="two reboots"),
        pytest.param(3, 60, 30, [SILENT], id="three restarts"),
        pytest.param(20, 10, 320, [SILENT], id="less often than every five minutes"),
        pytest.param(20, 10, 20, [replace(SILENT, is_excused=True)], id="single time-outs"),
        pytest.param(20, 30, 20, [problem(Kind.NO_TOLERANCE, "")], id="servers restart in turn"),
    ],
)
def test_normal_work_is_not_confirmed_by_repeating_it(times, bad, good, found):
    assert Recording().repeat(times, bad, good, *found).lines == []


@pytest.mark.parametrize(("pause", "is_confirmed"), [(120, True), (125, False)])
def test_confirmed_fault_that_goes_away_for_a_moment_stays_one_problem(pause, is_confirmed):
    recording = Recording().run(1000, SILENT).run(pause).run(STEP, SILENT)

    assert recording.record.problems[0].is_confirmed is is_confirmed
    assert len(recording.ended) == (0 if is_confirmed else 1)


def test_recurring_problem_stands_for_its_milder_symptoms_also_as_a_cause():
    weak = problem(Kind.NO_TOLERANCE, "", cause=NOT_READY)
    recording = Recording()
    for _ in range(5):
        recording.run(30, SILENT).run(30, weak, NOT_READY)

    effect, cause = recording.record.problems
    assert (cause.kind, effect.cause.kind, effect.cause.returns) == (Kind.AGENT_SILENT, Kind.AGENT_SILENT, 4)
    assert "agent_not_ready" not in {kind for _, kind in recording.run(900).events}


def test_only_the_cause_recurs_and_its_effect_has_one_ended_problem():
    lost = problem(Kind.NODE_LOST, "c1", is_confirmed=False)
    down = of_job(Kind.JOB_DOWN, is_confirmed=False)
    recording = Recording()
    for _ in range(8):
        recording.run(20, down).run(100, lost, replace(down, cause=lost)).run(STEP, down).run(50)

    assert [each.kind for each in recording.record.problems] == [Kind.NODE_LOST]
    assert [kind for kind, _ in recording.run(600).ended] == [Kind.NODE_LOST, Kind.JOB_DOWN]
    assert recording.events.count(("problem_confirmed", "job_down")) == 1


def test_lost_client_has_one_name_and_does_not_end_when_its_polls_do():
    lost = problem(Kind.NODE_LOST, "c1", is_confirmed=True)
    silent = problem(Kind.CLIENT_SILENT, "c1")

    recording = Recording().run(20, silent).run(900, lost, replace(silent, cause=lost)).run(60, lost)

    assert (recording.events, recording.ended) == ([("problem_confirmed", "node_lost")], [])


@pytest.mark.parametrize("kind", [Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY])
def test_fault_of_a_client_that_was_confirmed_before_its_node_was_lost_ends_only_with_that_loss(kind):
    """After an election, the servers notice a death later than the exporter does."""
    lost = problem(Kind.NODE_LOST, "c1", about=About(node=node("c1")), is_confirmed=True)
    fault = problem(kind, "c1")

    recording = Recording().run(300, fault).run(900, lost, replace(fault, cause=lost)).run(60, lost)

    assert recording.ended == []
    assert [each.problem.kind for each in recording.record.exported] == [Kind.NODE_LOST]
    assert dict(recording.run(STEP).ended) == {kind: 1260, Kind.NODE_LOST: 960}


def test_memory_of_absent_problems_is_limited(monkeypatch):
    monkeypatch.setattr(confirmation, "MAX_ABSENT", 3)
    recording = Recording().repeat(4, 10, 20, SILENT)

    recording.run(STEP, *(problem(name=f"c{number}") for number in range(10))).run(STEP)

    assert len(recording.record.histories) == 3
    assert [each.name for each in recording.record.problems] == ["s1"]


# Doubt.


def doubts(recording):
    return [recording.record.is_in_doubt(each) for each in recording.record.problems if not each.is_confirmed]


def test_fault_at_the_first_look_is_in_doubt_and_a_later_one_is_not():
    recording = Recording(UNREAD).run(30, UNREAD).run(30, SILENT)

    assert doubts(recording.run(30, SILENT, problem(name="s2"))) == [True, False]


def test_first_look_ends_although_something_stays_unknown():
    left_out = problem(Kind.CLUSTER_UNKNOWN, "")

    assert doubts(Recording(left_out).run(int(FIRST_LOOK_SECONDS) + STEP, left_out).run(STEP, left_out, SILENT)) == [
        False
    ]


@pytest.mark.parametrize(("seconds_unread", "is_in_doubt"), [(30, False), (1000, True)])
def test_broken_job_is_in_doubt_if_the_jobs_have_been_unread_for_long(seconds_unread, is_in_doubt):
    recording = Recording().run(STEP).run(seconds_unread, UNREAD)

    assert doubts(recording.run(STEP, of_job(Kind.JOB_DOWN, is_confirmed=False))) == [is_in_doubt]


def test_symptom_after_a_confirmed_fault_is_in_doubt():
    assert doubts(Recording().run(300, SILENT).run(STEP, NOT_READY)) == [True]


@pytest.mark.parametrize(
    ("kind", "seconds", "is_in_doubt"),
    [(Kind.JOBS_UNREAD, STEP, True), (Kind.CHECKS_UNKNOWN, 200, False), (Kind.CHECKS_UNKNOWN, 220, True)],
)
def test_blindness_is_in_doubt_at_once_and_a_partial_one_after_the_time_of_a_reboot(kind, seconds, is_in_doubt):
    assert doubts(Recording().run(seconds, problem(kind, ""))) == [is_in_doubt]


# Confirmation.


def test_confirmed_notice_is_a_warning():
    old = Since(NOW.wall - 300)

    [young], [lasting] = (Recording(problem(Kind.POLL_FAILING, since=since)).record.problems for since in (None, old))

    assert (young.state, lasting.state) == ("notice", "warning")


def test_finder_that_forgets_to_confirm_is_an_error_and_no_silence():
    with pytest.raises(ValueError, match="the finder of job_down must decide"):
        Recording(of_job(Kind.JOB_DOWN))


@pytest.mark.parametrize(("delay", "confirmed"), [(10, {"s1", "s2"}), (70, {"s1"})])
def test_servers_that_die_within_a_minute_are_confirmed_together(delay, confirmed):
    first = problem(since=Since(NOW.wall, is_exact=True))
    second = problem(name="s2", since=Since(NOW.wall + delay, is_exact=True))

    recording = Recording().run(delay, first).run(int(REBOOT) - delay, first, second)

    assert {each.name for each in recording.record.problems if each.is_confirmed} == confirmed


@pytest.mark.parametrize(("seconds", "is_listed"), [(60, False), (660, True)])
def test_second_dead_server_hides_no_confirmed_problem(seconds, is_listed):
    failed = problem(Kind.SERVERS_FAILED)

    recording = Recording().run(seconds, failed).run(30, replace(failed, is_implied=True), SILENT)

    assert (Kind.SERVERS_FAILED in [each.kind for each in recording.record.problems]) is is_listed
