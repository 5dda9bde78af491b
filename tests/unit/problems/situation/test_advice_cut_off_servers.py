"""The problems of servers that run, but are cut off from the exporter or from their leader."""

from __future__ import annotations

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import (
    behind_firewall,
    cluster,
    gossip,
    leaderless,
    polled_server,
    raft,
    self_answer,
    with_blocked_leader,
)
from tests.support.situations import exported_of, overview_of, problems_of


def roots(fleet):
    return [problem for problem in problems_of(fleet) if problem.cause is None]


def beside(third, members, voters=(1, 2)):
    """Return the healthy servers s1 and s2, which expect three voters, and ``third``."""
    answers = {number: self_answer(number, raft(*voters), bootstrap_expect=3) for number in (1, 2)}
    return {f"s{number}": polled_server(number, answer, members) for number, answer in answers.items()} | {"s3": third}


def test_servers_behind_a_firewall_are_one_warning():
    fleet = behind_firewall(1, 2)

    assert str(overview_of(fleet).headline) == "s1, s2 cannot be reached by the exporter"
    assert [(problem.name, problem.state) for problem in roots(fleet)] == [("s1", "warning"), ("s2", "warning")]
    assert exported_of(fleet)[0].summary == (
        "s1 cannot be reached by the exporter in default/global: the cluster has a quorum, and gossip reports the "
        "server as alive. No other server may stop."
    )


def test_headline_does_not_call_a_dead_server_unreachable():
    assert "s2, s3 do not respond" in str(overview_of(behind_firewall(2, 3, failed=[3])).headline)


CUT_OFF = leaderless(cluster(3)["s3"])
NEW = leaderless(polled_server(3, self_answer(3, raft(1, 2)), gossip(3)))  # The leader has sent it the log.
NONVOTER = polled_server(3, self_answer(3, raft(1, 2, nonvoters=[3])), gossip(1, 2, 3))


@pytest.mark.parametrize(
    ("fleet", "fact", "advice"),
    [
        (beside(CUT_OFF, gossip(1, 2, left=[3])), "the leader s1, and gossip reports the server as left", "4648"),
        (beside(CUT_OFF, gossip(1, 2)), "gossip does not list the server", "the same gossip key"),
        (beside(CUT_OFF, gossip(1, 2, 3), (1, 2, 3)), "gossip reports the server as alive", "(4647) is open"),
        (beside(NEW, gossip(1, 2)), "is new or was rebuilt, and has not joined", "server_join"),
        (beside(NONVOTER, gossip(1, 2, 3)), "runs, but is not a voter", "snapshots"),
    ],
    ids=["gossip port", "gossip key", "RPC port", "rebuilt", "never a voter"],
)
def test_advice_for_a_server_outside_the_quorum_follows_the_evidence(fleet, fact, advice):
    [problem] = roots(fleet)

    assert (problem.kind, problem.name) == (Kind.AGENT_NOT_READY, "s3")
    assert fact in problem.message
    assert fact in problem.details
    assert advice in str(problem.remedy)


def test_followers_are_effects_of_a_blocked_leader():
    fleet = with_blocked_leader()
    [problem] = roots(fleet)

    assert (problem.kind, problem.reason) == (Kind.LEADER_HANGS, "leader_unreachable")
    assert str(overview_of(fleet).headline) == "No follower reaches the leader of default/global"
    assert [each.remedy for each in problems_of(fleet)] == [problem.remedy] * 3
