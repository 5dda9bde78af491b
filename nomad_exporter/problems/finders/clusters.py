"""The problems of whole clusters: their leader and their quorum."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.quorum.messages import describe_visible_voters, describe_voters
from nomad_exporter.agents.judge.quorum.remedies import running_voters_remedy
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, since_last_change
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.unmonitored_servers import advise_unmonitored

_KINDS: Mapping[ClusterStatus | None, Kind] = {
    ClusterStatus.CONFLICTING: Kind.SERVERS_CONFLICT,
    ClusterStatus.QUORUM_LOST: Kind.QUORUM_LOST,
    ClusterStatus.NO_LEADER: Kind.NO_LEADER,
    ClusterStatus.UNKNOWN: Kind.CLUSTER_UNKNOWN,
    ClusterStatus.NO_TOLERANCE: Kind.NO_TOLERANCE,
    ClusterStatus.DEGRADED: Kind.CLUSTER_DEGRADED,
}

_RESTORE_VOTERS = "Bring back or replace each voter that is not healthy, before another voter fails."
"""The advice if a cluster may still be able to lose a voter, so that its verdict says nothing about a repair."""

_ONLY_SERVER_LOST = "the only server of {regions} does not work"
"""The title of a lost quorum for somebody who has never needed a majority."""

_NO_QUORUM_IN_SIGHT = "cluster {regions} has no quorum that the exporter can see"
_LEADER_BLOCKED = "no follower reaches the leader of {regions}"


def problems_of_clusters(situation: Situation) -> Iterator[Problem]:
    """Yield at most one problem for each cluster and region, with the message and the remedy of its quorum verdict."""
    for cluster in situation.clusters:
        verdict = cluster_verdict(cluster)
        verdict = advise_unmonitored(verdict, cluster.name, situation.discoveries, situation.ignored_discovery)
        kind = _find_kind(cluster, verdict, situation.lasting_state(cluster))
        if kind is None:
            continue
        message = verdict.message
        remedy = verdict.remedy
        is_only_degraded = verdict.ok or (kind is Kind.CLUSTER_DEGRADED and cluster.has_omitted_servers)
        if is_only_degraded:
            remedy = Remedy(_RESTORE_VOTERS, nomad_command("server members", region=cluster.region))
        quorum = cluster.quorum
        if quorum and verdict.ok:
            remedy = running_voters_remedy(quorum) or remedy
        if quorum and kind is Kind.NO_TOLERANCE and verdict.reason is VerdictReason.WOULD_LOSE_QUORUM:
            message = describe_voters(quorum)  # The verdict's message answers a question that nobody has asked here.
        if quorum and cluster.has_omitted_servers:
            message = describe_visible_voters(quorum)
        reason = None if is_only_degraded else verdict.reason
        if quorum and quorum.blocked_leader and kind is Kind.LEADER_HANGS:
            reason = VerdictReason.LEADER_UNREACHABLE
        yield Problem(
            kind=kind,
            # If no server responds, no election is worth waiting for.
            own_wait=Kind.QUORUM_LOST.value.wait if kind is Kind.NO_LEADER and cluster.are_servers_silent else None,
            own_title=_find_own_title(kind, cluster),
            region=cluster.key,
            since=since_last_change(situation.timeline_of_cluster(cluster), situation.now),
            message=message,
            details=message,
            remedy=remedy,
            reason=reason,
        )


def _find_own_title(kind: Kind, cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum is None:
        return ""
    if kind is Kind.LEADER_HANGS and quorum.blocked_leader:
        return _LEADER_BLOCKED
    if kind is Kind.QUORUM_LOST and quorum.has_single_server:
        return _ONLY_SERVER_LOST
    if kind is Kind.QUORUM_LOST and quorum.may_be_hidden:
        return _NO_QUORUM_IN_SIGHT
    return ""


def _find_kind(cluster: ClusterState, verdict: Verdict, lasting: ClusterState) -> Kind | None:
    if cluster.is_as_planned:
        return None
    kind = _KINDS.get(cluster.visible_status)
    if kind is Kind.NO_LEADER and cluster.quorum and cluster.quorum.has_useless_leader:
        return Kind.LEADER_HANGS
    # Even if some voters are unknown, enough may be known about the others to be sure.
    if kind is Kind.CLUSTER_UNKNOWN and verdict.reason is VerdictReason.WOULD_LOSE_QUORUM and not cluster.is_small:
        return Kind.NO_TOLERANCE
    # An unknown cluster would fail the probe for critical problems, although a majority is proven healthy.
    has_majority = cluster.quorum is not None and cluster.quorum.count.margin >= 0
    if kind is Kind.CLUSTER_UNKNOWN and has_majority and lasting.status is ClusterStatus.DEGRADED:
        return Kind.CLUSTER_DEGRADED
    return kind
