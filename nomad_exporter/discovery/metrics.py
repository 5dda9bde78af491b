"""Families about discovery: how the exporter finds agents, and which agents Prometheus cannot find through ``/sd``."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterator, Sequence

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import truncate
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.targets import target_address
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nodes.read.node import DOWN
from nomad_exporter.nomad.models import Role
from nomad_exporter.output.metrics.family import Family, Samples, counts, one
from nomad_exporter.output.metrics.formats import Section
from nomad_exporter.output.metrics.lines import Sections

DISCOVERED_STATES = ("polled", "filtered", "refused", "retired")
"""The values of the label ``state``."""

MAX_FILTER_LENGTH = 200
"""How many characters of a filter its label shows. A filter may list hundreds of names."""


def _per_region(name: str, help: str, samples_of: Callable[[Region], Samples], *labels: str) -> Family[Discovery]:
    """Return a family with the samples of every region. The cluster and the region come before the other ``labels``."""

    def samples(discovery: Discovery) -> Samples:
        all_samples = []
        for region_name, region in discovery.regions.items():
            for label_values, value in samples_of(region):
                all_samples.append(((discovery.cluster, region_name, *label_values), value))
        return all_samples

    label_names = ("nomad_cluster", "nomad_region", *labels)
    return Family(f"nomad_exporter_discovery_{name}", help, "discovery", samples, label_names)


def _failing(region: Region) -> Samples:
    failure = region.inventory.failure
    if failure is None:
        return ()
    return [((failure.reason,), 1)]


def _last_success(region: Region) -> Samples:
    if region.last_success is None:
        return ()
    return one(region.last_success.wall)


def _agents_by_state(region: Region) -> Samples:
    refused = len(region.refusals)
    down_nodes = [node for node in region.inventory.clients.nodes if node.status == DOWN]
    numbers = {
        "polled": len(region.admissions) - refused,
        "filtered": sum(1 for agent in region.roster.values() if not agent.is_selected),
        "refused": refused,
        "retired": sum(1 for node in down_nodes if (Role.CLIENT, node.id) not in region.roster),
    }
    return [((state,), numbers[state]) for state in DISCOVERED_STATES]


def _clients_by_selection(region: Region) -> Samples:
    clients = region.inventory.clients
    if clients.filter is None:
        return ()
    # The roster keeps a dead client only if it is selected, so the rosters of two exporters would not add up.
    running = [node.id for node in clients.nodes if node.status != DOWN]
    selected = len(clients.selected.intersection(running))
    label = filter_label(clients.filter)
    return [((label, "true"), selected), ((label, "false"), len(running) - selected)]


def filter_label(expression: str) -> str:
    """Return a filter, or the beginning of a long filter with a checksum that tells it from similar filters."""
    if len(expression) <= MAX_FILTER_LENGTH:
        return expression
    return f"{truncate(expression, MAX_FILTER_LENGTH)} {zlib.crc32(expression.encode()):08x}"


def _answering_seeds(discovery: Discovery) -> Samples:
    has_asked_seeds = bool(discovery.seed_infos or discovery.failed_seeds)
    if not has_asked_seeds:
        return ()
    return [((discovery.cluster, region), discovery.count_answering_seeds(region)) for region in discovery.regions]


DISCOVERY: tuple[Family[Discovery], ...] = (
    _per_region(
        "failing",
        "Whether the last discovery failed, with the reason; absent if it succeeded.",
        _failing,
        "reason",
    ),
    _per_region(
        "last_success_timestamp_seconds",
        "Time of the last successful discovery; absent before the first.",
        _last_success,
    ),
    Family(
        "nomad_exporter_discovery_answering_seeds",
        "Seeds that answered in the last discovery; at 0, a restarted exporter would find no agent.",
        "discovery",
        _answering_seeds,
        ("nomad_cluster", "nomad_region"),
    ),
    _per_region("agents", "Discovered agents by what the exporter does with them.", _agents_by_state, "state"),
    _per_region(
        "clients",
        "Clients whose nodes are not down, by whether the exporter's filter selects them.",
        _clients_by_selection,
        "filter",
        "selected",
    ),
    _per_region(
        "refused_agents",
        "Discovered agents that are not contacted, or are polled without their token, by reason.",
        lambda region: counts(region.refusals, Refusal),
        "reason",
    ),
)

OMITTED_TARGETS: Family[int] = Family(
    "nomad_exporter_sd_omitted_agents",
    "Agents left out of /sd, as no address for Prometheus is known; absent if there are none.",
    "discovery",
    lambda omitted: one(omitted or None),
)


def discovery_sections(
    discoveries: Sequence[Discovery], fleet: Sequence[Snapshot], sections: Sections
) -> Iterator[Section]:
    """Yield the series about discovery. ``fleet`` must have all agents."""
    for family in DISCOVERY:
        yield sections.render(family, discoveries)
    omitted = sum(1 for snapshot in fleet if target_address(snapshot) is None and snapshot.is_polled)
    yield sections.render(OMITTED_TARGETS, [omitted])
