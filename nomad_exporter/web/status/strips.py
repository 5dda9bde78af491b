"""Strips: the last hour of a machine, a job or a cluster, as bars, as characters for a terminal, and in words."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import groupby

from nomad_exporter.agents.judge.tone import Tone, worst_tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.situation.timeline import LEVELS, Timeline
from nomad_exporter.web.status.words import duration_text

ToneLabels = tuple[str, ...]
"""A word for each tone, in the order of ``Tone``."""

MACHINE_LABELS: ToneLabels = ("down", "impaired", "unknown", "ready")
JOB_LABELS: ToneLabels = ("down", "impaired", "unknown", "OK")
CLUSTER_LABELS: ToneLabels = ("not working", "impaired", "unknown", "working")

CHARACTERS: Mapping[Tone | None, str] = {None: " ", Tone.BAD: "X", Tone.WARN: "!", Tone.UNKNOWN: "?", Tone.OK: "."}


@dataclass(frozen=True, slots=True)
class Bar:
    """Consecutive minutes with the same tone. ``start`` counts the minutes from the beginning of the hour."""

    tone: Tone
    start: int
    minutes: int


@dataclass(frozen=True, slots=True)
class Hour:
    """The worst tone of each minute of the last hour. A minute has no bar if no tone was seen in it."""

    bars: tuple[Bar, ...]
    characters: str
    """The hour for a terminal, with one character for two minutes."""
    summary: str
    """The hour in words, such as "Last hour: down 12m, ready 48m"."""

    @property
    def has_trouble(self) -> bool:
        """Whether any minute had another tone than ``OK``."""
        return any(bar.tone is not Tone.OK for bar in self.bars)


@dataclass(frozen=True, slots=True)
class Strip:
    """The last hour, and how long the present state has lasted, such as ``for 12m``."""

    hour: Hour
    duration: str


def build_strip(timelines: Sequence[Timeline], labels: ToneLabels, now: Instant) -> Strip:
    """Return the strip in which each minute has the worst tone of the ``timelines``, and the duration of the first."""
    hours = [timeline.minutes(now) for timeline in timelines]
    minutes = hours[0] if len(set(hours)) == 1 else bytes(map(max, *hours))
    return Strip(_describe(minutes, labels), _duration(timelines[0], now))


@lru_cache(maxsize=256)  # Most agents of a fleet have the same last hour.
def _describe(minutes: bytes, labels: ToneLabels) -> Hour:
    tones = [LEVELS[level] for level in minutes]
    parts = [f"{label} {tones.count(tone)}m" for tone, label in zip(Tone, labels, strict=True) if tone in tones]
    pairs = zip(tones[::2], tones[1::2], strict=True)
    return Hour(
        bars=tuple(_bars(tones)),
        characters="".join(CHARACTERS[worst_tone(pair)] for pair in pairs),
        summary=f"Last hour: {', '.join(parts) or 'nothing to show'}",
    )


def _bars(tones: Sequence[Tone | None]) -> Iterator[Bar]:
    start = 0
    for tone, group in groupby(tones):
        minutes = len(list(group))
        if tone:
            yield Bar(tone, start, minutes)
        start += minutes


def _duration(timeline: Timeline, now: Instant) -> str:
    if timeline.since is None:
        return ""
    return duration_text(now.since(timeline.since), is_exact=timeline.has_known_beginning)
