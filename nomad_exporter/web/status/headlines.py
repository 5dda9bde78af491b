"""The headline of a cluster: what an operator must know first, in a short sentence."""

from __future__ import annotations

from nomad_exporter.base.text import format_list
from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.verdicts.quorum.evidence import Loss
from nomad_exporter.verdicts.reasons import VerdictReason


def cluster_headline(name: str, cluster: ClusterState) -> str:
    """Return the headline of the cluster that the page calls ``name``. It is empty if the cluster has no status."""
    match cluster.status:
        case None:
            return ""
        case ClusterStatus.CONFLICTING:
            return f"{name}: servers contradict each other"
        case ClusterStatus.QUORUM_LOST:
            return f"{name} has no quorum: {_why_no_quorum(cluster)}"
        case ClusterStatus.NO_LEADER:
            return _no_leader_headline(name, cluster)
        # Even if some voters are unknown, enough may be known about the others to be sure.
        case ClusterStatus.UNKNOWN if cluster_verdict(cluster).reason is VerdictReason.WOULD_LOSE_QUORUM:
            return f"{name}: no other server may stop"
        case ClusterStatus.UNKNOWN:
            return f"{name}: unknown whether a server may stop"
        case ClusterStatus.NO_TOLERANCE if cluster.is_as_planned:
            return f"{name} works"
        case ClusterStatus.NO_TOLERANCE:
            return f"{name}: no other server may stop"
        case ClusterStatus.DEGRADED:
            return f"{name} works without {format_list(_lost_voters(cluster))}"
        case ClusterStatus.OK:
            return f"{name} works"


def _why_no_quorum(cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum is None or set(quorum.lost.values()) != {Loss.UNRESPONSIVE}:
        return "too few servers store entries"
    responding = quorum.count.total - len(quorum.lost)
    verb = "responds" if responding == 1 else "respond"
    return f"{responding} of {quorum.count.total} servers {verb}"


def _no_leader_headline(name: str, cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum and quorum.hanging_leader:
        return f"{name} takes no writes: its leader {quorum.names[quorum.hanging_leader]} hangs"
    return f"{name} has no leader"


def _lost_voters(cluster: ClusterState) -> list[str]:
    quorum = cluster.quorum
    if quorum is None:
        return []
    return sorted(quorum.names[voter] for voter in quorum.lost)
