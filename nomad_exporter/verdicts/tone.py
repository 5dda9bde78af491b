"""Tones: how bad a state is."""

from __future__ import annotations

from enum import StrEnum


class Tone(StrEnum):
    """How bad a state is, the worst first. The tone selects the colour and the symbol on the status page."""

    BAD = "bad"
    WARN = "warn"
    UNKNOWN = "unknown"
    OK = "ok"
