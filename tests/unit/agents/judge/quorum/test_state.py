"""The quorum state: lost voters, the leader, and the failure tolerance."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.quorum.lookup import TermLeader
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Members, RaftServer
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from tests.support.fleets import (
    AT,
    Fleet,
    after_poll,
    cluster,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    member,
    polled_server,
    quorum,
    raft,
    reasons,
    self_answer,
    without,
)


def lost(fleet: Fleet, name: str = "s1") -> dict[str, Loss]:
    """Return the lost voters by name, and why they are lost."""
    state = judge_fleet(fleet)[name].quorum_state
    assert state
    return {state.names[voter]: loss for voter, loss in state.lost.items()}


def tolerance(fleet: Fleet, name: str = "s1") -> int | None:
    state = judge_fleet(fleet)[name].quorum_state
    assert state
    return state.failure_tolerance


def test_dead_voter_is_lost_and_leaderless_one_is_not() -> None:
    fleet = cluster(3)

    assert lost({**fleet, "s2": dead(fleet["s2"]), "s3": leaderless(fleet["s3"])}) == {"s2": Loss.UNRESPONSIVE}


def test_unmonitored_voter_must_be_alive_in_gossip_of_healthy_server() -> None:
    server = polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, 2, failed=[3]))

    assert lost({"s1": server}) == {"s3.global": Loss.UNRESPONSIVE}
    assert lost({"s1": leaderless(server)}) == {}


def test_gossip_without_a_quorum_is_outdated_while_leader_is_reached() -> None:
    server = polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, failed=[2, 3]))

    assert lost({"s1": server}) == {}
    assert tolerance({"s1": server}) is None


def test_gossip_of_a_server_without_a_leader_shows_a_lost_quorum() -> None:
    server = leaderless(polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, failed=[2, 3])))

    assert reasons({"s1": server})["s1"] is VerdictReason.QUORUM_LOST


def test_gossip_of_a_server_without_a_leader_does_not_outweigh_an_answer() -> None:
    server = leaderless(polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1, failed=[2, 3])))

    assert lost({"s1": server, "s2": leaderless(cluster(3)["s2"])}) == {}


def test_server_that_has_yet_to_join_gossip_shows_no_lost_quorum() -> None:
    assert lost({"s1": leaderless(polled_server(1, self_answer(1, raft(1, 2, 3)), gossip(1)))}) == {}


@pytest.mark.parametrize(
    ("reason", "is_lost"),
    [
        (FailureReason.REFUSED, True),
        (FailureReason.RESET, True),
        (FailureReason.TIMEOUT, True),
        (FailureReason.UNREACHABLE, True),
        (FailureReason.DNS, False),
        (FailureReason.TLS, False),
        (FailureReason.CREDENTIALS, False),
        (FailureReason.UNAUTHORIZED, False),
        (FailureReason.INTERNAL, False),
    ],
)
def test_only_missing_response_makes_voter_lost(reason: FailureReason, is_lost: bool) -> None:
    fleet = cluster(3)
    failed = after_poll(fleet["s3"], HEALTH, Failure(reason, "failed"))

    assert lost({**fleet, "s3": failed}) == ({"s3": Loss.UNRESPONSIVE} if is_lost else {})


def test_numbers_of_voters_add_up() -> None:
    fleet = cluster(5)
    fleet = {**fleet, "s4": leaderless(fleet["s4"]), "s5": dead(fleet["s5"])}
    state = judge_fleet(fleet)["s1"].quorum_state

    assert state
    assert state.voters_by_health == {"healthy": 3, "unhealthy": 1, "unknown": 1}


def test_voters_of_dead_servers_stay_known() -> None:
    fleet = {name: dead(server) for name, server in cluster(3).items()}
    state = judge_fleet(fleet, at=AT + 86_400)["s1"].quorum_state

    assert state
    assert (state.is_current, state.voters_by_health) == (False, {"healthy": 0, "unhealthy": 3, "unknown": 0})
    assert state.failure_tolerance == -2


def test_gossip_statuses_come_only_from_a_healthy_server() -> None:
    server = cluster(3, failed=[3])["s1"]
    healthy = judge_fleet({"s1": server})["s1"].quorum_state
    isolated = judge_fleet({"s1": leaderless(server)})["s1"].quorum_state

    assert healthy
    assert healthy.gossip == {"id-1": "alive", "id-2": "alive", "id-3": "failed"}
    assert isolated
    assert isolated.gossip == {}


# Servers without a vote.


def servers(configuration: tuple[RaftServer, ...], *numbers: int, expect: int | None = None) -> dict[str, Snapshot]:
    """Return healthy servers that report this Raft configuration and this ``bootstrap_expect``."""
    answers = {number: self_answer(number, configuration, bootstrap_expect=expect) for number in numbers}
    return {f"s{number}": polled_server(number, answer, gossip(*numbers)) for number, answer in answers.items()}


def test_server_without_a_vote_is_absent_only_if_its_polls_show_a_fault() -> None:
    fleet = servers(raft(1, 2, nonvoters=[3, 4, 5, 6]), 1, 2, 3, 4, 5, 6)
    fleet["s4"] = after_poll(fleet["s4"], HEALTH, Failure(FailureReason.DNS, "no such host"))
    fleet["s5"] = leaderless(fleet["s5"])
    fleet["s6"] = dead(fleet["s6"])
    state = judge_fleet(fleet)["s1"].quorum_state

    assert state
    assert state.absent == ("s5", "s6")
    assert "Bring back s5, s6 first" in str(quorum(fleet, "s1").remedy)


# A single server.


@pytest.mark.parametrize(
    ("fleet", "is_single"),
    [
        pytest.param(servers(raft(1), 1), True, id="one voter"),
        pytest.param(servers(raft(1), 1, expect=1), True, id="one voter as expected"),
        pytest.param(servers(raft(1), 1, expect=2), False, id="one voter of two expected"),
        pytest.param(servers(raft(1, nonvoters=[2]), 1, 2), False, id="one voter and a nonvoter"),
        pytest.param(cluster(3, monitor=[1]), False, id="one monitored voter of three"),
    ],
)
def test_server_is_single_only_if_no_other_votes_or_is_expected_or_monitored(fleet: Fleet, is_single: bool) -> None:
    state = judge_fleet(fleet)["s1"].quorum_state

    assert state
    assert state.has_single_server is is_single


def test_split_network_is_no_explanation_for_the_loss_of_the_only_server() -> None:
    verdict = quorum({"s1": dead(cluster(1)["s1"])}, "s1")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert "split network" not in verdict.message


# The leader.


def with_leader_at(address: str, member_id: str = "id-1") -> Fleet:
    """Return a cluster whose leader, server 1, returned at another address than in the Raft configuration."""
    members = Members((member(1, id=member_id, address=address), member(2), member(3)))
    texts = {"nomad.leader_addr": address}
    return {
        f"s{number}": polled_server(
            number, self_answer(number, raft(1, 2, 3), texts=texts, member=members.members[number - 1]), members
        )
        for number in (1, 2, 3)
    }


def test_leader_at_another_address_is_found_by_its_id() -> None:
    fleet = with_leader_at("10.0.9.9:4647")

    assert set(reasons(fleet).values()) == {VerdictReason.OK}
    assert judge_fleet(fleet)["s2"].quorum_state.leader == "s1"


def test_leader_unknown_to_gossip_is_found_by_its_claim() -> None:
    fleet = {name: without(server, MEMBERS) for name, server in with_leader_at("10.0.9.9:4647").items()}
    alone = {"s1": after_poll(fleet["s1"], SELF, self_answer(1, raft(1, 2, 3), texts={"nomad.leader_addr": "x:4647"}))}

    assert judge_fleet(alone)["s1"].quorum_state.leader == "s1"


def test_elected_leader_is_that_of_the_newest_term() -> None:
    fleet = cluster(3)
    numbers = {"nomad.leader": 1, "raft.term": 3}
    newer = after_poll(fleet["s2"], SELF, self_answer(2, raft(1, 2, 3), leader=2, numbers=numbers))
    state = judge_fleet({**fleet, "s2": newer})["s1"].quorum_state

    assert state
    assert state.elected == TermLeader("s2", "10.0.0.2:4647", 3)


def test_candidate_of_a_higher_term_is_not_elected() -> None:
    fleet = cluster(3)
    candidate = after_poll(fleet["s3"], SELF, self_answer(3, raft(1, 2, 3), leader=None, numbers={"raft.term": 9}))
    state = judge_fleet({**fleet, "s3": candidate})["s1"].quorum_state

    assert state
    assert state.elected == TermLeader("s1", "10.0.0.1:4647", 2)


def test_dead_leader_is_not_elected() -> None:
    fleet = cluster(3)
    state = judge_fleet({**fleet, "s1": dead(fleet["s1"])})["s2"].quorum_state

    assert state
    assert state.elected is None


def test_voter_without_evidence_is_not_lost() -> None:
    assert lost({"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), None)}) == {}


def test_lost_quorum_precedes_missing_leader() -> None:
    fleet = cluster(3)
    lost = {"s1": leaderless(fleet["s1"]), "s2": dead(fleet["s2"]), "s3": dead(fleet["s3"])}

    assert set(reasons(lost).values()) == {VerdictReason.QUORUM_LOST}
    assert quorum(lost, "s1").message == (
        "0 of 3 voters healthy, 2 needed (s2, s3 are not responding; s1 is not ready). "
        "The exporter cannot tell dead servers from a split network."
    )


def test_election_is_no_lost_quorum() -> None:
    fleet = cluster(3)
    election = {"s1": dead(fleet["s1"]), "s2": leaderless(fleet["s2"]), "s3": leaderless(fleet["s3"])}

    assert set(reasons(election).values()) == {VerdictReason.NO_LEADER}
    assert quorum(election, "s2").message == (
        "0 of 3 voters healthy, 2 needed; no healthy leader is known (s1 is not responding; s2, s3 are not ready)."
    )


def test_lost_quorum_is_detected_before_the_leader_steps_down() -> None:
    fleet = cluster(3)

    assert reasons({**fleet, "s2": dead(fleet["s2"]), "s3": dead(fleet["s3"])})["s1"] is VerdictReason.QUORUM_LOST


def test_tolerance_needs_evidence_about_every_voter() -> None:
    fleet = cluster(3)

    assert tolerance(fleet) == 1
    assert tolerance({**fleet, "s3": dead(fleet["s3"])}) == 0
    assert tolerance(cluster(3, monitor=[1])) is None


def test_tolerance_is_negative_only_if_quorum_is_lost() -> None:
    fleet = cluster(3)
    election = {"s1": dead(fleet["s1"]), "s2": leaderless(fleet["s2"]), "s3": leaderless(fleet["s3"])}
    lost = {**election, "s2": dead(fleet["s2"])}

    assert tolerance(election) is None
    assert tolerance(lost) == -1
