"""One round of discovery: asks the seeds of a cluster who they are, then one agent of each region for its inventory."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from nomad_exporter.discovery.cluster import Discovery, Region, region_names, with_admissions
from nomad_exporter.discovery.identity import OTHER_CLUSTER, SeedAnswers, ask_seeds, known_servers
from nomad_exporter.discovery.inventory import Clients, Inventory, read_clients
from nomad_exporter.discovery.presence import find_presence
from nomad_exporter.discovery.roster import next_roster
from nomad_exporter.discovery.round import RoundContext, Unanswered
from nomad_exporter.discovery.seeds import SeedInfo, server_identifiers
from nomad_exporter.discovery.server_search import ServerSearch
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.regions.listing import confirmed_id
from nomad_exporter.regions.nodes.model import Nodes

_NO_SERVERS = Failure(FailureReason.DECODE, "gossip has no server of the region")


def refresh(before: Discovery, context: RoundContext) -> Discovery:
    """Return the discovery after one more round. Whatever fails, nothing that was found is lost."""
    seeds = ask_seeds(before, context)
    regions = {}
    for name in region_names(before.seeds, seeds.infos.values()):
        region = before.regions.get(name, Region())
        if not any(info.region == name for info in seeds.infos.values()):
            region = Region()  # Its agents had the settings of a seed that now leads to another region.
        elif name in seeds.rebuilt_regions:
            # The indexes of a new cluster start again, so they say nothing about the cached list of nodes.
            region = replace(region, inventory=replace(region.inventory, clients=Clients()))
        try:
            regions[name] = _next_region(before, name, region, seeds, context)
        except Unanswered as error:
            failure = seeds.conflicts.get(name, error.failure)
            regions[name] = replace(region, inventory=replace(region.inventory, failure=failure))
    rebuilds = before.rebuilds + len(seeds.rebuilt_regions)
    return with_admissions(Discovery(before.seeds, seeds.infos, regions, seeds.failures, rebuilds), before)


def _next_region(before: Discovery, name: str, region: Region, seeds: SeedAnswers, context: RoundContext) -> Region:
    """Return a region with a new inventory. Raises Unanswered if no agent tells at least its servers."""
    infos = [info for info in seeds.infos.values() if info.region == name]
    if not infos:
        raise Unanswered(_failure_of_own_seed(before, name, seeds))
    if name in seeds.conflicts and not region.server_ids:
        raise Unanswered(seeds.conflicts[name])  # Nothing shows which of the clusters is meant.
    answering = [info for info in infos if info.address not in seeds.failures]
    own_ids = region.server_ids.union(*(info.server_ids for info in answering))
    candidates = [info.seed.agent for info in answering] + _servers_besides_seeds(before, name, infos, context)
    try:
        gossip, inventory = _best_inventory(candidates, infos[0], region, own_ids, context)
    except Unanswered:
        # The user has configured the seeds, so the failure of a seed says more than that of another server.
        if not answering:
            raise Unanswered(seeds.failures[infos[0].address]) from None
        raise
    presence = find_presence(context.polled)
    search = ServerSearch(
        seeds=infos,
        seed_answers=[info.answer for info in answering],
        previous=region.inventory.servers,
        own_ids=own_ids | server_identifiers(gossip),
        presence=presence,
        context=context,
    )
    inventory = replace(inventory, servers=search.run(gossip))
    now = context.clock()
    roster = next_roster(region.roster, inventory, infos[0], presence, now.wall)
    # A seed that leads elsewhere is a failure, but the known servers keep the roster up to date.
    inventory = replace(inventory, failure=seeds.conflicts.get(name, inventory.failure))
    return Region(inventory, roster, region.last_success if inventory.failure else now)


def _servers_besides_seeds(
    discovery: Discovery, region: str, seeds: Sequence[SeedInfo], context: RoundContext
) -> list[Agent]:
    """Return the known servers of a region that a round can ask after the seeds."""
    seed_addresses = {seed.address for seed in seeds}
    return [agent for _, agent in known_servers(discovery, region, context) if agent.address not in seed_addresses]


def _failure_of_own_seed(discovery: Discovery, region: str, seeds: SeedAnswers) -> Failure:
    """Return the failure of the first seed that is configured for a region, or else that of the first seed."""
    own = [seed for seed in discovery.seeds if seed.agent.region == region] or discovery.seeds
    return seeds.failures[own[0].agent.address]


def _best_inventory(
    candidates: Sequence[Agent], seed: SeedInfo, before: Region, own_ids: frozenset[str], context: RoundContext
) -> tuple[Sequence[Member], Inventory]:
    """Ask the candidates in turn, and return the gossip and the clients of the first one whose answer is current.

    If no answer is current, return the first answer. Raises Unanswered if there is no answer.
    """
    best: tuple[Sequence[Member], Inventory] | None = None
    failures = []
    polled_nodes = _stored_nodes(seed.region, own_ids, context)
    for agent in candidates:
        own_context = context if agent is candidates[-1] else context.with_half_the_time()
        cached = best[1].clients if best else before.inventory.clients
        try:
            with context.connect(agent) as wire:
                ask = partial(own_context.ask, wire)
                gossip = [member for member in ask(MEMBERS).members if member.region == seed.region]
                _require_own_cluster(gossip, own_ids)
                inventory = read_clients(ask, seed, gossip, cached, polled_nodes)
        except Unanswered as error:
            failures.append(error.failure.at(agent.address))
            continue
        # Every other server would send the same list, which is too long.
        is_too_large = inventory.failure is not None and inventory.failure.reason is FailureReason.TOO_LARGE
        if inventory.is_current or is_too_large:
            return gossip, inventory
        best = best or (gossip, inventory)
    if best is None:
        raise Unanswered(failures[0] if failures else _NO_SERVERS)
    return best


def _require_own_cluster(gossip: Sequence[Member], own_ids: frozenset[str]) -> None:
    """Raise Unanswered unless the gossip is that of the region. The address of a dead server may have been reused."""
    if not gossip:
        raise Unanswered(_NO_SERVERS)
    if own_ids and own_ids.isdisjoint(server_identifiers(gossip)):
        raise Unanswered(OTHER_CLUSTER)


def _stored_nodes(region: str, own_ids: frozenset[str], context: RoundContext) -> Nodes | None:
    """Return the list of nodes from the store of regions, if it is recent and came from a server with one of the IDs.

    The round then need not fetch the list again.
    """
    listing = context.find_nodes(region)
    if listing is None or context.clock().since(listing.answered) > context.max_age:
        return None
    if not listing.server.id or listing.server.id not in own_ids:
        return None
    # If another process now answers at the server's address, the cluster may have been rebuilt with other nodes.
    for snapshot in context.polled:
        if snapshot.agent.key == listing.server.agent and confirmed_id(snapshot) == listing.server.id:
            return listing.answer
    return None
