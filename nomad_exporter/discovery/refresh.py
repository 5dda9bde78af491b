"""One round of discovery: ask the seeds of a cluster who they are, then ask each region for its inventory."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.discovery.client_search import read_clients
from nomad_exporter.discovery.client_token import ClientToken, review_token
from nomad_exporter.discovery.clones import check_former_addresses, find_moves
from nomad_exporter.discovery.cluster import Discovery, Region, region_names, with_admissions, without_selection
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.inventory import Clients, Inventory, Servers
from nomad_exporter.discovery.presence import Presence, find_presence
from nomad_exporter.discovery.roster import next_roster, with_lost_addresses, with_times_found
from nomad_exporter.discovery.round import MAX_SERVERS, Ask, DiscoveryError, RoundContext
from nomad_exporter.discovery.seed_addresses import SeedAddressSearch
from nomad_exporter.discovery.seeds import SeedInfo, ask_seed, server_identifiers
from nomad_exporter.discovery.server_search import ServerSearch
from nomad_exporter.discovery.trust import has_token_of_clients
from nomad_exporter.nodes.judge.conditions import MISSING
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.agent import Address, Agent, Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Member, Role
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.regions.lists import confirmed_id

_NO_SERVERS = Failure(FailureReason.DECODE, "gossip has no server of the region")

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


class _AgentReport(NamedTuple):
    """What one agent has reported about its region."""

    gossip: Sequence[Member]
    inventory: Inventory
    """The clients. The servers are still missing, because they are not taken from one agent alone."""
    agent: Agent
    token: Secret | None
    """The token that the agent has accepted."""


def refresh(before: Discovery, context: RoundContext) -> Discovery:
    """Return the discovery after one more round. If a region cannot be read, it keeps the agents that it had."""
    answers = _ask_seeds(before, context)
    regions = {}
    for name in region_names(before.seeds, answers.infos.values()):
        region = _still_valid_region(before, name, answers)
        try:
            regions[name] = _next_region(before, name, region, answers, context)
        except DiscoveryError as error:
            # If a seed leads to another cluster, report that. It is the likely cause of any other failure.
            failure = answers.conflicts.get(name, error.failure)
            # If a dead server is back and no other server responds, the next round can succeed only with its token.
            roster = with_lost_addresses(region.roster, region.inventory.servers, find_presence(context.polled))
            regions[name] = replace(region, inventory=replace(region.inventory, failure=failure), roster=roster)
    rebuilds = before.rebuilds + len(answers.rebuilt_regions)
    after = Discovery(before.seeds, answers.infos, regions, answers.failures, rebuilds)
    return with_admissions(after, before)


def _still_valid_region(before: Discovery, name: str, answers: SeedAnswers) -> Region:
    """Return what was known of a region, without the parts that a reload or the seeds' answers have made invalid."""
    if not answers.infos_of(name):
        # No seed leads to this region, or its seed now leads elsewhere. Without a seed, its agents have no settings.
        return Region()
    region = before.regions.get(name, Region())
    if region.has_outdated_selection:
        # If this round fails, a client that the new filter excludes must not go on receiving the token.
        region = without_selection(region)
    if name in answers.rebuilt_regions:
        # The indexes of a new cluster start again, so they say nothing about the cached list of nodes.
        # A token can have other rights there, too.
        return replace(region, inventory=replace(region.inventory, clients=Clients(), client_token=ClientToken()))
    return region


