"""Voters that are not monitored: they excuse a cluster's unknown status only if nothing else is in doubt."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.cluster import ClusterStatus, cluster_states
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.fleets import (
    AT,
    THRESHOLDS,
    Fleet,
    after_poll,
    cluster,
    gossip,
    judge_fleet,
    leaderless,
    polled_server,
    raft,
    self_answer,
)


def with_leaderless_follower() -> Fleet:
    fleet = cluster(5, monitor=[1, 2])
    return {**fleet, "s2": leaderless(fleet["s2"])}


def with_unresolved_follower() -> Fleet:
    fleet = cluster(5, monitor=[1, 2])
    return {**fleet, "s2": after_poll(fleet["s2"], HEALTH, Failure(FailureReason.DNS, "no such host"))}


def with_second_leader() -> Fleet:
    """Return two of five servers that both claim to lead. An election since the poll of server 1 would explain that."""
    fleet = cluster(5, monitor=[1, 2])
    for ago in (0.6, 0.3):
        fleet["s2"] = after_poll(fleet["s2"], SELF, self_answer(2, raft(1, 2, 3, 4, 5), leader=2), ago)
    return fleet


def with_waiting_queue() -> Fleet:
    """Return two followers of five servers. The queue of one state machine has not shrunk for half a minute."""
    answer = self_answer(3, raft(1, 2, 3, 4, 5))
    waiting = replace(answer, numbers={**answer.numbers, "raft.fsm_pending": 58})
    return {**cluster(5, monitor=[2]), "s3": polled_server(3, waiting, gossip(1, 2, 3, 4, 5), polls=3)}


@pytest.mark.parametrize(
    ("fleet", "visible_status"),
    [
        pytest.param(cluster(5, monitor=[1, 2]), ClusterStatus.OK, id="the leader and a follower"),
        pytest.param(cluster(5, monitor=[2, 3]), ClusterStatus.OK, id="two followers"),
        pytest.param(with_leaderless_follower(), ClusterStatus.UNKNOWN, id="a follower knows no leader"),
        pytest.param(with_unresolved_follower(), ClusterStatus.UNKNOWN, id="a follower cannot be polled"),
        pytest.param(with_second_leader(), ClusterStatus.UNKNOWN, id="two servers claim to lead"),
        pytest.param(with_waiting_queue(), ClusterStatus.UNKNOWN, id="a state machine may hang"),
    ],
)
def test_partly_listed_cluster_looks_well_only_if_no_listed_server_is_in_doubt(
    fleet: Fleet, visible_status: ClusterStatus
) -> None:
    judged_agents = list(judge_fleet(fleet).values())
    (state,) = cluster_states(judged_agents, {"default"}, AT, THRESHOLDS, listed={"default"})

    assert state.status is ClusterStatus.UNKNOWN
    assert state.visible_status is visible_status


@pytest.mark.parametrize(("monitor", "has_too_few"), [([1, 2], True), ([1, 2, 3], False)])
def test_too_few_voters_are_monitored_until_all_are(monitor: list[int], has_too_few: bool) -> None:
    state = judge_fleet(cluster(3, monitor))["s1"].quorum_state

    assert state
    assert state.has_too_few_monitored is has_too_few
