"""Which voters are lost and which are unknown, by their polls, by gossip and by discovery."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.quorum.evidence import MISSING_EVIDENCE, NO_RESPONSE_YET, Loss
from nomad_exporter.agents.judge.quorum.group import EvidenceSource
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Health, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS
from tests.support.answers import HEALTHY, REFUSED, agent, health
from tests.support.fleets import (
    DENIED,
    GOSSIP,
    Fleet,
    after_poll,
    cluster,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    polled_server,
    quorum,
    raft,
    rpc,
    safe,
    self_answer,
)

UNKNOWN_HOST = Failure(FailureReason.DNS, "no such host")

[S3] = raft(3)


def state_of(fleet: Fleet) -> QuorumState:
    state = judge_fleet(fleet)["s1"].quorum_state
    assert state
    return state


def unseen_s3(status: str, health_outcome: Health | Failure) -> Snapshot:
    """Return server 3, which was discovered with this status in gossip and has never answered self."""
    registration = Registration(Role.SERVER, "id-3", "s3.global", status=status, rpc_address=rpc(3))
    snapshot = Snapshot(replace(agent("s3"), is_discovered=True, registration=registration))
    return after_poll(snapshot, HEALTH, health_outcome, 1)


def without_gossip(fleet: Fleet) -> dict[str, Snapshot]:
    """Return the fleet after each server has denied the poll of its members."""
    return {name: after_poll(server, MEMBERS, DENIED, 1) for name, server in fleet.items()}


@pytest.mark.parametrize(
    ("health_outcome", "doubt"),
    [(REFUSED, NO_RESPONSE_YET), (health({Role.SERVER: HEALTHY}), MISSING_EVIDENCE[EvidenceSource.DIRECT])],
    ids=["no response", "only health answers"],
)
def test_discovered_voter_without_a_view_is_unknown_even_if_gossip_is_trusted(
    health_outcome: Health | Failure, doubt: str
) -> None:
    fleet = cluster(3, monitor=[1, 2]) | {"s3": unseen_s3("alive", health_outcome)}

    assert safe(fleet, GOSSIP) == set()
    assert quorum(fleet, "s2", GOSSIP).reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert state_of(fleet).unknown == {S3: doubt}


def test_discovered_voter_is_not_monitored_if_a_client_answers_at_its_address() -> None:
    fleet = cluster(3, monitor=[1, 2]) | {"s3": unseen_s3("alive", health({Role.CLIENT: HEALTHY}))}

    assert state_of(fleet).unmonitored == [S3]


def test_silent_voter_that_discovery_has_given_up_is_lost_although_no_server_reports_its_members() -> None:
    fleet = without_gossip(cluster(3, monitor=[1, 2])) | {"s3": unseen_s3("failed", REFUSED)}

    assert quorum(fleet, "s2").reason is VerdictReason.WOULD_LOSE_QUORUM
    assert state_of(fleet).lost == {S3: Loss.UNRESPONSIVE}


def test_unmonitored_voter_is_not_lost_while_no_server_reports_its_members() -> None:
    assert state_of(without_gossip(cluster(3, monitor=[1, 2]))).lost == {}


@pytest.mark.parametrize(("polls", "is_removal_advised"), [(1, False), (2, True)])
def test_voter_that_gossip_lacks_is_forgotten_only_if_the_configuration_is_stable(
    polls: int, is_removal_advised: bool
) -> None:
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), gossip(1, 2), polls=polls)
        for number in (1, 2)
    }

    assert ("remove-peer" in str(quorum(fleet, "s2").remedy)) is is_removal_advised


def test_gossip_of_a_server_whose_health_is_not_known_shows_no_lost_quorum() -> None:
    server = leaderless(cluster(3, monitor=[1], failed=[2, 3])["s1"])
    assert state_of({"s1": server}).is_quorum_lost

    assert not state_of({"s1": after_poll(server, HEALTH, UNKNOWN_HOST)}).is_quorum_lost


def test_voter_that_responds_under_one_of_two_names_is_not_lost() -> None:
    alias = polled_server(3, self_answer(3, raft(1, 2, 3)), gossip(1, 2, 3), name="alias")

    assert state_of(cluster(3) | {"alias": dead(alias)}).lost == {}
