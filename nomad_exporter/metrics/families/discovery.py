"""Families about discovery: of the agents by the exporter, and of their telemetry by Prometheus."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.targets import target_address
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.metrics.family import Family, Samples, counts, one
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.nodes import DOWN

DISCOVERED_STATES = ("polled", "filtered", "refused", "retired")


def _of_regions(name: str, help: str, value: Callable[[Region], Samples], *labels: str) -> Family[Discovery]:
    def samples(discovery: Discovery) -> Samples:
        regions = discovery.regions.items()
        return [
            ((discovery.cluster, of, *values), number) for of, region in regions for values, number in value(region)
        ]

    names = ("nomad_cluster", "nomad_region", *labels)
    return Family(f"nomad_exporter_discovery_{name}", help, "discovery", samples, names)


def _refusals(region: Region) -> list[Refusal]:
    return [outcome for outcome in region.admissions.values() if isinstance(outcome, Refusal)]


def _agents(region: Region) -> Samples:
    nodes = region.inventory.clients.nodes
    refused = len(_refusals(region))
    filtered = sum(not found.is_selected for found in region.roster.values())
    retired = sum(node.status == DOWN and (Role.CLIENT, node.id) not in region.roster for node in nodes)
    numbers = (len(region.admissions) - refused, filtered, refused, retired)
    return [((state,), number) for state, number in zip(DISCOVERED_STATES, numbers, strict=True)]


def _answering_seeds(discovery: Discovery) -> Samples:
    has_asked = bool(discovery.seed_infos or discovery.failed_seeds)
    regions = discovery.regions if has_asked else ()
    return [((discovery.cluster, region), discovery.count_answering_seeds(region)) for region in regions]


DISCOVERY: tuple[Family[Discovery], ...] = (
    _of_regions(
        "failing",
        "Whether the last discovery failed, with the reason; absent if it succeeded.",
        lambda region: [((failure.reason,), 1)] if (failure := region.inventory.failure) else (),
        "reason",
    ),
    _of_regions(
        "last_success_timestamp_seconds",
        "Time of the last successful discovery; absent before the first.",
        lambda region: one(region.last_success.wall if region.last_success else None),
    ),
    Family(
        "nomad_exporter_discovery_answering_seeds",
        "Seeds that answered for this region in the last discovery; a start needs at least one.",
        "discovery",
        _answering_seeds,
        ("nomad_cluster", "nomad_region"),
    ),
    _of_regions("agents", "Discovered agents by what the exporter does with them.", _agents, "state"),
    _of_regions(
        "refused_agents",
        "Discovered agents that are never contacted, by reason.",
        lambda region: counts(_refusals(region), Refusal),
        "reason",
    ),
)

OMITTED_TARGETS: Family[Sequence[Snapshot]] = Family(
    "nomad_exporter_sd_omitted_agents",
    "Agents left out of /sd, as no address for Prometheus is known; absent if there are none.",
    "discovery",
    lambda fleet: one(sum(target_address(snapshot) is None and snapshot.is_polled for snapshot in fleet) or None),
)
