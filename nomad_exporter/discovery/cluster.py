"""What discovery knows of one cluster, as a value: its regions, their agents, and what is still missing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.clones import FormerAddress
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent, Roster
from nomad_exporter.discovery.inventory import Clients, Inventory
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.trust import (
    TOKEN_REFUSALS,
    Grant,
    Refusal,
    Seed,
    admit_at_seed,
    has_token_of_clients,
    may_leak_to_client,
    refusal_remedy,
    without_token,
)
from nomad_exporter.nodes.read.model import OWN_NAMES, NodeNames
from nomad_exporter.nomad.agent import UNKNOWN_REGION, Address, Agent, Secret, name_in_region
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role


@dataclass(frozen=True, slots=True)
class Region:
    """What discovery has found of one region."""

    inventory: Inventory = field(default_factory=Inventory)
    roster: Roster = field(default_factory=dict)
    last_success: Instant | None = None
    """When a round last read the inventory without a failure."""
    admissions: Mapping[DiscoveredAgent, Agent | Refusal] = field(default_factory=dict)
    """For each selected agent of the roster: the settings to poll it with, or the reason why it is not contacted."""
    node_names: NodeNames = OWN_NAMES
    """The names of the nodes in the metrics. ``fleet.py`` sets them, because they depend on the listed agents."""
    former_addresses: tuple[FormerAddress, ...] = ()
    """The addresses that nodes have left, and at which a clone runs or may run."""
    has_outdated_selection: bool = False
    """Whether a reload has changed which clients are wanted, and no round has tried to select them since."""
    removed_selection: frozenset[str] = frozenset()
    """The IDs of the lost nodes that were selected until Nomad removed them, so that no filter can select them now."""

    def selects(self, node_id: str) -> bool:
        """Return whether the node with this ID is among the clients that the seed asks for."""
        return node_id in self.inventory.clients.selected or node_id in self.removed_selection

    @property
    def servers(self) -> list[DiscoveredAgent]:
        """The servers on the roster."""
        # The servers come first, so there is no need to look at thousands of clients.
        return list(takewhile(lambda agent: agent.role is Role.SERVER, self.roster.values()))

    @property
    def server_ids(self) -> frozenset[str]:
        """The Raft IDs of the known servers, which are the identity of the region."""
        return frozenset(server.registration.id for server in self.servers if server.registration.id)

    @property
    def client_grant(self) -> Grant:
        """The token that the clients receive, or why they receive none."""
        return self.inventory.client_token.grant

    def refusal_of(self, admission: Agent | Refusal) -> Refusal | None:
        """Return why the agent with one of the ``admissions`` is not contacted, or is polled without its token."""
        if isinstance(admission, Refusal):
            return admission
        if admission.is_token_withheld and admission.is_client and isinstance(self.client_grant, Refusal):
            return self.client_grant
        return None

    @property
    def refusals(self) -> list[Refusal]:
        """The reason of each agent that is not contacted, or is polled without its token."""
        return list(filter(None, map(self.refusal_of, self.admissions.values())))

    def remedy_for(self, refusal: Refusal, address: Address | None) -> str:
        """Return what the refusal of an agent of this region means, and what the operator can do about it."""
        remedy = refusal_remedy(refusal, address)
        excess = self.inventory.client_token.excess
        if refusal is Refusal.TOKEN_EXCESS and excess:
            return f"The exporter's token {excess.finding}. {remedy}"
        failure = self.inventory.client_token.failure
        if refusal is Refusal.TOKEN_UNTESTED and failure:
            return f"The test of the exporter's token has failed ({failure.detail}). {remedy}"
        return remedy

    @property
    def clones(self) -> list[FormerAddress]:
        """The machines that the servers do not list, because another machine has their node ID. Sorted by name."""
        clones = [former for former in self.former_addresses if former.has_clone]
        return sorted(clones, key=lambda clone: (clone.name, clone.address.host_port))

    @property
    def may_lack_clients(self) -> bool:
        """Whether the empty list of clients may be wrong: a restarted server without a leader lists no nodes."""
        has_clients = len(self.roster) > len(self.servers)
        return not has_clients and not self.inventory.has_leader

    @property
    def has_only_refused_servers(self) -> bool:
        """Whether no server may be contacted.

        A listed server does not count as refused, because ``fleet.py`` removes its admission.
        """
        return all(isinstance(self.admissions.get(server), Refusal) for server in self.servers)


@dataclass(frozen=True, slots=True)
class Discovery:
    """The state of the discovery of one cluster."""

    seeds: tuple[Seed, ...]
    seed_infos: Mapping[Address, SeedInfo] = field(default_factory=dict)
    """The seeds that have ever answered for this cluster, in the order of the configuration."""
    regions: Mapping[str, Region] = field(default_factory=dict)
    """The regions by name."""
    failed_seeds: Mapping[Address, Failure] = field(default_factory=dict)
    """The seeds that did not answer for this cluster in the newest round."""
    rebuilds: int = 0
    """How often discovery has followed a seed to new servers, because none of the known servers answered."""
    listed_servers: Mapping[str, DiscoveredAgent] = field(default_factory=dict)
    """The discovered server that a listed agent stands for, by the name of the listed agent."""

    @property
    def cluster(self) -> str:
        """The configured name of the cluster."""
        return self.seeds[0].agent.cluster

    @property
    def agents(self) -> Iterator[Agent]:
        """The agents to poll."""
        for region in self.regions.values():
            for admission in region.admissions.values():
                if isinstance(admission, Agent):
                    yield admission

    @property
    def refused_agents(self) -> list[tuple[DiscoveredAgent, Refusal]]:
        """The agents that are not contacted or lack their token, each under its label ``agent`` and with the reason."""
        return [refused for region in self.regions for refused in self.refused_in(region)]

    def refused_in(self, region: str) -> Iterator[tuple[DiscoveredAgent, Refusal]]:
        """Yield the ``refused_agents`` of one region."""
        known = self.regions[region]
        for agent, admission in known.admissions.items():
            if refusal := known.refusal_of(admission):
                yield agent._replace(name=self.agent_name(agent.name, region)), refusal

    @property
    def failure(self) -> Failure | None:
        """The failure of the first region that failed in the newest round."""
        for region in self.regions.values():
            if region.inventory.failure:
                return region.inventory.failure
        return None

    @property
    def is_current(self) -> bool:
        """Whether the inventory of every region is current, so that discovery has missed no agent."""
        return all(region.inventory.is_current for region in self.regions.values())

    @property
    def regions_without_seed(self) -> list[str]:
        """The regions that discovery reaches only through servers found earlier, and would lose at a restart."""
        names = []
        for name, region in self.regions.items():
            is_discovered = region.last_success and not region.inventory.failure
            if is_discovered and self.count_answering_seeds(name) == 0:
                names.append(name)
        return names

    def seeds_of(self, region: str) -> list[SeedInfo]:
        """Return the seeds that have ever answered for a region. The first seed gives the agents their settings."""
        return [info for info in self.seed_infos.values() if info.region == region]

    def count_answering_seeds(self, region: str) -> int:
        """Return how many seeds answered for a region in the newest round."""
        return sum(1 for info in self.seeds_of(region) if info.address not in self.failed_seeds)

    def first_seed_failure(self, region: str) -> Failure:
        """Return why the first seed of one of the ``regions_without_seed`` failed in the newest round."""
        first_seed = self.seeds_of(region)[0]
        return self.failed_seeds[first_seed.address]

    def do_clients_lack(self, agent: Agent, region: str, token: Secret) -> bool:
        """Return whether the clients of a region need the ``token`` that ``agent`` has accepted, and do not get it."""
        if region in self.regions and self.regions[region].client_grant in (token, None):
            return False
        if infos := self.seeds_of(region):
            return has_token_of_clients(agent, infos[0].seed)
        # A seed that has never answered may still lead to this region.
        silent_seeds = [seed for seed in self.seeds if seed.agent.address not in self.seed_infos]
        return any(has_token_of_clients(agent, seed) for seed in silent_seeds)

    def agent_name(self, name: str, region: str) -> str:
        """Return the label ``agent`` for a name on a roster. It includes the region if the cluster has several."""
        if len(self.regions) > 1:
            return name_in_region(name, region)
        return name


def by_cluster(seeds: Iterable[Seed]) -> Mapping[str, tuple[Seed, ...]]:
    """Group seeds by the name of their cluster."""
    groups: dict[str, list[Seed]] = {}
    for seed in seeds:
        groups.setdefault(seed.agent.cluster, []).append(seed)
    return {cluster: tuple(group) for cluster, group in groups.items()}


def region_names(seeds: Iterable[Seed], infos: Iterable[SeedInfo]) -> list[str]:
    """Return the regions that the seeds are configured for or have answered for; ``unknown`` if there is none."""
    configured = {seed.agent.region for seed in seeds if seed.agent.region}
    answered = {info.region for info in infos}
    return sorted(configured | answered) or [UNKNOWN_REGION]


def with_seeds(before: Discovery | None, seeds: tuple[Seed, ...]) -> Discovery:
    """Return the discovery with other seeds, or a new discovery if ``before`` is None.

    The rules of the seeds apply at once to the agents that were found before, except for a filter, which only the
    servers can evaluate. A region is forgotten if all the seeds that have answered for it were removed.
    """
    if before is None:
        before = Discovery(seeds)
    infos = {}
    for seed in seeds:
        info = before.seed_infos.get(seed.agent.address)
        if info is None:
            continue
        is_for_other_region = seed.agent.region and seed.agent.region != info.region
        if not is_for_other_region:
            infos[info.address] = info._replace(seed=seed)
    kept_regions = {}
    for info in infos.values():
        old_seed = before.seeds_of(info.region)[0].seed
        kept_regions[info.region] = _with_selection(before.regions[info.region], old_seed, info.seed)
    regions = {name: kept_regions.get(name, Region()) for name in region_names(seeds, infos.values())}
    failed_seeds = {address: failure for address, failure in before.failed_seeds.items() if address in infos}
    return with_admissions(Discovery(seeds, infos, regions, failed_seeds, before.rebuilds), before)


def _with_selection(region: Region, old: Seed, new: Seed) -> Region:
    """Return a region whose seed has changed from ``old`` to ``new``, and may now select other clients."""
    if new.servers_only:
        servers = {server.key: server for server in region.servers}
        inventory = replace(region.inventory, clients=Clients())
        return Region(inventory, servers, region.last_success)
    has_new_filter = bool(new.filter) and new.filter != old.filter
    if has_new_filter or old.servers_only:
        # The clients stay until the next round has ended, so that those which both filters select have no gap.
        return replace(region, has_outdated_selection=True)
    return region


def without_selection(region: Region) -> Region:
    """Return a region in which no client is selected, and whose clients count as not yet discovered."""
    roster = {key: agent._replace(is_selected=agent.role is Role.SERVER) for key, agent in region.roster.items()}
    clients = replace(region.inventory.clients, selected=frozenset(), cache_key=None, filter=None)
    return Region(replace(region.inventory, clients=clients), roster)


def with_admissions(discovery: Discovery, before: Discovery) -> Discovery:
    """Return the discovery with each selected agent admitted or refused.

    An agent that has not changed since ``before`` keeps the same ``Agent`` object.
    """
    regions = dict(discovery.regions)
    for name, region in discovery.regions.items():
        seeds = discovery.seeds_of(name)
        if not seeds:
            continue
        cached: Mapping[DiscoveredAgent, Agent | Refusal] = {}
        if _has_same_rules(discovery, before, name):
            cached = before.regions[name].admissions
        admissions = {}
        for agent in region.roster.values():
            if not agent.is_selected:
                continue
            # The cache knows only the rules of the first seed, and an agent can be polled at any seed.
            unchanged = None if agent.is_at_seed else cached.get(agent)
            admissions[agent] = unchanged or _admit(discovery, seeds[0], agent)
        regions[name] = replace(region, admissions=admissions)
    return replace(discovery, regions=regions)


def _has_same_rules(discovery: Discovery, before: Discovery, region: str) -> bool:
    """Return whether an unchanged agent of a region gets the same settings and the same name as before."""
    old_seeds = before.seeds_of(region)
    new_seeds = discovery.seeds_of(region)
    if not old_seeds or old_seeds[0].rules != new_seeds[0].rules:
        return False
    old = before.regions[region]
    new = discovery.regions[region]
    if old.client_grant != new.client_grant:
        return False
    if new.client_grant in TOKEN_REFUSALS and old.inventory.is_current != new.inventory.is_current:
        return False
    # The names of agents include the region only if there are several regions.
    had_several_regions = len(before.regions) > 1
    has_several_regions = len(discovery.regions) > 1
    return had_several_regions == has_several_regions


def _admit(discovery: Discovery, seed: SeedInfo, agent: DiscoveredAgent) -> Agent | Refusal:
    """Return the settings, the name and the ID with which a discovered agent is polled, or why it is refused."""
    own_seed = discovery.seed_infos.get(agent.address) if agent.is_at_seed and agent.address else None
    region = discovery.regions[seed.region]
    admission: Agent | Refusal
    # After a reload, the agent's seed may be gone. Its address then gets no more trust than any other address.
    if own_seed and own_seed.region == seed.region:
        admission = admit_at_seed(seed.seed, seed.region, agent.role, own_seed.seed)
        if seen := region.inventory.direct_chains.get(agent.registration.id):
            admission = replace(admission, direct_chain=seen.chain)
    else:
        admission = seed.admit(agent.role, agent.address, region.client_grant)
    lacks_grant = admission in TOKEN_REFUSALS
    if lacks_grant:
        admission = seed.admit(agent.role, agent.address, grant=None)
    if isinstance(admission, Refusal):
        return admission
    if lacks_grant or (agent.may_have_lost_address and may_leak_to_client(admission)):
        admission = without_token(admission)
    registration = agent.registration
    if lacks_grant and not region.inventory.is_current and not registration.is_given_up:
        # Only the status shows that such a client sends heartbeats, and an outdated status shows nothing.
        registration = replace(registration, status="")
    return replace(
        admission,
        name=discovery.agent_name(agent.name, seed.region),
        is_discovered=True,
        id=registration.id,
        registration=registration,
    )
