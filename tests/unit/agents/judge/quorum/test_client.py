"""The quorum verdict about a client, whose name may also be the name of a server."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.nomad.failures import Failure, FailureReason
from tests.support.fleets import (
    client,
    cluster,
    gossip,
    polled_server,
    quorum,
    raft,
    rpc,
    self_answer,
)

DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403")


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


def test_yes_says_that_it_covers_only_the_quorum() -> None:
    assert quorum({**cluster(3), "c1": client()}, "c1").message == (
        "Safe to stop: the agent is a client, and no quorum depends on it. This answer covers only the quorum. Before "
        "you drain the client, ask whether its jobs have a place elsewhere (nomad-exporter check drain --agent NAME)."
    )


def test_client_gets_no_yes_while_no_monitored_server_has_told_any_name() -> None:
    fleet = {"s1": polled_server(1, DENIED, DENIED), "s3": client("s3")}

    assert quorum(fleet, "s3").reason is VerdictReason.UNKNOWN
    assert quorum({"s3": fleet["s3"]}, "s3").reason is VerdictReason.NOT_A_VOTER


def test_client_gets_no_yes_while_a_voter_has_no_known_name() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2)), "c1": client()}

    assert quorum(fleet, "c1").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert rpc(3) in quorum(fleet, "c1").message


@pytest.mark.parametrize(("name", "region"), [("s3", "global"), ("s3.global", "global"), ("s3", "")])
def test_remedy_has_the_gossip_name_of_the_server(name: str, region: str) -> None:
    fleet = {**cluster(3, monitor=[1, 2]), name: client(name, region=region)}

    assert str(quorum(fleet, name).remedy).endswith(": nomad server force-leave -prune s3.global")


def test_remedy_lists_the_voters_also_without_a_leader() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2)), "c1": client(region="")}

    assert "(nomad operator raft list-peers -stale)" in str(quorum(fleet, "c1").remedy)


def test_remedy_for_a_client_drains_a_definite_node() -> None:
    assert "(nomad node drain -enable -self)" in str(quorum({"c1": client()}, "c1").remedy)
