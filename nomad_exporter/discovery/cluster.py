"""What discovery knows of one cluster, as a value: its regions, their agents, and what is still missing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.inventory import Inventory
from nomad_exporter.discovery.roster import DiscoveredAgent, Roster
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.trust import Refusal, Seed
from nomad_exporter.nomad.agent import Address, Agent, name_in_region
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.nodes import OWN_NAMES, NodeNames
from nomad_exporter.verdicts.cluster import UNKNOWN_REGION


@dataclass(frozen=True, slots=True)
class Region:
    """What discovery has found of one region."""

    inventory: Inventory = field(default_factory=Inventory)
    roster: Roster = field(default_factory=dict)
    last_success: Instant | None = None
    """When an inventory was last complete."""
    admissions: Mapping[DiscoveredAgent, Agent | Refusal] = field(default_factory=dict)
    """The selected agents of the roster, each with its settings, or with the reason why it is not contacted."""
    node_names: NodeNames = OWN_NAMES
    """The names of the nodes in the metrics, once the listed agents were taken into account."""

    @property
    def servers(self) -> list[DiscoveredAgent]:
        return list(takewhile(lambda agent: agent.role is Role.SERVER, self.roster.values()))

    @property
    def server_ids(self) -> frozenset[str]:
        """The Raft IDs of the known servers, which are the identity of the region."""
        return frozenset(server.registration.id for server in self.servers) - {""}

    @property
    def may_lack_clients(self) -> bool:
        """Whether the empty list of clients may be wrong: a restarted server without a leader lists no nodes."""
        return not self.inventory.has_leader and len(self.servers) == len(self.roster)

    @property
    def has_only_refused_servers(self) -> bool:
        """Whether no server may be contacted. A server that the configuration lists is never refused."""
        return all(isinstance(self.admissions.get(server), Refusal) for server in self.servers)


@dataclass(frozen=True, slots=True)
class Discovery:
    """The state of the discovery of one cluster."""

    seeds: tuple[Seed, ...]
    seed_infos: Mapping[Address, SeedInfo] = field(default_factory=dict)
    """The seeds that have ever answered for this cluster, in the order of the configuration."""
    regions: Mapping[str, Region] = field(default_factory=dict)
    failed_seeds: Mapping[Address, Failure] = field(default_factory=dict)
    """The seeds that did not answer for this cluster in the newest round."""
    rebuilds: int = 0
    """How often a seed has led to a wholly new set of servers that discovery then followed."""
    listed_servers: Mapping[str, DiscoveredAgent] = field(default_factory=dict)
    """The server that each listed agent is meant to be, by the name of the listed agent."""

    @property
    def cluster(self) -> str:
        return self.seeds[0].agent.cluster

    @property
    def agents(self) -> Iterator[Agent]:
        """The agents to poll."""
        for region in self.regions.values():
            yield from (outcome for outcome in region.admissions.values() if isinstance(outcome, Agent))

    @property
    def refused(self) -> list[tuple[DiscoveredAgent, Refusal]]:
        """The agents that are not contacted."""
        pairs = (pair for region in self.regions.values() for pair in region.admissions.items())
        return [(agent, outcome) for agent, outcome in pairs if isinstance(outcome, Refusal)]

    @property
    def failure(self) -> Failure | None:
        """The first failure of the newest round."""
        return next(filter(None, (region.inventory.failure for region in self.regions.values())), None)

    @property
    def is_current(self) -> bool:
        """Whether the newest round would have found a new agent."""
        return all(region.inventory.is_current for region in self.regions.values())

    @property
    def regions_without_seed(self) -> list[str]:
        """The regions that discovery reaches only through servers found earlier, and would lose at a restart."""
        working = (
            name for name, region in self.regions.items() if region.last_success and not region.inventory.failure
        )
        return [name for name in working if not self.count_answering_seeds(name)]

    def seeds_of(self, region: str) -> list[SeedInfo]:
        """Return the seeds that have answered for a region. The region's agents have the settings of the first one."""
        return [info for info in self.seed_infos.values() if info.region == region]

    def count_answering_seeds(self, region: str) -> int:
        """Return how many seeds answered for a region in the newest round."""
        return sum(info.address not in self.failed_seeds for info in self.seeds_of(region))

    def agent_name(self, name: str, region: str) -> str:
        """Return the label ``agent`` for a name on the roster of a region."""
        return name_in_region(name, region) if len(self.regions) > 1 else name


def by_cluster(seeds: Iterable[Seed]) -> Mapping[str, tuple[Seed, ...]]:
    """Return the seeds of each cluster."""
    clusters: dict[str, list[Seed]] = {}
    for seed in seeds:
        clusters.setdefault(seed.agent.cluster, []).append(seed)
    return {cluster: tuple(own) for cluster, own in clusters.items()}


def region_names(seeds: Iterable[Seed], infos: Iterable[SeedInfo]) -> list[str]:
    """Return the regions that are configured or reported; ``unknown`` if there is none."""
    names = {seed.agent.region for seed in seeds} | {info.region for info in infos}
    return sorted(names - {""}) or [UNKNOWN_REGION]


def with_seeds(before: Discovery | None, seeds: tuple[Seed, ...]) -> Discovery:
    """Return the discovery with other seeds, whose rules apply at once.

    A region is forgotten if all the seeds that have answered for it were removed.
    """
    before = before or Discovery(seeds)
    infos = {}
    for seed in seeds:
        info = before.seed_infos.get(seed.agent.address)
        if info and seed.agent.region in ("", info.region):
            infos[info.address] = info._replace(seed=seed)
    kept = {info.region: before.regions[info.region] for info in infos.values()}
    regions = {name: kept.get(name, Region()) for name in region_names(seeds, infos.values())}
    failed = {address: failure for address, failure in before.failed_seeds.items() if address in infos}
    return with_admissions(Discovery(seeds, infos, regions, failed, before.rebuilds), before)


def with_admissions(discovery: Discovery, before: Discovery) -> Discovery:
    """Return the discovery with each selected agent admitted or refused.

    An agent that has not changed since ``before`` stays the same object.
    """
    regions = dict(discovery.regions)
    for name, region in discovery.regions.items():
        if not discovery.seeds_of(name):
            continue
        known = before.regions[name].admissions if _has_same_rules(discovery, before, name) else {}
        selected = (agent for agent in region.roster.values() if agent.is_selected)
        seed = discovery.seeds_of(name)[0]
        admitted = {agent: known.get(agent) or _admit(discovery, seed, agent) for agent in selected}
        regions[name] = replace(region, admissions=admitted)
    return replace(discovery, regions=regions)


def _has_same_rules(discovery: Discovery, before: Discovery, region: str) -> bool:
    """Return whether an unchanged agent of a region gets the same settings and the same name as before."""
    old_seeds = before.seeds_of(region)
    if not old_seeds or old_seeds[0].rules != discovery.seeds_of(region)[0].rules:
        return False
    return (len(discovery.regions) > 1) == (len(before.regions) > 1)


def _admit(discovery: Discovery, seed: SeedInfo, found: DiscoveredAgent) -> Agent | Refusal:
    agent = seed.admit(found.role, found.address)
    if isinstance(agent, Refusal):
        return agent
    name = discovery.agent_name(found.name, seed.region)
    return replace(agent, name=name, is_discovered=True, id=found.registration.id, registration=found.registration)
