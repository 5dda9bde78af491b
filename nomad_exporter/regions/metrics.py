"""The metrics of a region list, such as the nodes of a region: rendered for each answer, and joined at a scrape."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain
from typing import Any, Generic, TypeVar

from nomad_exporter.agents.budget import ValueBudget
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.metrics.family import Family, Samples, T, with_leading_labels
from nomad_exporter.output.metrics.formats import Labels, Section
from nomad_exporter.output.metrics.lines import Chunks, render_table, table_sections
from nomad_exporter.regions.lists import Listing

J = TypeVar("J")
Item = TypeVar("Item", bound=Hashable)

_HOUR = 3600.0


@dataclass(frozen=True, slots=True)
class InRegion(Generic[T]):
    """An answer about a region, or an item of that answer, together with the region."""

    region: RegionKey
    value: T


@dataclass(frozen=True, slots=True, kw_only=True)
class RenderedListing:
    """The rendered sample lines of the ``judgement`` of one listing."""

    judgement: object
    metrics: RegionListMetrics[Any, Any]
    region_chunks: Chunks
    item_chunks: Mapping[Hashable, Chunks]
    budget: ValueBudget[Hashable]
    """The identities of the items that were exported in this hour."""
    omitted: Mapping[str, int]
    """The number of items that the budget left out, by the name of the region list."""


def region_family(
    name: str, help: str, value: Callable[[J], Samples], labels: tuple[str, ...] = ()
) -> Family[InRegion[J]]:
    """Return a family about a whole region, whose samples have the labels of the region before the ``labels``."""

    def samples(judged: InRegion[J]) -> Samples:
        return with_leading_labels(judged.region, value(judged.value))

    return Family(name, help, "cluster", samples, ("nomad_cluster", "nomad_region", *labels))


@dataclass(frozen=True, kw_only=True, eq=False)
class RegionListMetrics(Generic[J, Item]):
    """How the answers about one region list become series. A list that is judged has its judgement as the answer."""

    region_families: tuple[Family[InRegion[J]], ...]
    """The families about the answer as a whole, such as the number of nodes."""
    item_families: tuple[Family[InRegion[Item]], ...] = ()
    """The families about each item, such as the status of a node."""
    items: Callable[[J], Iterable[Item]] = lambda _: ()
    """Returns the items of an answer. An item that equals an item of the previous answer is not rendered again."""
    item_labels: Callable[[RegionKey, Item], Labels] = lambda _region, _item: {}
    """Returns the labels that every series about an item has."""
    item_identity: Callable[[Item], Hashable] = lambda item: item
    """Returns the label values that Nomad's users can choose, such as a node's name. New values create new series."""
    items_per_hour: int = 0
    """How many different identities a region may have in an hour. Further items are left out."""

    @property
    def families(self) -> tuple[Family[Any], ...]:
        """All families, in the order of the exposition."""
        return (*self.region_families, *self.item_families)


def render_listing(listing: Listing[Any, J], previous: RenderedListing | None) -> RenderedListing:
    """Render as many items of a listing as the budget allows. Reuse the lines of the items that have not changed."""
    metrics: RegionListMetrics[J, Hashable] = listing.region_list.metrics
    if previous and previous.metrics is not metrics:
        previous = None  # A reload has changed the families.
    # When the budget begins a new hour, it must admit the items of an unchanged judgement again.
    if previous and previous.judgement is listing.judgement and not previous.budget.is_over(listing.answered):
        return previous
    budget: ValueBudget[Hashable] = ValueBudget(metrics.items_per_hour, _HOUR)
    old_chunks: Mapping[Hashable, Chunks] = {}
    if previous:
        budget = previous.budget
        old_chunks = previous.item_chunks
    identities = {item: metrics.item_identity(item) for item in metrics.items(listing.judgement)}
    budget = budget.admit(identities.values(), listing.answered)
    item_chunks = {}
    for item, identity in identities.items():
        if identity in budget.admitted:
            item_chunks[item] = old_chunks.get(item) or _render_item(metrics, listing.region, item)
    return RenderedListing(
        judgement=listing.judgement,
        metrics=metrics,
        region_chunks=render_table(metrics.region_families, InRegion(listing.region, listing.judgement), {}),
        item_chunks=item_chunks,
        budget=budget,
        omitted={listing.region_list.source.name: len(identities) - len(item_chunks)},
    )


def _render_item(metrics: RegionListMetrics[Any, Hashable], region: RegionKey, item: Hashable) -> Chunks:
    labels = metrics.item_labels(region, item)
    return render_table(metrics.item_families, InRegion(region, item), labels)


def region_sections(listings: Iterable[RenderedListing]) -> Iterator[Section]:
    """Yield the series of what the servers know about their regions."""
    by_region_list: dict[RegionListMetrics[Any, Any], list[RenderedListing]] = {}
    for listing in listings:
        by_region_list.setdefault(listing.metrics, []).append(listing)
    for metrics, own_listings in by_region_list.items():
        yield from table_sections(metrics.region_families, [listing.region_chunks for listing in own_listings])
        items = list(chain.from_iterable(listing.item_chunks.values() for listing in own_listings))
        yield from table_sections(metrics.item_families, items)
