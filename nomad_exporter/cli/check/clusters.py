"""The reports of ``check quorum`` about whole clusters."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace

from msgspec import structs

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_states, cluster_verdict
from nomad_exporter.agents.judge.quorum.remedies import AWAIT_DISCOVERY, with_monitoring_advice
from nomad_exporter.agents.judge.quorum.server import NO_CONFIGURATION
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.report import build_cluster_report, clusters_with_quorum
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.cli.check.failures import (
    OUT_OF_TIME,
    Failures,
    depends_on_poll_cut_short,
    find_failures,
    with_failed_servers,
    with_remedy_for_failures,
)
from nomad_exporter.nomad.agent import UNKNOWN_REGION, Agent
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS
from nomad_exporter.output.reports.report import Report


def report_clusters(
    judged_agents: Sequence[JudgedAgent], now: Instant, thresholds: Thresholds, discovered: Container[str]
) -> list[Report]:
    """Return a report on whether each cluster of the judged agents can lose any one voter.

    ``discovered`` has the names of the clusters with discovery.
    """
    snapshots = {judged.snapshot.agent.key: judged.snapshot for judged in judged_agents}
    regions = {cluster: guess_region(agents) for cluster, agents in group_by_cluster(snapshots.values()).items()}
    with_regions = []
    for judged in judged_agents:
        snapshot = judged.snapshot
        with_regions.append(judged._replace(snapshot=_with_role_and_region(snapshot, regions[snapshot.agent.cluster])))
    reports = []
    for cluster in clusters_with_quorum(cluster_states(with_regions, regions.keys(), now, thresholds)):
        servers = [snapshots[cluster.name, name] for name in cluster.agents]
        reports.append(_report_cluster(cluster, servers, has_discovery=cluster.name in discovered))
    return reports


def report_clusters_without_servers(clients: Iterable[Agent]) -> list[Report]:
    """Return a failing report for each cluster of these clients, because there is no server to ask."""
    clusters = dict.fromkeys((client.cluster, client.region or UNKNOWN_REGION) for client in clients)
    return [_report_cluster(ClusterState(name=name, region=region), []) for name, region in clusters]


def group_by_cluster(snapshots: Iterable[Snapshot]) -> Mapping[str, Sequence[Snapshot]]:
    """Return the snapshots by the configured name of their cluster."""
    clusters: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in snapshots:
        clusters[snapshot.agent.cluster].append(snapshot)
    return clusters


def guess_region(snapshots: Sequence[Snapshot]) -> str:
    """Return the region to assume for agents that have not reported a region. ``snapshots`` are of one cluster.

    Return an empty text if no server has reported a region either.
    """
    responding_regions: set[str] = set()
    gossiped_regions: set[str] = set()
    for snapshot in snapshots:
        if Role.SERVER in snapshot.roles and snapshot.region:
            responding_regions.add(snapshot.region)
        gossip = snapshot[MEMBERS].answer
        if gossip:
            gossiped_regions.update(member.region for member in gossip.members if member.region)
    # If gossip lists a region in which no server responds, the silent agents may be the servers of that region.
    if gossiped_regions - responding_regions:
        return UNKNOWN_REGION
    return min(responding_regions, default="")


def _with_role_and_region(snapshot: Snapshot, guessed_region: str) -> Snapshot:
    """Return the snapshot as if the role and the region of its agent were configured.

    The exporter remembers both from earlier answers of an agent that is now dead. A check has no earlier answers, and
    without a role a dead server would be missing from its cluster.
    """
    role = Role.SERVER if snapshot.may_be_server else Role.CLIENT
    agent = replace(snapshot.agent, roles=frozenset({role}), region=snapshot.known_region or guessed_region)
    return structs.replace(snapshot, agent=agent)


def _report_cluster(cluster: ClusterState, servers: Sequence[Snapshot], *, has_discovery: bool = False) -> Report:
    failures = find_failures(servers)
    status, verdict = _judge(cluster, servers, failures)
    if has_discovery:
        verdict = with_monitoring_advice(verdict, AWAIT_DISCOVERY)
    if depends_on_poll_cut_short(verdict, failures):
        status = ClusterStatus.UNKNOWN
        verdict = OUT_OF_TIME
    verdict = with_failed_servers(verdict, failures)
    verdict = with_remedy_for_failures(verdict, failures.kinds)
    return build_cluster_report(cluster, verdict, status, is_proven=verdict.is_proven(failures.kinds))


def _judge(
    cluster: ClusterState, servers: Sequence[Snapshot], failures: Failures
) -> tuple[ClusterStatus | None, Verdict]:
    """Return the status of the cluster and the verdict about it."""
    health_failures = [server[HEALTH].failure for server in servers]
    has_every_server_failed = bool(servers) and all(health_failures)
    if cluster.quorums or cluster.is_out_of_reach or not has_every_server_failed:
        return cluster.status, cluster_verdict(cluster)
    # The exporter would remember the voters of these servers. A check can judge only by how the polls failed.
    if all(failure and failure.counts_as_lost_voter for failure in health_failures):
        message = f"No server responds: {failures.describe()}."
        return ClusterStatus.QUORUM_LOST, Verdict(Question.QUORUM, VerdictReason.QUORUM_LOST, message)
    return ClusterStatus.UNKNOWN, Verdict(Question.QUORUM, VerdictReason.UNKNOWN, NO_CONFIGURATION)
