"""The leader of a Raft group: which voter the servers mean, and whose report counts."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.quorum.lookup import TermLeader
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.nomad.models import Members
from nomad_exporter.nomad.sources import SELF
from tests.support.fleets import (
    DENIED,
    GOSSIP,
    Fleet,
    after_poll,
    cluster,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    member,
    polled_server,
    raft,
    reasons,
    rpc,
    self_answer,
)


def elected(fleet: Fleet) -> TermLeader | None:
    state = judge_fleet(fleet)["s2"].quorum_state
    assert state
    return state.elected


@pytest.mark.parametrize(
    ("leader", "term"),
    [pytest.param(None, 2, id="followers know no leader"), pytest.param(9, 3, id="unknown leader of a newer term")],
)
def test_old_claim_to_lead_allows_no_stop_if_the_followers_do_not_confirm_it(leader: int | None, term: int) -> None:
    fleet = {"s1": after_poll(cluster(3)["s1"], SELF, DENIED)}
    for number in (2, 3):
        answer = self_answer(number, raft(1, 2, 3), leader)
        answer = replace(answer, numbers={**answer.numbers, "raft.term": term})
        fleet[f"s{number}"] = polled_server(number, answer, gossip(1, 2, 3))

    assert set(reasons(fleet, GOSSIP).values()) == {VerdictReason.NO_LEADER}


def test_unmonitored_leader_has_its_name_in_gossip() -> None:
    assert elected(cluster(3, monitor=[2, 3])) == TermLeader("s1.global", rpc(1), term=2)


def test_gossip_identifies_a_leader_that_has_restarted_at_a_new_address() -> None:
    members = Members((member(1, address=rpc(11)), member(2)))
    fleet = {"s2": polled_server(2, self_answer(2, raft(1, 2), leader=11), members)}

    assert elected(fleet) == TermLeader("s1.global", rpc(11), term=2)


def test_answer_that_is_not_fresh_names_no_leader() -> None:
    fleet = {name: after_poll(server, SELF, DENIED) for name, server in cluster(3).items()}

    assert elected(fleet) is None


def test_last_answer_of_a_dead_follower_names_no_leader() -> None:
    fleet = {name: dead(server) for name, server in cluster(3, monitor=[2, 3]).items()}
    fleet["s1"] = leaderless(polled_server(1, self_answer(1, raft(1, 2, 3), leader=None), gossip(1, 2, 3)))

    assert elected(fleet) is None
