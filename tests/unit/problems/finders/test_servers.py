"""The problems of servers that no verdict shows."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.history import History
from nomad_exporter.nomad.models import Members
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import AT, REFUSED, after_poll, cluster, member
from tests.support.situations import problems_of, with_dead


def kinds(fleet):
    return [problem.kind for problem in problems_of(fleet)]


def with_self(server, numbers=(), **fields):
    answer = server[SELF].answer
    return after_poll(server, SELF, replace(answer, numbers={**answer.numbers, **dict(numbers)}, **fields))


def with_members(server, *more):
    members = [replace(each, region="global") for each in server[MEMBERS].answer.members]
    return after_poll(server, MEMBERS, Members((*members, *more)))


@pytest.mark.parametrize(
    ("minutes_ago", "restarted", "is_flapping"),
    [
        pytest.param([1, 2, 3], [], False, id="three elections"),
        pytest.param([1, 2, 3, 29], [], True, id="four elections"),
        pytest.param([1, 2, 3, 31], [], False, id="one is too old"),
        pytest.param(range(7), ["s1", "s2", "s3"], False, id="two rolling restarts"),
        pytest.param(range(10), ["s1", "s2", "s3"], True, id="each leader crashes"),
    ],
)
def test_leader_flaps_unless_restarts_explain_the_elections(minutes_ago, restarted, is_flapping):
    elections = tuple(AT + -60.0 * minutes for minutes in minutes_ago)
    fleet = {
        name: structs.replace(
            server, history=History(elections=elections, restarted_at=AT if name in restarted else None)
        )
        for name, server in cluster(3).items()
    }

    assert kinds(fleet) == [Kind.LEADER_FLAPPING] * is_flapping


def test_fewer_voters_than_planned_are_a_notice_at_first():
    fleet = {name: with_self(server, bootstrap_expect=5) for name, server in cluster(3).items()}

    [problem] = problems_of(fleet)

    assert (problem.severity, problem.message) == ("notice", "The cluster has 3 voters, but its bootstrap_expect is 5.")


def test_grown_cluster_misses_its_third_server_although_the_leader_expects_one():
    fleet = cluster(2)
    fleet["s1"] = with_self(fleet["s1"], bootstrap_expect=1)
    fleet["s2"] = with_self(fleet["s2"], bootstrap_expect=3)

    assert kinds(fleet) == [Kind.NO_TOLERANCE]


@pytest.mark.parametrize(
    ("status", "region", "is_missed"),
    [("alive", "global", True), ("left", "global", False), ("failed", "global", False), ("alive", "west", False)],
)
def test_only_living_servers_of_the_region_say_how_many_voters_are_expected(status, region, is_missed):
    other = member(9, status, region=region, expect="5")
    fleet = {
        name: with_members(with_self(server, region="global", bootstrap_expect=3), other)
        for name, server in cluster(3).items()
    }

    assert (Kind.VOTERS_MISSING in kinds(fleet)) is is_missed


def test_last_answer_of_a_removed_server_does_not_keep_a_shrunk_cluster_large():
    fleet = {name: with_self(server, bootstrap_expect=3) for name, server in cluster(3).items()}
    removed = with_self(cluster(5)["s5"], bootstrap_expect=5)
    fleet["s5"] = after_poll(removed, SELF, REFUSED)

    assert Kind.VOTERS_MISSING not in kinds(fleet)


@pytest.mark.parametrize(
    ("others", "kind"),
    [
        ([member(9, "failed", region="global")], Kind.SERVERS_FAILED),
        ([member(9, region="global")], Kind.GOSSIP_DIVERGES),
        ([member(9, "failed", region="west")], Kind.REGION_LOST),
        ([member(9, "failed", region="west"), member(8, region="west")], None),
        ([member(9, "left", region="west")], None),
    ],
)
def test_members_of_gossip(others, kind):
    fleet = {name: with_members(server, *others * (name == "s1")) for name, server in cluster(3).items()}

    assert kinds(fleet) == ([kind] if kind else [])


@pytest.mark.parametrize(("others_encrypt", "expected"), [(1, [Kind.GOSSIP_UNENCRYPTED]), (0, [])])
def test_gossip_without_a_key_is_a_problem_only_beside_a_server_with_one(others_encrypt, expected):
    keys = {"s1": 0, "s2": others_encrypt, "s3": others_encrypt}

    assert (
        kinds({name: with_self(each, {"serf.encrypted": keys[name]}) for name, each in cluster(3).items()}) == expected
    )


@pytest.mark.parametrize(("fleet", "is_reported"), [(cluster(3), True), (with_dead("s3"), False)])
def test_missed_probes_are_reported_unless_a_dead_server_explains_them(fleet, is_reported):
    slow = with_self(fleet["s1"], {"serf.health_score": 2})

    assert (Kind.GOSSIP_UNHEALTHY in kinds({**fleet, "s1": slow})) is is_reported


@pytest.mark.parametrize(
    ("others", "is_reported"),
    [
        ([], False),
        ([member(9, "left", region="west")], False),
        ([member(9, "failed", region="west")], False),
        ([member(9, region="west")], True),
        ([member(9, "failed", region="global")], True),
    ],
)
def test_old_score_of_a_server_that_is_alone_in_gossip_is_no_problem(others, is_reported):
    server = with_members(with_self(cluster(1)["s1"], {"serf.health_score": 3}), *others)

    assert (Kind.GOSSIP_UNHEALTHY in kinds({"s1": server})) is is_reported
