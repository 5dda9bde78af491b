"""Strips: the last hour of an agent or a cluster, as bars for the page, as characters for a terminal, and as text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import groupby

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.changes.fleet_state import FleetState
from nomad_exporter.changes.timeline import LEVELS, UNSEEN, Timeline
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.times import span_text

Texts = tuple[str, ...]
"""What the tones mean, the worst first."""

AGENT_TEXTS: Texts = tuple(state.text for state in AgentState)
CLUSTER_TEXTS: Texts = ("not working", "impaired", "unknown", "working")

CHARACTERS: Mapping[Tone | None, str] = {None: " ", Tone.BAD: "X", Tone.WARN: "!", Tone.UNKNOWN: "?", Tone.OK: "."}


@dataclass(frozen=True, slots=True)
class Bar:
    """Minutes in a row with the same tone; ``start`` counts from the beginning of the hour."""

    tone: Tone
    start: int
    minutes: int


@dataclass(frozen=True, slots=True)
class Hour:
    """The worst tone of each minute of the last hour. Minutes before the exporter's start have no bar."""

    bars: tuple[Bar, ...]
    characters: str
    """The same for a terminal."""
    summary: str
    """The same as text."""

    @property
    def has_trouble(self) -> bool:
        """Whether a minute was worse than good."""
        return any(bar.tone is not Tone.OK for bar in self.bars)


@dataclass(frozen=True, slots=True)
class Strip:
    """The last hour, and how long the present state has lasted, such as ``for 12m``."""

    hour: Hour
    duration: str


def agent_strip(snapshot: Snapshot, state: AgentState, known: FleetState, now: Instant) -> Strip:
    """Return the strip of an agent in this state."""
    agent = known.agents.get(snapshot.agent.key)
    timeline = agent.timeline if agent else UNSEEN
    # The state may be newer than the timeline.
    newest = timeline.after(state, state.tone if snapshot.is_polled else None, now)
    return build_strip(newest, AGENT_TEXTS, now)


def cluster_strip(cluster: ClusterState, known: FleetState, now: Instant) -> Strip:
    """Return the strip of a cluster; it is empty if only clients are monitored."""
    before = known.clusters.get((cluster.name, cluster.region))
    timeline = before.timeline if before else UNSEEN
    newest = timeline.after(cluster.status, cluster.tone, now) if cluster.status else timeline
    return build_strip(newest, CLUSTER_TEXTS, now)


def build_strip(timeline: Timeline, texts: Texts, now: Instant) -> Strip:
    """Return the strip of a timeline."""
    return Strip(_describe(timeline.minutes(now), texts), _duration(timeline, now))


@lru_cache(maxsize=256)  # Most agents of a fleet had the same hour.
def _describe(minutes: bytes, texts: Texts) -> Hour:
    tones = [LEVELS[level] for level in minutes]
    numbers = zip(texts, map(tones.count, Tone), strict=True)
    parts = [f"{text} {number}m" for text, number in numbers if number]
    return Hour(
        bars=tuple(_bars(tones)),
        characters="".join(map(_character, tones[::2], tones[1::2])),
        summary=f"Last hour: {', '.join(parts) or 'nothing seen'}",
    )


def _character(*tones: Tone | None) -> str:
    return CHARACTERS[next((tone for tone in Tone if tone in tones), None)]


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
    # A state that the exporter did not see begin is older.
    return f"for {'' if timeline.has_beginning else 'over '}{span_text(now.since(timeline.since))}"
