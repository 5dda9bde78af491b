"""What discovery knows of one cluster, as a value: its regions, their agents, and what is still missing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile

from nomad_exporter.clock import Instant
from nomad_exporter.discovery.inventory import Inventory
from nomad_exporter.discovery.origin import Origin
from nomad_exporter.discovery.roster import Found, Roster
from nomad_exporter.discovery.trust import Refusal, Seed, admit
from nomad_exporter.nomad.agent import Address, Agent, name_in_region
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.cluster import UNKNOWN_REGION


@dataclass(frozen=True, slots=True)
class Region:
    """What was found of one region."""

    inventory: Inventory = field(default_factory=Inventory)
    roster: Roster = field(default_factory=dict)
    succeeded: Instant | None = None
    """When an inventory was last complete."""
    admitted: Mapping[Found, Agent | Refusal] = field(default_factory=dict)
    """The selected agents of the roster, each with its settings, or with why it is refused."""

    @property
    def servers(self) -> list[Found]:
        return [*takewhile(lambda found: found.role is Role.SERVER, self.roster.values())]

    @property
    def may_lack_clients(self) -> bool:
        """Whether no client is known, but only from a server without a leader: after a restart, it has no nodes."""
        return not self.inventory.has_leader and len(self.servers) == len(self.roster)

    @property
    def is_refused(self) -> bool:
        """Whether every server is refused; one that is listed by hand is not."""
        return all(isinstance(self.admitted.get(found), Refusal) for found in self.servers)


@dataclass(frozen=True, slots=True)
class Discovery:
    """The state of the discovery of one cluster."""

    seeds: tuple[Seed, ...]
    origins: Mapping[Address, Origin] = field(default_factory=dict)
    """The seeds that have ever answered, in the order of the configuration."""
    regions: Mapping[str, Region] = field(default_factory=dict)
    failed_seeds: Mapping[Address, Failure] = field(default_factory=dict)
    """The seeds that did not answer in the newest round."""

    @property
    def cluster(self) -> str:
        return self.seeds[0].agent.cluster

    @property
    def agents(self) -> Iterator[Agent]:
        """The agents to poll."""
        return (
            each for region in self.regions.values() for each in region.admitted.values() if isinstance(each, Agent)
        )

    @property
    def refused(self) -> list[tuple[Found, Refusal]]:
        """The agents that are not contacted."""
        pairs = (pair for region in self.regions.values() for pair in region.admitted.items())
        return [(found, outcome) for found, outcome in pairs if isinstance(outcome, Refusal)]

    @property
    def failure(self) -> Failure | None:
        """The first failure of the newest attempt."""
        return next(filter(None, (region.inventory.failure for region in self.regions.values())), None)

    @property
    def is_current(self) -> bool:
        """Whether the newest round would have found a new agent."""
        return all(region.inventory.is_current for region in self.regions.values())

    def origin(self, region: str) -> Origin | None:
        """Return the first seed of a region: its settings are those of the region's agents."""
        return next((origin for origin in self.origins.values() if origin.region == region), None)


def by_cluster(seeds: Iterable[Seed]) -> Mapping[str, tuple[Seed, ...]]:
    """Return the seeds of each cluster."""
    clusters: dict[str, list[Seed]] = {}
    for seed in seeds:
        clusters.setdefault(seed.agent.cluster, []).append(seed)
    return {cluster: tuple(own) for cluster, own in clusters.items()}


def region_names(seeds: Iterable[Seed], origins: Iterable[Origin]) -> list[str]:
    """Return the regions that are configured or reported; ``unknown`` if there is none."""
    names = {seed.agent.region for seed in seeds} | {origin.region for origin in origins}
    return sorted(names - {""}) or [UNKNOWN_REGION]


def with_seeds(before: Discovery | None, seeds: tuple[Seed, ...]) -> Discovery:
    """Return the discovery with other seeds, whose rules apply at once. What a removed address reported is dropped."""
    before = before or Discovery(seeds)
    known = ((seed, before.origins.get(seed.agent.address)) for seed in seeds)
    origins = {
        seed.agent.address: origin._replace(seed=seed)
        for seed, origin in known
        if origin and seed.agent.region in ("", origin.region)
    }
    kept = {origin.region: before.regions[origin.region] for origin in origins.values()}
    regions = {name: kept.get(name, Region()) for name in region_names(seeds, origins.values())}
    return with_admissions(Discovery(seeds, origins, regions), before)


def with_admissions(discovery: Discovery, before: Discovery) -> Discovery:
    """Return the discovery with its rosters admitted or refused; an agent that is as ``before`` is kept."""
    regions, has_several = {**discovery.regions}, len(discovery.regions) > 1
    for name, region in regions.items():
        if origin := discovery.origin(name):
            is_same = (
                (old := before.origin(name)) and origin.rules == old.rules and has_several == (len(before.regions) > 1)
            )
            known = before.regions[name].admitted if is_same else {}
            selected = (found for found in region.roster.values() if found.is_selected)
            admitted = {found: known.get(found) or _admit(origin, found, has_several) for found in selected}
            regions[name] = replace(region, admitted=admitted)
    return replace(discovery, regions=regions)


def _admit(origin: Origin, found: Found, has_several_regions: bool) -> Agent | Refusal:
    agent = admit(origin.seed, origin.advertised, origin.region, found.role, found.address)
    if isinstance(agent, Refusal):
        return agent
    name = name_in_region(found.name, origin.region) if has_several_regions else found.name
    member = found.id if found.role is Role.SERVER else ""
    return replace(agent, name=name, is_discovered=True, member=member, datacenter=found.datacenter, pool=found.pool)
