"""The quorum verdict about a client, whose name may also be the name of a server."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.models import Members, Role
from tests.support.answers import agent
from tests.support.fleets import (
    DENIED,
    client,
    cluster,
    dead,
    gossip,
    member,
    polled_server,
    quorum,
    raft,
    rpc,
    self_answer,
)


@pytest.mark.parametrize(
    ("name", "region", "reason"),
    [
        ("c1", "global", VerdictReason.NOT_A_VOTER),
        ("s3", "global", VerdictReason.SEVERAL_AGENTS),
        ("s3.global", "global", VerdictReason.SEVERAL_AGENTS),
        ("s3", "", VerdictReason.SEVERAL_AGENTS),
        ("s3", "west", VerdictReason.NOT_A_VOTER),
    ],
)
def test_client_gets_no_yes_under_the_name_of_a_server(name: str, region: str, reason: VerdictReason) -> None:
    fleet = {**cluster(3, monitor=[1, 2]), name: client(name, region=region)}

    assert quorum(fleet, name).reason is reason


DISCOVERED = replace(
    agent("s4.global"), is_discovered=True, registration=Registration(Role.SERVER, "id-4", "s4.global")
)


@pytest.mark.parametrize(
    "server",
    [
        pytest.param(dead(Snapshot(DISCOVERED)), id="known from discovery"),
        pytest.param(
            polled_server(4, self_answer(4, raft(1, 2, 3, nonvoters=[4])), DENIED, name="new"),
            id="known from its own answer",
        ),
    ],
)
def test_client_gets_no_yes_under_the_name_of_a_server_that_the_polled_gossip_lacks(server: Snapshot) -> None:
    fleet = {**cluster(3), server.agent.name: server, "s4": client("s4", region="global")}

    assert quorum(fleet, "s4").reason is VerdictReason.SEVERAL_AGENTS


def test_yes_says_that_it_covers_only_the_quorum() -> None:
    assert quorum({**cluster(3), "c1": client()}, "c1").message == (
        "Safe to stop: the agent is a client, and no quorum depends on it. This answer covers only the quorum. Before "
        "you drain the client, ask whether its jobs have a place elsewhere (nomad-exporter check drain --agent NAME)."
    )


def test_client_gets_no_yes_while_no_monitored_server_has_told_any_name() -> None:
    fleet = {"s1": polled_server(1, DENIED, DENIED), "s3": client("s3")}

    assert quorum(fleet, "s3").reason is VerdictReason.UNKNOWN
    assert quorum({"s3": fleet["s3"]}, "s3").reason is VerdictReason.NOT_A_VOTER


def test_agent_of_unknown_role_does_not_hide_that_the_names_of_the_servers_are_not_known() -> None:
    fleet = {"s1": polled_server(1, DENIED, DENIED), "s2": dead(Snapshot(agent("s2"))), "s3": client("s3")}

    assert quorum(fleet, "s3").reason is VerdictReason.UNKNOWN


def test_client_gets_no_yes_while_a_voter_has_no_known_name() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2)), "c1": client()}

    assert quorum(fleet, "c1").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert rpc(3) in quorum(fleet, "c1").message


@pytest.mark.parametrize(
    ("region", "reason"),
    [
        ("global", VerdictReason.INSUFFICIENT_EVIDENCE),
        ("", VerdictReason.INSUFFICIENT_EVIDENCE),
        ("west", VerdictReason.NOT_A_VOTER),
    ],
)
def test_voter_without_a_name_does_not_matter_in_another_region(region: str, reason: VerdictReason) -> None:
    server = polled_server(1, self_answer(1, raft(1, 2, 3), region="global"), gossip(1, 2))

    assert quorum({"s1": server, "c1": client(region=region)}, "c1").reason is reason


@pytest.mark.parametrize(
    ("second", "reason"),
    [
        pytest.param(cluster(2)["s2"], VerdictReason.NOT_A_VOTER, id="reports newer voters"),
        pytest.param(dead(cluster(2)["s2"]), VerdictReason.INSUFFICIENT_EVIDENCE, id="is dead, too"),
        pytest.param(polled_server(2, DENIED, DENIED), VerdictReason.INSUFFICIENT_EVIDENCE, id="reports no voters"),
    ],
)
def test_voters_of_a_dead_server_count_unless_a_responding_server_reports_the_voters(
    second: Snapshot, reason: VerdictReason
) -> None:
    first = dead(polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2)))

    assert quorum({"s1": first, "s2": second, "c1": client()}, "c1").reason is reason


@pytest.mark.parametrize(("name", "region"), [("s3", "global"), ("s3.global", "global"), ("s3", "")])
def test_remedy_has_the_gossip_name_of_the_server(name: str, region: str) -> None:
    fleet = {**cluster(3, monitor=[1, 2]), name: client(name, region=region)}

    assert str(quorum(fleet, name).remedy).endswith(": nomad server force-leave -prune s3.global")
    assert quorum(fleet, name).remedy.is_action


def test_remedy_has_the_first_gossip_name_if_the_client_may_be_in_several_regions() -> None:
    members = Members((member(1), member(2, name="s2.east"), member(3, name="s2.west")))
    fleet = {"s1": polled_server(1, self_answer(1, raft(1)), members), "s2": client("s2")}

    assert quorum(fleet, "s2").remedy.command.endswith(" s2.east")


def test_remedy_lists_the_voters_also_without_a_leader() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2)), "c1": client(region="")}

    assert "(nomad operator raft list-peers -stale)" in str(quorum(fleet, "c1").remedy)


def test_remedy_for_a_client_drains_a_definite_node() -> None:
    assert "(nomad node drain -enable NODE_ID)" in str(quorum({"c1": client()}, "c1").remedy)
