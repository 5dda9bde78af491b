"""Voters that are silent only toward the exporter, and a leader that no follower reaches."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from tests.support.answers import REFUSED
from tests.support.fleets import (
    GOSSIP,
    THRESHOLDS,
    TIMED_OUT,
    Timeline,
    behind_firewall,
    cluster,
    confirmed,
    cut_off,
    judge_fleet,
    leaderless,
    quorum,
    reasons,
    safe,
    with_blocked_leader,
)


def state_of(fleet):
    return judge_fleet(fleet)["s1"].quorum_state


def names(state, voters):
    return {state.names[voter] for voter in voters}


@pytest.mark.parametrize("thresholds", [THRESHOLDS, GOSSIP])
@pytest.mark.parametrize("failure", [TIMED_OUT, REFUSED])
@pytest.mark.parametrize("hidden", [(1, 2), (2, 3), (1,)])
def test_server_that_reaches_its_leader_proves_a_quorum_but_allows_no_stop(hidden, failure, thresholds):
    fleet = behind_firewall(*hidden, failure=failure)

    assert set(reasons(fleet, thresholds).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}
    assert quorum(fleet, "s1").message.startswith("The cluster has a quorum, because a server reaches the leader.")
    assert (state_of(fleet).failure_tolerance, state_of(fleet).elected.agent) == (0, "s1")


def test_quorum_is_neither_lost_nor_proven_until_the_lease_has_passed():
    state = state_of(behind_firewall(2, 3, seconds=4))

    assert (state.is_quorum_lost, state.is_quorum_proven, state.failure_tolerance) == (False, False, None)


def test_quorum_is_lost_as_soon_as_the_witness_has_no_leader():
    fleet = behind_firewall(2, 3)
    fleet["s1"] = leaderless(fleet["s1"])

    assert set(reasons(fleet).values()) == {VerdictReason.QUORUM_LOST}


@pytest.mark.parametrize(("failed", "lost"), [([3], {"s3"}), ([2, 3], set())])
def test_gossip_tells_which_silent_voter_is_dead_unless_it_denies_the_quorum(failed, lost):
    state = state_of(behind_firewall(2, 3, failed=failed))

    assert names(state, state.lost) == lost


@pytest.mark.parametrize(
    ("seconds", "failed", "advice"),
    [(60, [], "Bring back s3"), (100, [3], "Bring back s3"), (100, [], "HTTP port (4646) of s3")],
)
def test_silent_follower_runs_if_gossip_has_had_time_to_notice_a_death(seconds, failed, advice):
    fleet = behind_firewall(3, seconds=seconds, failed=failed)

    assert advice in str(quorum(fleet, "s2").remedy)
    assert safe(fleet) == {"s3"}


@pytest.mark.parametrize(("newest_index", "is_lost"), [(30, True), (31, False)])
def test_beside_a_voter_that_stores_nothing_only_a_commit_proves_a_quorum(newest_index, is_lost):
    timeline = Timeline()
    timeline.poll_all(0, 20)
    timeline.silence(3, 1)
    for at, index in [(15, 30), (30, 30), (45, newest_index)]:
        timeline.poll(1, at, index)
        timeline.poll(2, at + 2, 20)

    assert (timeline.reasons(Question.QUORUM)["s1"] is VerdictReason.QUORUM_LOST) is is_lost
    assert not timeline.safe()


def test_leader_that_no_follower_reaches_is_named_with_its_port():
    fleet = with_blocked_leader()

    assert not safe(fleet)
    assert quorum(fleet, "s2").message.startswith(
        "s1 still leads, but no follower reaches its RPC port at 10.0.0.1:4647"
    )


def test_leader_is_not_blamed_while_a_follower_reaches_it():
    assert state_of(confirmed(with_blocked_leader(5), "s5")).blocked_leader is None


def test_leader_is_not_blamed_by_a_minority():
    fleet = with_blocked_leader()
    del fleet["s3"]

    assert state_of(fleet).blocked_leader is None


def test_leader_that_may_have_just_died_is_not_blocked():
    fleet = cluster(3)

    assert state_of(fleet | {name: cut_off(fleet[name]) for name in ("s2", "s3")}).blocked_leader is None