def _next_region(before: Discovery, name: str, region: Region, answers: SeedAnswers, context: RoundContext) -> Region:
    """Return a region with a new inventory and a new roster. Raises DiscoveryError if no agent reports its servers."""
    _require_usable_seed(before, name, region, answers)
    presence = find_presence(context.polled)
    inventory = _read_inventory(before, name, region, answers, presence, context)
    presence = presence.without_taken(inventory.clients.nodes)
    now = context.clock()
    first_seed = answers.infos_of(name)[0]
    nodes = context.find_nodes(name)
    skew = nodes.skew_at(now) if nodes else 0
    roster = next_roster(region.roster, inventory, first_seed, presence, now.wall + skew)
    # A seed that leads to another cluster fails the round. The failure is added only after the roster is built,
    # because the inventory from the known servers is still good enough to show which agents are gone.
    if name in answers.conflicts:
        inventory = replace(inventory, failure=answers.conflicts[name])
    last_success = region.last_success if inventory.failure else now
    former_addresses = region.former_addresses
    if inventory.clients.may_have_moved(region.inventory.clients):
        former_addresses = (*find_moves(region.roster, roster, presence, now), *former_addresses)
    grant = inventory.client_token.grant
    former_addresses = check_former_addresses(former_addresses, roster, first_seed, grant, context)
    removed = _find_removed_selection(region, inventory.clients, nodes.judgement) if nodes else frozenset()
    return Region(inventory, roster, last_success, former_addresses=former_addresses, removed_selection=removed)


def _find_removed_selection(before: Region, clients: Clients, nodes: JudgedNodes) -> frozenset[str]:
    """Return the IDs of the missing ``nodes`` that were selected ``before``, and are no longer among the clients."""
    selected = frozenset(filter(before.selects, (judged.node.id for judged in nodes.with_condition(*MISSING))))
    if not selected:
        return selected
    return selected.difference(node.id for node in clients.nodes)


def _require_usable_seed(before: Discovery, name: str, region: Region, answers: SeedAnswers) -> None:
    """Raise DiscoveryError if no seed has ever answered for a region, or if it is not clear which cluster is meant."""
    if not answers.infos_of(name):
        configured_for_region = [seed for seed in before.seeds if seed.agent.region == name]
        seeds = configured_for_region or before.seeds
        raise DiscoveryError(answers.failures[seeds[0].agent.address])
    if name in answers.conflicts and not region.server_ids:
        # The seeds lead to different clusters, and no known server shows which of them is meant.
        raise DiscoveryError(answers.conflicts[name])


def _read_inventory(
    before: Discovery, name: str, region: Region, answers: SeedAnswers, presence: Presence, context: RoundContext
) -> Inventory:
    """Read the clients of a region from one agent, and then search for its servers. Raises DiscoveryError."""
    seeds = answers.infos_of(name)
    answering_seeds = answers.answering_seeds(name)
    known_ids = region.server_ids
    for seed in answering_seeds:
        known_ids |= seed.server_ids

    candidates = _agents_to_ask(before, name, answers, context)
    try:
        report = _best_report(candidates, seeds[0], region.inventory.clients, known_ids, context)
    except DiscoveryError:
        if not answering_seeds:
            # The user has configured the seed, so its failure says more than the failure of a discovered server.
            raise DiscoveryError(answers.failures[seeds[0].address]) from None
        raise

    search = ServerSearch(
        seeds=seeds,
        seed_answers=[seed.answer for seed in answering_seeds],
        previous=region.inventory.servers,
        known_ids=known_ids | server_identifiers(report.gossip),
        presence=presence,
        context=context,
    )
    servers = with_times_found(search.run(report.gossip), region.inventory.servers, region.roster)
    client_token = region.inventory.client_token
    if report.token and has_token_of_clients(report.agent, seeds[0].seed):
        agents = _agents_for_test(report.agent, seeds, servers)
        client_token = review_token(client_token, report.token, agents, context.with_half_the_time())
    inventory = replace(report.inventory, servers=servers, client_token=client_token)
    at_seeds = SeedAddressSearch(
        seeds=seeds,
        failed_seeds=answers.failures,
        inventory=inventory,
        previous=region.inventory,
        presence=presence,
        context=context,
    )
    return at_seeds.run()


def _agents_to_ask(before: Discovery, name: str, answers: SeedAnswers, context: RoundContext) -> list[Agent]:
    """Return the seeds that have just answered for a region, and then its known servers that are no seeds."""
    agents = [info.seed.agent for info in answers.answering_seeds(name)]
    seed_addresses = {info.address for info in answers.infos_of(name)}
    for _, agent in known_servers(before, name, context):
        if agent.address not in seed_addresses:
            agents.append(agent)
    return agents


