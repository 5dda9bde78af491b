"""Without discovery, one problem says how to monitor the whole cluster if the exporter sees that there is more."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.texts import MONITOR_WHOLE_CLUSTER
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import AT, agent, client, cluster, gossip, leaderless, polled_server, raft, safe, self_answer
from tests.support.node_lists import REGION, judged, node
from tests.support.situations import exported_of, problems_of

NODES = {REGION: judged(node("c1"))}


def hints(fleet, **fields):
    """Return the kinds of the problems that say how to monitor the whole cluster."""
    problems = problems_of(fleet, nodes=NODES, **fields)
    return [problem.kind for problem in problems if MONITOR_WHOLE_CLUSTER in (problem.message, str(problem.remedy))]


@pytest.mark.parametrize(
    ("fleet", "kinds"),
    [
        pytest.param(cluster(3, monitor=[2]), [Kind.SERVERS_NOT_MONITORED], id="one of three servers"),
        pytest.param({"c1": client()}, [Kind.AGENTS_LEFT_OUT], id="a client"),
        pytest.param(cluster(1), [Kind.AGENTS_LEFT_OUT], id="the only server"),
        pytest.param(cluster(1) | {"c1": client()}, [], id="all agents"),
        pytest.param(cluster(3), [], id="all servers"),
    ],
)
def test_hint_is_given_at_most_once_and_never_with_discovery(fleet, kinds):
    assert hints(fleet) == kinds
    assert hints(fleet, discoveries=[Discovery((Seed(agent("s1")),))]) == []


@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param(cluster(3, monitor=[1]), id="the leader"),
        pytest.param(cluster(3, monitor=[2]), id="a follower"),
        pytest.param(cluster(3, monitor=[2, 3]), id="both followers"),
        pytest.param(cluster(2, monitor=[1]), id="one of two"),
    ],
)
def test_omitted_servers_never_become_a_warning_and_allow_no_stop(fleet):
    assert exported_of(fleet, at=AT.wall + 86400) == []
    assert safe(fleet) == set()


def test_hint_about_a_client_is_never_exported():
    assert exported_of({"c1": client()}, at=AT.wall + 86400) == []


def test_servers_that_discovery_misses_leave_the_cluster_unknown():
    problems = problems_of(cluster(3, monitor=[2]), discoveries=[Discovery((Seed(agent("s1")),))])

    assert Kind.CLUSTER_UNKNOWN in [problem.kind for problem in problems]


def after_removal(expected):
    """Return the server s2, after autopilot has removed the last of the expected voters."""
    left = range(1, expected)
    return {"s2": polled_server(2, self_answer(2, raft(*left), bootstrap_expect=expected), gossip(*left))}


@pytest.mark.parametrize(
    ("fleet", "kind", "words"),
    [
        (cluster(3, monitor=[2], failed=[3]), Kind.NO_TOLERANCE, "3 voters (s3.global is not responding; not monit"),
        (cluster(5, monitor=[2], failed=[3]), Kind.CLUSTER_DEGRADED, "Bring back or replace"),
        (after_removal(3), Kind.NO_TOLERANCE, "Bring back the servers that are missing"),
        (after_removal(5), Kind.VOTERS_MISSING, "4 voters"),
        ({"s2": leaderless(cluster(3)["s2"])}, Kind.NO_LEADER, "no healthy leader"),
    ],
)
def test_fault_that_one_server_can_see_is_a_problem(fleet, kind, words):
    worst = problems_of(fleet)[0]

    assert worst.kind is kind
    assert words in f"{worst.message} {worst.remedy}"
