"""The problems of the exporter's own setup: agents that it misses, failed reloads, and tokens that may do too much."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.quorum.texts import MONITOR_WHOLE_CLUSTER, format_names
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_failures, find_refusals, find_shared_ids, find_undiscovered
from nomad_exporter.nodes.judge.conditions import RUNNING
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.nodes import count_nodes
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.verdicts import MOVE_THE_SEED
from nomad_exporter.problems.traits import ProblemState

NO_AGENT_SECONDS = 120.0
"""How long discovery may find no agent to poll. Until it finds one, no fault of the cluster is noticed."""

_CORRECT_CONFIGURATION = Remedy(
    "Read the error in the exporter's log, and correct the file. Do not restart the exporter before that, because it "
    "might not start."
)

_ADD_A_SEED = Remedy(f"List an address of each region under discover in --config.file. {MOVE_THE_SETTINGS}")


def problems_of_exporter(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of each discovery, of each excess of a cluster's tokens, and of a failed reload."""
    for discovery in situation.discoveries:
        for problem in _problems_of_discovery(discovery):
            yield replace(problem, own_wait=_find_wait(discovery, situation))

    snapshots = [judged.snapshot for judged in situation.agents]
    excesses = dict.fromkeys((each.agent.cluster, each.token_excess) for each in snapshots if each.token_excess)
    for cluster, excess in excesses:
        message = f"In the cluster {cluster}, the token that clients receive {excess.finding}. {excess.risk}"
        yield _problem(Kind.TOKEN_EXCESS, cluster, message, Remedy(excess.remedy))

    if situation.ignored_discovery:
        origin = situation.ignored_discovery
        message = f"The exporter ignores {origin}, because --config.file lists agents. It monitors only these agents."
        remedy = Remedy(
            f"Add the seed to --config.file, under discover. {MOVE_THE_SETTINGS} If you want no discovery, remove "
            f"{origin}."
        )
        for cluster in _cluster_names(situation):
            yield _problem(Kind.DISCOVERY_IGNORED, cluster, message, remedy)

    if situation.failed_reloads:
        message = f"The exporter still uses its previous {' and '.join(sorted(situation.failed_reloads))}."
        for cluster in _cluster_names(situation):
            yield _problem(Kind.RELOAD_FAILED, cluster, message, _CORRECT_CONFIGURATION)


def _cluster_names(situation: Situation) -> list[str]:
    names = {judged.snapshot.agent.cluster for judged in situation.agents}
    names.update(region.cluster for region in situation.left_out)
    names.update(discovery.cluster for discovery in situation.discoveries)
    return sorted(names)


def _find_wait(discovery: Discovery, situation: Situation) -> float | None:
    """Return the wait for the problems of a discovery, or None if the wait of their kind applies."""
    if not situation.has_agents_in(discovery.cluster):
        return NO_AGENT_SECONDS
    if discovery.failure and discovery.failure.reason is FailureReason.CONNECTION_LIMIT:
        return Kind.POLL_FAILING.value.wait
    return None


def _problems_of_discovery(discovery: Discovery) -> Iterator[Problem]:
    cluster = discovery.cluster
    undiscovered = find_undiscovered(Question.READY, discovery)
    if undiscovered:
        yield _problem(Kind.NOT_DISCOVERED, cluster, undiscovered.message, undiscovered.remedy)
    for gap in find_failures(discovery):
        is_reported = undiscovered is not None and undiscovered.remedy == gap.remedy
        if not is_reported:
            yield _problem(Kind.DISCOVERY_FAILING, cluster, gap.message, gap.remedy)

    is_blind = any(region.has_only_refused_servers for region in discovery.regions.values())
    for gap in find_refusals(discovery):
        yield _problem(
            Kind.AGENTS_REFUSED, cluster, gap.message, gap.remedy, ProblemState.UNKNOWN if is_blind else None
        )

    # One problem for the whole region stays the same when the machines take turns at registering.
    for name, region in discovery.regions.items():
        shared = find_shared_ids(region)
        if shared:
            key = RegionKey(cluster, name)
            yield Problem(kind=Kind.NODE_ID_SHARED, region=key, message=shared.message, remedy=shared.remedy)


def _problem(kind: Kind, cluster: str, message: str, remedy: Remedy, state: ProblemState | None = None) -> Problem:
    region = RegionKey(cluster, UNKNOWN_REGION)
    return Problem(kind=kind, own_state=state, region=region, message=message, remedy=remedy)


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
