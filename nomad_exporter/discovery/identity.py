"""The identity of a cluster: whether each seed still leads to the servers that discovery knows.

A cluster is its set of servers. The address of a seed can be reused or redirected. So if a seed knows none of these
servers, discovery follows the seed only when none of the known servers answers any more.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.round import MAX_SERVERS, DiscoveryError, RoundContext
from nomad_exporter.discovery.seeds import SeedInfo, ask_seed
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure, FailureReason

OTHER_CLUSTER = Failure(
    FailureReason.OTHER_AGENT,
    "this address and the known servers belong to different Nomad clusters or regions",
    remedy=(
        "The known agents stay monitored. Correct the address of the seed, or the load balancer or DNS name behind it. "
        "To monitor the other cluster instead, remove the old seeds and restart the exporter."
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
    """The newest accepted answer of each seed. A seed that has failed keeps its answer from an earlier round."""
    failures: dict[Address, Failure] = field(default_factory=dict)
    """The seeds that did not answer, or whose answer was not accepted."""
    conflicts: dict[str, Failure] = field(default_factory=dict)
    """For each region, the failure of its first seed that leads to another cluster or region."""
    rebuilt_regions: set[str] = field(default_factory=set)
    """The regions whose servers are all gone, and whose seed now leads to new servers."""

    def infos_of(self, region: str) -> list[SeedInfo]:
        """Return the seeds that have answered for a region, in this round or in an earlier round."""
        return [info for info in self.infos.values() if info.region == region]

    def answering_seeds(self, region: str) -> list[SeedInfo]:
        """Return the seeds that have answered for a region in this round."""
        return [info for info in self.infos_of(region) if info.address not in self.failures]


def ask_seeds(before: Discovery, context: RoundContext) -> SeedAnswers:
    """Ask each seed. Accept an answer if it is about the known cluster, or about a cluster that has replaced it."""
    answers = SeedAnswers()
    for seed in before.seeds:
        address = seed.agent.address
        previous = before.seed_infos.get(address)
        # A seed is meant for the region of its earlier answer, or else for its configured region. If it has neither,
        # its new answer decides.
        region = previous.region if previous else seed.agent.region
        try:
            info = ask_seed(seed, previous, context.with_half_the_time())
            region = region or info.region
            _check_identity(info, region, before, answers, context)
        except DiscoveryError as error:
            failure = error.failure.at(address)
            answers.failures[address] = failure
            if failure.reason is FailureReason.OTHER_AGENT:
                answers.conflicts.setdefault(region, failure)
            if previous:
                answers.infos[address] = previous
        else:
            answers.infos[address] = info
    return answers


def _check_identity(
    info: SeedInfo, region: str, before: Discovery, answers: SeedAnswers, context: RoundContext
) -> None:
    """Raise DiscoveryError unless a seed may speak for ``region``. Note a rebuilt region in ``answers``."""
    known_ids = before.regions.get(region, Region()).server_ids
    if not known_ids:
        _require_agreement(info, answers)
        return
    is_known_cluster = info.region == region and not known_ids.isdisjoint(info.server_ids)
    if is_known_cluster:
        return

    # Only a seed that has led to the known cluster can report its replacement. Any other seed may always have belonged
    # to another cluster, which must not take the place of a dead cluster.
    has_led_to_known_cluster = info.address in before.seed_infos
    if not has_led_to_known_cluster or _has_answering_server(before, region, context):
        raise DiscoveryError(OTHER_CLUSTER if info.has_cluster else _NOT_JOINED)
    _require_agreement(info, answers)
    answers.rebuilt_regions.add(region)


def _require_agreement(info: SeedInfo, answers: SeedAnswers) -> None:
    """Raise DiscoveryError if an earlier seed of this round has led to another cluster with the same region name."""
    if not (info.has_cluster and info.server_ids):
        return
    for earlier in answers.answering_seeds(info.region):
        if earlier.has_cluster and earlier.server_ids and earlier.server_ids.isdisjoint(info.server_ids):
            raise DiscoveryError(_SEEDS_DISAGREE)


def _has_answering_server(discovery: Discovery, region: str, context: RoundContext) -> bool:
    """Return whether a known server of a region may still answer, with or without a leader."""
    for server, agent in known_servers(discovery, region, context):
        outcome = context.identify(agent)
        if isinstance(outcome, Failure):
            # A rejected token or a fault of the exporter hides the ID, but does not show that the server is gone.
            if outcome.proves_life or outcome.is_own:
                return True
        elif is_answer_of(server.registration, outcome):
            return True
    return False


def known_servers(discovery: Discovery, region_name: str, context: RoundContext) -> list[tuple[DiscoveredAgent, Agent]]:
    """Return the servers of a region that may be asked, each with the settings for asking it.

    Living servers come first, and there are at most ``MAX_SERVERS``. A server that the configuration lists is asked at
    its listed address, with its listed credentials.
    """
    region = discovery.regions.get(region_name)
    if region is None:
        return []
    servers = []
    for server in sorted(region.servers, key=lambda server: not server.is_alive):
        name = discovery.agent_name(server.name, region_name)
        listed_agent = context.listed_agents.find(server.registration, name, server.address)
        agent = listed_agent or region.admissions.get(server)
        if isinstance(agent, Agent):
            servers.append((server, agent))
    return servers[:MAX_SERVERS]
