"""The fleet: the listed and the discovered agents together, and what keeps it from being the whole cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.roster import Found
from nomad_exporter.discovery.trust import REFUSALS, Refusal
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.polling.snapshot import Snapshot
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict, format_list, in_brackets


def without_duplicates(discovery: Discovery, listed: Iterable[Agent], polled: Iterable[Snapshot]) -> Discovery:
    """Return the discovery without the agents that are ``listed`` by hand, and without the nodes of servers.

    An agent is recognised by its name, by its address, or by the IDs that it reported when it was ``polled``.
    """
    own = [agent for agent in listed if agent.cluster == discovery.cluster]
    names, addresses = {agent.name for agent in own}, {agent.address for agent in own}
    answers = [
        (each.agent, answer)
        for each in polled
        if each.agent.cluster == discovery.cluster and (answer := each[SELF].answer)
        if each.agent.name in names or each.agent.member == answer.name
    ]
    ids = {answer.node_id for _, answer in answers} | {answer.name for agent, answer in answers if agent.name in names}
    answered = {answer.name for _, answer in answers}

    def others(region: Region) -> Iterator[tuple[Found, Agent | Refusal]]:
        unknown = {each.name: each.address.host for each in region.servers if each.address and each.id not in answered}
        for found, outcome in region.admitted.items():
            agent = outcome if isinstance(outcome, Agent) else None
            # A node with the name of a server and another host is probably this server, whose first answer will tell.
            may_be_server = agent and unknown.get(found.own_name) not in (None, agent.address.host)
            if not (may_be_server or (agent or found).name in names or found.id in ids or found.address in addresses):
                yield found, outcome

    regions = {name: replace(region, admitted=dict(others(region))) for name, region in discovery.regions.items()}
    return replace(discovery, regions=regions)


def whole_fleet(listed: Iterable[Agent], discoveries: Collection[Discovery]) -> tuple[Agent, ...]:
    """Return the listed agents, then the discovered ones."""
    found = {agent.key: agent for discovery in discoveries for agent in discovery.agents}
    # Of a seed that is monitored, too, discovery has found the name in the certificate.
    seeds = {
        seed.agent: origin.seed.agent
        for discovery in discoveries
        for seed in discovery.seeds
        if (origin := discovery.origins.get(seed.agent.address))
    }
    return *(replace(agent, tls=seeds[agent].tls) if agent in seeds else agent for agent in listed), *found.values()


def find_gap(question: Question, discoveries: Iterable[Discovery], names: Collection[str] = ()) -> Verdict | None:
    """Return why a question cannot be answered for these clusters, or for their agents with these ``names``."""
    return next((gap for discovery in discoveries for gap in _gaps(question, discovery, names)), None)


def _gaps(question: Question, discovery: Discovery, names: Collection[str]) -> Iterator[Verdict]:
    def gap(message: str, remedy: str = "") -> Verdict:
        return Verdict(question, VerdictReason.NOT_DISCOVERED, message, remedy)

    for region in discovery.regions.values():
        failure = region.inventory.failure
        # The quorum needs only the servers.
        if not region.inventory.servers or not (region.succeeded or question is Question.QUORUM):
            message = f"The agents of {discovery.cluster} have not been discovered yet{in_brackets(failure)}."
            yield gap(message, failure_remedy(failure) if failure else "")
        elif not names and region.is_refused:
            yield gap(f"Every server of {discovery.cluster} is refused.", " ".join(_describe_refusals(discovery)))
    for found, refusal in discovery.refused if names else ():
        if found.name in names:
            yield gap(f"The agent {found.name} of {discovery.cluster} is refused.", REFUSALS[refusal])


def describe(discovery: Discovery) -> Iterator[str]:
    """Yield what people must know of a discovery: that it fails, and whom it refuses."""
    if failure := discovery.failure:
        yield f"Discovery of {discovery.cluster} fails{in_brackets(failure)}. {failure_remedy(failure)}"
    else:
        # It may be the only one of another region.
        for address, failed in discovery.failed_seeds.items():
            if address not in discovery.origins:
                yield f"A seed of {discovery.cluster} has never answered{in_brackets(failed)}."
    yield from _describe_refusals(discovery)


def _describe_refusals(discovery: Discovery) -> Iterator[str]:
    """Yield a line for each reason of a refusal, with the first agents."""
    refused = discovery.refused
    for refusal, text in REFUSALS.items():
        found = [each for each, reason in refused if reason is refusal]
        if names := [f"{each.name} at {each.address}" if each.address else each.name for each in found]:
            yield f"Refused in {discovery.cluster} ({refusal}): {format_list(names)}. {text}"
