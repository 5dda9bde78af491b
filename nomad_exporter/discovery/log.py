"""The log of discovery: one line for each kind of change between two rounds."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from nomad_exporter.base import logs
from nomad_exporter.base.text import name_agents
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.gaps import NO_SEED_REMEDY, find_shared_ids, group_refused_agents
from nomad_exporter.discovery.trust import Refusal, refusal_remedy
from nomad_exporter.nomad.failures import failure_remedy

_REBUILT_REMEDY = (
    "None if the cluster was rebuilt. Otherwise all verdicts are now about the wrong cluster: correct the address of "
    "the seed, then restart the exporter."
)

_UNTESTED_REMEDY = (
    "Clients keep the last token that has passed, if there is one, so do not delete an old token yet. "
    f"{refusal_remedy(Refusal.TOKEN_UNTESTED, None)}"
)

_log = logs.get_logger(__name__)

PLAIN_HTTP_REMEDY = "Enable tls.http on the agents. Until then, everybody on the network path can read the token."


class _Line(NamedTuple):
    """A line to log."""

    level: int
    message: str
    fields: Mapping[str, Any] = {}


def log_discoveries(before: Iterable[Discovery], after: Iterable[Discovery]) -> None:
    """Log what has changed between the old and the new discovery of each cluster."""
    old_by_cluster = {discovery.cluster: discovery for discovery in before}
    for new in after:
        old = old_by_cluster.get(new.cluster, Discovery(new.seeds))
        for find_lines in _LINE_FINDERS:
            for line in find_lines(old, new):
                _log.log(line.level, line.message, nomad_cluster=new.cluster, **line.fields)


def _failure_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line if discovery begins to fail, fails for another reason, or recovers."""
    failure = new.failure
    if failure and (old.failure is None or old.failure.reason is not failure.reason):
        fields = {"reason": failure.reason, "detail": failure.detail, "remedy": failure_remedy(failure)}
        yield _Line(logging.WARNING, "discovery failed", fields)
    if old.failure and not failure and all(region.last_success for region in new.regions.values()):
        yield _Line(logging.INFO, "discovery recovered")


def _seed_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line if a seed leads to new servers, if all seeds of a region fail, or if a seed answers again."""
    if new.rebuilds > old.rebuilds:
        yield _Line(logging.WARNING, "no known server answers, following new servers", {"remedy": _REBUILT_REMEDY})
    for region in new.regions_without_seed:
        if region not in old.regions_without_seed:
            failure = new.first_seed_failure(region)
            fields = {"nomad_region": region, "detail": failure.detail, "remedy": NO_SEED_REMEDY}
            yield _Line(logging.WARNING, "no seed answers", fields)
    for region in old.regions_without_seed:
        if new.count_answering_seeds(region) > 0:
            yield _Line(logging.INFO, "a seed answers again", {"nomad_region": region})


def _agent_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line for the agents that are newly polled, and a line for the agents that are no longer polled."""
    old_names = {agent.name for agent in old.agents}
    new_names = {agent.name for agent in new.agents}
    found = sorted(new_names - old_names)
    if found:
        yield _Line(logging.INFO, "agents found", name_agents(found))
    gone = sorted(old_names - new_names)
    if gone:
        yield _Line(logging.INFO, "agents gone", name_agents(gone))


def _plain_http_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line when the first agents receive a token over plain HTTP."""
    exposed = agents_with_exposed_token(new)
    if exposed and not agents_with_exposed_token(old):
        fields = {**name_agents(sorted(exposed)), "remedy": PLAIN_HTTP_REMEDY}
        yield _Line(logging.WARNING, "token is sent to discovered agents over plain HTTP", fields)


def _token_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line for each region in which the test of the token begins to fail."""
    for name, region in new.regions.items():
        failure = region.inventory.client_token.failure
        old_failure = old.regions.get(name, Region()).inventory.client_token.failure
        if failure and not old_failure:
            fields = {"nomad_region": name, "detail": failure.detail, "remedy": _UNTESTED_REMEDY}
            yield _Line(logging.WARNING, "cannot test the token for clients", fields)


def _refusal_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line for each reason for which agents are newly refused."""
    refused_before = {(agent.name, refusal) for agent, refusal in old.refused_agents}
    for (refusal, remedy), agents in group_refused_agents(new).items():
        names = sorted(agent.name for agent in agents if (agent.name, refusal) not in refused_before)
        if names:
            fields = {**name_agents(names), "reason": refusal, "remedy": remedy}
            yield _Line(logging.WARNING, "agents refused", fields)


def _clone_lines(old: Discovery, new: Discovery) -> Iterator[_Line]:
    """Yield a line for each region in which a node ID is newly found to be shared."""
    known_ids = {clone.node_id for region in old.regions.values() for clone in region.clones}
    for name, region in new.regions.items():
        gap = find_shared_ids(region)
        if gap and any(clone.node_id not in known_ids for clone in region.clones):
            fields = {"nomad_region": name, "detail": gap.message, "remedy": gap.remedy.advice}
            yield _Line(logging.WARNING, "machines share a node ID", fields)


_LINE_FINDERS = (
    _failure_lines,
    _seed_lines,
    _agent_lines,
    _plain_http_lines,
    _token_lines,
    _refusal_lines,
    _clone_lines,
)


def agents_with_exposed_token(discovery: Discovery) -> list[str]:
    """Return the names of the agents that receive a token over plain HTTP although the seed looks safe.

    A seed looks safe if it is an https load balancer, or an agent on this machine. For any other seed with plain HTTP,
    the configuration has already warned.
    """
    seed_addresses = [seed.agent.address for seed in discovery.seeds]
    has_https_seed = any(address.scheme == "https" for address in seed_addresses)
    has_only_local_seeds = all(address.is_local for address in seed_addresses)
    names = []
    for agent in discovery.agents:
        if agent.address.scheme != "http" or not agent.credentials.has_token:
            continue
        if has_https_seed or (has_only_local_seeds and not agent.address.is_local):
            names.append(agent.name)
    return names
