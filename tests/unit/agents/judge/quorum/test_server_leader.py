"""The quorum verdict while the leader is stalled, hangs, or is out of the exporter's reach."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.texts import REPAIR_EACH_SERVER
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import MEMBERS, SELF
from tests.support.fleets import (
    DENIED,
    GOSSIP,
    WITH_AUTOPILOT,
    Timeline,
    after_poll,
    autopilot,
    cluster,
    dead,
    quorum,
    reasons,
    safe,
    with_autopilot,
)


def with_stalled_leader(voters: int, lagging: tuple[int, ...] = ()) -> Timeline:
    """Return a cluster whose leader cannot commit an entry. Only the ``lagging`` servers were polled since."""
    timeline = Timeline(voters)
    timeline.poll_all(0, 2)
    for at in (15, 30):
        timeline.poll(1, at, 2, last_log_index=3)
    for number in lagging:
        timeline.poll(number, 32, 2)
    return timeline


def test_stalled_leader_is_reported_as_a_cluster_that_takes_no_writes() -> None:
    verdict = with_stalled_leader(3).judged_agents()["s2"].verdicts[Question.QUORUM]

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert verdict.message == "Too few voters acknowledge the leader's entries, so the cluster takes no writes."
    assert verdict.remedy == REPAIR_EACH_SERVER


@pytest.mark.parametrize(
    ("lagging", "tolerance"),
    [
        pytest.param((), -1, id="no voter is known to lag"),
        pytest.param((4, 5), -1, id="a minority is known to lag"),
        pytest.param((2, 3, 4, 5), -2, id="two voters must recover"),
    ],
)
def test_tolerance_of_a_stalled_leader_is_negative(lagging: tuple[int, ...], tolerance: int) -> None:
    state = with_stalled_leader(5, lagging).judged_agents()["s1"].quorum_state

    assert state
    assert state.failure_tolerance == tolerance


def test_hanging_leader_is_reported_although_a_follower_is_out_of_reach() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 20)
    timeline.silence(3, 1)
    for at in range(15, 120, 15):
        timeline.poll(1, at, 20 + at, fsm_pending=128, applied_index=20)
        timeline.poll(2, at + 2, 20 + at)
    follower = timeline.judged_agents()["s2"]

    assert follower.quorum_state
    assert follower.quorum_state.unreachable
    assert follower.verdicts[Question.QUORUM].reason is VerdictReason.NO_LEADER
    assert not timeline.safe()


@pytest.mark.parametrize("hidden", [(1,), (1, 2)], ids=["alone", "with a follower"])
def test_leader_out_of_reach_permits_no_stop_although_a_majority_is_healthy(hidden: tuple[int, ...]) -> None:
    timeline = Timeline(servers=5)
    timeline.poll_all(0, 20)
    for number in hidden:
        timeline.silence(number, 1)
    for number in {1, 2, 3, 4, 5}.difference(hidden):
        timeline.poll(number, 100, 30)
    state = timeline.judged_agents(GOSSIP)["s3"].quorum_state

    assert state
    assert state.count.healthy == 5 - len(hidden)
    assert set(timeline.reasons(Question.QUORUM, GOSSIP).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}


def test_log_of_a_leader_whose_newest_poll_failed_proves_no_follower_up_to_date() -> None:
    fleet = cluster(3)  # No answer of these followers was compared with the leader's log when it arrived.
    fleet["s1"] = after_poll(fleet["s1"], SELF, Failure(FailureReason.UNAUTHORIZED, "HTTP 403"))

    assert set(reasons(fleet).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}


def test_quorum_stays_lost_after_a_failed_poll_of_the_stalled_leader() -> None:
    timeline = with_stalled_leader(3)
    timeline.record(1, 35, SELF, DENIED)

    assert set(timeline.reasons(Question.QUORUM).values()) == {VerdictReason.QUORUM_LOST}


@pytest.mark.parametrize("source", [SELF, MEMBERS], ids=str)
def test_remedy_names_the_failed_poll_of_the_leader(source) -> None:
    fleet = cluster(3)
    fleet["s1"] = after_poll(fleet["s1"], source, DENIED)

    assert set(reasons(fleet).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}
    assert f"monitors s1, and repair its poll of {source.path}." in str(quorum(fleet, "s2").remedy)


@pytest.mark.parametrize("source", [SELF, MEMBERS], ids=str)
@pytest.mark.parametrize(("failed", "safe_agents"), [([5], {"s5"}), ([], set())])
def test_silent_server_may_stop_despite_an_unread_leader_if_gossip_agrees(source, failed, safe_agents) -> None:
    fleet = with_autopilot(cluster(5, failed=failed), autopilot(1, 2, 3, 4, 5))
    fleet["s5"] = dead(fleet["s5"])
    fleet["s1"] = after_poll(fleet["s1"], source, DENIED)

    assert safe(fleet, WITH_AUTOPILOT) == safe_agents


@pytest.mark.parametrize("source", [SELF, MEMBERS], ids=str)
@pytest.mark.parametrize("hanging", [1, 5])
def test_hanging_server_may_stop_despite_an_unread_leader(source, hanging) -> None:
    timeline = Timeline(5)
    for at in (0, 15, 30, 45):
        for number in range(1, 6):
            timeline.poll(number, at, 2, fsm_pending=128 if number == hanging else 0)
    timeline.record(1, 45, source, DENIED)

    assert timeline.safe() == {f"s{hanging}"}


def test_hang_that_only_the_followers_have_shown_outlasts_the_leaders_next_answer() -> None:
    timeline = Timeline(3)
    timeline.poll_all(0, 2)
    for at in range(15, 91, 15):
        timeline.record(1, at, SELF, DENIED)
        timeline.poll(2, at, 2)
        timeline.poll(3, at, 2)
    for at in (105, 120):
        timeline.poll_all(at, 2)
        assert timeline.safe() == set()

    timeline.poll_all(135, 3)
    assert timeline.safe() == {"s1", "s2", "s3"}
