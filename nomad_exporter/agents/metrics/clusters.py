"""Families about a cluster. They depend on the instant of the scrape.

The samples of a cluster begin when all its agents have been polled once. They end when it has no agents any more.
In a large fleet, they begin before the clients have been polled, except for the samples that count clients.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeVar

from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Samples, one, states, with_leading_labels

L = TypeVar("L", bound=str)


_CLUSTER_LABELS = ("nomad_cluster", "nomad_region")


def _of_cluster(
    name: str, help: str, value: Callable[[ClusterState], Samples], labels: tuple[str, ...] = ()
) -> Family[ClusterState]:
    """Return a family whose samples have the labels of the cluster before the ``labels``."""

    def samples(cluster: ClusterState) -> Samples:
        return with_leading_labels(cluster.key, value(cluster))

    return Family(f"nomad_cluster_{name}", help, "cluster", samples, (*_CLUSTER_LABELS, *labels))


def _of_quorum(value: Callable[[QuorumState], Number | None]) -> Callable[[ClusterState], Samples]:
    def samples(cluster: ClusterState) -> Samples:
        if cluster.quorum is None:
            return ()
        return one(value(cluster.quorum))

    return samples


def _has_leader(cluster: ClusterState) -> Samples:
    if cluster.servers is None or cluster.is_out_of_reach or cluster.lockout:
        return ()
    return one(int(cluster.has_leader))


def _leader_info(cluster: ClusterState) -> Samples:
    if cluster.leader is None:
        return ()
    return [((cluster.leader.agent, cluster.leader.address), 1)]


def _voters(cluster: ClusterState) -> Samples:
    if cluster.quorum is None:
        return ()
    return _by_label(cluster.quorum.voters_by_health)


def _by_label(counts: Mapping[L, int] | None) -> Samples:
    return [((label,), number) for label, number in (counts or {}).items()]


CLUSTERS: tuple[Family[ClusterState], ...] = (
    _of_cluster(
        "state",
        "State of the cluster: 1 for the current state, 0 for the others.",
        lambda cluster: states(cluster.status, ClusterStatus),
        ("state",),
    ),
    _of_cluster("has_leader", "Whether a server recently reached its leader.", _has_leader),
    _of_cluster(
        "leader_info",
        "Leader of the newest term; address is its RPC address.",
        _leader_info,
        ("agent", "address"),
    ),
    _of_cluster(
        "voters",
        "Voters by health; a voter that responds but is not proven healthy is unknown.",
        _voters,
        ("health",),
    ),
    _of_cluster(
        "quorum_size",
        "Voters needed for quorum, a majority of all voters.",
        _of_quorum(lambda quorum: quorum.count.quorum_size),
    ),
    _of_cluster(
        "voters_expected",
        "Highest bootstrap_expect of the living servers.",
        _of_quorum(lambda quorum: quorum.expected),
    ),
    _of_cluster(
        "failure_tolerance",
        "Healthy voters that can be lost; negative if quorum is lost, absent if not known.",
        _of_quorum(lambda quorum: quorum.failure_tolerance),
    ),
    _of_cluster(
        "servers", "Monitored servers of the cluster by state.", lambda cluster: _by_label(cluster.servers), ("state",)
    ),
    _of_cluster(
        "clients", "Monitored clients of the cluster by state.", lambda cluster: _by_label(cluster.clients), ("state",)
    ),
)
