"""The remedies of quorum verdicts name the servers to act on, and no others."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.count import VoterCount
from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.quorum.remedies import lost_quorum_remedy
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.nomad.sources import HEALTH
from tests.support.fleets import (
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
)

LAST_RESORT = (
    "Only if too many servers are lost for good, follow Nomad's outage recovery guide "
    "(https://developer.hashicorp.com/nomad/docs/manage/outage-recovery)."
)


def test_lost_quorum_does_not_ask_to_bring_back_the_survivor() -> None:
    healthy = cluster(3)
    fleet = {"s1": dead(healthy["s1"]), "s2": dead(healthy["s2"]), "s3": leaderless(healthy["s3"])}
    verdict = quorum(fleet, "s3")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert str(verdict.remedy) == (
        "First ask on the other servers' machines whether the cluster has a leader (nomad server members). If it has, "
        "repair only the network. Otherwise stop no server that works. Bring back s1, s2: check Nomad (systemctl "
        f"status nomad) and the network. Do not restart s3. {LAST_RESORT}"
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


def test_only_server_gets_a_no_and_a_way_to_restart() -> None:
    verdict = quorum(cluster(1), "s1")

    assert verdict.reason is VerdictReason.WOULD_LOSE_QUORUM
    assert str(verdict.remedy) == (
        "While the only server is stopped, Nomad schedules nothing, but tasks normally keep running. If you accept "
        "that, restart the server without this check (systemctl restart nomad). An agent that runs with -dev stops its "
        "tasks and forgets all jobs."
    )


def test_last_voter_of_a_larger_cluster_gets_no_way_to_restart() -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1), bootstrap_expect=3), gossip(1))}

    assert "Bring back the servers that are missing" in str(quorum(fleet, "s1").remedy)


def test_remedy_for_the_dead_only_server_names_no_other_servers() -> None:
    verdict = quorum({"s1": dead(cluster(1)["s1"])}, "s1")

    assert verdict.reason is VerdictReason.QUORUM_LOST
    assert str(verdict.remedy) == (
        "Check Nomad on s1, the only server (systemctl status nomad). If it works there, check the network from the "
        "exporter. While the server is down, Nomad schedules nothing."
    )


def test_missing_tolerance_names_the_server_to_bring_back() -> None:
    fleet = cluster(3)
    fleet = {**fleet, "s3": dead(fleet["s3"])}

    assert (
        str(quorum(fleet, "s1").remedy)
        == "Do not stop any server that responds. Bring back s3 first, or add new servers."
    )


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
