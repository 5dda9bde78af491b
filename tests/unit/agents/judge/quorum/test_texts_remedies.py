"""The remedies of quorum verdicts name the servers to act on, and no others."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.quorum.group import VoterCount
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.quorum.texts import (
    ACCEPT_THE_OUTAGE,
    LIST_EVERY_SERVER,
    lost_quorum_remedy,
    running_voters_remedy,
    shortage_remedy,
    unreachable_remedy,
)
from nomad_exporter.agents.judge.ready import COMPARE_WITH_LEADER
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.models import Members, RaftServer, Role
from nomad_exporter.nomad.sources import HEALTH
from tests.support.answers import agent
from tests.support.fleets import (
    after_poll,
    behind_firewall,
    cluster,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    member,
    polled_server,
    quorum,
    raft,
    rpc,
    self_answer,
)
from tests.support.situations import problems_of, with_dead

LAST_RESORT = (
    "Only if too many servers are lost for good, stop each server, copy its data_dir, and follow Nomad's outage "
    "recovery guide (https://developer.hashicorp.com/nomad/docs/manage/outage-recovery). After five minutes without "
    "any server, tasks stop if their templates read Nomad variables or services."
)


def test_lost_quorum_does_not_ask_to_bring_back_the_survivor() -> None:
    healthy = cluster(3)
    fleet = {"s1": dead(healthy["s1"]), "s2": dead(healthy["s2"]), "s3": leaderless(healthy["s3"])}
    verdict = quorum(fleet, "s3")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert str(verdict.remedy) == (
        "Start Nomad on s1, s2 if it is down (systemctl status nomad). Restart Nomad only where it hangs (timeout 10 "
        "nomad agent-info). Where it responds (nomad server members), repair only the network. Do not restart s3. "
        "If too many servers are lost for good, follow the runbook NomadQuorumLost."
    )


@pytest.mark.parametrize("loss", [Loss.LAGGING, Loss.HANGING])
def test_lost_quorum_does_not_ask_to_bring_back_a_voter_that_responds(loss: Loss) -> None:
    voters = raft(1, 2)
    state = QuorumState(
        count=VoterCount(total=2, healthy=0),
        evidence={voter: {} for voter in voters},
        names=dict(zip(voters, ("s1", "s2"), strict=True)),
        lost=dict.fromkeys(voters, loss),
    )

    assert str(lost_quorum_remedy(state)) == (
        f"Stop no server that works. Check the disk (df -h) and the log of s1, s2. {LAST_RESORT}"
    )


def with_lost_voter(loss: Loss, voters: int) -> QuorumState:
    """Return the state of a cluster in which s1 is lost."""
    state = judge_fleet(cluster(voters))["s1"].quorum_state
    assert state
    return replace(state, count=VoterCount(voters, healthy=voters - 1), lost=dict.fromkeys(raft(1), loss))


def test_remedy_for_the_hanging_only_server_names_its_disk() -> None:
    assert "(df -h) and the log of s1" in str(lost_quorum_remedy(with_lost_voter(Loss.HANGING, voters=1)))


def test_follower_that_commits_nothing_is_first_compared_with_its_leader() -> None:
    assert shortage_remedy(with_lost_voter(Loss.STILL, voters=3)) == COMPARE_WITH_LEADER


def after_move(*moved, voters=3, leader=None, status="alive"):
    """Return servers whose gossip has new addresses for those that have ``moved``."""
    numbers = range(1, voters + 1)
    members = Members(tuple(member(n, status, address=rpc(10 + n)) if n in moved else member(n) for n in numbers))
    fleet = {f"s{n}": polled_server(n, self_answer(n, raft(*numbers), leader), members) for n in numbers}
    return {name: leaderless(server) for name, server in fleet.items()}


def test_servers_that_have_moved_go_back_before_an_outage_recovery():
    verdict = quorum(after_move(2, 3), "s1")

    assert verdict.reason is VerdictReason.NO_LEADER
    assert str(verdict.remedy).startswith(
        "Raft still has the old addresses of servers that have moved: s2 from 10.0.0.2:4647 to 10.0.0.12:4647, s3 from "
        "10.0.0.3:4647 to 10.0.0.13:4647. Restart each moved server at its old address. Only if the old addresses "
        "are not available, and no server shows a leader on its own machine (nomad server members), stop each server"
    )


def test_servers_that_are_still_polled_at_their_old_addresses_are_not_missing():
    fleet = after_move(1, 2, 3)
    verdict = quorum({**fleet, "s2": dead(fleet["s2"]), "s3": dead(fleet["s3"])}, "s1")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert "s3 from 10.0.0.3:4647 to 10.0.0.13:4647. Restart each" in str(verdict.remedy)


def test_dead_servers_come_before_a_server_that_has_moved():
    fleet = after_move(1)
    verdict = quorum({**fleet, "s2": dead(fleet["s2"]), "s3": dead(fleet["s3"])}, "s1")

    assert "10.0.0.11:4647. Start s2, s3 if you can. If there is still no leader, restart" in str(verdict.remedy)


@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param(after_move(), id="same addresses"),
        pytest.param(after_move(2, 3, status="failed"), id="dead at another address"),
        pytest.param(after_move(3, leader=2), id="a leader is known"),
        pytest.param(after_move(1, voters=1), id="the only server"),
    ],
)
def test_move_is_not_blamed_for_another_fault(fleet):
    verdict = quorum(fleet, "s1")

    assert not verdict.ok
    assert "old addresses" not in str(verdict.remedy)


def test_only_server_gets_a_no_and_a_way_to_restart() -> None:
    verdict = quorum(cluster(1), "s1")

    assert verdict.reason is VerdictReason.WOULD_LOSE_QUORUM
    assert str(verdict.remedy) == (
        "While the only server is stopped, Nomad schedules nothing. After five minutes without any server, tasks stop "
        "if their templates read Nomad variables or services. If you accept that, restart the server without this "
        "check (systemctl restart nomad). An agent that runs with -dev stops its tasks and forgets all jobs."
    )


def test_only_server_that_expects_no_other_gets_a_way_to_restart() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1), bootstrap_expect=1), gossip(1))}

    assert quorum(fleet, "s1").remedy == ACCEPT_THE_OUTAGE


def test_last_voter_of_a_larger_cluster_gets_no_way_to_restart() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1), bootstrap_expect=3), gossip(1))}

    assert "Bring back the servers that are missing" in str(quorum(fleet, "s1").remedy)


def test_remedy_for_the_dead_only_server_names_no_other_servers() -> None:
    verdict = quorum({"s1": dead(cluster(1)["s1"])}, "s1")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert str(verdict.remedy) == (
        "Check Nomad on s1, the only server (systemctl status nomad). Restart it if it hangs there (timeout 10 nomad "
        "agent-info). If it works there, check the network from the exporter. While the server is down, Nomad "
        "schedules nothing. After five minutes without any server, tasks stop if their templates read Nomad variables "
        "or services."
    )


def test_missing_tolerance_names_the_server_to_bring_back() -> None:
    fleet = cluster(3)
    fleet = {**fleet, "s3": dead(fleet["s3"])}

    assert (
        str(quorum(fleet, "s1").remedy)
        == "Do not stop any server that responds. Bring back s3 first, or add new servers."
    )


def test_missing_tolerance_still_names_a_dead_server_that_autopilot_has_removed() -> None:
    third = dead(cluster(3)["s3"])

    assert quorum({**cluster(2), "s3": third}, "s1").remedy == quorum({**cluster(3), "s3": third}, "s1").remedy


def test_voter_that_gossip_disputes_comes_before_missing_servers() -> None:
    fleet = cluster(2)
    fleet["s1"] = polled_server(1, self_answer(1, raft(1, 2), bootstrap_expect=3), gossip(1, failed=[2]))

    assert "gossip port (4648, TCP and UDP) of s2" in str(quorum(fleet, "s1").remedy)


def test_degraded_cluster_with_a_dead_voter_gets_no_advice_about_gossip() -> None:
    [problem] = [each for each in problems_of(with_dead("s5", voters=5)) if not each.name]

    assert str(problem.remedy).startswith("Bring back")


def test_voter_behind_a_firewall_gets_advice_about_the_network() -> None:
    state = judge_fleet(behind_firewall(3, seconds=100))["s1"].quorum_state

    assert state
    assert running_voters_remedy(state) == unreachable_remedy("s3")


def test_exporter_of_one_server_asks_for_the_others_also_if_a_voter_has_failed() -> None:
    verdict = quorum(cluster(5, monitor=[1], failed=[5]), "s1")

    assert verdict.reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert verdict.remedy == LIST_EVERY_SERVER


def test_discovered_server_that_has_never_answered_comes_before_unmonitored_servers() -> None:
    registration = Registration(Role.SERVER, "id-2", "s2.global", status="alive", rpc_address=rpc(2))
    silent = dead(Snapshot(replace(agent("s2"), is_discovered=True, registration=registration)))

    verdict = quorum({**cluster(3, monitor=[1]), "s2": silent}, "s1")

    assert verdict.reason is VerdictReason.INSUFFICIENT_EVIDENCE
    assert "Start Nomad on s2 if it is down" in str(verdict.remedy)


def test_server_that_responds_without_a_leader_is_not_called_dead() -> None:
    fleet = cluster(5)
    fleet = {**fleet, "s5": leaderless(fleet["s5"])}
    for name in ("s1", "s2", "s3", "s4"):
        fleet[name] = after_poll(fleet[name], HEALTH, fleet[name][HEALTH].answer)

    assert "this server does not count as a healthy voter" in quorum(fleet, "s5").message


def test_removal_of_a_peer_names_the_region() -> None:
    configuration = (*raft(1, 2, 3), RaftServer("Voter", "id-4", rpc(4)))
    fleet = {
        f"s{number}": polled_server(number, self_answer(number, configuration, region="east"), gossip(1, 2, 3))
        for number in (1, 2, 3)
    }

    assert str(quorum(fleet, "s1").remedy).endswith(": nomad operator raft remove-peer -region=east -peer-id=id-4")
    assert quorum(fleet, "s1").remedy.is_action
