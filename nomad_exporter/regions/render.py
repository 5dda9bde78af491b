"""Renders a listing of a region as exposition text, once for each answer, and joins the lines at a scrape."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain
from typing import Any

from nomad_exporter.agents.budget import ValueBudget
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.metrics.formats import Section
from nomad_exporter.output.metrics.lines import Chunks, render_table, table_sections
from nomad_exporter.regions.listing import Listing
from nomad_exporter.regions.metrics import InRegion, J, SubjectMetrics

_HOUR = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RenderedListing:
    """The rendered sample lines of the ``judgement`` of one listing."""

    judgement: object
    metrics: SubjectMetrics[Any, Any]
    region_chunks: Chunks
    item_chunks: Mapping[Hashable, Chunks]
    budget: ValueBudget[Hashable]
    """The identities of the items that were exported in this hour."""
    omitted: Mapping[str, int]
    """The number of items that the budget left out, by the name of the subject."""


def render_listing(listing: Listing[Any, J], previous: RenderedListing | None) -> RenderedListing:
    """Render as many items of a listing as the budget allows. Reuse the lines of the items that have not changed."""
    metrics: SubjectMetrics[J, Hashable] = listing.subject.metrics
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
        omitted={listing.subject.source.name: len(identities) - len(item_chunks)},
    )


def _render_item(metrics: SubjectMetrics[Any, Hashable], region: RegionKey, item: Hashable) -> Chunks:
    labels = metrics.item_labels(region, item)
    return render_table(metrics.item_families, InRegion(region, item), labels)


def region_sections(listings: Iterable[RenderedListing]) -> Iterator[Section]:
    """Yield the series of what the servers know about their regions."""
    by_subject: dict[SubjectMetrics[Any, Any], list[RenderedListing]] = {}
    for listing in listings:
        by_subject.setdefault(listing.metrics, []).append(listing)
    for metrics, own_listings in by_subject.items():
        yield from table_sections(metrics.region_families, [listing.region_chunks for listing in own_listings])
        items = list(chain.from_iterable(listing.item_chunks.values() for listing in own_listings))
        yield from table_sections(metrics.item_families, items)
