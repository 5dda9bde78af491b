"""The problems of servers that no verdict shows."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.history import History, Transition
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Members
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record.exported import title_of
from nomad_exporter.web.status.headline import headline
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


ELECTIONS = "Cluster default/global keeps changing its leader"
S3_LOSES = "Server s3 keeps losing contact with the leader of default/global"


def after_transitions(server, kind, *minutes_ago):
    history = server.history
    for minutes in minutes_ago:
        history = history.with_transitions([(kind, ())], AT + -60.0 * minutes)
    return structs.replace(server, history=history)


def with_losses(*names):
    fleet = cluster(3)
    return fleet | {name: after_transitions(fleet[name], Transition.LEADER_LOSSES, 9, 7, 5, 3) for name in names}


def flapping(fleet):
    [problem] = [problem for problem in problems_of(fleet) if problem.kind is Kind.LEADER_FLAPPING]
    return problem


@pytest.mark.parametrize(
    ("server", "kind", "minutes_ago", "title"),
    [
        pytest.param("s2", Transition.LEADER_LOSSES, 4, S3_LOSES, id="another server loses the leader once"),
        pytest.param("s2", Transition.LEADER_CHANGES, 10, S3_LOSES, id="election before the losses"),
        pytest.param("s2", Transition.LEADER_CHANGES, 4, ELECTIONS, id="another leader"),
        pytest.param("s3", Transition.RAFT_TERM_INCREASES, 4, ELECTIONS, id="same leader in another term"),
    ],
)
def test_server_that_loses_the_leader_is_named_unless_there_was_an_election(server, kind, minutes_ago, title):
    fleet = with_losses("s3")
    fleet[server] = after_transitions(fleet[server], kind, minutes_ago)

    problem = flapping(fleet)

    assert title_of(problem) == title
    assert problem.name == ""


def test_all_servers_that_keep_losing_the_leader_are_named():
    assert title_of(flapping(with_losses("s2", "s3"))).startswith("Servers s2, s3 keep losing")


def test_only_monitored_server_is_named_without_ruling_out_the_leader_whatever_its_name():
    server = with_losses("s3")["s3"]

    problem = flapping({"{s3}": structs.replace(server, agent=replace(server.agent, name="{s3}"))})

    assert title_of(problem).startswith("Server {s3} keeps losing")
    assert "check the leader's" in problem.remedy.advice


def test_election_is_not_ruled_out_without_a_term():
    fleet = with_losses("s3")
    fleet["s3"] = after_poll(fleet["s3"], SELF, replace(fleet["s3"][SELF].answer, numbers={}))

    assert title_of(flapping(fleet)) == ELECTIONS


def test_headline_does_not_merge_lost_contact_with_the_elections_of_another_region():
    lost_contact = flapping(with_losses("s3"))
    elections = replace(lost_contact, region=RegionKey("default", "west"), own_title="", own_plural_title="")

    assert headline([lost_contact, elections], "", has_several_regions=True).main == S3_LOSES


def test_fewer_voters_than_planned_are_a_notice_at_first():
    fleet = {name: with_self(server, bootstrap_expect=5) for name, server in cluster(3).items()}

    [problem] = problems_of(fleet)

    assert (problem.state, problem.message) == ("notice", "The cluster has 3 voters, but its bootstrap_expect is 5.")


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
