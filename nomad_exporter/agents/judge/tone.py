"""Tones, which say how bad a state is, and statuses, which are words with a tone."""

from __future__ import annotations

from collections.abc import Container
from enum import Enum, StrEnum


class Tone(StrEnum):
    """How bad a state is, the worst first. The tone selects the colour and the symbol on the status page."""

    BAD = "bad"
    WARN = "warn"
    UNKNOWN = "unknown"
    OK = "ok"


def worst_tone(tones: Container[Tone | None]) -> Tone | None:
    """Return the worst of these tones, or None if there is none."""
    return next((tone for tone in Tone if tone in tones), None)


class Status(Enum):
    """A word and its tone. A status without a tone is neither good nor bad.

    ``is_in_service`` is False if nobody expects the machine or the job to work at present.
    """

    # Thousands of statuses are counted, and an enum's own hash function is written in Python.
    __hash__ = object.__hash__

    def __init__(self, text: str, tone: Tone | None, is_in_service: bool = True) -> None:
        self.text = text
        self.tone = tone
        self.is_in_service = is_in_service
        self.rank = len(type(self).__members__)  # The worst status has the rank 0.

    @property
    def label(self) -> str:
        """The value of ``?state``."""
        return self.name.lower()

    @property
    def is_fault(self) -> bool:
        """Whether something was measured to be wrong."""
        return self.tone in (Tone.BAD, Tone.WARN)
