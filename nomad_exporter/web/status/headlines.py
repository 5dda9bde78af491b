"""The headline of a cluster: what an operator must know first, in a short sentence."""

from __future__ import annotations

from collections.abc import Sequence

from nomad_exporter.base.text import format_list
from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.verdicts.quorum.evidence import Loss
from nomad_exporter.verdicts.reasons import VerdictReason

MAX_HEADLINE_NAME = 60
"""The maximum length of the name of a job or a node in the headline."""


def cluster_headline(name: str, cluster: ClusterState, silent_servers: Sequence[str] = ()) -> str:
    """Return the headline of the cluster that the page calls ``name``. It is empty if the cluster has no status.

    ``silent_servers`` are the servers that do not respond. They include those that autopilot has removed from Raft.
    """
    # No colon follows the name, because programs look for the lines "Cluster NAME: STATE" in the text of the page.
    subject = f"Cluster {name}"
    match cluster.status:
        case None:
            return ""
        case ClusterStatus.CONFLICTING:
            return f"{subject} has servers that contradict each other"
        case ClusterStatus.QUORUM_LOST:
            return f"{subject} has no quorum: {_why_no_quorum(cluster, silent_servers)}"
        case ClusterStatus.NO_LEADER:
            return _no_leader_headline(subject, cluster)
        # Even if some voters are unknown, enough may be known about the others to be sure.
        case ClusterStatus.UNKNOWN if cluster_verdict(cluster).reason is VerdictReason.WOULD_LOSE_QUORUM:
            return _no_tolerance_headline(subject, silent_servers)
        case ClusterStatus.UNKNOWN:
            return f"It is unknown whether cluster {name} can lose a server"
        case ClusterStatus.NO_TOLERANCE if cluster.is_as_planned:
            return f"{subject} works"
        case ClusterStatus.NO_TOLERANCE:
            return _no_tolerance_headline(subject, silent_servers)
        case ClusterStatus.DEGRADED:
            return f"{subject} works without {format_list(sorted({*_lost_voters(cluster), *silent_servers}))}"
        case ClusterStatus.OK:
            return f"{subject} works"


def _why_no_quorum(cluster: ClusterState, silent_servers: Sequence[str]) -> str:
    quorum = cluster.quorum
    if quorum is None or set(quorum.lost.values()) != {Loss.UNRESPONSIVE}:
        return "too few servers store entries"
    return _describe_silence(sorted({*_lost_voters(cluster), *silent_servers}))


def _no_tolerance_headline(subject: str, silent_servers: Sequence[str]) -> str:
    if silent_servers:
        return f"{subject} cannot lose another server: {_describe_silence(silent_servers)}"
    return f"{subject} cannot lose a server"


def _describe_silence(servers: Sequence[str]) -> str:
    verb = "does" if len(servers) == 1 else "do"
    return f"{format_list(servers)} {verb} not respond"


def _no_leader_headline(subject: str, cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum and quorum.hanging_leader:
        return f"{subject} takes no writes: its leader {quorum.names[quorum.hanging_leader]} hangs"
    # If no poll succeeds, the servers may well have a leader that the exporter cannot see.
    return f"{subject} has no known leader"


def _lost_voters(cluster: ClusterState) -> list[str]:
    quorum = cluster.quorum
    if quorum is None:
        return []
    return [quorum.names[voter] for voter in quorum.lost]
