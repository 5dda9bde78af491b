"""Tones: how bad a state is."""

from __future__ import annotations

from collections.abc import Container
from enum import StrEnum


class Tone(StrEnum):
    """How bad a state is, the worst first. The tone selects the colour and the symbol on the status page."""

    BAD = "bad"
    WARN = "warn"
    UNKNOWN = "unknown"
    OK = "ok"


def worst_tone(tones: Container[Tone | None]) -> Tone | None:
    """Return the worst of these tones, or None if there is none."""
    return next((tone for tone in Tone if tone in tones), None)
