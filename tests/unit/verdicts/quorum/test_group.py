"""Comparison of views: their clusters, the authoritative view, and conflicts."""

from __future__ import annotations

from dataclasses import replace
from itertools import permutations

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.verdicts.quorum.conflicts import has_conflict, has_lasting_conflict
from nomad_exporter.verdicts.quorum.group import authoritative_view, find_raft_groups
from nomad_exporter.verdicts.quorum.view import View
from tests.support.answers import HEALTHY, agent, health
from tests.support.fleets import (
    after_poll,
    cluster,
    dead,
    gossip,
    leaderless,
    polled_server,
    raft,
    self_answer,
    view_of,
)

DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403")


def healthy_view(number: int, leader: int = 1, voters: tuple[int, ...] = (1, 2, 3), **numbers: int) -> View:
    """Return the view of a healthy server; ``numbers`` override its Raft stats."""
    answer = self_answer(number, raft(*voters), leader)
    stats = {**answer.numbers, **{f"raft.{name}": value for name, value in numbers.items()}}
    return view_of(polled_server(number, replace(answer, numbers=stats), gossip(*voters)))


# Clusters.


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
def test_views_that_share_a_voter_form_a_cluster(voters: list[tuple[int, ...]], expected: list[set[str]]) -> None:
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


def test_empty_cluster_has_no_authoritative_view() -> None:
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


# Conflicts.


@pytest.mark.parametrize(
    ("views", "conflict"),
    [
        pytest.param([], False, id="no view"),
        pytest.param([healthy_view(1)], False, id="one view"),
        pytest.param([healthy_view(1), healthy_view(2)], False, id="equal views"),
        pytest.param([healthy_view(1), healthy_view(2, leader=2)], True, id="different leaders"),
        pytest.param([healthy_view(1), healthy_view(2, voters=(1, 2, 3, 4))], True, id="different voters"),
        pytest.param(
            [healthy_view(1), view_of(leaderless(polled_server(2, self_answer(2, raft(1, 2, 3), 2), None)))],
            False,
            id="unhealthy server",
        ),
        pytest.param(
            [healthy_view(1), view_of(polled_server(2, self_answer(2, raft(1, 2, 3), 2), None, polls=1))],
            False,
            id="for one poll only",
        ),
        pytest.param(
            [
                healthy_view(1),
                view_of(after_poll(polled_server(2, self_answer(2, raft(1, 2, 3), 2), None), SELF, DENIED)),
            ],
            False,
            id="self denied",
        ),
    ],
)
def test_conflict_needs_healthy_fresh_and_stable_views(views: list[View], conflict: bool) -> None:
    assert has_conflict(views) is conflict


def elected(number: int, leader: int, *self_at: float, health_at: float) -> View:
    """Return a server that answered self at these seconds before the evaluation, with this leader, and then health."""
    snapshot = Snapshot(agent(f"s{number}"))
    for ago in self_at:
        snapshot = after_poll(snapshot, SELF, self_answer(number, raft(1, 2, 3), leader), ago)
    return view_of(after_poll(snapshot, HEALTH, health({Role.SERVER: HEALTHY}), health_at))


@pytest.mark.parametrize(
    ("old", "new", "conflict"),
    [
        pytest.param(elected(1, 1, 40, 25, 9, health_at=1), elected(2, 2, 26, 10, health_at=1), True, id="both repeat"),
        pytest.param(elected(1, 1, 40, 25, health_at=1), elected(2, 2, 26, 10, health_at=1), False, id="not yet asked"),
        pytest.param(
            elected(1, 0, 40, 25, 9, health_at=1), elected(2, 2, 26, 10, health_at=1), False, id="knows no leader"
        ),
        pytest.param(elected(1, 1, 8, 4, 1, health_at=6), elected(2, 2, 8, 4, 1, health_at=1), False, id="cut off"),
    ],
)
def test_view_of_an_earlier_leader_is_no_lasting_conflict(old: View, new: View, conflict: bool) -> None:
    assert has_conflict((old, new))
    assert has_lasting_conflict((old, new)) is conflict
    assert has_lasting_conflict((new, old)) is conflict
