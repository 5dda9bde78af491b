"""A voter with several names in gossip does not count, because Nomad keeps removing its vote."""

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.nomad.models import Members
from nomad_exporter.nomad.sources import MEMBERS
from tests.support.fleets import after_poll, cluster, dead, member, polled_server, quorum, raft, self_answer
from tests.support.situations import problems_of, with_dead

PRUNE = "nomad server force-leave -prune old.global"


def with_gossip(fleet, *more):
    """Return the fleet after s1 has reported more members."""
    members = Members((*more, *fleet["s1"][MEMBERS].answer.members))
    return {**fleet, "s1": after_poll(fleet["s1"], MEMBERS, members)}


def old_name(status):
    return member(3, status, name="old.global")


def verdict_about_s2(fleet):
    return quorum(fleet, "s2")


@pytest.mark.parametrize("twin", [*map(old_name, ["alive", "failed", "left"]), member(9, id="id-3")])
def test_stop_must_not_depend_on_a_renamed_or_cloned_voter(twin):
    verdict = verdict_about_s2(with_gossip(cluster(3), twin))

    assert not verdict.ok
    assert "s3 unknown: gossip has its Raft ID or address under several names" in verdict.message
    assert verdict_about_s2(with_gossip(cluster(5), twin)).ok


@pytest.mark.parametrize("namesakes", [[], [member(9, "failed", name="new.global")]])
def test_renamed_voter_does_not_count_before_gossip_is_polled_again(namesakes):
    renamed = polled_server(3, self_answer(3, raft(1, 2, 3), member=member(3, name="new.global")), None, name="new")
    others = cluster(3, monitor=[1, 2])
    members = Members((*others["s1"][MEMBERS].answer.members, *namesakes))
    fleet = {name: after_poll(server, MEMBERS, members) for name, server in {**others, "new": renamed}.items()}

    assert "gossip has its Raft ID or address under several names" in verdict_about_s2(fleet).message
    assert not verdict_about_s2(fleet).ok


@pytest.mark.parametrize(("status", "is_safe"), [("left", False), ("failed", True)])
def test_voter_does_not_count_at_the_address_of_a_server_that_has_left(status, is_safe):
    predecessor = member(3, status, name="old.global", id="another")

    assert verdict_about_s2(with_gossip(cluster(3), predecessor)).ok is is_safe


def test_same_id_in_another_region_is_no_duplicate():
    assert verdict_about_s2(with_gossip(cluster(3), member(9, id="id-3", region="west"))).ok


@pytest.mark.parametrize("voters", [3, 5])
def test_remedy_removes_the_old_name(voters):
    [problem] = problems_of(with_gossip(cluster(voters), old_name("left")))

    assert PRUNE in str(problem.remedy)
    assert problem.remedy.is_action


def test_remedy_removes_the_old_name_while_the_renamed_server_has_no_vote():
    verdict = verdict_about_s2(with_gossip(cluster(2), old_name("left"), member(3)))

    assert verdict.reason is VerdictReason.WOULD_LOSE_QUORUM
    assert verdict.remedy.command == PRUNE


def test_remedy_removes_the_first_of_several_old_names():
    fleet = with_gossip(cluster(3), old_name("left"), member(3, "left", name="older.global"))

    assert verdict_about_s2(fleet).remedy.command == PRUNE


def test_remedy_removes_no_name_that_is_alive():
    remedy = verdict_about_s2(with_gossip(cluster(3), old_name("alive"))).remedy

    assert "old.global, s3.global" in remedy.advice
    assert not remedy.command


@pytest.mark.parametrize("voters", [3, 5, 7])
def test_dead_voter_comes_first_because_the_removal_costs_a_vote(voters):
    problems = problems_of(with_gossip(with_dead("s2", voters=voters), old_name("left")))

    assert problems
    assert not any(PRUNE in str(problem.remedy) for problem in problems)


def test_remedy_still_names_a_dead_server_that_autopilot_has_removed():
    fleet = {**cluster(3), "s4": dead(cluster(4)["s4"])}

    remedy = verdict_about_s2(with_gossip(fleet, old_name("left"))).remedy

    assert "make sure that Nomad runs on s4" in remedy.advice


def test_unmonitored_voter_has_its_new_name():
    fleet = with_gossip(cluster(3, monitor=[1, 2]), old_name("left"))

    assert "s3.global unknown" in verdict_about_s2(fleet).message
