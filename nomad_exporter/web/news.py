"""The news of a cluster in a short sentence: the headline of the status page."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.verdicts.evidence import Loss
from nomad_exporter.verdicts.reasons import VerdictReason
from nomad_exporter.verdicts.timeline import Tone
from nomad_exporter.verdicts.verdict import format_list

NO_OTHER = ": no other server may stop"


def cluster_news(name: str, cluster: ClusterState) -> str:
    """Return what an operator must know first of the cluster with this ``name``; empty if it has no status."""
    if cluster.status is None:
        return ""
    return f"{name} works" if cluster.tone is Tone.OK else name + _NEWS[cluster.status](cluster)


def _quorum_lost(cluster: ClusterState) -> str:
    losses = list(cluster.quorum.lost.values()) if cluster.quorum else []
    if cluster.quorum is None or set(losses) != {Loss.UNRESPONSIVE}:
        return " has no quorum: too few servers store entries"
    voters = cluster.quorum.count.total
    responding = voters - len(losses)
    return f" has no quorum: {responding} of {voters} servers {'responds' if responding == 1 else 'respond'}"


def _no_leader(cluster: ClusterState) -> str:
    if cluster.quorum and cluster.quorum.hanging_leader:
        return f" takes no writes: its leader {cluster.quorum.names[cluster.quorum.hanging_leader]} hangs"
    return " has no leader"


def _unknown(cluster: ClusterState) -> str:
    # Some voters may be unknown although enough is known of the others.
    is_certain = cluster_verdict(cluster).reason is VerdictReason.WOULD_LOSE_QUORUM
    return NO_OTHER if is_certain else ": unknown whether a server may stop"


def _degraded(cluster: ClusterState) -> str:
    lost = sorted(cluster.quorum.names[voter] for voter in cluster.quorum.lost) if cluster.quorum else []
    return f" works without {format_list(lost)}"


_NEWS: Mapping[ClusterStatus, Callable[[ClusterState], str]] = {
    ClusterStatus.CONFLICTING: lambda _: ": servers contradict each other",
    ClusterStatus.QUORUM_LOST: _quorum_lost,
    ClusterStatus.NO_LEADER: _no_leader,
    ClusterStatus.UNKNOWN: _unknown,
    ClusterStatus.NO_TOLERANCE: lambda _: NO_OTHER,
    ClusterStatus.DEGRADED: _degraded,
}
