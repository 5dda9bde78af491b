"""Conflicts: when healthy servers contradict each other."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.state import has_conflict, has_lasting_conflict
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import Member, Members, RaftServer, Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.answers import HEALTHY, agent, health
from tests.support.fleets import DENIED, after_poll, leaderless, member, polled_server, raft, rpc, self_answer, view_of
from tests.unit.agents.judge.quorum.views import healthy_view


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
    """Return a server that answered self at these seconds before it is judged, with this leader, and then health."""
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


def test_old_view_of_a_third_server_hides_no_lasting_conflict() -> None:
    old = elected(3, 1, 44, 40, 30, health_at=1)
    first = elected(1, 1, 25, 20, 2, health_at=1)
    second = elected(2, 2, 15, 10, 2, health_at=1)

    assert has_lasting_conflict((old, first, second))


@pytest.mark.parametrize(
    ("third", "conflict"),
    [
        pytest.param(member(3), False, id="the same server"),
        pytest.param(member(3, id="another"), True, id="another server"),
        pytest.param(member(3, "failed", id="another"), False, id="failed predecessor"),
        pytest.param(member(3, id=""), False, id="no ID"),
    ],
)
def test_two_live_servers_at_one_address_are_a_conflict_below_raft_protocol_3(third: Member, conflict: bool) -> None:
    voters = tuple(RaftServer("Voter", rpc(number), rpc(number)) for number in (1, 2, 3))
    views = [
        view_of(polled_server(1, self_answer(1, voters), Members((member(1), member(2), member(3))))),
        view_of(polled_server(2, self_answer(2, voters), Members((member(1), member(2), third)))),
    ]

    assert has_conflict(views) is conflict
    assert has_lasting_conflict(views) is conflict
