"""The fleet: the listed and the discovered agents together, and what keeps it from being the whole cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.trust import REFUSALS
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
    names, addresses, ids = {agent.name for agent in own}, {agent.address for agent in own}, set()
    for snapshot in polled:
        agent = snapshot.agent
        if agent.cluster == discovery.cluster and (answer := snapshot[SELF].answer):
            if agent.name in names:
                ids |= {answer.node_id, answer.name}
            elif agent.member == answer.name:
                ids.add(answer.node_id)

    def others(region: Region) -> Region:
        admitted = {
            found: outcome
            for found, outcome in region.admitted.items()
            for name in [outcome.name if isinstance(outcome, Agent) else found.name]
            if not (name in names or found.id in ids or (addresses and found.address in addresses))
        }
        return replace(region, admitted=admitted)

    return replace(discovery, regions={name: others(region) for name, region in discovery.regions.items()})


def whole_fleet(listed: Iterable[Agent], discoveries: Iterable[Discovery]) -> tuple[Agent, ...]:
    """Return the listed agents, then the discovered ones."""
    found = {agent.key: agent for discovery in discoveries for agent in discovery.agents}
    return *listed, *found.values()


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
            yield gap(f"Every server of {discovery.cluster} is refused.", " ".join(describe_refusals(discovery)))
    for found, refusal in discovery.refused if names else ():
        if found.name in names:
            yield gap(f"The agent {found.name} of {discovery.cluster} is refused.", REFUSALS[refusal])


def describe(discovery: Discovery) -> Iterator[str]:
    """Yield what people must know of a discovery: that it fails, and whom it refuses."""
    if failure := discovery.failure:
        yield f"Discovery of {discovery.cluster} fails{in_brackets(failure)}. {failure_remedy(failure)}"
    yield from describe_refusals(discovery)


def describe_refusals(discovery: Discovery) -> Iterator[str]:
    """Yield a line for each reason of a refusal, with the first agents."""
    refused = discovery.refused
    for refusal, text in REFUSALS.items():
        found = [each for each, reason in refused if reason is refusal]
        if names := [f"{each.name} at {each.address}" if each.address else each.name for each in found]:
            yield f"Refused in {discovery.cluster} ({refusal}): {format_list(names)}. {text}"
