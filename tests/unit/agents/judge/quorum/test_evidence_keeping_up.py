"""Voters that respond but acknowledge no entry, with the Raft stats that real servers reported."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.cluster import ClusterStatus, cluster_states
from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from tests.support.answers import REFUSED, START, agent
from tests.support.fleets import GOSSIP, THRESHOLDS, WITH_AUTOPILOT, Timeline, gossip, judge_fleet, raft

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
    assert "(s2 unknown: it seems to store no new entries)" in quorum_message(timeline, "s3")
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


def test_leader_is_not_compared_with_its_own_commit_index() -> None:
    # Raft does not read its stats at one instant, so a busy leader can report a commit beyond its newest entry.
    timeline = Timeline()
    timeline.poll_all(0, 100)
    timeline.poll(1, 15, 102, last_log_index=101)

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


def test_after_a_late_commit_a_follower_counts_only_when_it_reports_that_entry() -> None:
    timeline = with_stalled_leader(5)
    timeline.poll(1, 23, 20)
    timeline.poll(2, 24, 20)
    assert timeline.safe() == {"s3"}

    timeline.poll(3, 25, 20)
    assert timeline.safe() == ALL


def test_leader_with_a_pending_entry_is_polled_once_more_but_not_again_and_again() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 2)
    timeline.poll(1, 15, 2, last_log_index=3)
    assert timeline.behind(1) == ["s1"]

    timeline.poll(1, 16, 3, last_log_index=4)
    assert "s1" not in timeline.behind(1)


# A leader that does not commit what its followers have stored.


def with_uncommitted_entry(seconds: float) -> Timeline:
    """Return a cluster in which all servers have stored an entry that the leader has not committed since second 15."""
    timeline = Timeline()
    timeline.poll_all(0, 20)
    for at in (15, 15 + seconds):
        timeline.poll_all(at, 20, last_log_index=21)
    return timeline


@pytest.mark.parametrize(("seconds", "safe"), [(9.5, set()), (10, {"s1"})])
def test_leader_may_be_stopped_as_hanging_only_after_ten_seconds(seconds: float, safe: set[str]) -> None:
    assert with_uncommitted_entry(seconds).safe() == safe


def test_hanging_leader_is_no_healthy_voter_and_may_stop_only_when_the_others_are_confirmed() -> None:
    timeline = with_uncommitted_entry(15)
    assert "2 of 3 voters healthy" in quorum_message(timeline, "s1")

    timeline.record(1, 31, MEMBERS, gossip(1, 2, 3, 4))
    assert timeline.safe() == set()


@pytest.mark.parametrize(
    ("is_monitored", "is_silent", "term", "safe"),
    [
        pytest.param(True, False, 2, {"s1"}, id="follows"),
        pytest.param(True, True, 2, set(), id="silent"),
        pytest.param(True, False, 1, set(), id="another term"),
        pytest.param(False, False, 2, set(), id="not monitored"),
    ],
)
def test_leader_hangs_only_if_a_majority_follows_it_and_has_acknowledged_the_entry(
    is_monitored: bool, is_silent: bool, term: int, safe: set[str]
) -> None:
    # Servers 3 and 4 have a queue, so they may not have acknowledged the entry. The majority depends on server 5.
    stats = {1: {}, 2: {}, 3: {"fsm_pending": 1}, 4: {"fsm_pending": 1}}
    if is_monitored:
        stats[5] = {"term": term}
    timeline = Timeline(servers=5, monitored=stats)
    timeline.poll_all(0, 20)
    for at in (15, 30):
        for number, own_stats in stats.items():
            timeline.poll(number, at, 20, last_log_index=21, **own_stats)
    if is_silent:
        timeline.silence(5, 30)

    assert timeline.safe() == safe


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


def with_still_follower() -> Timeline:
    """Return a cluster without a monitored leader, in which the commit index of server 2 has stood still for 75s."""
    timeline = Timeline(monitored=[2, 3])
    for at in range(0, 76, 15):
        timeline.poll(2, at, 20)
        timeline.poll(3, at, 20 + at)
    return timeline


def test_follower_that_commits_nothing_does_not_count_even_if_gossip_is_trusted() -> None:
    assert with_still_follower().safe(GOSSIP) == {"s2"}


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
    assert "(s2 unknown: its state machine may hang)" in quorum_message(timeline, "s3")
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


# A server that is monitored under two names.


@pytest.mark.parametrize(
    ("build_timeline", "loss"),
    [
        pytest.param(lambda: with_full_disk(2), Loss.LAGGING, id="stores nothing"),
        pytest.param(lambda: with_pending(2, 0, 128, 128, 128), Loss.HANGING, id="applies nothing"),
        pytest.param(with_still_follower, Loss.STILL, id="commits nothing"),
    ],
)
def test_second_name_that_was_just_added_hides_no_fault(build_timeline: Callable[[], Timeline], loss: Loss) -> None:
    fleet = {name: judged.snapshot for name, judged in build_timeline().judged_agents().items()}
    alias = Snapshot(agent("alias"))
    for source in (HEALTH, SELF):
        alias, _ = apply(alias, fleet["s2"][source].last)

    state = judge_fleet(fleet | {"alias": alias}, at=fleet["s3"].last_poll_ended)["s3"].quorum_state
    assert state
    assert state.lost == dict.fromkeys(raft(2), loss)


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
