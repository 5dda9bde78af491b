"""Timelines: since when an agent or a cluster is in its state, and how bad it was in each minute of the last hour."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from nomad_exporter.base.clock import Instant
from nomad_exporter.verdicts.tone import Tone

MINUTES = 60
"""How many minutes a timeline reaches back."""

START_SECONDS = 60.0
"""How long a first state must be unknown to count."""


LEVELS: Sequence[Tone | None] = (None, *reversed(Tone))
"""What the byte of a minute means: nothing was seen, or the worst tone of the minute."""

_NOTHING = bytes(MINUTES)


@dataclass(frozen=True, slots=True)
class Timeline:
    """The last hour of an agent or a cluster, as far as the exporter saw it. Only a change makes a new value."""

    state: str = ""
    tone: Tone | None = None
    since: Instant | None = None
    """When the ``state`` began; None if nothing was seen yet."""
    past: bytes = _NOTHING
    """The minutes until then."""

    def after(self, state: str, tone: Tone | None, now: Instant) -> Timeline:
        """Return the timeline with the state of this instant; without a ``tone``, nothing was seen."""
        if tone is None or (state, tone) == (self.state, self.tone):
            return self
        # At the start, evidence is missing for some seconds.
        is_start = self.tone is Tone.UNKNOWN and not self.has_beginning and now.since(self.since or now) < START_SECONDS
        return Timeline(state, tone, now, _NOTHING if is_start else self.minutes(now))

    def minutes(self, now: Instant) -> bytes:
        """Return the last hour, a byte a minute, the oldest first; ``LEVELS`` has the meaning of a byte."""
        if self.since is None:
            return self.past
        level = LEVELS.index(self.tone)
        passed = min(_minute(now) - _minute(self.since), MINUTES)
        return (self.past[:-1] + bytes([max(self.past[-1], level)]) + bytes([level]) * passed)[-MINUTES:]

    @property
    def has_beginning(self) -> bool:
        """Whether the exporter saw the state begin; otherwise the state may be older than the exporter."""
        return any(self.past)


UNSEEN = Timeline()
"""The timeline of what was not seen yet."""


def _minute(at: Instant) -> int:
    return int(at.monotonic // 60)
