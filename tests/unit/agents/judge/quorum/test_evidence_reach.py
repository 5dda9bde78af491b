"""Voters that are silent only toward the exporter, and a leader that no follower reaches."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.answers import REFUSED, agent, health
from tests.support.fleets import (
    DENIED,
    GOSSIP,
    NO_LEADER,
    THRESHOLDS,
    TIMED_OUT,
    Timeline,
    after_poll,
    behind_firewall,
    cluster,
    confirmed,
    cut_off,
    judge_fleet,
    leaderless,
    quorum,
    raft,
    reasons,
    safe,
    self_answer,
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


@pytest.mark.parametrize(
    ("failure", "seconds", "is_lost"),
    [(TIMED_OUT, 0.5, False), (REFUSED, 0.5, True), (REFUSED, 1, False)],
    ids=["timeout after the witness", "refusal after the witness", "refusal at the same instant"],
)
def test_witness_contradicts_a_refused_connection_only_if_it_has_answered_since(failure, seconds, is_lost):
    # The witness, server 1, answered a second ago.
    assert state_of(behind_firewall(2, 3, seconds=seconds, failure=failure)).is_quorum_lost is is_lost


def test_refused_connection_under_one_of_two_names_suggests_a_death():
    fleet = behind_firewall(2, 3, seconds=0.5)
    alias = after_poll(Snapshot(agent("alias")), SELF, self_answer(3, raft(1, 2, 3)), 2)
    fleet["alias"] = after_poll(alias, HEALTH, REFUSED)

    assert state_of(fleet).is_quorum_lost


def test_one_witness_whose_log_moves_proves_a_quorum():
    timeline = Timeline(servers=5)
    timeline.poll_all(0, 20)
    for hidden in (1, 2, 3):
        timeline.silence(hidden, 1)
        timeline.record(hidden, 2, SELF, TIMED_OUT)
    for at in range(15, 105, 15):
        timeline.poll(4, at, 20)
        timeline.poll(5, at, 20 + at)

    assert timeline.judged_agents()["s5"].quorum_state.is_quorum_proven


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


@pytest.mark.parametrize(("seconds", "unreachable"), [(89.5, set()), (90, {"s3"})])
def test_one_witness_after_ninety_seconds_shows_that_a_silent_follower_runs(seconds, unreachable):
    state = state_of(confirmed(behind_firewall(3, seconds=seconds), "s1"))

    assert names(state, state.unreachable) == unreachable


def test_silent_follower_is_lost_although_the_others_commit_without_it():
    timeline = Timeline()
    timeline.poll_all(0, 20)
    timeline.silence(3, 1)
    for at in (15, 30):
        timeline.poll(1, at, 20 + at)
        timeline.poll(2, at, 20 + at)

    state = timeline.judged_agents()["s1"].quorum_state
    assert names(state, state.lost) == {"s3"}


def test_follower_that_has_never_answered_health_is_silent_since_its_first_failed_poll():
    server = after_poll(Snapshot(agent("s3")), SELF, self_answer(3, raft(1, 2, 3)), 101)
    state = state_of(cluster(3) | {"s3": after_poll(server, HEALTH, TIMED_OUT, 100)})

    assert names(state, state.unreachable) == {"s3"}


@pytest.mark.parametrize(
    ("sources", "lost"),
    [([HEALTH], {"s1"}), ([SELF], {"s1"}), ([HEALTH, SELF], set())],
    ids=["may reach a successor", "may not reach it", "names and reaches it"],
)
def test_silent_leader_runs_only_if_a_follower_both_names_and_reaches_it_after_the_lease(sources, lost):
    fleet = behind_firewall(1, seconds=5.5)
    for name in ("s2", "s3"):
        for source in sources:
            fleet[name] = after_poll(fleet[name], source, fleet[name][source].answer)

    state = state_of(fleet)
    assert names(state, state.lost) == lost


def test_follower_that_names_a_silent_leader_but_does_not_reach_it_proves_nothing():
    fleet = behind_firewall(1)
    fleet["s1"] = after_poll(fleet["s1"], SELF, TIMED_OUT)
    fleet["s2"] = cut_off(fleet["s2"])
    fleet["s3"] = after_poll(fleet["s3"], SELF, DENIED)  # Server 3 reaches a leader, but does not say which.

    state = state_of(fleet)
    assert names(state, state.lost) == {"s1"}


def test_unmonitored_leader_that_has_failed_in_gossip_is_lost():
    state = judge_fleet(cluster(3, monitor=[2, 3], failed=[1]))["s2"].quorum_state

    assert list(state.lost) == list(raft(1))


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


@pytest.mark.parametrize(("newest_index", "is_lost"), [(30, True), (31, False)])
def test_witness_whose_log_is_not_known_changes_nothing_about_the_proof_by_a_commit(newest_index, is_lost):
    timeline = Timeline(servers=5)
    timeline.poll_all(0, 20)
    timeline.record(1, 1, SELF, DENIED)
    for hidden in (4, 5):
        timeline.silence(hidden, 1)
    for at, index in [(15, 30), (30, 30), (45, 30), (60, newest_index)]:
        timeline.poll(3, at, index, leader=3)
        timeline.poll(2, at + 2, 20, leader=3)

    assert timeline.judged_agents()["s3"].quorum_state.is_quorum_lost is is_lost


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


def test_leader_that_fails_its_own_health_check_is_not_blocked():
    fleet = with_blocked_leader()

    assert state_of(fleet | {"s1": leaderless(fleet["s1"])}).blocked_leader is None


def test_leader_is_not_blamed_by_followers_that_know_no_leader():
    fleet = with_blocked_leader()
    no_leader = replace(health({Role.SERVER: NO_LEADER}), leader_reachable=False)
    followers = {name: after_poll(fleet[name], HEALTH, no_leader) for name in ("s2", "s3")}

    assert state_of(fleet | followers).blocked_leader is None


def test_leader_is_not_blamed_by_a_follower_of_another_leader():
    fleet = with_blocked_leader()
    fleet["s3"] = after_poll(fleet["s3"], SELF, self_answer(3, raft(1, 2, 3), leader=2))

    assert state_of(fleet).blocked_leader is None
