"""The identity of a cluster: whether each seed still leads to the servers that discovery knows.

A cluster is its set of servers. The address of a seed can be reused or redirected, so a seed that knows none of these
servers is believed only when none of them answers any more.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.roster import DiscoveredAgent
from nomad_exporter.discovery.round import MAX_SERVERS, RoundContext, Unanswered
from nomad_exporter.discovery.seeds import SeedInfo, ask_seed
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure, FailureReason

OTHER_CLUSTER = Failure(
    FailureReason.OTHER_AGENT,
    "this address and the known servers belong to different Nomad clusters or regions",
    remedy=(
        "The known agents stay monitored. Correct the address of the seed, or the load balancer or DNS name behind "
        "it. If you want to monitor the other cluster instead, remove the old seeds and restart the exporter."
    ),
)

_SEEDS_DISAGREE = Failure(
    FailureReason.OTHER_AGENT,
    "this seed and an earlier one belong to different Nomad clusters",
    remedy="Correct the address, or set another cluster for each of the seeds.",
)

_NOT_JOINED = Failure(
    FailureReason.STATUS,
    "the server has not joined the cluster",
    remedy="Wait if the server is new. Otherwise check its server_join settings and its gossip key.",
)


@dataclass(slots=True)
class SeedAnswers:
    """What the seeds of a cluster have answered in one round."""

    infos: dict[Address, SeedInfo] = field(default_factory=dict)
    """The newest accepted answer of each seed. For a seed that has failed, it is that of an earlier round."""
    failures: dict[Address, Failure] = field(default_factory=dict)
    conflicts: dict[str, Failure] = field(default_factory=dict)
    """The first failure of a seed that leads to another cluster, by the region that the seed is meant for."""
    rebuilt: set[str] = field(default_factory=set)
    """The regions whose servers are all gone, and whose seed now leads to new servers."""


def ask_seeds(before: Discovery, context: RoundContext) -> SeedAnswers:
    """Ask each seed, and accept its answer if it is about the known cluster or its successor."""
    answers = SeedAnswers()
    for seed in before.seeds:
        address = seed.agent.address
        known = before.seed_infos.get(address)
        region = known.region if known else seed.agent.region
        try:
            info = ask_seed(seed, known, context.with_half_the_time())
            region = region or info.region
            if _is_other_cluster(info, region, before):
                _require_successor(info, region, before, answers, context)
                answers.rebuilt.add(region)
            elif region not in before.regions or not before.regions[region].server_ids:
                _require_agreement(info, answers)
        except Unanswered as error:
            answers.failures[address] = error.failure.at(address)
            if error.failure.reason is FailureReason.OTHER_AGENT:
                answers.conflicts.setdefault(region, answers.failures[address])
            if known:
                answers.infos[address] = known
        else:
            answers.infos[address] = info
    return answers


def _is_other_cluster(info: SeedInfo, region: str, before: Discovery) -> bool:
    """Return whether servers of the region are known, and the seed knows none of them."""
    known_ids = before.regions[region].server_ids if region in before.regions else frozenset()
    return bool(known_ids) and (info.region != region or known_ids.isdisjoint(info.server_ids))


def _require_successor(
    info: SeedInfo, region: str, before: Discovery, answers: SeedAnswers, context: RoundContext
) -> None:
    """Raise Unanswered unless the servers that a seed leads to have replaced the known servers of a region."""
    # A seed that has never led to this cluster must not answer for it when it is dead.
    is_own_seed = info.address in before.seed_infos
    if not is_own_seed or _has_answering_server(before, region, context):
        raise Unanswered(OTHER_CLUSTER if info.has_cluster else _NOT_JOINED)
    _require_agreement(info, answers)


def _require_agreement(info: SeedInfo, answers: SeedAnswers) -> None:
    """Raise Unanswered if an earlier seed of this round has led to another cluster with the same region name."""
    if not (info.has_cluster and info.server_ids):
        return
    for other in answers.infos.values():
        if other.region != info.region or other.address in answers.failures:
            continue
        if other.has_cluster and other.server_ids and other.server_ids.isdisjoint(info.server_ids):
            raise Unanswered(_SEEDS_DISAGREE)


def _has_answering_server(discovery: Discovery, region: str, context: RoundContext) -> bool:
    """Return whether a known server of a region may still answer, with or without a leader."""
    for server, agent in known_servers(discovery, region, context):
        answer = context.identify(agent)
        if isinstance(answer, Failure):
            # A rejected token or a fault of the exporter hides the ID, but does not show that the server is gone.
            if answer.proves_life or answer.is_own:
                return True
        elif is_answer_of(server.registration, answer):
            return True
    return False


def known_servers(discovery: Discovery, region: str, context: RoundContext) -> list[tuple[DiscoveredAgent, Agent]]:
    """Return the servers of a region that may be asked, the living ones first, each with the settings for it.

    A server that the configuration lists is asked at its listed address, with its listed credentials.
    """
    if region not in discovery.regions:
        return []
    servers = []
    for server in sorted(discovery.regions[region].servers, key=lambda server: not server.is_alive):
        name = discovery.agent_name(server.name, region)
        listed = context.listed_agents.find(server.registration, name, server.address)
        agent = listed or discovery.regions[region].admissions.get(server)
        if isinstance(agent, Agent):
            servers.append((server, agent))
    return servers[:MAX_SERVERS]
