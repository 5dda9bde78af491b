"""Views: what a server reports about itself and about its Raft group."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.quorum.group import authoritative_view
from nomad_exporter.agents.judge.quorum.view import View, build_view
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import AgentSelf, Autopilot, AutopilotServer, RaftServer, Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, Source
from tests.support.answers import HEALTHY, agent, health
from tests.support.fleets import (
    AT,
    DENIED,
    THRESHOLDS,
    TIMED_OUT,
    after_poll,
    autopilot,
    client,
    cluster,
    confirmed,
    gossip,
    member,
    polled_server,
    quorum,
    raft,
    rpc,
    safe,
    self_answer,
    shared,
    view_of,
    without,
)


def test_view_of_healthy_server() -> None:
    view = view_of(cluster(3)["s2"])

    assert (view.agent, view.leader) == ("s2", rpc(1))
    assert (view.is_healthy, view.is_fresh, view.stable_since) == (True, True, view.self_answered_at)
    assert view.voters == raft(1, 2, 3)
    assert view.gossip == gossip(1, 2, 3)
    assert view.autopilot is None
    assert view.health_age == 1.0


def test_nonvoter_is_in_the_configuration_only() -> None:
    view = view_of(polled_server(1, self_answer(1, raft(1, nonvoters=[2])), gossip(1, 2)))

    assert view.agent_self.configuration == raft(1, nonvoters=[2])
    assert view.voters == raft(1)


@pytest.mark.parametrize(
    "snapshot",
    [
        pytest.param(Snapshot(agent("s1")), id="never polled"),
        pytest.param(without(cluster(1)["s1"], SELF), id="never answered self"),
        pytest.param(client(), id="a client"),
        pytest.param(shared(cluster(1)["s1"]), id="several agents"),
    ],
)
def test_client_and_unidentified_agent_have_no_view(snapshot: Snapshot) -> None:
    assert build_view(snapshot, AT, THRESHOLDS) is None


def test_agent_with_both_roles_has_a_view() -> None:
    own = AgentSelf(frozenset(Role), member=self_answer(1, ()).member, configuration=raft(1))

    assert view_of(polled_server(1, own, gossip(1))).voters == raft(1)


def test_view_matches_its_own_server() -> None:
    view = view_of(polled_server(2, self_answer(2, raft(1, 3)), gossip(1, 2, 3)))

    assert [view.is_view_of(server) for server in raft(1, 2, 3)] == [False, True, False]


def test_view_without_identity_matches_no_server() -> None:
    view = view_of(polled_server(2, self_answer(2, raft(1, 2), member=None), gossip(1, 2)))

    assert not any(view.is_view_of(server) for server in (*raft(1, 2), RaftServer("Voter", "", "")))


@pytest.mark.parametrize(("polls", "is_stable"), [(1, False), (2, True), (3, True)])
def test_view_is_stable_after_two_equal_answers(polls: int, is_stable: bool) -> None:
    view = view_of(polled_server(1, self_answer(1, raft(1)), gossip(1), polls=polls))

    assert (view.stable_since is not None) is is_stable


def test_changed_view_is_stable_after_the_next_answer() -> None:
    changed = after_poll(cluster(3)["s3"], SELF, self_answer(3, raft(1, 2, 3), leader=2))

    assert not view_of(changed).stable_since
    assert view_of(after_poll(changed, SELF, self_answer(3, raft(1, 2, 3), leader=2))).stable_since


@pytest.mark.parametrize(
    ("source", "is_used"),
    [
        (SELF, lambda view: view.is_fresh),
        (MEMBERS, lambda view: view.gossip is not None),
        (AUTOPILOT, lambda view: view.autopilot is not None),
    ],
)
def test_answer_expires_by_age_or_failed_poll(source: Source[Any], is_used: Callable[[View], bool]) -> None:
    answers = {SELF: self_answer(1, raft(1)), MEMBERS: gossip(1), AUTOPILOT: autopilot(1)}
    server = after_poll(cluster(1)["s1"], source, answers[source])

    assert is_used(view_of(server))
    assert not is_used(view_of(after_poll(server, source, DENIED)))
    if source is not SELF:
        blank = without(server, source)
        assert is_used(view_of(after_poll(blank, source, answers[source], 45.0)))
        assert not is_used(view_of(after_poll(blank, source, answers[source], 45.1)))


def test_server_with_unreadable_self_keeps_its_voters() -> None:
    view = view_of(after_poll(cluster(3)["s2"], SELF, DENIED))

    assert view.voters == raft(1, 2, 3)
    assert not view.is_fresh
    assert authoritative_view((view,)) is view


def test_term_is_zero_unless_reported() -> None:
    assert view_of(polled_server(1, self_answer(1, raft(1), numbers={}), gossip(1))).term == 0


@pytest.mark.parametrize("source", [HEALTH, SELF], ids=["health", "self"])
def test_server_that_has_just_fallen_silent_may_stop_only_when_the_others_are_confirmed(source: Source[Any]) -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(fleet["s3"], source, TIMED_OUT)

    assert quorum(fleet, "s3").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert quorum(confirmed(fleet, "s1", "s2"), "s3").ok


def test_server_whose_health_is_overdue_may_stop_only_when_the_others_are_confirmed_after_its_last_poll() -> None:
    server = after_poll(Snapshot(agent("s3")), HEALTH, health({Role.SERVER: HEALTHY}), 11)
    for ago in (11, 0):
        server = after_poll(server, SELF, self_answer(3, raft(1, 2, 3)), ago)
    fleet = cluster(3) | {"s3": server}

    assert quorum(fleet, "s3").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert quorum(confirmed(fleet, "s1", "s2"), "s3").ok


@pytest.mark.parametrize(("is_at_seed", "is_healthy"), [(False, True), (True, False)])
def test_health_at_a_seed_proves_nothing_without_an_answer_to_self(is_at_seed: bool, is_healthy: bool) -> None:
    fleet = cluster(3)
    server = after_poll(fleet["s3"], SELF, DENIED)
    fleet["s3"] = structs.replace(server, agent=replace(server.agent, is_discovered=True, is_at_seed=is_at_seed))

    assert view_of(fleet["s3"]).is_healthy is is_healthy
    assert not quorum(fleet, "s2").ok


def test_healthy_server_with_a_new_id_does_not_stand_in_for_the_voter_at_its_address() -> None:
    wiped = polled_server(3, self_answer(3, raft(1, 2, 3), member=member(3, id="id-9")), gossip(1, 2, 3))
    fleet = cluster(3) | {"s3": after_poll(wiped, SELF, DENIED)}

    assert safe(fleet).isdisjoint({"s1", "s2"})


def after_contact(server: Snapshot, ago: float) -> Snapshot:
    """Return the server after its autopilot has reported a last contact with server 2, always the same."""
    follower = AutopilotServer("id-2", healthy=True, voter=True, last_contact="12ms")
    return after_poll(server, AUTOPILOT, Autopilot(healthy=True, servers=(follower,)), ago)


def test_last_contact_is_repeated_only_by_another_answer_and_not_by_age() -> None:
    leader = after_contact(cluster(3)["s1"], 10)

    assert view_of(leader).repeated_contacts == set()
    assert view_of(after_contact(leader, 5)).repeated_contacts == {"id-2"}


def test_server_keeps_its_view_when_autopilot_is_no_longer_polled() -> None:
    leader = after_contact(cluster(3)["s1"], 1)

    assert view_of(leader.cleared(AUTOPILOT)).autopilot is None
