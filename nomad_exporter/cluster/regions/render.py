"""Renders a listing of a region as exposition text, once for each answer, and joins the lines at a scrape."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from operator import itemgetter
from typing import Any

from nomad_exporter.agents.budget import ValueBudget
from nomad_exporter.cluster.regions.listing import Listing
from nomad_exporter.cluster.regions.metrics import InRegion, J, SubjectMetrics
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.metrics.compression import Part, SharedText
from nomad_exporter.output.metrics.formats import Chunks, Format, format_header, render_table

_HOUR = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RenderedListing:
    """The rendered sample lines of the ``judgement`` of one listing."""

    judgement: object
    metrics: SubjectMetrics[Any, Any]
    region_chunks: Chunks
    item_chunks: Mapping[Hashable, Chunks]
    item_texts: tuple[SharedText, ...]
    """For each family about items, the lines of all items."""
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
        region_chunks=render_table(metrics.region_families, InRegion(listing.region, listing.judgement), ""),
        item_chunks=item_chunks,
        item_texts=_texts_by_family(metrics, item_chunks.values(), previous),
        budget=budget,
        omitted={listing.subject.source.name: len(identities) - len(item_chunks)},
    )


def _render_item(metrics: SubjectMetrics[Any, Hashable], region: RegionKey, item: Hashable) -> Chunks:
    labels = metrics.item_labels(region, item)
    return render_table(metrics.item_families, InRegion(region, item), labels)


def _texts_by_family(
    metrics: SubjectMetrics[Any, Any], items: Collection[Chunks], previous: RenderedListing | None
) -> tuple[SharedText, ...]:
    """Return the lines of each family. An unchanged text stays the same object, so it is not compressed again."""
    texts = []
    for index in range(len(metrics.item_families)):
        text = SharedText(tuple(filter(None, map(itemgetter(index), items))))
        if previous and previous.item_texts[index] == text:
            text = previous.item_texts[index]
        texts.append(text)
    return tuple(texts)


def render_regions(listings: Iterable[RenderedListing], format: Format) -> list[Part]:
    """Render the series of what the servers know about their regions.

    The parts of the result are not joined, so that the long texts of the listings need not be compressed again.
    """
    by_subject: dict[SubjectMetrics[Any, Any], list[RenderedListing]] = {}
    for listing in listings:
        by_subject.setdefault(listing.metrics, []).append(listing)
    parts: list[Part] = []
    for metrics, own_listings in by_subject.items():
        rows: list[Sequence[Part]] = [(*listing.region_chunks, *listing.item_texts) for listing in own_listings]
        for index, family in enumerate(metrics.families):
            texts = [row[index] for row in rows if row[index]]
            if texts:
                parts.append(format_header(family.header, format))
                parts.extend(texts)
    return parts
