"""Gaps: what discovery has not delivered, as verdicts for probes and as sentences for people."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import partial

from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.trust import REFUSALS, Refusal
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict, in_brackets

NO_SEED_REMEDY = (
    "Discovery goes on through the servers that it knows, but would find nothing after a restart. Do not restart the "
    "exporter before you have started the seed or corrected its address."
)


def find_gap(question: Question, discoveries: Iterable[Discovery], names: Collection[str] = ()) -> Verdict | None:
    """Return why a question cannot be answered for these clusters, or for their agents with these ``names``."""
    gaps = (find_undiscovered(question, each) or _find_refusal(question, each, names) for each in discoveries)
    return next(filter(None, gaps), None)


def find_undiscovered(question: Question, discovery: Discovery) -> Verdict | None:
    """Return the verdict ``not_discovered`` if a region of the cluster lacks the agents that the question needs."""
    needs_clients = question is not Question.QUORUM
    for region in discovery.regions.values():
        if not region.inventory.servers.by_name or (needs_clients and not region.last_success):
            failure = region.inventory.failure
            message = f"The agents of {discovery.cluster} have not been discovered yet{in_brackets(failure)}."
            return Verdict(question, VerdictReason.NOT_DISCOVERED, message, failure_remedy(failure))
    return None


def _find_refusal(question: Question, discovery: Discovery, names: Collection[str]) -> Verdict | None:
    """Return the verdict ``not_discovered`` if discovery refuses to poll one of the agents in ``names``.

    If ``names`` is empty, return that verdict if discovery has refused every server of a region.
    """
    gap = partial(Verdict, question, VerdictReason.NOT_DISCOVERED)
    if not names:
        if any(region.has_only_refused_servers for region in discovery.regions.values()):
            return gap(f"Every server of {discovery.cluster} is refused.", " ".join(_describe_refusals(discovery)))
        return None
    for region_name, region in discovery.regions.items():
        for agent, outcome in region.admissions.items():
            if isinstance(outcome, Refusal) and (name := discovery.agent_name(agent.name, region_name)) in names:
                return gap(f"The agent {name} of {discovery.cluster} is refused.", REFUSALS[outcome])
    return None


def describe_gaps(discovery: Discovery) -> Iterator[str]:
    """Yield what people must know about a discovery: that it fails, that seeds fail, and which agents it refuses."""
    if failure := discovery.failure:
        yield f"Discovery of {discovery.cluster} fails{in_brackets(failure)}. {failure_remedy(failure)}"
    else:
        yield from _describe_seeds(discovery)
    yield from _describe_refusals(discovery)


def _describe_seeds(discovery: Discovery) -> Iterator[str]:
    for region in discovery.regions_without_seed:
        failure = discovery.failed_seeds[discovery.seeds_of(region)[0].address]
        yield f"No seed of {discovery.cluster}/{region} answers{in_brackets(failure)}. {NO_SEED_REMEDY}"
    for address, failure in discovery.failed_seeds.items():
        # Report a seed that never answered: it may be the only seed of its region.
        if address not in discovery.seed_infos:
            yield f"A seed of {discovery.cluster} has never answered{in_brackets(failure)}."


def _describe_refusals(discovery: Discovery) -> Iterator[str]:
    """Yield a line for each reason of a refusal, with the first agents that are refused for it."""
    refused = discovery.refused
    for refusal, remedy in REFUSALS.items():
        agents = [agent for agent, reason in refused if reason is refusal]
        names = [f"{agent.name} at {agent.address}" if agent.address else agent.name for agent in agents]
        if names:
            yield f"Refused in {discovery.cluster} ({refusal}): {format_list(names)}. {remedy}"
