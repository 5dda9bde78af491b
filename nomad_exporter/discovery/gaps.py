"""Gaps: what discovery has not delivered, as verdicts for probes and as sentences for people."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict, cannot_reach, describe_failure, in_brackets
from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.discovery.clones import FormerAddress
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.inventory import Servers
from nomad_exporter.discovery.trust import TOKEN_REFUSALS, Refusal, refusal_remedy
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.mistakes import in_users_words
from nomad_exporter.nomad.models import Role
from nomad_exporter.output.reports.remedy import Remedy, nomad_command

NO_SEED_REMEDY = (
    "Discovery goes on through the servers that it knows, but would find nothing after a restart. Do not restart the "
    "exporter before you have started the seed or corrected its address."
)

CLONE_REMEDY = (
    "Ask whether the node's jobs have a place elsewhere (nomad-exporter check drain --agent NODE_ID), and make room "
    "after a no. Drain the node, and stop Nomad on these machines. On all but one, delete the folder client in "
    "data_dir. Then start Nomad on all of them, and make the node eligible again. Keep data_dir out of your machine "
    "images."
)

MAX_CANDIDATES = 10
"""The most candidates that a message names."""

_ADVICE = (
    "Start each server that should run, or add a new one, before you restart any other server. If the cluster has "
    "shrunk on purpose, follow the runbook NomadVotersMissing."
)


class Gap(NamedTuple):
    """Why discovery misses agents, or may miss them, and what to do about it."""

    message: str
    remedy: Remedy

    def __str__(self) -> str:
        return f"{self.message} {self.remedy}"


def find_gap(question: Question, discoveries: Iterable[Discovery], names: Collection[str] = ()) -> Verdict | None:
    """Return the verdict ``not_discovered`` if a gap prevents an answer to a question; None if there is no such gap.

    The question is about the agents with these ``names``. If there are no names, it is about the whole clusters.
    """
    for discovery in discoveries:
        gap = find_undiscovered(question, discovery) or _find_refusal(question, discovery, names)
        if gap:
            return gap
    return None


def find_undiscovered(question: Question, discovery: Discovery) -> Verdict | None:
    """Return the verdict ``not_discovered`` if a region of the cluster lacks the agents that the question needs."""
    needs_clients = question is not Question.QUORUM
    for region in discovery.regions.values():
        lacks_servers = not region.inventory.servers.by_name
        # A region may have no clients at all. Only a round without a failure shows that none are missing.
        lacks_clients = region.last_success is None
        if lacks_servers or (needs_clients and lacks_clients):
            failure = region.inventory.failure
            message = _describe_undiscovered(discovery.cluster, failure)
            remedy = Remedy(failure_remedy(failure)) if failure else None
            return Verdict(question, VerdictReason.NOT_DISCOVERED, message, remedy)
    return None


def _describe_undiscovered(cluster: str, failure: Failure | None) -> str:
    """Say why agents are not discovered. If the first connection fails, begin with the address to which it goes."""
    if failure and failure.place:
        cause = describe_failure(replace(failure, detail=failure.detail_without_place))
        if failure.is_unconnected:
            return cannot_reach(failure.place, cause)
        if failure.is_own:
            return f"Cannot query Nomad at {failure.place} ({cause})."
    return f"The agents of {cluster} have not been discovered yet{in_brackets(failure)}."


def _find_refusal(question: Question, discovery: Discovery, names: Collection[str]) -> Verdict | None:
    """Return the verdict ``not_discovered`` if the agents that the question needs are known, but are not polled."""
    if names:
        return _find_refused_agent(question, discovery, names) or _find_clone(question, discovery, names)
    return _find_refused_region(question, discovery)


def _find_refused_region(question: Question, discovery: Discovery) -> Verdict | None:
    """Return the verdict ``not_discovered`` if discovery refuses to contact every server of a region."""
    if not any(region.has_only_refused_servers for region in discovery.regions.values()):
        return None
    message = f"Every server of {discovery.cluster} is refused."
    remedy = Remedy(" ".join(map(str, find_refusals(discovery))))
    return Verdict(question, VerdictReason.NOT_DISCOVERED, message, remedy)


def _find_refused_agent(question: Question, discovery: Discovery, names: Collection[str]) -> Verdict | None:
    """Return the verdict ``not_discovered`` if discovery refuses to contact one of the agents in ``names``."""
    for agent, refusal in discovery.refused_agents:
        if agent.name in names and refusal not in TOKEN_REFUSALS:
            message = f"The agent {agent.name} of {discovery.cluster} is refused ({refusal})."
            remedy = in_users_words(refusal_remedy(refusal, agent.address), discovery.seeds[0].agent.origins)
            return Verdict(question, VerdictReason.NOT_DISCOVERED, message, Remedy(remedy))
    return None


def _find_clone(question: Question, discovery: Discovery, names: Collection[str]) -> Verdict | None:
    """Return the verdict ``not_discovered`` if one of ``names`` has left the roster because it is now a clone."""
    if question is Question.QUORUM:
        return None  # This question also comes with the names of monitored agents, and no clone is a voter.
    for region_name, region in discovery.regions.items():
        for clone in region.clones:
            name = discovery.agent_name(clone.name, region_name)
            if name in names:
                message = f"The agent {name} of {discovery.cluster} shares its node ID with another machine."
                return Verdict(question, VerdictReason.NOT_DISCOVERED, message, Remedy(CLONE_REMEDY))
    return None


def find_failures(discovery: Discovery) -> Iterator[Gap]:
    """Yield the failure of a discovery. Without one, yield the regions whose seeds fail, and the unknown seeds."""
    cluster = discovery.cluster
    failure = discovery.failure
    if failure:
        yield Gap(f"Discovery of {cluster} fails{in_brackets(failure)}.", Remedy(failure_remedy(failure)))
        return
    for region in discovery.regions_without_seed:
        failure = discovery.first_seed_failure(region)
        place = RegionKey(cluster, region).place
        yield Gap(f"No seed of {place} answers{in_brackets(failure)}.", Remedy(NO_SEED_REMEDY))
    for address, failure in discovery.failed_seeds.items():
        # Report a seed that never answered: it may be the only seed of its region.
        if address not in discovery.seed_infos:
            message = f"A seed of {cluster} has never answered{in_brackets(failure)}."
            yield Gap(message, Remedy(failure_remedy(failure)))


def find_refusals(discovery: Discovery) -> Iterator[Gap]:
    """Yield a gap for each reason and remedy of a refusal, with the first agents to which both apply."""
    for (refusal, remedy), agents in group_refused_agents(discovery).items():
        described = [_describe_agent(agent) for agent in agents]
        yield Gap(f"Refused in {discovery.cluster} ({refusal}): {format_list(described)}.", Remedy(remedy))


def group_refused_agents(discovery: Discovery) -> Mapping[tuple[Refusal, str], Sequence[DiscoveredAgent]]:
    """Return the agents that are not contacted or lack their token, by the reason and its remedy."""
    groups = defaultdict(list)
    for name, region in discovery.regions.items():
        for agent, refusal in discovery.refused_in(name):
            groups[refusal, region.remedy_for(refusal, agent.address)].append(agent)
    # Thousands of agents can share one remedy, so it is reworded once for each group.
    origins = discovery.seeds[0].agent.origins
    return {(refusal, in_users_words(remedy, origins)): agents for (refusal, remedy), agents in groups.items()}


def find_shared_ids(region: Region) -> Gap | None:
    """Return the gap of a region in which machines share a node ID, with the first of these machines; else None."""
    pairs = [_describe_clone(clone, region) for clone in region.clones]
    if not pairs:
        return None
    message = f"The servers list only one machine for each node ID, so discovery misses {format_list(pairs)}."
    return Gap(message, Remedy(CLONE_REMEDY))


def _describe_clone(clone: FormerAddress, region: Region) -> str:
    registered = region.roster[Role.CLIENT, clone.node_id]
    return f"{clone.name} at {clone.address} (same ID {clone.node_id} as {_describe_agent(registered)})"


def _describe_agent(agent: DiscoveredAgent) -> str:
    if agent.address is None:
        return agent.name
    return f"{agent.name} at {agent.address}"


def find_unnamed_servers(discoveries: Iterable[Discovery]) -> Iterator[tuple[RegionKey, Verdict]]:
    """Yield each region that lacks servers which are not monitored, with the verdict ``ready`` about these servers.

    No poll fails for such a server. So this gap is its only sign, both in the list of problems and in ``ready``.
    """
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            if region.inventory.servers.unnamed_count:
                key = RegionKey(discovery.cluster, name)
                message = _describe(key, region.inventory.servers)
                remedy = Remedy(_ADVICE, nomad_command("server members", region=name))
                yield key, Verdict(Question.READY, VerdictReason.NOT_DISCOVERED, message, remedy)


def _describe(region: RegionKey, servers: Servers) -> str:
    count = servers.unnamed_count
    alive = format_count(len(servers.alive_members), "alive server")
    shortage = f"The cluster {region.place} has {alive}, but its bootstrap_expect is {servers.expected}."
    if not servers.candidates:
        return f"{shortage} Gossip does not list {count} of the missing servers."
    names = format_list(sorted(servers.candidates), limit=MAX_CANDIDATES)
    return f"{shortage} It lacks {count} of {names}. Gossip does not tell a dead server from a replaced one."
