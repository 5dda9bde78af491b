"""Raft groups: which views belong together, and which view is authoritative."""

from __future__ import annotations

from dataclasses import replace
from itertools import permutations

import pytest

from nomad_exporter.agents.judge.quorum.group import authoritative_view, find_raft_groups
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.nomad.sources import SELF
from tests.support.fleets import (
    DENIED,
    after_poll,
    cluster,
    dead,
    gossip,
    leaderless,
    polled_server,
    quorum,
    raft,
    rpc,
    self_answer,
    view_of,
)
from tests.unit.agents.judge.quorum.views import healthy_view

# Groups.


def names(clusters: list[tuple[View, ...]]) -> set[frozenset[str]]:
    return {frozenset(view.agent for view in cluster_views) for cluster_views in clusters}


@pytest.mark.parametrize(
    ("voters", "expected"),
    [
        pytest.param([(1, 2), (1, 2), (1, 2)], [{"s1", "s2", "s3"}], id="the same voters"),
        pytest.param([(1, 2), (2, 3), (3, 4)], [{"s1", "s2", "s3"}], id="a chain of shared voters"),
        pytest.param([(1, 2), (3, 4), (2, 3)], [{"s1", "s2", "s3"}], id="a third view connects two"),
        pytest.param([(1, 2), (3, 4), (3, 5)], [{"s1"}, {"s2", "s3"}], id="nothing shared"),
        pytest.param([(), (), (1,)], [{"s1"}, {"s2"}, {"s3"}], id="no voters"),
    ],
)
def test_views_that_share_a_voter_form_a_group(voters: list[tuple[int, ...]], expected: list[set[str]]) -> None:
    views = [
        view_of(polled_server(number, self_answer(number, raft(*configuration)), gossip()))
        for number, configuration in enumerate(voters, 1)
    ]

    for order in permutations(views):
        assert names(find_raft_groups(order)) == set(map(frozenset, expected))


def test_views_that_share_a_nonvoter_are_separate() -> None:
    views = [view_of(polled_server(n, self_answer(n, raft(n, nonvoters=[9])), gossip())) for n in (1, 2)]

    assert names(find_raft_groups(views)) == {frozenset({"s1"}), frozenset({"s2"})}


# The authoritative view.


def test_empty_group_has_no_authoritative_view() -> None:
    assert authoritative_view(()) is None


@pytest.mark.parametrize(
    ("views", "expected"),
    [
        pytest.param([healthy_view(1), healthy_view(2, commit_index=9), healthy_view(3)], "s1", id="healthy leader"),
        pytest.param(
            [healthy_view(1), healthy_view(2), healthy_view(3, leader=2, term=9)], "s3", id="follower of a newer leader"
        ),
        pytest.param([healthy_view(1, term=2), healthy_view(2, leader=2, term=3)], "s2", id="leader of the newer term"),
        pytest.param([healthy_view(2, term=2), healthy_view(3, term=3)], "s3", id="newer term without a leader"),
        pytest.param(
            [
                healthy_view(2, latest_configuration_index=5, commit_index=1),
                healthy_view(3, latest_configuration_index=4),
            ],
            "s2",
            id="newer configuration",
        ),
        pytest.param(
            [healthy_view(2, commit_index=7), healthy_view(3, commit_index=8)], "s3", id="higher commit index"
        ),
        pytest.param([view_of(dead(cluster(3)["s1"])), healthy_view(2)], "s2", id="unhealthy leader"),
        pytest.param(
            [view_of(dead(cluster(3)["s1"])), view_of(leaderless(cluster(3)["s2"]))], "s1", id="all unhealthy"
        ),
        pytest.param([view_of(after_poll(cluster(3)["s1"], SELF, DENIED)), healthy_view(2)], "s2", id="fresh view"),
    ],
)
def test_authoritative_view_does_not_depend_on_order(views: list[View], expected: str) -> None:
    for order in permutations(views):
        view = authoritative_view(order)
        assert view
        assert view.agent == expected


def test_fresh_view_precedes_newer_term_of_old_view() -> None:
    fresh, old = healthy_view(1), view_of(after_poll(cluster(3)["s2"], SELF, DENIED))
    newer = replace(old, agent_self=replace(old.agent_self, numbers={"raft.term": 99}))

    assert authoritative_view((newer, fresh)) is fresh


@pytest.mark.parametrize("index", ["raft.latest_configuration_index", "raft.commit_index"])
def test_lowest_reported_index_precedes_a_missing_index(index: str) -> None:
    reported = view_of(polled_server(2, self_answer(2, raft(1, 2, 3), numbers={index: 1}), None))
    missing = view_of(polled_server(3, self_answer(3, raft(1, 2, 3), numbers={}), None))

    assert authoritative_view((missing, reported)) is reported


def test_server_is_believed_if_no_server_finds_itself_among_the_voters() -> None:
    at_old_address = (RaftServer("Voter", rpc(11), rpc(11)),)
    view = view_of(polled_server(1, self_answer(1, at_old_address), gossip(1)))

    assert authoritative_view((view,)) is view


# Views with other voters.


@pytest.mark.parametrize("is_fresh", [True, False])
def test_earlier_voters_forbid_a_stop_only_while_their_view_is_fresh(is_fresh: bool) -> None:
    behind = polled_server(2, self_answer(2, raft(1, 2)), gossip(1, 2, 3, 4, 5), polls=1)
    if not is_fresh:
        behind = after_poll(behind, SELF, DENIED)

    assert quorum({**cluster(5), "s2": behind}, "s1").ok is not is_fresh
