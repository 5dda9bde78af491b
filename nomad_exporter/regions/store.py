"""The store of regions: the newest listing of each list of each region, and its rendered metrics."""

from __future__ import annotations

import threading
from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Generic, Protocol, TypeVar

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import A, Source
from nomad_exporter.regions.lists import AskedServer, J, Listing, RegionList, RegionSource


class Rendering(Protocol):
    """What was rendered from a listing. ``omitted`` counts the items that a limit left out, by their kind."""

    @property
    def omitted(self) -> Mapping[str, int]: ...


R = TypeVar("R", bound=Rendering)


@dataclass(frozen=True, slots=True)
class RegionEntry(Generic[R]):
    """A listing, and what was rendered from it."""

    listing: Listing[Any, Any]
    rendered: R


class RegionStore(Generic[R]):
    """The newest listing of every enabled list of every region. Safe for threads.

    ``render`` receives each new listing, and the previous rendering if there is one. Rendering thousands of nodes takes
    a moment, so this store has a lock of its own, for which no poll of an agent waits. Reading needs no lock.
    """

    def __init__(self, render: Callable[[Listing[Any, Any], R | None], R]) -> None:
        self._render = render
        self._lock = threading.Lock()
        self._region_lists: Mapping[Source[Any], RegionList[Any, Any, Any]] = {}
        self._entries: dict[tuple[RegionKey, Source[Any]], RegionEntry[R]] = {}

    @property
    def region_lists(self) -> tuple[RegionList[Any, Any, Any], ...]:
        """The enabled region lists."""
        return tuple(self._region_lists.values())

    def is_read(self, region: RegionKey, source: Source[Any]) -> bool:
        """Return whether the region list of this source is enabled for a region."""
        region_list = self._region_lists.get(source)
        return region_list is not None and region_list.covers(region)

    def configure(self, region_lists: Iterable[RegionList[Any, Any, Any]]) -> None:
        """Replace the region lists. Discard the listings of those that are gone, and judge the other listings again."""
        with self._lock:
            self._region_lists = {region_list.source: region_list for region_list in region_lists}
            for (region, source), entry in tuple(self._entries.items()):
                region_list = self._region_lists.get(source)
                if region_list and region_list.covers(region):
                    self._judge_again(entry.listing, region_list)
                else:
                    del self._entries[region, source]

    def keep(self, regions: Container[RegionKey]) -> None:
        """Discard the listings of all regions except these."""
        with self._lock:
            self._entries = {key: entry for key, entry in self._entries.items() if entry.listing.region in regions}

    def record(
        self, region: RegionKey, reading: Reading[Any], server: AskedServer, skew: int = 0
    ) -> RegionEntry[R] | None:
        """Keep the answer of a successful reading as the newest listing, and return its entry.

        Return None if the region list is disabled, or if a read that began later has already been recorded.
        """
        with self._lock:
            region_list = self._region_lists.get(reading.source)
            if region_list is None or not region_list.covers(region):
                return None
            newest = self.get(region, region_list.source)
            if newest and reading.began.since(newest.requested) < 0:
                return None
            answer = region_list.annotate(region, reading.outcome)
            entry = self._put(region, region_list, answer, reading.began, reading.ended, server, skew)
            for other in self._region_lists.values():
                listing = self.get(region, other.source)
                if listing and other.annotates_from is region_list.source:
                    self._judge_again(listing, other)
            return entry

    def _judge_again(self, listing: Listing[A, J], region_list: RegionList[A, J, Any]) -> None:
        """Annotate and judge an answer once more. Its age stays as it is. The caller holds the lock."""
        answer = listing.answer
        newer = self._entries.get((listing.region, region_list.annotates_from)) if region_list.annotates_from else None
        # Do not add new facts to an outdated answer. The judgement gets the date of that answer, so a fault that has
        # only just begun would look old.
        if newer is None or listing.is_fresh(newer.listing.answered):
            answer = region_list.annotate(listing.region, answer)
        self._put(
            listing.region, region_list, answer, listing.requested, listing.answered, listing.server, listing.skew
        )

    def _put(
        self,
        region: RegionKey,
        region_list: RegionList[A, J, Any],
        answer: A,
        requested: Instant,
        answered: Instant,
        server: AskedServer,
        skew: int,
    ) -> RegionEntry[R]:
        """Judge, render and keep an annotated answer. The caller holds the lock."""
        key = (region, region_list.source)
        previous = self._entries.get(key)
        before = _judgement_with_skew(previous.listing, skew, requested) if previous else None
        judgement = region_list.judge(answer, before, requested.wall + skew)
        listing = Listing(region, region_list, answer, requested, answered, server, judgement, skew)
        rendered = self._render(listing, previous.rendered if previous else None)
        entry = RegionEntry(listing, rendered)
        self._entries[key] = entry
        return entry

    def get(self, region: RegionKey, source: RegionSource[A, J]) -> Listing[A, J] | None:
        """Return the newest listing of a region list, however old it is. Return None if no server has answered."""
        entry = self._entries.get((region, source))
        return entry.listing if entry else None

    def skew(self, region: RegionKey, now: Instant) -> int:
        """Return the skew with which a region was last read, or 0 if no server has answered."""
        listings = filter(None, (self.get(region, region_list.source) for region_list in self.region_lists))
        newest = max(listings, key=lambda listing: listing.requested.monotonic, default=None)
        return newest.skew_at(now) if newest else 0

    def fresh_entries(self, now: Instant) -> list[RegionEntry[R]]:
        """Return the entries of all regions and region lists whose listings are recent enough to be shown."""
        entries = tuple(self._entries.values())  # A copy, because another thread may add an entry.
        return [entry for entry in entries if entry.listing.is_fresh(now)]

    def fresh_judgements(self, source: RegionSource[Any, J], now: Instant) -> dict[RegionKey, J]:
        """Return the judgement of one region list for each region whose listing is recent enough to be shown."""
        listings = [entry.listing for entry in self.fresh_entries(now)]
        return {listing.region: listing.judgement for listing in listings if listing.region_list.source is source}


def _judgement_with_skew(listing: Listing[Any, J], skew: int, now: Instant) -> J:
    """Return the judgement of a listing, with its times on the clock that has this ``skew`` now."""
    step = skew - listing.skew_at(now)
    return listing.region_list.shift(listing.judgement, step) if step else listing.judgement
