"""Voters that respond but acknowledge no entry, with the Raft stats that real servers reported."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.cluster import ClusterStatus, cluster_states
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.nomad.sources import HEALTH
from tests.support.answers import REFUSED, START
from tests.support.fleets import GOSSIP, THRESHOLDS, WITH_AUTOPILOT, Timeline

ALL = {"s1", "s2", "s3"}


def quorum_message(timeline: Timeline, name: str) -> str:
    return timeline.judged_agents()[name].verdicts[Question.QUORUM].message


# The log.


def with_full_disk(answers: int, entries: int = 6) -> Timeline:
    """Return a cluster whose server 2 has stored nothing since second 0 and was polled ``answers`` times since."""
    timeline = Timeline()
    timeline.poll_all(0, 2)
    for poll in range(answers + 1):
        timeline.poll(1, 15 + 15 * poll, 2 + entries)
        timeline.poll(3, 20 + 15 * poll, 2 + entries)
        if poll < answers:
            timeline.poll(2, 20 + 15 * poll, 2)
    return timeline


@pytest.mark.parametrize("entries", [1, 6, 5000])
def test_voter_that_stores_nothing_does_not_count(entries: int) -> None:
    timeline = with_full_disk(2, entries)

    assert timeline.safe() == {"s2"}
    assert "2 of 3 voters healthy" in quorum_message(timeline, "s3")
    assert "(s2 is not storing new entries)" in quorum_message(timeline, "s3")
    assert (
        "the log of s2, then restart s2 first" in timeline.judged_agents()["s3"].verdicts[Question.QUORUM].remedy.advice
    )


def test_one_answer_that_is_behind_makes_a_voter_unknown() -> None:
    timeline = with_full_disk(1)

    assert timeline.reasons(Question.QUORUM)["s3"] is VerdictReason.INSUFFICIENT_EVIDENCE
    assert set(timeline.reasons(Question.READY).values()) == {VerdictReason.OK}


def test_server_that_stores_nothing_is_live_but_not_ready() -> None:
    timeline = with_full_disk(2)

    assert timeline.reasons(Question.READY) == {
        "s1": VerdictReason.OK,
        "s2": VerdictReason.RAFT_APPLY_LAG,
        "s3": VerdictReason.OK,
    }
    assert set(timeline.reasons(Question.LIVE).values()) == {VerdictReason.OK}


def test_server_with_space_again_counts_with_its_next_answer() -> None:
    timeline = with_full_disk(2)
    timeline.poll(2, 60, 9)

    assert timeline.safe() == ALL
    assert set(timeline.reasons(Question.READY).values()) == {VerdictReason.OK}


def test_follower_of_a_busy_leader_is_compared_with_what_it_must_have() -> None:
    # 5,000 entries a second. Each server is polled at its own second of the interval.
    timeline = Timeline()
    timeline.poll_all(0, 1000)
    for start in range(0, 120, 15):
        for number, phase in ((2, 6.5), (1, 7.0), (3, 7.9)):
            timeline.poll(number, start + phase, 1000 + int(5000 * (start + phase)))

            assert set(timeline.reasons(Question.READY).values()) == {VerdictReason.OK}
            assert timeline.safe() == ALL


@pytest.mark.parametrize("by_snapshot", [True, False])
def test_busy_cluster_is_safe_again_as_soon_as_a_restarted_server_has_caught_up(by_snapshot: bool) -> None:
    timeline = Timeline()
    timeline.poll_all(0, 5000)
    for turn, (restarted, leader) in enumerate(((3, 1), (2, 1), (1, 2))):
        down, up = 30 * turn + 1, 30 * turn + 16
        timeline.record(restarted, down, HEALTH, REFUSED)
        assert timeline.safe() <= {f"s{restarted}"}

        for number in (1, 2, 3):
            index = 5000 * (up + number)
            log = {"last_log_index": 0, "last_snapshot_index": index} if by_snapshot and number == restarted else {}
            timeline.poll(number, up + number, index, leader, **log)
        timeline.poll(restarted, up + 5, 5000 * (up + 5), leader)
        assert timeline.safe() == ALL
        assert set(timeline.reasons(Question.READY).values()) == {VerdictReason.OK}


@pytest.mark.parametrize("interval", [0.1, 0.4, 1.0, 15.0])
def test_any_interval_shows_the_fault(interval: float) -> None:
    timeline = Timeline()
    timeline.poll_all(0, 2)
    rounds = int(3 / interval) + 3
    for poll in range(1, rounds + 1):
        for number, index in ((1, 8), (2, 2), (3, 8)):
            timeline.poll(number, poll * interval, index)

    assert timeline.safe() == {"s2"}


def test_first_answers_of_a_quiet_cluster_are_proof_enough() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 100)

    assert timeline.safe() == ALL


def test_first_answers_prove_nothing_about_a_voter_that_seems_behind() -> None:
    timeline = Timeline()
    for number, index in ((1, 100), (2, 99), (3, 100)):
        timeline.poll(number, 0, index)

    assert timeline.reasons(Question.QUORUM)["s3"] is VerdictReason.INSUFFICIENT_EVIDENCE


def test_entry_that_is_pending_at_the_first_answer_allows_no_stop_until_it_is_committed() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 100, last_log_index=101)
    assert timeline.safe() == set()

    timeline.poll(1, 1, 101, last_log_index=102)
    assert timeline.safe() == ALL


def test_answer_during_an_election_is_compared_with_the_next_answer_of_the_leader() -> None:
    timeline = Timeline()
    for at in (0, 15):
        timeline.poll_all(at, 100)
    timeline.poll(3, 20, 100, leader=None)
    timeline.poll(1, 25, 104)
    timeline.poll(2, 26, 104)

    assert timeline.safe() == {"s3"}
    assert timeline.behind(1) == ["s3"]

    timeline.poll(3, 27, 104)
    assert timeline.safe() == ALL


def test_snapshot_counts_as_stored() -> None:
    # A follower with a new disk that caught up by a snapshot has an empty log until the next write.
    timeline = Timeline()
    for at in (0, 15, 30):
        timeline.poll(1, at, 1002)
        timeline.poll(2, at + 2, 1002, last_log_index=0, last_snapshot_index=1002)
        timeline.poll(3, at + 2, 1002)

    assert timeline.safe() == ALL


def test_new_cluster_at_the_same_addresses_is_not_compared_with_the_old_one() -> None:
    timeline = Timeline()
    for at in (0, 15, 30):
        timeline.poll_all(at, 5000)
    for at in (45, 60):
        timeline.poll_all(at, 3 + at)

    assert timeline.safe() == ALL


def test_new_leader_shows_that_a_voter_stores_nothing() -> None:
    timeline = with_full_disk(2)
    for at in (60, 75, 90):
        for number, index in ((1, 10), (2, 2), (3, 10)):
            timeline.poll(number, at + number, index, leader=3)

    assert timeline.safe() == {"s2"}


def with_stalled_leader(seconds: float) -> Timeline:
    """Return a cluster in which servers 2 and 3 have stored nothing since second 0, while the leader got entries."""
    timeline = Timeline()
    timeline.poll_all(0, 2)
    for at in (15, 15 + seconds):
        timeline.poll(1, at, 2, last_log_index=int(at))
        timeline.poll(2, at + 2, 2)
        timeline.poll(3, at + 2, 2)
    return timeline


def test_leader_that_commits_nothing_has_lost_its_quorum() -> None:
    timeline = with_stalled_leader(15)

    assert set(timeline.reasons(Question.QUORUM).values()) == {VerdictReason.QUORUM_LOST}
    assert "(s2, s3 are not storing new entries)" in quorum_message(timeline, "s1")
    state = timeline.judged_agents()["s1"].quorum_state
    assert state
    assert state.failure_tolerance == -1


def test_entry_that_is_being_committed_is_no_loss() -> None:
    assert with_stalled_leader(0.5).safe() == ALL


def test_entry_that_waits_for_seconds_is_no_loss_yet_but_permits_no_stop() -> None:
    assert set(with_stalled_leader(5).reasons(Question.QUORUM).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}


def test_leader_with_a_pending_entry_is_polled_once_more_but_not_again_and_again() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 2)
    timeline.poll(1, 15, 2, last_log_index=3)
    assert timeline.behind(1) == ["s1"]

    timeline.poll(1, 16, 3, last_log_index=4)
    assert "s1" not in timeline.behind(1)


# A leader that is not monitored.


@pytest.mark.parametrize(
    ("thresholds", "reason"),
    [
        (THRESHOLDS, VerdictReason.INSUFFICIENT_EVIDENCE),
        (WITH_AUTOPILOT, VerdictReason.INSUFFICIENT_EVIDENCE),
        (GOSSIP, VerdictReason.OK),
    ],
    ids=["default", "autopilot without an answer", "gossip trusted"],
)
def test_logs_are_unproven_without_a_monitored_leader(thresholds: Thresholds, reason: VerdictReason) -> None:
    timeline = Timeline(servers=5, monitored=[2, 3, 4, 5])
    for at in (0, 15, 30):
        timeline.poll_all(at, 100)

    assert set(timeline.reasons(Question.QUORUM, thresholds).values()) == {reason}


# The state machine.


def with_pending(number: int, *pending: int, applied: int = 3100) -> Timeline:
    """Return a cluster of which one server reports these lengths of its queue, one every 15 seconds."""
    timeline = Timeline()
    for poll, length in enumerate(pending):
        for each in (1, 2, 3):
            stats = {"fsm_pending": length, "applied_index": applied} if each == number else {}
            timeline.poll(each, 15 * poll + each / 10, 3102 + poll // 4, **stats)  # A barrier in each minute.
    return timeline


def test_full_queue_that_takes_nothing_for_half_a_minute_hangs() -> None:
    timeline = with_pending(2, 0, 128, 128, 128)

    assert timeline.safe() == {"s2"}
    assert timeline.reasons(Question.READY)["s2"] is VerdictReason.RAFT_APPLY_LAG
    assert "(s2 is not applying entries)" in quorum_message(timeline, "s3")


@pytest.mark.parametrize("pending", [(0, 58, 58, 58), (3, 4, 4, 40), (0, 128, 128, 90, 95, 99)], ids=str)
def test_queue_that_never_becomes_shorter_leaves_open_whether_it_hangs(pending: tuple[int, ...]) -> None:
    timeline = with_pending(2, *pending)

    assert timeline.reasons(Question.QUORUM)["s3"] is VerdictReason.INSUFFICIENT_EVIDENCE
    assert timeline.reasons(Question.READY)["s2"] is VerdictReason.OK


@pytest.mark.parametrize("pending", [(0, 0, 0), (58, 58), (128, 128), (5, 9, 2, 7), (128, 0, 128, 0, 128)], ids=str)
def test_busy_server_counts(pending: tuple[int, ...]) -> None:
    timeline = with_pending(2, *pending)

    assert timeline.safe() == ALL
    assert timeline.reasons(Question.READY)["s2"] is VerdictReason.OK


def test_full_queue_of_a_server_that_goes_on_is_no_hang() -> None:
    timeline = Timeline()
    for poll in range(6):
        timeline.poll_all(15 * poll, 5000 * (poll + 1), fsm_pending=128)

    assert set(timeline.reasons(Question.READY).values()) == {VerdictReason.OK}


def test_hanging_leader_is_the_only_server_to_stop() -> None:
    timeline = with_pending(1, 0, 128, 128, 128)

    assert timeline.safe() == {"s1"}
    assert timeline.reasons(Question.QUORUM)["s2"] is VerdictReason.NO_LEADER
    assert "the cluster takes no writes until it is stopped" in quorum_message(timeline, "s1")
    remedy = timeline.judged_agents()["s2"].verdicts[Question.QUORUM].remedy.advice
    assert remedy.startswith("Restart s1, and no other server")


def test_cluster_with_a_hanging_leader_has_no_leader() -> None:
    timeline = with_pending(1, 0, 128, 128, 128)
    [cluster] = cluster_states([*timeline.judged_agents().values()], {"default"}, START + 45, THRESHOLDS)

    assert cluster.status is ClusterStatus.NO_LEADER


def test_one_answer_that_is_behind_is_proof_for_a_check() -> None:
    once = replace(THRESHOLDS, lagging_answers=1)

    assert with_full_disk(1).safe(once) == {"s2"}


# The servers to poll once more.


def test_server_that_seems_behind_is_polled_again() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 2)
    assert timeline.behind(1) == []

    timeline.poll(1, 15, 8)
    assert timeline.behind(1) == ["s2", "s3"]
    assert timeline.behind(2) == ["s2"]

    timeline.poll(2, 16, 8)
    timeline.poll(3, 16, 2)
    assert timeline.behind(1) == []  # Server 3 lags for certain.