def _best_report(
    candidates: Sequence[Agent], seed: SeedInfo, cached: Clients, known_ids: frozenset[str], context: RoundContext
) -> _AgentReport:
    """Ask the candidates in turn, and return the first report whose inventory is current.

    If no inventory is current, return the first report. Raises DiscoveryError if no candidate answers.
    """
    first_report = None
    failures = []
    stored_nodes = _stored_nodes(seed.region, known_ids, context)
    for agent in candidates:
        # A candidate that hangs must leave time for the candidates after it.
        is_last = agent is candidates[-1]
        agent_context = context if is_last else context.with_half_the_time()
        try:
            with context.connect(agent) as transport:
                ask: Ask = partial(agent_context.ask, transport)
                gossip = [member for member in ask(MEMBERS.poll).members if member.region == seed.region]
                _require_known_cluster(gossip, known_ids)
                token = transport.token
                inventory = read_clients(ask, seed, gossip, cached, stored_nodes)
        except DiscoveryError as error:
            failures.append(error.failure.at(agent.address))
            continue
        # If the list of nodes is too long, every other server would send the same list.
        is_too_large = inventory.failure is not None and inventory.failure.reason is FailureReason.TOO_LARGE
        if inventory.is_current or is_too_large:
            return _AgentReport(gossip, inventory, agent, token)
        if first_report is None:
            first_report = _AgentReport(gossip, inventory, agent, token)
            cached = inventory.clients  # The next candidate need not send again what this candidate has sent.
    if first_report:
        return first_report
    if failures:
        raise DiscoveryError(failures[0])
    raise DiscoveryError(_NO_SERVERS)


def _agents_for_test(reporter: Agent, seeds: Sequence[SeedInfo], servers: Servers) -> list[Agent]:
    """Return the agents that may test the token that ``reporter`` has accepted, in the order in which to ask."""
    addresses = [server.address for server in servers.by_name.values() if server.member.status == "alive"]
    admissions = [seeds[0].admit(Role.SERVER, address) for address in addresses if address != reporter.address]
    others = [agent for agent in admissions if isinstance(agent, Agent)][:MAX_SERVERS]
    # The test of a good identity ends in a denial, after which a client turns to another server that may be dead.
    is_client = any(seed.address == reporter.address and seed.answer.member is None for seed in seeds)
    if is_client:
        return [*others, reporter]
    return [reporter, *others]


def _require_known_cluster(gossip: Sequence[Member], known_ids: frozenset[str]) -> None:
    """Raise DiscoveryError unless gossip has a server with one of ``known_ids``, or any server if no ID is known."""
    if not gossip:
        raise DiscoveryError(_NO_SERVERS)
    # Another cluster may have reused the address of a dead server.
    if known_ids and known_ids.isdisjoint(server_identifiers(gossip)):
        raise DiscoveryError(OTHER_CLUSTER)


def _stored_nodes(region: str, known_ids: frozenset[str], context: RoundContext) -> Nodes | None:
    """Return the list of nodes from the store of regions, so that the round need not fetch the list again.

    Return None unless the list is recent and came from a server with one of ``known_ids``.
    """
    listing = context.find_nodes(region)
    if listing is None or context.clock().since(listing.answered) > context.max_age:
        return None
    if not listing.server.id or listing.server.id not in known_ids:
        return None
    # If another process now answers at the server's address, the cluster may have been rebuilt with other nodes.
    for snapshot in context.polled:
        if snapshot.agent.key == listing.server.agent and confirmed_id(snapshot) == listing.server.id:
            return listing.answer
    return None


def _ask_seeds(before: Discovery, context: RoundContext) -> SeedAnswers:
    """Ask each seed. Accept an answer if it is about the known cluster, or about a cluster that has replaced it.

    A cluster is its set of servers. The address of a seed can be reused or redirected. So if a seed knows none of these
    servers, discovery follows the seed only when none of the known servers answers any more.
    """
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
