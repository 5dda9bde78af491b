"""The log of discovery: one line for each kind of change between two rounds."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from nomad_exporter.base import logs
from nomad_exporter.base.text import name_agents
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import NO_SEED_REMEDY
from nomad_exporter.discovery.plain_http import PLAIN_HTTP_REMEDY, agents_with_exposed_credentials
from nomad_exporter.discovery.trust import REFUSALS
from nomad_exporter.nomad.failures import failure_remedy

_REBUILT_REMEDY = (
    "None if the cluster was rebuilt. Otherwise all verdicts are now about the wrong cluster: correct the address of "
    "the seed, then restart the exporter."
)

_log = logs.get_logger(__name__)


class _Line(NamedTuple):
    level: int
    message: str
    fields: Mapping[str, Any] = {}


def log_discoveries(before: Iterable[Discovery], after: Iterable[Discovery]) -> None:
    """Log what has changed between the discoveries of each cluster."""
    known = {discovery.cluster: discovery for discovery in before}
    for new in after:
        old = known.get(new.cluster, Discovery(new.seeds))
        for line in (*_about_failures(old, new), *_about_seeds(old, new), *_about_agents(old, new)):
            _log.log(line.level, line.message, nomad_cluster=new.cluster, **line.fields)


def _about_failures(old: Discovery, new: Discovery) -> Iterator[_Line]:
    failure = new.failure
    if failure and (old.failure is None or old.failure.reason is not failure.reason):
        fields = {"reason": failure.reason, "detail": failure.detail, "remedy": failure_remedy(failure)}
        yield _Line(logging.WARNING, "discovery failed", fields)
    if old.failure and not failure and all(region.last_success for region in new.regions.values()):
        yield _Line(logging.INFO, "discovery recovered")


def _about_seeds(old: Discovery, new: Discovery) -> Iterator[_Line]:
    if new.rebuilds > old.rebuilds:
        yield _Line(logging.WARNING, "no known server answers, following new servers", {"remedy": _REBUILT_REMEDY})
    for region in new.regions_without_seed:
        if region not in old.regions_without_seed:
            failure = new.failed_seeds[new.seeds_of(region)[0].address]
            fields = {"nomad_region": region, "detail": failure.detail, "remedy": NO_SEED_REMEDY}
            yield _Line(logging.WARNING, "no seed answers", fields)
    for region in old.regions_without_seed:
        if new.count_answering_seeds(region):
            yield _Line(logging.INFO, "a seed answers again", {"nomad_region": region})


def _about_agents(old: Discovery, new: Discovery) -> Iterator[_Line]:
    old_names = {agent.name for agent in old.agents}
    new_names = {agent.name for agent in new.agents}
    if found := new_names - old_names:
        yield _Line(logging.INFO, "agents found", name_agents(sorted(found)))
    if gone := old_names - new_names:
        yield _Line(logging.INFO, "agents gone", name_agents(sorted(gone)))
    exposed = agents_with_exposed_credentials(new)
    if exposed and not agents_with_exposed_credentials(old):
        fields = {**name_agents(sorted(exposed)), "remedy": PLAIN_HTTP_REMEDY}
        yield _Line(logging.WARNING, "token or password is sent to discovered agents over plain HTTP", fields)
    newly_refused = _refusals(new) - _refusals(old)
    for refusal, remedy in REFUSALS.items():
        if names := sorted(name for name, reason in newly_refused if reason == refusal):
            yield _Line(logging.WARNING, "agents refused", {**name_agents(names), "reason": refusal, "remedy": remedy})


def _refusals(discovery: Discovery) -> set[tuple[str, str]]:
    return {(agent.name, refusal) for agent, refusal in discovery.refused}
