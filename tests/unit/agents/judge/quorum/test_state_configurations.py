"""Healthy servers that report different voters: a stop must be safe by each set of voters, or too many contradict."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import permutations

import pytest

from nomad_exporter.agents.judge.cluster import ClusterStatus, cluster_states, cluster_verdict
from nomad_exporter.agents.judge.quorum.group import MAX_CONFIGURATIONS
from nomad_exporter.agents.judge.reasons import VerdictReason
from tests.support.fleets import (
    AT,
    THRESHOLDS,
    Fleet,
    dead,
    gossip,
    judge_fleet,
    polled_server,
    raft,
    reasons,
    safe,
    self_answer,
)

SERVERS = range(1, MAX_CONFIGURATIONS + 2)
"""The monitored servers: one more than the permitted sets of voters."""

DIFFERENT = tuple((10 + number,) for number in SERVERS)
"""For each server, another voter that is alive and not monitored: no stop costs the quorum by any of these sets."""

UNSAFE = (11, 12, 13, 14, 15)
"""So many more voters that no server may be stopped: they are alive, but nothing proves them healthy."""


def reporting(others: Sequence[tuple[int, ...]], polls: int = 1) -> Fleet:
    """Return healthy servers, of which each reports all servers and its own ``others`` as the voters."""
    members = gossip(*SERVERS, *range(11, 20))
    answers = [self_answer(number, raft(*SERVERS, *more)) for number, more in zip(SERVERS, others, strict=True)]
    return {
        f"s{number}": polled_server(number, answer, members, polls=polls)
        for number, answer in zip(SERVERS, answers, strict=True)
    }


def test_change_of_voters_permits_a_safe_stop() -> None:
    fleet = reporting((*DIFFERENT[:-1], DIFFERENT[0]))

    assert safe(fleet) == fleet.keys()


def test_one_unsafe_set_of_voters_prevents_every_stop_whichever_server_reports_it() -> None:
    for others in permutations((UNSAFE, *DIFFERENT[1:-1], DIFFERENT[1])):
        assert not safe(reporting(others))


def test_too_many_sets_of_voters_prevent_every_stop_in_any_order() -> None:
    for others in permutations(DIFFERENT):
        assert set(reasons(reporting(others)).values()) == {VerdictReason.CONFLICTING_VIEWS}
    for order in permutations(reporting(DIFFERENT).items()):
        assert set(reasons(dict(order)).values()) == {VerdictReason.CONFLICTING_VIEWS}


@pytest.mark.parametrize(
    ("polls", "status"),
    [
        pytest.param(1, ClusterStatus.UNKNOWN, id="as after many changes at once"),
        pytest.param(2, ClusterStatus.CONFLICTING, id="for longer"),
    ],
)
def test_too_many_sets_of_voters_prove_no_quorum(polls: int, status: ClusterStatus) -> None:
    judged_agents = list(judge_fleet(reporting(DIFFERENT, polls)).values())
    (cluster,) = cluster_states(judged_agents, {"default"}, AT, THRESHOLDS)

    assert cluster.quorum
    assert cluster.quorum.voters_by_health == {"healthy": 0, "unhealthy": 0, "unknown": len(SERVERS) + 1}
    assert (cluster.status, cluster.quorum.failure_tolerance) == (status, None)
    assert cluster_verdict(cluster).reason is VerdictReason.CONFLICTING_VIEWS


def test_too_many_sets_of_voters_leave_no_doubt_about_a_dead_voter() -> None:
    fleet = reporting([(9, *others) for others in DIFFERENT])
    lost = dead(polled_server(9, self_answer(9, raft(*SERVERS, 9)), gossip(*SERVERS, 9)))
    state = judge_fleet({**fleet, "s9": lost})["s1"].quorum_state

    assert state
    assert state.has_conflict
    assert [state.names[voter] for voter in state.evidence if voter not in state.unknown] == ["s9"]
    assert state.count.unknown == state.count.total - 1
