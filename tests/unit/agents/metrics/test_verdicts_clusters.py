"""The families about a cluster: what is exported while servers run, while all are dead, and of clients alone."""

from __future__ import annotations

from nomad_exporter.agents.judge.all_agents import AgentState, judge_agents
from nomad_exporter.agents.judge.cluster import ClusterState, cluster_states
from nomad_exporter.agents.metrics.verdicts import CLUSTERS
from nomad_exporter.output.metrics.lines import render_family
from tests.support.fleets import AT, THRESHOLDS, Fleet, client, cluster, dead
from tests.support.scraping import lines_of


def lines(cluster: ClusterState) -> list[str]:
    """Return the lines about a cluster, without the labels of the cluster and without zeros of the state."""
    text = b"".join(render_family(family, cluster, {}) for family in CLUSTERS)
    short = lines_of(text, "nomad_cluster_", nomad_cluster="default", nomad_region="unknown")
    return [line for line in short if line.value or not line.labels]


def fleet_lines(fleet: Fleet) -> list[str]:
    snapshots = [*fleet.values()]
    [state] = cluster_states(judge_agents(snapshots, snapshots, AT, THRESHOLDS), {"default"}, AT, THRESHOLDS)
    return lines(state)


def test_healthy_cluster() -> None:
    assert fleet_lines({**cluster(3), "c1": client()}) == [
        'state{state="ok"} 1',
        "has_leader 1",
        'leader_info{agent="s1",address="10.0.0.1:4647"} 1',
        'voters{health="healthy"} 3',
        "quorum_size 2",
        "failure_tolerance 1",
        'servers{state="ready"} 3',
        'clients{state="ready"} 1',
    ]


def test_cluster_of_dead_servers() -> None:
    assert fleet_lines({name: dead(each) for name, each in cluster(3).items()}) == [
        'state{state="quorum_lost"} 1',
        "has_leader 0",
        'voters{health="unhealthy"} 3',
        "quorum_size 2",
        "failure_tolerance -2",
        'servers{state="not_ready"} 3',
    ]


def test_cluster_of_clients() -> None:
    assert fleet_lines({"c1": client()}) == ['clients{state="ready"} 1']


def test_cluster_of_unknown_roles() -> None:
    assert lines(ClusterState(name="default", region="unknown", has_unknown_roles=True)) == ['state{state="unknown"} 1']


def test_servers_without_known_voters() -> None:
    servers = {AgentState.READY: 0, AgentState.NOT_READY: 0, AgentState.NOT_LIVE: 3}

    assert lines(ClusterState(name="default", region="unknown", servers=servers)) == [
        'state{state="no_leader"} 1',
        "has_leader 0",
        'servers{state="not_live"} 3',
    ]
