"""The store of regions: the newest listing of each subject of each region, and its rendered metrics."""

from __future__ import annotations

import threading
from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Generic, Protocol, TypeVar

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import A, Source
from nomad_exporter.regions.subject import AskedServer, J, Listing, RegionSource, Subject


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
    """The newest listing of every enabled subject of every region. Safe for threads.

    ``render`` receives each new listing, and the previous rendering if there is one. Rendering thousands of nodes takes
    a moment, so this store has a lock of its own, for which no poll of an agent waits. Reading needs no lock.
    """

    def __init__(self, render: Callable[[Listing[Any, Any], R | None], R]) -> None:
        self._render = render
        self._lock = threading.Lock()
        self._subjects: Mapping[Source[Any], Subject[Any, Any, Any]] = {}
        self._entries: dict[tuple[RegionKey, Source[Any]], RegionEntry[R]] = {}

    @property
    def subjects(self) -> tuple[Subject[Any, Any, Any], ...]:
        """The enabled subjects."""
        return tuple(self._subjects.values())

    def is_read(self, region: RegionKey, source: Source[Any]) -> bool:
        """Return whether the subject of this source is enabled for a region."""
        subject = self._subjects.get(source)
        return subject is not None and subject.covers(region)

    def configure(self, subjects: Iterable[Subject[Any, Any, Any]]) -> None:
        """Replace the subjects. Discard the listings of subjects that are gone, and judge the other listings again."""
        with self._lock:
            self._subjects = {subject.source: subject for subject in subjects}
            for (region, source), entry in tuple(self._entries.items()):
                subject = self._subjects.get(source)
                if subject and subject.covers(region):
                    self._judge_again(entry.listing, subject)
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

        Return None if the subject is disabled, or if a read that began later has already been recorded.
        """
        with self._lock:
            subject = self._subjects.get(reading.source)
            if subject is None or not subject.covers(region):
                return None
            newest = self.get(region, subject.source)
            if newest and reading.began.since(newest.requested) < 0:
                return None
            answer = subject.annotate(region, reading.outcome)
            entry = self._put(region, subject, answer, reading.began, reading.ended, server, skew)
            for other in self._subjects.values():
                listing = self.get(region, other.source)
                if listing and other.annotates_from is subject.source:
                    self._judge_again(listing, other)
            return entry

    def _judge_again(self, listing: Listing[A, J], subject: Subject[A, J, Any]) -> None:
        """Annotate and judge an answer once more. Its age stays as it is. The caller holds the lock."""
        answer = listing.answer
        newer = self._entries.get((listing.region, subject.annotates_from)) if subject.annotates_from else None
        # Do not add new facts to an outdated answer. The judgement gets the date of that answer, so a fault that has
        # only just begun would look old.
        if newer is None or listing.is_fresh(newer.listing.answered):
            answer = subject.annotate(listing.region, answer)
        self._put(listing.region, subject, answer, listing.requested, listing.answered, listing.server, listing.skew)

    def _put(
        self,
        region: RegionKey,
        subject: Subject[A, J, Any],
        answer: A,
        requested: Instant,
        answered: Instant,
        server: AskedServer,
        skew: int,
    ) -> RegionEntry[R]:
        """Judge, render and keep an annotated answer. The caller holds the lock."""
        key = (region, subject.source)
        previous = self._entries.get(key)
        before = _judgement_with_skew(previous.listing, skew, requested) if previous else None
        judgement = subject.judge(answer, before, requested.wall + skew)
        listing = Listing(region, subject, answer, requested, answered, server, judgement, skew)
        rendered = self._render(listing, previous.rendered if previous else None)
        entry = RegionEntry(listing, rendered)
        self._entries[key] = entry
        return entry

    def get(self, region: RegionKey, source: RegionSource[A, J]) -> Listing[A, J] | None:
        """Return the newest listing of a subject, however old it is. Return None if no server has answered."""
        entry = self._entries.get((region, source))
        return entry.listing if entry else None

    def skew(self, region: RegionKey, now: Instant) -> int:
        """Return the skew with which a region was last read, or 0 if no server has answered."""
        listings = filter(None, (self.get(region, subject.source) for subject in self.subjects))
        newest = max(listings, key=lambda listing: listing.requested.monotonic, default=None)
        return newest.skew_at(now) if newest else 0

    def fresh_entries(self, now: Instant) -> list[RegionEntry[R]]:
        """Return the entries of all regions and subjects whose listings are recent enough to be shown."""
        entries = tuple(self._entries.values())  # A copy, because another thread may add an entry.
        return [entry for entry in entries if entry.listing.is_fresh(now)]

    def fresh_judgements(self, source: RegionSource[Any, J], now: Instant) -> dict[RegionKey, J]:
        """Return the judgement of one subject for each region whose listing is recent enough to be shown."""
        listings = [entry.listing for entry in self.fresh_entries(now)]
        return {listing.region: listing.judgement for listing in listings if listing.subject.source is source}


def _judgement_with_skew(listing: Listing[Any, J], skew: int, now: Instant) -> J:
    """Return the judgement of a listing, with its times on the clock that has this ``skew`` now."""
    step = skew - listing.skew_at(now)
    return listing.subject.shift(listing.judgement, step) if step else listing.judgement
