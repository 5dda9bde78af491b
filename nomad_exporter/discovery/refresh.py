"""One round of discovery: asks the seeds of a cluster who they are, then one agent of each region for its inventory."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from nomad_exporter.discovery.cluster import Discovery, Region, region_names, with_admissions
from nomad_exporter.discovery.inventory import Inventory, read_inventory
from nomad_exporter.discovery.origin import MAX_SERVERS, Origin, find_origin, marks
from nomad_exporter.discovery.roster import next_roster
from nomad_exporter.discovery.round import Round, Unanswered
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import NODES, SELF
from nomad_exporter.nomad.sources.nodes import Nodes
from nomad_exporter.verdicts.view import is_unresponsive

_SEVERAL_CLUSTERS = Failure(
    FailureReason.DECODE,
    "the addresses belong to different Nomad clusters",
    remedy="Set another cluster for each of them.",
)


def refresh(before: Discovery, means: Round) -> Discovery:
    """Return the discovery after one more round. Whatever fails, nothing that was found is lost."""
    origins: dict[Address, Origin] = {}
    failures: dict[Address, Failure] = {}
    for seed in before.seeds:
        address = seed.agent.address
        known = before.origins.get(address)
        try:
            origins[address] = find_origin(seed, known, means.half())
        except Unanswered as error:
            failures[address] = _at(address, error.failure)
            origins |= {address: known} if known else {}
    regions = {}
    for name in region_names(before.seeds, origins.values()):
        own = [origin for origin in origins.values() if origin.region == name]
        region = before.regions.get(name, Region())
        try:
            regions[name] = _next_region(region, _best_inventory(region, own, failures, means), own[0], means)
        except Unanswered as error:
            regions[name] = replace(region, inventory=replace(region.inventory, failure=error.failure))
    return with_admissions(Discovery(before.seeds, origins, regions, failures), before)


def _at(address: Address, failure: Failure) -> Failure:
    return replace(failure, detail=f"{address}: {failure.detail}")


def _best_inventory(
    before: Region, origins: Sequence[Origin], failed: Mapping[Address, Failure], means: Round
) -> Inventory:
    """Return the first current inventory of a seed or of a known server, else the first one. Raises Unanswered."""
    peers = [origin.peers for origin in origins if origin.peers and origin.seed.agent.address not in failed]
    if any(peers[0].isdisjoint(other) for other in peers):
        raise Unanswered(_SEVERAL_CLUSTERS)
    best, failures, candidates = None, [], _candidates(before, origins)
    for agent in candidates:
        if agent.address in failed:
            failures.append(failed[agent.address])
            continue
        ask = means.ask if agent is candidates[-1] else means.half().ask
        try:
            with means.connect(agent) as wire:
                clients = (best or before.inventory).clients
                read = read_inventory(partial(ask, wire), origins[0], clients, _polled_nodes(before, means))
        except Unanswered as error:
            failures.append(_at(agent.address, error.failure))
            continue
        # Only the first seed can say that the cluster is a new one: another cluster must not answer for a dead one.
        ours = marks(before.inventory.servers) | origins[0].peers
        if agent is not candidates[0] and ours and ours.isdisjoint(marks(read.servers)):
            failures.append(_SEVERAL_CLUSTERS)
        elif read.is_current:
            return read
        else:
            best = best or read
    if best is None:
        raise Unanswered(failures[0] if failures else next(iter(failed.values())))
    return best


def _candidates(region: Region, origins: Sequence[Origin]) -> list[Agent]:
    """Return whom to ask: the seeds, then the servers that were admitted before, the living ones first."""
    seeds = {origin.seed.agent.address: origin.seed.agent for origin in origins}
    found = sorted(region.servers, key=lambda each: not each.is_alive)
    servers = [
        agent for each in found if isinstance(agent := region.admitted.get(each), Agent) and agent.address not in seeds
    ]
    return [*seeds.values(), *servers[:MAX_SERVERS]]


def _next_region(before: Region, inventory: Inventory, origin: Origin, means: Round) -> Region:
    now, silent = means.clock(), {each.agent.address for each in means.polled if is_unresponsive(each)}
    roster = next_roster(before.roster, inventory, origin, silent, now.wall)
    return Region(inventory, roster, before.succeeded if inventory.failure else now)


def _polled_nodes(region: Region, means: Round) -> Nodes | None:
    """Return the list of nodes for which a server of the region was polled anyway, if it is recent."""
    ids = {server.id for server in region.inventory.servers}
    for snapshot in means.polled:
        answer, nodes = snapshot[SELF].answer, snapshot[NODES]
        if answer and answer.member and answer.member.id in ids and nodes.age(means.clock()) <= means.max_age:
            return nodes.answer
    return None
