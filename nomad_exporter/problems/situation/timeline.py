"""Timelines: when a state began, and its worst tone in each minute of the last hour.

Agents, clusters, nodes and jobs have timelines. A tone says how bad a state is: bad, warn, unknown or ok.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.base.clock import Instant

MINUTES = 60
"""How many minutes a timeline reaches back."""

START_SECONDS = 60.0
"""An unknown first state is forgotten if it ends within this time. At the start, evidence is missing for a while."""


LEVELS: Sequence[Tone | None] = (None, *reversed(Tone))
"""The meaning of the byte of a minute: 0 if no tone was seen, and a higher number for a worse tone."""

_NOTHING = bytes(MINUTES)


@dataclass(frozen=True, slots=True)
class Timeline:
    """The last hour of something, as far as the exporter saw it.

    A timeline is replaced only when the state or its tone changes. ``minutes`` fills in the time since then.
    """

    state: str = ""
    tone: Tone | None = None
    since: Instant | None = None
    """When the ``state`` began. None if nothing was seen yet."""
    past: bytes = _NOTHING
    """The hour that ended at ``since``, with one byte for each minute. ``LEVELS`` explains the bytes."""

    def after(self, state: str, tone: Tone | None, now: Instant) -> Timeline:
        """Return the timeline after ``state`` was seen at this instant. A state such as "stopped" has no tone."""
        if (state, tone) == (self.state, self.tone):
            return self
        if self._is_starting(now):
            return Timeline(state, tone, now)
        return Timeline(state, tone, now, self.minutes(now))

    def _is_starting(self, now: Instant) -> bool:
        """Return whether the timeline has only an unknown first state that is younger than ``START_SECONDS``."""
        if self.since is None or self.tone is not Tone.UNKNOWN or self.has_known_beginning:
            return False
        return now.since(self.since) < START_SECONDS

    def minutes(self, now: Instant) -> bytes:
        """Return the last hour with one byte for each minute, the oldest first. ``LEVELS`` explains the bytes."""
        if self.since is None:
            return self.past
        level = LEVELS.index(self.tone)
        passed = min(_minute(now) - _minute(self.since), MINUTES)
        # The minute in which the state began is shared with the previous state. The worse tone counts.
        shared_minute = bytes([max(self.past[-1], level)])
        later_minutes = bytes([level]) * passed
        return (self.past[:-1] + shared_minute + later_minutes)[-MINUTES:]

    def with_tone_replaced(self, old: Tone, new: Tone | None) -> Timeline:
        """Return the timeline with the tone ``new`` wherever it has the tone ``old``."""
        tone = new if self.tone is old else self.tone
        past = self.past.replace(bytes([LEVELS.index(old)]), bytes([LEVELS.index(new)]))
        return Timeline(self.state, tone, self.since, past)

    @property
    def has_known_beginning(self) -> bool:
        """Whether the exporter saw the state begin. If not, the state may be older than the exporter."""
        return any(self.past)


UNSEEN = Timeline()
"""The timeline of something that has not been seen yet."""


def _minute(at: Instant) -> int:
    return int(at.monotonic // 60)
