"""The notices that a cluster has more agents or regions than the exporter monitors."""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.quorum.messages import format_names
from nomad_exporter.agents.judge.quorum.remedies import MONITOR_WHOLE_CLUSTER
from nomad_exporter.base.text import format_list
from nomad_exporter.nodes.judge.conditions import RUNNING
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.nodes import count_nodes
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.unmonitored_servers import MOVE_THE_SEED

_ADD_A_SEED = Remedy(f"List an address of each region under discover in --config.file. {MOVE_THE_SETTINGS}")


def problems_of_coverage(situation: Situation) -> Iterator[Problem]:
    """Yield a notice for each cluster of which only a part is monitored."""
    yield from _without_discovery(situation)
    yield from _with_other_regions(situation)


def _with_other_regions(situation: Situation) -> Iterator[Problem]:
    """Yield a notice for each discovered cluster whose gossip has a region that is not monitored."""
    monitored = {cluster.region for cluster in situation.clusters}
    for discovery in situation.discoveries:
        federated: set[str] = set()
        for info in discovery.seed_infos.values():
            # An exporter with servers_only usually runs beside one server, and is not meant to see everything.
            if not info.seed.servers_only:
                federated |= info.federated_regions
        others = sorted(federated - monitored - discovery.regions.keys())
        if others:
            message = f"These regions are not monitored: {format_list(others)}."
            region = RegionKey(discovery.cluster, UNKNOWN_REGION)
            yield Problem(kind=Kind.AGENTS_LEFT_OUT, region=region, message=message, remedy=_ADD_A_SEED)


def _without_discovery(situation: Situation) -> Iterator[Problem]:
    """Yield the notices about clusters without discovery.

    A user who has listed several servers knows how to add agents, and gets no notice about omitted clients.
    """
    advice = MOVE_THE_SEED if situation.ignored_discovery else MONITOR_WHOLE_CLUSTER
    with_servers = {cluster.name for cluster in situation.clusters if cluster.status}
    for cluster in situation.clusters:
        if not cluster.is_listed:
            continue
        if cluster.quorum and cluster.quorum.unmonitored:
            names = format_names(cluster.quorum, cluster.quorum.unmonitored)
            message = f"The exporter does not poll {names}. Gossip reports no failure there."
            remedy = Remedy(advice)
            yield Problem(kind=Kind.SERVERS_NOT_MONITORED, region=cluster.key, message=message, remedy=remedy)
        elif cluster.name not in with_servers or _is_lone_server_with_more_clients(cluster, situation):
            yield Problem(kind=Kind.AGENTS_LEFT_OUT, region=cluster.key, message=advice, remedy=None)


def _is_lone_server_with_more_clients(cluster: ClusterState, situation: Situation) -> bool:
    nodes = situation.nodes.get(cluster.key)
    if len(cluster.agents) != 1 or nodes is None or isinstance(nodes, NodesGap):
        return False
    return count_nodes(nodes, RUNNING) > situation.count_clients(cluster)
