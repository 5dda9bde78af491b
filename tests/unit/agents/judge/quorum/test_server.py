"""The quorum verdict: the cases that an operator meets, each by name."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.quorum.agent import CORRECT_ROLE
from nomad_exporter.agents.judge.quorum.group import EvidenceSource
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.quorum.texts import LIST_EVERY_SERVER, ONLY_THE_QUORUM, UNSEEN_LINKS
from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.nomad.agent import Tls
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Autopilot, AutopilotServer, Member, Members, RaftServer, Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, Source
from tests.support.answers import GATEWAY, HEALTHY, REFUSED, agent, health
from tests.support.fleets import (
    DENIED,
    GOSSIP,
    THRESHOLDS,
    WITH_AUTOPILOT,
    Fleet,
    Timeline,
    after_poll,
    autopilot,
    behind_firewall,
    cluster,
    confirmed,
    cut_off,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    member,
    polled_server,
    quorum,
    raft,
    reading,
    reasons,
    rpc,
    safe,
    self_answer,
    with_autopilot,
    without,
)

TIMED_OUT = Failure(FailureReason.TIMEOUT, "no complete response within 4s")


def quorum_state(fleet: Fleet, name: str = "s1", thresholds: Thresholds = THRESHOLDS) -> QuorumState:
    state = judge_fleet(fleet, thresholds)[name].quorum_state
    assert state
    return state


def numbers(fleet: Fleet, name: str = "s1", thresholds: Thresholds = THRESHOLDS) -> tuple[int, int, int]:
    """Return the numbers of voters, healthy voters and unknown voters."""
    count = quorum_state(fleet, name, thresholds).count
    return count.total, count.healthy, count.unknown


# The number of voters.


@pytest.mark.parametrize(
    ("voters", "reason"),
    [
        pytest.param(1, VerdictReason.WOULD_LOSE_QUORUM, id="one voter never has a margin"),
        pytest.param(2, VerdictReason.WOULD_LOSE_QUORUM, id="two voters never have a margin"),
        pytest.param(3, VerdictReason.OK, id="three"),
        pytest.param(4, VerdictReason.OK, id="four"),
        pytest.param(5, VerdictReason.OK, id="five"),
    ],
)
def test_healthy_cluster_needs_three_voters_to_stop_one(voters: int, reason: VerdictReason) -> None:
    assert set(reasons(cluster(voters)).values()) == {reason}


@pytest.mark.parametrize(
    ("voters", "lost", "safe_agents"),
    [
        pytest.param(2, [2], set(), id="one of two"),
        pytest.param(3, [3], {"s3"}, id="one of three"),
        pytest.param(4, [4], {"s4"}, id="one of four"),
        pytest.param(5, [5], {"s1", "s2", "s3", "s4", "s5"}, id="one of five"),
        pytest.param(5, [4, 5], {"s4", "s5"}, id="two of five"),
        pytest.param(5, [3, 4, 5], set(), id="three of five"),
    ],
)
def test_healthy_voter_is_safe_to_stop_only_with_a_margin(voters: int, lost: list[int], safe_agents: set[str]) -> None:
    fleet = cluster(voters)
    for number in lost:
        fleet[f"s{number}"] = dead(fleet[f"s{number}"])

    assert safe(fleet) == safe_agents
    assert numbers(fleet) == (voters, voters - len(lost), 0)


def test_message_has_numbers_unhealthy_voters_and_expected() -> None:
    fleet = {
        name: after_poll(server, SELF, self_answer(number, raft(1, 2, 3), bootstrap_expect=5))
        for number, (name, server) in enumerate(cluster(3).items(), 1)
    }
    fleet["s3"] = dead(fleet["s3"])

    assert quorum(fleet, "s1").message == (
        "Do not stop: 2 of 3 voters healthy, 2 needed, 5 expected; "
        "stopping this server would lose quorum (s3 is not responding)."
    )
    assert quorum(fleet, "s3").message == (
        "Safe to stop: 2 of 3 voters healthy, 2 needed, 5 expected; "
        f"this server does not respond, so a restart costs no healthy voter (s3 is not responding). {UNSEEN_LINKS}"
    )


def test_message_of_healthy_cluster_has_remaining_voters() -> None:
    assert quorum(cluster(3), "s1").message == (
        "Safe to stop: 3 of 3 voters healthy, 2 needed; 2 remain without this server. "
        "This assumes that the followers reach each other, which the exporter cannot see."
    )


def test_yes_about_a_server_that_is_also_a_client_covers_only_the_quorum() -> None:
    answer = replace(self_answer(2, raft(1, 2, 3)), roles=frozenset(Role))
    verdict = quorum({**cluster(3), "s2": polled_server(2, answer, gossip(1, 2, 3))}, "s2")

    assert verdict.reason is VerdictReason.OK
    assert verdict.message.endswith(
        f"2 remain without this server. {UNSEEN_LINKS} The server is also a client. {ONLY_THE_QUORUM}"
    )


def test_message_of_single_voter() -> None:
    assert quorum(cluster(1), "s1").message == (
        "Do not stop: 1 of 1 voters healthy, 1 needed; stopping this server would lose quorum."
    )


def test_message_to_unhealthy_voter_without_quorum() -> None:
    fleet = {name: leaderless(server) if name != "s1" else server for name, server in cluster(3).items()}

    assert quorum(fleet, "s2").message == (
        "Do not stop: 1 of 3 voters healthy, 2 needed; too few voters are healthy already (s2, s3 are not ready)."
    )


def test_remedy_removes_only_voters_that_gossip_does_not_know() -> None:
    def with_old_voter(members: Members, old: RaftServer) -> Fleet:
        configuration = (*raft(1, 2, 3), old)
        return {f"s{each}": polled_server(each, self_answer(each, configuration), members) for each in (1, 2, 3)}

    replaced, old_style = RaftServer("Voter", "id-4", rpc(4)), RaftServer("Voter", rpc(4), rpc(4))
    command = "nomad operator raft remove-peer"

    assert str(quorum(with_old_voter(gossip(1, 2, 3), replaced), "s1").remedy).endswith(f": {command} -peer-id=id-4")
    assert str(quorum(with_old_voter(gossip(1, 2, 3, left=[4]), replaced), "s1").remedy).endswith(
        f"{command} -peer-id=id-4"
    )
    assert str(quorum(with_old_voter(gossip(1, 2, 3), old_style), "s1").remedy).endswith(
        f"{command} -peer-address={rpc(4)}"
    )
    assert command not in str(quorum(with_old_voter(gossip(1, 2, 3, failed=[4]), replaced), "s1").remedy)


def test_id_in_a_command_is_one_word_for_a_shell() -> None:
    configuration = (*raft(1, 2, 3), RaftServer("Voter", "$(reboot)", rpc(4)))
    fleet = {f"s{each}": polled_server(each, self_answer(each, configuration), gossip(1, 2, 3)) for each in (1, 2, 3)}

    assert str(quorum(fleet, "s1").remedy).endswith("remove-peer '-peer-id=$(reboot)'")


def test_cluster_of_two_is_not_asked_to_bring_back_voters() -> None:
    assert "add servers" in str(quorum(cluster(2), "s1").remedy)
    assert "Bring back" not in str(quorum(cluster(2), "s1").remedy)


def test_message_names_five_unhealthy_voters_at_most() -> None:
    fleet = cluster(13)
    for number in range(8, 14):
        fleet[f"s{number}"] = dead(fleet[f"s{number}"])

    assert "(s10, s11, s12, s13, s8 and 1 more are not responding)" in quorum(fleet, "s1").message


# The voters.


def test_nonvoter_does_not_count() -> None:
    configuration = raft(1, 2, 3, nonvoters=[4])
    members = gossip(1, 2, 3, 4)
    fleet = {f"s{number}": polled_server(number, self_answer(number, configuration), members) for number in range(1, 5)}

    assert numbers(fleet) == (3, 3, 0)
    assert safe(fleet) == set(fleet)

    degraded = {**fleet, "s3": dead(fleet["s3"])}
    assert safe(degraded) == {"s3", "s4"}


def test_nonvoter_lacks_only_evidence_if_an_unknown_voter_would_complete_the_majority() -> None:
    answers = {number: self_answer(number, raft(1, 2, 3, nonvoters=[4])) for number in (1, 4)}
    members = gossip(1, 2, 4, failed=[3])
    fleet = {f"s{number}": polled_server(number, answer, members) for number, answer in answers.items()}

    assert reasons(fleet) == {"s1": VerdictReason.WOULD_LOSE_QUORUM, "s4": VerdictReason.INSUFFICIENT_EVIDENCE}


def test_server_that_left_gossip_remains_an_unhealthy_voter() -> None:
    fleet = cluster(3, monitor=[1, 2], left=[3])

    assert reasons(fleet) == {"s1": VerdictReason.WOULD_LOSE_QUORUM, "s2": VerdictReason.WOULD_LOSE_QUORUM}
    assert numbers(fleet) == (3, 2, 0)


@pytest.mark.parametrize("status", ["leaving", "left", "failed"])
def test_voter_that_is_not_alive_in_gossip_is_unhealthy(status: str) -> None:
    fleet = cluster(3, **{status: [3]})

    assert quorum(fleet, "s2").message.endswith("(s3 is not alive in every server's gossip).")
    assert "gossip port (4648, TCP and UDP) of s3" in str(quorum(fleet, "s2").remedy)
    assert numbers(fleet) == (3, 2, 0)
    assert safe(fleet) == {"s3"}


def test_gossip_port_is_not_blamed_for_a_voter_that_also_fails_its_own_polls() -> None:
    fleet = cluster(3, failed=[3])
    verdict = quorum({**fleet, "s3": leaderless(fleet["s3"])}, "s2")

    assert verdict.message.endswith("(s3 is not ready).")
    assert "gossip port" not in str(verdict.remedy)


def test_server_outside_the_configuration_is_not_a_voter() -> None:
    members = gossip(1, 2, 3, 4, 5)
    fleet = {f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), members) for number in (1, 2, 3)}

    assert numbers(fleet) == (3, 3, 0)


def test_voter_missing_from_gossip_is_unhealthy() -> None:
    fleet = {f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), gossip(1, 2)) for number in (1, 2)}

    assert numbers(fleet) == (3, 2, 0)
    assert safe(fleet) == set()


def test_two_voters_remain_after_autopilot_removes_a_dead_one() -> None:
    members = gossip(1, 2, failed=[3])
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, raft(1, 2), bootstrap_expect=3), members)
        for number in (1, 2)
    }

    assert reasons(fleet) == {"s1": VerdictReason.WOULD_LOSE_QUORUM, "s2": VerdictReason.WOULD_LOSE_QUORUM}
    assert quorum(fleet, "s1").message.startswith("Do not stop: 2 of 2 voters healthy, 2 needed, 3 expected;")


def test_dead_server_removed_by_autopilot_is_safe_to_stop() -> None:
    fleet = cluster(3)
    for number in (1, 2):
        fleet[f"s{number}"] = after_poll(fleet[f"s{number}"], SELF, self_answer(number, raft(1, 2)))
    fleet["s3"] = dead(fleet["s3"])

    assert reasons(fleet) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }


def test_restarted_server_without_vote_does_not_count() -> None:
    configuration = raft(1, 2, nonvoters=[3])
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, configuration), gossip(1, 2, 3))
        for number in range(1, 4)
    }

    assert numbers(fleet) == (2, 2, 0)
    assert reasons(fleet) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }


def test_wiped_server_with_a_new_id_is_not_the_missing_voter() -> None:
    wiped = member(3, id="id-new")
    members = Members((member(1), member(2), wiped))
    fleet = {
        "s1": polled_server(1, self_answer(1, raft(1, 2, 3)), members),
        "s2": polled_server(2, self_answer(2, raft(1, 2, 3)), members),
        "s3": polled_server(3, self_answer(3, raft(1, 2, 3), member=wiped), members),
    }

    assert numbers(fleet) == (3, 2, 0)
    assert reasons(fleet) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }


def test_new_id_at_the_address_of_voter_makes_voter_unhealthy() -> None:
    replacement = polled_server(3, self_answer(3, raft(1, 2, 3), member=member(3, id="id-new")), gossip(1, 2, 3))
    fleet = {**cluster(3, monitor=[1, 2]), "s3": replacement}

    assert numbers(fleet, thresholds=GOSSIP) == (3, 2, 0)
    assert safe(fleet, GOSSIP) == {"s3"}


def unidentified(name: str) -> Snapshot:
    """Return an agent that has never answered self."""
    return after_poll(Snapshot(agent(name)), SELF, TIMED_OUT)


def test_unidentified_agent_may_be_any_unmonitored_voter() -> None:
    fleet = {**cluster(3, monitor=[1, 2]), "dead": unidentified("dead")}

    assert reasons(fleet, GOSSIP)["s1"] is VerdictReason.INSUFFICIENT_EVIDENCE
    assert "(s3.global unknown: no poll proves it healthy and up to date)" in quorum(fleet, "s1", GOSSIP).message


def test_unidentified_agent_does_not_matter_if_all_are_monitored() -> None:
    assert safe({**cluster(3), "dead": unidentified("dead")}) == {"s1", "s2", "s3"}


# Addresses instead of IDs.


def old_raft(*voters: int, host: str = "10.0.0.{}") -> tuple[RaftServer, ...]:
    """Return a configuration of Raft protocol 2."""
    addresses = [f"{host.format(number)}:4647" for number in voters]
    return tuple(RaftServer("Voter", address, address) for address in addresses)


def test_dead_server_gets_no_yes_while_its_unmonitored_successor_is_needed() -> None:
    successor = member(4, name="s3.global")
    members = Members((member(1), member(2, "failed"), successor))
    leader = polled_server(1, self_answer(1, raft(1, 2, 4)), members)
    fleet = with_autopilot({"s1": leader, "s3": dead(cluster(3)["s3"])}, autopilot(1, 4, unhealthy=[2]))

    assert reasons(fleet, WITH_AUTOPILOT)["s3"] is VerdictReason.WOULD_LOSE_QUORUM


def test_raft_protocol_2_identifies_voters_by_address() -> None:
    members = Members(tuple(member(number, id="") for number in (1, 2, 3)))
    fleet = {
        f"s{number}": polled_server(
            number, self_answer(number, old_raft(1, 2, 3), member=member(number, id="")), members
        )
        for number in (1, 2, 3)
    }

    assert numbers(fleet) == (3, 3, 0)
    assert safe(fleet) == {"s1", "s2", "s3"}
    assert safe({**fleet, "s3": dead(fleet["s3"])}) == {"s3"}


def test_upgrade_to_raft_protocol_3_mixes_addresses_and_ids() -> None:
    configuration = (*old_raft(1), *raft(2, 3))
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, configuration), gossip(1, 2, 3)) for number in (1, 2, 3)
    }

    assert numbers(fleet) == (3, 3, 0)


@pytest.mark.parametrize("protocol", [2, 3])
def test_cluster_with_ipv6_addresses(protocol: int) -> None:
    addresses = [f"[fd00::{number}]:4647" for number in (1, 2, 3)]
    servers = list(zip(addresses if protocol == 2 else ["a", "b", "c"], addresses, strict=True))
    configuration = tuple(RaftServer("Voter", *server) for server in servers)
    members = Members(
        tuple(
            Member(f"s{number}.global", "alive", id=own_id, address=address)
            for number, (own_id, address) in enumerate(servers, 1)
        )
    )
    texts = {"nomad.leader_addr": addresses[0]}
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, configuration, member=own, texts=texts), members)
        for number, own in enumerate(members.members, 1)
    }

    assert numbers(fleet) == (3, 3, 0)
    assert quorum_state(fleet).leader == "s1"
    assert safe(fleet) == {"s1", "s2", "s3"}


# Clusters that must not be merged.


def renamed(fleet: Fleet, prefix: str) -> dict[str, Snapshot]:
    return {
        f"{prefix}-{name}": structs.replace(server, agent=agent(f"{prefix}-{name}")) for name, server in fleet.items()
    }


def in_region(region: str, first: int, *, others: tuple[Member, ...] = ()) -> dict[str, Snapshot]:
    """Return three servers of a region, from number ``first`` on; ``others`` are in the gossip pool too."""
    servers = {
        number: member(number, name=f"s{number}.{region}", id=f"{region}-{number}", region=region)
        for number in range(first, first + 3)
    }
    configuration = tuple(RaftServer("Voter", server.id, server.address) for server in servers.values())
    members = Members((*servers.values(), *others))
    return {
        f"{region}-s{number}": polled_server(
            number, self_answer(number, configuration, leader=first, member=server), members, f"{region}-s{number}"
        )
        for number, server in servers.items()
    }


def test_two_federated_regions_are_two_clusters() -> None:
    failed = tuple(
        member(number, "failed", name=f"s{number}.west", id=f"west-{number}", region="west") for number in (7, 8, 9)
    )
    east, west = in_region("east", 1, others=failed), in_region("west", 7)
    west = {name: dead(server) for name, server in west.items()}

    assert safe({**east, **west}) == set(east)
    assert numbers({**east, **west}, "east-s1") == (3, 3, 0)


def test_unrelated_clusters_with_one_region_name_are_two() -> None:
    # Both may even have the same addresses, each in its own private network.
    one = renamed(cluster(3), "one")
    ids = [f"other-{number}" for number in (1, 2, 3)]
    configuration = tuple(RaftServer("Voter", name, rpc(number)) for number, name in enumerate(ids, 1))
    members = Members(tuple(member(number, id=name) for number, name in enumerate(ids, 1)))
    other = {
        f"other-s{number}": dead(
            polled_server(
                number,
                self_answer(number, configuration, member=member(number, id=name)),
                members,
                f"other-s{number}",
            )
        )
        for number, name in enumerate(ids, 1)
    }

    assert safe({**one, **other}) == set(one)
    assert numbers({**one, **other}, "one-s1") == (3, 3, 0)
    assert numbers({**one, **other}, "other-s1") == (3, 0, 0)


# The leader.


def test_no_agent_is_safe_to_stop_without_a_leader() -> None:
    fleet = {name: leaderless(server) for name, server in cluster(3).items()}

    assert set(reasons(fleet).values()) == {VerdictReason.NO_LEADER}


def test_candidate_is_unhealthy_and_does_not_affect_the_leader() -> None:
    fleet = cluster(3)
    candidate = self_answer(3, raft(1, 2, 3), leader=None, texts={"raft.state": "Candidate", "nomad.leader_addr": ""})
    fleet["s3"] = leaderless(after_poll(fleet["s3"], SELF, candidate))

    assert reasons(confirmed(fleet, "s1", "s2")) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }
    assert quorum_state(fleet).leader == "s1"


def test_isolated_server_with_its_old_leader_is_unhealthy() -> None:
    fleet = cluster(3)
    for number in (1, 2):
        answer = self_answer(number, raft(1, 2, 3), leader=2)
        fleet[f"s{number}"] = after_poll(fleet[f"s{number}"], SELF, answer)
    fleet["s3"] = cut_off(fleet["s3"])

    assert reasons(confirmed(fleet, "s1", "s2")) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }
    assert quorum_state(fleet).leader == "s2"


def test_minority_of_a_partition_has_no_leader() -> None:
    fleet = {"s3": cut_off(cluster(3)["s3"])}

    assert reasons(fleet, GOSSIP) == {"s3": VerdictReason.NO_LEADER}
    assert quorum_state(fleet, "s3", GOSSIP).leader == ""


def test_dead_leader_is_no_leader() -> None:
    fleet = cluster(5)
    fleet["s1"] = dead(fleet["s1"])

    assert set(reasons(fleet).values()) == {VerdictReason.NO_LEADER}


def test_unmonitored_leader_has_its_gossip_name_or_address() -> None:
    known = cluster(3, monitor=[2, 3])
    unknown = {f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), None) for number in (2, 3)}

    assert quorum_state(known, "s2").leader == "s1.global"
    assert quorum_state(unknown, "s2").leader == "10.0.0.1:4647"


def test_leader_outside_the_configuration_is_no_leader() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3), leader=4), gossip(1, 2, 3, 4))}

    assert reasons(fleet, GOSSIP) == {"s1": VerdictReason.NO_LEADER}


def test_quorum_is_lost_before_the_leader_steps_down() -> None:
    fleet = cluster(3)
    for name in ("s2", "s3"):
        fleet[name] = dead(fleet[name])

    assert set(reasons(fleet).values()) == {VerdictReason.QUORUM_LOST}
    assert quorum(fleet, "s1").message == (
        "1 of 3 voters healthy, 2 needed (s2, s3 are not responding). "
        "The exporter cannot tell dead servers from a split network."
    )


def test_quorum_is_lost_if_gateways_respond_for_two_of_three_voters() -> None:
    fleet = cluster(3)
    for name in ("s2", "s3"):
        fleet[name] = after_poll(fleet[name], HEALTH, GATEWAY)

    assert set(reasons(fleet).values()) == {VerdictReason.QUORUM_LOST}


# Evidence.


@pytest.mark.parametrize(
    ("thresholds", "reason"),
    [(THRESHOLDS, VerdictReason.INSUFFICIENT_EVIDENCE), (GOSSIP, VerdictReason.OK)],
    ids=["default", "gossip trusted"],
)
def test_gossip_alone_is_insufficient_unless_trusted(thresholds: Thresholds, reason: VerdictReason) -> None:
    assert reasons(cluster(3, monitor=[1]), thresholds) == {"s1": reason}


@pytest.mark.parametrize(
    ("monitor", "thresholds", "is_own"),
    [
        pytest.param([1], THRESHOLDS, True, id="one server"),
        pytest.param([1], WITH_AUTOPILOT, False, id="one server, autopilot without an answer"),
        pytest.param([1, 2], THRESHOLDS, True, id="two servers"),
    ],
)
def test_remedy_for_too_few_monitored_servers_is_to_monitor_all(
    monitor: list[int], thresholds: Thresholds, is_own: bool
) -> None:
    verdict = quorum(cluster(3, monitor=monitor), "s1", thresholds)

    assert verdict.reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert str(verdict.remedy) == (str(LIST_EVERY_SERVER) if is_own else VERDICT_REASONS[verdict.reason].remedy)


def test_remedy_differs_if_the_other_servers_are_listed_but_do_not_respond() -> None:
    fleet = {**cluster(3, monitor=[1]), "s2": dead(Snapshot(agent("s2"))), "s3": dead(Snapshot(agent("s3")))}
    verdict = quorum(fleet, "s1")

    assert verdict.reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert str(verdict.remedy) == VERDICT_REASONS[verdict.reason].remedy


@pytest.mark.parametrize("number", [1, 2], ids=["leader", "follower"])
def test_message_names_the_voters_that_are_not_monitored(number: int) -> None:
    assert quorum(cluster(3, monitor=[number]), f"s{number}").message == (
        "The exporter monitors only 1 of 3 voters, so it cannot confirm that the others are healthy "
        f"(not monitored: s{3 - number}.global, s3.global)."
    )


def test_message_says_that_a_silent_voter_is_only_out_of_reach() -> None:
    assert quorum(behind_firewall(3, seconds=100), "s2").message.endswith(
        "(s3 unknown: out of the exporter's reach, while another server reaches the leader)."
    )


def test_voters_that_are_not_monitored_hide_no_failed_voter() -> None:
    assert quorum(cluster(5, monitor=[1], failed=[5]), "s1").message == (
        "1 of 5 voters healthy, 3 needed (s5.global is not responding; "
        "s2.global, s3.global, s4.global unknown: gossip is the only evidence)."
    )


@pytest.mark.parametrize(
    ("monitor", "thresholds", "answer", "basis"),
    [
        pytest.param(None, THRESHOLDS, None, EvidenceSource.DIRECT, id="all are monitored"),
        pytest.param([1], WITH_AUTOPILOT, autopilot(1, 2, 3), EvidenceSource.AUTOPILOT, id="autopilot"),
        pytest.param([1], GOSSIP, None, EvidenceSource.GOSSIP, id="trusted gossip"),
        pytest.param([1, 2], GOSSIP, None, EvidenceSource.GOSSIP, id="the weakest source decides"),
    ],
)
def test_basis_is_the_weakest_source(
    monitor: list[int] | None, thresholds: Thresholds, answer: Autopilot | None, basis: EvidenceSource
) -> None:
    fleet = cluster(3, monitor)
    if answer:
        fleet = with_autopilot(fleet, answer)

    assert quorum_state(fleet, "s1", thresholds).basis is basis


def test_gossip_and_autopilot_are_sufficient() -> None:
    fleet = with_autopilot(cluster(3, monitor=[1]), autopilot(1, 2, 3))

    assert reasons(fleet, WITH_AUTOPILOT) == {"s1": VerdictReason.OK}


def test_autopilot_is_ignored_unless_polled() -> None:
    fleet = with_autopilot(cluster(3, monitor=[1]), autopilot(1, 2, 3))

    assert reasons(fleet, THRESHOLDS) == {"s1": VerdictReason.INSUFFICIENT_EVIDENCE}


@pytest.mark.parametrize("failure", [pytest.param(DENIED, id="token rejected"), pytest.param(TIMED_OUT, id="timeout")])
def test_failed_autopilot_poll_leaves_voters_unknown(failure: Failure) -> None:
    alone = with_autopilot(cluster(3, monitor=[1]), failure)

    assert reasons(alone, WITH_AUTOPILOT) == {"s1": VerdictReason.INSUFFICIENT_EVIDENCE}
    assert (
        "(s2.global, s3.global unknown: autopilot reports nothing new)" in quorum(alone, "s1", WITH_AUTOPILOT).message
    )


@pytest.mark.parametrize("failure", [DENIED, TIMED_OUT], ids=lambda failure: failure.reason)
def test_missing_answer_of_autopilot_changes_nothing_for_monitored_voters(failure: Failure) -> None:
    assert set(reasons(with_autopilot(cluster(3), failure), WITH_AUTOPILOT).values()) == {VerdictReason.OK}


def test_voter_that_autopilot_calls_unhealthy_does_not_count_although_its_polls_succeed() -> None:
    assert safe(with_autopilot(cluster(3), autopilot(1, 2, unhealthy=[3])), WITH_AUTOPILOT) == {"s3"}


def test_autopilot_never_polled_is_no_evidence() -> None:
    assert set(reasons(cluster(3, monitor=[2, 3]), WITH_AUTOPILOT).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}


@pytest.mark.parametrize(
    "answer",
    [
        pytest.param(autopilot(1, 2, unhealthy=[3]), id="unhealthy"),
        pytest.param(autopilot(1, 2), id="missing"),
        pytest.param(
            Autopilot(True, servers=(*autopilot(1, 2).servers, AutopilotServer("id-3", healthy=True))), id="nonvoter"
        ),
    ],
)
def test_voter_not_healthy_in_autopilot_is_unhealthy(answer: Autopilot) -> None:
    fleet = with_autopilot(cluster(3, monitor=[1, 2]), answer)

    assert numbers(fleet, thresholds=WITH_AUTOPILOT) == (3, 2, 0)
    assert safe(fleet, WITH_AUTOPILOT) == set()


def after_autopilot(*contacts: str, interval: float = 15.0) -> Fleet:
    """Return a cluster of which only the leader is monitored, after one answer of autopilot for each last contact."""
    fleet: Fleet = cluster(3, monitor=[1])
    for poll, contact in enumerate(contacts):
        servers = [replace(server, last_contact=contact) for server in autopilot(1, 2, 3).servers]
        answer = Autopilot(healthy=True, servers=tuple(servers))
        fleet = {"s1": after_poll(fleet["s1"], AUTOPILOT, answer, (len(contacts) - 1 - poll) * interval)}
    return fleet


def test_last_contact_that_autopilot_repeats_is_no_evidence() -> None:
    assert safe(after_autopilot("21.3ms", "4.6ms", "37.1ms"), WITH_AUTOPILOT) == {"s1"}
    assert safe(after_autopilot("21.3ms", "37.1ms", "37.1ms"), WITH_AUTOPILOT) == set()
    # Autopilot renews its values every two seconds, and reports zero for the leader.
    assert safe(after_autopilot("37.1ms", "37.1ms", interval=1.0), WITH_AUTOPILOT) == {"s1"}
    assert safe(after_autopilot("0s", "0s"), WITH_AUTOPILOT) == {"s1"}


def test_all_autopilot_answers_must_have_the_voter_healthy() -> None:
    followers = cluster(3, monitor=[2, 3])
    by_one = with_autopilot(followers, autopilot(1, 2, 3), "s2")

    assert set(reasons(by_one, WITH_AUTOPILOT).values()) == {VerdictReason.OK}
    for answer in (autopilot(2, 3, unhealthy=[1]), autopilot(2, 3)):
        assert numbers(with_autopilot(by_one, answer, "s3"), "s2", WITH_AUTOPILOT) == (3, 2, 0)


def test_autopilot_answer_of_dead_leader_is_ignored() -> None:
    fleet = with_autopilot(cluster(3, monitor=[1, 2]), autopilot(1, 2, 3))
    fleet["s2"] = after_poll(fleet["s2"], SELF, self_answer(2, raft(1, 2, 3), leader=2))
    fleet["s1"] = dead(fleet["s1"])

    assert reasons(fleet, WITH_AUTOPILOT) == {
        "s1": VerdictReason.INSUFFICIENT_EVIDENCE,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
    }
    assert numbers(fleet, "s2", WITH_AUTOPILOT) == (3, 1, 1)


def test_trusted_gossip_does_not_outweigh_direct_evidence() -> None:
    fleet = cluster(3)
    fleet["s3"] = dead(fleet["s3"])

    assert safe(fleet, GOSSIP) == {"s3"}


def test_voter_must_be_alive_for_all_healthy_servers() -> None:
    fleet = cluster(3, monitor=[1, 2])
    fleet["s2"] = after_poll(fleet["s2"], MEMBERS, gossip(1, 2, failed=[3]))

    assert numbers(fleet, thresholds=GOSSIP) == (3, 2, 0)


def test_gossip_of_unhealthy_server_is_ignored() -> None:
    fleet = cluster(3)
    fleet["s3"] = leaderless(after_poll(fleet["s3"], MEMBERS, gossip(3, failed=[1, 2])))

    assert numbers(fleet) == (3, 2, 0)
    assert reasons(fleet)["s1"] is VerdictReason.WOULD_LOSE_QUORUM


def test_all_voters_are_unknown_without_members() -> None:
    fleet = {f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), DENIED) for number in (1, 2, 3)}

    assert set(reasons(fleet).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}
    assert set(reasons(fleet, GOSSIP).values()) == {VerdictReason.INSUFFICIENT_EVIDENCE}
    assert "(s1, s2, s3 unknown: no server reports its members)" in quorum(fleet, "s1").message


@pytest.mark.parametrize("voters", [1, 2])
def test_more_evidence_cannot_help_one_or_two_voters(voters: int) -> None:
    configuration = raft(*range(1, voters + 1))
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, configuration), DENIED)
        for number in range(1, voters + 1)
    }

    assert set(reasons(fleet).values()) == {VerdictReason.WOULD_LOSE_QUORUM}


def test_members_of_one_server_are_sufficient() -> None:
    fleet = {f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3)), DENIED) for number in (2, 3)}
    fleet["s1"] = cluster(3)["s1"]

    assert safe(fleet) == {"s1", "s2", "s3"}


# Direct evidence.


@pytest.mark.parametrize(
    "failed",
    [FailureReason.REFUSED, FailureReason.RESET, FailureReason.TIMEOUT, FailureReason.TLS, FailureReason.STATUS],
)
def test_one_failed_health_poll_makes_voter_unhealthy(failed: FailureReason) -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(fleet["s3"], HEALTH, Failure(failed, "any detail"))

    assert safe(confirmed(fleet, "s1", "s2")) == {"s3"}


@pytest.mark.parametrize(("source", "safe_agents"), [(SELF, {"s3"}), (MEMBERS, {"s1", "s2", "s3"})])
def test_unresponsive_poll_makes_voter_unhealthy_for_a_while(source: Source[Any], safe_agents: set[str]) -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(fleet["s3"], source, TIMED_OUT, 0.5)
    assert safe(confirmed(fleet, "s1", "s2")) == {"s3"}

    fleet["s3"] = after_poll(fleet["s3"], HEALTH, fleet["s1"][HEALTH].answer)
    assert safe(confirmed(fleet, "s1", "s2")) == safe_agents
    assert VerdictReason.WOULD_LOSE_QUORUM not in reasons(fleet).values()


@pytest.mark.parametrize("reason", [FailureReason.DNS, FailureReason.INTERNAL, FailureReason.CREDENTIALS])
def test_fault_of_the_exporter_leaves_voters_unproven(reason: FailureReason) -> None:
    own = Failure(reason, "own fault")
    fleet = cluster(3)
    one = {**fleet, "s3": after_poll(fleet["s3"], HEALTH, own)}
    each = {name: after_poll(server, HEALTH, own) for name, server in fleet.items()}

    assert numbers(one) == (3, 2, 1)
    assert reasons(one)["s1"] is VerdictReason.INSUFFICIENT_EVIDENCE
    assert numbers(each) == (3, 0, 3)
    assert VerdictReason.QUORUM_LOST not in reasons(each).values()


def test_unresponsive_autopilot_does_not_make_voter_unhealthy() -> None:
    fleet = with_autopilot(cluster(3), autopilot(1, 2, 3))
    fleet["s3"] = after_poll(fleet["s3"], AUTOPILOT, TIMED_OUT, 0.5)

    assert safe(fleet, WITH_AUTOPILOT) == {"s1", "s2", "s3"}


def test_poll_started_before_the_health_answer_is_ignored() -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(fleet["s3"], MEMBERS, TIMED_OUT, ago=0.5, seconds=4.0)

    assert safe(fleet) == {"s1", "s2", "s3"}


def test_rejected_token_makes_voter_unknown_but_not_unhealthy() -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(after_poll(fleet["s3"], SELF, DENIED), MEMBERS, DENIED)

    assert numbers(fleet) == (3, 2, 1)
    assert safe(confirmed(fleet, "s1", "s2")) == {"s3"}


def test_recovered_voter_is_unhealthy_after_next_failed_poll() -> None:
    fleet = cluster(3)
    recovered = after_poll(dead(fleet["s3"]), HEALTH, fleet["s3"][HEALTH].answer)
    recovered = after_poll(recovered, SELF, fleet["s3"][SELF].answer, ago=-REPLICATION_SECONDS)

    assert safe({**fleet, "s3": recovered}) == {"s1", "s2", "s3"}
    assert safe({**fleet, "s3": dead(recovered)}) == {"s3"}


@pytest.mark.parametrize(("ago", "safe_agents"), [(10.0, {"s1", "s2", "s3"}), (10.1, {"s3"})])
def test_health_answer_is_evidence_for_two_intervals(ago: float, safe_agents: set[str]) -> None:
    fleet = cluster(3)
    fleet["s3"] = without(fleet["s3"], HEALTH)
    fleet["s3"] = after_poll(fleet["s3"], HEALTH, fleet["s1"][HEALTH].answer, ago)

    assert safe(fleet) == safe_agents


def test_age_of_slow_answer_starts_at_its_end() -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(without(fleet["s3"], HEALTH), HEALTH, fleet["s1"][HEALTH].answer, ago=9.0, seconds=4.0)

    assert safe(fleet) == {"s1", "s2", "s3"}


def test_oldest_evidence_is_the_oldest_healthy_answer() -> None:
    fleet = cluster(3)
    fleet["s2"] = after_poll(without(fleet["s2"], HEALTH), HEALTH, fleet["s1"][HEALTH].answer, 7.5)
    fleet["s3"] = dead(fleet["s3"])

    assert quorum_state(fleet).oldest_evidence_age == 7.5
    assert quorum_state({"s3": fleet["s3"]}, "s3").oldest_evidence_age is None


# Conflicting views.


def conflicting_views(polls: int) -> dict[str, Snapshot]:
    """Return servers of which one has reported another leader in its last ``polls`` polls."""
    fleet = cluster(3)
    for _ in range(polls):
        fleet["s3"] = after_poll(fleet["s3"], SELF, self_answer(3, raft(1, 2, 3), leader=2))
    return fleet


def test_views_conflict_after_two_polls() -> None:
    assert set(reasons(conflicting_views(1)).values()) == {VerdictReason.OK}
    assert set(reasons(conflicting_views(2)).values()) == {VerdictReason.CONFLICTING_VIEWS}


def test_views_with_different_voters_conflict() -> None:
    fleet = cluster(4)
    for _ in range(2):
        fleet["s4"] = after_poll(fleet["s4"], SELF, self_answer(4, raft(1, 2, 3, 4, 5)))

    assert set(reasons(fleet).values()) == {VerdictReason.CONFLICTING_VIEWS}


def test_order_and_nonvoters_are_no_conflict() -> None:
    fleet = cluster(3)
    for _ in range(2):
        fleet["s3"] = after_poll(fleet["s3"], SELF, self_answer(3, raft(3, 1, 2, nonvoters=[4])))

    assert set(reasons(fleet).values()) == {VerdictReason.OK}


def test_view_of_unhealthy_server_is_no_conflict() -> None:
    fleet = conflicting_views(3)
    fleet["s3"] = cut_off(fleet["s3"])

    assert reasons(confirmed(fleet, "s1", "s2")) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.WOULD_LOSE_QUORUM,
        "s3": VerdictReason.OK,
    }


# Identity and restarts.


def test_server_without_identity_counts_as_healthy_voter() -> None:
    fleet = {
        "s1": polled_server(1, self_answer(1, raft(1, 2, 3), member=None), gossip(1, 2, failed=[3])),
        "s2": polled_server(2, self_answer(2, raft(1, 2, 3)), gossip(1, 2, failed=[3])),
    }

    assert reasons(fleet, GOSSIP) == {"s1": VerdictReason.WOULD_LOSE_QUORUM, "s2": VerdictReason.WOULD_LOSE_QUORUM}


def without_vote(number: int, ago: float = 0.0) -> Snapshot:
    """Return a server that has reported ``ago`` seconds ago that it is a nonvoter."""
    configuration = raft(*({1, 2, 3} - {number}), nonvoters=[number])
    return after_poll(cluster(3)[f"s{number}"], SELF, self_answer(number, configuration), ago)


def test_server_that_denies_its_vote_is_unhealthy() -> None:
    fleet = {**cluster(3), "s2": without_vote(2)}

    assert numbers(fleet) == (3, 2, 0)
    assert reasons(fleet) == {
        "s1": VerdictReason.WOULD_LOSE_QUORUM,
        "s2": VerdictReason.OK,
        "s3": VerdictReason.WOULD_LOSE_QUORUM,
    }
    assert safe(fleet, GOSSIP) == {"s2"}


def test_failed_poll_does_not_give_a_server_its_vote_back() -> None:
    fleet = {**cluster(3), "s2": after_poll(without_vote(2, ago=1), SELF, DENIED)}

    assert safe(confirmed(fleet, "s1", "s3")) == {"s2"}


def restarted(number: int, ago: float, failure: Failure = REFUSED) -> Snapshot:
    """Return a server that failed a poll ``ago`` seconds ago, and has answered health but not self since."""
    snapshot = cluster(3)[f"s{number}"]
    for outcome, when in ((failure, ago), (health({Role.SERVER: HEALTHY}), 0.2)):
        snapshot, _ = apply(snapshot, reading(HEALTH, outcome, when))
    return snapshot


@pytest.mark.parametrize(
    ("failure", "ago"),
    [(REFUSED, 0.5), (REFUSED, 1.5), (GATEWAY, 0.5), (GATEWAY, 1.5), (replace(GATEWAY, status=504), 0.5)],
    ids=["refused", "refused earlier", "502", "502 earlier", "504"],
)
def test_server_that_was_away_does_not_count_until_a_newer_self_answer(failure: Failure, ago: float) -> None:
    # All servers answered self a second ago. The server may have left since and returned without a vote.
    fleet = {**cluster(3), "s2": restarted(2, ago, failure)}
    answer = self_answer(2, raft(1, 2, 3))
    polled_again = {**fleet, "s2": after_poll(fleet["s2"], SELF, answer, ago=-REPLICATION_SECONDS)}

    assert safe(confirmed(fleet, "s1", "s3")) == {"s2"}
    assert safe(polled_again) == {"s1", "s2", "s3"}


def test_server_that_has_moved_does_not_count_by_the_configuration_on_its_disk() -> None:
    moved = self_answer(2, raft(1, 2, 3), member=replace(member(2), address="10.9.9.9:4647"))
    fleet = {**cluster(3), "s2": after_poll(cluster(3)["s2"], SELF, moved, ago=0.5)}

    assert safe(confirmed(fleet, "s1", "s3")) == {"s2"}


def test_server_without_voters_is_unknown() -> None:
    for configuration in (None, ()):
        isolated = polled_server(9, replace(self_answer(9, (), leader=None), configuration=configuration), gossip(9))
        fleet = {**cluster(3), "s9": isolated}

        assert reasons(fleet)["s9"] is VerdictReason.UNKNOWN
        assert safe(fleet) == {"s1", "s2", "s3"}


@pytest.mark.parametrize(("ago", "reason"), [(45.0, VerdictReason.OK), (45.1, VerdictReason.UNKNOWN)])
def test_old_self_answers_are_unknown(ago: float, reason: VerdictReason) -> None:
    fleet = {}
    for name, server in cluster(3).items():
        fleet[name] = after_poll(without(server, SELF), SELF, server[SELF].answer, ago)

    assert set(reasons(fleet).values()) == {reason}


@pytest.mark.parametrize(("ago", "safe_agents"), [(45, {"s1", "s2", "s3"}), (46, {"s2"})])
def test_old_answer_does_not_prove_that_a_voter_still_stores_entries(ago: float, safe_agents: set[str]) -> None:
    fleet = cluster(3)
    fleet["s2"] = after_poll(without(fleet["s2"], SELF), SELF, self_answer(2, raft(1, 2, 3)), ago)

    assert safe(confirmed(fleet, "s1", "s3")) == safe_agents


# Agents that lie.


def liar(configuration: tuple[RaftServer, ...], *, is_steady: bool, members: Members | None = None) -> Snapshot:
    """Return a client that claims to be server 9, and to follow server 3 in a late term."""
    answer = self_answer(9, configuration, 3)
    claim = replace(answer, numbers={**answer.numbers, "raft.term": 999, "raft.latest_configuration_index": 999})
    snapshot = polled_server(9, claim, members, name="c1")
    if is_steady:
        return snapshot
    return after_poll(snapshot, SELF, replace(claim, configuration=(*configuration, *raft(nonvoters=[8]))), 0.5)


@pytest.mark.parametrize("members", [None, gossip(1, 2, 3, 9)], ids=["no gossip", "gossip"])
@pytest.mark.parametrize("is_steady", [True, False])
@pytest.mark.parametrize(
    "configuration",
    [raft(3), raft(3, nonvoters=[9]), raft(9, 3), raft(9, 3, 7), raft(9, 3, 1), raft(9, 1, 2, 3)],
    ids=["not its own", "nonvoter", "voter of two", "voter of three", "voter instead of the lost", "fourth voter"],
)
def test_client_that_claims_to_be_a_server_frees_no_server(
    configuration: tuple[RaftServer, ...], is_steady: bool, members: Members | None
) -> None:
    servers = cluster(3)
    fleet = {**servers, "s2": dead(servers["s2"])}
    assert safe(fleet) == {"s2"}

    with_liar = {**fleet, "c1": liar(configuration, is_steady=is_steady, members=members)}

    assert safe(with_liar) & {"s1", "s3"} == set()


@pytest.mark.parametrize(
    ("fields", "is_believed"),
    [
        ({}, True),
        ({"roles": frozenset(Role)}, True),
        ({"roles": frozenset({Role.CLIENT})}, False),
        ({"tls": Tls(server_name="client.global.nomad")}, False),
    ],
    ids=["unknown", "both", "client", "certificate of a client"],
)
def test_configured_client_is_never_a_server(fields: dict[str, Any], is_believed: bool) -> None:
    impostor = polled_server(3, self_answer(3, raft(1, 2, 3)), gossip(1, 2, 3), name="c1")
    fleet = {**cluster(3, monitor=[1, 2]), "c1": structs.replace(impostor, agent=replace(impostor.agent, **fields))}

    assert safe(fleet) == ({"s1", "s2", "c1"} if is_believed else set())
    assert (quorum(fleet, "c1").own_remedy == CORRECT_ROLE) is not is_believed


def test_only_voters_are_evidence_about_others() -> None:
    claims = after_poll(liar(raft(1, 2, 3), is_steady=False, members=gossip(1, 2, 3)), AUTOPILOT, autopilot(1, 2, 3))
    server = cluster(3, monitor=[1])["s1"]

    assert safe({"s1": without(server, MEMBERS), "c1": claims}, GOSSIP) == set()
    assert safe({"s1": server, "c1": claims}, WITH_AUTOPILOT) == set()


def test_configuration_of_another_server_is_no_evidence() -> None:
    fleet = {**cluster(3), "c1": liar(raft(3), is_steady=False)}

    assert safe(fleet) >= {"s1", "s2", "s3"}
    assert quorum_state(fleet).count.total == 3


# Changes of the voters.


def test_change_of_voters_is_no_conflict() -> None:
    # Server 4 has become a voter, and only server 1 has been polled since.
    informed = polled_server(1, self_answer(1, raft(1, 2, 3, 4)), gossip(1, 2, 3, 4), polls=1)
    added = polled_server(4, self_answer(4, raft(1, 2, 3, 4)), gossip(1, 2, 3, 4), polls=1)
    servers = {name: after_poll(server, MEMBERS, gossip(1, 2, 3, 4)) for name, server in cluster(3).items()}
    fleet = {**servers, "s1": informed, "s4": added}

    assert safe(fleet) == {"s1", "s2", "s3", "s4"}
    assert safe({**fleet, "s4": dead(added)}) == {"s4"}


def test_stop_must_be_safe_by_every_reported_configuration() -> None:
    # Server 1 reports fewer voters in a later term.
    answer = self_answer(1, raft(1, 3))
    fewer = after_poll(cluster(3)["s1"], SELF, replace(answer, numbers={**answer.numbers, "raft.term": 9}))
    fleet = {**cluster(3), "s1": fewer}

    assert safe(fleet) == {"s2"}
    assert safe({**fleet, "s3": dead(fleet["s3"])}) == set()


# Trouble outranks older good news.


def test_voter_in_trouble_may_stop_only_after_the_others_were_confirmed() -> None:
    fleet = cluster(3)
    fleet["s3"] = cut_off(fleet["s3"])  # The leader s1 may have died since its last poll.

    assert quorum(fleet, "s3").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert "(not confirmed since then: s1)" in quorum(confirmed(fleet, "s2"), "s3").message
    assert safe(confirmed(fleet, "s1", "s2")) == {"s3"}


def test_trouble_begins_with_the_first_unhealthy_poll() -> None:
    fleet = cluster(3)
    fleet["s3"] = after_poll(after_poll(fleet["s3"], HEALTH, TIMED_OUT, 0.9), HEALTH, TIMED_OUT, 0.1)
    for name in ("s1", "s2"):
        fleet[name] = after_poll(fleet[name], HEALTH, fleet[name][HEALTH].answer, 0.5)

    assert safe(fleet) == {"s3"}


def test_voter_that_begins_to_lag_may_stop_only_after_the_others_were_confirmed() -> None:
    timeline = Timeline()
    timeline.poll_all(0, 20)
    timeline.poll(1, 15, 30)  # The leader dies after this answer, before s3 has got the new entries.
    timeline.record(3, 17, SELF, self_answer(3, raft(1, 2, 3)))
    timeline.record(2, 17, SELF, self_answer(2, raft(1, 2, 3), numbers={"raft.term": 2, "raft.last_log_index": 30}))

    assert "(not confirmed since then: s1, s2)" in timeline.judged_agents()["s3"].verdicts[Question.QUORUM].message
    assert timeline.safe() == set()

    for number in (1, 2):
        timeline.record(number, 20, HEALTH, cluster(1)["s1"][HEALTH].answer)
    assert timeline.safe() == {"s3"}


def test_voter_that_gossip_has_just_given_up_may_stop_only_after_the_others_were_confirmed() -> None:
    fleet = cluster(3)
    fleet["s1"] = after_poll(fleet["s1"], MEMBERS, gossip(1, 2, failed=[3]), 0.5)  # s3 itself reports no change.

    assert quorum(fleet, "s3").reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert safe(confirmed(fleet, "s1", "s2")) == {"s3"}


def test_only_a_healthy_server_confirms_the_voters_that_are_not_monitored() -> None:
    fleet = cluster(5, monitor=[1, 5])
    fleet["s5"] = cut_off(fleet["s5"])

    assert quorum(fleet, "s5", GOSSIP).reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert quorum(confirmed(fleet, "s1"), "s5", GOSSIP).ok


def test_voter_that_refuses_connections_may_stop_at_once() -> None:
    fleet = cluster(3)

    assert safe({**fleet, "s3": dead(fleet["s3"])}) == {"s3"}
