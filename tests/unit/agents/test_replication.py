"""What a commit index that stands still means for the verdicts."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.nomad.sources import SELF
from tests.support.fleets import TIMED_OUT, Timeline

ALL = {"s1", "s2", "s3"}


def standing(seconds, monitored=()):
    timeline = Timeline(monitored=monitored)
    for at in range(0, seconds + 1, 15):
        timeline.poll_all(at, 20)
    return timeline


def test_leader_that_misses_a_barrier_is_the_only_server_to_blame_and_to_stop():
    timeline = standing(75)

    assert timeline.safe() == {"s1"}
    assert timeline.reasons(Question.QUORUM)["s2"] is VerdictReason.NO_LEADER
    assert timeline.reasons(Question.READY) == {"s1": "raft_apply_lag", "s2": "ok", "s3": "ok"}
    assert set(timeline.reasons(Question.LIVE).values()) == {"ok"}


@pytest.mark.parametrize("interval", [1, 15, 59])
def test_idle_cluster_raises_nothing(interval):
    timeline = Timeline()
    for at in range(0, 300, interval):
        timeline.poll_all(at, 20 + at // 61)

        assert timeline.safe() == ALL


def test_new_term_gets_its_own_minute():
    timeline = standing(60)
    timeline.poll_all(75, 20, term=3)

    assert timeline.safe() == ALL


def test_time_without_answers_proves_little():
    timeline = standing(30)
    timeline.poll_all(600, 20)

    assert timeline.safe() == ALL


def test_leader_counts_again_after_a_commit_in_time():
    timeline = standing(120)
    timeline.poll_all(135, 21)
    assert timeline.reasons(Question.QUORUM)["s2"] is VerdictReason.NO_LEADER

    timeline.poll_all(150, 22)
    assert timeline.safe() == ALL


def test_leader_that_waits_for_its_followers_does_not_hang():
    timeline = standing(60)
    for at in range(75, 200, 15):
        timeline.poll(1, at, 20, last_log_index=21)

    assert timeline.reasons(Question.READY)["s1"] is VerdictReason.OK


@pytest.mark.parametrize(("monitored", "is_quorum_lost"), [([2], False), ([2, 3], True)])
def test_followers_show_the_fault_if_the_leader_is_not_monitored(monitored, is_quorum_lost):
    follower = standing(75, monitored).judged_agents()["s2"]

    assert "check the leader's disk first" in str(follower.verdicts[Question.READY].remedy)
    assert follower.quorum_state.is_quorum_lost is is_quorum_lost


@pytest.mark.parametrize(
    ("follower", "reason", "safe"),
    [
        ({"last_log_index": 21}, "no_leader", {"s1"}),
        ({"last_log_index": 21, "fsm_pending": 128}, "quorum_lost", set()),
        ({"last_log_index": 20}, "quorum_lost", set()),
    ],
)
def test_leader_hangs_if_it_does_not_commit_what_its_followers_have_acknowledged(follower, reason, safe):
    timeline = standing(0)
    for at in (15, 30):
        timeline.poll(1, at, 20, last_log_index=21)
        timeline.poll(2, at, 20, **follower)
        timeline.poll(3, at, 20, **follower)

    assert timeline.reasons(Question.QUORUM)["s2"] == reason
    assert timeline.safe() == safe


def test_entry_that_is_only_stored_does_not_end_the_hang():
    timeline = standing(75)
    for at in (90, 105):
        timeline.poll_all(at, 20, last_log_index=21)

    assert timeline.reasons(Question.READY)["s1"] is VerdictReason.RAFT_APPLY_LAG


def test_followers_that_have_just_recovered_do_not_make_the_leader_hang():
    timeline = standing(0)
    for at in (15, 30):
        timeline.poll(1, at, 20, last_log_index=21)
    for follower in (2, 3):
        timeline.poll(follower, 35, 21)

    assert not timeline.safe()


def test_witness_whose_log_stands_still_proves_no_quorum():
    timeline = standing(0)
    for hidden in (1, 2):
        timeline.silence(hidden, 1)
        timeline.record(hidden, 2, SELF, TIMED_OUT)
    for at in range(15, 90, 15):
        timeline.poll(3, at, 20)

    verdict = timeline.judged_agents()["s3"].verdicts[Question.QUORUM]
    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert "check the leader's disk first" in str(verdict.remedy)
